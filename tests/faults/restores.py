"""Restore old backups at random, and run clones next to their originals.

Four in-process members sell, order, vote and use a goal room, with the real backup and restore code. After each
incident the member must be able to publish, no version may have two heads, and everything that peers hold of the member
must be recovered.
"""

from __future__ import annotations

import random
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from coopnode.node.governance.members import keys
from coopnode.node.governance.members.rpc_schemas import RecoverKeys
from coopnode.node.governance.rpc_schemas import GetProposal
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.backups.restore import restore_old_file
from coopnode.node.runtime.rpc_schemas import TakeOverPublishing
from coopnode.node.state import keystore
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING
from coopnode.protocol.p2p.items import ItemKind
from coopnode.shop.orders.rpc_schemas import BuyItems, GetOrder
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.e2e.shop_process import ShopProcess
from tests.faults.suite import GuaranteeResult, SuiteBudget
from tests.modules.goal_rooms.room_environment import GOAL, RoomEnvironment
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.backups import write_old_file
from tests.support.members import InMemoryCoop, create_data_dir, make_environment
from tests.support.order_environment import CUSTOMER, FLOUR
from tests.support.randomness import seeded_random_bytes
from tests.support.rpc import rpc
from tests.support.voting import advance_time, assert_chain_consistent, cast_ballots, open_poll, sync_all

NAMES = ("anna", "bert", "cora", "dora")
RESTORES_PER_COOP = 10
"""Incidents per co-op before a new co-op is created."""
TARGET_INCIDENTS = 100


class RestoreViolationError(AssertionError):
    """A guarantee was violated. `kind` is `bricked`, `forked` or `lost`."""

    def __init__(self, kind: str, message: str) -> None:
        super().__init__(message)
        self.kind = kind


