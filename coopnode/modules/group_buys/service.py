"""Organizer-side group buy logic: collect shares, buy at closing and quote each participant.

Nothing is charged before the goods are bought. The next action is derived from the replicated group buy record and its
orders, so a node restored from backup resumes without buying twice.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from decimal import Decimal
from math import ceil
from typing import Any, cast

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.modules.group_buys import (
    CANCELLATION_MESSAGES,
    CLOSED_MESSAGE,
    DIVIDED_AGAIN_MESSAGE,
    FULL_MESSAGE,
    INVALID_SHARE_MESSAGE,
    LARGE_SHARE_MESSAGE,
    MODULE,
    NOT_A_MEMBER_MESSAGE,
    PURCHASE_CANCELED_MESSAGE,
    SHORTAGE_MESSAGE,
    price_lists,
    queries,
    supplier_bills,
)
from coopnode.modules.group_buys.queries import GroupBuyEntry, Pieces
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.catalog import records
from coopnode.protocol.decimals import Quantity, encode_decimal
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import scheduled_effects
from coopnode.protocol.limits import MAX_GROUP_BUY_PRODUCTS, MAX_GROUP_BUY_SHARES, MAX_ORDER_LINES
from coopnode.protocol.messaging.messages import DirectMessage, get_party_member_id, is_guest_party
from coopnode.protocol.orders import cancellations, events
from coopnode.protocol.orders.amendments import get_max_quantity, preview_amendment
from coopnode.protocol.orders.bodies import (
    EventBody,
    LineChange,
    QuoteBody,
    QuotedShipping,
    QuoteLine,
    RequestBody,
    omit_fields,
    select_fields,
)
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.group_buys import (
    FOR_GROUP_BUY,
    GROUP_BUY,
    ROUNDING_MINOR,
    GroupBuy,
    GroupBuyProduct,
    GroupBuyStatus,
    ProductCost,
    add_final_weight,
    compute_costs,
    compute_piece_price,
    divide_product,
    get_price_limit_minor,
    is_quote_within_limit,
)
from coopnode.protocol.orders.models import (
    OrderState,
    compute_quote_total,
    get_price,
    quote_matches_request,
    sum_by_sku,
)
from coopnode.protocol.orders.totals import BP_SCALE, OrderTotal, compute_line_amount, is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.protocol.treasury import statements
from coopnode.shop.buyers.guests.limits import load_limits
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.settings import load_taxing_terms
from coopnode.shop.orders import buyer_automation, customer_accounts, customers, sending
from coopnode.shop.orders.amendments import drafts
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.numbering import ORDER_SERIES, allocate_number
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.quotes import LIMITED_STOCK, PICKUP_METHOD_NAME, SOLD_OUT, build_lines
from coopnode.shop.orders.seller_automation import is_credit_to_suspended_member, reject_order
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable
from coopnode.shop.orders.tax_exemptions import name_bare_rates
from coopnode.shop.payments import methods as payment_methods
from coopnode.shop.payments.status import iter_events
from coopnode.shop.taxes.decision import TAX_FIELDS

MAX_GROUP_BUY_PIECES = 10**6
MAX_SHARE_PRODUCTS = MAX_ORDER_LINES // 2
"""Each may need a second line for its deposit."""
MIN_MEMBER_PERCENT = 50
"""One member may always take this much of a limited product, since no share can be paid before the round closes."""
MAX_MEMBER_UNITS = 100
"""Units of sale that one member may take of a product without a limit. The organizer owes the supplier for them."""
MAX_SHARES_PER_MEMBER = 3
"""A node joins once, or again after it was restored from a backup."""
CLOSING_GRACE_MS = 10 * 60 * 1000
"""Extra wait after the deadline for join requests that were sent in time but have not arrived yet."""
SUPPLIER_TIMEOUT_MS = 7 * DAY_MS
"""How long to wait for the supplier's response."""
SHARE_QUOTE_TTL_MS = 30 * DAY_MS
RETENTION_MS = 90 * DAY_MS
"""How long a finished group buy stays visible."""

_PENDING_STATUSES = (OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.ORDERED)
_CHANGE_EVENTS = (OrderEventKind.CANCEL, OrderEventKind.WITHDRAW, OrderEventKind.AMEND, OrderEventKind.RECEIVE_RETURN)


@dataclass(frozen=True, slots=True)
class _Share:
    """One member's share of a group buy."""

    thread_id: bytes
    order: OrderState
    request: DirectMessage


