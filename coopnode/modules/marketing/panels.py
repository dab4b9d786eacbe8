"""The campaigns and advertisements that the members have voted onto every site, or are voting on."""

from __future__ import annotations

from coopnode.common.schemas import Json
from coopnode.modules.marketing.advertisements.service import choose_advertisement
from coopnode.modules.marketing.campaigns.service import CampaignReader
from coopnode.modules.marketing.promotions import get_image_path, load_promotions
from coopnode.protocol.catalog.promotions import PromotionContent, is_stated_in, parse_decision
from coopnode.shop.site.panels import PanelPage


def home_page(page: PanelPage) -> Json:
    """Return the featured campaigns."""
    return {"campaigns": CampaignReader(page.tx, page.node.context, page.catalog).list_featured()}


def proposal(page: PanelPage) -> Json:
    """Return what voters need beside the text of a proposal about a promotion: its image, and whether they match."""
    text = page.values["text"]
    decision = parse_decision(text)
    if decision is None:
        return {}
    promotion = load_promotions(page.tx, page.node.context, page.catalog, PromotionContent).get(decision.promotion_id)
    if promotion is None:
        return {}
    return {"is_known": True, "is_stated": is_stated_in(promotion, text), "image_path": get_image_path(promotion)}


def coop_page_end(page: PanelPage) -> Json:
    """Return the advertisement whose turn it is, if any."""
    return {"advertisement": choose_advertisement(page.tx, page.node.context, page.catalog)}
