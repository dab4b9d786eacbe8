"""Shipping methods and delivery days."""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["shipping", "delivery_days"]},
    commands={
        "shipping": Command("cli.shipping:shipping", "Selling", "Manage shipping methods and rates."),
        "delivery-days": Command(
            "cli.delivery_days:delivery_days",
            "Selling",
            "Offer delivery or pickup on fixed days, with cut-off times and capacity.",
        ),
    },
    admin_routes={"admin": ["/admin/delivery-days", "/admin/shipping"]},
    hooks={"destinations": ["list_destinations"]},
    menu=[
        MenuEntry("delivery", Message("Shipping"), "/admin/shipping", "settings:read", position=10),
        MenuEntry("delivery", Message("Delivery days"), "/admin/delivery-days", "settings:read", position=20),
        MenuEntry("delivery", Message("Holiday"), "/admin/shipping/holiday", "settings:read", position=25),
    ],
)
