"""Send a request for quotation (RFQ) for this node's member or for a company, compare the answers, and close it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from fractions import Fraction
from math import floor
from typing import Any

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import get_locale_tag
from coopnode.modules.companies import company_keys
from coopnode.modules.companies.tables import CompanyRow
from coopnode.modules.rfqs import comparison
from coopnode.modules.rfqs.item_text import split_item
from coopnode.modules.rfqs.rpc_schemas import OfferedItem, RfqAnswer, RfqQuote, RfqView, SendRfq
from coopnode.modules.rfqs.tables import SentRfqRow, SentRfqTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema, UnitPriceSchema
from coopnode.node.catalog.unit_prices import describe_sale_unit, get_measure_unit
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.orders.events import OrderEventKind, ShippingKind
from coopnode.protocol.orders.models import OrderState, compute_quote_total
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.cart.checkout import MAX_SELLERS_PER_CHECKOUT
from coopnode.shop.cart.pricing_inputs import require_orderable
from coopnode.shop.orders import buyer_automation, descriptions
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders.offers import MAX_VALID_DAYS
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable
from coopnode.shop.orders.tax_exemptions import has_tax_added
from coopnode.shop.payments.views import build_payment_option, describe_payment_method
from coopnode.shop.shipping.order_days import get_quoted_days

MAX_ITEMS = 200
MAX_RFQS_PER_DAY = 20
MAX_LISTED_RFQS = 50
MAX_SHOWN_MESSAGES = 5
MAX_COVERED_PERCENT = 10**6
MEMBER_ACCOUNT = -1
"""Stands for this node's member where a company has its account ID."""
EXPIRED = "expired"
OPEN_STATUSES = (OrderStatus.REQUESTED, OrderStatus.QUOTED)


def send_rfq(
    mailbox: MessageBox,
    request: SendRfq,
    sellers: Sequence[bytes],
    customer: Mapping[str, Any],
    company: CompanyRow | None = None,
    requester: str = "",
) -> bytes:
    """Send an RFQ to *sellers* and return its ID. *requester* is the email address of a company's user.

    Raises NodeError, after which the caller must roll back.
    """
    tx = mailbox.tx
    context = mailbox.context
    now_ms = context.env.now_ms()
    account_id = MEMBER_ACCOUNT if company is None else company.account_id
    items = [" ".join(item.split()) for item in request.items if item.strip()]
    title = " ".join(request.title.split())
    if not title or not 0 < len(items) <= MAX_ITEMS:
        raise InvalidInputError("Enter a title and 1 to {limit} items.", limit=MAX_ITEMS)
    if not 0 < len(set(sellers)) <= MAX_SELLERS_PER_CHECKOUT:
        raise InvalidInputError("Choose 1 to {limit} sellers.", limit=MAX_SELLERS_PER_CHECKOUT)
    if not 0 < request.days <= MAX_VALID_DAYS:
        raise InvalidInputError("Enter the number of days as a whole number, such as 30.")
    if len(tx.table(SentRfqTable).list_ids(account_id, MAX_RFQS_PER_DAY, now_ms - DAY_MS)) >= MAX_RFQS_PER_DAY:
        raise InvalidInputError("You can send {limit} requests a day. Try again tomorrow.", limit=MAX_RFQS_PER_DAY)
    rfq_id = context.env.random_bytes(16)
    text = request.text.strip().replace("\r\n", "\n")
    fields: dict[str, Any] = {"language": get_locale_tag()} | ({"text": text} if text else {})
    fields["rfq"] = {"title": title, "descriptions": items, "until_ms": now_ms + request.days * DAY_MS}
    if company is not None:
        fields["emails_buyer"] = bool(context.config.smtp_server)
    for seller in dict.fromkeys(sellers):
        require_orderable(tx, context, seller, ())
        thread_id = buyer_automation.request_quote(
            mailbox,
            seller,
            [(f"#{number}", split_item(item).quantity) for number, item in enumerate(items, 1)],
            fields,
            customer,
            rfq_id,
            seat=buyer_automation.MEMBER_SEAT if company is None else buyer_automation.GUEST_SEAT,
            company_seed=None if company is None else company_keys.load_company_seed(context, company),
        )
        tx.table(SentRfqTable).save(SentRfqRow(thread_id, rfq_id, account_id, requester, now_ms))
    return rfq_id


def list_rfqs(tx: Transaction, context: NodeContext, account_id: int, requester: str = "") -> list[RfqView]:
    """Return a buyer's latest RFQs, or only those that one *requester* has sent."""
    return [
        load_rfq(tx, context, account_id, rfq_id.hex())
        for rfq_id in tx.table(SentRfqTable).list_ids(account_id, MAX_LISTED_RFQS, requester=requester)
    ]


def load_rfq(tx: Transaction, context: NodeContext, account_id: int, reference: str, requester: str = "") -> RfqView:
    """Return one of a buyer's RFQs by its ID in hex; with *requester*, only one of theirs. Raises NotFoundError."""
    rfq_id = order_operations.parse_message_id(reference)
    rows = tx.table(OrderTable).list_by_cart(rfq_id)
    sent = tx.table(SentRfqTable).get(rows[0].thread_id) if rows else None
    if sent is None or sent.account_id != account_id or requester not in ("", sent.requester):
        raise NotFoundError("Request '{text}' does not exist.", text=truncate_input(reference))
    return build_view(tx, context, rfq_id, rows)


