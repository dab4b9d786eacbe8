"""Queue emails to the users of a company account."""

from __future__ import annotations

from coopnode.common import i18n
from coopnode.common.i18n import Message
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, CompanyUserRow, PurchaseRow
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.state.context import NodeContext
from coopnode.node.state.shop_country import get_shop_country
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderEvent, OrderState
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.shop.buyers.guests import emails
from coopnode.shop.invoices.archive import is_collective
from coopnode.shop.invoices.emails import BILLING_EVENTS, queue_billing_email
from coopnode.shop.orders import buyer_automation
from coopnode.shop.orders.descriptions import NOTIFIABLE_EVENTS, format_notification
from coopnode.shop.orders.loading import load_customer_details
from coopnode.shop.orders.notifications import get_access_token
from coopnode.shop.orders.tables.orders import OrderTable

_PROGRESS_EVENTS = set(NOTIFIABLE_EVENTS[OrderSide.BUYER]) - {*BILLING_EVENTS, OrderEventKind.QUOTE}
"""Bills go to the billing address, and quotes to the approvers."""


def queue_email(
    tx: Transaction, context: NodeContext, user: CompanyUserRow, subject: Message, text: Message, path: str
) -> None:
    """Queue an email in the user's language that ends with a link to *path*, if this node can send email."""
    with i18n.use_locale(user.language), i18n.use_country(get_shop_country(tx, context)):
        email = emails.QueuedEmail(user.email, user.language, subject.translate(), text.translate(), path)
    emails.queue_email(tx, context, email)


def notify_administrators(
    tx: Transaction,
    context: NodeContext,
    account_id: int,
    subject: Message,
    text: Message,
    path: str = "/account/company/settings",
) -> None:
    """Email all administrators of a company, as `queue_email` does."""
    for user in tx.table(CompanyTable).list_users(account_id):
        if user.user_id is not None and CompanyRole.ADMINISTRATOR in user.roles:
            queue_email(tx, context, user, subject, text, path)


def notify_company(
    tx: Transaction, context: NodeContext, order: OrderState, checkout_id: bytes | None, seen_count: int
) -> None:
    """Email the billing address and the approvers about a seller's events after the first *seen_count*."""
    purchase = tx.table(CompanyTable).get_purchase(checkout_id)
    if purchase is None:
        return
    thread_id = order.history[0].message.thread_id
    events = [event for event in order.history if event.side is OrderSide.SELLER][seen_count:]
    for event in events:
        address = _find_billing_address(tx, purchase, order) if event.kind in BILLING_EVENTS else ""
        if address and address.lower() != get_contact(tx, purchase, order):
            queue_billing_email(tx, context, order, event, address)
    if not purchase.requester:  # The seller's staff record the consent to a change.
        return
    _notify_in_place_of_requester(tx, context, purchase, order, events)
    if order.status is OrderStatus.QUOTED and any(event.kind is OrderEventKind.QUOTE for event in events):
        limit = tx.table(OrderTable).get_price_limit(thread_id)
        if limit is not None and buyer_automation.find_authorized_method(order, limit) is not None:
            return
    elif order.pending_amendment is None or not any(event.is_proposal for event in events):
        return
    subject = Message("Approval needed: {number}", number=purchase.purchase_order_number)
    text = Message("A seller proposes other prices, quantities or terms for this order. Accept or cancel it:")
    path = f"/order/{get_access_token(tx, context, checkout_id)}"
    for user in tx.table(CompanyTable).list_users(purchase.account_id):
        if user.user_id is not None and CompanyRole.APPROVER in user.roles and user.email != purchase.requester:
            queue_email(tx, context, user, subject, text, path)


def _find_billing_address(tx: Transaction, purchase: PurchaseRow, order: OrderState) -> str:
    """Return the company's billing address, or else an administrator's if the requester does not get this bill."""
    table = tx.table(CompanyTable)
    if (company := table.get(purchase.account_id)) and company.email:
        return company.email
    users = [user for user in table.list_users(purchase.account_id) if user.user_id is not None]
    roles = ~CompanyRole.REQUESTER if any(map(is_collective, order.invoices)) else ~CompanyRole(0)
    if not purchase.requester or any(user.email == purchase.requester and user.roles & roles for user in users):
        return ""
    return next((user.email for user in users if CompanyRole.ADMINISTRATOR in user.roles), "")


def _notify_in_place_of_requester(
    tx: Transaction, context: NodeContext, purchase: PurchaseRow, order: OrderState, events: list[OrderEvent]
) -> None:
    """Tell the administrators what becomes of an order whose requester has left the company."""
    events = [
        event for event in events if event.reason is None and event.kind in _PROGRESS_EVENTS and not event.is_proposal
    ]
    users = tx.table(CompanyTable).list_users(purchase.account_id) if events else []
    users = [user for user in users if user.user_id is not None]
    if any(user.email == purchase.requester for user in users):
        return
    text = Message(
        "The person who ordered {number} has left your company. See the order:", number=purchase.purchase_order_number
    )
    for user in users:
        if CompanyRole.ADMINISTRATOR not in user.roles:
            continue
        path = f"/order/{get_access_token(tx, context, purchase.cart_id)}"
        for event in events:
            name = CatalogReader(tx, context).get_member_name(event.message.member_id)
            with i18n.use_locale(user.language):
                subject = format_notification(str(event.kind), OrderSide.BUYER, number=order.number, name=name)
                email = emails.QueuedEmail(user.email, user.language, subject, text.translate(), path)
            emails.queue_email(tx, context, email)


def get_contact(tx: Transaction, purchase: PurchaseRow, order: OrderState) -> str:
    """Return the lowercase address that is emailed about one of a purchase's orders, like any buyer's."""
    return purchase.requester or load_customer_details(tx, order).email.lower()
