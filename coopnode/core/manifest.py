"""The jobs of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest("coopnode.core", jobs={"jobs": ["block", "consensus", "gossip"]})
