"""Members install the next release in the middle of sales and a secret vote, and then activate its rules.

One upgrade is killed, one member rolls back for a while, and one never upgrades. Only in the epilogue of a long run,
after all checks have passed, does that member catch up and report the fee that is owed. The world is ideal, because
the story depends on all five members being there.
"""

from __future__ import annotations

import time
from pathlib import Path
from random import Random

from coopnode import __version__
from coopnode.protocol.durations import DAY_MS, HOUR_MS, MINUTE_MS
from tests.support.next_release import NEXT_RULES, NEXT_VERSION, build_next_release
from tests.system import accidents, checks, trade, votes
from tests.system.coop import Coop, list_names
from tests.system.machine import Machine
from tests.system.model import NET_PRICE_MINOR
from tests.system.scenario import check_records, open_coop
from tests.system.world import NAMES, Accident, MemberProfile, World

INTERRUPTIONS = 16
"""How often `_upgrade` is interrupted before its last two sales."""
LEVY_BP = 700
NEED_UPGRADE = (Accident.LOST_DISK, Accident.OLD_DISK_IMAGE, Accident.SECOND_COPY)
"""The accidents from which a member who is left behind recovers only with the next release."""


def run_upgrade(base: Path, seed: int, months: int = 2) -> None:
    """Upgrade, activate the new rules, and live through `months` with an accident each. Raises AssertionError."""
    with open_coop(base, World([MemberProfile(name) for name in NAMES]), Random(seed)) as coop:
        RollingUpgrade(coop).run(months)


