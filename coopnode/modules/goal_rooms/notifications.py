"""Pending actions, summaries and notifications for the goal room participants on this node.

Notifications are only queued here. Other modules deliver them on web pages, by webhook and by email.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from enum import StrEnum

from coopnode.modules.goal_rooms import seats, service
from coopnode.modules.goal_rooms.service import MEMBER_SEAT, LoadedRoom
from coopnode.modules.goal_rooms.tables import GoalRoomTable, RoomSummaryRow
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.goal_rooms.changes import COMMITMENT, FILE, OFFER, TASK, ChangeKind
from coopnode.protocol.goal_rooms.models import (
    FIRST_STAFF_SEAT,
    GoalProposal,
    GoalRoom,
    RoomChange,
    RoomHistoryRecord,
    RoomItem,
    RoomParticipant,
)
from coopnode.protocol.messaging import messages
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.sales.guests.email_limits import EmailTopic, limit_email
from coopnode.sales.orders import notifications as order_notifications
from coopnode.storage.tables.email_subscriptions import EmailConsent
from coopnode.storage.tables.notifications import DeliveryChannel

NOTIFICATION_SCOPE = "room"
"""Distinguishes room notifications from those of orders. For a guest, their number in the room is appended."""


class PendingRoomAction(StrEnum):
    """An action that a room needs from a participant."""

    SIGN = "sign"
    COMMITMENT = "commitment"
    HANDOVER = "handover"


class RoomNotificationKind(StrEnum):
    """The events that room participants are notified of."""

    INVITED = "invited"
    REMOVED = "removed"
    PROPOSED = "proposed"
    APPROVED = "approved"
    COMMITMENT = "commitment"
    TASK = "task"
    OFFER = "offer"
    FILE = "file"
    HANDOVER = "handover"
    ACKNOWLEDGED = "acknowledged"
    COMMENTED = "commented"
    CLOSED = "closed"
    TESTIMONIAL = "testimonial"
    DUE = "due"
    LINK = "link_reset"


def get_notification_scope(seat: int) -> str:
    """Return the key under which a goal room participant's notifications are stored. `seat` is 0 for the member."""
    return NOTIFICATION_SCOPE if seat == MEMBER_SEAT else f"{NOTIFICATION_SCOPE}{seat}"


def update_summaries(
    mailbox: MessageBox, loaded: LoadedRoom, new: Collection[bytes], *, was_removed: bool = False
) -> None:
    """Update each local participant's summary of a goal room, and notify them of the *new* log entries.

    Pass *was_removed* if all local participants were just removed from the room, since `loaded` may not show that yet.
    """
    room, context = loaded.room, mailbox.context
    changed_ms = min(
        max((record.entry.at_ms for record in room.history), default=room.created_at_ms), context.env.now_ms()
    )
    records = [record for record in room.history if record.entry.entry_id in new and record.reason is None]
    for participant in room.participants.values():
        if get_party_member_id(participant.party) != context.member_id:
            continue
        seat = participant.party[-1]
        kinds = [RoomNotificationKind.REMOVED] if was_removed else _list_notifications(room, participant, records)
        queue_notifications(mailbox, loaded.room_id, seat, kinds)
        if seat >= FIRST_STAFF_SEAT:
            continue
        is_active = participant.is_active and not mailbox.tx.table(GoalRoomTable).is_removed(loaded.room_id)
        state = "left" if not is_active else "closed" if room.outcome is not None else "open"
        mailbox.tx.table(GoalRoomTable).save_summary(
            RoomSummaryRow(
                loaded.room_id,
                seat,
                room.title,
                participant.role.value,
                state,
                " ".join(get_pending_actions(room, participant.party)) if is_active else "",
                sum(other.is_active for other in room.participants.values()),
                min(iter_due_times(room, participant.party), default=0) if state == "open" else 0,
                changed_ms,
            )
        )


