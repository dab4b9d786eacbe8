"""Database corruption (torn, random and zeroed pages, bit flips, truncation) and repair by `coopnode doctor`.

Each trial corrupts the seller's database, runs the doctor, restarts the node and syncs it with the buyer. Every
listing, stock level, block and order must then be unchanged on both nodes.
"""

from __future__ import annotations

import random
import shutil
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from coopnode.common.data_dir import DataDirectory
from coopnode.node.inventory.rpc_schemas import GetInventoryItem
from coopnode.node.p2p.sync.retention import find_lagging_heads
from coopnode.node.runtime.doctor.data_directory_checks import DoctorReport, run_checks
from coopnode.node.runtime.doctor.repair import repair_data_directory
from coopnode.node.storage import StorageError
from coopnode.protocol.governance import blocks
from tests.faults.full_disk import (
    DiskAction,
    block_writes,
    fill_disk,
    mount_tmpfs,
    run_full_disk_scenario,
    unblock_writes,
)
from tests.faults.full_disk import free_disk as free
from tests.faults.suite import GuaranteeResult, SuiteBudget
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support import order_environment
from tests.support.members import FakeClock, InMemoryCoop, make_environment
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

PAGE_BYTES = 4096
VICTIM = "anna"
PEER = "bert"
Rng = random.Random


def torn(path: Path, rng: Rng) -> None:
    """Overwrite the last sectors of a page with those of another page."""
    data = bytearray(path.read_bytes())
    pages = len(data) // PAGE_BYTES
    page = rng.randrange(1, pages)
    other = rng.randrange(1, pages)
    sectors = rng.randrange(1, 8)
    begin = page * PAGE_BYTES + sectors * 512
    end = (page + 1) * PAGE_BYTES
    data[begin:end] = data[other * PAGE_BYTES + sectors * 512 : (other + 1) * PAGE_BYTES]
    path.write_bytes(data)


