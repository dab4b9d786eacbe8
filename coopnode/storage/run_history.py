"""History of the random IDs that this node has used for its database (nonces) and for each process start.

An ID that is not recorded here belongs to another copy of this node, to a period that this database has lost, or to no
node at all.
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
    """Append an ID to the history under *key*."""
    meta.set(key, ((meta.get(key) or b"") + identifier)[-MAX_HISTORY * ID_BYTES :])


def get_recorded_ids(meta: MetaTable, key: str) -> set[bytes]:
    """Return the IDs recorded under *key*."""
    packed = meta.get(key) or b""
    return {packed[offset : offset + ID_BYTES] for offset in range(0, len(packed), ID_BYTES)}
