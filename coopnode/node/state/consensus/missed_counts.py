"""The polls whose counted ballots this node still has to fetch.

Ballots leave gossip with the count, so a member who was away at that time learns only the result from the chain.
"""

from __future__ import annotations

from coopnode.node.storage import Transaction

_PREFIX = "missed_count/"
"""Keys in `meta`, by poll: the hash that the count gives for its ballots."""


def record_missed_count(tx: Transaction, poll_id: bytes, ballots_hash: bytes) -> None:
    """Note that the archive lacks the ballots of a poll's count."""
    tx.meta.set(_PREFIX + poll_id.hex(), ballots_hash)


def forget_missed_count(tx: Transaction, poll_id: bytes) -> None:
    """Note that nothing is left to fetch for a poll."""
    tx.meta.set(_PREFIX + poll_id.hex(), None)


def load_missed_counts(tx: Transaction) -> dict[bytes, bytes]:
    """Return the hash of the missing ballots by poll ID."""
    return {bytes.fromhex(key.removeprefix(_PREFIX)): tx.meta.get(key) or b"" for key in tx.meta.list_names(_PREFIX)}
