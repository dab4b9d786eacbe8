"""Texts that describe a group buy's progress, and the reasons that an organizer's node sends automatically."""

from __future__ import annotations

from coopnode.common.i18n import Message, _, ngettext
from coopnode.protocol.orders.group_buys import GroupBuy, GroupBuyStatus

CANCELLATION_MESSAGES = {
    "below_minimum": Message("The group buy did not reach its minimum. Nothing was bought and you owe nothing."),
    "terms_changed": Message(
        "The goods are no longer available on the group buy's terms. Nothing was bought and you owe nothing."
    ),
    "rejected": Message("The supplier could not deliver. Nothing was bought and you owe nothing."),
    "timed_out": Message("The supplier did not respond in time. Nothing was bought and you owe nothing."),
    "not_selling": Message(
        "The supplier or the organizer is no longer selling. Nothing was bought and you owe nothing."
    ),
    "by_organizer": Message("The organizer canceled the group buy. You owe nothing."),
}
"""Messages to the participants, by the cancellation reason in the record."""
CLOSED_MESSAGE = Message("This group buy has closed.")
FULL_MESSAGE = Message("Not enough units are left in this group buy. Request fewer.")
LARGE_SHARE_MESSAGE = Message(
    "This is more than one member may take. Request fewer units, or ask the organizer for a trade account."
)
INVALID_SHARE_MESSAGE = Message("Only members can join, and only for whole units of a single group buy.")
NOT_A_MEMBER_MESSAGE = Message("Only current members of the co-op can join a group buy.")
SHORTAGE_MESSAGE = Message("There was not enough stock for your share. You owe nothing.")
DIVIDED_AGAIN_MESSAGE = Message("The supplier changed the delivery, so the group buy was divided again.")
AUTOMATIC_MESSAGES = frozenset(
    message.id
    for message in (
        *CANCELLATION_MESSAGES.values(),
        CLOSED_MESSAGE,
        FULL_MESSAGE,
        LARGE_SHARE_MESSAGE,
        INVALID_SHARE_MESSAGE,
        NOT_A_MEMBER_MESSAGE,
        SHORTAGE_MESSAGE,
        DIVIDED_AGAIN_MESSAGE,
    )
)
"""IDs of the rejection and cancellation messages that the node generates. Order events carry them as `reason`."""
PURCHASE_CANCELED_MESSAGE = Message("The group buy for this order was canceled.")
"""The message sent to the supplier when a group buy is canceled."""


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
