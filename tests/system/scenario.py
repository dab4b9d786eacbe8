"""Five members trade and vote for months, and have one accident a month. A model outside the nodes keeps the books."""

from __future__ import annotations

import json
import random
import shutil
import time
from base64 import urlsafe_b64encode
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from coopnode.common.data_dir import DataDirectory
from coopnode.protocol.durations import DAY_MS, HOUR_MS
from tests.system.machine import Machine, wait_for
from tests.unit.sales.order_environment import INVOICE_SETTINGS

NAMES = ("Mill", "Dairy", "Bakery", "Orchard", "Apiary")
INITIAL_STOCK, NET_PRICE_MINOR, PRICE_MINOR, MINUTE_MS = 1_000, 500, 535, 60_000
BILLING = (
    "--billing-address",
    "Elm 3",
    "--billing-postcode",
    "10115",
    "--billing-city",
    "Berlin",
    "--billing-country",
    "DE",
)


@dataclass
class Sale:
    """A guest's order that the seller has accepted, invoiced and marked as paid."""

    seller: Machine
    order_id: str
    quantity: int
    numbers: tuple[str, str]
    """Of the order and of its invoice."""
    may_be_lost: bool = False
    """Whether it fell in a last minute whose loss was reported."""


class CoopYear:
    """One run. Methods raise AssertionError."""

    def __init__(self, base: Path, seed: int) -> None:
        self._base, self._rng, self._shift_ms = base, random.Random(seed), 0
        self.members = [Machine(base, name) for name in NAMES]
        self._other = Machine(base, "Copy")
        self._left_behind: Machine | None = None
        self._sales: list[Sale] = []
        self._first_year = time.gmtime().tm_year

    def run(self, months: int) -> None:
        """Live through the months and check the books. Every six months have every kind of accident."""
        try:
            self._found_coop()
            self._live(months)
            self._check_books()
        finally:
            for machine in (*self.members, self._other):
                machine.kill()

    def _live(self, months: int) -> None:
        accidents = self._list_accidents()
        for month in range(months):
            if month % len(accidents) == 0:
                self._rng.shuffle(accidents)
            accident, member = accidents[month % len(accidents)], self._rng.choice(self.members)
            print(f"{time.strftime('%X')} month {month + 1}: {accident.__name__[1:]} at {member.name}", flush=True)
            self._sell(*self._rng.choices(self.members, k=2))
            poll = self._open_poll(f"Motion {month}")
            accident(member)
            self._settle()
            self._sell(member, self._rng.choice(self.members))
            self._decide(poll)
            self._advance(max(0, (month + 1) * 31 * DAY_MS - self._shift_ms))
            self._settle()
        self._decide(self._open_poll("A new vote"))

    def _interrupt(self) -> None:
        """Called in the middle of sales and votes, for a subclass to disturb them."""

    # Ordinary life

    @property
    def _voters(self) -> list[Machine]:
        return [member for member in self.members if member is not self._left_behind]

    def _now_ms(self) -> int:
        return time.time_ns() // 1_000_000 + self._shift_ms

    def _advance(self, duration_ms: int) -> None:
        self._shift_ms += duration_ms
        for machine in (*self.members, self._other):
            machine.set_clock(self._shift_ms)

    def _found_coop(self) -> None:
        founder = self.members[0]
        for member in self.members:
            member.create().start()
        founder.cli("coop", "create", "Valley")
        invitation = founder.cli("coop", "invite", "--uses", "4")["invitation"]
        for member in self.members:
            if member is not founder:
                member.cli("coop", "join", invitation)
            member.cli(
                "stock",
                "add",
                "box",
                f"Box from the {member.name}",
                "--price",
                "5.35",
                "--tax",
                "7",
                "--quantity",
                str(INITIAL_STOCK),
            )
            member.cli(
                "invoice",
                "settings",
                "set",
                *(f"--{name.replace('_', '-')}={value}" for name, value in INVOICE_SETTINGS.items()),
            )
        self._settle()
        self._advance(HOUR_MS)
        wait_for(lambda: len(founder.cli("coop", "tellers")["tellers"]) == len(NAMES), "five tellers")

    def _settle(self) -> None:
        def is_settled(member: Machine) -> bool:
            status = member.cli("status")
            is_connected = len(status["connectivity"]["members"]["connected"]) == len(NAMES) - 1
            alerts = [alert["code"] for alert in status["alerts"]]
            expected = ["left_behind"] if member is self._left_behind else []
            return is_connected and status["publication"]["state"] == "ready" and alerts == expected

        self._wait_everywhere(is_settled, "all connections and no alerts")
        self._advance(MINUTE_MS)  # a restored node holds orders back for 30 seconds

    def _sell(self, seller: Machine, site: Machine) -> Sale:
        quantity, seller_id = self._rng.randint(1, 5), seller.cli("key", "show")["member"]
        token = urlsafe_b64encode(self._rng.randbytes(21)).decode()
        order = {
            "member": seller_id,
            "items": [{"sku": "box", "quantity": quantity}],
            "max_total": {"minor": quantity * PRICE_MINOR, "currency": "EUR"},
        }
        body = {"orders": [order], "customer": {"name": "Gil Guest"}, "access_token": token}
        wait_for(lambda: site.http(f"/api/v1/listings/{seller_id}/box"), f"{site.name} to list {seller.name}'s box")
        order_id = wait_for(lambda: site.http("/api/v1/checkout", body), "the checkout")["orders"][0]["id"]
        self._interrupt()
        wait_for(
            lambda: site.http(f"/api/v1/orders/{token}")["orders"][0]["status"] == "accepted",
            f"{seller.name} to accept {order_id} from {site.name}",
        )
        seller.cli("order", "invoice", order_id, *BILLING)
        self._interrupt()
        view = seller.cli("order", "confirm-payment", order_id)
        self._sales.append(Sale(seller, order_id, quantity, (view["number"], view["invoices"][0]["number"])))
        return self._sales[-1]

    def _open_poll(self, title: str, *options: str) -> str:
        proposer, seconder = self._rng.sample(self._voters, 2)
        poll = str(proposer.cli("vote", "propose", title, *options)["id"])
        self._interrupt()
        wait_for(lambda: seconder.try_cli("vote", "second", poll).returncode == 0, "the second")
        self._interrupt()
        self._wait_at_voters(
            lambda member: (member.http(f"/api/v1/proposals/{poll}") or {}).get("opens_ms"), "the poll"
        )
        return poll

    def _decide(self, poll: str) -> None:
        self._advance(4 * DAY_MS)
        for member in self.members:
            member.cli("vote", "cast", poll, self._rng.choice(["yes", "no"]))
        self._wait_everywhere(
            lambda member: member.cli("vote", "show", poll)["tally"]["voters"] == len(NAMES), "all ballots"
        )
        self._advance(8 * DAY_MS)
        self._wait_everywhere(
            lambda member: member.http(f"/api/v1/proposals/{poll}")["state"] in ("enacted", "rejected"), "the result"
        )

    def _wait_at_voters(self, condition: Callable[[Machine], object], description: str) -> None:
        self._wait_everywhere(lambda member: member is self._left_behind or condition(member), description)

    def _wait_everywhere(self, condition: Callable[[Machine], object], description: str) -> None:
        for member in self.members:
            wait_for(partial(condition, member), f"{description} at {member.name}")

    # Accidents

    def _list_accidents(self) -> list[Callable[[Machine], None]]:
        return [
            self._crash,
            self._lose_disk,
            self._restore_old_files,
            self._steal_keys,
            self._set_clock_wrong,
            self._copy_back,
        ]

    def _wait_for_backup(self, member: Machine) -> None:
        now_ms = self._now_ms()
        wait_for(lambda: (member.cli("status")["backup"]["newest_copy_ms"] or 0) > now_ms, f"{member.name}'s backup")

    def _pick_other(self, member: Machine) -> Machine:
        return self._rng.choice([other for other in self.members if other is not member])

    def _copy_disk(self, member: Machine) -> None:
        member.kill()
        self._other.source = member.source
        shutil.rmtree(self._other.home, ignore_errors=True)
        shutil.copytree(member.home, self._other.home, ignore=shutil.ignore_patterns("*.sock"))

    def _crash(self, member: Machine) -> None:
        other = self._pick_other(member)
        self._sell(member, other)
        for action in (Machine.kill, Machine.start):
            action(member)
            action(other)

    def _lose_disk(self, member: Machine) -> None:
        """Lose the disk right after a sale. Later the old machine turns up again."""
        self._sell(member, member)
        self._wait_for_backup(member)
        last, sold_ms = self._sell(member, member), self._now_ms()
        self._copy_disk(member)
        shutil.rmtree(member.home)
        since_ms, until_ms = member.cli("restore", "--from", self._pick_other(member).url)["missing_period_ms"]
        assert sold_ms - MINUTE_MS <= since_ms < until_ms, "more than the last minute is lost"
        last.may_be_lost = since_ms <= sold_ms
        member.start()
        self._settle()
        assert "may be missing" in member.try_cli("status").stdout
        self._other.start()
        wait_for(lambda: "key_replaced" in self._other.list_alerts(), "the old machine to learn of the restore")
        self._other.kill()

    def _restore_old_files(self, member: Machine) -> None:
        """Two of five tellers restore at once, which leaves the others without a quorum."""
        pair = member, self._pick_other(member)
        files = [machine.cli("backup", str(self._base))["file"] for machine in pair]
        for machine in pair:
            self._sell(machine, machine)
        for action in (self._wait_for_backup, Machine.kill):
            action(pair[0])
            action(pair[1])
        for machine, file in zip(pair, files, strict=True):
            machine.cli("restore", file)
        for machine in pair:
            machine.start()

    def _copy_back(self, member: Machine) -> None:
        """Put an old copy of the disk back by hand, and then do as the node says."""
        self._copy_disk(member)
        member.start()
        self._settle()
        self._sell(member, member)
        self._wait_for_backup(member)
        member.kill()
        shutil.rmtree(member.home)
        self._other.home.rename(member.home)
        if self._rng.random() < 0.5:  # copied files catch up by themselves
            member.start()
            return
        DataDirectory(member.home).record_origin()  # as in a disk image, which cannot tell that it is a copy
        member.start()
        wait_for(lambda: "outdated_copy" in member.list_alerts(), "the old copy to be noticed")
        member.kill()
        member.cli("restore", "--from", self._pick_other(member).url)
        member.start()

    def _steal_keys(self, member: Machine) -> None:
        thief, witness = self._other, self._pick_other(member)
        self._copy_disk(member)
        thief.start()
        thief.cli("key", "rotate")
        thief.cli("stock", "set", "box", "0")
        if member is not self._left_behind:
            thief.cli("coop", "leave", "--yes")
            wait_for(lambda: "leaving" in thief.list_alerts(), "a block with the thief's notice")
        member.start()
        wait_for(lambda: "key_replaced" in member.list_alerts(), "the member to learn of the theft")
        member.recovery_key = member.cli("key", "rotate", "--recovery")["recovery_key"]
        wait_for(lambda: "key_replaced" in thief.list_alerts(), "the thief to be shut out")
        thief.kill()
        assert witness.list_alerts() == ({"left_behind"} if witness is self._left_behind else set())

    def _set_clock_wrong(self, member: Machine) -> None:
        is_at_boot = self._rng.random() < 0.5
        if is_at_boot:
            member.kill()
        member.set_clock(self._shift_ms + self._rng.choice([-400, -2, 2, 400]) * DAY_MS)
        if is_at_boot:
            member.start()
        wait_for(lambda: "wrong_clock" in member.list_alerts(), "the wrong clock to be named")
        assert member.try_cli("doctor").returncode == 1
        others = [other for other in self.members if other is not member]
        self._sell(*self._rng.choices(others, k=2))
        member.set_clock(self._shift_ms)

    # The model's checks

    def _check_books(self) -> None:
        for member in self.members:
            self._check_sales(member, [sale for sale in self._sales if sale.seller is member])
            member.cli("minutes", "verify")
        wait_for(lambda: len(set(map(read_minutes, self._voters))) == 1, "equal minutes")
        wait_for(self._is_treasury_right, "the treasury to add up on every node")
        print(
            f"{len(self._sales)} sales, {sum(sale.may_be_lost for sale in self._sales)} in a last minute: all correct."
        )

    def _check_sales(self, member: Machine, sales: list[Sale]) -> None:
        listed = [order["id"] for order in member.cli("order", "list", "--status", "all", "--limit", "200")["orders"]]
        assert sorted(listed) == sorted(
            sale.order_id for sale in sales if not sale.may_be_lost or sale.order_id in listed
        )
        for series in zip(*(sale.numbers for sale in sales), strict=True):
            assert len(set(series)) == len(series), f"{member.name} used a number twice: {series}"
        for sale in sales:
            if not sale.may_be_lost:
                view = member.cli("order", "show", sale.order_id)
                assert (view["number"], *(invoice["number"] for invoice in view["invoices"])) == sale.numbers
                assert view["paid"]["minor"] == sale.quantity * PRICE_MINOR
        path = f"/api/v1/listings/{member.cli('key', 'show')['member']}/box"
        for site in self.members:
            sold = INITIAL_STOCK - int(site.http(path)["stock"][0]["quantity"])
            assert sold in self._list_possible_totals(member), f"{site.name} shows {sold} sold by {member.name}"

    def _list_possible_totals(self, member: Machine) -> set[int]:
        totals = {0}
        for sale in self._sales:
            if sale.seller is member:
                totals = {total + sale.quantity for total in totals} | (totals if sale.may_be_lost else set())
        return totals

    def _is_treasury_right(self) -> bool:
        for site in self.members:
            sold = Counter[str]()
            for year in range(self._first_year, time.gmtime(self._now_ms() / 1_000).tm_year + 1):
                for currency in site.cli("treasury", "show", str(year))["currencies"]:
                    for entry in currency["members"]:
                        sold[entry["member_name"]] += entry["sold"]["minor"]
            for member in self.members:
                if sold[member.name] / NET_PRICE_MINOR not in self._list_possible_totals(member):
                    print(f"{site.name} counts {sold[member.name]} for {member.name}")
                    return False
        return True


def read_minutes(member: Machine) -> str:
    """Return the minutes without the signers, since each node may hold the signatures of a different quorum."""
    return json.dumps([block | {"signed_by": None} for block in member.cli("minutes")["blocks"]])
