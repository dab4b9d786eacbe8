"""Reminders of due dates in goal rooms.

Only the time of the next reminder is stored. At that time, the due items are read from the room and queued as
notifications.
"""

from __future__ import annotations

from coopnode.modules.goal_rooms import service
from coopnode.modules.goal_rooms.notifications import RoomNotificationKind, queue_notifications
from coopnode.modules.goal_rooms.open_items import iter_due_times
from coopnode.modules.goal_rooms.service import LoadedRoom
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.goal_rooms.models import GoalRoom
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import get_party_member_id, get_party_seat


def list_reminder_times(room: GoalRoom, party: bytes) -> list[int]:
    """Return when a participant is reminded: a day before each of their due dates."""
    is_open = room.outcome is None and room.get_active_participant(party) is not None
    return [due_ms - DAY_MS for due_ms in iter_due_times(room, party) if is_open]


def schedule_reminders(tx: Transaction, context: NodeContext, loaded: LoadedRoom) -> None:
    """Schedule each local participant's next reminder in a goal room, unless an overdue one is still unsent."""
    rooms = tx.table(GoalRoomTable)
    now_ms = context.env.now_ms()
    room_id = loaded.room_id
    for party in loaded.room.participants:
        is_local = get_party_member_id(party) == context.member_id
        if is_local and (rooms.get_reminder_ms(room_id, get_party_seat(party)) or now_ms) >= now_ms:
            times_ms = [] if rooms.is_removed(room_id) else list_reminder_times(loaded.room, party)
            upcoming = (at_ms for at_ms in times_ms if at_ms > now_ms)
            rooms.set_reminder(room_id, get_party_seat(party), min(upcoming, default=None))


def send_due_reminders(mailbox: MessageBox) -> None:
    """Queue each due reminder once."""
    now_ms = mailbox.context.env.now_ms()
    for room_id, seat, since_ms in mailbox.tx.table(GoalRoomTable).list_due_reminders(now_ms):
        mailbox.tx.table(GoalRoomTable).set_reminder(room_id, seat, None)
        loaded, _ = service.load_room(mailbox.tx, room_id)
        if loaded is None:
            continue
        party = messages.make_party_id(mailbox.context.member_id, seat)
        if any(since_ms <= at_ms <= now_ms for at_ms in list_reminder_times(loaded.room, party)):
            queue_notifications(mailbox.tx, mailbox.context, room_id, seat, [RoomNotificationKind.DUE])
        schedule_reminders(mailbox.tx, mailbox.context, loaded)
