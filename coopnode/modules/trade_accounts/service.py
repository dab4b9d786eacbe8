"""Trade accounts and price lists as the shop's pricing, payment and accounting see them."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Mapping

from coopnode.common.errors import InvalidInputError
from coopnode.common.money import format_amount
from coopnode.modules.trade_accounts import accounts, balances, views
from coopnode.modules.trade_accounts.price_lists.contracts import PriceListContract, list_customer_lists
from coopnode.modules.trade_accounts.rpc_schemas import AddPrepaidCredit
from coopnode.modules.trade_accounts.tables import TradeAccountTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.p2p.messaging.send_receive import MessageBox, load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.trade_accounts import AccountStatus
from coopnode.shop.orders import customer_accounts, loading
from coopnode.shop.orders.customer_accounts import (
    CompanyCustomer,
    CustomerAccounts,
    CustomerContract,
    CustomerTerms,
    PrepaidEntry,
)


@customer_accounts.open_customer_accounts.implement
def open_customer_accounts(tx: Transaction) -> CustomerAccounts:
    """Return this node's trade accounts."""
    return _TradeAccounts(tx)


class _TradeAccounts(CustomerAccounts):
    def __init__(self, tx: Transaction) -> None:
        self._tx = tx
        self._table = tx.table(TradeAccountTable)

    def find_terms(self, seller: bytes, customer_id: bytes) -> CustomerTerms | None:
        account = self._table.get(seller, customer_id)
        if account is None or account.status not in (AccountStatus.APPROVED, AccountStatus.SUSPENDED):
            return None
        return CustomerTerms(
            is_approved=account.status == AccountStatus.APPROVED,
            home=account.home,
            currency=account.currency,
            has_credit=bool(account.credit_limit_minor or json.loads(account.statement).get("prepaid_minor")),
            payment_days=account.payment_days,
            is_invoiced_monthly=bool(account.monthly_invoice),
            exemption_reason=account.exemption_reason,
            exemptions=accounts.load_exemptions(self._tx, account),
            verified_vat_id=accounts.load_details(account).get("vat_id") if account.vat_id_verified else None,
        )

    def list_companies(self, context: NodeContext) -> list[CompanyCustomer]:
        rows = (row for row in self._table.list_by_seller(context.member_id) if row.takes_staff_orders)
        return [CompanyCustomer(row.customer_id, accounts.load_customer_details(row)) for row in rows]

    def find_company(self, context: NodeContext, name: str) -> CompanyCustomer:
        from coopnode.modules.trade_accounts import operations

        account = operations.find_customer(self._tx, context, name)
        if not account.takes_staff_orders:
            raise InvalidInputError(
                "Choose a company whose account you have approved. Members order on their own site."
            )
        return CompanyCustomer(account.customer_id, accounts.load_customer_details(account))

    def list_contracts(
        self, context: NodeContext, customer_id: bytes, site: bytes = b""
    ) -> Mapping[bytes, CustomerContract]:
        lists = defaultdict(list)
        now_ms = context.env.now_ms()
        for row in list_customer_lists(self._tx, context.member_id, customer_id, site):
            lists[row.seller].append(row)
        return {seller: PriceListContract(self._tx, rows, customer_id, now_ms) for seller, rows in lists.items()}

    def grant_credit(self, mailbox: MessageBox, thread_id: bytes, order: OrderState) -> bool:
        return balances.grant_credit(mailbox.tx, mailbox.context, thread_id, order)

    def has_credit(self, context: NodeContext, order: OrderState) -> bool:
        customer_id = loading.get_customer_id(context, order)
        return customer_id is not None and balances.has_credit(self._tx, context, customer_id, order)

    def get_excess_debt_minor(self, context: NodeContext, order: OrderState) -> int:
        return balances.get_excess_debt_minor(self._tx, context, order)

    def issue_monthly_invoice(self, mailbox: MessageBox, thread_id: bytes) -> None:
        from coopnode.modules.trade_accounts import monthly_invoices

        if row := self._table.get_order(thread_id):
            monthly_invoices.issue_invoices(
                mailbox, row.customer_id, monthly_invoices.get_month_start_ms(mailbox.context)
            )

    def is_credit_granted(self, thread_id: bytes) -> bool:
        row = self._table.get_order(thread_id)
        return row is not None and not row.is_held

    def list_names(self, seller: bytes) -> dict[bytes, str]:
        return {row.customer_id: row.name for row in self._table.list_by_seller(seller)}

    def list_prepaid_entries(self, context: NodeContext, catalog: CatalogReader) -> list[PrepaidEntry]:
        entries = []
        for row in self._table.list_credits():
            account = self._table.get(context.member_id, row.customer_id)
            name = row.customer_id.hex()[:8] if account is None else views.get_customer_name(catalog, account)
            message = load_thread(self._tx, row.thread_id).first_message
            recorded_ms = max(row.at_ms, message.sent_at_ms if message else 0)
            method = message.body.get("method", "") if message else ""
            entries.append(
                PrepaidEntry(
                    row.at_ms, name, row.amount_minor, row.currency, row.reference, row.customer_id, recorded_ms, method
                )
            )
        return entries

    def list_approved_names(self, context: NodeContext) -> list[str]:
        catalog = CatalogReader(self._tx, context)
        rows = self._table.list_by_seller(context.member_id)
        return [views.get_customer_name(catalog, row) for row in rows if row.status == AccountStatus.APPROVED]

    def set_prepaid(
        self, context: NodeContext, customer: str, reference: str, minor: int, currency: str, *, day: str
    ) -> bytes:
        from coopnode.modules.trade_accounts import operations

        account = operations.find_customer(self._tx, context, customer)
        earlier = [row for row in self._table.list_credits() if row.reference.split("/")[0] == reference]
        if account.currency != currency:
            raise InvalidInputError("This customer has no account in {currency}.", currency=currency)
        if minor and sum(row.amount_minor for row in earlier if row.customer_id != account.customer_id):
            raise InvalidInputError("This transaction is already another customer's prepaid credit.")
        if change := minor - sum(row.amount_minor for row in earlier if row.customer_id == account.customer_id):
            reference += f"/{len(earlier)}" if earlier else ""
            amount = format_amount(abs(change), currency)
            request = AddPrepaidCredit(
                account.customer_id.hex(),
                amount,
                reference=reference,
                date=day,
                method="transfer",
                is_reversal=change < 0,
            )
            operations.add_credit(self._tx, context, request)
        return account.customer_id

    def list_collective_orders(self, reference: str) -> list[bytes]:
        return self._table.list_collective_orders(reference)
