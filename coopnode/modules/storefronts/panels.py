"""What storefronts add to other pages."""

from __future__ import annotations

from coopnode.common.schemas import Json
from coopnode.modules.storefronts import views
from coopnode.shop.site.panels import PanelPage


def cart_notices(page: PanelPage) -> Json:
    """Name the items that their storefront may no longer offer."""
    return {"notices": views.list_revoked_items(page.tx, page.node.context, page.catalog, page.values["cart"])}


def member_details(page: PanelPage) -> Json:
    """Return the member's storefronts."""
    member_id = bytes.fromhex(page.values["member"]["member"])
    return {"storefronts": views.list_storefronts(page.tx, page.node.context, member_id)}
