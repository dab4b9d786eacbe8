"""RPC operations for orders, shared by the CLI and the admin pages."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, cast

import msgspec

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import _
from coopnode.common.inputs import parse_date
from coopnode.common.money import format_money
from coopnode.node.catalog import member_names
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.catalog.unit_prices import get_measure_unit
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol import validation
from coopnode.protocol.decimals import decode_decimal, encode_decimal
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.messaging.messages import decode_direct_message, get_party_member_id
from coopnode.protocol.orders import events, transitions
from coopnode.protocol.orders.bodies import EventBody, omit_fields
from coopnode.protocol.orders.collecting import VIA_COLLECTOR, VIA_JOINT_PAYMENT
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.group_buys import is_group_buy_share
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.payments import has_payment
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests import hooks as guest_hooks
from coopnode.shop.cart.pricing_inputs import SellerTerms, require_orderable
from coopnode.shop.invoices import archive, issuing
from coopnode.shop.invoices.bank_accounts import identify_account
from coopnode.shop.invoices.rpc_schemas import BillingDetails
from coopnode.shop.invoices.settings import ACCOUNT_DETAIL, get_detail_key
from coopnode.shop.invoices.tables import IssuedInvoiceRow, IssuedInvoiceTable
from coopnode.shop.notifications.tables.notifications import NotificationTable
from coopnode.shop.orders import (
    automatic_texts,
    buyer_automation,
    debt_controls,
    handlers,
    hooks,
    late_movements,
    offers,
    reservations,
    seller_automation,
    sending,
    views,
)
from coopnode.shop.orders import rpc_schemas as schemas
from coopnode.shop.orders.amendments import repricing, weights
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.loading import get_carrier_id
from coopnode.shop.orders.notifications import get_order_side
from coopnode.shop.orders.numbering import ORDER_SERIES, allocate_number
from coopnode.shop.orders.quotes import PICKUP_METHOD_NAME, is_physical
from coopnode.shop.orders.tables.orders import GUEST_SIDE, SORT_ORDERS, OrderFilter, OrderRow, OrderTable
from coopnode.shop.payments import cash, recording
from coopnode.shop.payments import status as payment_status
from coopnode.shop.payments.joint import get_postponed_minor
from coopnode.shop.payments.methods import is_suspect_account, require_known_method
from coopnode.shop.payments.references import find_payment_references
from coopnode.shop.payments.views import get_payee_account, get_payment_reference

_NEW, REQUESTED, QUOTED, ORDERED, ACCEPTED, SHIPPED, RECEIVED, COMPLETED, REJECTED, CANCELED = OrderStatus
MAX_ORDER_ROWS = 1_000
MAX_MEMBER_MATCHES = 200
"""Limit on the members whose names match a search."""
MANUAL_EVENTS = frozenset(OrderEventKind) - {
    OrderEventKind.REQUEST_QUOTE,
    OrderEventKind.QUOTE,
    OrderEventKind.PAYMENT_LINK,
    OrderEventKind.UPDATE_PICKUPS,
    OrderEventKind.AMEND,
    OrderEventKind.WITHDRAW,
    OrderEventKind.CORRECT_CUSTOMER,
    *payment_status.COLLECTING_EVENTS,
}
"""Events that a user can send as they are. The others are automatic or have an operation of their own."""


_MIN_ENTERED_MS = 10**12
"""In 2001. Anything earlier is a time in seconds or a mistyped year."""
_PAYMENT_EVENTS = (OrderEventKind.REPORT_PAYMENT, OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.REFUND)
STATUS_FILTERS: dict[str, tuple[OrderStatus, ...]] = {
    "all": (),
    "placed": (ORDERED, ACCEPTED, SHIPPED, RECEIVED, COMPLETED, REJECTED, CANCELED),
    "open": (ORDERED, ACCEPTED, SHIPPED),
    "closed": (RECEIVED, COMPLETED, REJECTED, CANCELED),
    "quotes": (REQUESTED, QUOTED),
    **{status.value: (status,) for status in (ORDERED, ACCEPTED, SHIPPED, RECEIVED, COMPLETED, REJECTED, CANCELED)},
}
"""Named status filters. Quotes are separate because few of them become orders."""
PAYMENT_FILTERS: dict[str, tuple[str, ...]] = {
    "unpaid": payment_status.OPEN_STATUSES,
    "partly_paid": ("partly_paid",),
    "overdue": payment_status.OPEN_STATUSES,
    "paid": ("paid",),
    "refund_due": ("refund_due",),
}
"""Named filters by payment status. Unpaid orders include those that are partly paid or overdue."""


def list_orders(tx: Transaction, context: NodeContext, request: schemas.ListOrders) -> schemas.OrderList:
    """Return one page of sales or purchases."""
    catalog = CatalogReader(tx, context)
    now_ms = context.env.now_ms()
    order_filter = build_order_filter(tx, catalog, request, now_ms)
    order_filter = msgspec.structs.replace(order_filter, with_requests=request.with_requests)
    if request.sort not in SORT_ORDERS:
        raise InvalidInputError("Unknown sort order. Choose one of: {choices}.", choices=", ".join(SORT_ORDERS))
    limit = max(0, min(request.limit, MAX_ORDER_ROWS))
    offset = max(0, request.offset)
    rows = tx.table(OrderTable).search(order_filter, limit, offset, sort=request.sort)
    unread = tx.table(NotificationTable).get_unseen(request.side, [row.thread_id for row in rows])
    summaries = {
        row.thread_id: views.build_order_summary(row, catalog, unread.get(row.thread_id, ()), now_ms) for row in rows
    }
    for thread_id, sale in tx.table(OrderTable).get_sale_index(list(summaries)).items():
        summaries[thread_id].delivery_date = sale.day
        summaries[thread_id].shipping_method = sale.method
    return schemas.OrderList(
        len(rows) if not offset and len(rows) < limit else tx.table(OrderTable).count(order_filter, request.max_total),
        {side.value: tx.table(OrderTable).count(OrderFilter(side, needs_action=True)) for side in OrderSide},
        request.offset,
        list(summaries.values()),
    )


def build_order_filter(
    tx: Transaction, catalog: CatalogReader, request: schemas.OrderQuery, now_ms: int
) -> OrderFilter:
    """Build an order filter from user input. Raises InvalidInputError."""
    if request.side not in set(OrderSide):
        raise InvalidInputError("The side must be 'seller' or 'buyer'.")
    choices = [*STATUS_FILTERS, *PAYMENT_FILTERS]
    if request.status not in choices:
        raise InvalidInputError("Unknown status filter. Choose one of: {choices}.", choices=", ".join(choices))
    payment = request.payment or request.status
    if request.payment and request.payment not in PAYMENT_FILTERS:
        raise InvalidInputError("Unknown status filter. Choose one of: {choices}.", choices=", ".join(PAYMENT_FILTERS))
    # A bank statement has the reference in groups of four, among other text.
    text = next(iter(find_payment_references(request.query)), request.query.strip())
    if re.fullmatch(r"\(?[+0](?:[ ()/-]*[0-9]){8,14}", text):  # a phone number, with or without its country code
        text = re.sub("[^0-9]", "", text)[-8:]
    if request.side != OrderSide.SELLER and (request.date or request.method or request.place or request.sku):
        raise InvalidInputError("Only sales can be filtered by day, method, place or SKU. Use the search instead.")
    _check_count(len(request.orders), MAX_ORDER_ROWS)
    named = [find_order(tx, order, request.side) for order in request.orders]
    if not named and len(text) == schemas.REFERENCE_LENGTH and (named := tx.table(OrderTable).find_by_reference(text)):
        text = ""
    members = tuple(
        member_id
        for member_id in (tx.table(OrderTable).list_counterparties(request.side) if text else ())
        if text.casefold() in catalog.get_member_name(member_id).casefold()
    )
    statuses = tuple(status.value for status in STATUS_FILTERS.get(request.status, ()))
    return OrderFilter(
        request.side,
        request.needs_action,
        statuses,
        text,
        members[:MAX_MEMBER_MATCHES],
        PAYMENT_FILTERS.get(payment, ()),
        now_ms if payment == "overdue" else None,
        request.created_since_ms,
        request.created_before_ms,
        request.customer.replace("\0", ""),
        thread_ids=tuple(row.thread_id for row in named),
        day=request.date and str(parse_date(request.date, "date")),
        method=PICKUP_METHOD_NAME if request.method == "pickup" else request.method.replace("\0", "\ufffd"),
        place=" ".join(request.place.split()),
        sku=request.sku,
    )


def select_sales(
    tx: Transaction,
    context: NodeContext,
    request: schemas.OrderQuery,
    statuses: Sequence[OrderStatus] = tuple(OrderStatus),
    limit: int = MAX_ORDER_ROWS,
    *,
    truncate: bool = False,
) -> list[OrderRow]:
    """Return all matching sales with one of *statuses*, oldest first.

    Raises InvalidInputError beyond *limit* unless *truncate*, because nobody would notice that a list is incomplete.
    """
    order_filter = build_order_filter(tx, CatalogReader(tx, context), request, context.env.now_ms())
    allowed = tuple(status.value for status in statuses if status in (order_filter.statuses or statuses))
    if not allowed or request.side != OrderSide.SELLER:
        return []
    rows = tx.table(OrderTable).search(msgspec.structs.replace(order_filter, statuses=allowed), limit + 1, sort="date")
    if not truncate:
        _check_count(len(rows), limit)
    return rows[:limit]


def _check_count(count: int, limit: int) -> None:
    if count > limit:
        raise InvalidInputError("More than {limit} orders match. Choose a day, a method or a place.", limit=limit)


def get_sales_summary(tx: Transaction, context: NodeContext, request: schemas.GetSalesSummary) -> schemas.SalesSummary:
    """Count the open orders, and sum the sales of each period by currency."""
    orders = tx.table(OrderTable)

    def sum_since(since_ms: int) -> list[schemas.SalesTotal]:
        rows = sorted(orders.sum_sales([since_ms, context.env.now_ms() + 1]), key=lambda row: row.currency)
        return [
            schemas.SalesTotal(row.order_count, PriceSchema.from_minor(row.total_minor, row.currency)) for row in rows
        ]

    return schemas.SalesSummary(orders.count_open_sales(), list(map(sum_since, request.since_ms)))


def get_order(tx: Transaction, context: NodeContext, request: schemas.GetOrder) -> schemas.OrderView:
    """Return an order by number or ID prefix."""
    row = find_order(tx, request.order, request.side)
    return load_order_view(MessageBox(tx, context), row.thread_id, get_order_side(row.side))


def buy_items(tx: Transaction, context: NodeContext, request: schemas.BuyItems) -> schemas.OrderView:
    """Request a quote from a member, and store the price limit for ordering automatically."""
    seller_id = member_names.resolve_current_member(tx, context, request.member)
    require_orderable(tx, context, seller_id, (sku for sku, _quantity in request.items))
    context.require_member()
    mailbox = MessageBox(tx, context)
    if request.payment_method:
        require_known_method(SellerTerms(tx, context, seller_id), request.payment_method)
    limit = request.price_limit
    customer = msgspec.to_builtins(request.customer) or {}
    _validate_fields(request.data, events.EVENT_SCHEMAS[OrderEventKind.REQUEST_QUOTE][1])
    _validate_fields(customer, events.PRIVATE_FIELDS)
    checkout_id = context.env.random_bytes(16)
    thread_id = buyer_automation.request_quote(
        mailbox,
        seller_id,
        request.items,
        request.data,
        customer,
        checkout_id,
        price_limit=None if limit is None else PriceLimit(limit.max_total_minor, limit.currency, limit.shipping_method),
        payment_method=request.payment_method,
        note=request.note,
    )
    return load_order_view(mailbox, thread_id, OrderSide.BUYER)


def submit_order_action(tx: Transaction, context: NodeContext, request: schemas.SubmitOrderAction) -> schemas.OrderView:
    """Send an order event. Raises InvalidInputError if it is invalid or not allowed now."""
    row = find_order(tx, request.order, request.side)
    if request.action not in MANUAL_EVENTS:
        raise InvalidInputError(
            "Unknown order action '{action}'. Choose one of: {choices}.",
            action=request.action[:40],
            choices=", ".join(sorted(MANUAL_EVENTS)),
        )
    mailbox = MessageBox(tx, context)
    side = get_order_side(row.side)
    kind = OrderEventKind(request.action)
    if request.expected_version is not None and kind is not OrderEventKind.COMMENT:
        check_version(load_order(tx, row.thread_id), request.expected_version)
    if kind is OrderEventKind.SHIPMENT and side is OrderSide.SELLER and not request.ship_unpaid:
        require_payment(load_order(tx, row.thread_id), request.data.get("shipment"))
    with debt_controls.checking_debt(tx, context, row.thread_id), repricing.checking_prices(mailbox, row.thread_id):
        if kind is OrderEventKind.ACCEPT_AMENDMENT and request.side == OrderSide.SELLER:
            _record_consent(mailbox, row.thread_id, request.data)
        elif kind is OrderEventKind.PLACE_ORDER and side is OrderSide.BUYER:
            _place_order(mailbox, row.thread_id, request)
        elif request.weigh_later and side is OrderSide.SELLER and _is_new_pickup(kind, request.data):
            mark_ready(mailbox, row.thread_id, request.data)
        else:
            send_order_event(mailbox, row.thread_id, side, kind, request.data, keep_price=request.keep_price)
    return load_order_view(mailbox, row.thread_id, side)


def _is_new_pickup(kind: OrderEventKind, fields: Mapping[str, Any]) -> bool:
    is_new_shipment = kind is OrderEventKind.SHIPMENT and "shipment" not in fields
    return is_new_shipment and fields.get("status") == events.ShipmentStatus.READY


def mark_ready(mailbox: MessageBox, thread_id: bytes, fields: Mapping[str, Any]) -> None:
    """Send a shipment that is ready for pickup or, while it lacks final weights, only a notice.

    Raises InvalidInputError.
    """
    order = load_order(mailbox.tx, thread_id)
    _validate_event(order, OrderSide.SELLER, OrderEventKind.SHIPMENT, fields)
    goods = {
        number: line.unfulfilled
        for number, line in enumerate(order.lines)
        if line.unfulfilled and is_physical(line.quoted)
    }
    selected = {number: decode_decimal(quantity) for number, quantity in fields.get("lines", ())} or goods
    if is_group_buy_share(order) or selected.keys().isdisjoint(weights.list_unweighed_lines(order)):
        send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind.SHIPMENT, fields)
        return
    _check_shipment(mailbox, thread_id, order, fields)
    if selected != goods or get_carrier_id(order):  # A notice covers all goods, and does not reach a carrier.
        raise InvalidInputError("It is billed by final weight. Open the order to enter the weights.")
    if weights.find_ready_notice(order):
        raise InvalidInputError("It is already ready for pickup.")
    seller_automation.require_recovered(mailbox, thread_id)
    locale = i18n.parse_locale((order.request or {}).get("language", ""), mailbox.context.config.language)
    with i18n.use_locale(locale):
        parts = (_("Your order is ready for pickup."), fields.get("location"), fields.get("text"))
    body = {"event": OrderEventKind.COMMENT.value, "text": "\n".join(filter(None, parts)), "ready": True}
    with sending.checking_event():
        events.parse_event_kind(body)
        sending.send_event(mailbox, order, OrderSide.SELLER, body)


def _place_order(mailbox: MessageBox, thread_id: bytes, request: schemas.SubmitOrderAction) -> None:
    order = load_order(mailbox.tx, thread_id)
    index = buyer_automation.choose_shipping_method(mailbox.tx, thread_id, order, request.data)
    placement = cast("EventBody", {**request.data, "shipping_method": index})
    unaddressed = buyer_automation.list_unaddressed_methods(mailbox.tx, thread_id, order)
    if placement["shipping_method"] in unaddressed:
        _validate_event(order, OrderSide.BUYER, OrderEventKind.PLACE_ORDER, placement)
        buyer_automation.order_to_address(mailbox, thread_id, order, placement, request.shipping_address)
    elif request.shipping_address and not unaddressed:
        raise InvalidInputError("The address of this quote cannot be changed. Ask for a new quote.")
    else:
        send_order_event(mailbox, thread_id, OrderSide.BUYER, OrderEventKind.PLACE_ORDER, request.data)


def _record_consent(mailbox: MessageBox, thread_id: bytes, fields: Mapping[str, Any]) -> None:
    """Accept a change for a guest of this site, for whom this node signs anyway. Raises InvalidInputError.

    The comment tells the guest, and keeps the signed history from passing the staff's word off as theirs.
    """
    guest = mailbox.tx.table(OrderTable).get(thread_id, GUEST_SIDE)
    # A company has its own rules on who may spend how much.
    if guest is None or guest_hooks.find_business_checkout.run_until_result(mailbox.tx, guest.cart_id or b""):
        raise InvalidInputError("Only this customer can accept the change. Withdraw it to go on without it.")
    send_order_event(mailbox, thread_id, OrderSide.BUYER, OrderEventKind.ACCEPT_AMENDMENT, fields)
    notice = {"text": automatic_texts.CONSENT_RECORDED}
    send_order_event(mailbox, thread_id, OrderSide.SELLER, OrderEventKind.COMMENT, notice)


def require_payment(order: OrderState, shipment_number: object = None) -> None:
    """Raise InvalidInputError if a new shipment would leave before its payment in advance has arrived."""
    is_update = any(shipment.number == shipment_number for shipment in order.shipments)
    if order.number and not is_update and payment_status.is_awaiting_payment(order):
        raise InvalidInputError(
            "This order is not paid yet. Record the payment, or confirm that you fulfill it before payment.",
            code="awaiting_payment",
        )


def erase_customer_data(
    tx: Transaction, context: NodeContext, request: schemas.EraseCustomerData
) -> schemas.CustomerErasure:
    """Erase an order's customer data from this node. Invoices and credit notes follow when their retention ends."""
    row = find_order(tx, request.order, "")
    order = handlers.reduce_thread(load_thread(tx, row.thread_id))
    is_unfulfilled = row.side == OrderSide.SELLER and row.status in (OrderStatus.ORDERED, OrderStatus.ACCEPTED)
    if is_unfulfilled and not request.force:
        raise InvalidInputError("This order still needs the customer's address. Ship or cancel it first.")
    retained = {} if order is None else archive.list_retained(tx, context, order)
    tx.meta.should_truncate_log = True
    tx.table(OrderTable).erase_customer(row.thread_id)
    erased = tx.messages.erase_private_parts(row.thread_id, retained)
    until_ms = max(retained.values(), default=None)
    return schemas.CustomerErasure(row.number or row.thread_id.hex(), erased, until_ms)


