"""What this package offers, and in which files."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.node.governance",
    operations={
        "members.operations": ["coop"],
        "members.founding": ["coop"],
        "procedure.operations": ["coop", "proxy", "vote"],
        "members.keys": ["key"],
        "operations": ["minutes", "policy", "treasury", "vote"],
    },
)
