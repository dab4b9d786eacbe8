"""Webhooks and API tokens for other systems."""

from coopnode.common.features import Command, Manifest, MenuEntry
from coopnode.common.i18n import Message

MANIFEST = Manifest(
    __name__,
    operations={"webhooks": ["webhook"]},
    commands={"webhook": Command("cli:webhook", "Administration", "Send orders and notifications to other systems.")},
    admin_routes={"admin": ["/admin/webhooks"]},
    jobs={"http_jobs": ["webhook"]},
    tasks={"integration expiry": "tasks:expire_idempotency_keys"},
    hooks={"recovery": ["adopt_private_state"], "webhooks": ["list_destinations"]},
    menu=[MenuEntry("integrations", Message("Webhooks"), "/admin/webhooks", "security:write", position=30)],
)
