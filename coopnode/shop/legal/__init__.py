"""Legal texts of sellers and site operators, and consumers' withdrawal from an order."""

from coopnode.common.features import Command, Manifest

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
)
