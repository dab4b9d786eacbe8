"""Workers answer as the node itself would, hear of each change, and are not missed when they die."""

from __future__ import annotations

from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path

import pytest

from coopnode import desk
from coopnode.catalog.market import Market
from tests.node.server.coops import Coop, Running, listing, running, stock, until

pytestmark = pytest.mark.on_file  # the worker opens it; test_hub_workers.py has PostgreSQL
PATHS = (
    *("/api/v1/products?q=hammer&explain=1", "/api/v1/products?in_stock=1", "/api/v1/listings?q=claw"),
    *("/api/v1/products/1", "/api/v1/products?limit=0", "/?q=hammer", "/", "/product/7"),
)


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Running]:
    coop = Coop(tmp_path)
    (anna,) = coop.found("Anna")
    anna.put(
        [listing("a", "Claw hammer", price_minor=500, currency="EUR"), stock("a", said_ms=1, quantity_milli=1_000)]
    )
    anna.core.config = replace(anna.core.config, workers=1)
    async with running(anna) as found:
        await until(lambda: found.crew.ready == 1)
        yield found
    coop.close()


@pytest.fixture
def alone(monkeypatch: pytest.MonkeyPatch) -> None:
    """The node's own process answers nothing that a worker could."""

    def answer(*_: object) -> None:
        raise AssertionError("the node has answered itself")

    monkeypatch.setattr(Market, "answer", answer)


async def test_a_worker_says_what_the_node_would_say(node: Running, monkeypatch: pytest.MonkeyPatch) -> None:
    by_worker = [await node.get(path) for path in PATHS]
    await node.crew.stop()
    await node.perform(desk.stock.set_quantity, sku="a", quantity_milli=1_000)  # what was kept counts no more
    for path, theirs in zip(PATHS, by_worker, strict=True):
        own = await node.get(path)
        assert (own.status, own.headers["Content-Type"]) == (theirs.status, theirs.headers["Content-Type"]), path
        if path.startswith("/api") and own.status == 200:
            assert own.json().keys() == theirs.json().keys()
            assert own.json().get("total") == theirs.json().get("total"), path


@pytest.mark.usefixtures("alone")
async def test_a_worker_hears_of_each_change(node: Running) -> None:
    async def found(query: str) -> int:
        return int((await node.json(f"/api/v1/products?{query}"))["total"])

    assert (await found("in_stock=1"), await found("q=saw")) == (1, 0)
    await node.perform(desk.stock.set_quantity, sku="a", quantity_milli=0)
    await node.publish(listing("s", "Saw"))
    for query, total in {"in_stock=1": 0, "q=saw": 1}.items():
        while await found(query) != total:
            pass


async def test_a_dead_worker_is_not_missed(node: Running) -> None:
    for worker in list(node.crew.workers.values()):
        worker.process.kill()
        assert (await node.json("/api/v1/products?q=hammer"))["total"] == 1
        await worker.process.wait()
    assert (await node.json("/api/v1/products?q=claw"))["total"] == 1
    await until(lambda: node.crew.ready == 0)
    await until(lambda: node.crew.ready == 1)
    assert (await node.json("/api/v1/products?q=claw+hammer"))["total"] == 1


async def test_who_may_have_a_session_is_answered_by_the_node(node: Running, alone: None) -> None:
    assert (await node.get("/?q=hammer")).status == 200
    assert (await node.get("/?q=hammer", headers={"Cookie": "whatever=1"})).status == 500
