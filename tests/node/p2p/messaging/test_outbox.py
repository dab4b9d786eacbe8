"""Tests for outbox scheduling: fairness, backoff and clock jumps."""

from __future__ import annotations

import pytest

from coopnode.node.p2p.messaging.outbox import INITIAL_BACKOFF_MS, MAX_BACKOFF_MS, apply_backoff
from coopnode.node.storage.tables.messages import OutboxEntry

pytestmark = pytest.mark.quick


def test_retry_delay_doubles_up_to_maximum() -> None:
    entry = OutboxEntry(b"", b"", None, 0, 0, 0, 0, "")
    delays = []
    for _ in range(12):
        entry = apply_backoff(entry, 0, "away")
        delays.append(entry.next_attempt_ms)
    assert delays[:3] == [INITIAL_BACKOFF_MS, 2 * INITIAL_BACKOFF_MS, 4 * INITIAL_BACKOFF_MS]
    assert delays[-1] == MAX_BACKOFF_MS