def handle_share(mailbox: MessageBox, thread_id: bytes, order: OrderState) -> bool:
    """As a group buy's organizer, process a participant's order. Return True if it needs no further handling."""
    key = queries.get_initial_request(order)[GROUP_BUY]
    group_buy = queries.get_own_group_buy(mailbox.tx, mailbox.context, key)
    counted = queries.find_counted_request(order, group_buy) if group_buy else None
    if order.status is OrderStatus.ORDERED:
        if is_credit_to_suspended_member(mailbox.context, order):
            return True  # The organizer accepts or rejects it.
        number = allocate_number(mailbox.tx, ORDER_SERIES, mailbox.context.env.now_ms(), mailbox.context.config.zone)
        sending.send_event(mailbox, order, OrderSide.SELLER, {"event": OrderEventKind.ACCEPT.value, "number": number})
    elif group_buy and _is_just_accepted(order):
        advance_group_buy(mailbox, key, group_buy)  # the delivery may have changed since the quote
        return len(load_order(mailbox.tx, thread_id).history) > len(order.history)
    elif order.status is OrderStatus.REQUESTED:
        latest = queries.list_requests(order)[-1]
        if group_buy is not None and group_buy.status is GroupBuyStatus.OPEN:
            entry = GroupBuyEntry(mailbox.context.member_id, key, group_buy)
            group_buy = price_lists.add_products(mailbox.tx, mailbox.context, entry, queries.get_pieces(latest))
        reason = _get_rejection_message(mailbox.tx, mailbox.context, latest, counted, group_buy)
        if group_buy is None or (reason and (counted is None or group_buy.status is GroupBuyStatus.CANCELED)):
            reject_order(mailbox, order, (reason or CLOSED_MESSAGE).id)
        elif group_buy.status is GroupBuyStatus.BOUGHT:  # a change crossed the quote
            advance_group_buy(mailbox, key, group_buy, must_divide=True)
        elif not reason and latest != counted:
            _replace_request(mailbox, key, group_buy, counted, latest)
    elif group_buy and counted and (group_buy.status is GroupBuyStatus.OPEN or group_buy.is_unsent):
        _replace_request(mailbox, key, group_buy, counted, None)  # the participant has withdrawn
    elif group_buy and group_buy.supplier and any(event.kind in _CHANGE_EVENTS for event in order.history):
        _publish_purchases(mailbox, key, group_buy)
    return order.status in (OrderStatus.REQUESTED, OrderStatus.ORDERED)


def _is_just_accepted(order: OrderState) -> bool:
    """Return whether the organizer has accepted a share and sent nothing since."""
    kinds = [event.kind for event in order.history if event.side is OrderSide.SELLER]
    return kinds[-1:] == [OrderEventKind.ACCEPT]


def update_claims(mailbox: MessageBox, key: str, group_buy: GroupBuy, before: Pieces, after: Pieces) -> None:
    """Publish an open group buy in which one member's pieces have changed, and close it if it is full."""
    products = tuple(
        replace(product, claimed_pieces=claimed)
        for product in group_buy.products
        if (claimed := product.claimed_pieces - before[product.sku] + after[product.sku])
        or not group_buy.offers_price_list
    )
    queries.publish_group_buy(mailbox.tx, mailbox.context, key, group_buy := replace(group_buy, products=products))
    advance_group_buy(mailbox, key, group_buy)


def _replace_request(
    mailbox: MessageBox, key: str, group_buy: GroupBuy, old: DirectMessage | None, new: DirectMessage | None
) -> None:
    shares = [share_id for share_id in group_buy.shares if old is None or share_id != queries.derive_share_id(old)]
    shares += [] if new is None else [queries.derive_share_id(new)]
    update_claims(mailbox, key, replace(group_buy, shares=tuple(shares)), *map(queries.get_pieces, (old, new)))


def advance_group_buys(mailbox: MessageBox) -> None:
    """Advance this member's group buys and delete expired ones."""
    cutoff_ms = mailbox.context.env.now_ms() - RETENTION_MS
    for key, group_buy in queries.list_own_group_buys(mailbox.tx, mailbox.context).items():
        if group_buy.status in (GroupBuyStatus.BOUGHT, GroupBuyStatus.CANCELED) and group_buy.closes_ms < cutoff_ms:
            rows = _list_sales(mailbox.tx, mailbox.context, key)
            if all(row.updated_at_ms < cutoff_ms for row in rows):  # goods may come months after closing
                supplier_bills.keep_unrecorded_bills(mailbox.tx, mailbox.context)
                queries.publish_group_buy(mailbox.tx, mailbox.context, key, None)
        elif group_buy.status in (GroupBuyStatus.OPEN, GroupBuyStatus.BUYING):  # later, only messages change anything
            with mailbox.isolate(MODULE.name, part=f"group buy {key}"):
                entry = GroupBuyEntry(mailbox.context.member_id, key, group_buy)
                advance_group_buy(mailbox, key, queries.load_products(mailbox.tx, mailbox.context, entry).group_buy)


