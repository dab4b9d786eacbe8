"""What this package offers, and in which files."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.node.state",
    jobs={"jobs": ["block", "consensus", "gossip"]},
    hooks={"destination_settings": ["list_destinations"]},
)
