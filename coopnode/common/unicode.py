"""Unicode normalization that is safe for untrusted text."""

from __future__ import annotations

import re
import unicodedata
from typing import Literal

_INVISIBLE = re.compile(
    r"[\u00ad\u034f\u061c\u115f\u1160\u17b4\u17b5\u180b-\u180f\u200b-\u200f\u202a-\u202e\u2060-\u206f\u3164"
    r"\ufe00-\ufe0f\ufeff\uffa0\ufff0-\ufff8\U0001bca0-\U0001bca3\U0001d173-\U0001d17a\U000e0000-\U000e0fff]"
)
"""Unicode's Default_Ignorable_Code_Point."""
_MAX_UNCHECKED_CHARS = 500
_MARK = r"(?:[^\w\x00-\u02ff]|[\uff9e\uff9f])"
"""Matches every character that decomposes into combining marks only, and some symbols."""
_LONG_MARK_RUN = re.compile(rf"([^\x00-\u02ff]{_MARK}{{30}}){_MARK}+")


def normalize_unicode(form: Literal["NFC", "NFD", "NFKC", "NFKD"], text: str) -> str:
    """Like `unicodedata.normalize`, but in a long text cut runs of combining marks after about 30 (UAX #15).

    Many Python releases sort such a run in quadratic time while holding the GIL, so a thread is no protection.
    """
    if len(text) > _MAX_UNCHECKED_CHARS:
        text = _LONG_MARK_RUN.sub(r"\1", text)
    return unicodedata.normalize(form, text)


def normalize_visible(text: str) -> str:
    """Return a text in NFKC and without invisible characters, so that other encodings of it compare equal."""
    return text if text.isascii() else normalize_unicode("NFKC", _INVISIBLE.sub("", text))