def advance_group_buy(
    mailbox: MessageBox, key: str, group_buy: GroupBuy, *, must_divide: bool = False, is_received: bool = False
) -> None:
    """Take the action that a group buy's status requires. *is_received*: a delivery has just been entered."""
    purchase = _find_bulk_order(mailbox.tx, mailbox.context, key)
    if group_buy.status is GroupBuyStatus.OPEN and _is_due_to_close(mailbox.tx, mailbox.context, key, group_buy):
        close_and_purchase(mailbox, key, group_buy)
    elif group_buy.supplier:
        if group_buy.status is GroupBuyStatus.BOUGHT:
            _divide(mailbox, key, group_buy, None, may_propose=is_received)
            _publish_purchases(mailbox, key, group_buy)
    elif group_buy.status is GroupBuyStatus.BUYING:
        _track_bulk_order(mailbox, key, group_buy, purchase)
    elif group_buy.status is GroupBuyStatus.BOUGHT and purchase is not None:
        order = load_order(mailbox.tx, purchase.thread_id)
        if order.status is OrderStatus.CANCELED:
            cancel_group_buy(mailbox, key, group_buy, "rejected")
        elif order.number and (must_divide or any(event.kind in _CHANGE_EVENTS for event in order.history)):
            _divide(mailbox, key, group_buy, order)
            if not compute_costs(group_buy.products, order.total):  # everything was returned
                cancel_group_buy(mailbox, key, group_buy, "rejected")


def close_and_purchase(mailbox: MessageBox, key: str, group_buy: GroupBuy) -> None:
    """Close a group buy and order the products that reached their minimum, or cancel it if none did."""
    tx = mailbox.tx
    context = mailbox.context
    state = context.require_state()
    tx.meta.set(_deadline_key(key), None)
    shares = _load_shares(mailbox, key, group_buy)
    claimed = queries.get_pieces(*(share.request for share in shares))
    group_buy = replace(
        group_buy,
        status=GroupBuyStatus.BUYING,
        closes_ms=context.env.now_ms(),
        products=tuple(
            replace(row, claimed_pieces=row.organizer_pieces + claimed[row.sku]) for row in group_buy.products
        ),
        shares=tuple(queries.derive_share_id(share.request) for share in shares),
    )
    items = [(product.sku, product.order_quantity) for product in group_buy.products if product.order_quantity]
    if not items:
        cancel_group_buy(mailbox, key, group_buy, "below_minimum")
    elif not state.can_sell(group_buy.seller) or not state.can_sell(context.member_id):
        cancel_group_buy(mailbox, key, group_buy, "not_selling")
    else:
        # Save first, because placing the order triggers handlers that read it.
        queries.publish_group_buy(tx, context, key, group_buy)
        if not group_buy.supplier and _find_bulk_order(tx, context, key) is None:
            _request_bulk_order(mailbox, key, group_buy, items)


def cancel_group_buy(mailbox: MessageBox, key: str, group_buy: GroupBuy, reason: str) -> None:
    """Cancel a group buy and its orders. *reason* is a key of CANCELLATION_MESSAGES."""
    closes_ms = min(group_buy.closes_ms, mailbox.context.env.now_ms())
    canceled = replace(group_buy, status=GroupBuyStatus.CANCELED, closes_ms=closes_ms, cancel_reason=reason)
    queries.publish_group_buy(mailbox.tx, mailbox.context, key, canceled)
    purchase = _find_bulk_order(mailbox.tx, mailbox.context, key)
    if purchase is not None and purchase.status in (*_PENDING_STATUSES, OrderStatus.ACCEPTED):
        order = load_order(mailbox.tx, purchase.thread_id)
        body: EventBody = {"event": OrderEventKind.CANCEL.value, "reason": PURCHASE_CANCELED_MESSAGE.id}
        mailbox.send(events.ORDER_MESSAGE_KIND, body, thread_id=purchase.thread_id, to=[order.seller])
    for row in _list_sales(mailbox.tx, mailbox.context, key):
        if row.status in _PENDING_STATUSES:
            reject_order(mailbox, load_order(mailbox.tx, row.thread_id), CANCELLATION_MESSAGES[reason].id)
        elif row.status == OrderStatus.ACCEPTED:
            body = {"event": OrderEventKind.CANCEL.value, "reason": CANCELLATION_MESSAGES[reason].id}
            sending.send_event(mailbox, load_order(mailbox.tx, row.thread_id), OrderSide.SELLER, body)


