"""The routes of all account pages."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.web.services.container import WebServices
from coopnode.web.shop.account import order_pages, saved_pages, settings_pages, sign_in_pages
from coopnode.web.shop.account.session import BuyerAuth


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes under `/account`."""
    node = services.node
    auth = BuyerAuth(node)
    yield from sign_in_pages.create_routes(auth)
    yield from order_pages.create_routes(auth)
    yield from saved_pages.create_address_routes(auth)
    yield from settings_pages.create_routes(auth)
