"""XML escaping that also removes U+FFFE and U+FFFF, which XML forbids."""

from __future__ import annotations

from xml.sax.saxutils import escape

_FORBIDDEN_CHARS = dict.fromkeys((0xFFFE, 0xFFFF))


def escape_text(text: str) -> str:
    """Escape `text` for element content."""
    return escape(text.translate(_FORBIDDEN_CHARS))


def escape_attribute(text: str) -> str:
    """Escape `text` for a double-quoted attribute value."""
    return escape(text.translate(_FORBIDDEN_CHARS), {'"': "&quot;", "\n": "&#10;", "\t": "&#9;"})
