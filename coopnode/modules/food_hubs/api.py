"""The catalog of this node's member. OFN sends its user's bearer token, which is never read."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

from aiohttp import ETag, web

from coopnode.common.errors import NodeError
from coopnode.node.catalog.visibility import CatalogVisibility, load_visibility
from coopnode.node.server.api.catalog import get_site_url
from coopnode.node.server.api.endpoints import JSON, JSON_LD
from coopnode.node.server.middleware import responses
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.shop.imports.exporters.models import ExportSeller, has_unit_price
from coopnode.shop.imports.exporters.operations import InventorySnapshot
from coopnode.shop.imports.formats.exporters import dfc
from coopnode.shop.imports.models import ImportedListing
from coopnode.shop.site.redirects import see_other


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the DFC routes."""
    node = services.node
    building = asyncio.Lock()
    bodies: dict[str, tuple[bytes, bytes]] = {}  # the latest catalog by its ETag, plain and compressed

    def build_catalog(tx: Transaction) -> str:
        context = node.context
        currency = node.context.config.currency
        head = context.publisher.get_own_head(tx)
        visibility = load_visibility(tx, context)
        # OFN resets the stock of every absent product.
        if head is None or context.publisher.phase in (PublisherPhase.MERGING, PublisherPhase.HALTED):
            raise NodeError("The catalog may be incomplete right now. Try again later.", status=503, code="busy")
        seller = ExportSeller(context.config.name, context.member_id.hex(), get_site_url(node), 0)
        version = head.head_id, visibility.tag, visibility.shows_member(context.member_id), seller, currency
        etag = responses.compute_etag(repr(version).encode())
        if etag not in bodies:
            snapshot = InventorySnapshot(tx, context, is_published=True, adds_default_tax=True)
            listings = _select_listings(snapshot, visibility, seller, currency)
            body = "".join(dfc.write_catalog(listings, seller)).encode()
            bodies.clear()
            bodies[etag] = body, responses.gzip_body(body)
        return etag

    async def get_catalog(request: web.Request) -> web.Response:
        """Return all products of this node's member as DFC 1.16, or 503 if some may be missing."""
        if request.match_info["member"] != node.context.member_id.hex():
            raise web.HTTPNotFound
        is_compressed = responses.accepts_gzip(request)
        async with building:
            etag = await node.read(build_catalog)
            response = web.Response(
                body=bodies[etag][is_compressed],
                content_type=JSON_LD if responses.accepts_type(request, JSON_LD) else JSON,
                headers={"Cache-Control": "no-cache", "Vary": "Accept, Accept-Encoding"},
            )
        response.etag = ETag(etag, is_weak=True)
        if is_compressed:
            response.headers["Content-Encoding"] = "gzip"
        return responses.not_modified_response(response.headers) if responses.matches_etag(request, etag) else response

    async def get_product(request: web.Request) -> web.Response:
        """Redirect a product's ID to the catalog that describes it."""
        return see_other(dfc.CATALOG_PATH.format(member=request.match_info["member"]))

    async def refuse_order(_request: web.Request) -> web.Response:
        """Answer 501, upon which Open Food Network tells the hub to order by hand."""
        url = f"{get_site_url(node)}/quick-order"
        raise NodeError("This site takes no DFC orders. Order at {url}.", url=url, status=501, code="not_implemented")

    yield web.get(dfc.CATALOG_PATH, get_catalog)
    yield web.get(dfc.CATALOG_PATH + "/{product}", get_product)
    for route in (web.get, web.post):
        yield route(dfc.CATALOG_PATH.replace("SuppliedProducts", "Orders"), refuse_order)


def _select_listings(
    snapshot: InventorySnapshot, visibility: CatalogVisibility, seller: ExportSeller, currency: str
) -> Iterator[ImportedListing]:
    """Yield what buyers see and has an exact unit price in *currency*. OFN would sell the rest at wrong prices."""
    for row in snapshot:
        listing = row.listing
        is_priced = "price_minor" in listing and listing["currency"] == currency and has_unit_price(listing)
        if is_priced and visibility.shows_listing(bytes.fromhex(seller.member), row.sku, listing):
            urls = [f"{seller.url}/images/{digest.hex()}" for digest in listing.get("images", ())]
            urls += listing.get("image_urls", ())
            yield ImportedListing(row.sku, listing | {"image_urls": urls[:1]}, row.stock)  # OFN takes one
