"""A company's requests for quotation (RFQs). Accepting a quote is a purchase, with its limits and approval."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

import msgspec

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import Message, get_locale_tag, use_locale
from coopnode.common.money import format_money
from coopnode.modules.companies import notifications, users
from coopnode.modules.companies import service as purchases
from coopnode.modules.companies.service import PurchaseRequest
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, PurchaseRow, PurchaseStatus
from coopnode.modules.companies.users import CompanyAccess
from coopnode.modules.rfqs import comparison
from coopnode.modules.rfqs import service as requests
from coopnode.modules.rfqs.rpc_schemas import RfqView, SendRfq
from coopnode.modules.rfqs.tables import SentRfqTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.bodies import QuotedPayment
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState, compute_quote_total, sum_by_sku
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.cart import checkout
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.orders import loading, seen_goods
from coopnode.shop.orders import operations as order_operations
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.descriptions import get_event_text
from coopnode.shop.orders.hooks import LocalOrder
from coopnode.shop.orders.rpc_schemas import OrderEventView
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.orders.views import build_event_view
from coopnode.shop.payments.methods import choose_payment_method
from coopnode.shop.payments.status import iter_events

RFQS_PATH = f"{users.COMPANY_PATH}/rfqs"
MAX_UNANSWERED_EMAILS = 10
"""How many emails a seller can cause about one request before the company writes back."""


def send_rfq(
    tx: Transaction, context: NodeContext, user_id: int, request: SendRfq, sellers: list[bytes], site_id: int
) -> bytes:
    """Send an RFQ for delivery to one of the company's sites, and return its ID. Raises NodeError."""
    access = users.require_access(tx, user_id, CompanyRole.REQUESTER)
    mailbox = MessageBox(tx, context)
    company = access.company
    email = access.user.email
    address = msgspec.to_builtins(purchases.get_site(tx, company.account_id, site_id))
    customer = {"name": company.name, "email": email, "shipping_address": address, "vat_id": company.vat_id}
    customer = {name: value for name, value in customer.items() if value}
    return requests.send_rfq(mailbox, request, sellers, customer, company, email)


def list_rfqs(tx: Transaction, context: NodeContext, access: CompanyAccess) -> list[RfqView]:
    """Return the latest RFQs that a user may see."""
    return requests.list_rfqs(tx, context, access.company.account_id, _get_requester_filter(access))


def load_rfq(tx: Transaction, context: NodeContext, access: CompanyAccess, reference: str) -> RfqView:
    """Return an RFQ that a user may see. Raises NotFoundError."""
    return requests.load_rfq(tx, context, access.company.account_id, reference, _get_requester_filter(access))


def _get_requester_filter(access: CompanyAccess) -> str:
    """As with purchases, a mere requester sees only their own."""
    return "" if access.has_role(~CompanyRole.REQUESTER) else access.user.email


def close_rfq(tx: Transaction, context: NodeContext, user_id: int, reference: str) -> None:
    """Close an RFQ. Purchases that were made from it continue. Raises NodeError."""
    access = users.require_access(tx, user_id, CompanyRole.REQUESTER)
    load_rfq(tx, context, access, reference)  # checks that the user may see it
    requests.close_rfq(MessageBox(tx, context), access.company.account_id, reference)


def send_message(tx: Transaction, context: NodeContext, user_id: int, reference: str, order_id: str, text: str) -> None:
    """Write to one of an RFQ's sellers. Raises NodeError."""
    access = users.require_access(tx, user_id, CompanyRole.REQUESTER)
    answers = load_rfq(tx, context, access, reference).answers
    if all(answer.order != order_id for answer in answers):
        raise NotFoundError("Order not found.")
    if not text.strip():
        raise InvalidInputError("Enter a message.")
    thread_id = bytes.fromhex(order_id)
    checkout.check_turn(order_operations.load_order(tx, thread_id))
    fields = {"text": text.strip().replace("\r\n", "\n")}
    order_operations.send_order_event(
        MessageBox(tx, context), thread_id, OrderSide.BUYER, OrderEventKind.COMMENT, fields, detach_text=True
    )


def list_messages(tx: Transaction, thread_id: bytes) -> list[OrderEventView]:
    """Return what the company and one seller have written to each other, oldest first."""
    order = order_operations.load_order(tx, thread_id)
    events = iter_events(order, OrderEventKind.COMMENT, OrderEventKind.REJECT)
    return [build_event_view(tx, event, order) for event in events]


