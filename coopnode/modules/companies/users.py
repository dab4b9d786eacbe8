"""A company's users: roles, invitations and joining. See `removal` for leaving."""

from __future__ import annotations

from dataclasses import replace

from msgspec import Struct

from coopnode.common import i18n
from coopnode.common.email_addresses import parse_email
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import Message
from coopnode.modules.companies.notifications import notify_administrators
from coopnode.modules.companies.tables import CompanyRole, CompanyRow, CompanyTable, CompanyUserRow, PurchaseStatus
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.node.storage.hooks import Hook
from coopnode.shop.buyers.guests import email_quotas, emails
from coopnode.shop.buyers.guests.email_quotas import EmailPurpose
from coopnode.shop.buyers.tables.buyer_users import BuyerUserRow, BuyerUserTable

COMPANY_PATH = "/account/company"
ALL_ROLES = ~CompanyRole(0)
MAX_USERS = 200
ROLE_LABELS = {
    CompanyRole.REQUESTER: Message("Requester"),
    CompanyRole.APPROVER: Message("Approver"),
    CompanyRole.ACCOUNTS_PAYABLE: Message("Accounts payable"),
    CompanyRole.ADMINISTRATOR: Message("Administrator"),
}


class CompanyAccess(Struct, frozen=True):
    """A user together with the company that they act for."""

    company: CompanyRow
    user: CompanyUserRow

    def has_role(self, roles: CompanyRole) -> bool:
        """Return whether the user has any of *roles*."""
        return bool(self.user.roles & roles)


def find_access(tx: Transaction, user_id: int) -> CompanyAccess | None:
    """Return a buyer's company and their place in it, or None."""
    user = tx.table(CompanyTable).get_user(user_id)
    company = None if user is None else tx.table(CompanyTable).get(user.account_id)
    return None if user is None or company is None else CompanyAccess(company, user)


def require_access(tx: Transaction, user_id: int, roles: CompanyRole = ALL_ROLES) -> CompanyAccess:
    """Return a buyer's company if they have any of *roles* in it. Raises NodeError (403).

    Call it in the transaction that acts, since a user can be removed at any time.
    """
    access = find_access(tx, user_id)
    if access is None:
        raise NodeError(
            "You are not a user of a company account, or no longer. Nothing was ordered or changed.",
            status=403,
            code="no_company",
        )
    if not access.has_role(roles):
        raise NodeError(
            "For this you need the role '{role}'. Ask an administrator of your company.",
            role=ROLE_LABELS[next(iter(roles))],
            status=403,
            code="missing_role",
        )
    return access


def require_free_user(tx: Transaction, user_id: int) -> BuyerUserRow:
    """Return a buyer who belongs to no company. Raises InvalidInputError."""
    user = tx.table(BuyerUserTable).get(user_id)
    if user is None or tx.table(CompanyTable).get_user(user_id) is not None:
        raise InvalidInputError("You already belong to a company. Leave it first, or use another email address.")
    return user


def list_active_users(tx: Transaction, account_id: int, roles: CompanyRole = ALL_ROLES) -> list[CompanyUserRow]:
    """Return the users who have joined a company and have any of *roles*."""
    users = tx.table(CompanyTable).list_users(account_id)
    return [user for user in users if user.user_id is not None and user.roles & roles]


def save_user(
    tx: Transaction, context: NodeContext, access: CompanyAccess, entered: CompanyUserRow, *, can_wait: bool = False
) -> None:
    """Invite someone by email, or change the roles and limits of a user or invitation.

    Raises InvalidInputError, and EmailQuotaError unless the invitation's email *can_wait* for its quota.
    """
    account_id = access.company.account_id
    email = parse_email(entered.email, is_required=True).lower()
    if not entered.roles:
        raise InvalidInputError("Choose at least one role.")
    known = {user.email: user for user in tx.table(CompanyTable).list_users(account_id)}
    if len({email, *known}) > MAX_USERS:
        raise InvalidInputError("A company can have up to {limit} users.", limit=MAX_USERS)
    if CompanyRole.ADMINISTRATOR not in entered.roles:
        require_other_administrator(tx, account_id, email)
    user = replace(
        known.get(email) or CompanyUserRow(account_id, email, entered.roles, language=access.user.language),
        roles=entered.roles,
        invited_by=access.user.user_id,
        order_limit_minor=entered.order_limit_minor,
        monthly_limit_minor=entered.monthly_limit_minor,
    )
    tx.table(CompanyTable).save_user(user)
    if email in known:
        end_roles(tx, context, user, known[email].roles & ~user.roles)
    elif context.config.smtp_server:
        _send_invitation(tx, context, access, user, can_wait=can_wait)