@dataclass
class RestoreScenario:
    """Four members, their backups and the history of their interactions."""

    net: InMemoryCoop
    post: FakeTransport
    rooms: RoomEnvironment
    rng: random.Random
    room: str = ""
    backups: dict[str, list[Path]] = field(default_factory=lambda: {name: [] for name in NAMES})
    orders: list[tuple[str, str, str]] = field(default_factory=list)
    """(buyer, seller, thread ID)"""
    polls: list[str] = field(default_factory=list)
    recovery_keys: dict[str, str] = field(default_factory=dict)
    """Recovery key by member name."""
    count: int = 0
    steps: list[str] = field(default_factory=list)

    # Member actions

    def publish_listing(self, name: str) -> tuple[str, str]:
        """Publish one listing, and return its SKU and title."""
        self.count += 1
        sku, title = f"{self.rng.randrange(6)}", f"thing {self.count}"
        self.net.publish_listings(name, {sku: title})
        return sku, title

    def place_order(self, name: str) -> None:
        seller = self.rng.choice([candidate for candidate in NAMES if candidate != name])
        price_limit = {"max_total_minor": 100_000, "currency": "EUR"}
        arguments = {"member": self.net[seller].member_id.hex(), "items": [["flour", self.rng.randint(1, 3)]]}
        thread_id = self.post.execute(name, rpc(BuyItems), customer=CUSTOMER, price_limit=price_limit, **arguments)[
            "id"
        ]
        self.orders.append((name, seller, thread_id))

    def add_room_task(self, name: str) -> None:
        self.count += 1
        assignee = self.net[name].member_id.hex()  # A member's name changes with their machine.
        task = {"title": f"Task {self.count}", "assignee": assignee, "due": "2027-02-01"}
        self.rooms.perform(name, self.room, "save_task", task)

    def hold_vote(self, name: str) -> None:
        self.count += 1
        poll = open_poll(self.net, name, title=f"Question {self.count}")
        cast_ballots(self.net, poll, **{voter: self.rng.choice(["yes", "no"]) for voter in NAMES})
        self.polls.append(poll)  # The poll closes later, even if a node is restored meanwhile.

    def create_backup(self, name: str) -> None:
        """Back up a running node to a file that has its keys, which is the harder case for a restore."""
        self.backups[name].append(write_old_file(self.net[name].context, self.net.path))

    def run_random_steps(self, steps: int) -> None:
        weighted_steps: list[Callable[[str], object]] = [
            *[self.publish_listing] * 4,
            *[self.place_order] * 3,
            *[self.add_room_task] * 2,
        ]
        for _ in range(steps):
            self.net.clock.tick()
            step = self.rng.choice([*weighted_steps, self.hold_vote, self.create_backup])
            name = self.rng.choice(NAMES)
            self.steps.append(f"{step.__name__} {name}")
            step(name)

    # Incidents

    def restore_random_backup(self) -> None:
        """Replace a member's node with an old backup, with or without its previous data directory."""
        name = self.rng.choice([candidate for candidate in NAMES if self.backups[candidate]])
        file = self.rng.choice(self.backups[name])
        is_lost = self.rng.random() < 0.5
        self.steps.append(f"restore {name} {self.backups[name].index(file)} {'elsewhere' if is_lost else 'here'}")
        before = self.capture_peer_state(name)
        self.net.stop(name)
        if is_lost:
            shutil.rmtree(self.net.get_data_dir(name).path)
        self.restore_backup(file, name)
        before["listings"] |= self.publish_alone(name)
        self.settle(name)
        self.check_recovery(name, before)

    def boot_old_image(self) -> None:
        """Put back a copy of a member's whole disk, which shows the node no sign of the rollback."""
        name = self.rng.choice(NAMES)
        self.steps.append(f"image {name}")
        self.net.back_up(name, "image")
        self.net.start(name)
        self.net.connect(name)
        self.net.clock.tick()
        self.net.publish_listings(name, {f"lost {len(self.steps)}": "published after the image"})
        self.place_order(name)
        before = self.capture_peer_state(name)
        self.net.stop(name)
        self.net.restore(name, "image")
        shutil.rmtree(self.net.path / "image")
        before["listings"] |= self.publish_alone(name)
        self.settle(name)
        self.check_recovery(name, before)

    def publish_alone(self, name: str) -> dict[str, str]:
        """Start a node, and return the listings that it has published before meeting any peer."""
        listings = {str(self.rng.randrange(6)): f"published alone after {len(self.steps)} steps"}
        self.net.offline.add(name)
        self.net.start(name)
        self.net.clock.tick()
        self.net.publish_listings(name, listings)
        if not listings.items() <= self.net[name].get_titles().items():
            raise RestoreViolationError("bricked", f"{name} does not publish without a peer")
        self.net.offline.remove(name)
        return listings

    def recover_from_key(self) -> None:
        """Delete all of a member's data and recover with the recovery key."""
        name = self.rng.choice(NAMES)
        self.steps.append(f"recover {name}")
        advance_time(self.net)  # A key change voids ballots in an open poll unless the node casts them again.
        before = self.capture_peer_state(name)
        member_id = self.net[name].member_id
        self.net.stop(name)
        shutil.rmtree(self.net.get_data_dir(name).path)
        other = next(candidate for candidate in NAMES if candidate != name)
        # Like `coopnode init`, start with unrelated keys. `create_member` would derive the member's first ones again.
        create_data_dir(self.net.get_data_dir(name).path, f"new machine of {name}", port=8420)
        context = self.net.start(name).context
        peer_context = self.net[other].context
        bundle = peer_context.database.read(lambda tx: tx.blocks.get_genesis())
        assert bundle is not None
        context.write(context.import_genesis, bundle, peer_context.require_coop().coop_id)
        self.net.fetch_blocks(name, other)
        result = context.write(
            keys.recover_keys,
            context,
            RecoverKeys(invitation="", member=member_id.hex(), recovery_key=self.recovery_keys[name]),
            {},
        )
        self.recovery_keys[name] = result.recovery_key
        self.net.stop(name)
        self.net.start(name)
        self.settle(name)
        self.check_recovery(name, before)
        self.backups[name].clear()  # The old backups contain revoked keys.
        self.create_backup(name)

    def run_clone(self) -> None:
        """Start an old backup next to its original. Both publish, then the operator keeps one."""
        name = self.rng.choice([node_name for node_name in NAMES if self.backups[node_name]])
        file = self.rng.choice(self.backups[name])
        keeps_clone = self.rng.random() < 0.5
        self.steps.append(f"clone {name} {self.backups[name].index(file)}, {'clone' if keeps_clone else 'first'} stays")
        self.restore_backup(file, "clone")
        self.net.start("clone")
        others = [node_name for node_name in NAMES if node_name != name]
        self.net.offline.add(name)
        self.net.connect("clone", *others)
        self.net.offline.clear()
        latest_edits = {}
        for node_name in (name, "clone", name):
            self.net.clock.tick()
            sku, title = self.publish_listing(node_name)
            latest_edits[sku] = node_name, title
        if PublisherPhase.HALTED not in (self.net[name].phase, self.net["clone"].phase):
            raise RestoreViolationError("forked", f"two nodes keep publishing for {name}")
        for node_name in others:
            if self.rng.random() < 0.5:
                self.place_order(node_name)
        before = self.capture_peer_state(name)
        kept = "clone" if keeps_clone else name
        # Peers follow one of the two nodes, so they may lack the newest edits that the kept one has signed.
        before["listings"] |= {sku: title for sku, (author, title) in latest_edits.items() if author == kept}
        before["listings"] |= self.get_pending_listings(kept)
        self.net.stop(name)
        self.net.stop("clone")
        if keeps_clone:
            shutil.rmtree(self.net.get_data_dir(name).path)
            self.net.get_data_dir("clone").path.rename(self.net.get_data_dir(name).path)
        else:
            shutil.rmtree(self.net.get_data_dir("clone").path)
        self.net.start(name)
        self.net.connect(name)
        self.net.run_operation(name, rpc(TakeOverPublishing))
        self.settle(name)
        self.check_recovery(name, before)

    def restore_backup(self, file: Path, name: str) -> None:
        self.net.clock.tick()
        self.count += 1
        restore_old_file(
            file, None, self.net.get_data_dir(name), make_environment(self.net.clock, f"restore {self.count}")
        )

    def settle(self, name: str) -> None:
        """Advance the clock and run the periodic sync and delivery tasks."""
        self.net.connect(name)
        for _ in range(3):
            self.post.publish_contacts()
            self.post.deliver_all()
            self.net.clock.tick(1)
            self.post.run_maintenance()
        self.post.deliver_all()
        sync_all(self.net)
        advance_time(self.net)

    # Invariants

    def capture_peer_state(self, name: str) -> dict[str, Any]:
        """Return the member's listings, orders and room entries as held by its peers."""
        other = next(candidate for candidate in NAMES if candidate != name)
        return {
            "listings": self.net[other].get_titles(self.net[name]),
            "orders": {
                thread_id: self.get_order_messages(seller if name == buyer else buyer, thread_id)
                for buyer, seller, thread_id in self.orders
                if name in (buyer, seller)
            },
            "room": self.rooms.get_entry_ids(other, self.room),
        }

    def get_pending_listings(self, name: str) -> dict[str, str]:
        """Return a node's unpublished listings, which are applied on top of the recovered state."""

        def read(tx: Transaction) -> dict[str, str]:
            rows = [
                row
                for collection, rows in tx.pending_edits.iter_batches()
                if collection == LISTING
                for row in rows.items()
            ]
            return {key.decode(): records.decode_record(LISTING, key, value)["title"] for key, value in rows if value}

        return self.net[name].context.database.read(read)

    def count_voters(self, name: str, poll: str) -> int:
        """Return the number of voters in a finalized poll, or 0 if this node has not finalized it."""
        proposal = self.net.run_operation(name, rpc(GetProposal), proposal=poll)
        return int(proposal["tally"]["voters"]) if proposal["is_final"] else 0

    def get_order_messages(self, name: str, thread_id: str) -> Any:
        order = self.net.run_operation(name, rpc(GetOrder), order=thread_id)
        return [entry["message_id"] for entry in order["history"]]

    def check_recovery(self, name: str, before: dict[str, Any]) -> None:
        """Raise RestoreViolationError if the member has not fully recovered."""
        shop = self.net[name]
        if shop.phase is not PublisherPhase.READY:
            raise RestoreViolationError(
                "bricked", f"{name} is {shop.phase.value}: {shop.context.publisher.halt_reason}"
            )
        titles = shop.get_titles()
        for category, is_recovered in (
            ("listings", before["listings"].items() <= titles.items()),
            ("ballots", all(self.count_voters(name, poll) == len(NAMES) for poll in self.polls[-3:])),
            ("room", before["room"] <= self.rooms.get_entry_ids(name, self.room)),
        ):
            if not is_recovered:
                raise RestoreViolationError("lost", f"{category} of {name}")
        for thread_id, messages in before["orders"].items():
            if not set(messages) <= set(self.get_order_messages(name, thread_id)):
                raise RestoreViolationError("lost", f"messages of {name} in {thread_id}")
        self.net.clock.tick()
        self.net.publish_listings(name, {"new": f"after {len(self.steps)} steps"})
        for other in NAMES:
            if self.net[other].get_titles(shop) != shop.get_titles():
                raise RestoreViolationError("bricked", f"{other} no longer receives updates from {name}")
        self.check_versions()

    def check_versions(self) -> None:
        """Check that no two distinct heads were ever sent with the same version."""
        head_ids: dict[Any, bytes] = {}
        for item in self.net.sent:
            if item.kind is ItemKind.HEAD:
                head = catalog_head.decode_head(item.data)
                if head_ids.setdefault((head.stream, head.version), head.head_id) != head.head_id:
                    raise RestoreViolationError("forked", f"two heads of version {head.version}")
        if any(self.net[name].context.database.read(lambda tx: tx.gossip_items.list_evidence()) for name in NAMES):
            raise RestoreViolationError("forked", "a node has evidence of equivocation")