def mark_order_read(tx: Transaction, _: NodeContext, request: schemas.MarkOrderRead) -> schemas.MarkedRead:
    """Mark an order's notifications as read."""
    row = find_order(tx, request.order, request.side)
    return schemas.MarkedRead(tx.table(NotificationTable).mark_seen(row.thread_id, row.side))


def list_outbox(tx: Transaction, context: NodeContext, _: schemas.ListOutbox) -> schemas.OutboxView:
    """Return unacknowledged messages with their delivery status, and the members that hold messages for this node."""
    catalog = CatalogReader(tx, context)
    pending = tx.messages.list_unacknowledged()
    contact = get_contact(tx, context.member_id)
    relays = [] if contact is None else contact.fields["relays"]
    return schemas.OutboxView(
        len(pending),
        [views.build_pending_message(delivery, catalog) for delivery in pending[:MAX_ORDER_ROWS]],
        [schemas.OutboxRelay(relay_id.hex(), catalog.get_member_name(relay_id)) for relay_id in relays],
    )


# Helpers shared with the web handlers


def find_order(tx: Transaction, text: str, side: str) -> OrderRow:
    """Find an order by number, invoice number or ID prefix. Raises NotFoundError, or InvalidInputError if ambiguous."""
    matches = [row for row in tx.table(OrderTable).find_by_reference(text.strip()) if side in ("", row.side)]
    if not matches and (issued := find_issued_document(tx, text, side)):
        bodies = (decode_direct_message(data).body for data in tx.messages.list_thread(issued.thread_id))
        if any("collective" in body and body.get("number") == issued.number for body in bodies):
            raise InvalidInputError("{number} is a monthly invoice. Enter an order number.", number=issued.number)
        return find_order(tx, issued.thread_id.hex(), OrderSide.SELLER)
    if not matches:
        raise NotFoundError("Order '{order}' does not exist.", order=truncate_input(text))
    if len({row.thread_id for row in matches}) > 1:
        sides = {OrderSide.SELLER.value: _("Sales")}
        choices = (f"{row.thread_id.hex()} ({sides.get(row.side) or _('Purchases')})" for row in matches[:10])
        raise InvalidInputError(
            "Several orders match '{text}'. Enter one of these IDs: {choices}.", text=text, choices=", ".join(choices)
        )
    return min(matches, key=lambda row: row.side != OrderSide.SELLER)