def noisy(path: Path, rng: Rng) -> None:
    """Fill a page with random bytes."""
    _write_page(path, rng.randrange(1, path.stat().st_size // PAGE_BYTES), rng.randbytes(PAGE_BYTES))


def empty(path: Path, rng: Rng) -> None:
    """Zero a page."""
    _write_page(path, rng.randrange(1, path.stat().st_size // PAGE_BYTES), bytes(PAGE_BYTES))


def wrong_bit(path: Path, rng: Rng) -> None:
    """Flip one bit."""
    data = bytearray(path.read_bytes())
    data[rng.randrange(PAGE_BYTES, len(data))] ^= 1 << rng.randrange(8)
    path.write_bytes(data)


def cut(path: Path, rng: Rng) -> None:
    """Truncate the file."""
    data = path.read_bytes()
    path.write_bytes(data[: rng.randrange(len(data) * 3 // 4, len(data))])


CORRUPTIONS: dict[str, Callable[[Path, Rng], None]] = {
    corrupt.__name__: corrupt for corrupt in (torn, noisy, empty, wrong_bit, cut)
}


def _write_page(path: Path, page: int, data: bytes) -> None:
    with path.open("r+b") as file:
        file.seek(page * PAGE_BYTES)
        file.write(data)


@dataclass(frozen=True)
class CoopSnapshot:
    """A stopped two-member co-op with listings and orders, copied for each trial."""

    path: Path
    clock: FakeClock
    orders: tuple[str, ...]
    expected: Any

    @classmethod
    def create(cls, path: Path) -> CoopSnapshot:
        """Create listings for both members and let bert order from anna."""
        market = order_environment.create_environment(path)
        market.net.publish_listings(VICTIM, {f"article {number}": f"Article number {number}" for number in range(300)})
        market.net.publish_listings(PEER, {f"cheese {number}": f"Cheese number {number}" for number in range(300)})
        orders = tuple(market.buy(("flour", 1 + number)) for number in range(4))
        market.send_event(VICTIM, orders[0], "shipment")
        settle_network(market)
        expected = capture_state(market, orders)
        market.net.close()
        return cls(path, market.net.clock, orders, expected)

    def copy(self, path: Path) -> DataDirectory:
        """Copy the snapshot to `path` and return the data directory to corrupt."""
        shutil.copytree(self.path, path)
        return DataDirectory(path / VICTIM)

    def start_nodes(self, path: Path) -> OrderEnvironment:
        """Start both nodes of a copy and let them sync."""
        net = InMemoryCoop(path, clock=FakeClock(self.clock.now_us), _runs=1_000)
        market = OrderEnvironment(net, FakeTransport(net))
        try:
            for name in (PEER, VICTIM):
                net.start(name)
            if not net[VICTIM].context.is_member:
                refetch_chain(net)
            settle_network(market)
        except BaseException:
            net.close()
            raise
        return market


def refetch_chain(net: InMemoryCoop) -> None:
    """Fetch the chain from the peer, as a running node would over the network."""
    context = net[VICTIM].context
    if context.coop is None:
        bundle = net[PEER].context.database.read(lambda tx: tx.blocks.get_genesis())
        assert bundle is not None
        coop_id = blocks.compute_coop_id(bundle)
        context.write(context.import_genesis, bundle, coop_id)
    net.fetch_blocks(VICTIM, PEER)


def settle_network(market: OrderEnvironment) -> None:
    """Advance the clock and run the periodic sync and delivery tasks."""
    net = market.net
    net.connect(VICTIM)
    for _ in range(3):
        for name in (VICTIM, PEER):  # As happens on each new connection.
            context = net[name].context
            for head in [
                *context.publisher.state.branches.values(),
                *context.database.read(find_lagging_heads, context.scope),
            ]:
                net.pull(name, head)
        market.post.publish_contacts()
        market.post.deliver_all()
        net.clock.tick(1)
        market.post.run_maintenance()
    market.post.deliver_all()


def capture_state(market: OrderEnvironment, orders: tuple[str, ...]) -> Any:
    """Return all acknowledged data as each node sees it."""
    anna = market.net[VICTIM]
    bert = market.net[PEER]
    state: dict[str, Any] = {}
    for name, shop in ((VICTIM, anna), (PEER, bert)):
        views = [market.view_order(name, order) for order in orders]
        state[name] = {
            "slot": shop.slot,
            "listings": [shop.get_titles(author) for author in (anna, bert)],
            "orders": [(view["status"], view["number"], get_message_ids(view), view["lines"]) for view in views],
        }
    state[VICTIM]["stock"] = get_stock(market)
    return state


def get_stock(market: OrderEnvironment) -> list[str]:
    """Return the seller's quantities of the products that are ordered."""
    return [market.net.run_operation(VICTIM, rpc(GetInventoryItem), sku=sku)["quantity"] for sku in ("flour", "salt")]


def get_message_ids(order: Any) -> list[str]:
    """Return the messages of an order, oldest first."""
    return [entry["message_id"] for entry in order["history"]]


def diagnose(directory: DataDirectory, clock: FakeClock) -> DoctorReport:
    """Run all doctor checks on a data directory."""
    return run_checks(directory, make_environment(clock, "the doctor"), None, None)


def run_trial(snapshot: CoopSnapshot, path: Path, corruption: str, seed: int, *, repair: bool = True) -> str:
    """Corrupt and repair a copy. Return `repaired`, `harmless` or a description of the failure."""
    directory = snapshot.copy(path)
    CORRUPTIONS[corruption](directory.database, Rng(f"{corruption} {seed}"))
    diagnosis = diagnose(directory, snapshot.clock)
    if not diagnosis.is_healthy and repair:
        repair_data_directory(directory, diagnosis, make_environment(snapshot.clock, f"{corruption} {seed}"))
    try:
        market = snapshot.start_nodes(path)
    except Exception as error:
        return f"the node does not start: {error!r}"
    try:
        after = capture_state(market, snapshot.orders)
    except Exception as error:
        return f"the node does not respond: {error!r}"
    finally:
        market.net.close()
    for name, expected in snapshot.expected.items():
        for key, value in expected.items():
            if after[name][key] != value:
                return f"{name} lost data: {key}"
    return "harmless" if diagnosis.is_healthy else "repaired"


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Test full disks, then cycle through the corruptions until time runs out."""
    started = time.monotonic()
    return [_check_full_disk(budget.folder), _check_corruption(budget, started)]


def _check_full_disk(directory: Path) -> GuaranteeResult:
    """Run the full-disk scenario with a file size limit and, if possible, on a full tmpfs."""
    failures = []
    tried = ["a file size limit of zero"]
    scenarios: list[tuple[str, DiskAction, DiskAction]] = [("limit", block_writes, unblock_writes)]
    (directory / "full").mkdir()
    with mount_tmpfs(directory / "full" / "anna") as is_mounted:
        if is_mounted:
            scenarios.append(("full", fill_disk, free))
            tried.append("a full tmpfs")
        for name, fill_fn, free_fn in scenarios:
            (directory / name).mkdir(exist_ok=True)
            try:
                run_full_disk_scenario(directory / name, fill_fn, free_fn)
            except AssertionError as error:
                failures.append(f"{name}: {error}")
    return GuaranteeResult(
        "with a full disk, a node keeps serving, raises an alarm and resumes writing automatically",
        "no acknowledged data is lost",
        " and ".join(tried),
        not failures,
        {"tries": len(scenarios)},
        tuple(failures),
    )


def _check_corruption(budget: SuiteBudget, started: float) -> GuaranteeResult:
    """Corrupt and repair databases until time runs out."""
    snapshot = CoopSnapshot.create(budget.folder / "scene")
    outcomes: Counter[str] = Counter()
    failures: list[str] = []
    number = 0
    while time.monotonic() - started < budget.seconds:
        corruption = list(CORRUPTIONS)[number % len(CORRUPTIONS)]
        seed = budget.seed * 1_000_000 + number
        path = budget.folder / "try"
        try:
            result = run_trial(snapshot, path, corruption, seed)
        except StorageError as error:
            result = f"repair failed: {error}"
        shutil.rmtree(path, ignore_errors=True)
        outcomes[result if result in ("repaired", "harmless") else "lost"] += 1
        if result not in ("repaired", "harmless"):
            failures.append(f"{corruption}, seed {seed}: {result}")
        number += 1
    return GuaranteeResult(
        "a corrupt database is detected and repaired",
        "no acknowledged data is lost",
        f"{number:,} databases corrupted: {outcomes['repaired']:,} repaired, {outcomes['harmless']:,} harmless, "
        f"{outcomes['lost']:,} lost",
        not failures,
        dict(outcomes) | {"tries": number},
        tuple(failures),
        float(number > 0),
    )
