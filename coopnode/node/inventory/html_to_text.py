"""Convert HTML product descriptions to plain text.

The result must still be escaped for display in HTML. Line breaks in the source are kept only if it has no line-breaking
tags.
"""

from __future__ import annotations

import re
from html import unescape
from html.parser import HTMLParser

from coopnode.protocol.limits import MAX_TEXT_BYTES
from coopnode.protocol.validation import is_control

_DROPPED_TAGS = frozenset({"script", "style", "template", "svg", "iframe", "object"})
_LINE_BREAK_TAGS = frozenset({"br", "li", "tr", "dt", "dd", "option"})
_BLOCK_TAGS = "p div ul ol dl table section article header footer blockquote pre hr h1 h2 h3 h4 h5 h6 figure form"
_BLOCKS = frozenset(_BLOCK_TAGS.split())
_LINE_TAG = re.compile(rf"</?(?:{'|'.join(sorted(_LINE_BREAK_TAGS | _BLOCKS))})\b", re.IGNORECASE)
_UNCLOSED_TAG = re.compile(r"<(?=[^<>]*(?:<|\Z))")
_INLINE_TAGS = frozenset(["b", "i", "u", "em", "strong", "span", "font", "small", "sup", "sub", "a"])
_TITLE_TAG = re.compile(
    r"</?(b|i|u|em|strong|span|font|small|sup|sub|a|br|p|div|h[1-6])(?:\s[^<>]*)?/?>", re.IGNORECASE
)
_ENTITY = re.compile(r"&(?:#\d{1,7}|#x[0-9a-f]{1,6}|[a-z]{2,12}\d{0,2});", re.IGNORECASE)
_OVERSIZED_CHAR_REF = re.compile(r"&#[0-9]{20,};?")
"""Matches overlong character references. The standard library parser fails on those with thousands of digits."""
_TAG_OR_ENTITY = re.compile(r"<[A-Za-z/!?]|&")


def html_to_text(source: str, max_bytes: int = MAX_TEXT_BYTES) -> str:
    """Return the text of `source`, which may or may not be HTML, in at most `max_bytes` of UTF-8."""
    # Anything beyond this would be truncated anyway.
    source = source[: 8 * max_bytes]
    if source.isprintable() and not ("<" in source or "&" in source or "  " in source):  # one plain line
        return truncate_utf8(source.strip(), max_bytes)
    if _LINE_TAG.search(source):
        source = re.sub(r"\s+", " ", source)
    if _TAG_OR_ENTITY.search(source):
        source = _strip_tags(source)
    return truncate_utf8(_normalize_whitespace(source), max_bytes)


def strip_title_markup(text: str) -> str:
    """Remove common HTML tags and entities from a title, such as "<b>Bread</b> &amp; butter".

    Text that only resembles markup, such as "Cable <USB-C>" or "R&D", is kept.
    """
    if "<" in text:
        text = _TITLE_TAG.sub(lambda match: "" if match[1].casefold() in _INLINE_TAGS else " ", text)
    return _ENTITY.sub(lambda match: unescape(match[0]), text) if "&" in text else text


def truncate_utf8(text: str, max_bytes: int) -> str:
    """Truncate `text` to `max_bytes` of UTF-8 at a character boundary, ending in "…" if shortened."""
    encoded = text.encode()
    if len(encoded) <= max_bytes:
        return text
    ellipsis = "…" if max_bytes >= 3 else ""
    prefix = encoded[: max_bytes - len(ellipsis.encode())].decode(errors="ignore")
    return prefix.rstrip() + ellipsis


def _strip_tags(source: str) -> str:
    extractor = _TextExtractor()
    # The standard library parser takes quadratic time on unclosed tags and comments and fails on some marked sections.
    # Remove comments first and escape any "<" that does not start a complete tag.
    source = _OVERSIZED_CHAR_REF.sub(" ", _strip_comments(source)).replace("<![", "&lt;![")
    extractor.feed(_UNCLOSED_TAG.sub("&lt;", source))
    extractor.close()
    return "".join(extractor.parts)


def _strip_comments(source: str) -> str:
    """Remove comments. As in a browser, an unclosed comment extends to the end of the input."""
    parts = []
    position = 0
    while (start := source.find("<!--", position)) >= 0:
        parts.append(source[position:start])
        end = source.find("-->", start)
        if end < 0:
            return "".join(parts)
        position = end + 3
    return "".join([*parts, source[position:]])


def _normalize_whitespace(text: str) -> str:
    """Remove control characters, trailing and repeated spaces, and repeated blank lines."""
    if text.isprintable() and "  " not in text and text.isascii():
        return text.strip()  # fast path for a single plain line
    text = text.replace("\r\n", "\n").replace("\r", "\n").replace("\u2028", "\n").replace("\u2029", "\n")
    text = "".join(char for char in text if char in "\n\t" or not is_control(char))
    lines = [re.sub(r"[^\S\n]+", " ", line).strip() for line in text.split("\n")]
    return re.sub(r"\n{3,}", "\n\n", "\n".join(lines)).strip()


class _TextExtractor(HTMLParser):
    """Collects text, inserting line breaks at block boundaries."""

    def __init__(self) -> None:
        super().__init__(convert_charrefs=True)
        self.parts: list[str] = []
        self._dropped_stack: list[str] = []
        self._has_pending_bullet = False
        """A bullet waits for its text, which editors often wrap in a paragraph."""

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        if tag in _DROPPED_TAGS:
            self._dropped_stack.append(tag)
        elif not self._dropped_stack:
            self._append_break(tag)
            if tag == "li":
                self._has_pending_bullet = True

    def handle_endtag(self, tag: str) -> None:
        if tag == "li":
            self._has_pending_bullet = False
        if tag in self._dropped_stack:
            while self._dropped_stack.pop() != tag:
                pass
        elif not self._dropped_stack and tag not in _LINE_BREAK_TAGS:
            self._append_break(tag)

    def handle_startendtag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        if tag not in _DROPPED_TAGS and not self._dropped_stack:
            self._append_break(tag)

    def handle_data(self, data: str) -> None:
        if self._dropped_stack:
            return
        if self._has_pending_bullet and data.strip():
            self.parts.append("- ")
            self._has_pending_bullet = False
        self.parts.append(data)

    def _append_break(self, tag: str) -> None:
        if tag in _BLOCKS:
            self.parts.append("\n\n")
        elif tag in _LINE_BREAK_TAGS:
            self.parts.append("\n")
        elif tag in ("td", "th"):
            self.parts.append(" ")
