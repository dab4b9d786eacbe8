"""Workers respond like the main process, see every change and are replaced when they die."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest

from coopnode.modules.hub.workers.service import WorkerPool
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.inventory.rpc_schemas import SetStock
from coopnode.shop.moderation.rpc_schemas import HideTarget
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record, wait_until

pytestmark = pytest.mark.on_file
PATHS = (
    *("/api/v1/products?q=hammer&explain=1", "/api/v1/products?in_stock=1", "/api/v1/listings?q=claw"),
    *("/api/v1/products/1", "/api/v1/products?limit=0", "/?q=hammer", "/", "/product/7"),
)


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = LocalCoop(tmp_path)
    anna, bert = coop.create("Anna", "Bert")
    bert.publish_records([listing_record("k", "Knife")])
    coop.sync()
    anna.publish_records(
        [
            listing_record("a", "Claw hammer", price_minor=500, currency="EUR"),
            stock_record("a", updated_at_ms=1, quantity_milli=1_000),
        ]
    )
    anna.context.config = replace(anna.context.config, workers=1)
    async with running_node(anna) as server:
        await wait_until(lambda: server.node.services.get(WorkerPool).ready_count == 1)
        yield server
    coop.close()


@pytest.fixture
def workers_only(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make searches fail in the main process, so that only workers can serve them."""

    def answer(*_: object) -> None:
        raise AssertionError("the main process served the search")

    monkeypatch.setattr(SearchService, "search", answer)


async def test_worker_response_matches_main_process(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    by_worker = [await node.get(path) for path in PATHS]
    await node.node.services.get(WorkerPool).stop()
    await node.perform(rpc(SetStock), sku="a", quantity_milli=1_000)  # invalidates the response cache
    for path, worker_response in zip(PATHS, by_worker, strict=True):
        main_response = await node.get(path)
        assert (main_response.status, main_response.headers["Content-Type"]) == (
            worker_response.status,
            worker_response.headers["Content-Type"],
        ), path
        if path.startswith("/api") and main_response.status == 200:
            assert main_response.json().keys() == worker_response.json().keys()
            assert main_response.json().get("total") == worker_response.json().get("total"), path


@pytest.mark.usefixtures("workers_only")
async def test_worker_sees_every_change(node: RunningNode) -> None:
    async def count_products(query: str) -> int:
        return int((await node.json(f"/api/v1/products?{query}"))["total"])

    assert (await count_products("in_stock=1"), await count_products("q=saw")) == (1, 0)
    await node.perform(rpc(SetStock), sku="a", quantity_milli=0)
    await node.publish(listing_record("s", "Saw"))
    for query, total in {"in_stock=1": 0, "q=saw": 1}.items():
        while await count_products(query) != total:
            pass
    assert await count_products("q=knife") == 1
    await node.perform(rpc(HideTarget), member="Bert", sku="k", reason="Recalled")
    assert await count_products("q=knife") == 0


async def test_dead_worker_is_replaced_without_failed_requests(node: RunningNode) -> None:
    for worker in list(node.node.services.get(WorkerPool).workers.values()):
        worker.process.kill()
        assert (await node.json("/api/v1/products?q=hammer"))["total"] == 1
        await worker.process.wait()
    assert (await node.json("/api/v1/products?q=claw"))["total"] == 1
    await wait_until(lambda: node.node.services.get(WorkerPool).ready_count == 0)
    await wait_until(lambda: node.node.services.get(WorkerPool).ready_count == 1)
    assert (await node.json("/api/v1/products?q=claw+hammer"))["total"] == 1


async def test_requests_with_cookies_go_to_the_main_process(node: RunningNode, workers_only: None) -> None:
    assert (await node.get("/?q=hammer")).status == 200
    assert (await node.get("/?q=hammer", headers={"Cookie": "whatever=1"})).status == 500
