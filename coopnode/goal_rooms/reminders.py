"""Reminders of due dates and expiring contracts in goal rooms.

Only the time of the next reminder is stored. At that time, the due items are read from the room and queued as
notifications.
"""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.goal_rooms import notifications, service
from coopnode.goal_rooms.notifications import DAY_MS, RoomNotificationKind
from coopnode.goal_rooms.service import LoadedRoom
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.goal_rooms.changes import RENEWAL
from coopnode.protocol.goal_rooms.models import GoalRoom
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import get_party_member_id


def iter_reminders(room: GoalRoom, party: bytes) -> Iterator[tuple[int, RoomNotificationKind]]:
    """Yield the time and kind of each of a participant's reminders."""
    if room.get_active_participant(party) is None:
        return
    if room.outcome is None:
        for due_ms in notifications.iter_due_times(room, party):
            yield due_ms - DAY_MS, RoomNotificationKind.DUE
    if party == room.buyer:
        for renewal in room.iter_items(RENEWAL):
            if notifications.needs_renewal_decision(renewal):
                yield notifications.get_notice_time_ms(renewal), RoomNotificationKind.EXPIRING


def schedule_reminders(mailbox: MessageBox, loaded: LoadedRoom) -> None:
    """Schedule each local participant's next reminder in a goal room, unless an overdue one is still unsent."""
    rooms, now_ms, room_id = mailbox.tx.goal_rooms, mailbox.context.env.now_ms(), loaded.room_id
    for party in loaded.room.participants:
        if (
            get_party_member_id(party) == mailbox.context.member_id
            and (rooms.get_reminder_ms(room_id, party[-1]) or now_ms) >= now_ms
        ):
            upcoming = (
                [] if rooms.is_removed(room_id) else [at for at, _ in iter_reminders(loaded.room, party) if at > now_ms]
            )
            rooms.set_reminder(room_id, party[-1], min(upcoming, default=None))


def send_due_reminders(mailbox: MessageBox) -> None:
    """Queue each due reminder once."""
    now_ms = mailbox.context.env.now_ms()
    for room_id, seat, since_ms in mailbox.tx.goal_rooms.list_due_reminders(now_ms):
        mailbox.tx.goal_rooms.set_reminder(room_id, seat, None)
        loaded, _ = service.load_room(mailbox.tx, room_id)
        if loaded is None:
            continue
        party = messages.make_party_id(mailbox.context.member_id, seat)
        kinds = dict.fromkeys(kind for at_ms, kind in iter_reminders(loaded.room, party) if since_ms <= at_ms <= now_ms)
        notifications.queue_notifications(mailbox, room_id, seat, kinds)
        notifications.update_summaries(mailbox, loaded, ())  # Pending actions depend on the date.
        schedule_reminders(mailbox, loaded)
