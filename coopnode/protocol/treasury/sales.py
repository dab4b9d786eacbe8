"""Derive sales and their fees from an order's messages.

Nothing extra is signed: seller and buyer process the same messages and receipts, and get the same dates and amounts.
A later return is a negative sale. See protocol/spec/treasury.md.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Any

from msgspec import Struct

from coopnode.protocol.durations import DAY_MS, to_month
from coopnode.protocol.encoding import encode
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id, is_guest_party
from coopnode.protocol.orders import commissions, group_buys
from coopnode.protocol.orders import reducer as order_reducer
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.protocol.treasury.models import RecognizedSale

BP_SCALE = 10_000
FULFILLED_STATUSES = frozenset({OrderStatus.RECEIVED, OrderStatus.COMPLETED})
DELIVERY_PERIOD_MS = 14 * DAY_MS
"""Goods count as delivered this long after the first shipment, since few buyers confirm receipt."""
ACCRUAL_DELAYS_MS: dict[OrderEventKind | None, int] = {
    OrderEventKind.CONFIRM_PAYMENT: 0,
    OrderEventKind.PAYMENT_RECEIPT: 0,
    OrderEventKind.RECEIVE: 0,
    OrderEventKind.COMPLETE: 0,
    OrderEventKind.SHIPMENT: DELIVERY_PERIOD_MS,
    OrderEventKind.REPORT_PAYMENT: 14 * DAY_MS,
    OrderEventKind.ACCEPT: 60 * DAY_MS,
}
"""How long after an event the fee accrues at the latest. A seller who records nothing only postpones it."""
MAX_CLOCK_LEAD_MS = DAY_MS
"""How far ahead of the recipient's clock a message that can produce a sale may be dated."""
MAX_TRANSIT_MS = DAY_MS
"""A message that arrives later than this may be backdated. A night offline does not change its date."""
GROUP_BUY_LOOKBACK_DAYS = 8
"""A group buy share uses the lowest fee rate of this period, since the bulk order's quote may be that much older."""
ROUNDING_ALLOWANCE_MINOR = 2
"""The part of a group buy share's price that may be due to rounding alone and incurs no fee."""

ArrivalTimes = Mapping[bytes, int]
"""When messages first reached their recipient, by message ID."""
NO_ARRIVALS: ArrivalTimes = {}


class _Checkpoint(Struct, frozen=True):
    """An order's state at a moment at which a sale can arise."""

    order: OrderState
    at_ms: int
    quoted_ms: int
    is_delivered: bool
    highest_total_minor: int
    """The most that a centrally billed order has cost since it was accepted."""


_Moment = tuple[int, int]
"""(time, position in the order's history). The end of a period has the position -1: before messages of that time."""


def is_late(message: DirectMessage, arrived_ms: int) -> bool:
    """Return whether a message arrived so long after its stated time that this is not trusted."""
    return arrived_ms > message.sent_at_ms + MAX_TRANSIT_MS


def is_dated_by_arrival(order: OrderState) -> bool:
    """Return whether an order's late messages count from their arrival, so that they cannot change a past statement."""
    is_binding = order.is_centrally_billed and bool((order.quote or {}).get("binding_receipt"))
    return is_binding or _is_collected_by_other(order)


def get_accrual_ms(order: OrderState, arrivals: ArrivalTimes = NO_ARRIVALS) -> int | None:
    """Return when the order's fee accrued, or will accrue without further events. None until it is accepted."""
    accrual = _get_accrual(order, arrivals)
    return None if accrual is None else accrual[0]


def list_deadlines_ms(order: OrderState, arrivals: ArrivalTimes = NO_ARRIVALS) -> list[int]:
    """Return the times, in ascending order, at which the order can produce a sale without a new message."""
    deadlines_ms = get_accrual_ms(order, arrivals), _get_delivery_ms(order, arrivals)
    return sorted({at_ms for at_ms in deadlines_ms if at_ms is not None})


def derive_order_sales(
    thread_id: bytes, order: OrderState, fee_at: Callable[[int], int], now_ms: int, arrivals: ArrivalTimes = NO_ARRIVALS
) -> list[RecognizedSale]:
    """Return the sales and returns that result from an order up to *now_ms* or its last message, whichever is later.

    *fee_at* returns the minimum co-op fee rate for a quote made at a given time. The time passed is the latest
    timestamp of any message up to the quote, so a seller gains nothing by backdating the quote.
    """
    sales: list[RecognizedSale] = []
    seller = get_party_member_id(order.seller)
    buyer = get_party_member_id(order.buyer)
    is_on_statement = order.is_centrally_billed or _is_collected_by_other(order)
    previous: tuple[int, ...] = (0, 0, 0, 0, 0)
    for checkpoint in _iter_checkpoints(order, now_ms, arrivals):
        amounts = _compute_amounts(checkpoint, fee_at)
        changes = [amount - before for amount, before in zip(amounts, previous, strict=True)]
        if any(changes):
            id_fields = [thread_id, len(sales), seller, buyer, checkpoint.at_ms, order.currency, *changes[:2]]
            sale_id = _compute_sale_id([*id_fields, changes[2]] if is_on_statement else id_fields)
            year = sales[0].first_year if sales else to_month(checkpoint.at_ms) // 100
            head = sale_id, seller, buyer, is_guest_party(order.buyer), checkpoint.at_ms, order.currency
            net, fee, billed, share_fee, goods_fee = changes
            sales.append(RecognizedSale(*head, net, fee, billed, share_fee, goods_fee, year, order.number))
        previous = amounts
    return sales


