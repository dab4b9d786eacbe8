"""RPC operations that change an accepted order."""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from typing import cast

from msgspec.structs import replace

from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.common.money import format_money
from coopnode.node.catalog.unit_prices import get_quantity_step
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.decimals import Quantity, decode_decimal, encode_decimal, round_half_up
from coopnode.protocol.orders import amendments, reducer, transitions
from coopnode.protocol.orders.bodies import EventBody, LineChange, LinePrice, QuotedShipping
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.group_buys import is_group_buy_share
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import BP_SCALE, is_deposit
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import automatic_texts, debt_controls, reservations, seller_automation, sending
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders.amendments import drafts, repricing, substitutes, views, weights
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder, OrderChanges, PreviewAmendment
from coopnode.shop.orders.loading import is_pickup_route
from coopnode.shop.orders.offers import check_quantity
from coopnode.shop.orders.rpc_schemas import OrderView, SeparateLine
from coopnode.shop.orders.schemas import AmendmentSchema
from coopnode.shop.payments import recording
from coopnode.shop.payments.status import is_entered_by_seller


def preview_amendment(tx: Transaction, context: NodeContext, request: PreviewAmendment) -> AmendmentSchema:
    """Return what `amend_order` would change. Raises InvalidInputError."""
    mailbox = MessageBox(tx, context)
    thread_id = order_operations.find_order(tx, request.order, OrderSide.SELLER).thread_id
    order = recording.load_sale(tx, context, thread_id)
    view = views.build_amendment_view(order, _draft_event(mailbox, thread_id, order, request.changes))
    return replace(view, needs_consent=False) if is_entered_by_seller(order) else view


def amend_order(tx: Transaction, context: NodeContext, request: AmendOrder) -> OrderView:
    """Send an amendment, which replaces any pending one unless it only enters weights. Raises InvalidInputError."""
    mailbox = MessageBox(tx, context)
    thread_id = order_operations.find_order(tx, request.order, OrderSide.SELLER).thread_id
    order_operations.check_version(recording.load_sale(tx, context, thread_id), request.expected_version)
    with debt_controls.checking_debt(tx, context, thread_id), repricing.checking_prices(mailbox, thread_id):
        send_amendment(mailbox, thread_id, request.changes)
    return order_operations.load_order_view(mailbox, thread_id, OrderSide.SELLER)


def send_amendment(mailbox: MessageBox, thread_id: bytes, changes: OrderChanges) -> None:
    """Like `amend_order`, as part of another action."""
    tx = mailbox.tx
    context = mailbox.context
    order = recording.load_sale(tx, context, thread_id)
    seller_automation.require_recovered(mailbox, thread_id)
    body = _draft_event(mailbox, thread_id, order, changes)
    recording.send_seller_event(mailbox, order, body)
    if order.pending_amendment and _is_weighing(order, changes):
        # By the order's rules, any amendment ends the pending one.
        weighed = recording.load_sale(tx, context, thread_id)
        if weighed.pending_amendment is None and (proposal := drafts.renew_proposal(weighed, order, body)):
            recording.send_seller_event(mailbox, weighed, proposal)
    elif is_entered_by_seller(order):
        _accept_for_customer(mailbox, thread_id)


def separate_lines(mailbox: MessageBox, thread_id: bytes, parts: Sequence[SeparateLine]) -> None:
    """Move goods of an order that staff have just entered to lines with their own prices. Raises InvalidInputError."""
    order = recording.load_sale(mailbox.tx, mailbox.context, thread_id)
    draft = order
    with sending.checking_event():
        for part in parts:
            # The quote has checked only the sum of the parts.
            _check_quantity(mailbox.tx, mailbox.context, thread_id, order, part.sku, part.quantity)
            draft = drafts.split_line(draft, _find_line(order, part.sku), part.quantity, part.price_minor)
    body = drafts.build_event(order, draft)
    assert body is not None, "each part adds a line"
    recording.send_seller_event(mailbox, order, body)
    _accept_for_customer(mailbox, thread_id)


def _accept_for_customer(mailbox: MessageBox, thread_id: bytes) -> None:
    """Accept any pending change of an order that staff have entered, except the offer of a substitute."""
    order = recording.load_sale(mailbox.tx, mailbox.context, thread_id)
    if order.pending_amendment is None or substitutes.is_offer_pending(order):
        return
    # The customer has agreed as they ordered: by phone or in person.
    consent = {"amendment": order.pending_amendment.message_id.hex()}
    order_operations.send_order_event(mailbox, thread_id, OrderSide.BUYER, OrderEventKind.ACCEPT_AMENDMENT, consent)


