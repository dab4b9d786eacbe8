"""The operations and destinations of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.accounts",
    operations={"users": ["user"], "audit": ["user"], "buyers.personal_data": ["guest"]},
    providers={"destinations": {"logins": "destinations:list_destinations"}},
    hooks={"node_hooks": ["end_sessions"], "buyers.node_hooks": ["end_sessions"]},
)
