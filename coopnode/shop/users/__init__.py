"""The admin's users: roles, credentials and sessions."""

from coopnode.common.features import Command, Manifest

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
)
