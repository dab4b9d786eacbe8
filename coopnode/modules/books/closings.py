"""A shop's closed periods: their stored entries, and the corrections that fall into the open period.

Closings are also in the member's signed catalog, which comes back from other members after a restore. That record
has no figures. The time of a closing says which entries it had, and a digest whether all sales are back.
"""

from __future__ import annotations

import hashlib
from collections import defaultdict
from collections.abc import Iterable, Iterator
from datetime import date
from typing import NamedTuple

from msgspec.structs import replace

from coopnode.common.i18n import Message
from coopnode.modules.books.tables import BookTable, EncodedEntries, decode_entries
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import CLOSINGS_KEY, POLICY, decode_record
from coopnode.shop.ledger.entries import CUTOFF, LedgerEntry, add_up
from coopnode.shop.ledger.periods import apply_closings, describe_late_booking
from coopnode.shop.orders import hooks as order_hooks

MAX_CLOSINGS = 36
CLOSED_DAY_KEY = "books_closed_day"
"""The key in `meta` of the last stored day's ordinal."""
CLOSED_AT_KEY = "books_closed_at_ms"
_LEDGER_START_KEY = "books_ledger_start"
"""The ordinal of the day after those that release 0.3 closed, which have nothing but sales and their payments."""
_LEDGER_START_AT_KEY = "books_ledger_start_at_ms"
"""When it closed the last of them."""


class BookClosing(NamedTuple):
    """The ordinal of a period's last day, when it was closed, and the digest of all sales until that day."""

    ordinal: int
    closed_ms: int
    digest: bytes


class PreparedClosing(NamedTuple):
    """What a closing will store, computed from a snapshot in which *open_day* was the first open day."""

    closing: BookClosing
    open_day: date
    entries: EncodedEntries
    event_counts: dict[bytes, int]


class ClosedPeriods:
    """What is closed."""

    def __init__(self, tx: Transaction, context: NodeContext) -> None:
        ordinal = tx.meta.get_int(CLOSED_DAY_KEY)
        self.entries = decode_entries(tx.table(BookTable).list_rows())
        self.open_day = date.fromordinal(ordinal + 1)
        """The first day whose entries are not stored."""
        self._ledger_start = date.fromordinal(tx.meta.get_int(_LEDGER_START_KEY) or ordinal + 1)
        self._ledger_start_ms = tx.meta.get_int(_LEDGER_START_AT_KEY) or tx.meta.get_int(CLOSED_AT_KEY)
        closings = _list_closings(tx, context)
        self._restored = [row for row in closings if row.closed_ms <= tx.meta.get_int(RESTORED_AT_KEY)]
        ordinal = max([ordinal, *(row.ordinal for row in closings)])
        self.last_day = date.fromordinal(ordinal) if ordinal else None
        self._by_id = _group_by_id(self.entries)

    def list_changes(self, entries: Iterable[LedgerEntry]) -> list[LedgerEntry]:
        """Return what some events' current entries add to their stored ones, on days that are not stored."""
        by_day = defaultdict(list)
        for parts in _group_by_id(entries).values():
            for change in map(self._move, self._iter_changes(parts)):
                by_day[change.id, change.day, change.is_carried_over].append(change)
        return [change for change in map(add_up, by_day.values()) if not change.is_empty]

    def get_booking_day(self, day: date, recorded_ms: int) -> date:
        """Return when something is booked that is not stored, given its tax date and when it was entered."""
        closings = ((date.fromordinal(row.ordinal), recorded_ms <= row.closed_ms) for row in self._restored)
        return apply_closings(max(day, self.open_day), closings)

    def is_incomplete(self, entries: list[LedgerEntry], last_day: date) -> bool:
        """Return whether the entries up to a day differ from those that were closed before a restore."""
        closings = [row for row in self._restored if row.ordinal <= last_day.toordinal()]
        return bool(closings) and closings[-1].digest != compute_digest(entries, closings[-1].ordinal)

    def _iter_changes(self, parts: list[LedgerEntry]) -> Iterator[LedgerEntry]:
        undone = [-entry for entry in self._by_id.get(parts[0].id, ())]
        if not undone:
            yield from parts
        elif not add_up(parts + undone).is_empty:
            correction = add_up([part for part in parts if part.day < self.open_day] + undone)
            if not correction.is_empty:
                yield replace(correction, sent_ms=max(part.sent_ms for part in parts))
            yield from (part for part in parts if part.day >= self.open_day)

    def _move(self, entry: LedgerEntry) -> LedgerEntry:
        if not entry.is_sale and entry.document_day < self._ledger_start and entry.sent_ms <= self._ledger_start_ms:
            entry = replace(entry, day=entry.document_day, is_carried_over=True)
        return entry.move_to(self.get_booking_day(entry.day, entry.sent_ms))


def save_closing(tx: Transaction, context: NodeContext, prepared: PreparedClosing) -> None:
    """Store and publish a closing. The caller must have checked that its `open_day` is still the first."""
    closing = prepared.closing
    rows = _list_closings(tx, context)
    if not rows or rows[-1].ordinal < closing.ordinal:
        record = {"kind": CLOSINGS_KEY.decode(), "closings": list(map(list, [*rows, closing][-MAX_CLOSINGS:]))}
        own_records.publish_records(tx, context, [(POLICY, CLOSINGS_KEY, record)])
    tx.table(BookTable).add(prepared.entries, prepared.event_counts)
    if not tx.meta.get_int(_LEDGER_START_KEY):
        tx.meta.set_int(_LEDGER_START_KEY, prepared.open_day.toordinal())
        tx.meta.set_int(_LEDGER_START_AT_KEY, tx.meta.get_int(CLOSED_AT_KEY))
    tx.meta.set_int(CLOSED_DAY_KEY, max(closing.ordinal, tx.meta.get_int(CLOSED_DAY_KEY)))
    tx.meta.set_int(CLOSED_AT_KEY, closing.closed_ms)


@order_hooks.explain_late_booking.implement
def explain_late_booking(tx: Transaction, context: NodeContext, day: date, recorded_ms: int) -> Message | None:
    """Name the first day that was open."""
    closings = ((date.fromordinal(row.ordinal), recorded_ms <= row.closed_ms) for row in _list_closings(tx, context))
    return describe_late_booking(day, apply_closings(day, closings))


def compute_digest(entries: Iterable[LedgerEntry], ordinal: int) -> bytes:
    """Hash the IDs of the sales' entries up to a day."""
    # Release 0.3 made its digests without cutoffs.
    sales = (entry for entry in entries if entry.is_sale and entry.type != CUTOFF)
    ids = sorted({entry.id for entry in sales if entry.day.toordinal() <= ordinal})
    return hashlib.sha256(f"{ordinal} {' '.join(ids)}".encode()).digest()[:4]


def _list_closings(tx: Transaction, context: NodeContext) -> list[BookClosing]:
    data = own_records.get_own_record(tx, context, POLICY, CLOSINGS_KEY)
    return [BookClosing(*row) for row in decode_record(POLICY, CLOSINGS_KEY, data)["closings"]] if data else []


def _group_by_id(entries: Iterable[LedgerEntry]) -> dict[str, list[LedgerEntry]]:
    groups = defaultdict(list)
    for entry in entries:
        groups[entry.id].append(entry)
    return groups
