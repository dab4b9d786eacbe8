"""What was overwritten or deleted in a goal room, read from its signed history."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import Any

from msgspec import Struct

from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.goal_rooms.changes import COMMITMENT, DELETED_FIELD, OFFER, ChangeKind
from coopnode.protocol.goal_rooms.entry import RoomEntry, decode_payload
from coopnode.protocol.goal_rooms.models import GoalRoom, RoomChange, RoomHistoryRecord, RoomItem


class ItemRevision(Struct, frozen=True):
    """One entry's edit or deletion of an item."""

    item: RoomItem
    entry: RoomEntry
    previous: dict[str, Any]
    """By field, the value that is no longer shown, or None if there was none."""
    is_deletion: bool = False


def list_revisions(room: GoalRoom) -> list[ItemRevision]:
    """Return the revisions of commitments and then the others, each with deletions first and then the latest edits."""
    values: defaultdict[bytes, dict[str, Any]] = defaultdict(dict)
    created_in: dict[bytes, bytes] = {}
    edits: dict[tuple[bytes, bytes], ItemRevision] = {}
    deletions: dict[bytes, ItemRevision] = {}
    for record in room.history:
        change = record.change
        if change is None or record.reason is not None or change["type"] != ChangeKind.UPSERT:
            continue
        item = room.items[change["key"]]
        entry = record.entry
        current = values[item.key]
        if change["set"].get(DELETED_FIELD) and not item.is_visible:
            # The final values count, because an entry with old parents can delete an item before they are written.
            deletions[item.key] = ItemRevision(item, entry, _get_final_values(item), is_deletion=True)
        is_creation = created_in.setdefault(item.key, entry.entry_id) == entry.entry_id
        if not is_creation and (previous := _find_replaced(item, entry.author, current, change["set"])):
            edit = edits.setdefault((entry.entry_id, item.key), ItemRevision(item, entry, {}))
            edit.previous.update(previous | edit.previous)
        if current.get("response") and change["set"].keys() & {"text", "assignee", "due_ms"}:
            del current["response"]
        current.update(change["set"])
    revisions = [*reversed(deletions.values()), *reversed(edits.values())]
    return sorted(revisions, key=lambda revision: revision.item.kind != COMMITMENT)


def _get_final_values(item: RoomItem) -> dict[str, Any]:
    hidden = {DELETED_FIELD} if item.is_answered else {DELETED_FIELD, "response"}
    return {name: value for name, value in item.fields.items() if name not in hidden}


def _find_replaced(
    item: RoomItem, author: bytes, current: Mapping[str, Any], written: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the values that a change replaces, except for progress such as a first response or a finished task."""
    progress = {DELETED_FIELD}
    if item.kind == OFFER or author == current.get("assignee"):
        progress |= {"status", "number"}
    if "chosen" in written or ("response" in written and "response" not in current):
        progress |= {"chosen", "response", "reason"}
    previous = {name: current.get(name) for name in written if name not in progress}
    if previous and "response" in current:
        previous |= {name: current.get(name) for name in ("assignee", "response")}
    return previous


def load_rejected_promise(tx: Transaction, room: GoalRoom, record: RoomHistoryRecord) -> str:
    """Return the text of a participant's rejected commitments, or "".

    They may have counted until a backdated entry took their key, or ended their author's participation.
    """
    entry = record.entry
    if entry.is_chat or entry.author not in room.participants:
        return ""
    texts = []
    for change in _load_changes(tx, entry) if record.change is None else [record.change]:
        match change:
            case {"kind": "commitment", "set": {"text": str(text)}}:
                texts.append(text)
    return "; ".join(texts)


def _load_changes(tx: Transaction, entry: RoomEntry) -> Sequence[RoomChange]:
    try:
        return decode_payload(entry, tx.table(GoalRoomTable).get_entry(entry.entry_id).content or b"")
    except ProtocolError:
        return []
