"""Detect a database restored from backup.

Stored gossip is numbered in order of arrival, and a peer's cursor is the last number that it fetched. At each start,
the node skips a random range of numbers. A peer whose cursor lies in a skipped range must have synced with a newer copy
of the database, which has since been lost. `CatalogPublisher` decides how to react.
"""

from __future__ import annotations

import msgspec

from coopnode.node.storage import Transaction

GAPS_KEY = "sequence_gaps"
"""Key in `meta`: the database's random ID, then for each start the last used and the last skipped number."""
MAX_GAPS = 512
"""Number of starts remembered. A peer that was offline for more of them reveals nothing."""
MIN_GAP_SIZE = 1 << 12
"""Minimum sequence numbers skipped per start. Most restores lose fewer gossip items than this."""

# Adds up to a million numbers per gap, so that 8,000 starts fit into a four-byte cursor.
RANDOM_BYTES = 3
DISCARDED_BITS = 4

_MISSING_KEY = "missing_periods_ms"
_MAX_MISSING_PERIODS = 8
_NUMBER_BYTES = 8
_ROW_BYTES = 2 * _NUMBER_BYTES


def add_sequence_gap(tx: Transaction, instance: bytes) -> None:
    """Skip a random range of gossip sequence numbers at startup, so that a later restore can be detected.

    The random *instance* ID determines the size of the range.
    """
    last = get_latest_cursor(tx)
    rows = _load_gap_rows(tx)
    if not last:
        return  # no peer can have a cursor yet
    if last != tx.gossip_items.get_last_seq():
        rows = rows[:-_ROW_BYTES]  # nothing arrived since the previous start: merge the two gaps
    tx.gossip_items.skip_seqs(MIN_GAP_SIZE + (int.from_bytes(instance[:RANDOM_BYTES], "big") >> DISCARDED_BITS))
    row = b"".join(number.to_bytes(_NUMBER_BYTES, "big") for number in (last, tx.gossip_items.get_last_seq()))
    tx.meta.set(GAPS_KEY, _get_store_nonce(tx) + (rows + row)[-MAX_GAPS * _ROW_BYTES :])


def get_latest_cursor(tx: Transaction) -> int:
    """Return the sequence number of the newest stored gossip item, or 0. A fully synced peer has this cursor.

    Sequence numbers that were skipped at startup after that item are ignored.
    """
    numbers = _load_gap_bounds(tx)
    last = tx.gossip_items.get_last_seq()
    return numbers[-2] if numbers and numbers[-1] == last else last


def is_valid_cursor(tx: Transaction, cursor: int) -> bool:
    """Return whether a peer's sync *cursor* fits this database. If not, we were restored from a backup."""
    numbers = _load_gap_bounds(tx)
    in_gap = any(last < cursor <= until for last, until in zip(numbers[::2], numbers[1::2], strict=True))
    return cursor <= tx.gossip_items.get_last_seq() and not in_gap


def record_missing_period(tx: Transaction, since_ms: int, until_ms: int) -> None:
    """Record the period whose changes a restore may have lost, for the operator. One that it overlaps is extended."""
    periods_ms = list_missing_periods(tx)
    since_ms = min(since_ms, until_ms)
    while periods_ms and since_ms <= periods_ms[-1][1] <= until_ms:
        since_ms = min(since_ms, periods_ms.pop()[0])
    periods_ms.append((since_ms, until_ms))
    tx.meta.set(_MISSING_KEY, msgspec.json.encode(periods_ms[-_MAX_MISSING_PERIODS:]))


def list_missing_periods(tx: Transaction) -> list[tuple[int, int]]:
    """Return the start and end of that period for the recent restores, oldest first."""
    return msgspec.json.decode(tx.meta.get(_MISSING_KEY) or b"[]", type=list[tuple[int, int]])


def _load_gap_bounds(tx: Transaction) -> list[int]:
    rows = _load_gap_rows(tx)
    return [
        int.from_bytes(rows[offset : offset + _NUMBER_BYTES], "big") for offset in range(0, len(rows), _NUMBER_BYTES)
    ]


def _load_gap_rows(tx: Transaction) -> bytes:
    """Return the ranges of gossip sequence numbers that this database has skipped, as packed bytes.

    Ranges that were recorded under an earlier database ID are ignored.
    """
    stored = tx.meta.get(GAPS_KEY) or b""
    nonce = _get_store_nonce(tx)
    return stored[len(nonce) :] if stored.startswith(nonce) else b""


def _get_store_nonce(tx: Transaction) -> bytes:
    return tx.meta.get("store_nonce") or bytes(8)
