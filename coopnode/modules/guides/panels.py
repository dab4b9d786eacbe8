"""The co-op's brands on product pages."""

from __future__ import annotations

from coopnode.common.schemas import Json
from coopnode.modules.guides.brands.operations import get_listing_brand
from coopnode.shop.site.panels import PanelPage


def offer_badges(page: PanelPage) -> Json:
    """Return the co-op brand that the offer names."""
    return {"coop_brand": get_listing_brand(page.tx, page.node.context, page.catalog, page.values["offer"])}
