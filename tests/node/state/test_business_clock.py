"""Which time a node goes by when its clock, its records and the other members disagree. Times are days from now."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from coopnode.common.environment import Environment
from coopnode.node.state.business_clock import BusinessClock
from coopnode.protocol.durations import DAY_MS
from tests.support.members import InMemoryCoop
from tests.support.network import run_cluster, wait_until

NOW_MS = 1_800_000_000_000


def start(net: InMemoryCoop, own_days: int) -> BusinessClock:
    clock = BusinessClock(Environment(now_ms=lambda: NOW_MS + own_days * DAY_MS, monotonic_ms=lambda: 0))
    net["anna"].context.database.read(clock.load)
    return clock


def meet(net: InMemoryCoop, clock: BusinessClock, *peer_days: int) -> float:
    clock.compare([NOW_MS + days * DAY_MS for days in peer_days], founded_ms=NOW_MS - DAY_MS, is_proven=False)
    net["anna"].context.write(clock.save)
    return (clock.now_ms() - NOW_MS) / DAY_MS


@pytest.mark.parametrize(
    ("own", "peers", "expected"),
    [
        (-3_000, [], 0),
        (-3_000, [2], 2),
        (-3_000, [400], 0),
        (-3_000, [60, 60], 60),
        (400, [0, 0], 0),
        (-2, [0, 0], 0),
        (60, [], 60),
        (60, [0], 60),
        (0, [2], 0),
        (0, [2, 3], 0),
        (0, [0, 2, 2], 0),
        (0, [32, 32], 32),
        (0, [180, 180], 180),
        (0, [32], 0),
        (0, [400, 400], 0),
        (0, [-400, -400], 0),
    ],
)
def test_time_after_a_restart(net: InMemoryCoop, own: int, peers: list[int], expected: int) -> None:
    net.create_coop("anna")
    meet(net, start(net, 0))
    assert meet(net, start(net, own), *peers) == expected
    assert meet(net, start(net, expected)) == expected, "a wrong clock leaves nothing behind"


def test_unconfirmed_leap_is_forgotten_and_confirmed_clock_is_not_overruled(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    meet(net, start(net, 400))
    clock = start(net, 0)
    assert meet(net, clock) == meet(net, clock, 0, 0) == meet(net, clock, 2, 2) == 0


def test_members_who_claim_a_long_absence_leave_nothing_behind(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    clock = start(net, 0)
    assert meet(net, clock, 180, 180) == 180
    assert meet(net, start(net, 0)) == meet(net, clock, 0, 0) == 0


async def test_running_node_follows_two_members_until_its_clock_is_corrected(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, *_ = await cluster.create_coop("anna", "bert", "carla")
        context = anna.node.context
        await wait_until(lambda: len(anna.node.get_connections()) == 2)
        env = context.system_env
        # The status message must show the jump too, because that makes the members send their clocks again.
        context.system_env = context.clock.system_env = replace(env, now_ms=lambda: env.now_ms() + 400 * DAY_MS)
        await wait_until(lambda: abs(context.env.now_ms() - env.now_ms()) < 60_000)
        context.system_env = context.clock.system_env = env
        assert not context.clock.is_corrected
