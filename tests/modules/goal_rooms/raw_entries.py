"""Sign and send room entries directly, as a misbehaving participant could."""

from __future__ import annotations

from collections.abc import Sequence

from coopnode.modules.goal_rooms import handlers as room_handlers
from coopnode.modules.goal_rooms import service as room_service
from coopnode.modules.goal_rooms.service import DecodedRoomEntry
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.messages import MAX_INT64
from coopnode.protocol.goal_rooms import changes, entry
from coopnode.protocol.messaging import messages
from tests.modules.goal_rooms.room_environment import RoomEnvironment


def sign_raw_entry(
    room_env: RoomEnvironment, name: str, room: str, text: str, after: Sequence[bytes], seat: int = 0
) -> DecodedRoomEntry:
    """Sign a chat entry with arbitrary parents without storing it, as a misbehaving node could."""
    context = room_env.net[name].context
    payload = [{"type": "comment", "text": text}]
    packed = entry.encode_payload(payload, context.env.random_bytes(16))
    signed_entry = entry.sign_entry(
        packed,
        room_id=bytes.fromhex(room),
        author=messages.make_party_id(context.member_id, seat),
        epoch=0,
        parents=after,
        at_ms=context.env.now_ms(),
        is_chat=changes.is_chat_only(payload),
        coop_id=context.require_coop().coop_id,
        seed=context.keys.signing_seed,
    )
    return DecodedRoomEntry(signed_entry, packed)


def send_entries(room_env: RoomEnvironment, name: str, to: str, room: str, *entries: DecodedRoomEntry) -> str:
    """Send entries to a single member. Return the rejection reason, or "" if they were accepted."""
    context = room_env.net[name].context
    member_id = room_env.net[to].member_id
    room_id = bytes.fromhex(room)
    rows = [[item.entry.signed.to_bytes(), item.payload] for item in entries]

    def send(tx: Transaction, _: NodeContext) -> bytes:
        mailbox = MessageBox(tx, context)
        thread_id = room_handlers.derive_thread_id(room_id, context.member_id, member_id, context.env.now_ms())
        tx.table(GoalRoomTable).set_thread_cursor(thread_id, room_id, MAX_INT64)  # Skip the sender's own handler.
        mailbox.send(
            entry.ROOM_ENTRY_KIND,
            {"room": room_id, "entries": rows},
            thread_id=thread_id,
            to=[messages.make_party_id(member_id)],
        )
        return thread_id

    thread_id = room_env.post.execute(name, send)
    return "".join(
        item.last_error for item in context.database.read(lambda tx: tx.messages.list_unacknowledged(thread_id))
    )


def get_tips(room_env: RoomEnvironment, name: str, room: str) -> list[bytes]:
    """Return the IDs of the latest entries that a node has."""
    return sorted(room_env.net[name].context.database.read(room_service.load_room, bytes.fromhex(room))[1].tips)


def get_chat(room_env: RoomEnvironment, name: str, room: str) -> list[str]:
    return [message["text"] for message in room_env.view_room(name, room)["messages"]]
