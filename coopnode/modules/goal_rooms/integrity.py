"""How `coopnode doctor` checks and repairs goal rooms."""

from __future__ import annotations

import hashlib

from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.storage import Transaction, hooks
from coopnode.node.storage.integrity import ModuleSignedTable, SignedRow
from coopnode.protocol.goal_rooms import entry


def _is_intact(row: SignedRow) -> bool:
    return row.private is None or hashlib.sha256(row.private).digest() == entry.decode_entry(row.data).payload_hash


@hooks.schedule_reprocessing.implement
def schedule_reprocessing(tx: Transaction, member_id: bytes, now_ms: int) -> None:
    """Have the state of every room derived from its entries again."""
    for room_id in tx.table(GoalRoomTable).list_rooms_with_entries():
        tx.table(GoalRoomTable).add_room(room_id, now_ms)
        tx.table(GoalRoomTable).set_delivery_pending(room_id)


ENTRIES = ModuleSignedTable("entry_id", "payload", _is_intact)
