"""Old backups that come back at random, and copies that run beside the node they were made of.

Plays four members in memory that sell, order, vote and meet in a goal room; backups and restores are the real ones.
What must hold after each: the member can speak again, nobody has said two things under one version, and all that the
others have of it or with it is there again.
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

from coopnode import backup, desk, keystore
from coopnode.publisher import Phase
from coopnode.store import Tables
from coopnode.trade import operations
from protocol import head as heads
from protocol import records
from protocol.items import ItemKind
from protocol.records import LISTING
from tests.e2e.shops import Shop, found_quickly, same_frontiers, start_all, until
from tests.node.deciding import cast, check_book, level, put, wait
from tests.node.mail.carrying import Post
from tests.node.rooms.houses import GOAL, House
from tests.node.scenes import Net, chance, world_of
from tests.node.trade.markets import FLOUR, PERSON
from tests.trust.parts import Allowance, Figure

NAMES = ("anna", "bert", "cora", "dora")
RESTORES = 10
"""In one co-op; then another one begins."""
PROCESSES_NEED_SECONDS = 100.0
WANTED = 100


class Broken(AssertionError):
    """A promise was not held: *kind* is `bricked`, `forked` or `lost`."""

    def __init__(self, kind: str, what: str) -> None:
        super().__init__(what)
        self.kind = kind


@dataclass
class Street:
    """Four members, their backups, and what they have done with each other."""

    net: Net
    post: Post
    house: House
    dice: random.Random
    room: str = ""
    backups: dict[str, list[Path]] = field(default_factory=lambda: {name: [] for name in NAMES})
    orders: list[tuple[str, str, str]] = field(default_factory=list)
    """Buyer, seller, thread."""
    polls: list[str] = field(default_factory=list)
    papers: dict[str, str] = field(default_factory=dict)
    """Each member's recovery key."""
    count: int = 0
    steps: list[str] = field(default_factory=list)

    # ── what members do ───────────────────────────────────────────────────────────────────────────

    def sells(self, name: str) -> None:
        self.count += 1
        self.net.put(name, {f"{self.dice.randrange(6)}": f"thing {self.count}"})

    def orders_some(self, name: str) -> None:
        seller = self.dice.choice([one for one in NAMES if one != name])
        agreed = {"most_minor": 100_000, "currency": "EUR"}
        asked = {"member": self.net[seller].member_id.hex(), "items": [["flour", self.dice.randint(1, 3)]]}
        thread = self.post.do(name, operations.buy, person=PERSON, agreed=agreed, **asked)["thread"]
        self.orders.append((name, seller, thread))

    def speaks(self, name: str) -> None:
        self.count += 1
        self.house.does(name, self.room, "task", {"title": f"Task {self.count}", "who": name, "due": "2027-02-01"})

    def votes(self, name: str) -> None:
        self.count += 1
        poll = put(self.net, name, title=f"Question {self.count}")
        cast(self.net, poll, **{one: self.dice.choice(["yes", "no"]) for one in NAMES})
        self.polls.append(poll)  # it closes later, whoever is restored until then

    def saves(self, name: str) -> None:
        """Back a node up while it is open."""
        folder, core = self.net.folder(name), self.net[name].core
        with backup.one_backup(folder):
            said, _ = core.store.read(desk.backing.copy, core)
            file = backup.write(folder, said, self.net.path, world_of(self.net.clock, f"backup {self.count}"), None)
        self.backups[name].append(file)

    def lives(self, steps: int) -> None:
        """Let members do something at random."""
        every: list[Callable[[str], None]] = [*[self.sells] * 4, *[self.orders_some] * 3, *[self.speaks] * 2]
        for _ in range(steps):
            self.net.clock.tick()
            step = self.dice.choice([*every, self.votes, self.saves])
            name = self.dice.choice(NAMES)
            self.steps.append(f"{step.__name__} {name}")
            step(name)

    # ── what happens to them ──────────────────────────────────────────────────────────────────────

    def comes_back(self) -> None:
        """Put an old backup in the place of a member's node, with or without its folder of before."""
        name = self.dice.choice([one for one in NAMES if self.backups[one]])
        file, is_lost = self.dice.choice(self.backups[name]), self.dice.random() < 0.5
        self.steps.append(f"restore {name} {self.backups[name].index(file)} {'elsewhere' if is_lost else 'here'}")
        before = self.seen_by_others(name)
        self.net.stop(name)
        if is_lost:
            shutil.rmtree(self.net.folder(name).path)
        self.restores(file, name)
        self.net.start(name)
        self.settles(name)
        self.check(name, before)

    def is_regained(self) -> None:
        """Take all from a member but the recovery key on paper."""
        name = self.dice.choice(NAMES)
        self.steps.append(f"regain {name}")
        wait(self.net)  # a change of key makes ballots of an open poll void, unless their node says them again
        before, lost = self.seen_by_others(name), self.net[name].member_id
        self.net.stop(name)
        shutil.rmtree(self.net.folder(name).path)
        other = next(one for one in NAMES if one != name)
        core, known = self.net.set_up(name).core, self.net[other].core
        bundle = known.store.read(lambda tables: tables.book.genesis())
        assert bundle is not None
        core.write(core.adopt_genesis, bundle, known.need_membership().coop_id)
        self.net.fetch_pages(name, other)
        said = core.write(desk.keys.regain, core, member=lost.hex(), called={}, recovery=self.papers[name])
        self.papers[name] = said["recovery"]
        self.net.stop(name)
        self.net.start(name)
        self.settles(name)
        self.check(name, before)
        self.backups[name].clear()  # they have keys that hold no more
        self.saves(name)

    def is_cloned(self) -> None:
        """Start an old backup beside the node of which it was made; both publish, and the owner chooses one."""
        name = self.dice.choice([one for one in NAMES if self.backups[one]])
        file, keeps_clone = self.dice.choice(self.backups[name]), self.dice.random() < 0.5
        self.steps.append(f"clone {name} {self.backups[name].index(file)}, {'clone' if keeps_clone else 'first'} stays")
        self.restores(file, "clone")
        self.net.start("clone")
        others = [one for one in NAMES if one != name]
        self.net.away.add(name)
        self.net.meet("clone", *others)
        self.net.away.clear()
        for one in (name, "clone", name):
            self.net.clock.tick()
            self.sells(one)
        if Phase.HALTED not in (self.net[name].phase, self.net["clone"].phase):
            raise Broken("forked", f"two nodes go on speaking for {name}")
        for one in others:
            if self.dice.random() < 0.5:
                self.orders_some(one)
        before = self.seen_by_others(name)
        before["listings"] |= self.waiting("clone" if keeps_clone else name)
        self.net.stop(name)
        self.net.stop("clone")
        if keeps_clone:
            shutil.rmtree(self.net.folder(name).path)
            self.net.folder("clone").path.rename(self.net.folder(name).path)
        else:
            shutil.rmtree(self.net.folder("clone").path)
        self.net.start(name)
        self.net.do(name, desk.coop.takeover)
        self.settles(name)
        self.check(name, before)

    def restores(self, file: Path, name: str) -> None:
        self.net.clock.tick()
        self.count += 1
        backup.restore(file, None, self.net.folder(name), world_of(self.net.clock, f"restore {self.count}"))

    def settles(self, name: str) -> None:
        """Let some minutes pass, with all that running nodes do in them."""
        self.net.meet(name)
        for _ in range(3):
            self.post.say_contacts()
            self.post.run()
            self.net.clock.tick(1)
            self.post.tend()
        self.post.run()
        level(self.net)
        wait(self.net)

    # ── what must hold ────────────────────────────────────────────────────────────────────────────

    def seen_by_others(self, name: str) -> dict[str, Any]:
        """Return what the others have of a member, or with it."""
        other = next(one for one in NAMES if one != name)
        return {
            "listings": self.net[other].titles(self.net[name]),
            "orders": {
                thread: self.order(seller if name == buyer else buyer, thread)
                for buyer, seller, thread in self.orders
                if name in (buyer, seller)
            },
            "room": self.house.entries(other, self.room),
        }

    def waiting(self, name: str) -> dict[str, str]:
        """Return the listings that a node has not published yet: they go on top of what comes back."""

        def read(tables: Tables) -> dict[str, str]:
            rows = [row for collection, rows in tables.pending.parts() if collection == LISTING for row in rows.items()]
            return {key.decode(): records.read(LISTING, key, value)["title"] for key, value in rows if value}

        return self.net[name].core.store.read(read)

    def voters(self, name: str, poll: str) -> int:
        """Return how many have been counted in a poll that is over; 0 where a node does not know that it is."""
        seen = self.net.do(name, desk.votes.show, proposal=poll)
        return int(seen["tally"]["voters"]) if seen["official"] else 0

    def order(self, name: str, thread: str) -> Any:
        seen = self.net.do(name, operations.show_one, order=thread)
        return [one["letter"] for one in seen["history"]]

    def check(self, name: str, before: dict[str, Any]) -> None:
        """Raise Broken where a member has not come back as it was."""
        shop = self.net[name]
        if shop.phase is not Phase.READY:
            raise Broken("bricked", f"{name} is {shop.phase.value}: {shop.core.publisher.why}")
        here = shop.titles()
        for what, is_there in (
            ("listings", before["listings"].items() <= here.items()),
            ("ballots", all(self.voters(name, poll) == len(NAMES) for poll in self.polls[-3:])),
            ("room", before["room"] <= self.house.entries(name, self.room)),
        ):
            if not is_there:
                raise Broken("lost", f"{what} of {name}")
        for thread, letters in before["orders"].items():
            if not set(letters) <= set(self.order(name, thread)):
                raise Broken("lost", f"letters of {name} in {thread}")
        self.net.clock.tick()
        self.net.put(name, {"new": f"after {len(self.steps)} steps"})
        for other in NAMES:
            if self.net[other].titles(shop) != shop.titles():
                raise Broken("bricked", f"{other} does not hear {name} any more")
        self.check_versions()

    def check_versions(self) -> None:
        """Of all heads that ever left a node, no two different ones have one version."""
        said: dict[Any, bytes] = {}
        for item in self.net.sent:
            if item.kind is ItemKind.HEAD:
                head = heads.read(item.data)
                if said.setdefault((head.stream, head.version), head.head_id) != head.head_id:
                    raise Broken("forked", f"two heads of version {head.version}")
        if any(self.net[name].core.store.read(lambda tables: tables.items.evidence()) for name in NAMES):
            raise Broken("forked", "a node has evidence of a contradiction")


