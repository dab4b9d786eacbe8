"""The buttons that extend a search to the partners. Rendering them sends nothing."""

from __future__ import annotations

from coopnode.common.schemas import Json
from coopnode.modules.partners.service import list_active_partners
from coopnode.shop.site.panels import PanelPage


def search_results(page: PanelPage) -> Json:
    """Return the names of the partners that would be asked."""
    return {"partner_names": [partner.name for partner in list_active_partners(page.tx, page.node.context)]}


missing_items = search_results
list_options = search_results
