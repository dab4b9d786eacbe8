"""Queue confirmations and ship notices for the purchase orders that came by cXML, and prepare their delivery.

The documents are derived from an order's state in the transaction that changes it. One is queued whenever it differs
from the last on the same subject, so none is lost or doubled. Retries keep the payloadID, by which the receiver
recognizes a repetition.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from decimal import Decimal
from functools import partial

from coopnode.common.errors import NodeError, truncate_input
from coopnode.common.i18n import Message
from coopnode.modules.companies.tables import CompanyTable
from coopnode.modules.punchout import carts, cxml_reader, cxml_writer, purchase_orders, service
from coopnode.modules.punchout.cxml_writer import DocumentStamp, LineStatus
from coopnode.modules.punchout.models import PunchOutError, PunchOutItem, PurchaseOrder
from coopnode.modules.punchout.tables import PunchOutDocumentRow, PunchOutTable
from coopnode.node.state.context import NodeContext
from coopnode.node.state.jobs import JobResult
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.events import OrderEventKind, ShipmentStatus
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.orders import buyer_automation
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.webhooks.deliveries import SignedRequest

CONFIRMATION = "confirmation"
_Writer = Callable[[DocumentStamp, str], str]
"""Writes a request, given its stamp and the payloadID of the document that it updates."""


def create_stamp(context: NodeContext) -> DocumentStamp:
    """Return the ID and time for a new document."""
    now_ms = context.env.now_ms()
    return DocumentStamp(f"{now_ms}.{context.env.random_bytes(8).hex()}@{context.member_id.hex()[:16]}", now_ms)


def queue_notices(tx: Transaction, context: NodeContext, thread_id: bytes, order: OrderState, cart_id: bytes) -> None:
    """Queue what a procurement system has not yet been told about one seller's order."""
    row = tx.table(PunchOutTable).get_order(cart_id)
    connection = None if row is None else tx.table(PunchOutTable).get_connection(row.account_id)
    if row is None or connection is None or not connection.outbound_url:
        return
    company = tx.table(CompanyTable).get(row.account_id)
    latest = {document.subject: document for document in tx.table(PunchOutTable).list_order_documents(thread_id)}
    for subject, write in _list_notices(tx, thread_id, order, purchase_orders.load_order(row)):
        digest = hashlib.sha256(write(DocumentStamp("", 0), "").encode()).digest()
        previous = latest.get(subject)
        if previous is not None and previous.digest == digest:
            continue
        stamp = create_stamp(context)
        number = 1 + sum(document.number for document in tx.table(PunchOutTable).list_documents(row.account_id, 1))
        request = str(write(stamp, "" if previous is None else previous.payload_id))
        document = PunchOutDocumentRow(
            row.account_id, number, cart_id, thread_id, subject, digest, stamp.payload_id, stamp.at_ms, request
        )
        tx.table(PunchOutTable).queue_document(document, "" if company is None else company.name)