@contextmanager
def street(folder: Path, seed: str) -> Iterator[Street]:
    """Found a co-op in which all have something to sell, and a goal room with all of them."""
    net = Net(folder)
    try:
        net.found(*NAMES)
        post = Post(net)
        post.say_contacts()
        made = Street(net, post, House(net, post), random.Random(seed))
        for name in NAMES:
            net.do(name, desk.stock.add, sku="flour", listing=FLOUR, quantity_milli=5_000_000)
            net.do(name, desk.delivery.set_terms, way="parcel", said={"fee_minor": 0, "currency": "EUR"})
        made.papers = {name: keystore.recovery_text(keystore.create(chance(f"keys of {name}"))[1]) for name in NAMES}
        made.room = made.house.opens("anna", *NAMES[1:], goal=GOAL)
        for name in NAMES:
            made.saves(name)
        yield made
    finally:
        net.close()


def play(folder: Path, seed: str, restores: int = RESTORES) -> tuple[int, int, Broken | None, list[str]]:
    """Play one co-op; return how many restores and clones there were, what broke, and the steps to it.

    A member that has only its recovery sheet left counts as restored.
    """
    counts = [0, 0]
    with street(folder, seed) as one:
        try:
            for _ in range(restores):
                one.lives(one.dice.randint(1, 6))
                happens = one.dice.choice(
                    [one.is_cloned, one.is_cloned, one.comes_back, one.comes_back, one.is_regained]
                )
                counts[happens == one.is_cloned] += 1
                happens()
            check_book(one.net)
        except Broken as broken:
            return counts[0], counts[1], broken, one.steps
        except AssertionError as error:
            return counts[0], counts[1], Broken("forked", repr(error)), one.steps
        return counts[0], counts[1], None, one.steps


