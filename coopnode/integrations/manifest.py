"""The operations and destinations of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.integrations",
    operations={"webhooks": ["webhook"]},
    providers={"destinations": {"webhooks": "webhooks:list_destinations"}},
    tasks={"integration expiry": "tasks:expire_idempotency_keys"},
)