def accept_quote(
    tx: Transaction,
    context: NodeContext,
    user_id: int,
    reference: str,
    quote_id: str,
    cost_center: str = "",
    purchase_order_number: str = "",
    payment_method: str = "",
) -> PurchaseRow:
    """Order the quote that the user has seen, or ask for approval. A second call returns the same purchase.

    *payment_method* names one of the quote's methods, by default the first.
    Raises NodeError, with status 409 if the seller has replaced the quote or it has expired.
    """
    access = users.require_access(tx, user_id, CompanyRole.REQUESTER)
    answers = load_rfq(tx, context, access, reference).answers
    answer = next((row for row in answers if row.quote and row.quote.id == quote_id and row.status == "quoted"), None)
    if answer is None:
        raise NodeError("This quote has changed or expired. Nothing was ordered.", status=409, code="quote_changed")
    thread_id = bytes.fromhex(answer.order)
    if (existing := find_purchase(tx, thread_id)) is not None:
        return existing
    sent = tx.table(SentRfqTable).get(thread_id)
    quote = order_operations.load_order(tx, thread_id).quote
    if sent is None or quote is None:
        raise NotFoundError("Order not found.")
    items = sum_by_sku((line["sku"], line["quantity"]) for line in quote["lines"] if not is_deposit(line))
    choice = choose_payment_method(quote, {"shipping_method": 0}, payment_method)
    payment: QuotedPayment = quote["payment_methods"][choice["payment_method"]] if choice else {}
    limit = PriceLimit(
        compute_quote_total(quote, 0).total_minor,
        quote["currency"],
        quote["shipping_methods"][0]["name"],
        min_payment_days=payment.get("due_days", 0),
        seen_lines=seen_goods.from_lines(quote["lines"]),
    )
    draft = SellerOrderDraft(
        bytes.fromhex(answer.member),
        tuple(items.items()),
        limit,
        payment_method=payment.get("name", ""),
        offer_id=quote["offer"],
    )
    request = PurchaseRequest(
        (draft,),
        loading.load_guest_contact(tx, context, thread_id)[0].shipping_address,
        cost_center,
        purchase_order_number,
        request_fields={"language": get_locale_tag()},
    )
    purchase = purchases.submit_purchase(tx, context, user_id, checkout.generate_access_token(context.env), request)
    tx.table(SentRfqTable).save(replace(sent, purchase_id=purchase.cart_id))
    return purchase


def find_purchase(tx: Transaction, thread_id: bytes) -> PurchaseRow | None:
    """Return the purchase that accepts one seller's quote, unless it has come to nothing."""
    sent = tx.table(SentRfqTable).get(thread_id)
    purchase = None if sent is None else tx.table(CompanyTable).get_purchase(sent.purchase_id)
    if purchase is None or purchase.status is PurchaseStatus.PENDING:
        return purchase
    is_sold = any(
        row.status not in purchases.UNSOLD_STATUSES for row in tx.table(OrderTable).list_by_cart(purchase.cart_id)
    )
    return purchase if is_sold else None


def mark_ordered(tx: Transaction, rfq: RfqView) -> RfqView:
    """Return an RFQ in which accepted quotes are ordered. A company orders in a new thread, so theirs stay open."""
    answers = []
    for answer in rfq.answers:
        purchase = find_purchase(tx, bytes.fromhex(answer.order))
        is_ordered = purchase is not None and purchase.status is PurchaseStatus.ORDERED
        answers.append(msgspec.structs.replace(answer, status=OrderStatus.ORDERED.value) if is_ordered else answer)
    return msgspec.structs.replace(rfq, answers=answers)


def notify_requester(tx: Transaction, local: LocalOrder, seen_count: int) -> None:
    """Email the user who sent an RFQ about the seller's events after the first *seen_count*."""
    order = local.order
    context = local.mailbox.context
    sent = tx.table(SentRfqTable).get(local.thread_id) if "rfq" in (order.request or {}) else None
    if sent is None:
        return
    requesters = users.list_active_users(tx, sent.account_id, CompanyRole.REQUESTER)
    user = next((user for user in requesters if user.email == sent.requester), None)
    if user is None:
        return
    name = context.get_trading_names(tx).get_name(get_party_member_id(order.seller))
    for event in _iter_news(order, seen_count):
        with use_locale(user.language):  # for the amount
            email = _write_email(order, event, name)
        if email:
            notifications.queue_email(tx, context, user, *email, f"{RFQS_PATH}/{sent.rfq_id.hex()}")


def _iter_news(order: OrderState, seen_count: int) -> Iterator[OrderEvent]:
    count = 0
    max_count = MAX_UNANSWERED_EMAILS
    for event in order.history:
        if event.side is OrderSide.SELLER:
            count += 1
            if seen_count < count <= max_count and event.reason is None:
                yield event
        elif event.kind is OrderEventKind.COMMENT:
            max_count = count + MAX_UNANSWERED_EMAILS


def _write_email(order: OrderState, event: OrderEvent, name: str) -> tuple[Message, Message] | None:
    """Return the subject and the text, or None if the event needs no email."""
    title = (order.request or {})["rfq"]["title"]
    if event.kind is OrderEventKind.COMMENT:
        text = Message(
            "{name} wrote about your request “{title}”: {text}", name=name, title=title, text=get_event_text(event)
        )
        return Message("New message from {name}", name=name), text
    if event.kind is OrderEventKind.REJECT:
        text = Message("{name} has declined your request “{title}”.", name=name, title=title)
        return text, text
    if order.status is not OrderStatus.QUOTED or order.quote is None or event.message.message_id != order.quote_id:
        return None
    quote = requests.build_quote(order, comparison.list_requested_items(order.request or {}))
    if quote is not None and not quote.is_complete:
        subject = Message("Incomplete quote from {name}", name=name)
    elif event is not next(iter_events(order, OrderEventKind.QUOTE)):
        subject = Message("Changed quote from {name}", name=name)
    else:
        subject = Message("New quote from {name}", name=name)
    total = format_money(compute_quote_total(order.quote, 0).total_minor, order.currency)
    return subject, Message(
        "{name} has quoted {total} for your request “{title}”:", name=name, total=total, title=title
    )
