"""The page on which a company's users see and download its contract price lists."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.accounts.buyers.sign_in import BuyerSession
from coopnode.catalog.queries import CatalogReader
from coopnode.common.schemas import Json
from coopnode.core.rpc import parse_member_id
from coopnode.modules.companies import users
from coopnode.modules.companies.account_pages.frame import CompanyPage
from coopnode.modules.companies.users import COMPANY_PATH, CompanyAccess
from coopnode.modules.trade_accounts.price_lists import contracts, operations
from coopnode.storage import Transaction
from coopnode.web.rendering.headers import download_response
from coopnode.web.shop.account.session import BuyerAuth

PRICES_PATH = f"{COMPANY_PATH}/prices"


def create_price_routes(auth: BuyerAuth) -> Iterator[web.RouteDef]:
    """Return the routes of the contract prices page."""
    context = auth.node.context

    def build(tx: Transaction, _catalog: CatalogReader, access: CompanyAccess, _request: web.Request) -> Json:
        rows = contracts.list_customer_lists(tx, context.member_id, access.company.customer_id)
        return {"price_lists": operations.build_views(tx, context, rows, as_seller=False)}

    async def download(request: web.Request, session: BuyerSession) -> web.Response:
        seller, name = parse_member_id(request.query.get("seller", "")), request.query.get("name", "")

        def export(tx: Transaction) -> str:
            customer_id = users.require_access(tx, session.user.user_id).company.customer_id
            return operations.export_customer_list(tx, context, customer_id, seller, name).csv

        return download_response((await auth.node.read(export)).encode(), "price-list.csv", "text/csv")

    yield CompanyPage(auth, PRICES_PATH, "prices", build).route
    yield auth.page_route(f"{PRICES_PATH}.csv", download)
