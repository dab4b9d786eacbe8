"""Sales whose debt the seller no longer expects to collect.

A write-off is no order event: the claim stands, and the debtor is not told.
"""

from __future__ import annotations

from datetime import date
from typing import Final, NamedTuple

from msgspec import json

from coopnode.node.storage import Transaction
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.payments.status import OPEN_STATUSES, get_payment_status

WRITTEN_OFF: Final = "written_off"
"""The payment status that the seller sees."""
CLAIMED_STATUSES = (*OPEN_STATUSES, WRITTEN_OFF)
"""Those of the sales for which a payment may arrive."""
_PREFIX = "write_off/"
"""Keys in `meta`, followed by the sale's ID in hex."""


class WriteOff(NamedTuple):
    """The day from which a debt is written off, and when that was entered."""

    day: date
    recorded_ms: int
    undone_ms: int = 0
    """When it was undone, if ever. It is kept, because a closed period may have booked it."""


def save_write_off(tx: Transaction, thread_id: bytes, write_off: WriteOff) -> None:
    """Record that whatever a sale's buyer owes is written off from a day on."""
    tx.meta.set(_PREFIX + thread_id.hex(), json.encode(write_off))
    tx.post_commit.needs_backup = True


def is_written_off(tx: Transaction, thread_id: bytes, order: OrderState) -> bool:
    """Return whether a sale is written off and still not paid in full."""
    is_owed = bool(order.shipments) and get_payment_status(order) in OPEN_STATUSES
    return is_owed and find_write_off(tx, thread_id) is not None


def find_write_off(tx: Transaction, thread_id: bytes) -> WriteOff | None:
    """Return a sale's write-off unless it was undone, even if it has been paid since."""
    data = tx.meta.get(_PREFIX + thread_id.hex())
    write_off = json.decode(data, type=WriteOff) if data else None
    return write_off if write_off and not write_off.undone_ms else None


def load_write_offs(tx: Transaction) -> dict[bytes, WriteOff]:
    """Return the write-offs, also undone ones, by the sale's ID."""
    keys = tx.meta.list_names(_PREFIX)
    return {
        bytes.fromhex(key.removeprefix(_PREFIX)): json.decode(tx.meta.get(key) or b"", type=WriteOff) for key in keys
    }