def find_issued_document(tx: Transaction, text: str, side: str) -> IssuedInvoiceRow | None:
    """Return the invoice or credit note whose number was entered in place of an order. An order's number wins."""
    orders = tx.table(OrderTable).find_by_reference(text.strip())
    if side == OrderSide.BUYER or any(side in ("", row.side) for row in orders):
        return None
    return tx.table(IssuedInvoiceTable).find(text.strip())


def find_receivable(tx: Transaction, text: str) -> OrderRow:
    """Find a sale or joint payment by its payment reference or ID, or else a sale as `find_order` does."""
    table = tx.table(OrderTable)
    if re.fullmatch("[0-9a-f]{32}", text) and (row := table.get_receivable(bytes.fromhex(text))):
        return row
    rows = [row for reference in find_payment_references(text) for row in table.list_by_payment_reference(reference)]
    return rows[0] if len(rows) == 1 else find_order(tx, text, OrderSide.SELLER)


def load_order(tx: Transaction, thread_id: bytes) -> OrderState:
    """Return an order's current state. Raises NotFoundError."""
    order = handlers.reduce_thread(load_thread(tx, thread_id))
    if order is None:
        raise NotFoundError("This order's first message is missing. It will be recovered from the other party.")
    return order


def check_version(order: OrderState, expected_version: int | None) -> None:
    """Raise InvalidInputError if an order has changed since the user saw it. None skips the check."""
    if expected_version not in (None, views.get_order_version(order)):
        raise InvalidInputError(
            "This order has changed since you viewed it. Nothing was done; review it and try again.",
            code="version_conflict",
        )


