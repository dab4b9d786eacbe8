"""Workloads for the crash tests, and the check that nodes still work afterwards.

The nodes run in one process with real data directories and an in-memory network.
"""

from __future__ import annotations

from collections.abc import Callable
from io import BytesIO
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from PIL import Image

from coopnode.common.rpc import RpcRequest, get_operation_name
from coopnode.node.governance.members.rpc_schemas import RotateKey
from coopnode.node.inventory.periodic_tasks import run_due_work
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.registry import get_operation
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.node.storage.image_store import ImageStore
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.p2p.items import GossipItem, ItemKind
from coopnode.shop.imports.rpc_schemas import AddImportRows, BeginImport
from coopnode.shop.imports.runner import ImportOptions, run_import
from tests.modules.goal_rooms.room_environment import RoomEnvironment
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support import order_environment
from tests.support.imports import finish_import
from tests.support.members import BEGIN_US, FakeClock, InMemoryCoop
from tests.support.order_environment import FLOUR, OrderEnvironment
from tests.support.rpc import rpc
from tests.support.voting import advance_time, cast_ballots, open_poll

MEMBERS = ("anna", "bert")
HOUR_US = 3_600_000_000


def create_coop(directory: Path) -> None:
    """Create the co-op for all workloads, in which anna sells flour and salt."""
    market = order_environment.create_environment(directory)
    market.buy()
    market.net.close()


def start_nodes(directory: Path, generation: int) -> OrderEnvironment:
    """Start the nodes in a directory with a frozen clock. Each `generation` uses different random numbers."""
    net = InMemoryCoop(directory, clock=FakeClock(BEGIN_US + HOUR_US))
    net._runs = generation * 1_000
    for name in MEMBERS:
        net.start(name)
    return OrderEnvironment(net, FakeTransport(net))


def publish_listings(market: OrderEnvironment) -> None:
    """Add an image and some listings, and delete one."""
    png = BytesIO()
    Image.new("RGB", (8, 8), "yellow").save(png, "PNG")
    ImageStore(market.net.get_data_dir("anna").images).add_own_image(png.getvalue())
    market.net.run_operation("anna", rpc(AddListing), sku="rye", listing=FLOUR | {"title": "Rye"}, quantity_milli=5_000)
    market.net.publish_listings("anna", {"oats": "Oats", "bran": "Bran"})
    market.net.publish_listings("anna", {"bran": None})


def hold_vote(market: OrderEnvironment) -> None:
    """Vote on a proposal and tally it."""
    poll = open_poll(market.net)
    cast_ballots(market.net, poll, anna="yes", bert="no")
    advance_time(market.net)


def order_and_return(market: OrderEnvironment) -> None:
    """Place an order, ship it and return part of it, exchanging messages and receipts."""
    order = market.buy(("flour", 2))
    market.send_event("anna", order, "shipment")
    market.send_event("bert", order, "request_return", lines=[[0, 1]], reason="open")


def use_goal_room(market: OrderEnvironment) -> None:
    """Have both members write to a goal room."""
    rooms = RoomEnvironment(market.net, market.post)
    room = rooms.open_room("bert", "anna")
    rooms.perform("anna", room, "save_task", {"title": "Mount the panels", "assignee": "anna", "due": "2027-02-01"})
    rooms.perform("bert", room, "close", {"result": "partly", "reason": "winter was long"})


def import_catalog(market: OrderEnvironment) -> None:
    """Import anna's catalog in two batches."""

    def begin(tx: Transaction, context: NodeContext) -> None:
        rpc(BeginImport)(tx, context)

    market.net.run_operation("anna", begin)
    for part in range(2):
        rows: list[tuple[str, bytes, bytes | None]] = []
        for number in range(60):
            sku = f"{part}-{number}"
            key = records.make_listing_key(sku)
            stock_key = records.make_stock_key(sku)
            rows.append((LISTING, key, records.encode_record(LISTING, key, {"title": f"Article {number}"})))
            rows.append(
                (
                    STOCK,
                    stock_key,
                    records.encode_record(STOCK, stock_key, {"quantity_milli": 1_000, "updated_at_ms": 1}),
                )
            )
        market.net.run_operation("anna", rpc(AddImportRows), rows=rows)
    market.net.run_operation("anna", finish_import)


