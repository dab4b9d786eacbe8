"""Collect a buyer's orders from several sellers and deliver them together."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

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
)