def get_pending_actions(room: GoalRoom, party: bytes) -> list[PendingRoomAction]:
    """Return what a room needs from a participant or their staff. A closed one can only need a signature."""
    parties = [party, *(other.party for other in room.list_staff(party))]
    is_needed = {
        PendingRoomAction.SIGN: room.is_signer(party)
        and any(is_unanswered_by(proposal, party) for proposal in get_pending_proposals(room)),
        PendingRoomAction.COMMITMENT: any(
            item.get("assignee") in parties and not item.is_answered for item in room.iter_items(COMMITMENT)
        ),
        PendingRoomAction.HANDOVER: any(get_pending_handovers(room, other) for other in parties),
    }
    return [action for action in PendingRoomAction if is_needed[action] and (room.outcome is None or action == "sign")]


def get_pending_handovers(room: GoalRoom, party: bytes) -> list[bytes]:
    """Return the IDs of the hand-overs that await a participant. A side's later hand-over replaces its earlier ones."""
    latest = {room.participants[handover.author].side: entry_id for entry_id, handover in room.handovers.items()}
    return [
        entry_id
        for entry_id in latest.values()
        if room.handovers[entry_id].recipient == party and room.handovers[entry_id].acknowledged_ms is None
    ]


def is_finished(item: RoomItem) -> bool:
    """Return whether a task is done or canceled, or a commitment was declined."""
    return item.get("status") in ("done", "canceled") or (item.is_answered and item.get("response") == "declined")


def get_pending_proposals(room: GoalRoom) -> list[GoalProposal]:
    """Return the goal proposals that are newer than the adopted one and could still be adopted."""
    proposals = list(room.proposals.values())
    if room.outcome is not None:
        proposals = list(filter(room.is_next_goal, proposals))
    elif room.adopted_proposal is not None:
        proposals = proposals[list(room.proposals).index(room.adopted_proposal.proposal_id) :]
    return [proposal for proposal in proposals if not proposal.is_adopted and not is_declined(room, proposal)]


def is_declined(room: GoalRoom, proposal: GoalProposal) -> bool:
    """Return whether a proposed goal was declined by a participant whose signature it needs."""
    return any(map(room.is_signer, proposal.declined))


def is_unanswered_by(proposal: GoalProposal, party: bytes) -> bool:
    """Return whether a participant has neither signed nor declined a proposed goal."""
    return party not in proposal.agreed and party not in proposal.declined


def iter_due_times(room: GoalRoom, party: bytes) -> Iterator[int]:
    """Yield the due times of a participant's unfinished tasks and commitments."""
    return (
        item.get("due_ms") for item in iter_unfinished(room) if item.get("assignee") == party and item.get("due_ms")
    )


def iter_unfinished(room: GoalRoom) -> Iterator[RoomItem]:
    """Yield a room's unfinished tasks and commitments."""
    return (item for kind in (TASK, COMMITMENT) for item in room.iter_items(kind) if not is_finished(item))


def _list_notifications(
    room: GoalRoom, participant: RoomParticipant, records: Sequence[RoomHistoryRecord]
) -> list[RoomNotificationKind]:
    """Return what a participant is told of others' changes. A newly invited one is told only of the invitation."""
    if participant.leave_entry_id is not None:  # A former participant is notified only of their departure.
        records = [record for record in records if record.entry.entry_id == participant.leave_entry_id]
    kinds = dict.fromkeys(
        kind
        for record in records
        if record.entry.author != participant.party and (kind := _classify_change(room, participant, record))
    )
    return [RoomNotificationKind.INVITED] if RoomNotificationKind.INVITED in kinds else list(kinds)


def queue_notifications(mailbox: MessageBox, room_id: bytes, seat: int, kinds: Iterable[RoomNotificationKind]) -> None:
    """Queue notifications for a goal room participant, at most one of each kind until they view the room."""
    if seat >= FIRST_STAFF_SEAT:  # Staff share the member's notifications, which cover the other kinds.
        seat, kinds = MEMBER_SEAT, [kind for kind in kinds if kind in ("task", "commitment", "handover", "due")]
    notices, scope = mailbox.tx.notifications, get_notification_scope(seat)
    consent = mailbox.tx.email_subscriptions.get_consent(seats.get_subscription_id(room_id, seat))
    channels = order_notifications.get_notification_channels(
        mailbox, is_guest=seat != MEMBER_SEAT, has_email=consent is EmailConsent.CONFIRMED
    )
    if seat != MEMBER_SEAT:
        channels |= {DeliveryChannel.WEB}  # Otherwise an absent guest would get an email for every message.
    for kind in kinds:
        if not notices.has_unseen(room_id, scope, kind):
            now_ms = mailbox.context.env.now_ms()
            allowed = limit_email(mailbox.tx, EmailTopic.ROOMS, channels, now_ms) if seat == MEMBER_SEAT else channels
            notices.add(room_id, scope, kind.value, now_ms, allowed)


