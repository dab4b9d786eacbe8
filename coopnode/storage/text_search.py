"""Substring search in a table's `search_text` column, which holds case-folded text."""

from __future__ import annotations

import re

SEARCH_CONDITION = "search_text LIKE ? ESCAPE '!'"


def to_search_pattern(text: str) -> str:
    """Return the parameter of `SEARCH_CONDITION` that finds *text* anywhere, in any case."""
    return "%" + re.sub(r"[!%_]", r"!\g<0>", text.casefold().replace("\0", "\ufffd")) + "%"
