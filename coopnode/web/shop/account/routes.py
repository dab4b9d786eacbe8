"""The routes of all account pages."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogCache
from coopnode.modules.companies.account_pages import order_pages as company_orders
from coopnode.modules.companies.account_pages import price_pages as company_prices
from coopnode.modules.companies.account_pages import settings_pages as company_settings
from coopnode.modules.companies.account_pages import supplier_pages
from coopnode.modules.punchout import account_pages as punchout_pages
from coopnode.modules.rfqs import account_pages as rfq_pages
from coopnode.modules.standing_orders import account_pages as standing_order_pages
from coopnode.node.runtime import NodeRuntime
from coopnode.web.shop.account import order_pages, saved_pages, settings_pages, sign_in_pages
from coopnode.web.shop.account.session import BuyerAuth


def create_routes(node: NodeRuntime, cache: CatalogCache) -> Iterator[web.RouteDef]:
    """Return the routes under `/account`."""
    auth = BuyerAuth(node, cache)
    yield from sign_in_pages.create_routes(auth)
    yield from order_pages.create_routes(auth)
    yield from standing_order_pages.create_routes(auth)
    yield from saved_pages.create_address_routes(auth)
    yield from saved_pages.create_list_routes(auth)
    yield from settings_pages.create_routes(auth)
    yield from company_orders.create_list_routes(auth)
    yield from company_orders.create_purchase_routes(auth)
    yield from company_orders.create_spend_routes(auth)
    yield from supplier_pages.create_routes(auth)
    yield from company_prices.create_routes(auth)
    yield from company_settings.create_registration_routes(auth)
    yield from company_settings.create_user_routes(auth)
    yield from saved_pages.create_address_routes(auth, for_company=True)
    yield from company_settings.create_cost_center_routes(auth)
    yield from company_settings.create_settings_routes(auth)
    yield from rfq_pages.create_routes(auth)
    yield from punchout_pages.create_routes(auth)
