"""The operations of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.moderation",
    operations={"decisions": ["moderation"], "reports": ["moderation"]},
    tasks={"report expiry": "tasks:expire_reports"},
)
