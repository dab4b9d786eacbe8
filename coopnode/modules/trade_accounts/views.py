"""Views of trade accounts for sellers and customers."""

from __future__ import annotations

import json
from collections.abc import Iterable

from msgspec.structs import asdict

from coopnode.common.email_addresses import normalize_email
from coopnode.common.inputs import format_period
from coopnode.common.schemas import Json
from coopnode.modules.trade_accounts import accounts, balances
from coopnode.modules.trade_accounts.rpc_schemas import (
    AccountOrder,
    CreditEntry,
    CustomerView,
    ExemptionView,
    OpenInvoice,
    TradeAccountList,
    TradeAccountView,
    TradeTerms,
)
from coopnode.modules.trade_accounts.tables import TradeAccountRow, TradeAccountTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.bodies import select_fields
from coopnode.protocol.orders.trade_accounts import AccountStatus
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.orders.tables.orders import OrderTable


def build_account_list(tx: Transaction, context: NodeContext, rows: Iterable[TradeAccountRow]) -> TradeAccountList:
    """Return the views of accounts, applications first."""
    catalog = CatalogReader(tx, context)
    views = [build_account_view(catalog, row, context.env.now_ms()) for row in rows]
    views.sort(
        key=lambda view: (view.status != AccountStatus.PENDING, view.name.casefold(), view.seller_name.casefold())
    )
    return TradeAccountList(views)


def build_account_view(catalog: CatalogReader, account: TradeAccountRow, now_ms: int) -> TradeAccountView:
    """Return an account with the balances of the seller's latest statement."""
    has_terms = account.status in (AccountStatus.APPROVED, AccountStatus.SUSPENDED)
    return TradeAccountView(
        customer=account.customer_id.hex(),
        name=get_customer_name(catalog, account),
        seller=account.seller.hex(),
        seller_name=catalog.get_member_name(account.seller),
        home_name=catalog.get_member_name(account.home) if account.is_company and account.home else "",
        is_company=account.is_company,
        candidate=account.candidate.hex(),
        candidate_name=catalog.get_member_name(account.candidate) if account.candidate else "",
        status=account.status,
        note="" if account.status == AccountStatus.PENDING else account.note,
        updated_at_ms=account.updated_at_ms,
        terms=_build_terms(account, now_ms) if has_terms else None,
    )


def count_tasks(tx: Transaction, context: NodeContext) -> tuple[int, int]:
    """Return how many applications await this member's decision, and how many customers have overdue invoices."""
    rows = tx.table(TradeAccountTable).list_by_seller(context.member_id)
    now_ms = context.env.now_ms()
    return (
        sum(row.status == AccountStatus.PENDING for row in rows),
        sum(_sum_overdue_minor(json.loads(row.statement), now_ms) > 0 for row in rows),
    )


def list_other_sellers(
    context: NodeContext, catalog: CatalogReader, accounts: Iterable[TradeAccountView]
) -> dict[str, str]:
    """Return the names, by hex ID, of the sellers to which a customer with these accounts can still apply."""
    known = {view.seller for view in accounts if view.status != AccountStatus.DECLINED}
    state = context.require_state()
    names = {
        seller.hex(): catalog.get_member_name(seller) for seller in catalog.list_member_ids() if state.can_sell(seller)
    }
    return {
        seller: names[seller] for seller in sorted(names.keys() - known, key=lambda seller: names[seller].casefold())
    }


def get_customer_name(catalog: CatalogReader, account: TradeAccountRow) -> str:
    """Return a company's name as it has stated it, or a member's name in the co-op."""
    if account.is_company:
        return account.name or account.customer_id.hex()[:8]
    return catalog.get_member_name(account.customer_id)


def _find_similar_customer(tx: Transaction, applicant: TradeAccountRow) -> str:
    """Return the hex ID of an approved account with an applicant's name or email address, or ""."""

    def list_keys(account: TradeAccountRow) -> set[str]:
        return {account.name.casefold(), normalize_email(str(accounts.load_details(account).get("email", "")))} - {""}

    if applicant.status != AccountStatus.PENDING:
        return ""
    keys = list_keys(applicant)
    rows = tx.table(TradeAccountTable).list_by_seller(applicant.seller)
    similar = (row for row in rows if row.status == AccountStatus.APPROVED and keys & list_keys(row))
    return next((row.customer_id.hex() for row in similar), "")


def build_customer_view(tx: Transaction, context: NodeContext, account: TradeAccountRow) -> CustomerView:
    """Return one of this member's customers in full."""
    details = accounts.load_details(account)
    orders = []
    address = select_fields(details.get("billing_address", {}), *PostalAddress.__struct_fields__)
    for row in tx.table(TradeAccountTable).list_unfinished_orders(account.customer_id):
        if (order := tx.table(OrderTable).get(row.thread_id, OrderSide.SELLER.value)) is not None:
            balance = PriceSchema.from_minor(row.balance_minor, order.currency)
            flags = bool(row.is_held), row.uninvoiced_since_ms is not None
            orders.append(AccountOrder(row.thread_id.hex(), order.number, balance, *flags))
    is_editable = account.is_opened_by_seller or account.takes_staff_orders
    return CustomerView(
        **asdict(build_account_view(CatalogReader(tx, context), account, context.env.now_ms())),
        email=normalize_email(str(details.get("email", ""))),
        **{name: details.get(name, "") for name in ("phone", "vat_id")},
        address=PostalAddress(**address) if address else None,
        application_text=details.get("text", ""),
        editable_details=accounts.load_customer_details(account) if is_editable else None,
        is_opened_by_seller=account.is_opened_by_seller,
        similar_customer=_find_similar_customer(tx, account),
        orders=orders,
        exemptions=[
            ExemptionView(
                exemption.place,
                exemption.tax,
                exemption.certificate,
                last_day=format_period(0, exemption.until_ms, context.config.zone)[1],
                is_expired=exemption.until_ms <= context.env.now_ms(),
            )
            for exemption in accounts.load_exemptions(tx, account)
        ],
        credits=[
            CreditEntry(entry.at_ms, PriceSchema.from_minor(entry.amount_minor, entry.currency), entry.reference)
            for entry in tx.table(TradeAccountTable).list_credits(account.customer_id)
        ],
    )


def _build_terms(account: TradeAccountRow, now_ms: int) -> TradeTerms:
    def to_price(amount_minor: int) -> PriceSchema:
        return PriceSchema.from_minor(amount_minor, account.currency)

    statement = json.loads(account.statement)
    rows = statement.get("invoices", ())
    return TradeTerms(
        credit_limit=to_price(account.credit_limit_minor),
        payment_days=account.payment_days,
        monthly_invoice=bool(account.monthly_invoice),
        exemption_reason=account.exemption_reason,
        vat_id_verified=bool(account.vat_id_verified),
        price_list=account.price_list,
        balance=to_price(statement.get("balance_minor", 0)),
        overdue=to_price(_sum_overdue_minor(statement, now_ms)),
        prepaid=to_price(statement.get("prepaid_minor", 0)),
        available=to_price(balances.compute_available_minor(account, statement)),
        invoices=[OpenInvoice(number, due_ms, to_price(minor), due_ms < now_ms) for number, due_ms, minor in rows],
    )


def _sum_overdue_minor(statement: Json, now_ms: int) -> int:
    return sum(amount_minor for _, due_ms, amount_minor in statement.get("invoices", ()) if due_ms < now_ms)
