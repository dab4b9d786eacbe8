"""The public pages of campaigns, and their posters."""

from __future__ import annotations

from collections.abc import Iterator
from fractions import Fraction

from aiohttp import web
from markupsafe import Markup

from coopnode.common.errors import NotFoundError
from coopnode.common.qr import render_qr_svg
from coopnode.common.schemas import Json
from coopnode.modules.marketing.campaigns.schemas import CampaignOfferSchema, CampaignSchema
from coopnode.modules.marketing.campaigns.service import CampaignReader
from coopnode.node.catalog.listing_views import ProductCard
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.unit_prices import format_price
from coopnode.node.server.headers import mark_private
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import round_half_up
from coopnode.protocol.orders.totals import BP_SCALE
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
        return reader.build_public_view(reader.require(request.match_info["campaign"]))

    def is_endorsed(tx: Transaction, request: web.Request) -> bool:
        reader = CampaignReader(tx, node.context, node.open_catalog(tx))
        return reader.is_endorsed(reader.require(request.match_info["campaign"]))

    def load_matches(tx: Transaction, request: web.Request) -> list[CampaignSchema]:
        reader = CampaignReader(tx, node.context, node.open_catalog(tx))
        views = map(reader.build_public_view, reader.find_matches(request.match_info["campaign"]))
        return sorted(views, key=lambda view: -len(view.offers))

    async def list_campaigns(request: web.Request) -> web.Response:
        """Show the running and upcoming campaigns."""

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            return {"campaigns": CampaignReader(tx, node.context, catalog).list_public()}

        return await render_page(node, request, "shop/campaigns.html", build, cacheable=True)

    async def follow_link(request: web.Request) -> web.Response:
        """Put a running campaign's code in the visitor's cart, and go on to its page, which thus needs no cookie."""
        matches = await node.read(load_matches, request)
        if len(matches) > 1:
            return mark_private(await render_page(node, request, "shop/campaigns.html", {"campaigns": matches}))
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
            if campaign.phase == "running":
                offers = {offer.member: offer for offer in campaign.offers}
                products = [_mark_down(card, offers[card["member"]]) for card in products]
            return {"campaign": campaign, "products": products, "shown_skus": shown_skus}

        is_public = await node.read(is_endorsed, request)
        response = await render_page(node, request, "shop/campaign.html", build, cacheable=is_public)
        return response if is_public else mark_private(response)

    async def show_poster(request: web.Request) -> web.Response:
        """Show a sheet to print, whose QR code leads to the campaign."""
        if not await node.read(is_endorsed, request):
            raise NotFoundError("This shop does not take part in this campaign.")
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


def _mark_down(card: ProductCard, offer: CampaignOfferSchema) -> ProductCard:
    """Return a card with the campaign's price, unless that depends on the cart or the customer has their own."""
    price = card["price"]
    if not price or not offer.discount_bp or offer.minimum or "list_price" in card:
        return card
    minor = price["minor"] - round_half_up(Fraction(price["minor"] * offer.discount_bp, BP_SCALE))
    return {**card, "price": format_price(minor, price["currency"], price.get("base_quantity", 1)), "list_price": price}