def get_own_delivery_details(tx: Transaction, context: NodeContext) -> tuple[RequestBody, dict[str, Any]]:
    """Return this member's location and contact details for an order, taken from their profile."""
    profile = SellerTerms(tx, context, context.member_id).get_profile()
    contact: dict[str, Any] = {name: profile[name] for name in ("name", "phone") if name in profile}
    return cast("RequestBody", select_fields(profile, "country", "place")), contact


# Bulk order


def _request_bulk_order(mailbox: MessageBox, key: str, group_buy: GroupBuy, items: list[tuple[str, Quantity]]) -> None:
    destination, customer = get_own_delivery_details(mailbox.tx, mailbox.context)
    fields: RequestBody = {**destination, FOR_GROUP_BUY: key}
    checkout_id = queries.derive_checkout_id(mailbox.context.member_id, key)
    try:
        buyer_automation.request_quote(mailbox, group_buy.seller, items, fields, customer, checkout_id)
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
        _divide(mailbox, key, group_buy, load_order(mailbox.tx, purchase.thread_id))


def _review_quote(mailbox: MessageBox, key: str, group_buy: GroupBuy, thread_id: bytes) -> None:
    """Place the bulk order, or ask again without the products that are sold out or above their price limit."""
    order = load_order(mailbox.tx, thread_id)
    authorization = mailbox.tx.table(OrderTable).get_price_limit(thread_id)
    if order.status is not OrderStatus.QUOTED or order.request is None or order.quote is None:
        return
    if authorization is None:  # lost in a restore from backup
        details = customers.prepare_customer(
            mailbox, get_own_delivery_details(mailbox.tx, mailbox.context)[1], is_guest=False
        )
        checkout_id = queries.derive_checkout_id(mailbox.context.member_id, key)
        buyer_automation.save_authorization(
            mailbox.tx, thread_id, checkout_id, msgspec.to_builtins(details), PriceLimit(-1, "")
        )
    method_index = buyer_automation.find_shipping_method(order, "") or 0
    costs = compute_costs(group_buy.products, compute_quote_total(order.quote, method_index))
    items = [
        [product.sku, encode_decimal(quantity)]
        for product in group_buy.products
        if (cost := costs.get(product.sku))
        and product.min_quantity
        <= (quantity := Decimal(cost.pieces) / product.pieces_per_unit)
        <= product.order_quantity
        and cost.goods_minor + cost.shipping_minor
        <= ceil(cost.pieces * product.max_piece_price_minor) + bool(cost.pieces % 1)
    ]
    are_terms_kept = (
        order.currency == group_buy.currency
        and order.quote.get("legal") == order.request.get("legal")
        and not buyer_automation.list_changed_goods(order, authorization)
    )
    if items and are_terms_kept and quote_matches_request(order.quote, {"items": items}):
        with suppress(InvalidInputError):  # no usable payment or shipping method
            buyer_automation.place_order(mailbox, thread_id, order, method_index)
            return
    elif are_terms_kept and 0 < len(items) < len(order.request["items"]):
        mailbox.send(
            events.ORDER_MESSAGE_KIND, {**order.request, "items": items}, thread_id=thread_id, to=[order.seller]
        )
        return
    cancel_group_buy(mailbox, key, group_buy, "terms_changed")