@contextmanager
def create_scenario(folder: Path, seed: str) -> Iterator[RestoreScenario]:
    """Create a co-op in which every member has stock and shares one goal room."""
    net = InMemoryCoop(folder)
    try:
        net.create_coop(*NAMES)
        post = FakeTransport(net)
        post.publish_contacts()
        scenario = RestoreScenario(net, post, RoomEnvironment(net, post), random.Random(seed))
        for name in NAMES:
            net.run_operation(name, rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=5_000_000)
            net.run_operation(name, rpc(SetShippingMethod), name="parcel", fee_minor=0, currency="EUR")
        scenario.recovery_keys = {
            name: keystore.format_recovery_key(keystore.generate_keys(seeded_random_bytes(f"keys of {name}"))[1])
            for name in NAMES
        }
        scenario.room = scenario.rooms.open_room("anna", *NAMES[1:], goal=GOAL)
        for name in NAMES:
            scenario.create_backup(name)
        yield scenario
    finally:
        net.close()


def run_scenario(
    directory: Path, seed: str, restores: int = RESTORES_PER_COOP
) -> tuple[int, int, RestoreViolationError | None, list[str]]:
    """Run one co-op. Return the numbers of restores and clones, any violation, and the steps taken.

    Recovery from the recovery key counts as a restore.
    """
    counts = [0, 0]
    with create_scenario(directory, seed) as scenario:
        try:
            for _ in range(restores):
                scenario.run_random_steps(scenario.rng.randint(1, 6))
                incident = scenario.rng.choice(
                    [
                        scenario.run_clone,
                        scenario.run_clone,
                        scenario.restore_random_backup,
                        scenario.restore_random_backup,
                        scenario.recover_from_key,
                        scenario.boot_old_image,
                    ]
                )
                counts[incident == scenario.run_clone] += 1
                incident()
            assert_chain_consistent(scenario.net)
        except RestoreViolationError as violation:
            return counts[0], counts[1], violation, scenario.steps
        except AssertionError as error:
            return counts[0], counts[1], RestoreViolationError("forked", repr(error)), scenario.steps
        return counts[0], counts[1], None, scenario.steps


