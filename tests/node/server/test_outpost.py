"""A worker on another machine: it needs the address of the database, reads there, and hands the rest to the node."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from coopnode import desk
from coopnode.config import Config
from coopnode.errors import NodeError
from coopnode.folder import Folder
from coopnode.server import connections
from coopnode.server.crew import INTRODUCTION
from coopnode.store import StoreError, database
from tests import postgres
from tests.node.server.coops import Coop, Shop, listing, running, stock, until

try:
    from coopnode.server.outpost import Outpost, serve
    from coopnode.store import address, reaching
except (ImportError, StoreError):
    pytest.skip(postgres.NO_DRIVER, allow_module_level=True)

DOCS = Path(__file__).parents[3] / "docs" / "large-hub.md"


@pytest.fixture
def anna(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Shop:
    """A member whose store lies in PostgreSQL."""
    monkeypatch.setattr(database, "Store", postgres.server().store)
    (anna,) = Coop(tmp_path).found("Anna")
    anna.core.config = replace(anna.core.config, store=postgres.server().url(anna.core.folder.database))
    return anna


def let_read(store: str) -> str:
    """Make the role for workers as docs/large-hub.md says it; return the address with which it comes."""
    (statements,) = re.findall(r"```sql\n(.*?)```", DOCS.read_text("utf-8"), re.DOTALL)
    line = reaching.reach(address.read(store))
    schema = line.ask("SELECT current_schema()").rows[0][0]
    line.run(f"DROP ROLE IF EXISTS reader; {statements}; GRANT USAGE ON SCHEMA {schema} TO reader")
    line.close()
    return store.replace("//coopnode@", "//reader@")


@asynccontextmanager
async def worker(path: Path, store: str) -> AsyncIterator[str]:
    """Run a worker that knows nothing but an address; return where it answers."""
    await asyncio.to_thread(path.mkdir)
    ready: asyncio.Future[str] = asyncio.get_running_loop().create_future()
    serving = asyncio.create_task(serve(Folder(path), Config(store=store, port=0), "", ready.set_result))
    both: set[asyncio.Future[Any]] = {serving, ready}
    await asyncio.wait(both, return_when=asyncio.FIRST_COMPLETED)
    try:
        yield ready.result()
    finally:
        serving.cancel()
        await asyncio.gather(serving, return_exceptions=True)


async def test_a_worker_answers_from_the_database_and_hands_the_rest_on(tmp_path: Path, anna: Shop) -> None:
    anna.put([listing("a", "Claw hammer"), stock("a", said_ms=1, quantity_milli=1_000)])
    store = let_read(anna.core.config.store)
    async with AsyncExitStack() as stack:
        client = await stack.enter_async_context(aiohttp.ClientSession())
        async with running(anna) as node:
            await until(lambda: bool(anna.core.store.read(lambda tables: tables.meta.get(INTRODUCTION))))
            url = await stack.enter_async_context(worker(tmp_path / "far", store))

            async def found(question: str) -> int:
                async with client.get(f"{url}/api/v1/products?{question}") as answer:
                    return int((await answer.json())["total"])

            async def said(path: str) -> tuple[int, str]:
                async with client.get(url + path) as answer:
                    return answer.status, await answer.text()

            while await said("/readyz") != (200, "ready\n"):
                pass
            assert await found("q=hammer") == 1
            await node.perform(desk.stock.set_quantity, sku="a", quantity_milli=0)
            while await found("in_stock=1"):
                pass
            await node.publish(listing("b", "Sledge hammer"))
            while await found("q=hammer") < 2:
                pass
            assert (await said("/members"))[0] == 200, "the node has answered"

            postgres.server().stop()
            while await said("/readyz") != (503, "The PostgreSQL database of the node does not answer.\n"):
                pass
            postgres.server().start()
            while await said("/readyz") != (200, "ready\n"):
                pass
            assert await found("q=hammer") == 2
        assert await found("q=hammer") == 2, "the node has stopped, and buyers are answered"
        status, text = await said("/api/v1/members")
        assert (status, "the shop's own node is away" in text) == (503, True)


async def test_a_worker_says_what_it_lacks(tmp_path: Path, anna: Shop) -> None:
    store = anna.core.config.store
    folder = Folder(tmp_path)

    def lacks(address: str) -> str:
        with pytest.raises((NodeError, StoreError)) as caught:
            Outpost(folder, Config(store=address), "")
        return str(caught.value)

    assert "There is no node in this PostgreSQL database" in lacks(postgres.server().url(tmp_path / "empty"))
    assert "has left no word for workers. Start it once" in lacks(store)
    assert "does not answer" in lacks("postgresql://coopnode@127.0.0.1:9/hub")
    newer = "INSERT INTO _sqlite_migrations (migration_set, name, applied_at) VALUES ('coopnode', 'm999', '2099')"
    anna.core.store.write(lambda tables: tables.connection.execute(newer))
    assert "of a newer version of coopnode than this one" in lacks(store)


async def test_a_worker_guards_its_port_as_a_node_does(
    tmp_path: Path, anna: Shop, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running(anna):
        await until(lambda: bool(anna.core.store.read(lambda tables: tables.meta.get(INTRODUCTION))))
    monkeypatch.setattr(connections, "LOOK_SECONDS", 0.01)
    monkeypatch.setattr(connections.Connections.__init__, "__defaults__", (1, 1))
    async with worker(tmp_path / "far", anna.core.config.store) as url, asyncio.timeout(20):
        lines = [await asyncio.open_connection(*url.removeprefix("http://").split(":")) for _ in range(2)]
        ends = [asyncio.create_task(reader.read()) for reader, _ in lines]
        ended, _ = await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        assert len(ended) == 1, "one connection too many"
        for _, writer in lines:
            writer.close()
        await asyncio.gather(*ends, return_exceptions=True)
