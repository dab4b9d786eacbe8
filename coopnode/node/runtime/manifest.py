"""What this package offers, and in which files."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.node.runtime",
    operations={
        "audit": ["user"],
        "operations": ["backup", "profile", "status", "takeover"],
        "network_operations": ["coop", "https"],
        "feature_operations": ["feature"],
        "backups.other_copy": ["other_copy"],
        "backups.own_backup": ["sheet"],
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
)