def _send_invitation(
    tx: Transaction, context: NodeContext, access: CompanyAccess, invitee: CompanyUserRow, *, can_wait: bool
) -> None:
    """Email an invitation, within the limits on email to strangers. It has no secret: the invitee signs in."""
    purpose = EmailPurpose.INVITATION
    sender = email_quotas.hash_address(context, access.user.email)
    if can_wait or email_quotas.reserve(tx, context, purpose, invitee.email, sender):
        # The company's name is left out, because anyone can register one and would have it sent to strangers.
        text = Message(
            "{email} has invited you to their company account. Sign in with this address to accept:",
            email=access.user.email,
        )
        with i18n.use_locale(invitee.language):
            texts = Message("Invitation to a company account").translate(), text.translate()
        email = emails.QueuedEmail(invitee.email, invitee.language, *texts, COMPANY_PATH, purpose, sender)
        if not can_wait or tx.jobs.count(kind=emails.EMAIL_JOB, destination=purpose) < MAX_USERS:
            emails.queue_email(tx, context, email)


def accept_invitation(tx: Transaction, user_id: int, account_id: int) -> None:
    """Have a buyer join a company that has invited their address. Raises NotFoundError or InvalidInputError."""
    user = require_free_user(tx, user_id)
    for invitation in tx.table(CompanyTable).list_invitations(user.email):
        if invitation.account_id == account_id:
            return tx.table(CompanyTable).save_user(replace(invitation, user_id=user_id, language=i18n.get_locale()))
    raise NotFoundError("This invitation has been withdrawn.")


def require_other_administrator(tx: Transaction, account_id: int, email: str) -> None:
    """Raise InvalidInputError if the user with this address is the company's only administrator."""
    if [user.email for user in list_active_users(tx, account_id, CompanyRole.ADMINISTRATOR)] == [email]:
        raise InvalidInputError(
            "A company needs an administrator. Give that role to another user first, or close the company account."
        )


def end_roles(tx: Transaction, context: NodeContext, user: CompanyUserRow, lost: CompanyRole) -> None:
    """End what would outlast the roles that a user has just lost: requests, invitations and shared secrets.

    Sessions, order links and standing orders need nothing, since they check the user's roles whenever they are used.
    """
    account_id = user.account_id
    now_ms = context.env.now_ms()
    table = tx.table(CompanyTable)
    for purchase in table.list_purchases(account_id, PurchaseStatus.PENDING):
        if CompanyRole.REQUESTER in lost and purchase.requester == user.email:
            table.save_purchase(replace(purchase, status=PurchaseStatus.WITHDRAWN, decided_at_ms=now_ms))
    if CompanyRole.ADMINISTRATOR not in lost or user.user_id is None:
        return
    for invitee in table.list_users(account_id):
        if invitee.user_id is None and invitee.invited_by == user.user_id:
            table.delete_user(account_id, invitee.email)
    subject = Message("{email} is no longer an administrator", email=user.email)
    text = Message("Their open invitations were withdrawn. If they may have an export, replace the company's key:")
    notify_administrators(tx, context, account_id, subject, text)
    revoke_company_secrets.run_installed(tx, context, user)


@Hook
def revoke_company_secrets(tx: Transaction, context: NodeContext, user: CompanyUserRow) -> None:
    """Revoke the credentials that a company's former administrator may know."""
