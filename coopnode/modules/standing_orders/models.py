"""A standing order, its calendar and its storage."""

from __future__ import annotations

import hashlib
from datetime import UTC, date, datetime, timedelta
from enum import StrEnum
from typing import Any

import msgspec
from msgspec import Struct

from coopnode.common.i18n import Message, find_zone
from coopnode.modules.standing_orders.tables import StandingOrderRow, StandingOrderTable
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import RESTORED_AT_KEY
from coopnode.node.state.vault import derive_secret
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import HOUR_MS
from coopnode.protocol.messaging.messages import make_thread_id
from coopnode.protocol.orders.events import ORDER_MESSAGE_KIND
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.notifications.tables.notifications import DeliveryChannel, NotificationTable
from coopnode.shop.orders.rpc_schemas import CustomerDetails
from coopnode.shop.shipping.schedules import DeliverySchedule, to_timestamp_ms
from coopnode.shop.webhooks.tables.webhooks import NOTIFICATION_EVENT, WebhookTable

ORDER_MINUTE = 6 * 60
"""Orders leave at 06:00 local time."""
NOTICE_LEAD_MS = 48 * HOUR_MS
"""How long before an order its notice is sent."""
MIN_NOTICE_MS = 12 * HOUR_MS
"""How long the order waits after a notice that was late, unless it would miss a cut-off."""
REOPENING_DELAY_MS = HOUR_MS
"""How long after a seller's holiday a postponed order leaves, in case the seller's clock is behind."""
RESTOCK_CHECK_MS = HOUR_MS
"""How often an order that is mostly sold out looks at the stock again."""
LAST_CALL_MS = 3 * HOUR_MS
"""How long before the cut-off such an order leaves with whatever there is."""
MAX_HISTORY = 12
NOTIFICATION_SIDE = "standing_order"
"""Marks the notifications about a standing order, whose ID takes the place of an order's."""


class NoticeKind(StrEnum):
    """What a buyer is told about a standing order."""

    UPCOMING = "upcoming"
    PAUSED = "paused"
    REDUCED = "reduced"
    """An order has left without what was out of stock."""
    RESTORED = "restored"
    UNCONFIRMED = "unconfirmed"
    """An order from this node's own member waits, because it may have been placed before a restore."""


class Outcome(StrEnum):
    """What became of one date."""

    ORDERED = "ordered"
    """Sent to the sellers, or to the company's approvers."""
    SKIPPED = "skipped"
    MISSED = "missed"
    """The node was off until a later date was due as well."""


class StandingOrderOwner(Struct, frozen=True):
    """Who acts on standing orders. The defaults stand for this node's member."""

    user_id: int = 0
    account_id: int = 0


MEMBER = StandingOrderOwner()


class PostponedOrder(Struct, frozen=True):
    """A seller's part of a past date, which leaves when their holiday is over or they have restocked."""

    day: date
    seller: bytes
    order_at_ms: int
    awaits_stock: bool = False


