"""Tests for parsing guide markup into text, links and images."""

from __future__ import annotations

import re
from html import escape
from typing import Any

import pytest

from coopnode.node.governance.guide_markup import extract_images, render_markdown

pytestmark = pytest.mark.batch

TEXT = """Welcome.
Take off your shoes.

## First
- [The form](https://forms.example/a.pdf) to fill in
* and https://example.org/b, of course.
![A box](https://example.org/box.png)
After it
"""


def render(text: str, **options: Any) -> str:
    return re.sub(r'</?bdi>|\n| (rel|class|loading|decoding|tabindex)="[^"]*"', "", render_markdown(text, **options))


def test_links_and_images() -> None:
    [(name, url)] = extract_images(TEXT + "![x](/admin)").items()
    assert url == "https://example.org/box.png"
    html = render(TEXT, image_path="/image")
    assert html.startswith("<p>Welcome.<br>Take off your shoes.</p><h2>First</h2><ul><li><a ")
    assert '<a href="https://example.org/b">https://example.org/b</a>, of course' in html
    assert f'<img src="/image/{name}" alt="A box">' in html
    assert f'<a href="{url}">A box</a>' in render(TEXT)


@pytest.mark.parametrize(
    ("text", "html"),
    [
        ("**Bold** `<b>`", "<p><strong>Bold</strong> <code>&lt;b&gt;</code></p>"),
        ("2. a\n5. b", '<ol><li value="2">a</li><li value="5">b</li></ol>'),
        ("|a|\n|-:|\n|1|", "<table><thead><tr><th>a</th></tr></thead><tbody><tr><td>1</td></tr></tbody></table>"),
        ('[Boxes](/a"b)', '<p><a href="/a&quot;b">Boxes</a></p>'),
        ("![x](/admin)", "<p>x</p>"),
    ],
)
def test_markdown_is_rendered(text: str, html: str) -> None:
    assert render(text, image_path="/image") == html


def test_legal_text_keeps_its_asterisks() -> None:
    assert render("I/We (*) on (*)", has_emphasis=False) == "<p>I/We (*) on (*)</p>"


def test_padding_cannot_inflate_a_table() -> None:
    assert "<td" not in render("|a" * 250 + "\n" + "|-" * 250 + "\nx" * 250)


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
        "#hash",
        "-dash",
        "<b>bold</b>",
    ],
)
def test_unsupported_markup_stays_plain_text(text: str) -> None:
    assert render(text) == f"<p>{escape(text)}</p>"
