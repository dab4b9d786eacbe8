"""Remember that a limit has turned buyers away, so that the owner is told."""

from __future__ import annotations

from enum import StrEnum

import msgspec
from msgspec import Struct

from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS, HOUR_MS

RECORD_INTERVAL_MS = HOUR_MS
"""Further refusals within this time are not recorded, so that a flood causes no writes."""


class RefusalKind(StrEnum):
    """What buyers did not get. The values are keys in `meta` and codes of alerts."""

    VISITORS = "visitors_refused"
    EMAILS = "emails_held_back"


class _Refusal(Struct):
    at_ms: int
    guest_checkouts_per_hour: int


def is_recent(tx: Transaction, context: NodeContext, kind: RefusalKind, max_age_ms: int = DAY_MS) -> bool:
    """Return whether there was such a refusal lately, and the owner has not changed the limit since."""
    if (stored := tx.meta.get(kind.value)) is None:
        return False
    refusal = msgspec.json.decode(stored, type=_Refusal)
    is_same_limit = refusal.guest_checkouts_per_hour == context.config.guest_checkouts_per_hour
    return is_same_limit and 0 <= context.env.now_ms() - refusal.at_ms < max_age_ms


def record_refusal(tx: Transaction, context: NodeContext, kind: RefusalKind) -> None:
    """Note that a limit has just turned someone away."""
    if not is_recent(tx, context, kind, RECORD_INTERVAL_MS):
        refusal = _Refusal(context.env.now_ms(), context.config.guest_checkouts_per_hour)
        tx.meta.set(kind.value, msgspec.json.encode(refusal))