def _list_notices(
    tx: Transaction, thread_id: bytes, order: OrderState, purchase: PurchaseOrder
) -> Iterator[tuple[str, _Writer]]:
    seller = get_party_member_id(order.seller)
    reference = thread_id.hex()[:16]
    items = [item for item in purchase.items if item.seller == seller.hex()]
    confirm = partial(cxml_writer.write_confirmation, purchase, reference)
    if order.status in (OrderStatus.REJECTED, OrderStatus.CANCELED):
        endings = (OrderEventKind.REJECT, OrderEventKind.CANCEL)
        reasons = [e.message.body.get("reason", "") for e in order.history if e.kind in endings and e.reason is None]
        yield CONFIRMATION, partial(confirm, [LineStatus(item, Decimal(0)) for item in items], "".join(reasons[-1:]))
    elif order.status is OrderStatus.QUOTED:
        limit = tx.table(OrderTable).get_price_limit(thread_id)
        if limit is None or buyer_automation.find_authorized_method(order, limit) is None:
            comment = (
                "The seller's price, stock or terms have changed. Accept or cancel the order in the company account."
            )
            yield CONFIRMATION, partial(confirm, [LineStatus(item, None) for item in items], comment)
    elif order.number:
        current = carts.list_items(seller, order.total, order.shipping_method or {}, order.currency)
        yield CONFIRMATION, partial(confirm, _list_statuses(order, items, current), f"Seller's order {order.number}")
        shipped = Counter[str]()
        before = [Decimal(0)] * len(items)
        for shipment in order.shipments:
            if shipment.status is ShipmentStatus.READY:
                continue
            for line, quantity in shipment.lines:
                shipped[current[line].part_id] += quantity  # type: ignore[assignment]
            after = _allocate(items, shipped)
            contents = [(item, new - old) for item, old, new in zip(items, before, after, strict=True) if new > old]
            tracking = shipment.details.get("carrier", ""), shipment.details.get("tracking_number", "")
            shipment_id = f"{reference}-{shipment.number}"
            before = after
            if contents:
                write = partial(cxml_writer.write_ship_notice, purchase, shipment_id, contents, tracking)
                yield f"shipment {shipment.number}", write


def _list_statuses(
    order: OrderState, items: Sequence[PunchOutItem], current: Sequence[PunchOutItem]
) -> list[LineStatus]:
    """Return the status of each line. *current* has the order's lines and then its shipping. Returns change nothing."""
    supplied = {item.part_id: line.supplied for item, line in zip(current, order.lines, strict=False)}
    prices = {item.part_id: item.unit_price for item in current}
    return [
        LineStatus(item, min(quantity, item.quantity), None if price == item.unit_price else price)
        for item, quantity in zip(items, _allocate(items, {current[-1].part_id: 1} | supplied), strict=True)
        for price in [prices.get(item.part_id)]
    ]


def _allocate(items: Sequence[PunchOutItem], quantities: Mapping[str, Decimal | int]) -> list[Decimal]:
    """Spread each part's quantity over the lines that order it. Its last line gets any excess, as from weighing."""
    rest = dict(quantities)
    last = {item.part_id: item for item in items}
    parts = []
    for item in items:
        available = Decimal(rest.get(item.part_id, 0))
        parts.append(available if item is last[item.part_id] else min(available, item.quantity))
        rest[item.part_id] = available - parts[-1]
    return parts


# Delivery


def build_request(tx: Transaction, context: NodeContext, job: JobRow) -> SignedRequest:
    """Return the request that sends a job's document. Raises NodeError."""
    document = {row.payload_id: row for row in tx.table(PunchOutTable).list_order_documents(job.subject_id)}[job.key]
    row = tx.table(PunchOutTable).get_order(document.cart_id)
    connection = tx.table(PunchOutTable).get_connection(document.account_id)
    if row is None or connection is None or not connection.outbound_url:
        raise NodeError("No URL is set for confirmations and ship notices.")
    secrets = (service.decrypt_secret(context, secret) for secret in (connection.outbound_secret, connection.secret))
    stamp = DocumentStamp(document.payload_id, document.created_at_ms)
    envelope = purchase_orders.load_order(row).envelope
    body = cxml_writer.write_request(stamp, envelope, next(filter(None, secrets), ""), document.request)
    return SignedRequest(connection.outbound_url, {"Content-Type": cxml_writer.CONTENT_TYPE}, body.encode())


def check_response(body: bytes) -> JobResult:
    """Return the result of an attempt. It succeeded only with a cXML status of 2xx; one of 4xx is final."""
    try:
        code, text = cxml_reader.read_status(body)
    except PunchOutError:
        return JobResult(Message("The response is not a cXML response."))
    cause = Message("cXML status {code} {text}.", code=str(code), text=truncate_input(text))
    return JobResult() if code // 100 == 2 else JobResult(cause, is_final=code // 100 == 4)
