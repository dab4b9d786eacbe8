"""Buyers' accounts, and guests' limits and personal data."""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"personal_data": ["guest"], "guests.operations": ["guest"]},
    commands={"guest": Command("cli:guest", "Selling", "Limit unpaid orders, block buyers, or erase a guest's data.")},
    routes={"pages.routes": ["/account"]},
    admin_routes={"admin": ["/admin/guests"]},
    hooks={"node_hooks": ["end_sessions"], "guests.recovery": ["adopt_private_state"]},
    slots={
        "guest_settings": "The buyer limits, for staff with `settings:read`.",
        "account_tabs": "The tabs of an account, for the signed-in buyer.",
        "account_overview": "The first page of a personal or company account, for the signed-in buyer.",
        "account_orders": "The order history of an account, for its buyer.",
    },
    menu=[MenuEntry("shop", Message("Buyer limits"), "/admin/guests", "settings:read", position=40)],
)
