"""The node's own workers see every change, leave sessions to the node, and are replaced when they die."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from unittest.mock import patch

import aiohttp
import pytest

from coopnode.common.session_cookies import get_buyer_cookie_name, get_session_cookie_name
from coopnode.modules.hub.workers.read_worker import open_reader_database
from coopnode.modules.hub.workers.service import WorkerPool
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.catalog.skipped_records import SkippedRecords, load_valid_counts
from coopnode.node.governance.members.rpc_schemas import CreateCoop
from coopnode.node.inventory.rpc_schemas import SetStock
from coopnode.node.storage import open_database
from coopnode.protocol.catalog.records import LISTING
from coopnode.shop.moderation.rpc_schemas import HideTarget
from tests.support import postgres
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record, wait_until

pytestmark = pytest.mark.on_file


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    """A node on SQLite with one worker. Searches fail with status 500 unless the worker serves them."""
    with closing(LocalCoop(tmp_path)) as coop, patch.object(SearchService, "search", None):
        anna, bert = coop.create("Anna", "Bert")
        bert.publish_records([listing_record("k", "Knife")])
        coop.sync()
        anna.publish_records([listing_record("a", "Hammer"), stock_record("a", updated_at_ms=1, quantity_milli=1_000)])
        anna.context.config = replace(anna.context.config, workers=1, worker_port=0)
        async with running_node(anna) as server:
            yield server


async def get_status(url: str, **headers: str) -> int:
    async with aiohttp.request("GET", url, headers=headers) as response:
        return response.status


async def wait_for_worker(node: RunningNode) -> str:
    workers = node.node.services.get(WorkerPool).workers
    await wait_until(lambda: bool(workers))
    (url,) = workers
    while await get_status(f"{url}/readyz") != 200:
        pass
    return url


async def test_worker_sees_every_change_and_ends_with_the_node(node: RunningNode) -> None:
    async def wait_for_total(query: str, total: int) -> None:
        while True:
            async with aiohttp.request("GET", f"{url}/api/v1/products?{query}") as response:
                if (await response.json())["total"] == total:
                    return

    url = await wait_for_worker(node)
    await wait_for_total("in_stock=1", 1)
    await node.perform(rpc(SetStock), sku="a", quantity_milli=0)
    await wait_for_total("in_stock=1", 0)
    await wait_for_total("q=knife", 1)
    await node.perform(rpc(HideTarget), member="Bert", sku="k", reason="Recalled")
    await wait_for_total("q=knife", 0)

    pool = node.node.services.get(WorkerPool)
    pool.workers[url].kill()
    await wait_until(lambda: not pool.workers)
    await node.publish(listing_record("s", "Saw"))
    url = await wait_for_worker(node)
    await wait_for_total("q=saw", 1)
    process = pool.workers[url]
    await pool.stop()
    assert process.returncode == 0


async def test_only_sessions_and_storefronts_go_to_the_node(node: RunningNode) -> None:
    url = f"{await wait_for_worker(node)}/?q=hammer"
    assert await get_status(url, Cookie=f"_ga=1; {get_session_cookie_name(bytes(20))}=1") == 200
    for get_name in (get_session_cookie_name, get_buyer_cookie_name):
        assert await get_status(url, Cookie=f"{get_name(node.node.context.member_id)}=1") == 500
    assert await get_status(url, Host="tools.example.org") == 500
    assert await get_status(f"{url}&via=tools") == 500


@pytest.mark.parametrize("engine", ["sqlite", "postgresql"])
def test_invalid_listing_does_not_make_a_worker_write(tmp_path: Path, engine: str) -> None:
    path = tmp_path / "node.db"
    url = postgres.get_server().url(path) if engine == "postgresql" else ""
    with closing(open_database(path, url)), closing(open_reader_database(path, url)) as reader:
        skipped = SkippedRecords(reader)
        skipped.add(bytes(20), LISTING, b"a", ValueError())
        skipped.save()
        assert not reader.read(load_valid_counts)


async def test_worker_notices_a_new_coop(tmp_path: Path) -> None:
    with closing(LocalCoop(tmp_path)) as coop:
        anna = coop.add_node("Anna")
        anna.context.config = replace(anna.context.config, workers=1, worker_port=0)
        async with running_node(anna) as node:
            url = await wait_for_worker(node)
            await node.perform(rpc(CreateCoop), name="Valley", charter="fast")
            page = ""
            while "Valley" not in page:
                async with aiohttp.request("GET", url) as response:
                    page = await response.text()
