"""What storefronts add to other pages."""

from __future__ import annotations

from markupsafe import Markup

from coopnode.common.schemas import Json
from coopnode.modules.storefronts import views
from coopnode.modules.storefronts.frame import page_frame
from coopnode.modules.storefronts.pages import build_section_values
from coopnode.shop.cart.models import StorefrontReferral
from coopnode.shop.site.panels import PanelPage


def cart_notices(page: PanelPage) -> Json:
    """Name the items that their storefront may no longer offer."""
    return {"notices": views.list_revoked_items(page.tx, page.node.context, page.catalog, page.values["cart"])}


def member_details(page: PanelPage) -> Json:
    """Return the member's storefronts, except the one whose sections the page shows."""
    member_id = bytes.fromhex(page.values["member"]["member"])
    storefronts = views.list_storefronts(page.tx, page.node.context, member_id)
    return {"storefronts": [other for other in storefronts if other.key != page.values["shop"].storefront_key]}


def member_sections(page: PanelPage) -> Json:
    """Return the sections of the storefront that bears the shop's name."""
    shop = page.values["shop"]
    referral = StorefrontReferral(bytes.fromhex(page.values["member"]["member"]), shop.storefront_key)
    if not shop.has_storefront or (frame := page_frame(page.tx, page, referral)) is None:
        return {"sections": []}
    context = page.node.context
    storefront = views.get_storefront(page.tx, context, referral.member_id, referral.storefront)
    sections = views.resolve_sections(page.tx, context, page.catalog, storefront, lambda listing: listing)

    def add_referral(html: Markup) -> Markup:
        return Markup(frame.rewrite_links(str(html)))  # noqa: S704 - a rendered macro

    return build_section_values(page.catalog, storefront, sections) | {"frame": frame, "add_referral": add_referral}
