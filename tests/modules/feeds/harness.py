"""Test harness for feeds: a single-member co-op, a manual clock and local HTTP servers."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import Any, TypeVar, cast

from aiohttp import web

from coopnode.modules.feeds.connector_protocol import ConnectorSteps, FeedRequest, FeedResponse, ProductBatch
from coopnode.modules.feeds.http_client import FeedHttpClient
from coopnode.modules.feeds.operations import get_feed_log
from coopnode.modules.feeds.rpc_schemas import AddFeed, GetFeedLog, RemoveFeed
from coopnode.modules.feeds.run_log import FeedRunResult, FeedTrigger
from coopnode.modules.feeds.scheduler import FeedScheduler
from coopnode.modules.feeds.service import FeedService
from coopnode.modules.feeds.tables import FeedTable
from coopnode.modules.feeds.writeback.tables import FeedSaleRow, FeedSaleStatus, FeedSaleTable
from coopnode.node.inventory.rpc_schemas import GetInventoryItem, ListInventory
from coopnode.node.runtime.job_runner import JobRunner
from coopnode.node.runtime.module_services import ModuleServices
from coopnode.node.runtime.registry import get_job_kind
from coopnode.node.state.context import NodeContext
from coopnode.node.state.host import NodeHost
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, decode_record
from coopnode.protocol.limits import STREAM_PUBLIC
from coopnode.shop.imports.models import RowResult
from tests.support.jobs import run_due_jobs
from tests.support.members import FakeClock, InMemoryCoop
from tests.support.rpc import rpc

T = TypeVar("T")
HEADER = "sku,title,price,quantity\n"


@dataclass
class FeedHarness:
    """Stand-in for a running node, without peer networking."""

    context: NodeContext
    clock: FakeClock
    directory: Path
    published: list[int] = field(default_factory=list)
    """Number of records changed by each published head."""
    waited_s: list[float] = field(default_factory=list)
    sale_ids: Iterator[int] = field(default_factory=count)

    def __post_init__(self) -> None:
        self.client = FeedHttpClient(self._sleep)
        self.services = ModuleServices(cast("Any", self))
        self.scheduler = self.services.get(FeedService).scheduler = FeedScheduler(cast(NodeHost, self), self.client)

    async def _sleep(self, seconds: float) -> None:
        self.waited_s.append(seconds)
        await asyncio.sleep(0)

    async def read(self, function: Callable[..., T], *args: object) -> T:
        return self.context.database.read(function, *args)

    async def write(self, function: Callable[..., T], *args: Any) -> T:
        return self.context.write(function, *args)

    async def yield_to_writers(self) -> None:
        """Let a test act between the steps of an import."""

    async def run_action(self, action: Callable[[Transaction], T]) -> T:
        result, post_commit = self.context.commit(action)
        self.published += [head.head.delta_op_count for head in post_commit.published]
        return result

    def execute(self, operation: Callable[..., Any], **arguments: Any) -> Any:
        return self.context.write(operation, self.context, **arguments)

    def add_feed(self, source: str | Path, name: str = "till", **options: Any) -> Any:
        return self.execute(rpc(AddFeed), name=name, source=str(source), **options)

    def remove_feed(self, name: str) -> None:
        """Remove a feed, keeping its listings."""
        self.execute(rpc(RemoveFeed), name=name)

    async def tick(self, seconds: int = 0) -> None:
        """Advance the clock, run the scheduler once and wait for the runs it starts."""
        self.clock.now_us += seconds * 1_000_000
        await self.scheduler.poll()
        await run_due_jobs(JobRunner(cast("Any", self), get_job_kind))
        await self.scheduler.wait_idle()

    async def run_scheduled(self, name: str) -> FeedRunResult:
        """Advance to the feed's next scheduled run and return its log entry."""
        await self.tick(30 * 60)
        return self.run_log(name)[0]

    async def sell(self, sku: str, quantity: int, location: str = "", sale: str = "") -> str:
        """Record a sale and return the quantity left in the source, or the write-back status if it was not sent."""
        sale = sale or f"sale {next(self.sale_ids)}"
        assert await self.scheduler.queue_sale(sku, location, -quantity, reference=sale)
        await self.tick()
        record = self.last_sale(sku)
        return record.remaining_stock if record.status is FeedSaleStatus.REPORTED else record.status.value

    def last_sale(self, sku: str) -> FeedSaleRow:
        """Return the most recent sale of a SKU."""
        origin = self.context.database.read(lambda tx: tx.table(FeedTable).get_origin(sku))
        assert origin is not None
        sales = self.context.database.read(lambda tx: tx.table(FeedSaleTable).list_recent(origin[0], 100))
        return next(item for item in sales if item.sku == sku)

    async def run_feed(self, name: str = "till", **options: bool) -> FeedRunResult:
        return await self.scheduler.run(name, FeedTrigger.MANUAL, **options)

    def write_csv(self, *rows: str, name: str = "stock.csv") -> Path:
        path = self.directory / name
        path.write_text(HEADER + "".join(f"{row}\n" for row in rows), "utf-8")
        return path

    def stock(self) -> dict[str, str | None]:
        """Return the quantity of each SKU as shown to the seller."""
        listings = self.context.database.read(rpc(ListInventory), self.context)["listings"]
        return {item["sku"]: item["quantity"] for item in listings}

    def published_listings(self) -> dict[str, Any]:
        """Return the listings that are on sale, sorted by SKU."""
        stream = StreamId(self.context.member_id, STREAM_PUBLIC)
        rows = self.context.database.read(lambda tx: sorted(tx.catalogs.iter_records(stream, LISTING)))
        return {key.decode(): decode_record(LISTING, key, value) for key, value in rows}

    def is_degraded(self, name: str) -> bool:
        return self.context.database.read(get_feed_log, self.context, GetFeedLog(name)).is_degraded

    def taxes(self) -> dict[str, tuple[int | str | None, bool | None]]:
        """Return the tax rate in basis points and the tax-included flag of each SKU, where set."""
        listings = (
            self.context.database.read(rpc(GetInventoryItem), self.context, sku=sku)["listing"] for sku in self.stock()
        )
        return {
            sku: (item.get("tax_bp"), item.get("tax_included"))
            for sku, item in zip(self.stock(), listings, strict=True)
        }

    def run_log(self, name: str = "till") -> list[FeedRunResult]:
        return self.context.database.read(get_feed_log, self.context, GetFeedLog(name)).runs