def _divide(
    mailbox: MessageBox, key: str, group_buy: GroupBuy, purchase: OrderState | None, *, may_propose: bool = False
) -> None:
    """Divide what the supplier delivers: quote the shares that have no quote, and amend those that differ.

    Idempotent, so it runs again whenever the bulk order changes. *purchase* is None for an outside supplier.
    """
    total = purchase.total if purchase else price_lists.compute_purchase(group_buy, is_received=True)
    costs = compute_costs(group_buy.products, total)
    shares = _load_shares(mailbox, key, group_buy)
    products = tuple(
        replace(row, bought_pieces=min(costs.get(row.sku, ProductCost()).pieces, 10**9)) for row in group_buy.products
    )
    if (bought := replace(group_buy, status=GroupBuyStatus.BOUGHT, products=products)) != group_buy:
        queries.publish_group_buy(mailbox.tx, mailbox.context, key, bought)
    requested = [queries.get_pieces(share.request) for share in shares]
    divided = {
        row.sku: _divide_among_shares(row, costs.get(row.sku, ProductCost()), shares, requested) for row in products
    }
    for index, share in enumerate(shares, 1):
        parts = {sku: rows[index] for sku, rows in divided.items() if rows[index].pieces}
        share = replace(share, order=load_order(mailbox.tx, share.thread_id))
        if share.order.number:
            _amend_share(mailbox, share, parts)
            if may_propose and parts:
                _propose_costs(mailbox, load_order(mailbox.tx, share.thread_id), parts)
        elif share.order.status is not OrderStatus.ORDERED and not parts:
            reject_order(mailbox, share.order, SHORTAGE_MESSAGE.id)
        elif share.order.status is OrderStatus.REQUESTED or _awaits_consent(share):
            pieces = requested[index - 1]
            body = _build_share_quote(mailbox.context, group_buy, total, parts, pieces)
            rules_version = mailbox.context.require_state().rules_version
            body |= cancellations.build_quote_fields(rules_version)
            if not (share.order.request or {}).get("named_taxes"):
                body["lines"] = [omit_fields(line, "taxes") for line in body["lines"]]
            body["lines"] = name_bare_rates(load_taxing_terms(mailbox.tx, mailbox.context), share.order, body["lines"])
            if purchase is not None:
                body |= {"fee_bp": (purchase.quote or {}).get("fee_bp", 0), "fee_payer": group_buy.seller}
            elif rules_version >= 2:  # a participant on 0.3 would derive no fee, and dispute the trade
                body["fee_payer"] = mailbox.context.member_id
            if short := [sku for sku in pieces if parts.get(sku, ProductCost()).pieces < pieces[sku]]:
                body["unavailable"] = [[sku, LIMITED_STOCK if sku in parts else SOLD_OUT] for sku in short]
            if _awaits_consent(share) and compute_quote_total(body, 0) == compute_quote_total(
                share.order.quote or {}, 0
            ):
                continue
            body |= payment_methods.build_quote_fields(mailbox, share.thread_id, share.order, body)
            sending.send_event(mailbox, share.order, OrderSide.SELLER, body)


def _awaits_consent(share: _Share) -> bool:
    request = cast("RequestBody", share.request.body)
    return share.order.status is OrderStatus.QUOTED and not is_quote_within_limit(request, share.order.quote or {})


def _divide_among_shares(
    product: GroupBuyProduct, cost: ProductCost, shares: list[_Share], requests: list[Pieces]
) -> list[ProductCost]:
    """Divide one product, the organizer first. What an accepted share has given up is available to the others."""
    requested = add_final_weight(product, [product.organizer_pieces, *(row.get(product.sku, 0) for row in requests)])
    handed_out: list[Quantity] = [0] * len(requested)
    kept: dict[int, Quantity] = {index: 0 for index, share in enumerate(shares, 1) if share.order.number}
    for index in kept:
        order = shares[index - 1].order
        for number, line in enumerate(order.lines):
            if line.quoted["sku"] == product.sku and not is_deposit(line.quoted):
                kept[index] = get_max_quantity(line) - line.returned
                handed_out[index] = line.fulfilled - line.returned
                if _is_set_by_hand(order, number):
                    kept[index] = order.get_billable_quantity(line)
                    handed_out[index] = max(handed_out[index], min(kept[index], cost.pieces))
    while True:
        parts = divide_product(cost, requested, handed_out, product.division_step)
        if not (capped := [index for index, pieces in kept.items() if parts[index].pieces > pieces]):
            return parts
        for index in capped:
            handed_out[index] = kept.pop(index)
            requested[index] = 0


def _is_set_by_hand(order: OrderState, number: int) -> bool:
    """Return whether the organizer has entered a line's present quantity, as after weighing it."""
    return any(
        (change["line"], change.get("quantity")) == (number, encode_decimal(order.lines[number].supplied))
        for event in iter_events(order, OrderEventKind.AMEND)
        if event.body.get("reason") != DIVIDED_AGAIN_MESSAGE.id
        for change in event.body.get("changes", ())
    )


