"""Render the Markdown of descriptions, pages, proposals and guides. See protocol/spec/catalog.md, section 1.10.2.

The text is another member's, so HTML in it is escaped, links are checked, and images are served by this node.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator
from functools import cache
from html import escape
from itertools import pairwise
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from markdown_it import MarkdownIt
    from markdown_it.token import Token

MAX_TABLE_CELLS = 10_000
"""Short rows are padded, so a few kilobytes of text could otherwise produce millions of cells."""
# Allow local paths, but not "//" or "/\", which browsers treat as another host.
_ALLOWED_URL = re.compile(r"https?://[^\s()<>]{1,500}|/(?![/\\])[^\s()<>]{0,500}")
_BARE_URL = re.compile(r"(https?://[^\s()<>\[\]]{0,500}[^\s()<>\[\].,;:!?])")
_IMAGE_NAME_LENGTH = 32


def render_markdown(
    text: str, image_path: str = "", level: int = 2, *, has_emphasis: bool = True, has_links: bool = True
) -> str:
    """Return safe HTML.

    Args:
        text: The Markdown. Its line breaks are kept.
        image_path: Where this node serves the images. Without it, they become links.
        level: The level of all headings.
        has_emphasis: Turn it off for legal texts, whose asterisks mark footnotes.
        has_links: Turn it off to keep only the words of links.
    """
    parts: list[str] = []
    for token in _parse(text, has_emphasis=has_emphasis):
        tag = f"h{level}" if token.type.startswith("heading") else token.tag
        if token.children is not None:
            parts += "<bdi>", *_render_inline(token.children, image_path), "</bdi>"
        elif token.type == "list_item_open" and token.info:  # Other clauses may refer to this number.
            parts.append(f'<li value="{int(token.info)}">')
        elif token.type == "table_open":
            parts.append('<table class="markdown" tabindex="0">')
        elif not token.hidden:
            parts.append(f"<{tag}>" if token.nesting >= 0 else f"</{tag}>\n")
    html = "".join(parts)
    return html if has_links else re.sub(r"<a [^>]*>|</a>", "", html)  # Every other angle bracket is escaped.


def extract_paragraphs(text: str) -> list[str]:
    """Return the words of each paragraph and list item without markup. Headings and tables are left out."""
    return [
        "".join(" " if child.tag == "br" else child.content for child in token.children or ())
        for previous, token in pairwise(_parse(text))
        if previous.type == "paragraph_open"
    ]


def extract_images(text: str) -> dict[str, str]:
    """Return the source URLs of a text's images, keyed by the names under which this node serves them."""
    urls = (_get_image_url(child) for token in _parse(text) for child in token.children or ())
    return {get_image_name(url): url for url in urls if url}


def get_image_name(url: str) -> str:
    """Return the local name under which an external image is served."""
    return hashlib.sha256(url.encode()).hexdigest()[:_IMAGE_NAME_LENGTH]


def _parse(text: str, *, has_emphasis: bool = True) -> list[Token]:
    lines = text.splitlines()
    has_tables = len(lines) * max((line.count("|") for line in lines), default=0) <= MAX_TABLE_CELLS
    tokens = _get_parser(*["emphasis", "backticks"] * has_emphasis, *["table"] * has_tables).parse(text)
    for token in tokens:
        _restore_asterisks(token.children or [])
    return tokens


def _restore_asterisks(tokens: list[Token]) -> None:
    """Undo emphasis that starts inside a word, or a size of 8*20*3 would read as 8203."""
    literal_by_depth = []
    last_char = ""
    for token in tokens:
        if token.tag in ("em", "strong"):
            if token.nesting > 0:
                literal_by_depth.append(last_char.isalnum())
            is_literal = literal_by_depth[-1] if token.nesting > 0 else literal_by_depth.pop()
            if is_literal:
                token.tag = ""
                token.content = token.markup
        last_char = token.content[-1:]


@cache
def _get_parser(*rules: str) -> MarkdownIt:
    from markdown_it import MarkdownIt  # imported on first use to keep startup fast

    class GuideParser(MarkdownIt):
        def validateLink(self, url: str) -> bool:  # noqa: N802
            return _ALLOWED_URL.fullmatch(url) is not None

        def normalizeLink(self, url: str) -> str:  # noqa: N802
            return url

    # The "zero" preset disables everything else, including HTML.
    return GuideParser("zero").enable(["heading", "list", "blockquote", "link", "image", "newline", *rules])


def _render_inline(tokens: list[Token], image_path: str) -> Iterator[str]:
    is_in_link = False
    for token in tokens:
        text = escape(token.content)
        if (url := _get_image_url(token)) and image_path:
            source = escape(f"{image_path}/{get_image_name(url)}")
            yield f'<img class="photo" src="{source}" alt="{text}" loading="lazy" decoding="async">'
        elif token.type == "image":
            yield f"{_open_link(url)}{text or escape(url)}</a>" if url and not is_in_link else text
        elif token.tag == "a":
            is_in_link = token.nesting > 0
            yield _open_link(str(token.attrs["href"])) if is_in_link else "</a>"
        elif token.tag == "code":
            yield f"<code>{text}</code>"
        elif token.tag:
            yield f"<{token.tag}>" if token.nesting >= 0 else f"</{token.tag}>"
        else:
            for index, part in enumerate(_BARE_URL.split(token.content)):
                yield f"{_open_link(part)}{escape(part)}</a>" if index % 2 and not is_in_link else escape(part)


def _open_link(url: str) -> str:
    relation = ' rel="noopener noreferrer external"' if url.startswith("http") else ""
    return f'<a href="{escape(url)}"{relation}>'


def _get_image_url(token: Token) -> str:
    return url if (url := str(token.attrs.get("src"))).startswith("http") else ""
