"""Who is making the current change, for records that name their author, and what they may do."""

from __future__ import annotations

from collections.abc import Container, Iterator
from contextlib import contextmanager
from contextvars import ContextVar

_names: ContextVar[list[str]] = ContextVar("author")
_permissions: ContextVar[Container[str]] = ContextVar("permissions")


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


@contextmanager
def use_permissions(permissions: Container[str]) -> Iterator[None]:
    """Limit the block, and the tasks that it starts, to an author's permissions."""
    token = _permissions.set(permissions)
    try:
        yield
    finally:
        _permissions.reset(token)


def is_permitted(permission: str) -> bool:
    """Return whether the author has a permission that only the stored data shows to be needed. The node has all."""
    permissions = _permissions.get(None)
    return permissions is None or permission in permissions
