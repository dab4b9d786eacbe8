"""Announcement of this member's new signing key in its goal rooms.

After the announcement, room log entries signed with the old key are valid only if they are its ancestors. The node
therefore waits until it has all of a room's entries, so that it does not invalidate any of its own. See
protocol/spec/goal-rooms.md.
"""

from __future__ import annotations

from contextlib import suppress
from itertools import pairwise

from coopnode.common.errors import NodeError
from coopnode.modules.goal_rooms import service
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.goal_rooms.changes import ChangeKind
from coopnode.protocol.limits import EPOCHS_PER_KEY
from coopnode.protocol.messaging.messages import get_party_member_id, get_party_seat

RECOVERY_GRACE_MS = 3600 * 1000
"""Delay before announcing a new key in a newly received room, so that peers can send back entries that we lost."""
MAX_ROOMS_PER_RUN = 20
_checked_rooms: dict[tuple[bytes, int], set[bytes]] = {}
"""(member ID, first epoch of its key) -> rooms that need no announcement of that key. Reset on restart."""


def get_key_start_epoch(identity: MemberIdentity) -> int:
    """Return the epoch (major version number) at which a member's current key began, or 0 for its first key."""
    return max(
        (current.epoch for previous, current in pairwise(identity.log) if current.key != previous.key), default=0
    )


def announce_key_rotation(mailbox: MessageBox) -> None:
    """Announce this member's new key in rooms that do not know of it yet."""
    context = mailbox.context
    rooms = mailbox.tx.table(GoalRoomTable)
    epoch = get_key_start_epoch(context.keys.identity)
    key_number = epoch // EPOCHS_PER_KEY
    if not key_number or not mailbox.can_send:
        return
    checked = _checked_rooms.setdefault((context.member_id, epoch), set())
    summaries = (*rooms.list_summaries(), *rooms.list_guest_summaries())
    room_ids = dict.fromkeys(summary.room_id for summary in summaries if summary.status != "left")
    for room_id in [candidate for candidate in room_ids if candidate not in checked][:MAX_ROOMS_PER_RUN]:
        loaded, causal_order = service.load_room(mailbox.tx, room_id)
        if loaded is None:
            checked.add(room_id)
            continue
        parties = [participant.party for participant in loaded.room.participants.values() if participant.is_active]
        seats = [get_party_seat(party) for party in parties if get_party_member_id(party) == context.member_id]
        if max(loaded.room.key_rotations.get(context.member_id, ()), default=0) >= key_number or not seats:
            checked.add(room_id)
        elif not causal_order.missing and rooms.get_received_ms(room_id) <= context.env.now_ms() - RECOVERY_GRACE_MS:
            checked.add(room_id)
            with suppress(NodeError):  # Over quota, or removed from the room.
                service.append_entry(mailbox, loaded, {"type": ChangeKind.NEW_KEY}, seat=min(seats))
