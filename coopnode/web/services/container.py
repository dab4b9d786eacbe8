"""The services that the pages, the API and the control socket share."""

from __future__ import annotations

from functools import cached_property

from aiohttp import web

from coopnode.catalog.queries import CatalogCache
from coopnode.common.lazy_imports import lazy_imports
from coopnode.node.runtime import NodeRuntime

with lazy_imports():
    from coopnode.modules.shopping import service as shopping_service
    from coopnode.web.services import checkout as checkout_service


class WebServices:
    """Creates each service on first use."""

    def __init__(self, node: NodeRuntime) -> None:
        self._node = node
        self.cache = CatalogCache()

    @cached_property
    def shopping(self) -> shopping_service.ShoppingService:
        """Matches shopping lists and plans trips."""
        return shopping_service.ShoppingService(self._node, self.cache)

    @cached_property
    def checkout(self) -> checkout_service.CheckoutService:
        """Prices carts and places guests' orders."""
        return checkout_service.CheckoutService(self._node, self.cache)

    async def close(self, app: web.Application) -> None:
        """Release what the services hold."""
        if "shopping" in vars(self):
            await self.shopping.close(app)
