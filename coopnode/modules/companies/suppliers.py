"""A company's trade accounts with its suppliers: applying, and taking them along to another home node."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from functools import partial

import msgspec

from coopnode.common import i18n
from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message
from coopnode.modules.companies import registration, users
from coopnode.modules.companies.company_keys import load_credentials
from coopnode.modules.companies.notifications import notify_administrators
from coopnode.modules.companies.tables import CompanyRole, CompanyRow, CompanyTable
from coopnode.modules.trade_accounts import accounts, local_companies, operations
from coopnode.modules.trade_accounts.local_companies import LocalCompany
from coopnode.modules.trade_accounts.tables import TradeAccountRow, TradeAccountTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.trade_accounts import AccountStatus, TradeMessageType
from coopnode.shop.buyers.guests import emails

SUPPLIERS_PATH = f"{users.COMPANY_PATH}/suppliers"
_LINK_TEXT = Message("See your suppliers, terms and balances:")


class _LocalCompany:
    def __init__(self, mailbox: MessageBox, company: CompanyRow) -> None:
        self._mailbox = mailbox
        self._company = company
        self.transfer_key = company.transfer_key
        self._notify_administrators = partial(notify_administrators, mailbox.tx, mailbox.context, company.account_id)

    def announce_key(self, seller: bytes) -> None:
        accounts.announce_move(self._mailbox, seller, load_credentials(self._mailbox.context, self._company))

    def report_import(self, site_name: str) -> None:
        text = Message(
            "An export of your company account was imported on the site of {name}. If you did not intend to move "
            "there, replace the company's key:",
            name=site_name,
        )
        subject = Message("Your company account was imported on another site")
        self._notify_administrators(subject, text)

    def report_move(self, subject: Message) -> None:
        self._notify_administrators(subject, _LINK_TEXT, SUPPLIERS_PATH)

    def report_terms(self, subject: Message) -> None:
        tx = self._mailbox.tx
        roles = CompanyRole.ADMINISTRATOR | CompanyRole.ACCOUNTS_PAYABLE
        for user in users.list_active_users(tx, self._company.account_id, roles):
            with i18n.use_locale(user.language):
                texts = subject.translate(), f"{subject.translate()} {_LINK_TEXT.translate()}"
            email = emails.QueuedEmail(user.email, user.language, *texts, SUPPLIERS_PATH)
            emails.queue_email(tx, self._mailbox.context, email)


@local_companies.find_company.implement
def find_company(tx: Transaction, mailbox: MessageBox, customer_id: bytes) -> LocalCompany | None:
    """Return a company as its trade accounts see it, or None if it is not on this node."""
    company = tx.table(CompanyTable).find(customer_id)
    return None if company is None else _LocalCompany(mailbox, company)


def apply_to_sellers(
    tx: Transaction, context: NodeContext, user_id: int, sellers: Sequence[str], text: str = ""
) -> None:
    """Apply for trade accounts with the billing data of an administrator's company. Raises NodeError."""
    access = users.require_access(tx, user_id, CompanyRole.ADMINISTRATOR)
    mailbox = MessageBox(tx, context)
    company = access.company
    details = {
        "name": company.name,
        "billing_address": msgspec.to_builtins(registration.get_details(company).address),
        "email": company.email or access.user.email,
        **{name: value for name in ("phone", "vat_id", "peppol") if (value := getattr(company, name))},
    }
    operations.apply_to_sellers(mailbox, sellers, details, text, load_credentials(context, company))


def list_supplier_ids(tx: Transaction, company: CompanyRow) -> list[bytes]:
    """Return the sellers with whom a company has an account or an open application."""
    rows = tx.table(TradeAccountTable).list_by_customer(company.customer_id)
    return [row.seller for row in rows if row.status != AccountStatus.DECLINED]


def announce_home(mailbox: MessageBox, company: CompanyRow, sellers: Iterable[bytes]) -> None:
    """Tell those of *sellers* who are members, and the suppliers known here, that the company is on this node."""
    state = mailbox.context.require_state()
    credentials = load_credentials(mailbox.context, company)
    for seller in dict.fromkeys([*sellers, *list_supplier_ids(mailbox.tx, company)]):
        if state.is_member(seller):
            accounts.announce_move(mailbox, seller, credentials)


def confirm_move(tx: Transaction, context: NodeContext, user_id: int, site: str) -> None:
    """As an administrator, let the trade accounts follow to the member whose hex ID is *site*. Raises NodeError."""
    company = users.require_access(tx, user_id, CompanyRole.ADMINISTRATOR).company
    mailbox = MessageBox(tx, context)
    rows = [row for row in _list_own_accounts(tx, context, company) if site and row.candidate.hex() == site]
    if not rows:
        raise InvalidInputError("There is no open request to move to this site. Nothing was changed.")
    for row in rows:
        accounts.send_instruction(mailbox, row, TradeMessageType.CONFIRM, candidate=row.candidate)


def _list_own_accounts(tx: Transaction, context: NodeContext, company: CompanyRow) -> list[TradeAccountRow]:
    """Return the accounts with current members for which this node is the company's home."""
    state = context.require_state()
    rows = tx.table(TradeAccountTable).list_by_customer(company.customer_id)
    return [row for row in rows if row.home == context.member_id and state.is_member(row.seller)]


def close_accounts(mailbox: MessageBox, company: CompanyRow) -> None:
    """Give up a company's accounts, so that an old export cannot revive them here, and erase its copies of them.

    The account with this node's member is that seller's record, and stays. Raises NodeError.
    """
    tx = mailbox.tx
    for row in _list_own_accounts(tx, mailbox.context, company) if mailbox.context.is_member else ():
        accounts.send_instruction(mailbox, row, TradeMessageType.CLOSE)
    for row in tx.table(TradeAccountTable).list_by_customer(company.customer_id):
        if row.seller != mailbox.context.member_id:
            accounts.erase_account(tx, row)
