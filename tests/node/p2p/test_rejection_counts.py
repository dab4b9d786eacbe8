"""Tests that a burst of rejections is counted in full with few writes."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

import pytest

from coopnode.node.p2p import admission
from coopnode.protocol.errors import RejectionReason


@pytest.mark.parametrize("batched", [True, False])
async def test_rejections_are_written_in_batches(monkeypatch: pytest.MonkeyPatch, batched: bool) -> None:
    monkeypatch.setattr(admission, "BATCH_INTERVAL_S", 0.01)
    written: list[int] = []

    async def write(_: Any, batch: Sequence[admission.RejectionEntry]) -> None:
        written.append(len(batch))
        await asyncio.sleep(0)

    shared_log = admission.RejectionLog(write)
    counts = (
        (shared_log if batched else admission.RejectionLog(write)).record(RejectionReason.MALFORMED, "no", 1)
        for _ in range(100)
    )
    await asyncio.gather(*counts)
    assert written == ([1, 99] if batched else [1] * 100)
