"""What standing orders add to other pages."""

from __future__ import annotations

from coopnode.common.schemas import Json
from coopnode.modules.standing_orders import models
from coopnode.modules.standing_orders.tables import StandingOrderTable
from coopnode.shop.site.panels import PanelPage


def checkout_status(page: PanelPage) -> Json:
    """Say whether the checkout repeats."""
    return {"is_repeated": models.is_repeated(page.tx, page.values["checkout_id"])}


checkout_actions = checkout_status


def company_purchase(page: PanelPage) -> Json:
    """Tell approvers how often a purchase repeats."""
    row = page.tx.table(StandingOrderTable).get(models.get_standing_id(page.values["purchase"].cart_id))
    return {"standing": None if row is None else models.decode_standing_order(row)}