def close_rfq(mailbox: MessageBox, account_id: int, reference: str) -> None:
    """Cancel an RFQ with all sellers who can still quote. Raises NotFoundError."""
    for answer in load_rfq(mailbox.tx, mailbox.context, account_id, reference).answers:
        if answer.status in (*OPEN_STATUSES, EXPIRED):
            thread_id = bytes.fromhex(answer.order)
            order_operations.send_order_event(mailbox, thread_id, OrderSide.BUYER, OrderEventKind.CANCEL, {})


def build_view(tx: Transaction, context: NodeContext, rfq_id: bytes, rows: Sequence[OrderRow]) -> RfqView:
    """Return an RFQ with the answers in the order threads *rows*."""
    catalog = CatalogReader(tx, context)
    now_ms = context.env.now_ms()
    orders = [order_operations.load_order(tx, row.thread_id) for row in rows]
    request = orders[0].request or {}
    rfq = request["rfq"]
    answers = []
    for row, order in zip(rows, orders, strict=True):
        quote = build_quote(order, comparison.list_requested_items(request))
        is_expired = order.status is OrderStatus.QUOTED and quote is not None and quote.until_ms < now_ms
        seller_events = (event for event in order.history if event.side is OrderSide.SELLER and event.reason is None)
        messages = [event for event in seller_events if event.kind in (OrderEventKind.COMMENT, OrderEventKind.REJECT)]
        status = EXPIRED if is_expired else order.status.value
        if row.side != OrderSide.SELLER and row.display_status == "order_pending":
            status = OrderStatus.ORDERED.value
        answers.append(
            RfqAnswer(
                row.thread_id.hex(),
                row.member_id.hex(),
                catalog.get_member_name(row.member_id),
                status,
                quote,
                [descriptions.get_event_text(event) for event in messages[-MAX_SHOWN_MESSAGES:]],
            )
        )
    comparison.mark_lowest(answers)
    return RfqView(
        rfq_id.hex(),
        rfq["title"],
        list(rfq["descriptions"]),
        request.get("text", ""),
        rows[0].created_at_ms,
        rfq.get("until_ms"),
        answers,
    )


def build_quote(order: OrderState, requested: Sequence[comparison.RequestedItem]) -> RfqQuote | None:
    """Return an order's quote with its first shipping method, or None unless each of its lines answers one item."""
    quote = order.quote
    if quote is None or order.quote_id is None or "offer" not in quote:
        return None
    total = compute_quote_total(quote, 0)
    positions = dict(quote.get("rfq_lines", ()))
    currency = order.currency
    item_count = len(requested)
    items: list[OfferedItem | None] = [None] * item_count
    for line in total.lines:
        if line.is_deposit:
            continue
        sku = line.quoted["sku"]
        position = positions.get(sku, item_count)
        if position >= item_count or items[position] is not None:  # the comparison would hide this line
            return None
        net_minor = sum(other.net_minor for other in total.lines if other.quoted["sku"] == sku)
        prices = (
            UnitPriceSchema.from_line(line.quoted, currency),
            not has_tax_added(line.quoted),
            PriceSchema.from_minor(net_minor, currency),
        )
        item = OfferedItem(sku, line.quoted["title"], line.quantity, *prices, unit=get_measure_unit(line.quoted))
        item.unit_label = describe_sale_unit(line.quoted)
        item.weight_tolerance_bp = max(
            other.get("weight_tolerance_bp", 0) for other in quote["lines"] if other["sku"] == sku
        )
        needed = comparison.compute_needed_quantity(requested[position], line.quoted)
        share = Fraction(line.quantity) / needed.quantity if needed.quantity else Fraction(1)
        if not needed.is_certain:
            item.covered_percent = None
        elif share != 1:
            item.covered_percent = min(floor(100 * share), MAX_COVERED_PERCENT)
            item.comparable_amount = PriceSchema.from_minor(min(round(net_minor / share), MAX_PRICE_MINOR), currency)
        items[position] = item
    days = get_quoted_days(quote, 0)
    shipping = quote["shipping_methods"][0]
    options = map(build_payment_option, quote.get("payment_methods", ()))
    payments = tuple(option for option in options if option.suits(shipping["kind"], shipping["name"]))
    is_shipped = shipping["kind"] != ShippingKind.PICKUP
    return RfqQuote(
        order.quote_id.hex(),
        items,
        PriceSchema.from_minor(total.shipping_net_minor, currency) if is_shipped else None,
        PriceSchema.from_minor(total.total_minor - total.net_minor, currency),
        PriceSchema.from_minor(total.total_minor, currency),
        quote["until_ms"],
        quote.get("text", ""),
        delivery_date=min(days.dates, default="") if days else "",
        payment_terms=" / ".join(
            describe_payment_method(method.name, method.kind, method.due_days) for method in payments
        ),
        payment_methods=payments,
    )