def load_order_view(mailbox: MessageBox, thread_id: bytes, side: OrderSide) -> schemas.OrderView:
    """Return an order as its buyer or seller currently sees it. Raises NotFoundError."""
    catalog = CatalogReader(mailbox.tx, mailbox.context)
    return views.build_order_view(mailbox, thread_id, load_order(mailbox.tx, thread_id), side, catalog)


def send_order_event(
    mailbox: MessageBox,
    thread_id: bytes,
    side: OrderSide,
    kind: OrderEventKind,
    fields: Mapping[str, Any],
    *,
    billing: BillingDetails | None = None,
    keep_price: bool = False,
    detach_text: bool = False,
) -> None:
    """Send an order event as the buyer or seller on this node. Raises InvalidInputError if it would be rejected.

    *billing* corrects the buyer's details on an invoice. *keep_price* is as in `SubmitOrderAction`. With
    *detach_text*, a message or reason is sent in the erasable private part (orders.md §2.2).
    """
    thread = load_thread(mailbox.tx, thread_id)
    order = load_order(mailbox.tx, thread_id)
    if thread.has_gaps:
        raise InvalidInputError("Some of this order's messages have not arrived yet. Try again later.")
    hooks.check_order_event.run_with_disabled(mailbox.tx, hooks.LocalOrder(mailbox, thread_id, order, side), kind)
    if kind is OrderEventKind.REPORT_PAYMENT and order.is_centrally_billed:
        raise InvalidInputError(
            "This order is settled through the co-op's monthly statement. Do not pay it separately."
        )
    if kind is OrderEventKind.PAYMENT_REMINDER:
        _check_reminder(mailbox.tx, order)
    if kind is OrderEventKind.REQUEST_PAYMENT_LINK and payment_status.get_link_request(order) is not None:
        return  # double submission
    is_plain_invoice = kind is OrderEventKind.INVOICE and side is OrderSide.SELLER and not fields
    if is_plain_invoice and issuing.is_documented_at_counter(mailbox.tx, mailbox.context, order, billing):
        return  # Scripts for release 0.3 ask for the receipt.
    if kind is OrderEventKind.SHIPMENT and side is OrderSide.SELLER:
        _check_shipment(mailbox, thread_id, order, fields)
    if kind is OrderEventKind.COMPLETE and side is OrderSide.SELLER:
        repricing.check_handover(mailbox, order)
    if "amendment" in fields:
        fields = {**fields, "amendment": parse_message_id(fields["amendment"])}
    if kind is OrderEventKind.PLACE_ORDER:
        index = buyer_automation.choose_shipping_method(mailbox.tx, thread_id, order, fields)
        fields = {**fields, "shipping_method": index}
    _validate_event(order, side, kind, fields)
    if kind is OrderEventKind.SHIPMENT and "shipment" not in fields:
        _check_unshipped(order, dict(fields.get("lines", ())))
    _check_payment_id(order, fields)
    shipped_ms = fields.get("shipped_ms")
    fields = _resolve_dates(mailbox.context, order, fields)
    if order.is_collected and kind in _PAYMENT_EVENTS:
        fields = _route_collected_money(mailbox, order, kind, fields)
    if kind is OrderEventKind.CONFIRM_PAYMENT:
        fields = cash.settle_rounded_payment(order, fields)
    if order.receipt_minor and kind is OrderEventKind.REFUND and not keep_price:
        _require_refund_due(order, fields)
    if side is OrderSide.SELLER and kind is OrderEventKind.ACCEPT and order.status is OrderStatus.ORDERED:
        seller_automation.check_can_accept(
            mailbox, thread_id, order, {line: decode_decimal(quantity) for line, quantity in fields.get("lines", ())}
        )
    try:
        if kind is OrderEventKind.PLACE_ORDER:
            message = buyer_automation.place_order(mailbox, thread_id, order, fields["shipping_method"], fields)
        elif kind in (OrderEventKind.INVOICE, OrderEventKind.CREDIT_NOTE):
            message = issuing.issue_invoice(mailbox, thread_id, order, kind, fields, billing)
        else:
            body = {
                **_get_default_fields(mailbox.tx, mailbox.context, order, kind, fields),
                **fields,
                "event": kind.value,
            }
            if kind is OrderEventKind.REFUND and (method := payment_status.get_manual_method(order)):
                body.setdefault("method", method)
            events.parse_event_kind(body)
            body |= sending.build_remaining_field(order, side, body)
            if kind is OrderEventKind.REFUND and not keep_price:
                recording.discount_refund(mailbox, order, body)
            private = _detach_text(body) if detach_text else None
            with late_movements.track_shipment(mailbox.tx, mailbox.context, order, shipped_ms):
                message = sending.send_event(mailbox, order, side, body, private)
            if side is OrderSide.SELLER:
                reservations.reduce_deficits(mailbox.tx, mailbox.context, thread_id, order, body)
    except ProtocolError as error:
        raise InvalidInputError(
            "Invalid order action: {detail}.", detail=error.detail, code=error.reason.value
        ) from error
    _follow_up(mailbox, thread_id, order, message.message_id)


