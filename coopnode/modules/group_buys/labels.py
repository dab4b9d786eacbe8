"""Texts that describe a group buy's progress."""

from __future__ import annotations

from coopnode.common.i18n import _, ngettext
from coopnode.protocol.orders.group_buys import GroupBuy, GroupBuyStatus


def describe_group_buy(group_buy: GroupBuy, supplier_name: str) -> str:
    """Describe a group buy's progress."""
    products = group_buy.products
    ready_count = sum(1 for product in products if product.order_quantity)
    if group_buy.status is GroupBuyStatus.OPEN and len(products) == 1 and not ready_count:
        return ngettext(
            "{number} more unit is needed to reach the minimum.",
            "{number} more units are needed to reach the minimum.",
            products[0].missing_pieces,
        )
    if group_buy.status is GroupBuyStatus.OPEN and ready_count < len(products):
        return _(
            "Products that have reached their minimum: {count} of {total}.", count=ready_count, total=len(products)
        )
    if group_buy.status is GroupBuyStatus.CANCELED:
        labels = {
            "below_minimum": _("The minimum was not reached. Nothing was bought."),
            "terms_changed": _("The goods sold out or the price went up. Nothing was bought."),
            "rejected": _("{name} could not deliver.", name=supplier_name),
            "timed_out": _("{name} did not respond in time. Nothing was bought.", name=supplier_name),
            "not_selling": _("{name} or the organizer is no longer selling.", name=supplier_name),
        }
        return labels.get(group_buy.cancel_reason, _("Canceled by the organizer."))
    return {
        GroupBuyStatus.OPEN: _("Minimum reached. The order is placed when the group buy closes."),
        GroupBuyStatus.BUYING: _("Closed and ordered from {name}.", name=supplier_name),
        GroupBuyStatus.BOUGHT: _("Purchased. The organizer will tell you when your share is ready for pickup."),
    }[group_buy.status]
