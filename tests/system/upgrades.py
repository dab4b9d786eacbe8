"""Members install the next release in the middle of sales and a secret vote, and then activate its rules.

One upgrade is killed, one member rolls back for a while, and one never upgrades. Only in the epilogue of a long run,
after all checks have passed, does that member catch up and report the fee that is owed.
"""

from __future__ import annotations

import sqlite3
import time
from contextlib import closing
from pathlib import Path
from typing import Any

from coopnode import __version__
from coopnode.protocol.durations import DAY_MS
from tests.e2e.shop_process import count_yes_no
from tests.support.next_release import NEXT_RULES, NEXT_VERSION, build_next_release
from tests.system.machine import Machine, wait_for
from tests.system.scenario import MINUTE_MS, NET_PRICE_MINOR, CoopYear, read_minutes

INTERRUPTIONS = 16
"""How often `_upgrade` reaches `_interrupt` before its last two sales."""


class RollingUpgrade(CoopYear):
    """One run. The months, each with an accident, follow the activation."""

    def __init__(self, base: Path, seed: int) -> None:
        super().__init__(base, seed)
        self._release = build_next_release(base / "next", sends_greetings=True)
        self._holdout, *self._upgraders = self._rng.sample(self.members, len(self.members))
        self._waverer, self._killed = self._rng.choices(self._upgraders, k=2)
        self._switches: list[Machine | None] = [*self._upgraders, self._waverer]
        self._switches += [None] * (INTERRUPTIONS - len(self._switches))
        self._rng.shuffle(self._switches)
        self._levy_minor, self._levy_year, self._has_epilogue = 0, "", False
        self._ballots: dict[str, list[str]] = {}

    def _live(self, months: int) -> None:
        self._has_epilogue = months > 0
        self._upgrade()
        self._activate()
        self._use_new_rules()
        self._check_additions()
        for _ in range(months):
            member = self._rng.choice([self._holdout, self._rng.choice(self._upgraders)])
            needs_upgrade = (self._lose_disk, self._copy_back) if member is self._holdout else ()
            accident = self._rng.choice([kind for kind in self._list_accidents() if kind not in needs_upgrade])
            _report(f"{accident.__name__[1:]} at {member.name}")
            accident(member)
            self._settle()
            self._sell(member, self._pick_other(member))
            self._advance(31 * DAY_MS)
            self._settle()
        for member in self.members:  # They publish their accounts at the start, and otherwise within a real minute.
            member.kill()
            member.start()
        self._settle()
        assert read_minutes(self._waverer).startswith(read_minutes(self._holdout).removesuffix("]"))

    def _upgrade(self) -> None:
        self._sell(*self._rng.sample(self.members, 2))
        poll = self._open_poll("During the upgrades", "--secret")
        self._sell(self._waverer, self._pick_other(self._waverer))
        self._start_secret_vote(poll)
        self._cast(poll, self.members[:2])
        self._sell(self._holdout, self._waverer)
        self._cast(poll, self.members[2:])
        self._advance(8 * DAY_MS)
        self._interrupt()
        self._sell(*self._rng.sample(self.members, 2))
        assert not self._switches
        self._check_result(poll)
        self._settle()

        upgraded = next(member for member in self._upgraders if member.source)
        self._sell(self._waverer, upgraded)
        self._sell(upgraded, self._waverer)
        self._wait_for_refusal(upgraded, self._holdout, self._waverer)
        self._switch(self._waverer)
        for member in self._upgraders:
            self._wait_for_refusal(member, self._holdout)

    def _activate(self) -> None:
        """Switch the rules during a secret poll of which the holdout is a trustee, or just as it is counted."""
        _report(f"the rules change without {self._holdout.name}")
        self._pass_change(f"rules_version={NEXT_RULES}")
        assert self._holdout.list_alerts() == {"upgrade_needed"}
        poll = self._open_poll("Across the activation", "--secret")
        self._start_secret_vote(poll)
        late = self._upgraders[: self._rng.randrange(3)]
        self._cast(poll, [member for member in self.members if member not in late])
        self._advance((4 if late else 8) * DAY_MS)
        self._left_behind = self._holdout
        self._settle()
        if late:
            self._cast(poll, late)
            self._advance(4 * DAY_MS)
        self._check_result(poll)

    def _use_new_rules(self) -> None:
        _report("a decision of the new kind")
        self._pass_change("custom_levy=1")
        self._advance(8 * DAY_MS)
        self._wait_at_voters(lambda member: member.http("/api/v1/policy/fee_bp")["value"] == 700, "the levy")
        self._advance(2 * DAY_MS)  # Sales are charged the lowest fee of the last day.
        sale = self._sell(self._holdout, self._pick_other(self._holdout))
        self._levy_minor = sale.quantity * NET_PRICE_MINOR * 7 // 100
        self._levy_year = str(time.gmtime(self._now_ms() / 1_000).tm_year)
        self._sell(self._pick_other(self._holdout), self._holdout)
        self._advance(31 * DAY_MS)
        self._settle()

    def _check_books(self) -> None:
        super()._check_books()
        dispute = f"Disputed: sales by {self._holdout.name}"
        self._advance(DAY_MS)
        assert dispute in self._waverer.try_cli("treasury", "show", self._levy_year).stdout
        if self._has_epilogue:
            self._switch(self._holdout)
            self._left_behind = None
            self._settle()
            self._wait_everywhere(self._has_levied_holdout, "the fee that the holdout did not know of")
            super()._check_books()

    def _has_levied_holdout(self, site: Machine) -> bool:
        (currency,) = site.cli("treasury", "show", self._levy_year)["currencies"]
        fees = {entry["member_name"]: entry["fee"]["minor"] for entry in currency["members"]}
        if fees[self._holdout.name] >= self._levy_minor:
            return True
        self._advance(DAY_MS // 2)  # Fees are derived again daily.
        return False

    # Releases

    def _interrupt(self) -> None:
        if self._switches and (member := self._switches.pop()):
            self._switch(member)

    def _switch(self, member: Machine) -> None:
        _report(f"{member.name} {'rolls back' if member.source else 'upgrades'}")
        if member.source:
            member.cli("config", "set", "motto", "Fresh daily")
        member.kill()
        member.source = None if member.source else self._release
        if member is self._killed:
            files = set(member.home.glob("*upgrade-*"))
            member.launch()
            # The backup is the first step of an upgrade, and the migrations follow within milliseconds.
            while not ((member.home / "control.json").exists() or set(member.home.glob("*upgrade-*")) - files):
                assert member.is_running, f"{member.name} does not start"
                time.sleep(0.002)
            time.sleep(self._rng.random() ** 2 / 5)
            member.kill()
        member.start()
        assert member.cli("peers")["software"] == (NEXT_VERSION if member.source else __version__)

    def _wait_for_refusal(self, member: Machine, *outdated: Machine) -> None:
        text = f"Still to upgrade: {', '.join(sorted(other.name for other in outdated))}."
        wait_for(lambda: text in member.try_cli("vote", "propose", "Early", "--set", "custom_levy=1").stderr, text)

    def _check_additions(self) -> None:
        """The new setting has outlasted the rollback, and the new messages have reached all who can read them."""
        assert "Fresh daily" in self._waverer.try_cli("config", "get", "motto").stdout
        self._advance(10 * MINUTE_MS)
        greetings = set().union(*map(_list_greetings, self._upgraders))
        assert greetings

        def has_greetings(member: Machine) -> bool:
            member_id = member.cli("key", "show")["member"]
            return {row for row in greetings if row[1] == member_id} <= _list_greetings(member)

        self._wait_at_voters(has_greetings, "the messages of the new kind")

    # Votes

    def _start_secret_vote(self, poll: str) -> None:
        self._wait_at_voters(lambda member: _show(member, poll)["secrecy"]["step"] == "vote", "the poll's key")
        self._advance(4 * DAY_MS)

    def _cast(self, poll: str, voters: list[Machine], choice: str = "") -> None:
        ballots = self._ballots.setdefault(poll, [])
        for member in voters:
            ballots.append(choice or self._rng.choice(["yes", "no"]))
            member.cli("vote", "cast", poll, ballots[-1])
            self._interrupt()
        self._wait_at_voters(lambda member: _show(member, poll)["tally"]["voters"] == len(ballots), "all ballots")

    def _pass_change(self, change: str) -> None:
        poll = self._open_poll("A change", "--set", change)
        self._advance(8 * DAY_MS)
        self._cast(poll, self._voters, "yes")
        self._advance(7 * DAY_MS)
        self._check_result(poll)

    def _check_result(self, poll: str) -> None:
        expected = [self._ballots[poll].count(choice) for choice in ("yes", "no")]
        states = ("passed", "enacted") if expected[0] > expected[1] else ("rejected",)
        self._wait_at_voters(lambda member: _show(member, poll)["state"] in states, "the result")
        for member in self._voters:
            assert count_yes_no(_show(member, poll)["tally"]) == expected, member.name


def _show(member: Machine, poll: str) -> Any:
    return member.cli("vote", "show", poll)


def _list_greetings(member: Machine) -> set[tuple[bytes, str]]:
    with closing(sqlite3.connect(f"file:{member.home}/node.db?mode=ro", uri=True)) as connection:
        return set(connection.execute("SELECT id, recipient FROM greetings"))


def _report(text: str) -> None:
    print(time.strftime("%X"), text, flush=True)