def _follow_up(mailbox: MessageBox, thread_id: bytes, before: OrderState, message_id: bytes) -> None:
    """Raise InvalidInputError if an event was rejected. If the seller has removed goods, lower the shipping fee."""
    order = load_order(mailbox.tx, thread_id)
    event = next(candidate for candidate in order.history if candidate.message.message_id == message_id)
    if event.reason is not None:
        raise InvalidInputError(
            "This action is not possible now: {detail}.",
            detail=event.detail,
            code=event.reason.value,
        )
    may_remove_goods = event.side is OrderSide.SELLER and event.kind in (OrderEventKind.ACCEPT, OrderEventKind.CANCEL)
    if may_remove_goods and (amendment := repricing.reprice_after_shortfall(mailbox, before, order)):
        recording.send_seller_event(mailbox, order, amendment)


def _check_shipment(mailbox: MessageBox, thread_id: bytes, order: OrderState, fields: Mapping[str, Any]) -> None:
    if not mailbox.can_auto_reply_in(thread_id) and repricing.build_next_event(mailbox, order):
        seller_automation.require_recovered(mailbox, thread_id)
    if shipment := next((row for row in order.shipments if row.number == fields.get("shipment")), None):
        if shipment.status is events.ShipmentStatus.READY and fields.get("status") != shipment.status:
            repricing.check_handover(mailbox, order)
        return
    if order.pending_amendment is not None:
        raise InvalidInputError("The customer has not answered your proposed change. Wait, or withdraw it first.")
    if fields.get("status") == events.ShipmentStatus.READY:
        repricing.check_pickup_tax(mailbox, order)


