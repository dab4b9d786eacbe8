"""The jobs of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest("coopnode.p2p", jobs={"messaging.jobs": ["inbox", "outbox", "thread"], "sync.scheduler": ["sync"]})
