"""A complete node for hostile input to aim at, and a check that it still does its work.

    async with run_honest_node(directory) as honest:
        await honest.http.request("POST", "/cart", data=b"...")
        await honest.check()

The node runs in this process, on this event loop, as `coopnode run` would start it. Only HTTP, SMTP and RPC operations
are used to check it.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager, closing
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import aiohttp
from aiosmtpd.smtp import SMTP, Envelope

from coopnode.node.governance.rpc_schemas import CastBallot, CreateProposal, GetProposal
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.app import serve
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.p2p.items import ItemKind
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, stock_record

HONEST_NAME = "The Mill"
_POLL_INTERVAL_S = 0.2
_VOTING_WINDOW_MS = 60_000


class NodeStuckError(AssertionError):
    """The honest node no longer does part of its work."""


@dataclass
class MailSink:
    """An SMTP handler that accepts every message."""

    recipients: list[str] = field(default_factory=list)
    messages: list[Envelope] = field(default_factory=list)

    async def handle_DATA(self, _: Any, __: Any, envelope: Envelope) -> str:  # noqa: N802
        self.recipients += envelope.rcpt_tos
        self.messages.append(envelope)
        return "250 OK"


@dataclass
class HonestNode:
    """The running node of a co-op's founder. The other members in `coop.shops` only vote as tellers."""

    coop: LocalCoop
    http: RunningNode
    mail: MailSink
    timeout_s: float = 90.0
    """How long each step of `check` may take."""
    check_count: int = 0
    _cursors: dict[bytes, int] = field(default_factory=dict)

    @property
    def node(self) -> NodeRuntime:
        return self.http.node

    async def check(self) -> None:
        """Publish and find a product, take an order, send its email and decide a vote. Raises NodeStuckError.

        Advances the co-op's clock by a minute.
        """
        self.check_count += 1
        sku = f"check{self.check_count}"
        address = f"buyer@check{self.check_count}.example"
        await self.publish_product(sku, f"Rye loaf {sku}")
        await self._take_order(sku, address)
        await self._decide_vote()

        async def has_email() -> bool:
            return address in self.mail.recipients

        await self.wait_for("send the order confirmation", has_email)

    async def publish_product(self, sku: str, title: str, **fields: Any) -> None:
        """Publish a product that is in stock, and wait until a search for its title finds it."""
        rows = [
            listing_record(sku, title, **{"price_minor": 350, "currency": "EUR", **fields}),
            stock_record(sku, updated_at_ms=self.coop.clock.now_ms(), quantity_milli=1_000_000),
        ]
        await self.node.write(lambda tx: tx.pending_edits.add(rows))
        await self.node.run_action(lambda tx: self.node.context.publish(tx))

        async def is_found() -> bool:
            response = await self.http.get("/api/v1/products", params={"q": title})
            return response.status == 200 and f'"{sku}"' in response.text

        await self.wait_for("find its new product", is_found)

    async def wait_for(self, work: str, is_done: Callable[[], Awaitable[bool]]) -> None:
        """Poll *is_done*. Raises NodeStuckError, which names the *work*, if the node stops or the time is up."""
        deadline_s = time.monotonic() + self.timeout_s
        while True:
            if self.node.failed is not None and self.node.failed.done():
                raise NodeStuckError(f"the node stopped: {self.node.failed.exception()!r}")
            if await is_done():
                return
            if time.monotonic() > deadline_s:
                raise NodeStuckError(f"the node did not {work}")
            await asyncio.sleep(_POLL_INTERVAL_S)

    async def exchange_gossip(self) -> None:
        """Run consensus on all members, and pass their blocks and new signed items to and from the node."""
        own = self.node.context
        await self.node.run_action(lambda tx: own.process_pending(tx))
        items = await self.node.read(self._list_new_items, own)
        for shop in self.coop.shops[1:]:
            other = shop.context
            await asyncio.to_thread(other.write, other.import_blocks, await self.node.read(_list_blocks, other), [])
            await asyncio.to_thread(other.write, other.ingest_items, items)
            await self.node.import_blocks(other.database.read(_list_blocks, own), [])
            await self.node.ingest_items(other.database.read(self._list_new_items, other), None)

    def _list_new_items(self, tx: Transaction, source: NodeContext) -> list[tuple[ItemKind, bytes]]:
        items = tx.gossip_items.list_after(self._cursors.get(source.member_id, 0), 100_000)
        self._cursors[source.member_id] = tx.gossip_items.get_last_seq()
        return [(item.kind, item.data) for item in items]

    async def _take_order(self, sku: str, address: str) -> None:
        order = {"member": self.node.context.member_id.hex(), "items": [{"sku": sku, "quantity": 1}]}
        body = {"orders": [order | {"max_total": {"minor": 10_000, "currency": "EUR"}}]}
        customer = {"customer": {"name": "Gil", "email": address}}
        response = await self.http.request("POST", "/api/v1/checkout", json=body | customer)
        if response.status >= 300:
            raise NodeStuckError(f"the node refused an order: {response.status} {response.text}")

        async def is_accepted() -> bool:
            checkout = await self.http.json(f"/api/v1/orders/{response.json()['access_token']}")
            return bool(checkout["orders"][0]["status"] == "accepted")

        await self.wait_for("accept an order", is_accepted)

    async def _decide_vote(self) -> None:
        title = f"Open on day {self.check_count}?"
        poll = (await self.http.perform(rpc(CreateProposal), title=title, window_ms=_VOTING_WINDOW_MS))["id"]

        async def has_state(*states: str) -> bool:
            await self.exchange_gossip()
            return (await self.http.perform(rpc(GetProposal), proposal=poll))["state"] in states

        await self.wait_for("open a poll", lambda: has_state("open"))
        await self.http.perform(rpc(CastBallot), proposal=poll, choice="yes")
        await self.exchange_gossip()  # The other tellers must have the ballot before the poll closes.
        self.coop.clock.ahead_ms += _VOTING_WINDOW_MS
        await self.wait_for("decide a vote", lambda: has_state("passed", "enacted"))


