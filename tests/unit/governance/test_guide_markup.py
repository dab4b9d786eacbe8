"""Tests for parsing guide markup into text, links and images."""

from __future__ import annotations

import pytest

from coopnode.governance import guide_markup
from coopnode.governance.guide_markup import MarkupKind, MarkupSpan

TEXT = """Welcome.
Take off your shoes.

## First
- [The form](https://forms.example/a.pdf) to fill in
* and https://example.org/b, of course.
![A box](https://example.org/box.png)
After it
"""


def test_text_is_split_into_blocks() -> None:
    blocks = guide_markup.parse_markup(TEXT)
    assert [block.kind for block in blocks] == [
        MarkupKind.TEXT,
        MarkupKind.HEADING,
        MarkupKind.ITEMS,
        MarkupKind.IMAGE,
        MarkupKind.TEXT,
    ]
    assert blocks[0].rows == ((MarkupSpan("Welcome."),), (MarkupSpan("Take off your shoes."),))
    assert blocks[1].rows == ((MarkupSpan("First"),),)
    assert blocks[2].rows == (
        (MarkupSpan("The form", "https://forms.example/a.pdf"), MarkupSpan(" to fill in")),
        (MarkupSpan("and "), MarkupSpan("https://example.org/b", "https://example.org/b"), MarkupSpan(", of course.")),
    )
    (name,) = guide_markup.extract_images(TEXT)
    assert name == guide_markup.get_image_name("https://example.org/box.png")


@pytest.mark.parametrize(
    "text",
    [
        "[x](javascript:alert(1))",
        "[x](//evil.example)",
        "[x](/\\evil.example)",
        "[x](data:text/html,x)",
        "[x](/\\/evil.example)",
        "[x](/&#47;evil.example)",
        "[x](/&#9;/evil.example)",
        "[x](<javascript:x>)",
        "1. First",
        "#",
        "-",
        "#hash",
        "-dash",
        "![x](/admin)",
        "<b>bold</b>",
    ],
)
def test_unsupported_markup_stays_plain_text(text: str) -> None:
    (block,) = guide_markup.parse_markup(text)
    assert (block.kind, block.rows) == (MarkupKind.TEXT, ((MarkupSpan(text),),))


def test_link_can_target_a_local_path() -> None:
    assert guide_markup.parse_markup("[Boxes](/guides/boxes)")[0].rows == ((MarkupSpan("Boxes", "/guides/boxes"),),)
