"""History of the random IDs that this node has generated for its database and for each process start.

Peers remember these IDs. If a peer reports one that is not in the history, then a second copy of this node is running,
this node was restored from a backup, or the peer is lying.
"""

from __future__ import annotations

from coopnode.node.storage.meta import MetaTable

STORE_NONCES_KEY = "store_nonces"
RUN_IDS_KEY = "instances"
DUPLICATE_RUN_IDS_KEY = "duplicate_instances"
"""Key in `meta`: the random per-start IDs of duplicate nodes for which this node has already halted."""
ID_BYTES = 8
MAX_HISTORY = 512
"""IDs retained per key. Older ones are dropped."""


def record_id(meta: MetaTable, key: str, identifier: bytes) -> None:
    """Append a random ID of this node's database or process to the history stored under the metadata key *key*."""
    meta.set(key, ((meta.get(key) or b"") + identifier)[-MAX_HISTORY * ID_BYTES :])


def get_recorded_ids(meta: MetaTable, key: str) -> set[bytes]:
    """Return the history of this node's database IDs or process IDs stored under the metadata key *key*."""
    packed = meta.get(key) or b""
    return {packed[offset : offset + ID_BYTES] for offset in range(0, len(packed), ID_BYTES)}
