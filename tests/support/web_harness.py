"""Test harness: co-ops of real node contexts, and a running node with an HTTP client.

Data is copied between members directly, so no test waits for the network.
"""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, ClassVar

import aiohttp
import msgspec
from aiohttp import web
from yarl import URL

from coopnode.common import config
from coopnode.common.config import NodeConfig
from coopnode.common.data_dir import DataDirectory, DirectoryLock
from coopnode.common.environment import Environment
from coopnode.common.schemas import ApiRequest
from coopnode.node.governance.members.rpc_schemas import CreateCoop, CreateInvitation
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api.endpoints import ApiEndpoint, ResponseT
from coopnode.node.server.app import create_runner
from coopnode.node.state import keystore
from coopnode.node.state.context import NodeContext, open_context
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import invitation
from coopnode.protocol.limits import STREAM_MEMBERS, STREAM_PUBLIC
from coopnode.protocol.p2p.items import ItemKind
from tests.support.rpc import rpc
from tests.support.snapshots import CoopTemplates

Record = tuple[str, bytes, bytes]

MAX_TEMPLATE_AGE_S = 30
"""These nodes use the system clock, so a copy has been idle since its template was made."""


@dataclass
class OffsetClock:
    """The system clock plus an offset that a test can advance."""

    ahead_ms: int = 0

    def environment(self) -> Environment:
        return Environment(now_ms=self.now_ms, now_us=lambda: time.time_ns() // 1000 + self.ahead_ms * 1000)

    def now_ms(self) -> int:
        return time.time_ns() // 1_000_000 + self.ahead_ms


@dataclass
class MemberNode:
    """One member's node context and data directory lock."""

    context: NodeContext
    lock: DirectoryLock

    def run_operation(self, operation: Callable[..., Any], **arguments: Any) -> Any:
        """Run an RPC operation as the CLI would."""
        return self.context.write(operation, self.context, **arguments)

    def publish_records(self, rows: Iterable[Record]) -> None:
        """Publish encoded records without validating them."""

        def publish(tx: Transaction) -> None:
            tx.pending_edits.add(list(rows))
            self.context.publish(tx)

        self.context.write(publish)

    def close(self) -> None:
        self.context.database.close()
        self.lock.release()


def listing_record(sku: str, title: str, **fields: Any) -> Record:
    key = records.make_listing_key(sku)
    return LISTING, key, records.encode_record(LISTING, key, {"title": title, **fields})


def raw_listing_record(sku: str, value: dict[str, Any]) -> Record:
    """Return a listing record that bypasses validation."""
    return LISTING, sku.encode(), encode(value)


def stock_record(sku: str, **fields: Any) -> Record:
    key = records.make_stock_key(sku)
    return STOCK, key, records.encode_record(STOCK, key, fields)


@dataclass
class LocalCoop:
    """A co-op whose members exchange data only when `sync` is called."""

    templates: ClassVar[CoopTemplates | None] = None
    """Set by the fixture `copy_coops` while nothing is patched."""

    path: Path
    clock: OffsetClock = field(default_factory=OffsetClock)
    shops: list[MemberNode] = field(default_factory=list)
    recovery_keys: dict[str, str] = field(default_factory=dict)
    """By shop name."""

    def add_node(self, name: str, *, port: int = 8420) -> MemberNode:
        """Create a node that has not joined a co-op."""
        directory = DataDirectory(self.path / f"shop{len(self.shops)}")
        directory.create()
        world = self.clock.environment()
        keys, recovery_seed = keystore.generate_keys(world.random_bytes)
        self.recovery_keys[name] = keystore.format_recovery_key(recovery_seed)
        keystore.save_keys(directory.keys, keys, None, world.random_bytes)
        config.save_config(directory.config, NodeConfig(name=name, discovery=False, port=port))
        shop = MemberNode(*open_context(directory, world, None))
        self.shops.append(shop)
        return shop

    def create(self, *names: str, coop: str = "North") -> list[MemberNode]:
        """Create a co-op with these members, all admitted and with published contact records."""
        templates = LocalCoop.templates
        LocalCoop.templates = None  # A test's further co-ops need keys of their own.
        if templates is None or self.shops:
            return self._found(names, coop)

        def build(path: Path) -> LocalCoop:
            template = LocalCoop(path, self.clock)
            template._found(names, coop)
            return template

        key = LocalCoop, names, coop, self.clock.ahead_ms
        copy = templates.copy(key, build, self.path, clock=self.clock, max_age_s=MAX_TEMPLATE_AGE_S)
        self.shops.extend(copy.shops)
        self.recovery_keys.update(copy.recovery_keys)
        return self.shops

    def _found(self, names: tuple[str, ...], coop: str) -> list[MemberNode]:
        first = self.add_node(names[0])
        first.run_operation(rpc(CreateCoop), name=coop, charter="fast")
        text = first.run_operation(rpc(CreateInvitation), uses=100)["invitation"]
        for name in names[1:]:
            self._join(self.add_node(name), first, text)
        for shop in self.shops:
            shop.context.write(shop.context.publish_contact, [f"http://{len(self.shops)}.example"])
        self.sync()
        return self.shops

    def add_stranger(self) -> NodeContext:
        """Return a node that has a new identity and knows only the co-op's public genesis."""
        founder = self.shops[0].context
        stranger = self.add_node("Mallory").context
        bundle = founder.database.read(lambda tx: tx.blocks.get_genesis())
        assert bundle is not None
        stranger.write(stranger.import_genesis, bundle, founder.require_coop().coop_id)
        return stranger

    def _join(self, shop: MemberNode, first: MemberNode, text: str) -> None:
        invited = invitation.parse_invitation(text)
        bundle = first.context.database.read(lambda tx: tx.blocks.get_genesis())
        assert bundle is not None
        shop.context.write(shop.context.import_genesis, bundle, invited.coop_id)
        self._copy_blocks(first, shop)
        application = shop.context.write(shop.context.create_application, invited)
        both = [invited.statement.signed.to_bytes(), application]
        first.context.write(first.context.ingest_items, [(ItemKind.STATEMENT, data) for data in both])
        for _ in range(10):
            if shop.context.is_member:
                break
            self.sync()
        assert shop.context.is_member
        shop.context.write(shop.context.process_pending)

    def advance_time(self, seconds: int) -> None:
        """Advance the clock second by second, running consensus and syncing after each step."""
        for _ in range(seconds):
            self.clock.ahead_ms += 1_000
            for shop in self.shops:
                shop.context.write(shop.context.process_pending)
            self.sync()

    def sync(self) -> None:
        """Copy all blocks, signed items and records between all members."""
        for _ in range(2):
            for source in self.shops:
                for target in self.shops:
                    if source is not target and source.context.coop and target.context.coop:
                        self._copy_blocks(source, target)
                        self._copy_items(source, target)
                        target.context.write(target.context.record_peer_synced, source.context.member_id)
        for source in self.shops:
            for target in self.shops:
                if source is not target:
                    copy_streams(source.context, target.context)

    @staticmethod
    def _copy_items(source: MemberNode, target: MemberNode) -> None:
        known_ids = set(target.context.database.read(lambda tx: tx.gossip_items.list_ids()))
        items = source.context.database.read(lambda tx: tx.gossip_items.list_after(0, 100_000))
        if missing := [(item.kind, item.data) for item in items if item.item_id not in known_ids]:
            target.context.write(target.context.ingest_items, missing)

    @staticmethod
    def _copy_blocks(source: MemberNode, target: MemberNode) -> None:
        slot = target.context.require_state().slot
        blocks = source.context.database.read(lambda tx: tx.blocks.list_after(slot, 1000))
        if not blocks:
            return
        log = source.context.database.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.IDENTITY))
        error = target.context.write(target.context.import_blocks, blocks, [item.data for item in log])
        assert error is None

    def close(self) -> None:
        for shop in self.shops:
            shop.close()


