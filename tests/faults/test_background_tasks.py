"""Inject exceptions into every background task of a complete node."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterator
from contextlib import contextmanager
from html import unescape
from pathlib import Path

import pytest

from coopnode.modules.feeds.service import get_scheduler
from coopnode.modules.standing_orders.service import StandingOrderService
from coopnode.node.catalog.search import indexer
from coopnode.node.server.middleware import connection_limits
from coopnode.node.state import supervision, wakeups
from tests.faults.hostile.honest_node import run_honest_node
from tests.support.admin_session import log_in_admin
from tests.support.fork_server import run_forked
from tests.support.monitoring import read_metrics
from tests.support.web_harness import wait_until

ESSENTIAL_TASKS = {"gossip ingest", "search index", "message delivery", "jobs", "notifications"}
"""Those that `HonestNode.check` depends on."""
SUPERVISORS = {"serve", "rerun_on_change"}
"""Coroutines that only start and stop other tasks."""


async def test_each_failing_task_is_reported_and_resumes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    waiting = supervision.waiting
    repaired = set[str]()
    resumed = set[str]()

    @contextmanager
    def fail_round() -> Iterator[None]:
        task = asyncio.current_task()
        assert task is not None
        if task.get_name() not in repaired:
            raise RecursionError(f"injected into {task.get_name()}")
        resumed.add(task.get_name())
        with waiting():
            yield

    for module in (supervision, wakeups, connection_limits):
        monkeypatch.setattr(module, "waiting", fail_round)
    monkeypatch.setattr(supervision, "MAX_RESTART_DELAY_S", 0.5)
    monkeypatch.setattr(indexer, "RETRY_DELAY_S", 0.5)
    async with run_honest_node(tmp_path) as honest:
        context = honest.node.context
        get_scheduler(honest.node).wake()  # starts on first use
        honest.node.services.get(StandingOrderService)

        def list_running() -> set[str]:
            """Return the names of all working tasks on the event loop, supervised or not."""
            others = asyncio.all_tasks() - {asyncio.current_task()}
            return {task.get_name() for task in others if getattr(task.get_coro(), "__name__", "") not in SUPERVISORS}

        def list_stalled() -> set[str]:
            return {task.name for task in context.tasks.list_stalled()}

        await wait_until(lambda: list_running() == list_stalled(), 60)
        names = list_stalled()
        assert names > ESSENTIAL_TASKS | {"backups", "consensus and publishing", "feeds", "standing orders"}

        ready = await honest.http.get("/readyz")
        metrics = await read_metrics(honest.http)
        dashboard = unescape((await (await log_in_admin(honest.http)).get("/admin")).text)
        command = ["--home", str(context.data_dir.path), "doctor", "--json"]
        doctor = await asyncio.to_thread(run_forked, command, timeout_s=120)
        errors = "".join(row["message"] for row in json.loads(doctor.stdout)["findings"] if row["status"] == "error")
        assert (ready.status, doctor.returncode) == (503, 1)
        assert "injected" not in ready.text
        for name in names:
            assert f"'{name}'" in ready.text
            assert metrics[f'coopnode_task_stalled{{task="{name}"}}'] == 1
            assert f"RecursionError: injected into {name}" in errors
            assert f"RecursionError: injected into {name}" in dashboard

        repaired |= ESSENTIAL_TASKS | {"relay polling", "message maintenance"}
        await honest.check()  # while all the others keep failing
        await wait_until(lambda: not list_stalled() & ESSENTIAL_TASKS, 60)
        repaired |= names
        await wait_until(lambda: resumed >= names, 60)
        await honest.check()