def _check_unshipped(order: OrderState, quantities: Mapping[int, int | str]) -> None:
    """Raise InvalidInputError, which names the remedy, if a shipment has more of a line than is left."""
    for number, line in enumerate(order.lines):
        if 0 < line.unfulfilled < decode_decimal(quantities.get(number, 0)):
            raise InvalidInputError(
                "Only {number} of '{title}' are left to ship. For a final weight or a higher quantity, first change "
                "the order with `coopnode order amend` or the API's `{path}`.",
                number=line.unfulfilled,
                title=line.quoted["title"],
                path="POST /orders/{order}/amendments",
                code=RejectionReason.LIMIT_EXCEEDED.value,
            )


def _route_collected_money(
    mailbox: MessageBox, order: OrderState, kind: OrderEventKind, fields: Mapping[str, Any]
) -> Mapping[str, Any]:
    """Return the fields of a payment or refund on a collected order. Raises InvalidInputError.

    Money goes through the collector unless the event names another `method`, or refunds what was paid directly.
    """
    is_own_sale = not payment_status.is_through_other_site(order)
    if kind is OrderEventKind.CONFIRM_PAYMENT and is_own_sale and fields.get("amount_minor", 0) >= 0:
        raise InvalidInputError(
            "This order is part of the joint payment {reference}. Record the money there.",
            reference=get_payment_reference(order),
        )
    is_routed = fields.get("method") in (VIA_COLLECTOR, VIA_JOINT_PAYMENT)
    is_paid_directly = kind is OrderEventKind.REFUND and not order.receipt_minor
    if (is_paid_directly or fields.keys() & {"method", "currency"}) and not is_routed:
        return fields
    if kind is OrderEventKind.REFUND:
        amount_minor = fields.get("amount_minor") or _get_default_amount(mailbox.tx, order, kind)
        if amount_minor < 0:
            raise InvalidInputError("A refund through the collecting shop cannot be taken back.")
        if amount_minor > order.collected_minor:
            raise InvalidInputError(
                "The collecting shop can refund up to {amount}. For money that you pay yourself, name its method.",
                amount=format_money(order.collected_minor, order.currency),
            )
        return {**omit_fields(fields, "paid_ms"), "method": payment_status.get_collector_method(order)}
    raise InvalidInputError(
        "{name} records this order's payments on the joint payment {reference}. If money went directly between the "
        "customer and the seller, name its method.",
        name=CatalogReader(mailbox.tx, mailbox.context).get_member_name(get_party_member_id(order.buyer)),
        reference=get_payment_reference(order),
    )


