"""What this package offers, and in which files."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.node.p2p",
    jobs={"messaging.jobs": ["inbox", "outbox", "thread"], "sync.scheduler": ["sync"]},
)
