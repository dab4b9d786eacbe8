"""Legal texts of sellers and site operators, and consumers' withdrawal from an order."""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["legal"]},
    commands={
        "legal": Command("cli:legal", "Selling", "Manage your imprint, terms, privacy notice and withdrawal policy.")
    },
    routes={
        "api": ["/api/v1/members/*/legal"],
        "pages.withdrawals": ["/cart", "/order", "/withdraw"],
        "pages.legal_pages": ["/imprint", "/members", "/privacy", "/terms", "/withdrawal"],
    },
    admin_routes={"admin": ["/admin/legal"]},
    public_api=["endpoints"],
    menu=[MenuEntry("shop", Message("Legal pages"), "/admin/legal", "settings:read", position=30)],
)
