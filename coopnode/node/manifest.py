"""The operations and jobs of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.node",
    operations={
        "operations": ["backup", "profile", "status", "takeover"],
        "network_operations": ["coop", "https"],
        "feature_operations": ["feature"],
        "job_operations": ["job"],
        "recovery.diagnosis": ["recover"],
    },
    jobs={
        "notifications.delivery": ["alert", "email", "notification_email", "notification_webhook", "sign_in_email"],
        "http_jobs": ["webhook"],
    },
)
