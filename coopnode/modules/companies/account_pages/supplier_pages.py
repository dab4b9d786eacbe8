"""A company's trade accounts with its suppliers, and its contract prices."""

from __future__ import annotations

from collections.abc import Iterator
from urllib.parse import quote

from aiohttp import web

from coopnode.common.schemas import Json
from coopnode.common.text import split_entries
from coopnode.modules.companies import service, suppliers, users
from coopnode.modules.companies.account_pages.frame import CompanyPage
from coopnode.modules.companies.suppliers import SUPPLIERS_PATH
from coopnode.modules.companies.tables import CompanyRole, CompanyTable, PurchaseStatus
from coopnode.modules.companies.users import COMPANY_PATH, CompanyAccess
from coopnode.modules.trade_accounts import views
from coopnode.modules.trade_accounts.accounts import is_taken_elsewhere
from coopnode.modules.trade_accounts.price_lists import contracts, operations
from coopnode.modules.trade_accounts.tables import TradeAccountTable
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.headers import download_response
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.pages.session import BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments.status import OPEN_STATUSES, list_open_invoices
from coopnode.shop.site.admin.auth import Form
from coopnode.shop.site.flash import ACCOUNT_SAVED, flash
from coopnode.shop.site.redirects import see_other

_ROLES = CompanyRole.APPROVER | CompanyRole.ACCOUNTS_PAYABLE | CompanyRole.ADMINISTRATOR
_APPLIED = flash("applied", "Application sent.", for_buyers=True)
PRICES_PATH = f"{COMPANY_PATH}/prices"


def create_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the suppliers page."""
    context = auth.node.context

    def build(tx: Transaction, catalog: CatalogReader, access: CompanyAccess, _request: web.Request) -> Json:
        rows = tx.table(TradeAccountTable).list_by_customer(access.company.customer_id)
        accounts = views.build_account_list(tx, context, rows).accounts
        # If this node's member is the seller, the row has terms even though the account belongs to another site.
        elsewhere = {row.seller.hex() for row in rows if row.home != context.member_id}
        own = [view for view in accounts if view.seller not in elsewhere]
        taken = {row.seller.hex() for row in rows if is_taken_elsewhere(context, row)}
        return {
            "accounts": own,
            "invoice_orders": _find_invoice_orders(tx, context, access.company.account_id),
            "elsewhere": [
                (view.seller_name, view.candidate == context.member_id.hex(), view.seller in taken)
                for view in accounts
                if view not in own
            ],
            "candidates": {view.candidate: view.candidate_name for view in own if view.candidate},
            "sellers": views.list_other_sellers(
                context, catalog, [view for view in accounts if view.seller not in taken]
            ),
        }

    async def confirm_move(_request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Let the trade accounts follow to the member `site`."""
        await auth.node.run_action(
            lambda tx: suppliers.confirm_move(tx, context, session.user.user_id, form.get("site", ""))
        )
        return see_other(SUPPLIERS_PATH, done=ACCOUNT_SAVED)

    async def apply(_request: web.Request, session: BuyerSession, form: Form) -> web.Response:
        """Apply to the selected sellers."""
        arguments = session.user.user_id, split_entries(form.get("sellers", "")), form.get("text", "")
        await auth.node.run_action(lambda tx: suppliers.apply_to_sellers(tx, context, *arguments))
        return see_other(SUPPLIERS_PATH, done=_APPLIED)

    page = CompanyPage(auth, SUPPLIERS_PATH, "suppliers", build, _ROLES)
    yield page.route
    yield page.form_route("/move", confirm_move, fresh=True)
    yield page.form_route("", apply)


def _find_invoice_orders(tx: Transaction, context: NodeContext, account_id: int) -> dict[tuple[str, str], list[Json]]:
    """Return the orders on this site that each open invoice is for, by the seller's hex ID and the invoice number."""
    orders: dict[tuple[str, str], list[Json]] = {}
    for purchase in reversed(tx.table(CompanyTable).list_purchases(account_id, PurchaseStatus.ORDERED)):
        for row in tx.table(OrderTable).list_by_cart(purchase.cart_id):
            if row.payment_status not in OPEN_STATUSES or not (token := service.get_access_token(context, purchase)):
                continue
            for invoice, _open_minor in list_open_invoices(load_order(tx, row.thread_id)):
                order = {
                    "label": purchase.purchase_order_number or row.number,
                    "path": f"/order/{token}#{row.thread_id.hex()}",
                    "invoice_path": f"/order/{token}/{row.thread_id.hex()}/invoice/{quote(invoice.number, safe='')}",
                }
                orders.setdefault((row.member_id.hex(), invoice.number), []).append(order)
    return orders


def create_price_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the page on which a company's users see and download its contract price lists."""
    context = auth.node.context

    def build(tx: Transaction, _catalog: CatalogReader, access: CompanyAccess, _request: web.Request) -> Json:
        rows = contracts.list_customer_lists(tx, context.member_id, access.company.customer_id)
        return {"price_lists": operations.build_views(tx, context, rows, as_seller=False)}

    async def download(request: web.Request, session: BuyerSession) -> web.Response:
        seller = parse_member_id(request.query.get("seller", ""))
        name = request.query.get("name", "")

        def export(tx: Transaction) -> str:
            customer_id = users.require_access(tx, session.user.user_id).company.customer_id
            return operations.export_customer_list(tx, context, customer_id, seller, name).csv

        return download_response((await auth.node.read(export)).encode(), "price-list.csv", "text/csv")

    yield CompanyPage(auth, PRICES_PATH, "prices", build).route
    yield auth.page_route(f"{PRICES_PATH}.csv", download)
