"""Keep closings in the member's signed catalog, which comes back from other members after a restore.

The record has no figures. The time of a closing says which entries it had, and a digest whether all are back.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Sequence
from datetime import date
from typing import NamedTuple

from coopnode.modules.books.rpc_schemas import BookEntry
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import CLOSINGS_KEY, POLICY, decode_record

MAX_CLOSINGS = 36


class BookClosing(NamedTuple):
    """The ordinal of a period's last day, when it was closed, and the digest of all entries until that day."""

    ordinal: int
    closed_ms: int
    digest: bytes


def list_closings(tx: Transaction, context: NodeContext, *, only_restored: bool = False) -> list[BookClosing]:
    """Return the latest closings, oldest first; optionally only those made before a restore."""
    data = own_records.get_own_record(tx, context, POLICY, CLOSINGS_KEY)
    rows = [BookClosing(*row) for row in decode_record(POLICY, CLOSINGS_KEY, data)["closings"]] if data else []
    return [row for row in rows if not only_restored or row.closed_ms <= tx.meta.get_int(RESTORED_AT_KEY)]


def publish_closing(tx: Transaction, context: NodeContext, last_day: date, entries: Iterable[BookEntry]) -> None:
    """Add a closing, unless that day is closed already."""
    rows = list_closings(tx, context)
    ordinal = last_day.toordinal()
    if not rows or rows[-1].ordinal < ordinal:
        rows.append(BookClosing(ordinal, context.env.now_ms(), compute_digest(entries, ordinal)))
        record = {"kind": CLOSINGS_KEY.decode(), "closings": list(map(list, rows[-MAX_CLOSINGS:]))}
        own_records.publish_records(tx, context, [(POLICY, CLOSINGS_KEY, record)])


def compute_digest(entries: Iterable[BookEntry], ordinal: int) -> bytes:
    """Hash the IDs of the entries up to a day."""
    ids = sorted(entry.id for entry in entries if entry.day.toordinal() <= ordinal)
    return hashlib.sha256(f"{ordinal} {' '.join(ids)}".encode()).digest()[:4]


def get_booking_day(entry: BookEntry, restored: Sequence[BookClosing], open_day: date) -> date:
    """Return the day that an entry had in a closing from before a restore, or else the first possible open day."""
    ordinal = entry.day.toordinal()
    for closing in restored:
        if ordinal <= closing.ordinal and entry.sent_ms <= closing.closed_ms:
            return date.fromordinal(ordinal)
        ordinal = max(ordinal, closing.ordinal + 1)
    return max(date.fromordinal(ordinal), open_day)
