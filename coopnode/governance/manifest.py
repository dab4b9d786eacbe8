"""The operations of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.governance",
    operations={
        "members.operations": ["coop"],
        "members.founding": ["coop"],
        "procedure.operations": ["coop", "proxy", "vote"],
        "members.keys": ["key"],
        "operations": ["minutes", "policy", "vote"],
    },
)
