"""The images of promotions. Each site serves them itself, so that their owners learn nothing about visitors."""

from __future__ import annotations

from collections.abc import Iterator

from aiohttp import web

from coopnode.common.errors import NotFoundError
from coopnode.common.image_processing import LARGE_SIZE_PX
from coopnode.common.permissions import Permission
from coopnode.modules.marketing import votes
from coopnode.modules.marketing.promotions import load_promotions
from coopnode.node.server.api.images import NOT_FOUND_MESSAGE, YEAR_S
from coopnode.node.server.headers import mark_private
from coopnode.node.server.services.container import WebServices
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.promotions import PromotionContent, PromotionImage
from coopnode.shop.products.image_proxy import ImageProxy
from coopnode.shop.site.admin.auth import AdminAuth

_PREVIEW_PERMISSIONS = (Permission.GOVERNANCE_READ, Permission.CUSTOMER_PRICES_READ)
"""Those of voters, and of the staff who look at a campaign before the shop joins it."""


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the image route."""
    node = services.node
    images = services.get(ImageProxy)
    admin = AdminAuth(node)

    def require_image(tx: Transaction, promotion_id: str) -> tuple[PromotionImage, bool]:
        """Return a promotion's image, and whether it is public on this site."""
        catalog = node.open_catalog(tx)
        promotion = load_promotions(tx, node.context, catalog, PromotionContent).get(promotion_id)
        image = promotion.content.image if promotion and node.context.config.images else None
        if promotion is None or image is None or not catalog.visibility.shows_member(image.member_id):
            raise NotFoundError(NOT_FOUND_MESSAGE)
        return image, votes.is_endorsed(tx, node.context, catalog, promotion)

    async def get_image(request: web.Request) -> web.Response:
        """Return the image of a campaign or advertisement."""
        image, is_public = await node.read(require_image, request.match_info["promotion"])
        if not (is_public or any([await admin.is_allowed(request, needed) for needed in _PREVIEW_PERMISSIONS])):
            raise NotFoundError(NOT_FOUND_MESSAGE)
        response = await images.respond(image.member_id, image.digest.hex(), LARGE_SIZE_PX, YEAR_S)
        return response if is_public else mark_private(response)

    yield web.get("/promotions/{promotion}/image", get_image)
