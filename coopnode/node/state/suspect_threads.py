"""Threads, such as orders, to which a thief may have added messages in this member's name.

Once an owner has shut out a thief, peers send back what was signed with the stolen keys. It stays valid, because
the other side has relied on it and some of it may be the owner's. But it can name the thief's bank account or confirm
a payment that never came, so these threads are marked for review. A thief can backdate a message, but not its arrival.
"""

from __future__ import annotations

from coopnode.node.state.publisher import RECOVERY_REQUEST_TTL_MS
from coopnode.node.storage import Transaction

_WATCH_UNTIL_KEY = "suspect_until_ms"
_THREAD_PREFIX = "suspect_thread/"


def start_watch(tx: Transaction, now_ms: int) -> None:
    """Suspect the member's own messages for as long as peers may send them back."""
    tx.meta.set_int(_WATCH_UNTIL_KEY, now_ms + RECOVERY_REQUEST_TTL_MS)


def record_recovered_message(tx: Transaction, thread_id: bytes, now_ms: int) -> None:
    """Mark a thread in which a message of this member has come back from a peer, if that follows a theft."""
    if now_ms < tx.meta.get_int(_WATCH_UNTIL_KEY):
        mark(tx, thread_id)


def mark(tx: Transaction, thread_id: bytes) -> None:
    """Mark a thread for review."""
    tx.meta.set(_THREAD_PREFIX + thread_id.hex(), b"1")


def is_suspect(tx: Transaction, thread_id: bytes) -> bool:
    """Return whether a thread is marked. The mark is permanent."""
    return tx.meta.get(_THREAD_PREFIX + thread_id.hex()) is not None


def list_recent(tx: Transaction, now_ms: int) -> list[bytes]:
    """Return the IDs of the marked threads, or none once the watch has ended."""
    names = tx.meta.list_names(_THREAD_PREFIX) if now_ms < tx.meta.get_int(_WATCH_UNTIL_KEY) else []
    return [bytes.fromhex(name.removeprefix(_THREAD_PREFIX)) for name in names]
