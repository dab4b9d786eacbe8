"""Replace the characters with which untrusted text could control a terminal or reorder the text around it."""

from __future__ import annotations

import unicodedata

REPLACEMENT = "\N{REPLACEMENT CHARACTER}"
# Overrides, embeddings and isolates reorder the surrounding text. Right-to-left letters and the joiners needed by emoji
# and many scripts are allowed.
_BIDI_CONTROLS = frozenset("\u202a\u202b\u202c\u202d\u202e\u2066\u2067\u2068\u2069")
_UNSAFE_CATEGORIES = frozenset({"Cc", "Cs", "Zl", "Zp"})


def sanitize_text(text: str, *, multiline: bool = False) -> str:
    """Make text safe to display. Newlines and tabs become spaces unless `multiline` is set."""
    if text.isascii() and text.isprintable():
        return text
    return "".join(_sanitize_char(char, multiline) for char in text)


def _sanitize_char(char: str, multiline: bool) -> str:
    if char in "\n\t":
        return char if multiline else " "
    return REPLACEMENT if char in _BIDI_CONTROLS or unicodedata.category(char) in _UNSAFE_CATEGORIES else char
