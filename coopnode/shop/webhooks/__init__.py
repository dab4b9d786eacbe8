"""Webhooks and API tokens for other systems."""

from coopnode.common.features import Command, Manifest

MANIFEST = Manifest(
    __name__,
    operations={"webhooks": ["webhook"]},
    commands={"webhook": Command("cli:webhook", "Administration", "Send orders and notifications to other systems.")},
    admin_routes={"admin": ["/admin/webhooks"]},
    jobs={"http_jobs": ["webhook"]},
    tasks={"integration expiry": "tasks:expire_idempotency_keys"},
    hooks={"webhooks": ["list_destinations"]},
)
