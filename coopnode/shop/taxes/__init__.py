"""Tax rates by destination, from a table that the seller maintains."""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["tax"]},
    commands={"tax": Command("cli:tax", "Selling", "Manage tax rates by destination.")},
    admin_routes={"admin.rates": ["/admin/taxes"], "admin.suggestions": ["/admin/taxes/suggestions"]},
    hooks={"node_hooks": ["node_started", "profile_changed"]},
    menu=[MenuEntry("payments", Message("Taxes"), "/admin/taxes", "invoices:read", position=20)],
)
