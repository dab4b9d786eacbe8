"""Organizer-side group buy logic: collect shares, buy at closing and quote each participant.

Nothing is charged before the goods are bought. The next action is derived from the replicated group buy record and its
orders, so a node restored from backup resumes without buying twice.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.core import own_records
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY
from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.limits import MAX_GROUP_BUY_SHARES
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders import events
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.group_buys import (
    FOR_GROUP_BUY,
    GROUP_BUY,
    GroupBuy,
    GroupBuyStatus,
    allocate_pieces,
    split_amount,
)
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import compute_total
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.protocol.treasury import statements
from coopnode.sales.group_buys import queries
from coopnode.sales.group_buys.labels import (
    CANCELLATION_MESSAGES,
    CLOSED_MESSAGE,
    FULL_MESSAGE,
    INVALID_SHARE_MESSAGE,
    NOT_A_MEMBER_MESSAGE,
    PURCHASE_CANCELED_MESSAGE,
    SHORTAGE_MESSAGE,
)
from coopnode.sales.orders import buyer_automation, customers
from coopnode.sales.orders.buyer_automation import PriceLimit
from coopnode.sales.orders.loading import reduce_thread
from coopnode.sales.orders.numbering import ORDER_SERIES, allocate_number
from coopnode.sales.orders.quotes import LIMITED_STOCK, PICKUP_METHOD_NAME
from coopnode.sales.payments import methods as payment_methods
from coopnode.storage.tables.orders import OrderRow

MAX_GROUP_BUY_PIECES = 10**6
CLOSING_GRACE_MS = 10 * 60 * 1000
"""Extra wait after the deadline for join requests that were sent in time but have not arrived yet."""
SUPPLIER_TIMEOUT_MS = 7 * 24 * 3600 * 1000
"""How long to wait for the supplier's response."""
SHARE_QUOTE_TTL_MS = 30 * 24 * 3600 * 1000
RETENTION_MS = 90 * 24 * 3600 * 1000
"""How long a finished group buy stays visible."""

_PENDING_STATUSES = (OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.ORDERED)


@dataclass(frozen=True, slots=True)
class _Share:
    """One member's share of a group buy."""

    thread_id: bytes
    order: OrderState
    pieces: int


