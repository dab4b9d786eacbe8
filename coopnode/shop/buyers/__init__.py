"""Buyers' accounts, and guests' limits and personal data."""

from coopnode.common.features import Command, Manifest

MANIFEST = Manifest(
    __name__,
    operations={"personal_data": ["guest"], "guests.operations": ["guest"]},
    commands={"guest": Command("cli:guest", "Selling", "Limit unpaid orders, block buyers, or erase a guest's data.")},
    routes={"pages.routes": ["/account"]},
    admin_routes={"admin": ["/admin/guests"]},
    hooks={"node_hooks": ["end_sessions"], "guests.recovery": ["adopt_private_state"]},
)
