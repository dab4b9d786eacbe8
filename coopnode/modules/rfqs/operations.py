"""RPC operations for requests for quotation (RFQs): this member as a buyer, and as a seller who answers."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.money import parse_money, parse_quantity_input
from coopnode.common.schemas import Json
from coopnode.modules.rfqs import comparison, postings, responses, service
from coopnode.modules.rfqs import rpc_schemas as schemas
from coopnode.modules.rfqs.service import MEMBER_ACCOUNT
from coopnode.modules.shopping.parser import parse
from coopnode.node.catalog.member_names import resolve_current_member
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import RFQ
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.orders import descriptions, offer_forms, offers, seller_automation
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders.tables.offers import OfferTable
from coopnode.shop.orders.tables.orders import OrderFilter, OrderRow, OrderTable

MAX_RFQ_DAYS = 366
MAX_SCANNED_QUOTES = 500


def add_rfq(tx: Transaction, context: NodeContext, request: schemas.AddRfq) -> schemas.PostedRfq:
    """Publish a request for quotation, replacing this member's earlier one with the same title."""
    line = parse.parse_line(request.item)
    if line is None or not (line.words or line.code):
        raise InvalidInputError("Enter what you are looking for, such as: 200 kg rye.")
    if not 1 <= request.days <= MAX_RFQ_DAYS:
        raise InvalidInputError("A request must stay open for 1 to {limit} days.", limit=MAX_RFQ_DAYS)
    if request.kind not in ("", postings.HELP_REQUEST, postings.HELP_OFFER):
        raise InvalidInputError("The kind must be a request for help, an offer of help, or goods and services.")
    now_ms = context.env.now_ms()
    title = line.words or line.code
    fields: Json = {"title": title, "updated_at_ms": now_ms, "until_ms": now_ms + request.days * DAY_MS}
    fields |= {"kind": request.kind} if request.kind else {}
    fields |= {"location": " ".join(request.location.split())} if request.location.strip() else {}
    for name, lines in (("text", request.description), ("purpose", request.purpose)):
        if lines.strip():
            fields[name] = lines.strip().replace("\r\n", "\n")
    if request.budget.strip():
        fields["budget_minor"], fields["currency"] = parse_money(request.budget, context.config.currency)
    if line.quantity is not None:
        fields |= {"quantity_milli": line.quantity.milli, "unit": line.quantity.unit}
    key = postings.derive_rfq_key(title)
    own_records.publish_records(tx, context, [(RFQ, key, fields)])
    return schemas.PostedRfq(get_publication_status(tx, context), key.decode(), title)


def remove_rfq(tx: Transaction, context: NodeContext, request: schemas.RemoveRfq) -> PublishResult:
    """Withdraw a request for quotation by its key, its title or the line that posted it."""
    keys = [request.rfq.encode(), postings.derive_rfq_key(request.rfq)]
    if line := parse.parse_line(request.rfq):
        keys.append(postings.derive_rfq_key(line.words or line.code))
    for key in keys:
        if own_records.get_own_record(tx, context, RFQ, key):
            own_records.publish_records(tx, context, [(RFQ, key, None)])
            return PublishResult(get_publication_status(tx, context))
    raise NotFoundError("You have no request for '{title}'.", title=request.rfq)


def list_rfqs(tx: Transaction, context: NodeContext, request: schemas.ListRfqs) -> schemas.OpenRfqList:
    """Return all members' requests for quotation, newest first."""
    rfqs = postings.list_rfqs(tx, context, CatalogReader(tx, context))
    return schemas.OpenRfqList([postings.serialize_rfq(rfq, context.env.now_ms()) for rfq in rfqs])


def send_rfq(tx: Transaction, context: NodeContext, request: schemas.SendRfq) -> schemas.RfqView:
    """Send an RFQ in this member's name."""
    mailbox = MessageBox(tx, context)
    sellers = [resolve_current_member(tx, context, name) for name in request.members]
    customer = {"shipping_address": msgspec.to_builtins(request.shipping_address)} if request.shipping_address else {}
    rfq_id = service.send_rfq(mailbox, request, sellers, customer)
    return service.load_rfq(tx, context, MEMBER_ACCOUNT, rfq_id.hex())


def close_rfq(tx: Transaction, context: NodeContext, request: schemas.CloseRfq) -> schemas.RfqView:
    """Close one of this member's RFQs."""
    mailbox = MessageBox(tx, context)
    service.close_rfq(mailbox, MEMBER_ACCOUNT, request.rfq)
    return service.load_rfq(tx, context, MEMBER_ACCOUNT, request.rfq)