def _require_refund_due(order: OrderState, fields: Mapping[str, Any]) -> None:
    """Refuse to take a refund for a discount, since it may repeat one that has gone to the collector by itself."""
    is_foreign = fields.get("currency", order.currency) != order.currency
    if not is_foreign and fields.get("amount_minor", 0) > max(0, -order.balance_due_minor):
        raise InvalidInputError(
            "This is more than you have to refund. The collecting shop pays back canceled and returned goods. To give "
            "a discount, edit the order."
        )


def _check_reminder(tx: Transaction, order: OrderState) -> None:
    if not payment_status.get_amount_due_minor(order):
        raise InvalidInputError("The customer owes nothing on this order.")
    if payment_status.is_held_for_tax(order):
        raise InvalidInputError("This order's total still lacks its tax. Add the rate under Taxes first.")
    if payment_status.is_held_for_stock(order):
        raise InvalidInputError("Accept it first.")
    account = identify_account(get_payee_account(order))
    if account and is_suspect_account(tx, order, account):
        raise InvalidInputError(
            "The customer would be asked to pay into {account}, which is not your account. Issue a new invoice with "
            "the account in your invoice settings first.",
            account=account,
        )
    if account:
        destinations.require_confirmed(tx, get_detail_key(ACCOUNT_DETAIL, account))


def _check_payment_id(order: OrderState, fields: Mapping[str, Any]) -> None:
    if (payment_id := fields.get("payment_id")) and has_payment(order, payment_id):
        raise InvalidInputError("Payment '{id}' is already recorded.", id=payment_id, code="duplicate_payment")


def _resolve_dates(context: NodeContext, order: OrderState, fields: Mapping[str, Any]) -> Mapping[str, Any]:
    """Check an event's dates, and turn the day of a shipment into a time. Raises InvalidInputError."""
    zone = context.config.zone
    today = i18n.to_date(context.env.now_ms(), zone)
    for name in ("paid_ms", "eta_ms"):
        if fields.get(name, _MIN_ENTERED_MS) < _MIN_ENTERED_MS:
            raise InvalidInputError("This date is too long ago. Check the year, or give the time in milliseconds.")
    if "paid_ms" in fields and i18n.to_entered_date(fields["paid_ms"], zone) > today:
        raise InvalidInputError("The payment date must not be in the future.")
    if "shipped_ms" not in fields:
        return fields
    ordered_on = i18n.to_date(payment_status.get_earliest_shipping_ms(order), zone)
    if not ordered_on <= i18n.to_entered_date(fields["shipped_ms"], zone) <= today:
        raise InvalidInputError("The shipping date must be between the day of the order and today.")
    if any(
        row.number == fields.get("shipment") and row.status != events.ShipmentStatus.READY for row in order.shipments
    ):
        raise InvalidInputError("This shipment has left already, so its date cannot be changed.")
    return {**fields, "shipped_ms": i18n.to_entered_ms(fields["shipped_ms"], zone)}


def parse_message_id(text: object) -> bytes:
    """Return the ID of a quote or amendment that a client sent in hex. Anything else gives an ID that matches none."""
    try:
        return bytes.fromhex(str(text))
    except ValueError:
        return b""


def _detach_text(body: dict[str, Any]) -> dict[str, str] | None:
    """Replace an event's text or reason with a placeholder, and return the private part that holds it."""
    for name in ("text", "reason"):
        if name in body:
            text = body[name]
            body[name] = events.DETACHED_TEXT
            return {"text": text}
    return None


def _validate_event(order: OrderState, side: OrderSide, kind: OrderEventKind, fields: Mapping[str, Any]) -> None:
    """Raise InvalidInputError if an order event is not allowed now or has an unknown field.

    The protocol itself tolerates unknown fields.
    """
    if side is OrderSide.SELLER and kind is OrderEventKind.CANCEL and order.status is OrderStatus.SHIPPED:
        raise InvalidInputError(
            "These goods are packed or have left, so they cannot be canceled. Record a return instead, even if they "
            "were never collected.",
            code=RejectionReason.INVALID_TRANSITION.value,
        )
    if fields.get("keep_shipping") and not (order.request or {}).get("named_taxes"):
        raise InvalidInputError(
            "The site on which this order was placed runs a version that always refunds shipping. To keep the fee, "
            "add it to the order as a product."
        )
    with sending.checking_event():
        transitions.get_next_status(side, kind, order.status)
    required, optional = events.EVENT_SCHEMAS[kind]
    shapes = required | optional
    shapes.pop("remaining", None)  # It is derived from `lines`, and would bypass the checks on them.
    _validate_fields(fields, shapes)
    if side is OrderSide.BUYER:
        offers.check_buyer_event(order, {**fields, "event": kind.value})
        if kind is OrderEventKind.CANCEL:
            _check_whole_units(order, dict(fields.get("lines", ())))


