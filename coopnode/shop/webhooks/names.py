"""The names that identify tokens and webhook endpoints."""

from __future__ import annotations

from coopnode.common.errors import InvalidInputError

MAX_NAME_CHARS = 60


def parse_name(text: str) -> str:
    """Return a name without surrounding spaces. Raises InvalidInputError."""
    name = text.strip()
    if not 0 < len(name) <= MAX_NAME_CHARS or not name.isprintable():
        raise InvalidInputError("Enter a name of up to {limit} characters.", limit=MAX_NAME_CHARS).for_field("name")
    return name
