"""The pages for proposals, votes, minutes and membership."""

from coopnode.common.features import Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    routes={"pages": ["/about", "/minutes", "/policy", "/votes"], "invitation_page": ["/join$"]},
    admin_routes={
        "admin.governance": ["/admin/propose", "/admin/proxy", "/admin/votes"],
        "admin.continuation": ["/admin/continue"],
        "admin.branding": ["/admin/branding"],
        "admin.membership": ["/admin/invitations", "/admin/membership"],
        "admin.joining": ["/admin/coop"],
    },
    slots={
        "continuation": "The ways to continue a stalled co-op, for staff with `governance:read`.",
        "coop_tabs": "The tabs of the co-op's pages, for everyone.",
        "invitation": "The page that an invitation link opens, for everyone.",
        "proposal": "Below the `text` of a proposal that is not decided yet, for everyone.",
    },
    menu=[
        MenuEntry("coop", Message("Invitations"), "/admin/invitations", "governance:vote", position=20),
        MenuEntry("coop", Message("Membership"), "/admin/membership", "governance:read", position=40),
        MenuEntry("coop", Message("Votes"), "/votes", "admin:access", position=50),
        MenuEntry("coop", Message("New proposal"), "/admin/propose", "governance:vote", position=60),
        MenuEntry("coop", Message("Your proxy and offices"), "/admin/proxy", "governance:vote", position=70),
        MenuEntry("coop", Message("Logo and colors"), "/admin/branding", "governance:read", position=90),
    ],
)