class RollingUpgrade:
    """The story of one run."""

    def __init__(self, coop: Coop) -> None:
        self._coop = coop
        self._clock = coop.clock
        self._rng = coop.rng
        self._release = build_next_release(coop.base / "next", sends_greetings=True)
        self._members = list(coop.members.values())
        self._holdout, *self._upgraders = self._rng.sample(self._members, len(self._members))
        self._waverer = self._rng.choice(self._upgraders)
        self._killed = self._rng.choice(self._upgraders)
        self._switches: list[Machine | None] = [*self._upgraders, self._waverer]
        self._switches += [None] * (INTERRUPTIONS - len(self._switches))
        self._rng.shuffle(self._switches)
        self._levy_minor = 0
        self._levy_year = ""
        coop.interrupt = self._interrupt

    def run(self, months: int) -> None:
        self._clock.wait_for(lambda: len(self._holdout.call("coop.tellers")["tellers"]) == len(NAMES), "five tellers")
        self._upgrade()
        self._activate()
        self._use_new_rules()
        self._check_additions()
        for _ in range(months):
            self._live_month()
        assert checks.read_minutes(self._waverer).startswith(checks.read_minutes(self._holdout).removesuffix("]"))
        check_records(self._coop)
        self._clock.jump(DAY_MS)
        dispute = f"Disputed: sales by {self._holdout}"
        assert dispute in self._waverer.try_cli("treasury", "show", self._levy_year).stdout
        if months:
            self._catch_up()

    def _upgrade(self) -> None:
        self._sell(*self._rng.sample(self._members, 2))
        poll = votes.propose(self._coop, self._voters, "During the upgrades", "--secret")
        self._sell(self._waverer, self._pick_other(self._waverer))
        votes.start_secret_vote(self._coop, poll)
        votes.cast_all(self._coop, poll, self._members[:2])
        self._sell(self._holdout, self._waverer)
        votes.cast_all(self._coop, poll, self._members[2:])
        self._clock.jump(8 * DAY_MS)
        self._interrupt()
        self._sell(*self._rng.sample(self._members, 2))
        assert not self._switches
        votes.check_result(self._coop, poll, self._voters)
        checks.check_groups(self._coop)

        upgraded = next(member for member in self._upgraders if member.source)
        self._sell(self._waverer, upgraded)
        self._sell(upgraded, self._waverer)
        self._wait_for_refusal(upgraded, self._holdout, self._waverer)
        self._switch(self._waverer)
        for member in self._upgraders:
            self._wait_for_refusal(member, self._holdout)

    def _activate(self) -> None:
        """Switch the rules during a secret poll of which the holdout is a trustee, or just as it is counted."""
        self._coop.log(f"the rules change without {self._holdout}")
        votes.pass_change(self._coop, f"rules_version={NEXT_RULES}", self._voters)
        self._clock.wait_for(lambda: self._holdout.list_alerts() == {"upgrade_needed"}, "the request to upgrade")
        poll = votes.propose(self._coop, self._voters, "Across the activation", "--secret")
        votes.start_secret_vote(self._coop, poll)
        late = self._upgraders[: self._rng.randrange(3)]
        votes.cast_all(self._coop, poll, [member for member in self._members if member not in late])
        self._clock.jump((4 if late else 8) * DAY_MS)
        self._coop.left_behind = self._holdout
        checks.check_groups(self._coop)
        if late:
            votes.cast_all(self._coop, poll, late)
            self._clock.jump(4 * DAY_MS)
        votes.check_result(self._coop, poll, self._voters)

    def _use_new_rules(self) -> None:
        self._coop.log("a decision of the new kind")
        votes.pass_change(self._coop, "custom_levy=1", self._voters)
        self._clock.jump(8 * DAY_MS)
        votes.wait_at_voters(
            self._coop, lambda member: member.http("/api/v1/policy/fee_bp")["value"] == LEVY_BP, "the levy"
        )
        self._clock.jump(2 * DAY_MS)  # Sales are charged the lowest fee of the last day.
        order = trade.sell(self._coop, self._holdout, self._pick_other(self._holdout))
        self._levy_minor = order.quantity * NET_PRICE_MINOR * LEVY_BP // 10_000
        self._levy_year = str(time.gmtime(self._clock.now_ms() / 1_000).tm_year)
        self._sell(self._pick_other(self._holdout), self._holdout)
        self._clock.jump(31 * DAY_MS)
        checks.check_groups(self._coop)

    def _live_month(self) -> None:
        victim = self._rng.choice([self._holdout, self._rng.choice(self._upgraders)])
        excluded = NEED_UPGRADE if victim is self._holdout else ()
        accidents.strike(self._coop, self._rng.choice([kind for kind in Accident if kind not in excluded]), victim)
        self._sell(victim, self._pick_other(victim))
        self._clock.jump(31 * DAY_MS)
        checks.check_groups(self._coop)

    def _catch_up(self) -> None:
        self._switch(self._holdout)
        self._coop.left_behind = None
        checks.check_groups(self._coop)
        votes.wait_at_voters(self._coop, self._has_levied_holdout, "the fee that the holdout did not know of")
        check_records(self._coop)

    def _has_levied_holdout(self, site: Machine) -> bool:
        (currency,) = site.call("treasury.show", period=self._levy_year)["currencies"]
        fees = {entry["member_name"]: entry["fee"]["minor"] for entry in currency["members"]}
        if fees[self._holdout.name] >= self._levy_minor:
            return True
        self._clock.jump(12 * HOUR_MS)  # Fees are derived again daily.
        return False

    def _sell(self, seller: Machine, site: Machine) -> None:
        trade.sell(self._coop, seller, site)

    def _pick_other(self, member: Machine) -> Machine:
        return self._rng.choice([other for other in self._members if other is not member])

    # Releases

    def _interrupt(self) -> None:
        if self._switches and (member := self._switches.pop()):
            self._switch(member)

    def _switch(self, member: Machine) -> None:
        self._coop.log(f"{member} {'rolls back' if member.source else 'upgrades'}")
        if member.source:
            member.cli("config", "set", "motto", "Fresh daily")
        member.kill()
        member.source = None if member.source else self._release
        if member is self._killed:
            self._kill_while_upgrading(member)
        member.start()
        assert member.call("peers")["software"] == (NEXT_VERSION if member.source else __version__)

    def _kill_while_upgrading(self, member: Machine) -> None:
        files = set(member.home.glob("*upgrade-*"))
        member.launch()
        # The backup is the first step of an upgrade, and the migrations follow within milliseconds.
        while not (member.has_started or set(member.home.glob("*upgrade-*")) - files):
            assert member.is_running, f"{member} does not start"
            time.sleep(0.002)
        time.sleep(self._rng.random() ** 2 / 5)
        member.kill()

    def _wait_for_refusal(self, member: Machine, *outdated: Machine) -> None:
        text = f"Still to upgrade: {', '.join(sorted(list_names(outdated)))}."
        command = "vote", "propose", "Early", "--set", "custom_levy=1"
        self._clock.wait_for(lambda: text in member.try_cli(*command).stderr, text)

    def _check_additions(self) -> None:
        """The new setting has outlasted the rollback, and the new messages have reached all who can read them."""
        assert "Fresh daily" in self._waverer.try_cli("config", "get", "motto").stdout
        self._clock.jump(10 * MINUTE_MS)
        greetings = set().union(*map(_list_greetings, self._upgraders))
        assert greetings

        def has_greetings(member: Machine) -> bool:
            return {row for row in greetings if row[1] == member.member_id} <= _list_greetings(member)

        votes.wait_at_voters(self._coop, has_greetings, "the messages of the new kind")

    @property
    def _voters(self) -> list[Machine]:
        return self._coop.list_voters(self._members)


def _list_greetings(member: Machine) -> set[tuple[bytes, str]]:
    return set(member.query("SELECT id, recipient FROM greetings"))