def play_processes(folder: Path) -> None:
    """Back a real node up while it publishes, kill it, and bring it back: once in its place, once beside its twin."""
    shops = [Shop.quick(folder, name) for name in NAMES]
    anna, *others = shops
    clone = Shop(folder / "clone")
    try:
        start_all(shops)
        found_quickly(shops)
        for number in range(20):
            anna.op("stock.add", sku=f"{number}", listing=FLOUR)
            if number == 10:
                anna.cli("backup", str(folder / "anna.backup"))
        same_frontiers(shops)
        anna.kill()
        anna.cli("restore", str(folder / "anna.backup"))
        anna.start()
        until(lambda: anna.op("status")["publishing"] == "ready", "the restored node to go on")
        _check_stock(anna, 20)
        clone.cli("restore", str(folder / "anna.backup"))
        clone.start()
        nodes = (anna, clone)
        until(lambda: all(one.op("status")["publishing"] == "halted" for one in nodes), "twins to find each other")
        anna.kill()
        same_frontiers([clone, *others])  # an owner takes seconds, and a takeover does not wait for the others
        clone.op("takeover")
        until(lambda: clone.op("status")["publishing"] == "ready", "the one that is left to go on")
        _check_stock(clone, 20)
        clone.op("stock.add", sku="last", listing=FLOUR)
        same_frontiers([clone, *others])
    finally:
        for one in (*shops, clone):
            one.kill()