def list_quotes(tx: Transaction, context: NodeContext, _request: schemas.ListRfqQuotes) -> schemas.RfqQuoteList:
    """Return the RFQs that this member has sent, and the open ones that it has received."""
    received = []
    for status in service.OPEN_STATUSES:
        for row in tx.table(OrderTable).search(
            OrderFilter(OrderSide.SELLER, statuses=(status.value,)), MAX_SCANNED_QUOTES, 0
        ):
            offer = tx.table(OfferTable).find_answer(row.thread_id)
            # A company orders a quote in a thread of its own.
            is_candidate = offers.get_accepting_order(tx, offer) is None if offer else status is OrderStatus.REQUESTED
            if is_candidate and "rfq" in (order_operations.load_order(tx, row.thread_id).request or {}):
                received.append(service.build_view(tx, context, row.thread_id, [row]))
    return schemas.RfqQuoteList(service.list_rfqs(tx, context, MEMBER_ACCOUNT), received)


def find_received(tx: Transaction, reference: str) -> tuple[OrderRow, OrderState]:
    """Return an RFQ that this member has received, by its order's ID or a prefix of it. Raises NotFoundError."""
    row = order_operations.find_order(tx, reference, OrderSide.SELLER)
    order = order_operations.load_order(tx, row.thread_id)
    if "rfq" not in (order.request or {}):
        raise NotFoundError("Request '{text}' does not exist.", text=truncate_input(reference))
    return row, order


def quote_rfq(tx: Transaction, context: NodeContext, request: schemas.QuoteRfq) -> schemas.RfqView:
    """Answer an RFQ with an offer, and withdraw any earlier one."""
    mailbox = MessageBox(tx, context)
    row, order = find_received(tx, request.order)
    if order.status not in service.OPEN_STATUSES:
        raise InvalidInputError("This request has been ordered or closed, and can no longer be quoted.")
    if not request.lines or len({line.item for line in request.lines}) < len(request.lines):
        raise InvalidInputError("Enter at least one product, and each product only once.")
    form = offer_forms.OfferTermsInput(
        currency=request.currency,
        shipping=request.shipping_fee.strip(),
        shipping_tax={True: "added", False: "included", None: ""}[request.is_shipping_net],
        delivery_date=request.delivery_date,
        expires=request.expires,
        payment=request.payment,
        payment_days=request.payment_days,
        text="\n".join(request.text.splitlines()),
    )
    requested = comparison.list_requested_items(order.request or {})
    offer = offer_forms.submit_offer(
        tx,
        context,
        [_parse_line(requested, line) for line in request.lines],
        form,
        buyer=order.buyer,
        replaces=offers.find_offer(tx, order),
        request_thread=row.thread_id,
        default_until_ms=context.env.now_ms() + request.days * DAY_MS,
    )
    positions = [[sku, line.item - 1] for (sku, _quantity), line in zip(offer.items, request.lines, strict=True)]
    seller_automation.send_quote(mailbox, row.thread_id, order, {"rfq_lines": positions})
    quoted = order_operations.load_order(tx, row.thread_id)
    if quoted.status is OrderStatus.REJECTED:  # The error takes the automatic rejection back.
        reason = descriptions.get_event_text(quoted.history[-1])
        raise InvalidInputError("This action is not possible: {detail}.", detail=reason.rstrip("."))
    return service.build_view(tx, context, row.thread_id, [row])


def _parse_line(
    requested: Sequence[comparison.RequestedItem], line: schemas.QuotedItemInput
) -> offer_forms.OfferLineInput:
    if not 0 < line.item <= len(requested):
        raise InvalidInputError("The request has no item {number}.", number=line.item)
    item = requested[line.item - 1]
    sku = line.sku.strip()
    tax = line.tax_rate.strip()
    if not sku and not tax:
        raise InvalidInputError("Item {number} needs one of your SKUs, or else a tax rate.", number=line.item)
    parts = item.parts
    title = comparison.truncate_title(sku) or parts.title
    return offer_forms.OfferLineInput(
        number=line.item,
        sku=sku,
        title=title if tax else "",  # Without a tax rate, an unknown SKU is a typo.
        quantity=parse_quantity_input(line.quantity) if line.quantity.strip() else item.quantity,
        price=line.unit_price.strip(),
        tax=tax,
        unit=parts.unit if title.casefold() == parts.title.casefold() else "",  # Other goods may come in packs.
    )


OPERATIONS = (
    mutation(schemas.AddRfq, add_rfq),
    mutation(schemas.RemoveRfq, remove_rfq),
    query(schemas.ListRfqs, list_rfqs),
    mutation(schemas.RespondToRfq, responses.respond_to_rfq),
    query(schemas.ListRfqResponses, responses.list_rfq_responses),
    mutation(schemas.AcceptRfqResponses, responses.accept_rfq_responses),
    mutation(schemas.SendRfq, send_rfq),
    query(schemas.ListRfqQuotes, list_quotes),
    mutation(schemas.QuoteRfq, quote_rfq),
    mutation(schemas.CloseRfq, close_rfq),
)