def copy_streams(author: NodeContext, reader: NodeContext) -> None:
    """Copy the author's streams to the reader, as a sync would."""
    for number in (STREAM_PUBLIC, STREAM_MEMBERS):
        _copy_stream(author, reader, StreamId(author.member_id, number))


def _copy_stream(author: NodeContext, reader: NodeContext, stream: StreamId) -> None:
    source_state = author.database.read(lambda tx: tx.catalogs.get_stream(stream))
    if source_state is None or source_state.head is None:
        return
    head = source_state.head

    def apply(tx: Transaction) -> None:
        state = tx.catalogs.get_or_create_stream(stream)
        if state.head == head:
            return
        ops: dict[str, dict[bytes, bytes | None]] = {}
        for name in source_state.collections:
            local_records = dict(tx.catalogs.iter_records(stream, name))
            remote_records = author.database.read(_records, stream, name)
            ops[name] = {key: None for key in local_records if key not in remote_records} | dict(remote_records)
        state, _ = tx.catalogs.apply_deltas(state, ops)
        assert state.root == catalog_head.decode_head(head).state_root
        tx.catalogs.set_head(state, head)

    reader.database.write(apply)


def _records(tx: Transaction, stream: StreamId, collection: str) -> dict[bytes, bytes]:
    return dict(tx.catalogs.iter_records(stream, collection))


