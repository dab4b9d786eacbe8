"""The jobs and destinations of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.core",
    jobs={"jobs": ["block", "consensus", "gossip"]},
    providers={"destinations": {"settings": "destination_settings:list_destinations"}},
)