def send_discount(mailbox: MessageBox, thread_id: bytes, amount_minor: int, *skus: str, booked_ms: int) -> None:
    """Take an amount off a sale or only off *skus*, with an earlier date in the books. Raises InvalidInputError."""
    order = recording.load_sale(mailbox.tx, mailbox.context, thread_id)
    seller_automation.require_recovered(mailbox, thread_id)
    limit_minor = drafts.get_goods_minor(order, *skus) if skus else drafts.get_max_discount_minor(order)
    _check_discount(order, amount_minor, limit_minor)
    draft = drafts.discount_goods(order, amount_minor, "", *skus) if skus else drafts.add_discount(order, amount_minor)
    body = drafts.build_event(order, draft)
    assert body is not None, "the amount is above zero"
    recording.send_seller_event(mailbox, order, {**body, "booked_ms": booked_ms})


def offer_substitute(mailbox: MessageBox, thread_id: bytes, changes: OrderChanges, *, keep_selling: bool) -> None:
    """Propose to replace missing goods; see `substitutes`. Even a customer who ordered by phone has yet to agree."""
    order = recording.load_sale(mailbox.tx, mailbox.context, thread_id)
    seller_automation.require_recovered(mailbox, thread_id)
    body = {**_draft_event(mailbox, thread_id, order, changes), "shortage": True}
    if keep_selling:  # The product is not sold out, which would otherwise keep the missing goods off sale.
        body["restock"] = False
    recording.send_seller_event(mailbox, order, cast("EventBody", body))


def _draft_event(mailbox: MessageBox, thread_id: bytes, order: OrderState, changes: OrderChanges) -> EventBody:
    with sending.checking_event():
        transitions.get_next_status(OrderSide.SELLER, OrderEventKind.AMEND, order.status)
        draft = _change_quantities(mailbox, thread_id, order, changes)
        if changes.prices:
            draft = _change_prices(draft, changes.prices)
        if changes.remove_discounts:
            draft = drafts.remove_discounts(draft)
        if changes.shipping_fee_minor is not None:
            if changes.shipping_fee_minor < 0:
                raise InvalidInputError("The shipping fee cannot be negative.")
            method: QuotedShipping = {**(draft.shipping_method or {}), "fee_minor": changes.shipping_fee_minor}
            draft = drafts.set_shipping_fee(draft, method)
        body = drafts.build_event(order, _add_discount(draft, changes), changes.reason.strip())
        body = body or _confirm_weights(order, changes)
        if body is None:
            raise InvalidInputError("This would not change the order. Enter a quantity, a discount or a shipping fee.")
        if order.pending_amendment and _is_weighing(order, changes):
            body = drafts.join_proposal(order, body)
        if changes.restock:
            body["restock"] = True
        reducer.validate_event(order, OrderSide.SELLER, body)
    return body


def _is_weighing(order: OrderState, changes: OrderChanges) -> bool:
    """Return whether the changes only enter final weights, which leave a pending amendment in place."""
    if changes.discount_minor or changes.discount_bp or changes.remove_discounts or changes.prices:
        return False
    if _weighs_missing_goods(order, changes):  # They have turned up, so they need no substitute.
        return False
    current = repricing.get_quantities(order)
    by_weight = {line.quoted["sku"] for line in order.lines if "weight_tolerance_bp" in line.quoted}
    return changes.shipping_fee_minor is None and all(
        quantity == current.get(sku) or (sku in by_weight and quantity) for sku, quantity in changes.quantities
    )


def _weighs_missing_goods(order: OrderState, changes: OrderChanges) -> bool:
    """Return whether a new weight is nearer to what was ordered than to what a shortage has left of it."""
    entered = {sku: decode_decimal(quantity) for sku, quantity in changes.quantities}
    for number, missing in substitutes.find_missing(order).items():
        line = order.lines[number]
        shortfall = line.supplied - entered.get(line.quoted["sku"], line.supplied)
        if shortfall and 2 * shortfall < missing and not is_deposit(line.quoted):
            return True
    return False


def _confirm_weights(order: OrderState, changes: OrderChanges) -> EventBody | None:
    """Return the amendment that records final weights which equal the ordered ones, or None if there are none."""
    entered = dict(changes.quantities)
    # A form sends every line, also those that the pending amendment takes out. Nobody has weighed these.
    proposed = amendments.preview_amendment(order, order.pending_amendment.body) if order.pending_amendment else order
    confirmed: list[LineChange] = [
        {"line": number, "quantity": encode_decimal(order.lines[number].supplied)}
        for number in weights.list_unweighed_lines(order)
        if order.lines[number].quoted["sku"] in entered
        and proposed.lines[number].supplied >= order.lines[number].supplied
    ]
    if not confirmed:
        return None
    return {
        "event": OrderEventKind.AMEND.value,
        "total_minor": order.total.total_minor,
        "changes": confirmed,
        "reason": changes.reason.strip() or automatic_texts.WEIGHED_AS_ORDERED,
    }


