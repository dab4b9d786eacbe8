"""Moderation: buyers' reports, an operator's decisions to hide listings and members, and co-op-wide holds.

`node.catalog.visibility` applies the decisions.
"""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"decisions": ["moderation"], "reports": ["moderation"]},
    commands={
        "moderation": Command("cli:moderation", "Governance", "Handle buyers' reports, and hide listings or members.")
    },
    routes={"pages": ["/report"]},
    admin_routes={"admin": ["/admin/moderation"]},
    tasks={"report expiry": "tasks:expire_reports"},
    hooks={"destinations": ["list_destinations"]},
    menu=[MenuEntry("coop", Message("Moderation"), "/admin/moderation", "moderation:read", position=80)],
)
