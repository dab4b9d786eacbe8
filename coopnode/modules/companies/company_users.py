"""Take a user out of a company account, whose orders and records stay. Erasure uses this from several packages."""

from __future__ import annotations

from dataclasses import replace

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.core.context import NodeContext
from coopnode.modules.companies.notifications import notify_administrators
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, CompanyUserRow, PurchaseStatus
from coopnode.modules.punchout.tables import PunchOutTable
from coopnode.sales.guests import emails
from coopnode.storage import Transaction
from coopnode.storage.tables.buyer_users import BuyerUserRow
from coopnode.storage.tables.email_subscriptions import EmailConsent


def require_other_administrator(tx: Transaction, account_id: int, email: str) -> None:
    """Raise InvalidInputError if the user with this address is the company's only administrator."""
    users = tx.table(CompanyTable).list_users(account_id)
    if [user.email for user in users if user.user_id is not None and CompanyRole.ADMINISTRATOR in user.roles] == [
        email
    ]:
        raise InvalidInputError(
            "A company needs an administrator. Give that role to another user first, or close the company account."
        )


def remove_user(tx: Transaction, context: NodeContext, account_id: int, email: str) -> None:
    """Remove a user or an invitation. The company keeps the user's orders, and they get no more email about them.

    See `end_roles` for what else ends. Raises InvalidInputError for the last administrator.
    """
    require_other_administrator(tx, account_id, email)
    for purchase in tx.table(CompanyTable).list_purchases(account_id):
        if purchase.requester == email:
            tx.email_subscriptions.set_consent(purchase.cart_id, EmailConsent.WITHDRAWN)
    for user in tx.table(CompanyTable).list_users(account_id):
        if user.email == email:
            release_user(tx, user)
            end_roles(tx, context, user, user.roles)


def end_roles(tx: Transaction, context: NodeContext, user: CompanyUserRow, lost: CompanyRole) -> None:
    """End what would outlast the roles that a user has just lost: requests, invitations and the PunchOut secret.

    Sessions, order links and standing orders need nothing, since they check the user's roles whenever they are used.
    """
    account_id, now_ms = user.account_id, context.env.now_ms()
    for purchase in tx.table(CompanyTable).list_purchases(account_id, PurchaseStatus.PENDING):
        if CompanyRole.REQUESTER in lost and purchase.requester == user.email:
            tx.table(CompanyTable).save_purchase(
                replace(purchase, status=PurchaseStatus.WITHDRAWN, decided_at_ms=now_ms)
            )
    if CompanyRole.ADMINISTRATOR not in lost or user.user_id is None:
        return
    for invitee in tx.table(CompanyTable).list_users(account_id):
        if invitee.user_id is None and invitee.invited_by == user.user_id:
            tx.table(CompanyTable).delete_user(account_id, invitee.email)
    subject = Message("{email} is no longer an administrator", email=user.email)
    text = Message("Their open invitations were withdrawn. If they may have an export, replace the company's key:")
    notify_administrators(tx, context, account_id, subject, text)
    if user.has_punchout_secret and (connection := tx.table(PunchOutTable).get_connection(account_id)) is not None:
        tx.table(PunchOutTable).save_connection(replace(connection, secret=b"", outbound_url=""))
        tx.table(PunchOutTable).delete_sessions(now_ms, account_id=account_id)
        text = Message(
            "A former administrator knew the shared secret. Enter a new one, and your URL for confirmations:"
        )
        notify_administrators(tx, context, account_id, Message("PunchOut is paused"), text, "/account/company/punchout")


def release_user(tx: Transaction, user: CompanyUserRow) -> None:
    """Return a company's user to their personal account, without any checks."""
    tx.table(CompanyTable).delete_user(user.account_id, user.email)
    if user.user_id is not None and user.personal_account_id is not None:
        tx.buyer_users.set_account(user.user_id, user.personal_account_id)


def leave_companies(tx: Transaction, context: NodeContext, email: str) -> BuyerUserRow | None:
    """Remove an address from its company and from all invitations, before its personal account is erased.

    Return the buyer with that address, if any. Raises InvalidInputError for a company's last administrator.
    """
    user = tx.buyer_users.find(email)
    place = None if user is None else tx.table(CompanyTable).get_user(user.user_id)
    for row in [*tx.table(CompanyTable).list_invitations(email), *([place] if place else ())]:
        remove_user(tx, context, row.account_id, email)
    emails.erase_emails(tx, email)
    return tx.buyer_users.find(email)
