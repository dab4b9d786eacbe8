"""The public page of a co-op brand: its standard, its licensed members and their products."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from aiohttp import web

from coopnode.common.errors import NotFoundError
from coopnode.common.i18n import get_locale
from coopnode.common.image_processing import THUMBNAIL_SIZE_PX
from coopnode.common.schemas import Json
from coopnode.modules.guides.brands import operations as brands
from coopnode.modules.guides.brands.rpc_schemas import BrandLicense, BrandView
from coopnode.modules.guides.operations import get_guide
from coopnode.modules.guides.rpc_schemas import GetGuide, GuideView
from coopnode.node.catalog.listing_views import ProductCard
from coopnode.node.catalog.models import MAX_PAGE_SIZE, ProductGrouping, SearchQuery
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.server.api.images import NOT_FOUND_MESSAGE, YEAR_S
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import HOUR_S
from coopnode.shop.products.image_proxy import ImageProxy
from coopnode.shop.products.pages.catalog import format_listing_card
from coopnode.shop.site.rendering import render_page

PRODUCTS_PER_MEMBER = 12


def create_routes(services: WebServices) -> list[web.RouteDef]:
    """Return the brand page routes."""
    node = services.node
    images = services.get(ImageProxy)

    def find_standard(tx: Transaction, brand: BrandView) -> GuideView | None:
        try:
            return get_guide(tx, node.context, GetGuide(brand.guide, get_locale()), is_member=False)
        except NotFoundError:
            return None

    def iter_products(
        tx: Transaction, catalog: CatalogReader, brand: BrandView, grant: BrandLicense
    ) -> Iterator[ProductCard]:
        member_id = bytes.fromhex(grant.member)
        # One search per licensee, so that others who write the brand's name on their products displace nothing.
        query = SearchQuery(
            brand=brand.name, seller=member_id, grouping=ProductGrouping.NONE, limit=MAX_PAGE_SIZE, facets=False
        )
        for sku in grant.skus or [product.offer.sku for product in services.search.search(tx, query).products]:
            if (listing := catalog.get_listing(member_id, sku)) is None:
                continue
            use = brands.get_listing_brand(tx, node.context, catalog, listing)
            if use is not None and use.is_licensed and use.brand.key == brand.key:
                yield format_listing_card(catalog, listing)

    async def show_brand(request: web.Request) -> web.Response:
        """Show a brand."""

        def build(tx: Transaction, catalog: CatalogReader) -> Json:
            views = brands.build_brand_views(tx, node.context, catalog)
            brand = next((view for view in views if view.key == request.match_info["name"]), None)
            if brand is None:
                raise NotFoundError("This brand does not exist.")
            licensees = [
                (grant, list(islice(iter_products(tx, catalog, brand, grant), PRODUCTS_PER_MEMBER)))
                for grant in brand.licenses
                if grant.is_in_force and catalog.visibility.shows_member(bytes.fromhex(grant.member))
            ]
            return {"brand": brand, "standard": find_standard(tx, brand), "licensees": licensees}

        return await render_page(node, request, "shop/brand.html", build, cacheable=True)

    async def get_brand_logo(request: web.Request) -> web.Response:
        """Return the logo of a co-op brand."""
        all_brands = await node.read(brands.load_brands, node.context)
        brand = all_brands.get(request.match_info["name"])
        if brand is None or not brand.logo_url or not node.context.config.images:
            raise NotFoundError(NOT_FOUND_MESSAGE)
        max_age_s = YEAR_S if request.query.get("v") == brand.logo_version else HOUR_S
        return await images.respond(b"", brand.logo_url, THUMBNAIL_SIZE_PX, max_age_s)

    return [web.get("/brands/{name}", show_brand), web.get("/brands/{name}/logo", get_brand_logo)]