@dataclass
class RunningNode:
    """A node listening on 127.0.0.1, with an HTTP client."""

    node: NodeRuntime
    url: str
    client: aiohttp.ClientSession

    async def get(self, path: str, **options: Any) -> HttpResponse:
        return await self.request("GET", path, **options)

    async def request(self, method: str, path: str, **options: Any) -> HttpResponse:
        """Send a request with the path exactly as given, without encoding or normalizing it."""
        url = URL(self.url + path, encoded=True)
        async with self.client.request(method, url, allow_redirects=False, **options) as response:
            return HttpResponse(response.status, response.headers.copy(), await response.text(errors="replace"))

    async def json(self, path: str) -> Any:
        response = await self.get(path)
        assert response.status == 200, response.text
        return response.json()

    async def post(self, endpoint: ApiEndpoint[ResponseT], body: ApiRequest) -> ResponseT:
        """Send a request that must succeed, and decode the response by the endpoint's schema."""
        response = await self.request("POST", endpoint.path, json=msgspec.to_builtins(body))
        assert response.status == 200, response.text
        assert endpoint.response_type is not None
        return msgspec.json.decode(response.text, type=endpoint.response_type)

    async def perform(self, operation: Callable[..., Any], **arguments: Any) -> Any:
        """Run an RPC operation in the running node."""
        return await self.node.run_action(lambda tx: operation(tx, self.node.context, **arguments))

    async def publish(self, *rows: Record) -> None:
        """Publish encoded records and wait until they are searchable."""

        def publish_rows(tx: Transaction) -> None:
            tx.pending_edits.add(list(rows))
            self.node.context.publish(tx)

        await self.node.run_action(publish_rows)
        await self.wait_for_index()

    async def wait_for_index(self, timeout_s: float = 20.0) -> None:
        """Wait until the search index has caught up with the database."""
        last = await self.node.read(lambda tx: tx.catalogs.get_last_change_seq())
        await wait_until(lambda: self.node.indexer.searchable_seq >= last, timeout_s)


@dataclass
class HttpResponse:
    """A fully read HTTP response."""

    status: int
    headers: Any
    text: str

    def json(self) -> Any:
        return json.loads(self.text)


async def wait_until(condition: Callable[[], bool], seconds: float = 20.0) -> None:
    """Poll until *condition* is true, or fail after *seconds*."""
    deadline = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < deadline, "the condition was not met in time"
        await asyncio.sleep(0.005)


@asynccontextmanager
async def running_node(shop: MemberNode, *, index_timeout_s: float = 20.0) -> AsyncIterator[RunningNode]:
    """Run a member's node on a free port. The database is closed on exit."""
    node = NodeRuntime(shop.context)
    node.cut_off_monitor.grace_period_ms = 2**62  # members are synced by copying, so they never connect
    runner = create_runner(node)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    url = f"http://127.0.0.1:{runner.addresses[0][1]}"
    async with aiohttp.ClientSession() as client:
        try:
            await node.start(url)
            server = RunningNode(node, url, client)
            await server.wait_for_index(index_timeout_s)
            yield server
        finally:
            await node.stop()
            await runner.cleanup()
