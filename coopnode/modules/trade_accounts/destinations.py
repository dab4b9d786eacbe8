"""Customers' terms, prices and prepaid credit in the review after a recovery.

What a thief has signed comes back from the customers' nodes, and no public page would show it.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import partial

from coopnode.common.i18n import Message
from coopnode.common.money import format_amount, format_minor
from coopnode.modules.trade_accounts import balances, operations
from coopnode.modules.trade_accounts.price_lists import operations as price_lists
from coopnode.modules.trade_accounts.price_lists.rpc_schemas import RemovePriceList
from coopnode.modules.trade_accounts.price_lists.tables import PriceListTable
from coopnode.modules.trade_accounts.rpc_schemas import AddPrepaidCredit, SetCustomerTerms
from coopnode.modules.trade_accounts.tables import CreditEntryRow, TradeAccountRow, TradeAccountTable
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import TRADING_TERMS, Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.trade_accounts import AccountStatus


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield this member's approved accounts, their customers' latest top-ups and their price lists."""
    if shop.keys is None:
        return
    own_id = shop.keys.identity.member_id
    accounts = tx.table(TradeAccountTable).list_by_seller(own_id)
    names = {account.customer_id: account.name for account in accounts}
    for account in accounts:
        name = account.name or destinations.describe_member(tx, account.customer_id)
        if account.status == AccountStatus.APPROVED:
            yield _describe_terms(account, name)
        if (top_up := _find_latest_top_up(tx, account)) is not None:
            amount = format_minor(top_up.amount_minor, top_up.currency)
            prepaid = format_minor(tx.table(TradeAccountTable).get_prepaid_minor(account.customer_id), account.currency)
            yield Destination(
                balances.get_prepaid_key(tx, account.customer_id),
                Message("Latest top-up of {name}, whose credit is {amount}", name=name, amount=prepaid),
                f"{amount} {top_up.reference}".rstrip(),
                partial(_undo_top_up, top_up),
                partial(_resume, account),
            )
    for row in tx.table(PriceListTable).list_by_seller(own_id):
        customers = sorted(tx.table(PriceListTable).list_customers(row.list_id))
        yield Destination(
            DestinationKey(TRADING_TERMS, f"price list {row.name} {row.version} {b''.join(customers).hex()}"),
            Message("Price list {name}", name=row.name),
            ", ".join(names.get(customer) or destinations.describe_member(tx, customer) for customer in customers),
            partial(_remove_price_list, row.name),
        )


def _describe_terms(account: TradeAccountRow, name: str) -> Destination:
    limit = format_minor(account.credit_limit_minor, account.currency)
    return Destination(
        DestinationKey(TRADING_TERMS, f"account {account.customer_id.hex()} {account.terms_revision}"),
        Message("Trade account of {name}, with {days} days to pay", name=name, days=account.payment_days),
        ", ".join(filter(None, (limit, account.price_list, account.exemption_reason))),
        partial(_suspend, account),
    )


def _find_latest_top_up(tx: Transaction, account: TradeAccountRow) -> CreditEntryRow | None:
    """Return the latest top-up that is neither undone nor repaid, if the account can still use it."""
    if account.status not in (AccountStatus.APPROVED, AccountStatus.SUSPENDED):
        return None
    taken_back = []
    for entry in reversed(tx.table(TradeAccountTable).list_credits(account.customer_id)):
        if entry.amount_minor < 0:
            taken_back.append(-entry.amount_minor)
        elif entry.amount_minor in taken_back:
            taken_back.remove(entry.amount_minor)
        else:
            return entry
    return None


def _suspend(account: TradeAccountRow, tx: Transaction, context: NodeContext) -> None:
    terms = SetCustomerTerms(
        account.customer_id.hex(), AccountStatus.SUSPENDED, "0", exemption_reason="", price_list=""
    )
    operations.set_terms(tx, context, terms)


def _undo_top_up(top_up: CreditEntryRow, tx: Transaction, context: NodeContext) -> None:
    amount = format_amount(top_up.amount_minor, top_up.currency)
    operations.add_credit(tx, context, AddPrepaidCredit(top_up.customer_id.hex(), amount, is_reversal=True))


def _resume(account: TradeAccountRow, tx: Transaction, context: NodeContext) -> None:
    if current := tx.table(TradeAccountTable).get(account.seller, account.customer_id):
        balances.review_account(MessageBox(tx, context), current)


def _remove_price_list(name: str, tx: Transaction, context: NodeContext) -> None:
    price_lists.remove_list(tx, context, RemovePriceList(name))
