"""The routes of storefronts' logos and of the images in their sections."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.image_processing import LARGE_SIZE_PX, THUMBNAIL_SIZE_PX
from coopnode.modules.storefronts import views
from coopnode.node.governance import guide_markup
from coopnode.node.server.api.images import YEAR_S
from coopnode.node.server.services.container import WebServices
from coopnode.node.state.rpc import parse_member_id
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import HOUR_S
from coopnode.shop.products.image_proxy import ImageProxy


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the image routes."""
    node = services.node
    images = services.get(ImageProxy)

    async def get_storefront_logo(request: web.Request) -> web.Response:
        """Return a storefront's logo."""
        member_id = parse_member_id(request.match_info["member"])
        storefront_key = request.match_info["name"]
        storefront = await node.read(lambda tx: views.get_storefront(tx, node.context, member_id, storefront_key))
        max_age_s = YEAR_S if request.query.get("v") == (storefront.logo or "")[:12] else HOUR_S
        return await images.respond(member_id, storefront.logo, THUMBNAIL_SIZE_PX, max_age_s)

    async def get_storefront_image(request: web.Request) -> web.Response:
        """Return an image in the text of a storefront's section."""
        member_id = parse_member_id(request.match_info["member"])
        key = request.match_info["name"]

        def find_url(tx: Transaction) -> str | None:
            views.get_storefront(tx, node.context, member_id, key)
            sections = views.load_sections(tx, node.context, member_id, key)
            text = "\n".join(section.record.get("text", "") for section in sections)
            return guide_markup.extract_images(text).get(request.match_info["image"])

        source = await node.read(find_url) if node.context.config.images else None
        return await images.respond(member_id, source, LARGE_SIZE_PX, YEAR_S)

    yield web.get("/shop/{member}/{name}/logo", get_storefront_logo)
    yield web.get("/shop/{member}/{name}/image/{image}", get_storefront_image)
