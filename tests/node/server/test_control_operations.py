"""Tests for commands that a running node serves while it does other work."""

from __future__ import annotations

import asyncio
import threading
from dataclasses import replace
from pathlib import Path

import msgspec

from coopnode.node.server.control_operations import ControlOperations
from coopnode.node.server.shutdown import ShutdownController
from coopnode.node.storage import Transaction
from tests.support.network import run_cluster


async def test_audit_ignores_a_block_that_is_not_committed(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, _bert = await cluster.copy_coop("anna", "bert")
        context = anna.node.context
        is_writing = threading.Event()
        is_audited = threading.Event()

        def hold_uncommitted_block(_tx: Transaction) -> None:
            coop = context.require_coop()
            state = replace(coop.state, slot=coop.state.slot + 1, elected=(context.member_id,))
            context.ingest.coop = msgspec.structs.replace(coop, state=state)
            is_writing.set()
            is_audited.wait(1)
            context.ingest.coop = coop

        writing = asyncio.create_task(anna.node.write(hold_uncommitted_block))
        assert await asyncio.to_thread(is_writing.wait, 30)
        result = await ControlOperations(anna.node, ShutdownController()).dispatch("minutes.verify", {})
        is_audited.set()
        await writing
        assert msgspec.to_builtins(result)["faults"] == []
