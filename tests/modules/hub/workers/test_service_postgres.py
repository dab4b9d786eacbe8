"""Workers of a node that uses PostgreSQL."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from coopnode.common import config
from coopnode.modules.hub.workers.service import WorkerPool
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.inventory.rpc_schemas import SetStock
from coopnode.node.storage import database
from tests.support import postgres
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, listing_record, running_node, stock_record, wait_until


async def test_worker_reads_from_postgresql(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(database, "Database", postgres.get_server().open_database)
    coop = LocalCoop(tmp_path)
    (anna,) = coop.create("Anna")
    anna.publish_records([listing_record("a", "Claw hammer"), stock_record("a", updated_at_ms=1, quantity_milli=1_000)])
    directory = anna.context.data_dir
    config.update_setting(directory.config, "database_url", postgres.get_server().url(directory.database))
    anna.context.config = replace(anna.context.config, workers=1)
    async with running_node(anna) as node:
        await wait_until(lambda: node.node.services.get(WorkerPool).ready_count == 1)
        monkeypatch.setattr(SearchService, "search", None)  # searches fail in the main process
        assert (await node.json("/api/v1/products?q=hammer"))["total"] == 1
        await node.perform(rpc(SetStock), sku="a", quantity_milli=0)
        while (await node.json("/api/v1/products?in_stock=1"))["total"]:
            pass
    assert not directory.database.exists()
    coop.close()
