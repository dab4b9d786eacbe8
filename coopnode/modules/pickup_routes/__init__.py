"""Collect a buyer's orders from several sellers and deliver them together."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

NOTHING_TO_COLLECT = Message("There is nothing left to pick up.")
STOP_DROPPED = Message("The delivery costs less because an order on the route was canceled.")

MODULE = Module(
    __name__,
    title=Message("Pickup routes"),
    description=Message("Collect a buyer's orders from several sellers and deliver them together."),
    operations={"operations": ["pickup_route"]},
    commands={
        "pickup-route": Command(
            "cli:pickup_route", "Selling", "Collect a buyer's orders from several sellers and deliver them."
        )
    },
    admin_routes={"admin": ["/admin/pickup-routes"]},
    menu=[MenuEntry("delivery", Message("Pickup routes"), "/admin/pickup-routes", "settings:read")],
    hooks={
        "hooks": ["advance_order", "list_obligations", "order_changed", "quote_sale"],
        "consolidation": ["consolidate_cart"],
    },
    order_fields=["stops"],
    order_texts=[NOTHING_TO_COLLECT, STOP_DROPPED],
    panels=["order_stops"],
    policy_prefixes=(b"pickup-route/",),
)
