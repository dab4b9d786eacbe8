"""Take a user out of a company account, whose orders and records stay. Erasure uses this from several packages."""

from __future__ import annotations

from dataclasses import replace

from coopnode.common.errors import InvalidInputError
from coopnode.core.context import NodeContext
from coopnode.sales.guests import emails
from coopnode.storage import Transaction
from coopnode.storage.tables.buyer_users import BuyerUserRow
from coopnode.storage.tables.companies import CompanyRole, CompanyUserRow, PurchaseStatus
from coopnode.storage.tables.email_subscriptions import EmailConsent


def require_other_administrator(tx: Transaction, account_id: int, email: str) -> None:
    """Raise InvalidInputError if the user with this address is the company's only administrator."""
    users = tx.companies.list_users(account_id)
    if [user.email for user in users if user.user_id is not None and CompanyRole.ADMINISTRATOR in user.roles] == [
        email
    ]:
        raise InvalidInputError(
            "A company needs an administrator. Give that role to another user first, or close the company account."
        )


def remove_user(tx: Transaction, context: NodeContext, account_id: int, email: str) -> None:
    """Remove a user or an invitation. The company keeps the user's orders, and they get no more email about them.

    Their pending requests are withdrawn. Raises InvalidInputError for the last administrator.
    """
    require_other_administrator(tx, account_id, email)
    for purchase in tx.companies.list_purchases(account_id):
        if purchase.requester != email:
            continue
        tx.email_subscriptions.set_consent(purchase.cart_id, EmailConsent.WITHDRAWN)
        if purchase.status is PurchaseStatus.PENDING:
            withdrawn = replace(purchase, status=PurchaseStatus.WITHDRAWN, decided_at_ms=context.env.now_ms())
            tx.companies.save_purchase(withdrawn)
    for user in tx.companies.list_users(account_id):
        if user.email == email:
            release_user(tx, user)


def release_user(tx: Transaction, user: CompanyUserRow) -> None:
    """Return a company's user to their personal account, without any checks."""
    tx.companies.delete_user(user.account_id, user.email)
    if user.user_id is not None and user.personal_account_id is not None:
        tx.buyer_users.set_account(user.user_id, user.personal_account_id)


def leave_companies(tx: Transaction, context: NodeContext, email: str) -> BuyerUserRow | None:
    """Remove an address from its company and from all invitations, before its personal account is erased.

    Return the buyer with that address, if any. Raises InvalidInputError for a company's last administrator.
    """
    user = tx.buyer_users.find(email)
    place = None if user is None else tx.companies.get_user(user.user_id)
    for row in [*tx.companies.list_invitations(email), *([place] if place else ())]:
        remove_user(tx, context, row.account_id, email)
    emails.erase_emails(tx, email)
    return tx.buyer_users.find(email)
