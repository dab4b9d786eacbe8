"""The operations of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.accounts", operations={"users": ["user"], "audit": ["user"], "buyers.personal_data": ["guest"]}
)
