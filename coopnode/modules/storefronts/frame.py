"""A storefront's name and look around the pages of a purchase."""

from __future__ import annotations

from coopnode.common.errors import NotFoundError
from coopnode.modules.storefronts import views
from coopnode.node.server.headers import DOMAIN_STOREFRONT_KEY
from coopnode.node.storage import Transaction
from coopnode.shop.cart.models import StorefrontReferral
from coopnode.shop.site import hooks
from coopnode.shop.site.frames import PageFrame
from coopnode.shop.site.identity import get_identity
from coopnode.shop.site.panels import PanelPage


@hooks.page_frame.implement
def page_frame(tx: Transaction, page: PanelPage, referral: StorefrontReferral) -> PageFrame | None:
    """Return a storefront's frame, or None if it is gone."""
    context = page.node.context
    domain_key = page.request.get(DOMAIN_STOREFRONT_KEY, "")
    try:
        storefront = views.get_storefront(tx, context, referral.member_id, referral.storefront)
    except NotFoundError:
        return None
    color = storefront.color
    logo_url = f"{storefront.path}/logo?v={storefront.logo[:12]}" if storefront.logo else ""
    identity = get_identity(tx, page.catalog, referral.member_id)
    if storefront.key == identity.storefront_key:
        color = identity.color or color
        logo_url = identity.logo_url or logo_url
    return PageFrame(
        referral,
        storefront.name,
        identity.name,
        storefront.path,
        color,
        logo_url,
        is_own_domain=referral == StorefrontReferral(context.member_id, domain_key),
    )
