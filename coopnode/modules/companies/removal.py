"""Remove a user from a company, and end what would still reach them."""

from __future__ import annotations

from dataclasses import replace

from coopnode.modules.companies import service, users
from coopnode.modules.companies.notifications import get_contact
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, PurchaseRow
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.personal_data import is_finished
from coopnode.shop.cart.business_orders import BusinessUserRemoval, business_user_removed
from coopnode.shop.notifications.tables.email_subscriptions import EmailConsent, EmailSubscriptionTable
from coopnode.shop.orders import email_status
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import OrderTable


def remove_user(tx: Transaction, context: NodeContext, account_id: int, email: str) -> None:
    """Remove a user or an invitation. The company keeps the user's orders, and they get no more email about them.

    See `users.end_roles` for what else ends. Raises InvalidInputError for the last administrator.
    """
    table = tx.table(CompanyTable)
    users.require_other_administrator(tx, account_id, email)
    user = next((user for user in table.list_users(account_id) if user.email == email), None)
    if user is None:
        return
    table.delete_user(account_id, email)
    users.end_roles(tx, context, user, user.roles)
    if user.user_id is None:
        return
    if (company := table.get(account_id)) is not None and company.email.lower() == email:
        table.save(replace(company, email=""))  # Invoices would keep going there.
    purchases = table.list_purchases(account_id)
    for purchase in purchases:
        _stop_emails(MessageBox(tx, context), purchase, email)
    requesters = {
        draft.thread_subject: purchase.requester
        for purchase in purchases
        for draft in service.load_request(purchase).drafts
        if draft.thread_subject
    }
    successor = users.list_active_users(tx, account_id, CompanyRole.ADMINISTRATOR)[0]
    business_user_removed.run_installed(tx, context, BusinessUserRemoval(email, successor.email, requesters))


def _stop_emails(mailbox: MessageBox, purchase: PurchaseRow, email: str) -> None:
    """End the emails about a purchase if they go to this address."""
    tx = mailbox.tx
    if purchase.requester not in ("", email):
        return
    for row in tx.table(OrderTable).list_by_cart(purchase.cart_id):
        if get_contact(tx, purchase, load_order(tx, row.thread_id)) == email:
            tx.table(EmailSubscriptionTable).set_consent(purchase.cart_id, EmailConsent.WITHDRAWN)
            if not is_finished(row):  # The seller sends the emails if this site has no mail server.
                email_status.report_to_seller(mailbox, row, is_emailed=False)
