"""The admin's users: roles, credentials and sessions."""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"users": ["user"], "admin_sessions": ["login"]},
    commands={
        "login": Command("cli.login:login", "Getting started", "Print a one-time login link for your dashboard."),
        "user": Command("cli.user:user", "Administration", "Manage who can log in, and read the audit log."),
    },
    admin_routes={
        "admin.login": ["/admin/confirm", "/admin/logout", "/login"],
        "admin.account": ["/admin/account"],
        "admin.users": ["/admin/audit-log", "/admin/users"],
    },
    hooks={"node_hooks": ["end_sessions"], "destinations": ["list_destinations"]},
    menu=[
        MenuEntry("account", Message("Your account"), "/admin/account", "admin:access", position=10),
        MenuEntry("security", Message("Users"), "/admin/users", "users:read", position=10),
        MenuEntry("security", Message("Audit log"), "/admin/audit-log", "audit:read", position=30),
    ],
)
