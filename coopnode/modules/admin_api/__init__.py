"""The HTTP API through which a seller's tills and other systems manage the shop, and its tokens."""

from coopnode.common.features import Command, MenuEntry, Module
from coopnode.common.i18n import Message

MODULE = Module(
    __name__,
    operations={"tokens": ["token"]},
    commands={"token": Command("cli:token", "Administration", "Manage tokens for the admin API.")},
    routes={"api": ["/api/v1/admin/"]},
    admin_routes={"admin": ["/admin/tokens"]},
    menu=[MenuEntry("integrations", Message("API tokens"), "/admin/tokens", "security:write", position=20)],
    hooks={"tokens": ["list_destinations"]},
)
