"""A node that restarts while all other members are away, so that nobody confirms its clock."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any
from unittest.mock import AsyncMock

import pytest

from coopnode.node.p2p.peer_clocks import ClockMonitor, can_run_timers
from coopnode.protocol.durations import DAY_MS
from tests.support.members import InMemoryCoop


@pytest.mark.parametrize(("days", "is_believed"), [(30, True), (365, False)])
def test_timers_run_again_after_an_hour_or_after_a_day_if_the_gap_is_implausible(
    net: InMemoryCoop, days: int, is_believed: bool
) -> None:
    net.create_coop("anna", "bert")
    context = net["anna"].context
    context.peer_clock_base_ms = context.env.now_ms() - context.env.monotonic_ms() - days * DAY_MS
    assert not context.database.read(can_run_timers, context)
    net.clock.tick(60)
    assert context.database.read(can_run_timers, context) == is_believed

    host: Any = SimpleNamespace(context=context, write=AsyncMock(side_effect=context.write))
    monitor = ClockMonitor(host, AsyncMock(get_connections=dict))
    for _ in range(24):
        net.clock.tick(60)
        asyncio.run(monitor.check())
    assert context.database.read(can_run_timers, context)