def _check_stock(shop: Shop, count: int) -> None:
    found = {one["sku"] for one in shop.op("stock.list", limit=100)["articles"]}
    if not found >= {str(number) for number in range(count)}:
        raise Broken("lost", f"of {count} articles only {sorted(found)} are left")


def run(allowance: Allowance) -> list[Figure]:
    """Play co-ops until the time is over, and real processes once where there is enough of it."""
    end = time.monotonic() + allowance.seconds
    restored = cloned = number = 0
    broken: dict[str, int] = dict.fromkeys(("bricked", "forked", "lost"), 0)
    seen = []
    if allowance.seconds >= PROCESSES_NEED_SECONDS:
        try:
            play_processes(allowance.folder / "processes")
            restored, cloned = 1, 1
        except Broken as error:
            broken[error.kind] += 1
            seen.append(f"real processes: {error}")
    while not number or time.monotonic() < end:
        folder = allowance.folder / str(number)
        restores, clones, found, steps = play(folder, f"{allowance.seed} {number}")
        restored, cloned, number = restored + restores, cloned + clones, number + 1
        if found is not None:
            broken[found.kind] += 1
            seen.append(f"co-op '{allowance.seed} {number - 1}': {found}, after {'; '.join(steps)}")
        shutil.rmtree(folder, ignore_errors=True)
    told = ", ".join(f"{count} {kind}" for kind, count in broken.items())
    return [
        Figure(
            "old backups and clones come back",
            f"{WANTED} of them: none bricked, no forks, nothing lost that a peer holds",
            f"{restored} restores and {cloned} clones: {told}",
            not any(broken.values()),
            {"restores": restored, "clones": cloned, **broken},
            tuple(seen),
            (restored + cloned) / WANTED,
        )
    ]
