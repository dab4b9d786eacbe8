"""The campaigns and advertisements that the members have voted onto every site."""

from __future__ import annotations

from coopnode.common.schemas import Json
from coopnode.modules.marketing.advertisements.service import choose_advertisement
from coopnode.modules.marketing.campaigns.service import CampaignReader
from coopnode.shop.site.panels import PanelPage


def home_page(page: PanelPage) -> Json:
    """Return the featured campaigns."""
    return {"campaigns": CampaignReader(page.tx, page.node.context, page.catalog).list_featured()}


def coop_page_end(page: PanelPage) -> Json:
    """Return the advertisement whose turn it is, if any."""
    return {"advertisement": choose_advertisement(page.tx, page.node.context, page.catalog)}