def import_file(market: OrderEnvironment) -> None:
    """Import a file with a preview and a journal, and delete what the import leaves behind."""

    def execute(request: RpcRequest[Any]) -> Any:
        operation = get_operation(get_operation_name(type(request)))
        return market.net.run_operation("anna", lambda tx, context: operation.run(tx, context, request))

    with TemporaryDirectory() as directory:
        file = Path(directory) / "stock.csv"
        file.write_text("sku,title,price,quantity\n" + "".join(f"N{n},Nail {n},2.00,9\n" for n in range(20)))
        assert run_import(execute, market.net.get_data_dir("anna"), file, ImportOptions("EUR"), bool).is_imported
    market.net.run_operation("anna", run_due_work)


def rotate_key(market: OrderEnvironment) -> None:
    """Rotate anna's key and publish with the new one."""
    market.net.run_operation("anna", rpc(RotateKey))
    market.net.publish_listings("anna", {"spelt": "Spelt"})


def restart_nodes(market: OrderEnvironment) -> None:
    for name in MEMBERS:
        market.net.stop(name)
        market.net.start(name)
        market.net.connect(name)


WORKLOADS: dict[str, Callable[[OrderEnvironment], None]] = {
    workload.__name__: workload
    for workload in (
        publish_listings,
        hold_vote,
        order_and_return,
        use_goal_room,
        import_catalog,
        import_file,
        rotate_key,
        restart_nodes,
    )
}


class PublishedHeads:
    """Tracks all heads sent by any node, to detect a stream version that is used twice."""

    def __init__(self) -> None:
        self.heads: dict[tuple[Any, Any], bytes] = {}
        self.conflicts: list[str] = []

    def record(self, data: bytes) -> None:
        """Record an encoded head."""
        head = catalog_head.decode_head(data)
        if self.heads.setdefault((head.stream, head.version), head.head_id) != head.head_id:
            self.conflicts.append(f"{tuple(head.version)} was used twice")


def check_after_restart(directory: Path, generation: int, published: PublishedHeads) -> list[str]:
    """Restart the nodes, check that they still work, and return the failures."""
    return check_liveness(start_nodes(directory, generation), generation, published)


def check_liveness(market: OrderEnvironment, generation: int, published: PublishedHeads) -> list[str]:
    """Let running nodes sync, publish and deliver pending messages, then stop them. Return the failures."""
    net = market.net

    def on_gossip(source: str, target: str, item: GossipItem) -> bool:
        if item.kind is ItemKind.HEAD:
            published.record(item.data)
        return False

    net.is_lost = on_gossip
    for name in MEMBERS:
        net.connect(name)
    for name in MEMBERS:
        net.publish_listings(name, {"after": f"After the crash {generation}"})
        for own_head in net[name].context.database.read(net[name].context.publisher.get_own_heads):
            published.record(own_head.signed.to_bytes())
        market.post.retry_now(name)
    market.post.deliver_all()
    failures = [f"{name} is {net[name].phase.value}: {net[name].context.publisher.halt_reason}" for name in MEMBERS]
    failures = [
        failure for failure, name in zip(failures, MEMBERS, strict=True) if net[name].phase is not PublisherPhase.READY
    ]
    for name, other in (MEMBERS, MEMBERS[::-1]):
        if net[other].get_titles(net[name]) != net[name].get_titles():
            failures.append(f"{other} is missing listings of {name}")
        if net[name].context.database.read(lambda tx: list(tx.messages.list_unacknowledged())):
            failures.append(f"{name} has undelivered messages")
    if net["anna"].frontier != net["bert"].frontier:
        failures.append("the frontiers differ")
    net.close()
    return failures + published.conflicts
