"""Entries of a shop's books that cannot be derived again, because their source is deleted."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import json

from coopnode.node.storage import Transaction
from coopnode.shop.ledger.entries import LedgerEntry

_PREFIX = "ledger_entries/"


def save_entries(tx: Transaction, source: str, entries: Iterable[LedgerEntry]) -> None:
    """Replace the entries from one source."""
    tx.meta.set(_PREFIX + source, json.encode(list(entries)))


def load_entries(tx: Transaction, source: str) -> list[LedgerEntry]:
    """Return the entries from one source."""
    return json.decode(tx.meta.get(_PREFIX + source) or b"[]", type=list[LedgerEntry])


def iter_saved_entries(tx: Transaction) -> Iterator[LedgerEntry]:
    """Yield the entries from all sources."""
    for key in tx.meta.list_names(_PREFIX):
        yield from load_entries(tx, key.removeprefix(_PREFIX))
