"""Simulates a later release by registering two migrations after the real ones."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from coopnode.node.storage.migrations import MIGRATIONS
from coopnode.node.storage.table_layouts import get_table_layouts

FIRST_PENDING_MIGRATION = "v901_add_notes"


def v901_add_notes(db: Any) -> None:
    db.execute("CREATE TABLE notes (name TEXT PRIMARY KEY, text TEXT NOT NULL) STRICT")
    db.execute("ALTER TABLE notes ADD COLUMN pinned INTEGER NOT NULL DEFAULT 0")


def v902_add_labels(db: Any) -> None:
    db.execute("CREATE TABLE labels (name TEXT PRIMARY KEY) STRICT")


@contextmanager
def pending_migrations(*migrations: Callable[[Any], None]) -> Iterator[None]:
    """Register these *migrations*, or else the two above, for the duration of the block."""
    with ExitStack() as stack:
        stack.callback(MIGRATIONS.__setitem__, slice(None), list(MIGRATIONS))
        MIGRATIONS.extend(migrations or (v901_add_notes, v902_add_labels))
        get_table_layouts.cache_clear()
        try:
            yield
        finally:
            get_table_layouts.cache_clear()
