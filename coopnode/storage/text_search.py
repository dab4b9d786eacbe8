"""Substring search in a table's `search_text` column, which holds case-folded text."""

from __future__ import annotations

import re

SEARCH_CONDITION = "search_text LIKE ? ESCAPE '!'"
MAX_QUERY_CHARS = 500
"""The rest of a longer query is ignored, because SQLite limits the size of patterns and expressions."""


def to_search_pattern(text: str) -> str:
    """Return the parameter of `SEARCH_CONDITION` that finds *text* anywhere, in any case."""
    return "%" + re.sub(r"[!%_]", r"!\g<0>", text[:MAX_QUERY_CHARS].casefold().replace("\0", "\ufffd")) + "%"
