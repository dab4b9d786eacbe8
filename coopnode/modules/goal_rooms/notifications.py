"""Summaries and notifications for the goal room participants on this node.

Notifications are only queued here. Other modules deliver them on web pages, by webhook and by email.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from enum import StrEnum

from coopnode.modules.goal_rooms import seats
from coopnode.modules.goal_rooms.open_items import get_pending_actions, iter_due_times
from coopnode.modules.goal_rooms.service import MEMBER_SEAT, LoadedRoom
from coopnode.modules.goal_rooms.tables import GoalRoomTable, RoomSummaryRow
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.goal_rooms.changes import COMMITMENT, FILE, OFFER, TASK, ChangeKind
from coopnode.protocol.goal_rooms.models import (
    FIRST_STAFF_SEAT,
    GoalRoom,
    RoomChange,
    RoomHistoryRecord,
    RoomItem,
    RoomParticipant,
)
from coopnode.protocol.messaging.messages import get_party_member_id, get_party_seat
from coopnode.shop.buyers.guests.email_limits import EmailTopic, limit_email
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable
from coopnode.shop.orders import notifications as order_notifications

NOTIFICATION_SCOPE = "room"
"""Distinguishes room notifications from those of orders. For a guest, their number in the room is appended."""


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
    tx: Transaction, context: NodeContext, loaded: LoadedRoom, new: Collection[bytes], *, was_removed: bool = False
) -> None:
    """Update each local participant's summary of a goal room, and notify them of the *new* log entries.

    Pass *was_removed* if all local participants were just removed from the room, since `loaded` may not show that yet.
    """
    room = loaded.room
    changed_ms = min(
        max((record.entry.at_ms for record in room.history), default=room.created_at_ms), context.env.now_ms()
    )
    records = [record for record in room.history if record.entry.entry_id in new and record.reason is None]
    for participant in room.participants.values():
        if get_party_member_id(participant.party) != context.member_id:
            continue
        seat = get_party_seat(participant.party)
        kinds = [RoomNotificationKind.REMOVED] if was_removed else _list_notifications(room, participant, records)
        queue_notifications(tx, context, loaded.room_id, seat, kinds)
        if seat >= FIRST_STAFF_SEAT:
            continue
        is_active = participant.is_active and not tx.table(GoalRoomTable).is_removed(loaded.room_id)
        if not is_active:
            state = "left"
        elif room.outcome is not None:
            state = "closed"
        else:
            state = "open"
        tx.table(GoalRoomTable).save_summary(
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


def queue_notifications(
    tx: Transaction, context: NodeContext, room_id: bytes, seat: int, kinds: Iterable[RoomNotificationKind]
) -> None:
    """Queue notifications for a goal room participant, at most one of each kind until they view the room."""
    if seat >= FIRST_STAFF_SEAT:  # Staff share the member's notifications, which cover the other kinds.
        seat = MEMBER_SEAT
        kinds = [kind for kind in kinds if kind in ("task", "commitment", "handover", "due")]
    notices = tx.table(NotificationTable)
    scope = get_notification_scope(seat)
    consent = tx.table(EmailSubscriptionTable).get_consent(seats.get_subscription_id(room_id, seat))
    channels = order_notifications.get_notification_channels(
        tx, context, is_guest=seat != MEMBER_SEAT, has_email=consent is EmailConsent.CONFIRMED
    )
    if seat != MEMBER_SEAT:
        channels |= {DeliveryChannel.WEB}  # Otherwise an absent guest would get an email for every message.
    for kind in kinds:
        if not notices.has_unseen(room_id, scope, kind):
            now_ms = context.env.now_ms()
            allowed = limit_email(tx, EmailTopic.ROOMS, channels, now_ms) if seat == MEMBER_SEAT else channels
            notices.add(room_id, scope, kind.value, now_ms, allowed)


def _classify_change(
    room: GoalRoom, participant: RoomParticipant, record: RoomHistoryRecord
) -> RoomNotificationKind | None:
    """Return the notification, if any, that a participant gets for someone else's change to a goal room."""
    change = record.change or {}
    kind = change.get("type")
    is_subject = change.get("party") == participant.party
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
