"""Who is making the current change, for records that name their author."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_names: ContextVar[list[str]] = ContextVar("author")


@contextmanager
def use_author(name: str) -> Iterator[None]:
    """Attribute the changes in the block to a user, an API token or the terminal."""
    names = [name]
    token = _names.set(names)
    try:
        yield
    finally:
        names.clear()  # A task that the block has started keeps a copy of the context, and may run for weeks.
        _names.reset(token)


def get_author() -> str:
    """Return who is making the current change; "" for what the node does by itself."""
    names = _names.get(None)
    return names[0] if names else ""
