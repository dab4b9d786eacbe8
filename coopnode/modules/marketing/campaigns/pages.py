"""The public pages of campaigns, and their posters."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web
from markupsafe import Markup

from coopnode.common.qr import render_qr_svg
from coopnode.common.schemas import Json
from coopnode.modules.marketing.campaigns.schemas import CampaignSchema
from coopnode.modules.marketing.campaigns.service import CampaignReader
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.shop.cart.pages.cart import remember_campaign
from coopnode.shop.products.home_sites import get_printable_url
from coopnode.shop.products.pages.catalog import format_listing_card
from coopnode.shop.site.redirects import see_other
from coopnode.shop.site.rendering import render_page

PREVIEW_PRODUCTS = 12
"""How many of each shop's products the page shows until the buyer asks for all."""


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the campaign page routes."""
    node = services.node

    def load_campaign(tx: Transaction, request: web.Request) -> CampaignSchema:
        reader = CampaignReader(tx, node.context, node.open_catalog(tx))
        return reader.build_view(reader.require(request.match_info["campaign"]))

    async def list_campaigns(request: web.Request) -> web.Response:
        """Show the running and upcoming campaigns."""

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            return {"campaigns": CampaignReader(tx, node.context, catalog).list_public()}

        return await render_page(node, request, "shop/campaigns.html", build, cacheable=True)

    async def follow_link(request: web.Request) -> web.Response:
        """Put a running campaign's code in the visitor's cart, and go on to its page, which thus needs no cookie."""
        campaign = await node.read(load_campaign, request)
        response = see_other(f"{campaign.path}/offers")
        if campaign.phase == "running" and campaign.offers:
            remember_campaign(node, request, response, campaign.id)
        return response

    async def show_campaign(request: web.Request) -> web.Response:
        """Show a campaign, with all products of the shop `seller`."""
        campaign = await node.read(load_campaign, request)
        shown_skus = {
            offer.member: offer.skus if offer.member == request.query.get("seller") else offer.skus[:PREVIEW_PRODUCTS]
            for offer in campaign.offers
        }

        def build(_tx: Transaction, catalog: CatalogReader) -> Json:
            keys = [(bytes.fromhex(member), sku) for member, skus in shown_skus.items() for sku in skus]
            catalog.prefetch_listings(keys)
            products = [format_listing_card(catalog, listing) for key in keys if (listing := catalog.get_listing(*key))]
            return {"campaign": campaign, "products": products, "shown_skus": shown_skus}

        return await render_page(node, request, "shop/campaign.html", build, cacheable=True)

    async def show_poster(request: web.Request) -> web.Response:
        """Show a sheet to print, whose QR code leads to the campaign."""
        campaign = await node.read(load_campaign, request)

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            site_url = get_printable_url(tx, node, catalog)
            qr_code = Markup(render_qr_svg(site_url + campaign.path))  # noqa: S704 - contains only paths
            return {"campaign": campaign, "qr_code": qr_code, "site_url": site_url}

        return await render_page(node, request, "shop/campaign_poster.html", build, cacheable=True)

    yield web.get("/campaigns", list_campaigns)
    yield web.get("/campaigns/{campaign}", follow_link)
    yield web.get("/campaigns/{campaign}/offers", show_campaign)
    yield web.get("/campaigns/{campaign}/poster", show_poster)
