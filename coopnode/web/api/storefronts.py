"""Public read-only storefront API. Every node serves every member's storefronts.

As on the web pages, items that a storefront is not allowed to show are omitted.
"""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.catalog.queries import CatalogCache, CatalogReader
from coopnode.common.schemas import Json
from coopnode.core.rpc import parse_member_id
from coopnode.node.runtime import NodeRuntime
from coopnode.sales.storefronts import views as storefront_views
from coopnode.storage import Transaction
from coopnode.web.api import endpoints
from coopnode.web.api.catalog import require_coop, respond_from_snapshot
from coopnode.web.api.routing import bind_operation

_STOREFRONT_FIELDS = ("packs", "words", "commission_bp")
"""Fields that a storefront adds to a listing."""


def create_routes(node: NodeRuntime, cache: CatalogCache) -> Iterator[web.RouteDef]:
    """Return the storefront API routes."""

    async def list_storefronts(request: web.Request) -> web.Response:
        """Return a member's storefronts."""
        require_coop(node)
        member_id = parse_member_id(request.match_info["member"])

        def build(tx: Transaction, _: CatalogReader) -> Json:
            return {
                "storefronts": list(
                    map(_format_storefront, storefront_views.list_storefronts(tx, node.context, member_id))
                )
            }

        return await respond_from_snapshot(node, cache, request, build)

    async def get_storefront(request: web.Request) -> web.Response:
        """Return a storefront with its sections and items."""
        require_coop(node)
        member_id, key = parse_member_id(request.match_info["member"]), request.match_info["front"]

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            storefront = storefront_views.get_storefront(tx, node.context, member_id, key)
            sections = storefront_views.load_sections(tx, node.context, member_id, key)
            visible = storefront_views.serialize_sections(tx, node.context, catalog, member_id, sections)
            return {**_format_storefront(storefront), "sections": list(map(_format_section, visible))}

        return await respond_from_snapshot(node, cache, request, build)

    yield from bind_operation(endpoints.STOREFRONTS, list_storefronts)
    yield from bind_operation(endpoints.STOREFRONT, get_storefront)


def _format_storefront(storefront: Json) -> Json:
    return storefront | ({"color": f"{storefront['color']:06x}"} if "color" in storefront else {})


def _format_section(section: Json) -> Json:
    items = [
        {
            "listing": {name: value for name, value in item.items() if name not in _STOREFRONT_FIELDS},
            "packs": item["packs"],
            "words": item["words"],
        }
        for item in section["articles"]
    ]
    return {name: section[name] for name in ("key", "name", "text", "together", "goes", "of")} | {"articles": items}
