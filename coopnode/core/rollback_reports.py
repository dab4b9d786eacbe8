"""Peer reports that this database was rolled back, and how far they are trusted.

A restored database cannot detect the rollback, but its peers can. Because a false report causes work, each member's
unproven report is trusted once per interval, and again after a loss is confirmed. Evidence with our own signature is
always trusted. The publisher performs the recovery.
"""

from __future__ import annotations

from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.storage import run_history
from coopnode.storage.meta import MetaTable

REPORT_INTERVAL_MS = 60 * 24 * 3600 * 1000
"""How long a member's further reports are ignored after one was accepted, unless a loss is confirmed."""
PENDING_REPORTS_KEY = "pending_rollback_reports"
"""Key in `meta`: trusted reports not yet acted on, each a member ID and the ID it knows our database by."""
LOSS_CONFIRMED_KEY = "rollback_confirmed_ms"
"""Key in `meta`: when a reported loss was last confirmed."""
_ROW_BYTES = MEMBER_ID_BYTES + run_history.ID_BYTES


def is_report_trusted(meta: MetaTable, member_id: bytes, now_ms: int) -> bool:
    """Return whether an unproven report from this member is enough to start recovery."""
    accepted_ms = meta.get_int(_get_accepted_key(member_id))
    return accepted_ms <= meta.get_int(LOSS_CONFIRMED_KEY) or not 0 <= now_ms - accepted_ms < REPORT_INTERVAL_MS


def record_report(meta: MetaTable, member_id: bytes, store_generation: bytes) -> None:
    """Store a peer's report until it is acted on. *store_generation* is the ID it knows our database by, or empty."""
    if member_id not in get_reporters(meta):
        meta.set(
            PENDING_REPORTS_KEY,
            (meta.get(PENDING_REPORTS_KEY) or b"") + member_id + store_generation.ljust(run_history.ID_BYTES, b"\0"),
        )


def get_reporters(meta: MetaTable) -> set[bytes]:
    """Return the members with a pending report."""
    return {row[:MEMBER_ID_BYTES] for row in _load_rows(meta)}


def accept_reports(meta: MetaTable, now_ms: int) -> None:
    """Mark the pending reports as acted on, and record the database IDs in them as former IDs of ours."""
    for row in _load_rows(meta):
        if any(row[MEMBER_ID_BYTES:]):
            run_history.record_id(meta, run_history.STORE_NONCES_KEY, row[MEMBER_ID_BYTES:])
        meta.set_int(_get_accepted_key(row[:MEMBER_ID_BYTES]), now_ms)
    meta.set(PENDING_REPORTS_KEY, None)


def confirm_loss(meta: MetaTable, now_ms: int) -> None:
    """Record that data was really lost, which makes earlier reporters trusted again."""
    meta.set_int(LOSS_CONFIRMED_KEY, now_ms)


def _load_rows(meta: MetaTable) -> list[bytes]:
    data = meta.get(PENDING_REPORTS_KEY) or b""
    return [data[offset : offset + _ROW_BYTES] for offset in range(0, len(data), _ROW_BYTES)]


def _get_accepted_key(member_id: bytes) -> str:
    return f"rollback_report_accepted/{member_id.hex()}"