def make_rows(count: int, *, price: str = "10.00", start: int = 0) -> list[str]:
    return [f"a{number:03d},Article {number},{price},{number + 1}" for number in range(start, start + count)]


def make_harness(net: InMemoryCoop, directory: Path) -> FeedHarness:
    net.create_coop("anna")
    directory.mkdir(exist_ok=True)
    return FeedHarness(net["anna"].context, net.clock, directory)


def run_conversation(conversation: ConnectorSteps, respond: Callable[[FeedRequest], FeedResponse]) -> list[RowResult]:
    """Drive a connector without I/O or delays and return its import results."""
    outcomes: list[RowResult] = []
    response = None
    while True:
        try:
            step = conversation.send(response)
        except StopIteration:
            return outcomes
        response = respond(step) if isinstance(step, FeedRequest) else None
        if isinstance(step, ProductBatch):
            outcomes += step.results.values()


@asynccontextmanager
async def serve_http(handle: Callable[[web.Request], Awaitable[web.StreamResponse]]) -> AsyncIterator[str]:
    """Serve all requests with `handle` and yield the base URL."""
    app = web.Application()
    app.router.add_route("*", "/{path:.*}", handle)
    runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    try:
        yield f"http://127.0.0.1:{runner.addresses[0][1]}"
    finally:
        await runner.cleanup()
