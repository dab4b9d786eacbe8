"""What standing orders add to other pages."""

from __future__ import annotations

from coopnode.common.schemas import Json
from coopnode.modules.standing_orders import models
from coopnode.shop.site.panels import PanelPage


def checkout_status(page: PanelPage) -> Json:
    """Say whether the checkout repeats."""
    return {"is_repeated": models.is_repeated(page.tx, page.values["checkout_id"])}


checkout_actions = checkout_status