class StandingOrder(Struct, kw_only=True):
    """What is ordered, for whom and when. Dates are local to `time_zone`."""

    standing_id: bytes
    owner: StandingOrderOwner
    drafts: list[SellerOrderDraft]
    """A draft's `delivery_date` stands for its weekday."""
    customer: CustomerDetails
    request_fields: dict[str, Any]
    """The destination and language, as in a quote request."""
    cost_center: str = ""
    purchase_order_number: str = ""
    interval_weeks: int
    time_zone: str
    next_date: date
    order_at_ms: int = 0
    """When the order for `next_date` leaves; 0 until its notice was sent."""
    is_paused: bool = False
    problem: Message | None = None
    """Why the node has paused it."""
    history: list[tuple[date, Outcome]] = []
    """The latest dates, oldest first."""
    partly_ordered_dates: list[date] = []
    """The latest dates that left out a closed seller. Not an `Outcome`, which older versions could not decode."""
    postponed: list[PostponedOrder] = []
    short_titles: list[str] = []
    """The products of which the last reduced order had less or none."""

    @property
    def interval(self) -> timedelta:
        """The time between two orders."""
        return timedelta(weeks=self.interval_weeks)

    @property
    def scheduled_ms(self) -> int:
        """When the next order is due by the calendar."""
        return self.get_order_time_ms(self.next_date)

    def get_order_time_ms(self, day: date) -> int:
        """Return when the order for a date is due."""
        return to_timestamp_ms(day, ORDER_MINUTE, find_zone(self.time_zone) or UTC)

    def get_today(self, now_ms: int) -> date:
        """Return the current local date."""
        return datetime.fromtimestamp(now_ms // 1_000, find_zone(self.time_zone) or UTC).date()

    def get_date_to_order(self, now_ms: int) -> date:
        """Return `next_date`, or the later date that is nearest to now, so that two orders never follow closely."""
        day = self.next_date
        while self.get_order_time_ms(day + self.interval) - now_ms < now_ms - self.get_order_time_ms(day):
            day += self.interval
        return day

    def get_delivery_date(self, draft: SellerOrderDraft, day: date, schedule: DeliverySchedule | None) -> str:
        """Return the first day with the draft's weekday whose cut-off the order of *day* meets; "" for no fixed day."""
        if not draft.delivery_date or schedule is None:
            return ""
        wanted = day + timedelta(days=(date.fromisoformat(draft.delivery_date) - day).days % 7)
        while schedule.get_cutoff_ms(wanted) <= self.get_order_time_ms(day):
            wanted += timedelta(weeks=1)
        return str(wanted)

    def mark_left_out(self, day: date) -> None:
        """Record that a date which counts as ordered has gone without a closed seller."""
        if len({draft.seller for draft in self.drafts}) == 1:
            self.history = [(past, Outcome.SKIPPED if past == day else outcome) for past, outcome in self.history]
        elif day not in self.partly_ordered_dates:
            self.partly_ordered_dates = [*self.partly_ordered_dates, day][-MAX_HISTORY:]

    def drop_postponed(self) -> None:
        """Give up the orders that wait for a seller to reopen."""
        for postponed in self.postponed:
            self.mark_left_out(postponed.day)
        self.postponed = []

    def pause(self) -> None:
        """Order nothing more until it is resumed."""
        self.is_paused = True
        self.order_at_ms = 0
        self.drop_postponed()

    def advance(self, outcome: Outcome) -> None:
        """Record what became of the next date, and move on to the one after it."""
        self.history = [*self.history, (self.next_date, outcome)][-MAX_HISTORY:]
        self.next_date = self.next_date + self.interval
        self.order_at_ms = 0


def get_standing_id(checkout_id: bytes) -> bytes:
    """Return the ID of the standing order that repeats a checkout."""
    return hashlib.sha256(b"standing order" + checkout_id).digest()[:16]


def get_thread_subject(context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft, day: date) -> bytes:
    """Return what identifies one seller's order for a date, even if the standing order was edited."""
    rank = [
        other for other in standing.drafts if (other.seller, bool(other.stops)) == (draft.seller, bool(draft.stops))
    ].index(draft)
    label = f"standing order {standing.standing_id.hex()} {day} {draft.seller.hex()} {bool(draft.stops)} {rank}"
    return bytes.fromhex(derive_secret(context.keys, label))


def get_thread_id(context: NodeContext, standing: StandingOrder, draft: SellerOrderDraft, day: date) -> bytes:
    """Return the ID that one seller's order for a date has, if it was sent."""
    subject = get_thread_subject(context, standing, draft, day)
    return make_thread_id(ORDER_MESSAGE_KIND, context.member_id, draft.seller, subject)


def is_repeated(tx: Transaction, checkout_id: bytes) -> bool:
    """Return whether a standing order was made from a checkout and has not ended."""
    return tx.table(StandingOrderTable).get(get_standing_id(checkout_id)) is not None


def decode_standing_order(row: StandingOrderRow) -> StandingOrder:
    """Return the standing order that a row holds."""
    return msgspec.json.decode(row.content, type=StandingOrder)


def save_standing_order(tx: Transaction, context: NodeContext, standing: StandingOrder) -> None:
    """Store a standing order with the time at which it next needs attention."""
    next_ms = standing.order_at_ms or standing.scheduled_ms - NOTICE_LEAD_MS
    wake_at_ms = None if standing.is_paused else min([next_ms, *(part.order_at_ms for part in standing.postponed)])
    now_ms = context.env.now_ms()
    restored_ms = tx.meta.get_int(RESTORED_AT_KEY)
    content = msgspec.json.encode(standing)
    row = StandingOrderRow(standing.standing_id, standing.owner.account_id, wake_at_ms, now_ms, restored_ms, content)
    tx.table(StandingOrderTable).save(row)


def queue_notice(tx: Transaction, context: NodeContext, standing: StandingOrder, kind: NoticeKind) -> None:
    """Queue a notice, in place of an unsent one of its kind. Its text is written when it is sent."""
    is_member = standing.owner == MEMBER
    config = context.config
    channels = {
        DeliveryChannel.EMAIL: bool(config.smtp_server and config.email),
        DeliveryChannel.WEBHOOK: is_member and bool(tx.table(WebhookTable).list_subscribers(NOTIFICATION_EVENT)),
    }
    enabled = frozenset(channel for channel, is_enabled in channels.items() if is_enabled)
    tx.table(NotificationTable).withdraw(standing.standing_id, NOTIFICATION_SIDE, kind.value)
    tx.table(NotificationTable).add(standing.standing_id, NOTIFICATION_SIDE, kind.value, context.env.now_ms(), enabled)