def _classify_change(
    room: GoalRoom, participant: RoomParticipant, record: RoomHistoryRecord
) -> RoomNotificationKind | None:
    """Return the notification, if any, that a participant gets for someone else's change to a goal room."""
    change = record.change or {}
    kind, is_subject = change.get("type"), change.get("party") == participant.party
    if kind == ChangeKind.UPSERT:
        return _classify_item_change(room.items[change["key"]], change, participant.party)
    is_adopted = room.adopted_proposal is not None and room.adopted_proposal.proposal_id == change.get("proposal")
    rules: dict[object, tuple[RoomNotificationKind, bool]] = {
        ChangeKind.CREATE: (RoomNotificationKind.INVITED, participant.party == room.buyer),
        ChangeKind.INVITE: (RoomNotificationKind.INVITED, is_subject),
        ChangeKind.REMOVE: (RoomNotificationKind.REMOVED, is_subject),
        ChangeKind.PROPOSE: (RoomNotificationKind.PROPOSED, room.is_signer(participant.party)),
        ChangeKind.AGREE: (RoomNotificationKind.APPROVED, is_adopted),
        ChangeKind.TESTIMONIAL: (RoomNotificationKind.TESTIMONIAL, is_subject),
        ChangeKind.HANDOVER: (RoomNotificationKind.HANDOVER, is_subject),
        ChangeKind.COMMENT: (RoomNotificationKind.COMMENTED, True),
        ChangeKind.ACKNOWLEDGE: (RoomNotificationKind.ACKNOWLEDGED, True),
        ChangeKind.CLOSE: (RoomNotificationKind.CLOSED, True),
    }
    notification, applies = rules.get(kind, (None, False))
    return notification if applies else None


def _classify_item_change(item: RoomItem, change: RoomChange, party: bytes) -> RoomNotificationKind | None:
    fields = change.get("set", {})
    if item.kind in (TASK, COMMITMENT) and "assignee" in fields and item.get("assignee") == party:
        return RoomNotificationKind.TASK if item.kind == TASK else RoomNotificationKind.COMMITMENT
    return RoomNotificationKind(item.kind) if item.kind in (OFFER, FILE) and item.is_visible else None


# Reminders of due dates in goal rooms.
#
# Only the time of the next reminder is stored. At that time, the due items are read from the room and queued as
# notifications.


def list_reminder_times(room: GoalRoom, party: bytes) -> list[int]:
    """Return when a participant is reminded: a day before each of their due dates."""
    is_open = room.outcome is None and room.get_active_participant(party) is not None
    return [due_ms - DAY_MS for due_ms in iter_due_times(room, party) if is_open]


def schedule_reminders(mailbox: MessageBox, loaded: LoadedRoom) -> None:
    """Schedule each local participant's next reminder in a goal room, unless an overdue one is still unsent."""
    rooms, now_ms, room_id = mailbox.tx.table(GoalRoomTable), mailbox.context.env.now_ms(), loaded.room_id
    for party in loaded.room.participants:
        is_local = get_party_member_id(party) == mailbox.context.member_id
        if is_local and (rooms.get_reminder_ms(room_id, party[-1]) or now_ms) >= now_ms:
            times_ms = [] if rooms.is_removed(room_id) else list_reminder_times(loaded.room, party)
            upcoming = (at_ms for at_ms in times_ms if at_ms > now_ms)
            rooms.set_reminder(room_id, party[-1], min(upcoming, default=None))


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
            queue_notifications(mailbox, room_id, seat, [RoomNotificationKind.DUE])
        schedule_reminders(mailbox, loaded)
