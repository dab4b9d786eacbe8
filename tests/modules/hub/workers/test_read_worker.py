"""A worker needs only the database URL: it reads from there and proxies the rest to the node."""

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

from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError
from coopnode.modules.admin_api.rpc_schemas import AddApiToken
from coopnode.modules.hub.workers.service import WORKER_INFO_META_KEY
from coopnode.node.inventory.rpc_schemas import SetStock
from coopnode.node.server.middleware import connection_limits
from coopnode.node.storage import StorageError, database
from tests.support import postgres
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, MemberNode, listing_record, running_node, stock_record, wait_until

try:
    from coopnode.modules.hub.postgres.driver import PostgresDriver
    from coopnode.modules.hub.workers.read_worker import ReadWorker, serve
except (ImportError, StorageError):
    pytest.skip(postgres.MISSING_DRIVER_MESSAGE, allow_module_level=True)

DOCS = Path(__file__).parents[4] / "docs" / "operators" / "scaling.md"


@pytest.fixture
def anna(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> MemberNode:
    """A member whose database is in PostgreSQL."""
    monkeypatch.setattr(database, "Database", postgres.get_server().open_database)
    (anna,) = LocalCoop(tmp_path).create("Anna")
    anna.context.config = replace(
        anna.context.config, database_url=postgres.get_server().url(anna.context.data_dir.database)
    )
    return anna


def create_reader_role(store: str) -> str:
    """Create the workers' read-only role with the SQL from the documentation and return its database URL."""
    (statements,) = re.findall(r"```sql\n(CREATE ROLE.*?)```", DOCS.read_text("utf-8"), re.DOTALL)
    connection = PostgresDriver(store)
    schema = connection.execute("SELECT current_schema()").rows[0][0]
    connection.execute_script(f"DROP ROLE IF EXISTS reader; {statements}; GRANT USAGE ON SCHEMA {schema} TO reader")
    connection.close()
    return store.replace("//coopnode@", "//reader@")


@asynccontextmanager
async def running_worker(path: Path, store: str) -> AsyncIterator[str]:
    """Run a worker that is given only a database URL, and yield its base URL."""
    await asyncio.to_thread(path.mkdir)
    ready: asyncio.Future[str] = asyncio.get_running_loop().create_future()
    serving = asyncio.create_task(
        serve(DataDirectory(path), NodeConfig(database_url=store, port=0), "", ready.set_result)
    )
    pending: set[asyncio.Future[Any]] = {serving, ready}
    await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
    try:
        yield ready.result()
    finally:
        serving.cancel()
        await asyncio.gather(serving, return_exceptions=True)


async def test_worker_reads_database_and_proxies_the_rest(tmp_path: Path, anna: MemberNode) -> None:
    anna.publish_records([listing_record("a", "Claw hammer"), stock_record("a", updated_at_ms=1, quantity_milli=1_000)])
    store = create_reader_role(anna.context.config.database_url)
    async with AsyncExitStack() as stack:
        client = await stack.enter_async_context(aiohttp.ClientSession())
        async with running_node(anna) as node:
            await wait_until(lambda: bool(anna.context.database.read(lambda tx: tx.meta.get(WORKER_INFO_META_KEY))))
            url = await stack.enter_async_context(running_worker(tmp_path / "far", store))

            async def count_products(query: str) -> int:
                async with client.get(f"{url}/api/v1/products?{query}") as response:
                    return int((await response.json())["total"])

            async def fetch(path: str) -> tuple[int, str]:
                async with client.get(url + path) as response:
                    return response.status, await response.text()

            while await fetch("/readyz") != (200, "ready\n"):
                pass
            assert await count_products("q=hammer") == 1
            await node.perform(rpc(SetStock), sku="a", quantity_milli=0)
            while await count_products("in_stock=1"):
                pass
            await node.publish(listing_record("b", "Sledge hammer"))
            while await count_products("q=hammer") < 2:
                pass
            assert (await fetch("/members"))[0] == 200, "proxied to the node"
            token = (await node.node.execute(AddApiToken("till", role="catalog"))).secret
            headers = {"Authorization": f"Bearer {token}"}
            async with client.put(f"{url}/api/v1/admin/stock/b", json={"quantity": 3}, headers=headers) as response:
                assert response.status == 200
            async with client.get(f"{url}/api/v1/admin/products/b", headers=headers) as response:
                assert (await response.json())["quantity"] == 3
            assert (await fetch("/api/v1/admin/products/b"))[0] == 401, "the response to the token was not cached"

            postgres.get_server().stop()
            while await fetch("/readyz") != (503, "The node's database is not responding.\n"):
                pass
            postgres.get_server().start()
            while await fetch("/readyz") != (200, "ready\n"):
                pass
            assert await count_products("q=hammer") == 2
        assert await count_products("q=hammer") == 2, "search still works after the node has stopped"
        for path in ("/", "/?q=hammer", f"/listing/{anna.context.member_id.hex()}/a"):
            assert (await fetch(path))[0] == 200, path
        status, text = await fetch("/api/v1/members")
        assert (status, "temporarily unavailable, but you can still search" in text) == (503, True)


async def test_worker_reports_startup_errors(tmp_path: Path, anna: MemberNode) -> None:
    store = anna.context.config.database_url
    directory = DataDirectory(tmp_path)

    def startup_error(address: str) -> str:
        with pytest.raises((NodeError, StorageError)) as caught:
            ReadWorker(directory, NodeConfig(database_url=address), "")
        return str(caught.value)

    assert "This PostgreSQL database contains no node" in startup_error(postgres.get_server().url(tmp_path / "empty"))
    assert "has not published its worker settings to this database" in startup_error(store)
    assert "is not responding" in startup_error("postgresql://coopnode@127.0.0.1:9/hub")
    newer = "INSERT INTO _sqlite_migrations (migration_set, name, applied_at) VALUES ('coopnode', 'm999', '2099')"
    anna.context.database.write(lambda tx: tx.connection.execute(newer))
    assert "uses a newer version of coopnode than this one" in startup_error(store)


async def test_worker_enforces_connection_limits(
    tmp_path: Path, anna: MemberNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running_node(anna):
        await wait_until(lambda: bool(anna.context.database.read(lambda tx: tx.meta.get(WORKER_INFO_META_KEY))))
    monkeypatch.setattr(connection_limits, "SWEEP_INTERVAL_S", 0.01)
    monkeypatch.setattr(connection_limits.ConnectionLimiter.__init__, "__defaults__", (1, 1))
    async with running_worker(tmp_path / "far", anna.context.config.database_url) as url, asyncio.timeout(20):
        streams = [await asyncio.open_connection(*url.removeprefix("http://").split(":")) for _ in range(2)]
        ends = [asyncio.create_task(reader.read()) for reader, _ in streams]
        ended, _ = await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        assert len(ended) == 1, "one connection exceeds the limit"
        for _, writer in streams:
            writer.close()
        await asyncio.gather(*ends, return_exceptions=True)
