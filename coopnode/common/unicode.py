"""Unicode normalization that is safe for untrusted text."""

from __future__ import annotations

import re
import unicodedata
from typing import Literal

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