def _change_quantities(mailbox: MessageBox, thread_id: bytes, order: OrderState, changes: OrderChanges) -> OrderState:
    current = repricing.get_quantities(order)
    if len(dict(changes.quantities)) < len(changes.quantities):
        raise InvalidInputError("Enter each product only once.")
    for _, quantity in changes.quantities:
        check_quantity(quantity, allow_zero=True)
    quantities = {sku: decode_decimal(quantity) for sku, quantity in changes.quantities if quantity != current.get(sku)}
    if not quantities:
        return order
    is_shared = not repricing.has_catalog_prices(order)
    if is_pickup_route(order) or (is_shared and quantities.keys() - current.keys()):
        raise InvalidInputError("Products cannot be added to a group buy's order, nor changed on a pickup route.")
    for sku, quantity in quantities.items():
        _require_one_line(order, sku)
        _check_quantity(mailbox.tx, mailbox.context, thread_id, order, sku, quantity)
    return repricing.change_quantities(mailbox, order, quantities, reprice=not (changes.keep_prices or is_shared))


def _check_quantity(
    tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState, sku: str, quantity: Quantity
) -> None:
    """Raise InvalidInputError unless the seller can supply this quantity."""
    terms = SellerTerms(tx, context, context.member_id)
    line = next((line for line in order.lines if line.quoted["sku"] == sku and not is_deposit(line.quoted)), None)
    listing = None if is_group_buy_share(order) else terms.get_listing(sku)  # a share has the supplier's SKUs
    fields = (listing or {}) if line is None else line.quoted
    if not fields:
        raise InvalidInputError("You have no product with the SKU '{sku}'.", sku=truncate_input(sku))
    title = fields["title"]
    step = get_quantity_step(listing or cast(ListingDetails, fields))
    if line is not None and quantity < line.fulfilled:
        raise InvalidInputError(
            "{number} of '{title}' have already shipped. Receive a return instead.", number=line.fulfilled, title=title
        )
    if "weight_tolerance_bp" not in fields and step == int(step) and quantity != int(quantity):
        raise InvalidInputError("'{title}' is sold in whole units.", title=title)
    if line is not None and (is_group_buy_share(order) or quantity <= amendments.get_max_quantity(line)):
        return  # goods on the scales exist, whatever the stock count says
    available = reservations.get_available_quantity(tx, context, terms, sku, thread_id)
    if available is not None and quantity > reservations.get_committed_quantity(order, sku) + available:
        raise InvalidInputError(
            "Only {available} more of '{title}' are in stock. Enter a lower quantity or update your stock first.",
            available=available,
            title=title,
        )


def _change_prices(draft: OrderState, prices: dict[str, int]) -> OrderState:
    by_line: dict[int, LinePrice] = {
        _find_line(draft, sku): {"unit_price_minor": price_minor} for sku, price_minor in prices.items()
    }
    return drafts.set_prices(draft, by_line)


def _find_line(order: OrderState, sku: str) -> int:
    """Return the number of a product's line. Raises InvalidInputError unless it has exactly one."""
    _require_one_line(order, sku)
    for number, line in enumerate(order.lines):
        if line.quoted["sku"] == sku and not is_deposit(line.quoted):
            return number
    raise InvalidInputError("'{sku}' is not in this order.", sku=truncate_input(sku))


def _require_one_line(order: OrderState, sku: str) -> None:
    """Raise InvalidInputError if a change by SKU would have to choose among lines."""
    if sku in drafts.find_repeated_skus(order):
        raise InvalidInputError("'{sku}' has several lines in this order. Cancel or return one instead.", sku=sku)


def _add_discount(draft: OrderState, changes: OrderChanges) -> OrderState:
    sku = changes.discount_sku
    amount_minor = changes.discount_minor
    if not (amount_minor or changes.discount_bp):
        return draft
    if sku and sku not in repricing.get_quantities(draft):
        raise InvalidInputError("'{sku}' is not in this order.", sku=truncate_input(sku))
    if changes.discount_bp:
        if amount_minor or not (0 < changes.discount_bp <= BP_SCALE):
            raise InvalidInputError("Enter the discount either as an amount or as a percentage of up to 100.")
        is_before_tax = drafts.can_mark_down(draft)
        goods_minor = drafts.get_goods_minor(draft, sku, is_before_tax=is_before_tax)
        if amount_minor := round_half_up(Fraction(goods_minor * changes.discount_bp, BP_SCALE)):
            return drafts.discount_goods(draft, amount_minor, changes.reason.strip(), sku, is_before_tax=is_before_tax)
    if changes.is_discount_before_tax and drafts.can_mark_down(draft):
        _check_discount(draft, amount_minor, drafts.get_goods_minor(draft, sku, is_before_tax=True))
        return drafts.discount_goods(draft, amount_minor, changes.reason.strip(), sku, is_before_tax=True)
    _check_discount(draft, amount_minor, drafts.get_max_discount_minor(draft, sku))
    return drafts.add_discount(draft, amount_minor, changes.reason.strip(), sku)


def _check_discount(order: OrderState, amount_minor: int, limit_minor: int) -> None:
    if not 0 < amount_minor <= limit_minor:
        raise InvalidInputError(
            "Enter an amount above zero and up to {limit}.", limit=format_money(limit_minor, order.currency)
        )


OPERATIONS = (query(PreviewAmendment, preview_amendment), mutation(AmendOrder, amend_order))