def _amend_share(mailbox: MessageBox, share: _Share, parts: Mapping[str, ProductCost]) -> None:
    """Amend an accepted share to its new part. Only weights rise; the organizer bears what exceeds the limit."""
    changes = []
    for number, line in enumerate(share.order.lines):
        if is_deposit(line.quoted):
            continue
        part = _split_deposit(parts.get(line.quoted["sku"], ProductCost()))[0]
        change: LineChange = {
            "line": number,
            "quantity": encode_decimal(min(get_max_quantity(line), max(part.pieces + line.returned, line.fulfilled))),
        }
        if part.goods_minor < compute_line_amount(line.quoted, part.pieces) - ROUNDING_MINOR:
            change["price"] = get_price(line.quoted) | {"unit_price_minor": encode_decimal(compute_piece_price(part))}
        changes.append(change)
    draft = preview_amendment(share.order, {"changes": changes})
    fee_minor = (draft.shipping_method or {})["fee_minor"]
    part_minor = sum(row.shipping_minor for row in parts.values())
    if draft.lines == share.order.lines and (not parts or fee_minor <= part_minor + ROUNDING_MINOR * len(parts)):
        return
    kept = {line.quoted["sku"]: line.quantity for line in draft.total.lines}
    request = cast("RequestBody", share.request.body)
    quote = share.order.quote or {}
    if is_quote_within_limit(request, quote):  # otherwise the participant has agreed to more
        fee_minor -= max(0, draft.total.total_minor - get_price_limit_minor(request, kept))
    fee_minor = max(0, min(fee_minor, part_minor))
    draft = drafts.set_shipping_fee(draft, {"fee_minor": fee_minor})
    if (body := drafts.build_event(share.order, draft, DIVIDED_AGAIN_MESSAGE.id)) is not None:
        sending.send_event(mailbox, share.order, OrderSide.SELLER, body)


def _propose_costs(mailbox: MessageBox, order: OrderState, parts: Mapping[str, ProductCost]) -> None:
    """Ask a participant to accept prices or freight that were corrected upward, or withdraw that request."""
    draft = order
    pending = order.pending_amendment
    for number, line in enumerate(order.lines):
        part = _split_deposit(parts.get(line.quoted["sku"], ProductCost()))[0]
        if (
            not is_deposit(line.quoted)
            and part.goods_minor > compute_line_amount(line.quoted, part.pieces) + ROUNDING_MINOR
        ):
            price = get_price(line.quoted) | {"unit_price_minor": encode_decimal(compute_piece_price(part))}
            draft = drafts.set_prices(draft, {number: price})
    fee_minor = sum(row.shipping_minor for row in parts.values())
    if fee_minor > (order.shipping_method or {})["fee_minor"] + ROUNDING_MINOR * len(parts):
        draft = drafts.set_shipping_fee(draft, {"fee_minor": fee_minor})
    body = drafts.build_event(order, draft, DIVIDED_AGAIN_MESSAGE.id)
    if not body and pending and pending.body.get("reason") == DIVIDED_AGAIN_MESSAGE.id:
        body = {"event": OrderEventKind.REJECT_AMENDMENT.value, "amendment": pending.message_id}
    if body and not (pending and pending.body == body):
        sending.send_event(mailbox, order, OrderSide.SELLER, body)


def _split_deposit(part: ProductCost) -> list[ProductCost]:
    """Return the cost of the goods alone, and that of their deposit."""
    deposit_minor = min(part.deposit_minor, part.goods_minor)
    return [ProductCost(part.pieces, minor) for minor in (part.goods_minor - deposit_minor, deposit_minor)]


