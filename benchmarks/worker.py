"""Run an instrumented node process: `python -m benchmarks.worker ROLE DIRECTORY ...`.

`author` publishes listings and serves them until stdin closes. `follower` starts as an admitted member with no data and
reports when all listings are verified, durable and searchable.
"""

from __future__ import annotations

import asyncio
import json
import pickle
import resource
import sys
import time
from collections.abc import Iterator
from itertools import islice
from pathlib import Path
from typing import Any

from benchmarks.listing_generator import ListingGenerator
from coopnode.common import config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.governance.members.rpc_schemas import CreateCoop, CreateInvitation
from coopnode.node.p2p.join import join_coop
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.app import serve
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import LISTING
from coopnode.shop.imports.rpc_schemas import (
    AddImportRows,
    BeginImport,
    CommitImport,
    ContinueImport,
    ImportReport,
    PreviewImport,
)

BATCH_SIZE = 2_000
ENV = Environment()


def init_data_dir(path: Path, name: str) -> None:
    """Create a data directory with new keys."""
    data_dir = DataDirectory(path)
    data_dir.create()
    keys, _ = keystore.generate_keys(ENV.random_bytes)
    keystore.save_keys(data_dir.keys, keys, None, ENV.random_bytes)
    config.save_config(data_dir.config, config.NodeConfig(name=name, port=0, discovery=False))


def report_to_parent(**values: Any) -> None:
    """Print one JSON line for the parent process."""
    print(json.dumps(values), flush=True)


def get_peak_memory_mb() -> float:
    """Return the peak resident memory of this process."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024


def write_listing_batches(path: Path, count: int, seed: int) -> int:
    """Write generated listings to a file and return their size. Batching keeps them out of peak memory."""
    size = 0
    listings = ListingGenerator(seed).generate_listings(count)
    with path.open("wb") as file:
        while rows := [(LISTING, key, value) for key, value in islice(listings, BATCH_SIZE)]:
            size += sum(len(key) + len(value) for _, key, value in rows)
            pickle.dump(rows, file)
    return size


def read_listing_batches(path: Path) -> Iterator[list[tuple[str, bytes, bytes]]]:
    """Yield the batches written by `write_listing_batches`."""
    with path.open("rb") as file:
        while True:
            try:
                yield pickle.load(file)
            except EOFError:
                return


async def run_author(context: NodeContext, count: int, seed: int) -> None:
    """Create a co-op, invite the follower, publish listings and serve them."""

    async def work(node: NodeRuntime) -> None:
        await node.execute(CreateCoop("Benchmark", charter="fast"))
        result = await node.execute(CreateInvitation(uses=100, days=1, endpoints=[node.url]))
        report_to_parent(invitation=result.invitation)
        await asyncio.to_thread(sys.stdin.readline)  # Wait until the follower has been admitted.
        listings_path = context.data_dir.path.parent / "listings"
        size = await asyncio.to_thread(write_listing_batches, listings_path, count, seed)
        started = time.perf_counter()
        cpu = time.process_time()
        await node.execute(BeginImport())
        for rows in read_listing_batches(listings_path):
            await node.execute(AddImportRows(rows))
        await node.execute(CommitImport((await node.execute(PreviewImport())).plan_id, "", ImportReport(), b""))
        while (await node.execute(ContinueImport())).remaining_batches:
            pass
        durable_s = time.perf_counter() - started
        await wait_until_indexed(node)
        searchable_s = time.perf_counter() - started
        await wait_until_ranked(node)
        report_to_parent(
            published_seconds=durable_s,
            searchable_seconds=searchable_s,
            cpu_seconds=time.process_time() - cpu,
            listing_bytes=size / count,
            memory_mb=get_peak_memory_mb(),
        )
        await asyncio.to_thread(sys.stdin.readline)
        report_to_parent(memory_mb=get_peak_memory_mb(), cpu_seconds=time.process_time())
        raise asyncio.CancelledError

    await serve_while(context, work)


async def run_follower(context: NodeContext, count: int) -> None:
    """Replicate all listings and report the timings."""

    async def work(node: NodeRuntime) -> None:
        while not node.gossiper.get_connections():
            await asyncio.sleep(0.001)
        started = time.perf_counter()
        cpu = time.process_time()
        stored_s = None
        while True:
            stored_count = await node.read(_count_listings)
            if stored_count >= count and stored_s is None:
                stored_s = time.perf_counter() - started
            if stored_s is not None and node.indexer.searchable_seq >= node.context.database.read(_get_last_change):
                break
            await asyncio.sleep(max(0.01, count / 1e7))  # Polling competes with the writer for the GIL.
        seconds = time.perf_counter() - started
        connections = node.gossiper.get_connections().values()
        searchable_count = node.indexer.search("", 1, 0).total
        cpu_seconds = time.process_time() - cpu
        await wait_until_ranked(node)
        report_to_parent(
            seconds=seconds,
            ranked_seconds=time.perf_counter() - started,
            stored_seconds=stored_s,
            cpu_seconds=cpu_seconds,
            wire_bytes=sum(connection.bytes_in for connection in connections),
            searchable_count=searchable_count,
            memory_mb=get_peak_memory_mb(),
            disk_bytes=sum(file.stat().st_size for file in context.data_dir.path.rglob("*") if file.is_file()),
        )
        raise asyncio.CancelledError

    await serve_while(context, work)


async def wait_until_indexed(node: NodeRuntime) -> None:
    """Wait until the index has caught up with the database."""
    while node.indexer.searchable_seq < await node.read(_get_last_change):
        await asyncio.sleep(0.01)


async def wait_until_ranked(node: NodeRuntime) -> None:
    """Wait until no listing has only a quick document."""
    while node.indexer.index.unranked_count:
        await asyncio.sleep(0.05)


def _get_last_change(tx: Transaction) -> int:
    return tx.catalogs.get_last_change_seq()


def _count_listings(tx: Transaction) -> int:
    return tx.catalogs.count_records(LISTING)


async def serve_while(context: NodeContext, work: Any) -> None:
    """Serve the node until *work* finishes."""
    tasks: list[asyncio.Task[None]] = []
    main = asyncio.current_task()

    def start_work(node: NodeRuntime) -> None:
        task = asyncio.create_task(work(node))
        tasks.append(task)

        def on_done(done: asyncio.Task[None]) -> None:
            if not done.cancelled() and done.exception() is not None:
                print(repr(done.exception()), file=sys.stderr)
            if main is not None:
                main.cancel()

        task.add_done_callback(on_done)

    try:
        await serve(context, on_ready=start_work)
    except asyncio.CancelledError:
        pass


async def join_and_leave(context: NodeContext, invitation: str) -> None:
    """Join a co-op and exit once admitted."""
    await join_coop(context, invitation)

    async def work(node: NodeRuntime) -> None:
        while not context.is_member:
            await asyncio.sleep(0.05)
        await asyncio.sleep(0.2)
        raise asyncio.CancelledError

    await serve_while(context, work)
    report_to_parent(joined=True)


def main() -> None:
    """Run the role given on the command line."""
    role, path, *args = sys.argv[1:]
    if role == "init":
        init_data_dir(Path(path), args[0])
        return
    context, lock = open_context(DataDirectory(Path(path)), ENV, None)
    if role == "author":
        asyncio.run(run_author(context, int(args[0]), int(args[1])))
    elif role == "join":
        asyncio.run(join_and_leave(context, args[0]))
    else:
        asyncio.run(run_follower(context, int(args[0])))
    lock.release()


if __name__ == "__main__":
    main()
