"""A company's trade accounts with its suppliers: applying, and taking them along to another home node."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from coopnode.common.errors import InvalidInputError
from coopnode.core.context import NodeContext
from coopnode.modules.companies import registration, users
from coopnode.modules.companies.tables import CompanyRole, CompanyRow
from coopnode.modules.trade_accounts import accounts, operations
from coopnode.modules.trade_accounts.accounts import load_credentials
from coopnode.modules.trade_accounts.tables import TradeAccountRow, TradeAccountTable
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.trade_accounts import AccountStatus, TradeMessageType
from coopnode.storage import Transaction


def apply_to_sellers(
    tx: Transaction, context: NodeContext, user_id: int, sellers: Sequence[str], text: str = ""
) -> None:
    """Apply for trade accounts with the billing data of an administrator's company. Raises NodeError."""
    access, mailbox = users.require_access(tx, user_id, CompanyRole.ADMINISTRATOR), MessageBox(tx, context)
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
    roster, credentials = mailbox.context.require_membership().roster, load_credentials(mailbox.context, company)
    for seller in dict.fromkeys([*sellers, *list_supplier_ids(mailbox.tx, company)]):
        if roster.is_member(seller):
            accounts.announce_move(mailbox, seller, credentials)


def confirm_move(tx: Transaction, context: NodeContext, user_id: int, site: str) -> None:
    """As an administrator, let the trade accounts follow to the member whose hex ID is *site*. Raises NodeError."""
    company, mailbox = users.require_access(tx, user_id, CompanyRole.ADMINISTRATOR).company, MessageBox(tx, context)
    rows = [row for row in _list_own_accounts(mailbox, company) if site and row.candidate.hex() == site]
    if not rows:
        raise InvalidInputError("There is no open request to move to this site. Nothing was changed.")
    for row in rows:
        accounts.send_instruction(mailbox, row, TradeMessageType.CONFIRM, candidate=row.candidate)


def _list_own_accounts(mailbox: MessageBox, company: CompanyRow) -> list[TradeAccountRow]:
    """Return the accounts with current members for which this node is the company's home."""
    roster = mailbox.context.require_membership().roster
    rows = mailbox.tx.table(TradeAccountTable).list_by_customer(company.customer_id)
    return [row for row in rows if row.home == mailbox.context.member_id and roster.is_member(row.seller)]


def close_accounts(mailbox: MessageBox, company: CompanyRow) -> None:
    """Give up a company's accounts, so that an old export cannot revive them here, and erase its copies of them.

    The account with this node's member is that seller's record, and stays. Raises NodeError.
    """
    tx = mailbox.tx
    for row in _list_own_accounts(mailbox, company) if mailbox.context.is_member else ():
        accounts.send_instruction(mailbox, row, TradeMessageType.CLOSE)
    for row in tx.table(TradeAccountTable).list_by_customer(company.customer_id):
        if row.seller != mailbox.context.member_id:
            accounts.erase_account(tx, row)
