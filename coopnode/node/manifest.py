"""The operations and jobs of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.node",
    operations={
        "operations": ["backup", "profile", "status", "takeover"],
        "network_operations": ["coop", "https"],
        "feature_operations": ["feature"],
        "backups.other_copy": ["other_copy"],
        "backups.own_backup": ["sheet"],
        "notifications.operations": ["notify"],
        "job_operations": ["job"],
        "recovery.diagnosis": ["recover"],
        "recovery.destination_operations": ["destination"],
    },
    providers={
        "offline_operations": {
            "other_copy.merge": "backups.other_copy:merge_offline",
            "sheet.verify": "backups.own_backup:verify_sheet_offline",
        }
    },
    jobs={
        "notifications.delivery": ["alert", "email", "notification_email", "notification_webhook", "sign_in_email"],
        "http_jobs": ["webhook"],
    },
    tasks={"notifications": "notifications.tasks:run_notifications"},
)
