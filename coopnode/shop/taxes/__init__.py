"""Tax rates by destination, from a table that the seller maintains."""

from coopnode.common.features import Command, Manifest

MANIFEST = Manifest(
    __name__,
    operations={"operations": ["tax"]},
    commands={"tax": Command("cli:tax", "Selling", "Manage tax rates by destination.")},
    admin_routes={"admin": ["/admin/taxes"]},
)
