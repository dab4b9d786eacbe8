"""Peers' reports that this database was rolled back to a backup, and when to trust them.

Only peers may notice a rollback, but a false report causes a needless resync. A report without proof is therefore
trusted only once per member and interval, unless a data loss has been confirmed since. Lost data that bears our own
signature is proof and is always trusted. `CatalogPublisher` performs the recovery.
"""

from __future__ import annotations

from coopnode.node.storage import instance_ids
from coopnode.node.storage.meta import MetaTable
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.durations import DAY_MS

REPORT_INTERVAL_MS = 60 * DAY_MS
"""How long a member's further reports are ignored after one was accepted, unless a loss is confirmed."""
PENDING_REPORTS_KEY = "pending_rollback_reports"
"""Key in `meta`: trusted reports not yet acted on, each a member ID and the ID it knows our database by."""
LOSS_CONFIRMED_KEY = "rollback_confirmed_ms"
"""Key in `meta`: when a reported loss was last confirmed."""
_ROW_BYTES = MEMBER_ID_BYTES + instance_ids.ID_BYTES


def is_report_trusted(meta: MetaTable, member_id: bytes, now_ms: int) -> bool:
    """Return whether to believe a member's unproven report that our database was rolled back."""
    accepted_ms = meta.get_int(_get_accepted_key(member_id))
    return accepted_ms <= meta.get_int(LOSS_CONFIRMED_KEY) or not 0 <= now_ms - accepted_ms < REPORT_INTERVAL_MS


def record_report(meta: MetaTable, member_id: bytes, store_generation: bytes) -> None:
    """Store a peer's report that our database was rolled back, until it is acted on.

    *store_generation* is the random ID by which the peer knows our database, or empty.
    """
    if member_id not in get_reporters(meta):
        meta.set(
            PENDING_REPORTS_KEY,
            (meta.get(PENDING_REPORTS_KEY) or b"") + member_id + store_generation.ljust(instance_ids.ID_BYTES, b"\0"),
        )


def get_reporters(meta: MetaTable) -> set[bytes]:
    """Return the members whose reports that our database was rolled back have not been acted on yet."""
    return {row[:MEMBER_ID_BYTES] for row in _load_rows(meta)}


def accept_reports(meta: MetaTable, now_ms: int) -> None:
    """Mark peers' pending reports that our database was rolled back as handled.

    Any database ID named in a report is saved as a former ID of our database.
    """
    for row in _load_rows(meta):
        if any(row[MEMBER_ID_BYTES:]):
            instance_ids.record_id(meta, instance_ids.STORE_NONCES_KEY, row[MEMBER_ID_BYTES:])
        meta.set_int(_get_accepted_key(row[:MEMBER_ID_BYTES]), now_ms)
    meta.set(PENDING_REPORTS_KEY, None)


def confirm_loss(meta: MetaTable, now_ms: int) -> None:
    """Record that our database really lost data, which makes us trust peers' next rollback reports."""
    meta.set_int(LOSS_CONFIRMED_KEY, now_ms)


def _load_rows(meta: MetaTable) -> list[bytes]:
    data = meta.get(PENDING_REPORTS_KEY) or b""
    return [data[offset : offset + _ROW_BYTES] for offset in range(0, len(data), _ROW_BYTES)]


def _get_accepted_key(member_id: bytes) -> str:
    return f"rollback_report_accepted/{member_id.hex()}"
