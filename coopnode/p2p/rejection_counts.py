"""Count rejected connections by reason, without recording who was rejected.

Counts are written at most once per second, so that a flood of connections cannot overload the disk.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Any

from coopnode.protocol.errors import RejectionReason
from coopnode.storage import Transaction

BATCH_INTERVAL_S = 1.0
RejectionEntry = tuple[RejectionReason, str, int]


class RejectionLog:
    """Writes counts of rejected connections to the database in batches. *write* runs a write transaction."""

    def __init__(self, write: Callable[..., Awaitable[Any]]) -> None:
        self._write = write
        self._pending: list[RejectionEntry] = []
        self._is_writing = False

    async def record(self, reason: RejectionReason, detail: str, now_ms: int) -> None:
        """Count a rejected connection in the database, batching writes. Raises DiskError."""
        self._pending.append((reason, detail, now_ms))
        if self._is_writing:
            return
        self._is_writing = True
        try:
            while self._pending:
                batch, self._pending = self._pending, []
                await self._write(_record_rejections, batch)
                await asyncio.sleep(BATCH_INTERVAL_S)
        finally:
            self._is_writing = False


def _record_rejections(tx: Transaction, rejections: Sequence[RejectionEntry]) -> None:
    for reason, detail, now_ms in rejections:
        tx.meta.record_rejection(reason.value, detail, now_ms)
