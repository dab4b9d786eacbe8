"""The jobs of this package."""

from coopnode.common.features import Manifest

MANIFEST = Manifest(
    "coopnode.p2p", jobs={"messaging.send_receive": ["inbox", "outbox", "thread"], "sync.scheduler": ["sync"]}
)
