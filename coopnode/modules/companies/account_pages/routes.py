"""The routes of a company's pages."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.modules.companies import users
from coopnode.modules.companies.account_pages import frame, order_pages, settings_pages, supplier_pages
from coopnode.modules.companies.tables import CompanyRole
from coopnode.modules.companies.users import COMPANY_PATH
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.pages.saved_pages import AddressBook, create_address_routes
from coopnode.shop.buyers.pages.session import BuyerAuth
from coopnode.shop.buyers.sign_in import BuyerSession


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes under `/account/company`."""
    auth = BuyerAuth(services.node)
    yield from order_pages.create_list_routes(auth)
    yield from order_pages.create_purchase_routes(auth)
    yield from order_pages.create_spend_routes(auth)
    yield from supplier_pages.create_routes(auth)
    yield from supplier_pages.create_price_routes(auth)
    yield from settings_pages.create_registration_routes(auth)
    yield from settings_pages.create_user_routes(auth)
    yield from settings_pages.create_cost_center_routes(auth)
    yield from settings_pages.create_settings_routes(auth)
    yield from create_address_routes(auth, f"{COMPANY_PATH}/sites", "company/sites", _open_sites)


def _open_sites(tx: Transaction, session: BuyerSession) -> AddressBook:
    access = users.require_access(tx, session.user.user_id, CompanyRole.ADMINISTRATOR)
    return AddressBook(access.company.account_id, access.company.name, frame.get_layout_values(access))
