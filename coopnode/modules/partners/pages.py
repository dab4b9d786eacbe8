"""The page with partners' results, and their images."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import suppress

from aiohttp import web

from coopnode.common.errors import NotFoundError
from coopnode.common.image_processing import CARD_SIZE_PX
from coopnode.common.schemas import MAX_QUERY_CHARS, Json
from coopnode.modules.partners.client import PartnerOffer
from coopnode.modules.partners.rpc_schemas import PartnerView
from coopnode.modules.partners.service import (
    DEADLINE_S,
    MAX_RESULTS,
    RESULTS_PER_LINE,
    PartnerService,
    TextQuery,
    list_active_partners,
)
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.api.catalog import parse_listing_path
from coopnode.node.server.api.images import NOT_FOUND_MESSAGE, create_image_response
from coopnode.node.server.headers import mark_private
from coopnode.node.server.middleware import fair_queue
from coopnode.node.server.middleware.rate_limit import ClientRateLimiter, get_client_key
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.node.server.services.container import WebServices
from coopnode.node.server.services.listing_lookup import require_listing
from coopnode.protocol.durations import HOUR_S
from coopnode.shop.products.image_proxy import ImageProxy
from coopnode.shop.site import csrf
from coopnode.shop.site.rendering import render_page

MAX_LINES = 5
ORIGINALS_PER_MINUTE = 120


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the public routes."""
    node = services.node
    images = services.get(ImageProxy)
    downloads = ClientRateLimiter(ORIGINALS_PER_MINUTE)

    def may_download(request: web.Request) -> bool:
        return not downloads.acquire(get_client_key(request) or "", node.context.env.monotonic_ms()).wait_ms

    async def render(request: web.Request, values: Json) -> web.Response:
        values["images"] = node.context.config.images
        return mark_private(await render_page(node, request, "shop/partners.html", values))

    async def search_partners(request: web.Request) -> web.Response:
        """Search the partner co-ops for each `q`. A shopping list's lines are posted, to keep them out of logs."""
        texts = request.query.getall("q", [])
        if request.method == "POST":
            csrf.check_origin(request, node.context.config.public_url)
            texts = (await read_posted_form(request)).texts.get("q", [])
        texts = list(dict.fromkeys(text.strip()[:MAX_QUERY_CHARS] for text in texts if text.strip()))
        service = node.services.get(PartnerService)
        limit = MAX_RESULTS if len(texts) == 1 else RESULTS_PER_LINE

        async def search(partner: PartnerView) -> tuple[PartnerView, object]:
            answers = await asyncio.gather(
                *(service.find_offers(partner, TextQuery(text, limit)) for text in texts[:MAX_LINES])
            )
            return partner, list(zip(texts, answers, strict=False))

        fair_queue.release_slot(request)  # the buyer's other pages must not wait for a partner
        sections = await asyncio.gather(*map(search, await node.read(list_active_partners, node.context)))
        return await render(request, {"sections": sections, "remaining": texts[MAX_LINES:]})

    async def require_offer(request: web.Request) -> tuple[PartnerView, PartnerOffer]:
        fair_queue.release_slot(request)
        if (result := await node.services.get(PartnerService).find_offer(*parse_listing_path(request))) is None:
            raise NotFoundError("Product not found for this seller.")
        return result

    async def show_listing(request: web.Request) -> web.Response:
        """Show one listing of a partner, such as a reported one."""
        partner, offer = await require_offer(request)
        return await render(request, {"sections": [(partner, [(offer.listing["sku"], [offer])])], "remaining": []})

    async def get_image(request: web.Request) -> web.Response:
        """Return the image of a partner's listing."""
        partner, offer = await require_offer(request)
        client = await node.services.get(PartnerService).get_client(partner)

        async def fetch(_member_id: bytes, _digest: str) -> bytes | None:
            with suppress(ConnectionError, TimeoutError):
                async with asyncio.timeout(DEADLINE_S):
                    return await client.fetch_image(offer) if may_download(request) else None
            return None

        digest = next(iter(offer.listing.get("images", ())), None) if node.context.config.images else None
        source = digest and f"{partner.id} {digest}"  # or a partner could stall our own image by naming its hash
        return await images.respond(offer.seller.local_id, source, CARD_SIZE_PX, HOUR_S, fetch)

    async def get_original(request: web.Request) -> web.Response:
        """Return the first image of any member's listing unchanged, so that a partner can check its hash."""
        member_id, sku = parse_listing_path(request)
        listing = await node.read(
            lambda tx: require_listing(CatalogReader(tx, node.context, services.cache), member_id, sku)
        )
        if not may_download(request):
            raise web.HTTPTooManyRequests
        digests = listing.get("images") if node.context.config.images else None
        if not digests or (data := await images.fetch_original(member_id, digests[0])) is None:
            raise NotFoundError(NOT_FOUND_MESSAGE)
        return create_image_response(data, HOUR_S)

    yield web.get("/partners", search_partners)
    yield web.post("/partners", search_partners)
    yield web.get("/partners/listing/{member}/{sku:.*}", show_listing)
    yield web.get("/partners/image/{member}/{sku:.*}", get_image)
    yield web.get("/partners/original/{member}/{sku:.*}", get_original)
