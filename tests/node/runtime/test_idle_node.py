"""An idle node sleeps, and still reacts to changes. Time is skipped, so that the default intervals apply."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path

import pytest

from coopnode.node.runtime.backups import service as backup_service
from coopnode.node.state import supervision
from coopnode.node.storage import Transaction
from coopnode.node.storage.change_log import ChangeLog
from tests.support.network import LiveNode, run_cluster, wait_until

pytestmark = pytest.mark.quick

STEP_S = 0.5
MAX_WAKEUPS_PER_MINUTE = Counter(
    {
        "clock jumps": 60,
        "consensus and publishing": 13,
        "connection limits": 12,  # the public port and the tunnels
        "anti-entropy": 4,
        "search index": 3,
        "message maintenance": 1,
        "throttle": 1,
    }
)
"""Every other task must not wake at all."""


class IdleCoop:
    """Two nodes whose clocks can skip. It counts the wake-ups of Anna's tasks."""

    def __init__(self, anna: LiveNode, bert: LiveNode, monkeypatch: pytest.MonkeyPatch) -> None:
        self.anna = anna
        self.bert = bert
        self.wakeups = Counter[str]()
        self.clock_error_s = 0
        self._skipped_ns = 0
        monotonic_ns = time.monotonic_ns
        time_ns = time.time_ns
        monkeypatch.setattr(time, "monotonic_ns", lambda: monotonic_ns() + self._skipped_ns)
        monkeypatch.setattr(time, "time_ns", lambda: time_ns() + self._skipped_ns + self.clock_error_s * 10**9)
        monkeypatch.setattr(asyncio.get_running_loop(), "time", lambda: time.monotonic_ns() / 1e9)
        monkeypatch.setattr(supervision, "report_progress", self._count_wakeup)  # called at the end of every wait

    def _count_wakeup(self) -> None:
        state = supervision._get_own_state()
        if state is not None and state.supervisor is self.anna.context.tasks:
            self.wakeups[state.name] += 1

    async def skip(self, duration_s: float) -> None:
        clock = asyncio.get_running_loop().time
        end_s = clock() + duration_s
        while clock() + STEP_S < end_s:
            self._skipped_ns += int(STEP_S * 1e9)
            for live in (self.anna, self.bert):  # so that time cannot run away from their threads
                await live.node.write(lambda _: None)
                await live.node.read(lambda _: None)
            for _ in range(10):  # enough for a ping and its pong
                await asyncio.sleep(0)
            await wait_until(lambda: not self.anna.node.continuous_backup._writes, "for the backup")


@pytest.fixture
async def coop(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[IdleCoop]:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        await bert.add_listing("rye", "Rye")
        await wait_until(lambda: anna.get_roots() == bert.get_roots())
        anna.node.start_task("continuous backup", anna.node.continuous_backup.run)
        anna.node.start_task("storefront domains", partial(anna.node.domains.run, anna.context.wakeups))
        idle_coop = IdleCoop(anna, bert, monkeypatch)
        await idle_coop.skip(150)  # What follows a start has ended by then.
        idle_coop.wakeups.clear()
        yield idle_coop
        await anna.node.continuous_backup.stop()


def get_last_backup_change(tx: Transaction) -> int:
    return ChangeLog(tx.connection).get_last_seq()


@pytest.mark.on_file  # It reads the backup's change log.
async def test_node_sleeps_until_a_change_concerns_it(coop: IdleCoop) -> None:
    database = coop.anna.context.database
    version = database.version
    await coop.skip(60)
    assert coop.wakeups - MAX_WAKEUPS_PER_MINUTE == {}
    assert database.version == version, "an idle node writes nothing"

    coop.wakeups.clear()
    last_change = database.read(get_last_backup_change)
    for number in range(4):
        await coop.bert.add_listing("rye", f"Rye {number}")
        await wait_until(lambda: coop.anna.get_roots() == coop.bert.get_roots())
        await coop.skip(backup_service.INTERVAL_S)
    assert set(coop.wakeups - MAX_WAKEUPS_PER_MINUTE) <= {"gossip ingest", "broadcast", "search index"}
    assert database.read(get_last_backup_change) == last_change

    coop.wakeups.clear()
    await coop.anna.add_listing("oats", "Oats")
    await coop.skip(backup_service.INTERVAL_S + 2)
    assert {"continuous backup", "inventory"} <= set(coop.wakeups)

    await coop.skip(30)
    coop.wakeups.clear()
    coop.clock_error_s = 5
    await coop.skip(3)
    assert {"clocks", "inventory", "jobs", "message delivery"} <= set(coop.wakeups)