def _list_blocks(tx: Transaction, reader: NodeContext) -> list[bytes]:
    return tx.blocks.list_after(reader.require_coop().state.slot, 1_000)


@asynccontextmanager
async def run_honest_node(directory: Path, *other_members: str, **settings: Any) -> AsyncIterator[HonestNode]:
    """Create a co-op in *directory* and run its founder's node, with a local mail server and further *settings*."""
    with closing(LocalCoop(directory)) as coop:
        coop.create(HONEST_NAME, *other_members)
        async with serve_founder(coop, **settings) as honest:
            yield honest


@asynccontextmanager
async def serve_founder(coop: LocalCoop, **settings: Any) -> AsyncIterator[HonestNode]:
    """Run the first member of an existing co-op. Its database is closed on exit."""
    loop = asyncio.get_running_loop()
    mail = MailSink()
    context = coop.shops[0].context
    mail_server = await loop.create_server(lambda: SMTP(mail, hostname="localhost", loop=loop), "127.0.0.1", 0)
    defaults: dict[str, Any] = {
        "host": "127.0.0.1",
        "port": 0,
        "port_mapping": "off",
        "workers": 0,
        "email": "mill@mill.example",
        "smtp_server": f"127.0.0.1:{mail_server.sockets[0].getsockname()[1]}",
        "guest_checkouts_per_hour": 100_000,  # All clients share one address here.
    }
    context.config = replace(context.config, **defaults | settings)
    ready: asyncio.Future[Any] = loop.create_future()
    serving = asyncio.create_task(serve(context, on_ready=ready.set_result))
    try:
        await asyncio.wait([ready, serving], return_when=asyncio.FIRST_COMPLETED)
        if serving.done():
            serving.result()
        node = ready.result()
        async with aiohttp.ClientSession() as client:
            yield HonestNode(coop, RunningNode(node, node.local_url, client), mail)
    finally:
        serving.cancel()
        await asyncio.gather(serving, return_exceptions=True)
        mail_server.close()