def _check_stock(shop: ShopProcess, count: int) -> None:
    skus = {listing["sku"] for listing in shop.rpc("stock.list", limit=100)["listings"]}
    if not skus >= {str(number) for number in range(count)}:
        raise RestoreViolationError("lost", f"only {sorted(skus)} remain of {count} listings")


def run(budget: SuiteBudget) -> list[GuaranteeResult]:
    """Run scenarios until time runs out. `tests/system` does the same with real processes."""
    deadline = time.monotonic() + budget.seconds
    restored = cloned = number = 0
    violation_counts: dict[str, int] = dict.fromkeys(("bricked", "forked", "lost"), 0)
    failures = []
    while not number or time.monotonic() < deadline:
        directory = budget.folder / str(number)
        restores, clones, violation, steps = run_scenario(directory, f"{budget.seed} {number}")
        restored = restored + restores
        cloned = cloned + clones
        number = number + 1
        if violation is not None:
            violation_counts[violation.kind] += 1
            failures.append(f"co-op '{budget.seed} {number - 1}': {violation}, after {'; '.join(steps)}")
        shutil.rmtree(directory, ignore_errors=True)
    summary = ", ".join(f"{count} {kind}" for kind, count in violation_counts.items())
    return [
        GuaranteeResult(
            "nodes recover from old backups and clones",
            f"{TARGET_INCIDENTS} incidents: no node bricked, no forks, nothing lost that a peer holds",
            f"{restored} restores and {cloned} clones: {summary}",
            not any(violation_counts.values()),
            {"restores": restored, "clones": cloned, **violation_counts},
            tuple(failures),
            (restored + cloned) / TARGET_INCIDENTS,
        )
    ]