def derive_referral_sales(
    thread_id: bytes, order: OrderState, now_ms: int, arrivals: ArrivalTimes = NO_ARRIVALS
) -> list[RecognizedSale]:
    """Return the billed commission of a storefront whose own node placed the order, and so needs no report of it."""
    referrer = (order.quote or {}).get("commission", {})
    curator = get_party_member_id(order.buyer)
    seller = get_party_member_id(order.seller)
    if not referrer.get("on_statement") or referrer["member"] != curator or curator == seller:
        return []
    amounts = (
        (checkpoint.at_ms, order.currency, commissions.calculate_due_commission_minor(checkpoint.order))
        for checkpoint in _iter_checkpoints(order, now_ms, arrivals)
    )
    commission_thread_id = commissions.derive_commission_thread_id(thread_id, seller, curator)
    return _list_commission_sales(commission_thread_id, curator, seller, order.number, amounts)


def derive_commission_sales(thread_id: bytes, messages: Sequence[DirectMessage]) -> list[RecognizedSale]:
    """Return the billed commission that results from a seller's reports to a storefront about one order."""
    if not messages:
        return []
    bodies = (message.body for message in messages)
    amounts = (
        (at_ms, body["currency"], body["amount_minor"] if body["due"] and body.get("on_statement") else 0)
        for at_ms, body in zip(_list_times_ms(messages), bodies, strict=True)
    )
    curator = get_party_member_id(messages[0].recipients[0])
    seller = messages[0].member_id
    return _list_commission_sales(thread_id, curator, seller, messages[0].body["number"], amounts)


def _list_commission_sales(
    thread_id: bytes, curator: bytes, seller: bytes, number: str, amounts: Iterable[tuple[int, str, int]]
) -> list[RecognizedSale]:
    """Turn a history of (time, currency, commission owed) into sales by the storefront to the seller.

    These sales only add an amount to the monthly billing statement. They have no goods and incur no co-op fee.
    """
    sales: list[RecognizedSale] = []
    billed_minor = 0
    for at_ms, currency, owed_minor in amounts:
        if owed_minor == billed_minor or (sales and currency != sales[0].currency):
            continue
        change_minor = owed_minor - billed_minor
        billed_minor = owed_minor
        sale_id = _compute_sale_id([thread_id, len(sales), curator, seller, at_ms, currency, 0, 0, change_minor])
        head = sale_id, curator, seller, False, at_ms, currency
        sales.append(RecognizedSale(*head, 0, 0, change_minor, order_number=number, is_commission=True))
    return sales


def _list_times_ms(messages: Iterable[DirectMessage]) -> list[int]:
    """Return each message's time: the latest timestamp so far, so that neither side can backdate past the other."""
    return list(accumulate((message.sent_at_ms for message in messages), max))


def _list_event_times_ms(order: OrderState, arrivals: ArrivalTimes) -> list[int]:
    """Like `_list_times_ms`, but a late message counts from its arrival if the order is dated that way."""
    if not is_dated_by_arrival(order):
        arrivals = NO_ARRIVALS
    times_ms = []
    for event in order.history:
        arrived_ms = arrivals.get(event.message.message_id, 0)
        times_ms.append(arrived_ms if is_late(event.message, arrived_ms) else event.message.sent_at_ms)
    return list(accumulate(times_ms, max))


def _list_first_events(order: OrderState, arrivals: ArrivalTimes) -> dict[OrderEventKind | None, _Moment]:
    """Return when each kind of event was first applied. A payment in another currency does not pay the order."""
    times_ms = _list_event_times_ms(order, arrivals)
    return {
        event.kind: (times_ms[position], position)
        for position, event in reversed(list(enumerate(order.history)))
        if event.reason is None
        and (
            event.kind is not OrderEventKind.CONFIRM_PAYMENT
            or event.body.get("currency", order.currency) == order.currency
        )
    }


def _get_accrual(order: OrderState, arrivals: ArrivalTimes) -> _Moment | None:
    first_events = _list_first_events(order, arrivals)
    if OrderEventKind.ACCEPT not in first_events:
        return None
    triggers = (
        (at_ms + ACCRUAL_DELAYS_MS[kind], -1) if ACCRUAL_DELAYS_MS[kind] else (at_ms, position)
        for kind, (at_ms, position) in first_events.items()
        if kind in ACCRUAL_DELAYS_MS
    )
    return max(first_events[OrderEventKind.ACCEPT], min(triggers))


