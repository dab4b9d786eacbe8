"""A node with 100 members' catalogs, written directly to its database because replicating them is slow.

The database, signatures, index and server are real. `python -m benchmarks.hub DIRECTORY` serves the node.
"""

from __future__ import annotations

import asyncio
import random
import shutil
import sys
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

import aiohttp

from benchmarks.coop_builder import ENV, create_charter, create_data_dir, store_catalog
from benchmarks.listing_generator import ListingGenerator
from benchmarks.worker import get_peak_memory_mb, report_to_parent, serve_while, wait_until_indexed, wait_until_ranked
from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.modules.hub.workers.read_worker import NONCE_META_KEY, discard_foreign_index
from coopnode.modules.hub.workers.service import WorkerPool
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext, open_context
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING, PROFILE, PROFILE_KEY, STOCK
from coopnode.protocol.limits import MAX_FOUNDERS

SEED = 5


def populate_hub(
    path: Path, count: int, members: int = MAX_FOUNDERS, listings: Iterator[tuple[bytes, bytes]] | None = None
) -> None:
    """Create a node that stores and indexes *count* listings, spread over *members* members.

    *listings* yields (SKU, encoded listing). By default they are generated.
    """
    rng = random.Random(7)
    listings = listings or ListingGenerator(SEED).generate_listings(count)
    keys = [create_data_dir(path, "Hub")] + [keystore.generate_keys(ENV.random_bytes)[0] for _ in range(members - 1)]
    coop_id, bundle = create_charter(keys)
    context, lock = open_context(DataDirectory(path), ENV, None)
    context.write(context.import_genesis, bundle, coop_id)
    for number, member_keys in enumerate(keys):
        location = {"lat_e7": rng.randrange(10_000_000), "lon_e7": 0}
        deltas = {
            LISTING: dict(islice(listings, count // members)),
            PROFILE: {
                PROFILE_KEY: records.encode_record(PROFILE, PROFILE_KEY, {"name": f"Shop {number}", "place": location})
            },
        }
        deltas[STOCK] = {
            (stock_key := records.make_stock_key(sku.decode())): records.encode_record(
                STOCK, stock_key, {"updated_at_ms": 1, "quantity_milli": 1_000 * rng.randrange(3)}
            )
            for sku in deltas[LISTING]
        }
        context.write(store_catalog, context, member_keys, coop_id, deltas)
    indexer = SearchIndexer(context.data_dir.index, context.database)
    indexer.catch_up_sync()
    indexer.index.close()
    context.database.close()
    lock.release()


async def change_stock_forever(node: NodeRuntime) -> None:
    """Change the stock of one seller ten times a second. Every third change sells a product out."""
    context = node.context
    rng = random.Random(SEED)
    keys = list((await node.read(lambda tx: tx.catalogs.scan(context.publisher.stream, STOCK, "", 100))).records)
    while True:
        key = rng.choice(keys)
        pause = asyncio.create_task(asyncio.sleep(0.1))
        stock = {key: records.encode_record(STOCK, key, {"updated_at_ms": 2, "quantity_milli": rng.randrange(3)})}
        change = await node.write(store_catalog, context, context.keys, context.require_coop().coop_id, {STOCK: stock})
        node.indexer.submit_change(*change)
        await pause


def get_worker_settings(count: int) -> dict[str, str]:
    """Return the environment variables that give a node *count* workers."""
    return {"COOPNODE_WORKERS": str(count), "COOPNODE_WORKER_PORT": "0"}


def copy_index_to_workers(context: NodeContext) -> None:
    """Spare the workers building the same index, which would compete with the measurement."""
    nonce = context.database.read(lambda tx: tx.meta.get(NONCE_META_KEY)) or b""
    for number in range(context.config.workers):
        data_dir = DataDirectory(context.data_dir.path / f"worker-{number}")
        shutil.rmtree(data_dir.path, ignore_errors=True)
        data_dir.path.mkdir()
        discard_foreign_index(data_dir, nonce)
        shutil.copytree(context.data_dir.index, data_dir.index)


async def wait_for_workers(node: NodeRuntime) -> list[str]:
    """Return the URLs of the node's workers once they answer searches themselves."""
    if not node.context.config.workers:
        return []
    while node.get_worker_count() < node.context.config.workers:
        await asyncio.sleep(0.05)
    urls = list(node.services.get(WorkerPool).workers)
    async with aiohttp.ClientSession() as session:
        for url in urls:
            while not (await session.head(f"{url}/readyz")).ok:
                await asyncio.sleep(0.1)
    return urls


def serve(context: NodeContext, lock: DirectoryLock) -> None:
    """Run a populated node, print its URL once everything is searchable, and stop when stdin closes.

    A line on stdin starts `change_stock_forever`.
    """

    async def serve_until_eof(node: NodeRuntime) -> None:
        while node.indexer.searchable_seq < 0:
            await asyncio.sleep(0.05)
        await wait_until_indexed(node)
        await wait_until_ranked(node)
        report_to_parent(
            member=context.member_id.hex(),
            url=node.url,
            urls=[node.url, *await wait_for_workers(node)],
            memory_mb=get_peak_memory_mb(),
        )
        if await asyncio.to_thread(sys.stdin.readline):
            async with asyncio.TaskGroup() as tasks:
                changes = tasks.create_task(change_stock_forever(node))
                await asyncio.to_thread(sys.stdin.read)
                changes.cancel()
        raise asyncio.CancelledError

    copy_index_to_workers(context)
    asyncio.run(serve_while(context, serve_until_eof))
    lock.release()


def main() -> None:
    """Serve the node in the directory given on the command line."""
    serve(*open_context(DataDirectory(Path(sys.argv[1])), ENV, None))


if __name__ == "__main__":
    main()
