"""Parser for the minimal markup of guides (the co-op's own web pages): headings, lists, links and images.

Produces no HTML; the renderer must escape the text. Unrecognized markup is kept as text. Each line is parsed as
Markdown on its own, so line breaks are kept and blocks never nest.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator
from enum import StrEnum
from functools import cache
from itertools import groupby
from typing import TYPE_CHECKING

from msgspec import Struct

if TYPE_CHECKING:
    from markdown_it import MarkdownIt
    from markdown_it.token import Token

# Allow local paths, but not "//" or "/\", which browsers treat as another host.
_ALLOWED_URL = re.compile(r"https?://[^\s()<>]{1,500}|/(?![/\\])[^\s()<>]{0,500}")
_BARE_URL = re.compile(r"(https?://[^\s()<>\[\]]{0,500}[^\s()<>\[\].,;:!?])")
_IMAGE_NAME_LENGTH = 32


class MarkupKind(StrEnum):
    """The kind of a markup block."""

    HEADING = "heading"
    ITEMS = "items"
    IMAGE = "image"
    TEXT = "text"


class MarkupSpan(Struct, frozen=True):
    """Text with an optional link. For an image, its alt text and source URL."""

    text: str
    url: str = ""


class MarkupBlock(Struct, frozen=True):
    """A heading, list, image or paragraph."""

    kind: MarkupKind
    rows: tuple[tuple[MarkupSpan, ...], ...]

    @property
    def image_name(self) -> str:
        """The name under which this node serves an image block's external image."""
        return get_image_name(self.rows[0][0].url)


def parse_markup(text: str) -> list[MarkupBlock]:
    """Parse a guide's markup into headings, lists, images and paragraphs."""
    blocks = []
    for kind, lines in groupby(map(_parse_line, text.splitlines()), key=lambda line: line[0]):
        rows = tuple(spans for _, spans in lines)
        if kind in (MarkupKind.HEADING, MarkupKind.IMAGE):
            blocks += [MarkupBlock(kind, (row,)) for row in rows]
        elif kind:
            blocks.append(MarkupBlock(kind, rows))
    return blocks


def extract_images(text: str) -> dict[str, str]:
    """Return the source URLs of a guide's images, keyed by the names under which this node serves them."""
    return {block.image_name: block.rows[0][0].url for block in parse_markup(text) if block.kind is MarkupKind.IMAGE}


def get_image_name(url: str) -> str:
    """Return the local name under which an external image is served."""
    return hashlib.sha256(url.encode()).hexdigest()[:_IMAGE_NAME_LENGTH]


@cache
def _get_parser() -> MarkdownIt:
    from markdown_it import MarkdownIt  # imported on first use to keep startup fast

    class GuideParser(MarkdownIt):
        def validateLink(self, url: str) -> bool:  # noqa: N802
            return _ALLOWED_URL.fullmatch(url) is not None

        def normalizeLink(self, url: str) -> str:  # noqa: N802
            return url

    # The "zero" preset disables everything else, including HTML.
    return GuideParser("zero").enable(["heading", "list", "link", "image"])


def _parse_line(line: str) -> tuple[MarkupKind | None, tuple[MarkupSpan, ...]]:
    line = line.strip()
    if not line:
        return None, ()
    parser, kind = _get_parser(), MarkupKind.TEXT
    first, second, *_ = parser.parse(line)
    if first.type == "heading_open" and second.content:
        kind, line = MarkupKind.HEADING, second.content
    elif first.type == "bullet_list_open" and line != first.markup:
        kind, line = MarkupKind.ITEMS, line.removeprefix(first.markup).strip()
    tokens = parser.parseInline(line)[0].children or []
    if kind is MarkupKind.TEXT and [token.type for token in tokens] == ["image"]:
        url = str(tokens[0].attrs["src"])
        if url.startswith("http"):
            return MarkupKind.IMAGE, (MarkupSpan(tokens[0].content, url),)
    return kind, tuple(_iter_spans(tokens))


def _iter_spans(tokens: list[Token]) -> Iterator[MarkupSpan]:
    text = url = ""
    for token in tokens:
        if token.type == "link_open":
            yield from _split_bare_urls(text)
            text, url = "", str(token.attrs["href"])
        elif token.type == "link_close":
            yield MarkupSpan(text or url, url)
            text = ""
        elif token.type == "image":  # shown only if it is external and on a line of its own
            text += f"![{token.content}]({token.attrs['src']})"
        else:
            text += token.content
    yield from _split_bare_urls(text)


def _split_bare_urls(text: str) -> Iterator[MarkupSpan]:
    for index, part in enumerate(_BARE_URL.split(text)):
        if part:
            yield MarkupSpan(part, part if index % 2 else "")