def _get_delivery_ms(order: OrderState, arrivals: ArrivalTimes) -> int | None:
    shipment = _list_first_events(order, arrivals).get(OrderEventKind.SHIPMENT)
    return None if shipment is None else shipment[0] + DELIVERY_PERIOD_MS


def _iter_checkpoints(order: OrderState, now_ms: int, arrivals: ArrivalTimes) -> Iterator[_Checkpoint]:
    """Replay an order, and yield its state after each message and at each deadline from the accrual of its fee on."""
    accrual = _get_accrual(order, arrivals)
    delivery_ms = _get_delivery_ms(order, arrivals)
    messages = [event.message for event in order.history]
    times_ms = _list_event_times_ms(order, arrivals)
    stated_times_ms = _list_times_ms(messages)  # A quote keeps its fee rate while the buyer is offline.
    until_ms = max([now_ms, *times_ms])
    if accrual is None or accrual[0] > until_ms:
        return
    moments = [(at_ms, position) for position, at_ms in enumerate(times_ms)]
    moments += [(at_ms, -1) for at_ms in list_deadlines_ms(order, arrivals) if at_ms <= until_ms]
    state = OrderState(order.buyer, order.seller)
    quoted_ms = 0
    is_delivered = False
    highest_total_minor = 0
    for at_ms, position in sorted(moments):
        if position >= 0:
            quote_id = state.quote_id
            state = order_reducer.apply_message(state, messages[position])
            quoted_ms = quoted_ms if state.quote_id == quote_id else stated_times_ms[position]
        if state.number and state.is_centrally_billed:
            highest_total_minor = max(highest_total_minor, state.total.total_minor)
        has_period_ended = delivery_ms is not None and delivery_ms <= at_ms
        is_delivered |= state.status in FULFILLED_STATUSES or (state.status is OrderStatus.SHIPPED and has_period_ended)
        if (at_ms, position) >= accrual:
            yield _Checkpoint(state, at_ms, quoted_ms, is_delivered, highest_total_minor)


def _compute_amounts(checkpoint: _Checkpoint, fee_at: Callable[[int], int]) -> tuple[int, int, int, int, int]:
    """Return an order's running totals of the five amounts of a `RecognizedSale`, in the order of its fields."""
    order = checkpoint.order
    quoted_ms = checkpoint.quoted_ms
    net_minor = order.total.goods_net_minor
    quoted_bp = (order.quote or {}).get("fee_bp", 0)
    is_billed = order.is_centrally_billed and checkpoint.is_delivered
    # Payments are the seller's claim. Without a limit, they could credit any amount now and charge it next month.
    lowest_minor = order.total.total_minor - checkpoint.highest_total_minor
    billed_minor = max(order.balance_due_minor, lowest_minor) if is_billed else 0
    if order.is_billing_suspended:
        billed_minor = max(0, min(billed_minor, order.total.total_minor) - order.withheld_minor)
    if _is_collected_by_other(order):
        billed_minor = order.collected_minor - order.remitted_minor
    if group_buys.is_group_buy_share(order) and not is_guest_party(order.buyer):
        lowest_bp = min(fee_at(quoted_ms - day * DAY_MS) for day in range(GROUP_BUY_LOOKBACK_DAYS))
        share_minor = compute_share_fee(net_minor, max(quoted_bp, lowest_bp))
        if group_buys.is_fee_owed_by_organizer(order):
            return net_minor, share_minor, billed_minor, 0, 0
        # The supplier owes the fee on the bulk order.
        return net_minor, 0, billed_minor, share_minor, 0
    fee_minor = compute_fee(net_minor, max(quoted_bp, fee_at(quoted_ms)))
    return net_minor, fee_minor, billed_minor, 0, fee_minor if group_buys.is_group_buy_purchase(order) else 0


def _is_collected_by_other(order: OrderState) -> bool:
    return order.is_collected and get_party_member_id(order.buyer) != get_party_member_id(order.seller)


def _compute_sale_id(id_fields: list[Any]) -> bytes:
    return hashlib.sha256(b"coopnode/sale/v1\0" + encode(id_fields)).digest()


def compute_share_fee(net_minor: int, fee_bp: int) -> int:
    """Return the fee on a group buy share, rounded down so that the shares' fees never exceed the bulk order's."""
    return max(0, net_minor - ROUNDING_ALLOWANCE_MINOR) * fee_bp // BP_SCALE


def compute_fee(net_minor: int, fee_bp: int) -> int:
    """Return the fee on an amount, rounded half up."""
    return (2 * net_minor * fee_bp + BP_SCALE) // (2 * BP_SCALE)