def _check_whole_units(order: OrderState, quantities: Mapping[int, int | str]) -> None:
    """Raise InvalidInputError for a fraction of goods that are counted, and were ordered in whole units."""
    for number, line in enumerate(order.lines):
        is_measured = get_measure_unit(line.quoted) or "weight_tolerance_bp" in line.quoted
        if not is_measured and not line.unfulfilled % 1 and decode_decimal(quantities.get(number, 0)) % 1:
            raise InvalidInputError("'{title}' is sold in whole units.", title=line.quoted["title"])


def _validate_fields(fields: Mapping[str, Any], shapes: Mapping[str, validation.FieldValidator]) -> None:
    """Raise InvalidInputError if a user-supplied field has no validator in *shapes* or fails it."""
    for name, value in fields.items():
        if name not in shapes:
            raise InvalidInputError(
                "Invalid input: unknown field '{name}'.", name=str(name)[:40], code=RejectionReason.WRONG_SHAPE
            )
        try:
            shapes[name](value, name)
        except ProtocolError as error:
            raise InvalidInputError("Invalid input: {detail}.", detail=error.detail, code=error.reason.value) from error


def _get_default_fields(
    tx: Transaction, context: NodeContext, order: OrderState, kind: OrderEventKind, fields: Mapping[str, Any]
) -> dict[str, Any]:
    """Return the fields of an order event that are filled in automatically, such as the order number."""
    now_ms = context.env.now_ms()
    match kind:
        case OrderEventKind.ACCEPT:
            return {"number": allocate_number(tx, ORDER_SERIES, now_ms, context.config.zone)}
        case OrderEventKind.SHIPMENT:
            return {"shipment": len(order.shipments) + 1, "status": events.ShipmentStatus.SHIPPED.value}
        case OrderEventKind.REPORT_PAYMENT | OrderEventKind.CONFIRM_PAYMENT | OrderEventKind.REFUND if (
            "amount_minor" not in fields
        ):
            if fields.get("currency", order.currency) != order.currency:
                raise InvalidInputError("Enter the amount in {currency}.", currency=fields["currency"])
            return {"amount_minor": _get_default_amount(tx, order, kind)}
        case OrderEventKind.CANCEL if not fields.get("restock", True):
            goods = ((n, line) for n, line in enumerate(order.lines) if not is_deposit(line.quoted))
            return {"lines": [[n, encode_decimal(line.unfulfilled)] for n, line in goods if line.unfulfilled]}
        case OrderEventKind.RECEIVE_RETURN:
            rows = [[n, encode_decimal(line.returning)] for n, line in enumerate(order.lines) if line.returning]
            if not rows and "lines" not in fields:
                raise InvalidInputError("The buyer has not requested a return. Enter the items that came back.")
            return {"lines": rows} if rows else {}
        case _:
            return {}


def _get_default_amount(tx: Transaction, order: OrderState, kind: OrderEventKind) -> int:
    """Return the outstanding amount for a payment or refund. Raises InvalidInputError if there is none."""
    if kind is OrderEventKind.REFUND:
        remaining_minor = -order.balance_due_minor
    elif kind is OrderEventKind.REPORT_PAYMENT:
        # The buyer has paid what they were asked for, which after a partial invoice is less than the balance.
        due_minor = payment_status.get_amount_due_minor(order) or order.balance_due_minor
        due_minor -= get_postponed_minor(tx, order)
        remaining_minor = due_minor + order.paid_minor - order.reported_paid_minor  # Unconfirmed reports count too.
    elif payment_status.is_joint_payment(order):  # Its receipts are final, so the buyer's word is not enough.
        remaining_minor = order.balance_due_minor
    else:
        remaining_minor = max(order.reported_paid_minor - order.paid_minor, 0) or order.balance_due_minor
    if remaining_minor <= 0 and kind is OrderEventKind.REFUND and order.foreign_balances:
        raise InvalidInputError("The payment was made in another currency. Enter that currency and the amount.")
    if remaining_minor <= 0:
        raise InvalidInputError("Nothing is outstanding. To record an amount anyway, enter it explicitly.")
    return remaining_minor


OPERATIONS = (
    query(schemas.ListOrders, list_orders),
    query(schemas.GetSalesSummary, get_sales_summary),
    query(schemas.GetOrder, get_order),
    mutation(schemas.BuyItems, buy_items),
    mutation(schemas.SubmitOrderAction, submit_order_action),
    mutation(schemas.EraseCustomerData, erase_customer_data),
    mutation(schemas.MarkOrderRead, mark_order_read),
    query(schemas.ListOutbox, list_outbox),
)
