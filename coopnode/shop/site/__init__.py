"""What all web pages share: rendering, static files, and the admin's frame and settings."""

from coopnode.common.features import Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    routes={"static_files": ["/"]},
    admin_routes={
        "admin.dashboard": ["/admin$", "/admin/health"],
        "admin.features": ["/admin/features"],
        "admin.jobs": ["/admin/jobs"],
        "admin.profile": ["/admin/pages", "/admin/profile"],
        "admin.keys": ["/admin/keys"],
        "admin.recovery": ["/admin/recover"],
        "admin.peers": ["/admin/peers"],
        "admin.settings": ["/admin/settings"],
        "admin.onboarding": ["/admin/checklist"],
    },
    hooks={"destinations": ["list_destinations"]},
    tasks={"page warm-up": "warm_up:warm_up_pages"},
    # Its prefix "/" matches every path, so it comes last.
    priority=1,
    providers={"admin_auth": {"site": "admin.auth:AdminAuth"}, "error_page": {"site": "rendering:render_error_page"}},
    slots={
        "dashboard_cards": "The dashboard, for all staff.",
        "profile": "The shop's profile, for staff with `settings:read`.",
        "site_menu": "The menu of public pages, for everyone.",
        "site_notices": "The top of public pages, for everyone.",
        "footer_links": "The footer of public pages, for everyone.",
    },
    menu=[
        MenuEntry("dashboard", Message("Dashboard"), "/admin", "admin:access", position=10),
        MenuEntry("coop", Message("Network"), "/admin/health", "settings:read", position=10),
        MenuEntry("coop", Message("Connections"), "/admin/peers", "settings:read", position=30),
        MenuEntry("settings", Message("All settings"), "/admin/settings", "admin:access", position=10),
        MenuEntry("settings", Message("Features"), "/admin/features", "settings:read", position=20),
        MenuEntry("shop", Message("General"), "/admin/settings/general", "settings:read", position=10),
        MenuEntry("shop", Message("Profile"), "/admin/profile", "settings:read", position=20),
        MenuEntry("shop", Message("Your pages"), "/admin/pages", "settings:read", position=25),
        MenuEntry("security", Message("Keys"), "/admin/keys", "security:write", position=20),
        MenuEntry("integrations", Message("Email"), "/admin/settings/email", "security:write", position=10),
        MenuEntry("integrations", Message("Failed jobs"), "/admin/jobs", "settings:read", position=40),
        MenuEntry("node", Message("Public address"), "/admin/settings/address", "security:write", position=10),
        MenuEntry("node", Message("Backups"), "/admin/settings/backups", "security:write", position=20),
        MenuEntry("node", Message("Repair"), "/admin/recover", "security:write", position=30),
        MenuEntry("node", Message("Advanced"), "/admin/settings/advanced", "security:write", position=40),
    ],
)