def handle_share(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> bool:
    """As a group buy's organizer, process a participant's order. Return True if it needs no further handling."""
    key = queries.get_initial_request(order)[GROUP_BUY]
    group_buy, share_id = (
        queries.get_own_group_buy(mailbox.tx, mailbox.context, key),
        queries.derive_share_id(thread_id),
    )
    is_enrolled = group_buy is not None and share_id in group_buy.shares
    if order.status is OrderStatus.ORDERED:
        number = allocate_number(mailbox.tx, ORDER_SERIES, mailbox.context.env.now_ms())
        _send_event(mailbox, thread_id, order, {"event": OrderEventKind.ACCEPT.value, "number": number})
        return True
    if order.status is OrderStatus.REQUESTED:
        if is_enrolled and group_buy is not None and group_buy.status in (GroupBuyStatus.OPEN, GroupBuyStatus.BUYING):
            return True
        reason = _get_rejection_message(mailbox, order, group_buy)
        if reason or group_buy is None:
            _reject_share(mailbox, thread_id, order, reason or CLOSED_MESSAGE)
            return True
        group_buy = replace(
            group_buy,
            claimed_pieces=group_buy.claimed_pieces + get_share_pieces(order),
            shares=(*group_buy.shares, share_id),
        )
        queries.publish_group_buy(mailbox, key, group_buy)
        advance_group_buy(mailbox, key, group_buy)
        return True
    if is_enrolled and group_buy is not None and group_buy.status is GroupBuyStatus.OPEN:
        # The participant has withdrawn.
        remaining = tuple(other_id for other_id in group_buy.shares if other_id != share_id)
        queries.publish_group_buy(
            mailbox,
            key,
            replace(group_buy, claimed_pieces=group_buy.claimed_pieces - get_share_pieces(order), shares=remaining),
        )
    return False


def handle_bulk_order(mailbox: MessageBox, order: OrderState) -> None:
    """Advance the group buy that a supplier order belongs to, if any."""
    key = queries.get_initial_request(order).get(FOR_GROUP_BUY, "")
    group_buy = queries.get_own_group_buy(mailbox.tx, mailbox.context, key) if key else None
    if group_buy is not None and mailbox.context.publisher.is_up_to_date:
        advance_group_buy(mailbox, key, group_buy)


def advance_group_buys(mailbox: MessageBox) -> None:
    """Advance this member's group buys and delete expired ones."""
    if not mailbox.context.publisher.is_up_to_date:
        return
    cutoff_ms = mailbox.context.env.now_ms() - RETENTION_MS
    for key, group_buy in queries.list_own_group_buys(mailbox.tx, mailbox.context).items():
        if group_buy.status in (GroupBuyStatus.BOUGHT, GroupBuyStatus.CANCELED) and group_buy.closes_ms < cutoff_ms:
            queries.publish_group_buy(mailbox, key, None)
        else:
            advance_group_buy(mailbox, key, group_buy)


def advance_group_buy(mailbox: MessageBox, key: str, group_buy: GroupBuy) -> None:
    """Take the action that a group buy's status requires."""
    purchase = _find_bulk_order(mailbox, key)
    if group_buy.status is GroupBuyStatus.OPEN and _is_due_to_close(mailbox, key, group_buy):
        close_and_purchase(mailbox, key, group_buy)
    elif group_buy.status is GroupBuyStatus.BUYING:
        _track_bulk_order(mailbox, key, group_buy, purchase)
    elif group_buy.status is GroupBuyStatus.BOUGHT and purchase is not None and purchase.status == OrderStatus.CANCELED:
        cancel_group_buy(mailbox, key, group_buy, "rejected")


def close_and_purchase(mailbox: MessageBox, key: str, group_buy: GroupBuy) -> None:
    """Close a group buy and order from the supplier, or cancel it if the minimum was missed."""
    tx, context, roster = mailbox.tx, mailbox.context, mailbox.context.require_membership().roster
    tx.meta.set(_deadline_key(key), None)
    shares = _load_shares(mailbox, key, group_buy)
    claimed_pieces = group_buy.organizer_pieces + sum(share.pieces for share in shares)
    share_ids = tuple(queries.derive_share_id(share.thread_id) for share in shares)
    group_buy = replace(
        group_buy,
        status=GroupBuyStatus.BUYING,
        closes_ms=context.env.now_ms(),
        claimed_pieces=claimed_pieces,
        shares=share_ids,
    )
    quantity = group_buy.calculate_order_quantity(claimed_pieces)
    if not quantity:
        cancel_group_buy(mailbox, key, group_buy, "below_minimum")
    elif not roster.can_sell(group_buy.seller) or not roster.can_sell(context.member_id):
        cancel_group_buy(mailbox, key, group_buy, "not_selling")
    else:
        # Save first, because placing the order triggers handlers that read it.
        queries.publish_group_buy(mailbox, key, group_buy)
        if _find_bulk_order(mailbox, key) is None:
            _request_bulk_order(mailbox, key, group_buy, quantity)


def cancel_group_buy(mailbox: MessageBox, key: str, group_buy: GroupBuy, reason: str) -> None:
    """Cancel a group buy and its orders. *reason* is a key of CANCELLATION_MESSAGES."""
    queries.publish_group_buy(
        mailbox,
        key,
        replace(
            group_buy,
            status=GroupBuyStatus.CANCELED,
            closes_ms=min(group_buy.closes_ms, mailbox.context.env.now_ms()),
            cancel_reason=reason,
        ),
    )
    purchase = _find_bulk_order(mailbox, key)
    if purchase is not None and purchase.status in (*_PENDING_STATUSES, OrderStatus.ACCEPTED):
        order = _load_order(mailbox, purchase.thread_id)
        body = {"event": OrderEventKind.CANCEL.value, "reason": PURCHASE_CANCELED_MESSAGE.id}
        mailbox.send(events.ORDER_MESSAGE_KIND, body, thread_id=purchase.thread_id, to=[order.seller])
    for row in mailbox.tx.orders.list_group_buy_shares(queries.derive_checkout_id(mailbox.context.member_id, key)):
        if row.status in _PENDING_STATUSES:
            _reject_share(mailbox, row.thread_id, _load_order(mailbox, row.thread_id), CANCELLATION_MESSAGES[reason])
        elif row.status == OrderStatus.ACCEPTED:
            _send_event(
                mailbox,
                row.thread_id,
                _load_order(mailbox, row.thread_id),
                {"event": OrderEventKind.CANCEL.value, "reason": CANCELLATION_MESSAGES[reason].id},
            )


def get_own_delivery_details(mailbox: MessageBox) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return this member's location and contact details for an order, taken from their profile."""
    value = own_records.get_own_record(mailbox.tx, mailbox.context, PROFILE, PROFILE_KEY)
    profile = {} if value is None else records.decode_record(PROFILE, PROFILE_KEY, value)
    contact: dict[str, Any] = {name: profile[name] for name in ("name", "phone") if name in profile}
    destination: dict[str, Any] = {name: profile[name] for name in ("country", "place") if name in profile}
    return destination, contact


# Bulk order


def _request_bulk_order(mailbox: MessageBox, key: str, group_buy: GroupBuy, quantity: int) -> None:
    destination, customer = get_own_delivery_details(mailbox)
    try:
        buyer_automation.request_quote(
            mailbox,
            group_buy.seller,
            [(group_buy.sku, quantity)],
            {**destination, FOR_GROUP_BUY: key},
            customer,
            queries.derive_checkout_id(mailbox.context.member_id, key),
            price_limit=PriceLimit(
                quantity * group_buy.pieces_per_unit * group_buy.max_piece_price_minor, group_buy.currency
            ),
        )
    except InvalidInputError:
        cancel_group_buy(mailbox, key, group_buy, "rejected")


def _track_bulk_order(mailbox: MessageBox, key: str, group_buy: GroupBuy, purchase: OrderRow | None) -> None:
    """Advance or cancel a group buy according to the status of its bulk order with the supplier.

    *purchase* is None if this node lost that order and has not yet recovered it from peers.
    """
    elapsed_ms = mailbox.context.env.now_ms() - group_buy.closes_ms
    if purchase is None or purchase.status in (OrderStatus.REQUESTED, OrderStatus.ORDERED):
        if elapsed_ms > SUPPLIER_TIMEOUT_MS:
            cancel_group_buy(mailbox, key, group_buy, "timed_out")
    elif purchase.status in (OrderStatus.REJECTED, OrderStatus.CANCELED):
        cancel_group_buy(mailbox, key, group_buy, "rejected")
    elif purchase.status == OrderStatus.QUOTED:
        _review_quote(mailbox, key, group_buy, purchase.thread_id)
    else:
        _quote_shares(mailbox, key, group_buy, _load_order(mailbox, purchase.thread_id))


def _review_quote(mailbox: MessageBox, key: str, group_buy: GroupBuy, thread_id: bytes) -> None:
    """Place a group buy's bulk order if the supplier's quote is within the price limit; otherwise cancel."""
    order, authorization = _load_order(mailbox, thread_id), mailbox.tx.orders.get_price_limit(thread_id)
    if order.status is not OrderStatus.QUOTED or order.request is None:
        return
    if authorization is None:  # lost in a restore from backup
        details = customers.prepare_customer(mailbox, get_own_delivery_details(mailbox)[1], is_guest=False)
        customer = msgspec.to_builtins(details)
        pieces = sum(quantity for _, quantity in order.request["items"]) * group_buy.pieces_per_unit
        price_limit = PriceLimit(pieces * group_buy.max_piece_price_minor, group_buy.currency)
        authorization = buyer_automation.save_authorization(
            mailbox, thread_id, queries.derive_checkout_id(mailbox.context.member_id, key), customer, price_limit
        )
    method_index = buyer_automation.find_authorized_method(order, authorization)
    if method_index is None:
        cancel_group_buy(mailbox, key, group_buy, "terms_changed")
    else:
        buyer_automation.place_order(mailbox, thread_id, order, method_index)


def _quote_shares(mailbox: MessageBox, key: str, group_buy: GroupBuy, purchase: OrderState) -> None:
    """Send each group buy participant a quote for their part of the purchased goods and of the shipping cost."""
    total = purchase.total
    total_pieces = int(sum(line.quantity for line in total.lines if not line.is_deposit) * group_buy.pieces_per_unit)
    shares = _load_shares(mailbox, key, group_buy)
    allocated = allocate_pieces(total_pieces, [group_buy.organizer_pieces, *(enrolled.pieces for enrolled in shares)])
    goods_minor = compute_total((line.quoted, line.quantity) for line in total.lines).total_minor
    goods, fees = (
        allocate_by_weight(goods_minor, allocated),
        allocate_by_weight(total.total_minor - goods_minor, allocated),
    )
    queries.publish_group_buy(
        mailbox,
        key,
        replace(group_buy, status=GroupBuyStatus.BOUGHT, organizer_pieces=allocated[0], claimed_pieces=total_pieces),
    )
    for share, pieces, goods_minor, shipping_minor in zip(shares, allocated[1:], goods[1:], fees[1:], strict=True):
        if pieces:
            body = _build_share_quote(
                mailbox, key, group_buy, purchase, split_amount(pieces, goods_minor), shipping_minor
            )
            if pieces < share.pieces:
                body["unavailable"] = [[key, LIMITED_STOCK]]
            body |= payment_methods.build_quote_fields(mailbox.tx, mailbox.context, share.thread_id, share.order, body)
            _send_event(mailbox, share.thread_id, share.order, body)
        else:
            _reject_share(mailbox, share.thread_id, share.order, SHORTAGE_MESSAGE)


def _build_share_quote(
    mailbox: MessageBox,
    key: str,
    group_buy: GroupBuy,
    purchase: OrderState,
    rows: list[tuple[int, int]],
    fee_minor: int,
) -> dict[str, Any]:
    """Build the quote for one group buy participant. Prices include tax at the supplier's rate."""
    assert purchase.quote is not None, "a purchase always has a quote"
    quoted = purchase.lines[0].quoted
    line = {
        "sku": key,
        "title": group_buy.title,
        **{name: quoted[name] for name in ("exemption_reason", "tax_bp", "tax_category") if name in quoted},
    }
    method = {"name": PICKUP_METHOD_NAME, "kind": ShippingKind.PICKUP.value, "fee_minor": fee_minor}
    if group_buy.pickup_location:
        method["location"] = group_buy.pickup_location
    roster = mailbox.context.require_membership().roster
    return {
        "event": OrderEventKind.QUOTE.value,
        "currency": purchase.currency,
        "lines": [
            {**line, "quantity": quantity, "unit_price_minor": unit_price_minor} for quantity, unit_price_minor in rows
        ],
        "shipping_methods": [method],
        "until_ms": mailbox.context.env.now_ms() + SHARE_QUOTE_TTL_MS,
        "fee_bp": purchase.quote.get("fee_bp", 0),
        "fee_payer": group_buy.seller,
        "block": roster.slot,
        **({"on_statement": True} if statements.is_central_billing_enabled(roster.policy) else {}),
    }


# Shares


def _load_shares(mailbox: MessageBox, key: str, group_buy: GroupBuy) -> list[_Share]:
    """Return the participants' open orders in a group buy, oldest first. Also rejects those of former members."""
    roster, shares = mailbox.context.require_membership().roster, []
    for row in mailbox.tx.orders.list_group_buy_shares(queries.derive_checkout_id(mailbox.context.member_id, key)):
        if row.status != OrderStatus.REQUESTED or queries.derive_share_id(row.thread_id) not in group_buy.shares:
            continue
        order = _load_order(mailbox, row.thread_id)
        if roster.is_member(get_party_member_id(order.buyer)):
            shares.append(_Share(row.thread_id, order, get_share_pieces(order)))
        else:
            _reject_share(mailbox, row.thread_id, order, NOT_A_MEMBER_MESSAGE)
    return shares


def _get_rejection_message(mailbox: MessageBox, order: OrderState, group_buy: GroupBuy | None) -> Message | None:
    """Return why a request to join the group buy cannot be accepted, or None."""
    request = queries.get_initial_request(order)
    (sku, pieces), *others = request["items"]
    if order.buyer[-1] or others or sku != request[GROUP_BUY] or not isinstance(pieces, int):
        return INVALID_SHARE_MESSAGE
    if (
        group_buy is None
        or group_buy.status is not GroupBuyStatus.OPEN
        or order.history[0].message.sent_at_ms > group_buy.closes_ms
    ):
        return (
            CLOSED_MESSAGE
            if group_buy is None or not group_buy.cancel_reason
            else CANCELLATION_MESSAGES.get(group_buy.cancel_reason, CLOSED_MESSAGE)
        )
    if not mailbox.context.require_membership().roster.is_member(get_party_member_id(order.buyer)):
        return NOT_A_MEMBER_MESSAGE
    if (
        group_buy.claimed_pieces + get_share_pieces(order) > (group_buy.max_pieces or MAX_GROUP_BUY_PIECES)
        or len(group_buy.shares) >= MAX_GROUP_BUY_SHARES
    ):
        return FULL_MESSAGE
    return None


def get_share_pieces(order: OrderState) -> int:
    """Return how many pieces a participant's order requests from a group buy."""
    return int(decode_decimal(queries.get_initial_request(order)["items"][0][1]))


def _is_due_to_close(mailbox: MessageBox, key: str, group_buy: GroupBuy) -> bool:
    """Return whether a group buy is full, or past its deadline and grace period."""
    meta, now_ms = mailbox.tx.meta, mailbox.context.env.now_ms()
    if 0 < group_buy.max_pieces <= group_buy.claimed_pieces:
        return True
    if now_ms < group_buy.closes_ms:
        return False
    if not meta.get_int(_deadline_key(key)):
        meta.set_int(_deadline_key(key), now_ms)
    return now_ms - meta.get_int(_deadline_key(key)) >= CLOSING_GRACE_MS


def _deadline_key(key: str) -> str:
    """Return the `meta` table key that stores when this node first saw a group buy's deadline pass."""
    return f"group_buy_deadline/{key}"


def _find_bulk_order(mailbox: MessageBox, key: str) -> OrderRow | None:
    """Return the order placed with the supplier, if any."""
    rows = mailbox.tx.orders.list_by_cart(queries.derive_checkout_id(mailbox.context.member_id, key))
    return next((row for row in rows if row.side == OrderSide.BUYER), None)


def _load_order(mailbox: MessageBox, thread_id: bytes) -> OrderState:
    order = reduce_thread(mailbox.load_thread(thread_id))
    assert order is not None, "only complete orders are indexed"
    return order


def _reject_share(mailbox: MessageBox, thread_id: bytes, order: OrderState, reason: Message) -> None:
    _send_event(mailbox, thread_id, order, {"event": OrderEventKind.REJECT.value, "reason": reason.id})


def _send_event(mailbox: MessageBox, thread_id: bytes, order: OrderState, body: Mapping[str, Any]) -> None:
    mailbox.send(events.ORDER_MESSAGE_KIND, body, thread_id=thread_id, to=[order.buyer], seat=order.seller[-1])