def _build_share_quote(
    context: NodeContext, group_buy: GroupBuy, purchase: OrderTotal, parts: Mapping[str, ProductCost], requested: Pieces
) -> QuoteBody:
    """Build the quote for one group buy participant. Prices include tax at the supplier's rate."""
    taxes = {(line.quoted["sku"], line.is_deposit): select_fields(line.quoted, *TAX_FIELDS) for line in purchase.lines}
    lines: list[QuoteLine] = []
    for product in (product for product in group_buy.products if product.sku in parts):
        sku = product.sku
        part = parts[product.sku]
        piece = price_lists.describe_piece(product) | {"price_minor": 0, "deposit_minor": part.deposit_minor}
        if "weight_tolerance_bp" in product.listing:  # a heavier delivery has used up some of it
            left_bp = int(requested[sku] * (BP_SCALE + product.tolerance_bp) // part.pieces) - BP_SCALE
            piece["weight_tolerance_bp"] = min(product.tolerance_bp, left_bp)
        for line, cost in zip(build_lines(sku, piece, part.pieces), _split_deposit(part), strict=False):
            tax = taxes.get((sku, is_deposit(line)), taxes[sku, False])
            lines.append(line | tax | {"unit_price_minor": encode_decimal(compute_piece_price(cost))})
    fee_minor = sum(part.shipping_minor for part in parts.values())
    method: QuotedShipping = {"name": PICKUP_METHOD_NAME, "kind": ShippingKind.PICKUP.value, "fee_minor": fee_minor}
    if group_buy.pickup_location:
        method["location"] = group_buy.pickup_location
    state = context.require_state()
    return {
        "event": OrderEventKind.QUOTE.value,
        "currency": group_buy.currency,
        "lines": lines,
        "shipping_methods": [method],
        "until_ms": context.env.now_ms() + SHARE_QUOTE_TTL_MS,
        "fee_bp": scheduled_effects.get_fee_bp(state, context.env.now_ms()),
        "block": state.slot,
        **statements.build_quote_fields(state.policy),
    }


def _publish_purchases(mailbox: MessageBox, key: str, group_buy: GroupBuy) -> None:
    """Publish each member's part of an outside supplier's net invoice, for rebates. It outlasts the group buy."""
    if group_buy.status is not GroupBuyStatus.BOUGHT:
        return
    tx = mailbox.tx
    context = mailbox.context
    purchases = Counter[bytes]()
    orders = [share.order for share in _load_shares(mailbox, key, group_buy) if share.order.number]
    members = [context.member_id, *(get_party_member_id(order.buyer) for order in orders)]
    allotments = list(map(get_allotted, orders))
    products = {row.sku: row for row in group_buy.products}
    for line in price_lists.compute_purchase(group_buy, is_received=True).lines:
        taken = [allotted.get(line.quoted["sku"], 0) for allotted in allotments]
        rest = max(0, products[line.quoted["sku"]].bought_pieces - sum(taken))
        parts = allocate_by_weight(0 if line.is_deposit else line.net_minor, [int(n * 1_000) for n in (rest, *taken)])
        for member_id, part_minor in zip(members, parts, strict=True):
            purchases[member_id] += part_minor
    value = {"at_ms": group_buy.closes_ms, "currency": group_buy.currency, "supplier": group_buy.supplier}
    value["purchases"] = sorted(map(list, (+purchases).items()))
    record_key = f"{key}/{group_buy.closes_ms}".encode()  # a later group buy may get the same key
    if value != queries.read_record(tx, context, context.member_id, records.SUPPLIER_PURCHASES, record_key):
        own_records.publish_records(tx, context, [(records.SUPPLIER_PURCHASES, record_key, value)])


# Shares


def get_allotted(order: OrderState) -> dict[str, Quantity]:
    """Return the pieces that a share gets, by SKU."""
    goods = (line for line in order.lines if not is_deposit(line.quoted))
    return sum_by_sku((line.quoted["sku"], order.get_billable_quantity(line)) for line in goods)


def check_handed_out(mailbox: MessageBox, entry: GroupBuyEntry, corrected: GroupBuy) -> None:
    """Raise InvalidInputError if a delivery is lowered below what members have, who would get it for less."""
    lines = (line for share in _load_shares(mailbox, entry.key, corrected) for line in share.order.lines)
    taken = sum_by_sku((row.quoted["sku"], row.fulfilled - row.returned) for row in lines if not is_deposit(row.quoted))
    for old, new in zip(entry.group_buy.products, corrected.products, strict=True):
        if new.bought_pieces < min(old.bought_pieces, taken.get(new.sku, 0)):
            raise InvalidInputError("More '{title}' has been handed out. Record the returns first.", title=new.title)


def _load_shares(mailbox: MessageBox, key: str, group_buy: GroupBuy) -> list[_Share]:
    """Return the participants' orders that have not ended, oldest first. Also rejects former members' requests."""
    state = mailbox.context.require_state()
    shares = []
    for row in _list_sales(mailbox.tx, mailbox.context, key):
        if row.status in (OrderStatus.REJECTED, OrderStatus.CANCELED):
            continue
        order = load_order(mailbox.tx, row.thread_id)
        if (request := queries.find_counted_request(order, group_buy)) is None:
            continue
        if order.status is not OrderStatus.REQUESTED or state.is_member(get_party_member_id(order.buyer)):
            shares.append(_Share(row.thread_id, order, request))
        else:
            reject_order(mailbox, order, NOT_A_MEMBER_MESSAGE.id)
    return shares


def _get_rejection_message(
    tx: Transaction,
    context: NodeContext,
    request: DirectMessage,
    counted: DirectMessage | None,
    group_buy: GroupBuy | None,
) -> Message | None:
    """Return why a request cannot join the group buy or replace the *counted* one, or None."""
    if group_buy is None or group_buy.status is not GroupBuyStatus.OPEN or request.sent_at_ms > group_buy.closes_ms:
        return CANCELLATION_MESSAGES.get(group_buy.cancel_reason if group_buy else "", CLOSED_MESSAGE)
    before = queries.get_pieces(counted)
    after = queries.get_pieces(request)
    items = request.body["items"]
    steps = {product.sku: product.piece_step for product in group_buy.products}
    if (
        is_guest_party(request.author)
        or GROUP_BUY not in request.body
        or not len(after) == len(items) <= MAX_SHARE_PRODUCTS
        or any(sku not in steps or pieces % steps[sku] for sku, pieces in after.items())
        or any(request.body.get(name) != value for name, value in queries.build_share_terms(group_buy, after).items())
        or not (queries.covers(after, before) or group_buy.allows_withdrawal)
    ):
        return INVALID_SHARE_MESSAGE
    if not context.require_state().is_member(request.member_id):
        return NOT_A_MEMBER_MESSAGE
    is_full = (counted is None and len(group_buy.shares) >= MAX_GROUP_BUY_SHARES) or any(
        row.claimed_pieces + after[row.sku] - before[row.sku] > (row.max_pieces or MAX_GROUP_BUY_PIECES)
        for row in group_buy.products
    )
    if is_full or len(group_buy.products) > MAX_GROUP_BUY_PRODUCTS:
        return FULL_MESSAGE
    return (
        None
        if queries.covers(before, after) or _is_within_limit(tx, context, request, group_buy)
        else LARGE_SHARE_MESSAGE
    )


def _is_within_limit(tx: Transaction, context: NodeContext, request: DirectMessage, group_buy: GroupBuy) -> bool:
    """Return whether a member's shares together leave room for others, or the member has a trade account."""
    own_id = context.member_id
    account = customer_accounts.get_accounts(tx).find_terms(own_id, request.member_id)
    if account is not None and account.is_approved:
        return True
    key = queries.get_initial_request(load_order(tx, request.thread_id))[GROUP_BUY]
    others = [
        counted
        for row in _list_sales(tx, context, key)
        if row.member_id == request.member_id and row.thread_id != request.thread_id and row.status in _PENDING_STATUSES
        if (counted := queries.find_counted_request(load_order(tx, row.thread_id), group_buy))
    ]
    pieces = queries.get_pieces(request, *others)
    percent = max(MIN_MEMBER_PERCENT, load_limits(tx).stock_percent)
    return (
        len(others) < MAX_SHARES_PER_MEMBER
        and not _exceeds_stock(SellerTerms(tx, context, group_buy.seller), group_buy, pieces)
        and all(pieces[row.sku] <= _get_member_limit(row, percent) for row in group_buy.products)
    )


def _get_member_limit(product: GroupBuyProduct, percent: int) -> Quantity:
    if product.max_pieces:
        return max(1, product.max_pieces * percent // 100)
    return max(product.min_pieces, MAX_MEMBER_UNITS * product.pieces_per_unit)


def _exceeds_stock(supplier: SellerTerms, group_buy: GroupBuy, pieces: Pieces) -> bool:
    """Return whether one member claims more than the supplier has, which costs nothing but wins a short delivery."""
    for row in () if group_buy.supplier else group_buy.products:
        stock_milli = supplier.get_stock(row.sku).get("quantity_milli") if pieces[row.sku] else None
        if stock_milli and pieces[row.sku] * 1_000 > stock_milli * row.pieces_per_unit:
            return True
    return False


def _is_due_to_close(tx: Transaction, context: NodeContext, key: str, group_buy: GroupBuy) -> bool:
    """Return whether a group buy is full, or past its deadline and grace period."""
    meta = tx.meta
    now_ms = context.env.now_ms()
    if group_buy.products and all(0 < product.max_pieces <= product.claimed_pieces for product in group_buy.products):
        return True
    if now_ms < group_buy.closes_ms:
        return False
    if not meta.get_int(_deadline_key(key)):
        meta.set_int(_deadline_key(key), now_ms)
    return now_ms - meta.get_int(_deadline_key(key)) >= CLOSING_GRACE_MS


def _deadline_key(key: str) -> str:
    """Return the `meta` table key that stores when this node first saw a group buy's deadline pass."""
    return f"group_buy_deadline/{key}"


def _list_sales(tx: Transaction, context: NodeContext, key: str) -> list[OrderRow]:
    return tx.table(OrderTable).list_sales_by_cart(queries.derive_checkout_id(context.member_id, key))


def _find_bulk_order(tx: Transaction, context: NodeContext, key: str) -> OrderRow | None:
    """Return the order placed with the supplier, if any."""
    rows = tx.table(OrderTable).list_by_cart(queries.derive_checkout_id(context.member_id, key))
    return next((row for row in rows if row.side == OrderSide.BUYER), None)
