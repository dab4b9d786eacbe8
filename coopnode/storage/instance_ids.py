"""History of the random IDs that this node has generated for its database and for each process start.

If a peer reports an ID that is not recorded here, the ID comes from a second copy of this node, was lost when a backup
was restored, or is made up.
"""

from __future__ import annotations

from coopnode.storage.meta import MetaTable

STORE_NONCES_KEY = "store_nonces"
RUN_IDS_KEY = "instances"
DUPLICATE_RUN_IDS_KEY = "duplicate_instances"
"""Key in `meta`: the random per-start IDs of duplicate nodes for which this node has already halted."""
ID_BYTES = 8
MAX_HISTORY = 512
"""IDs retained per key. Older ones are dropped."""


def record_id(meta: MetaTable, key: str, identifier: bytes) -> None:
    """Append a database ID or process ID of this node to the history under the metadata key *key*."""
    meta.set(key, ((meta.get(key) or b"") + identifier)[-MAX_HISTORY * ID_BYTES :])


def get_recorded_ids(meta: MetaTable, key: str) -> set[bytes]:
    """Return the history of this node's database IDs or process IDs stored under the metadata key *key*."""
    packed = meta.get(key) or b""
    return {packed[offset : offset + ID_BYTES] for offset in range(0, len(packed), ID_BYTES)}
