"""The state of one run: the machines, the model, and the events so far."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable
from pathlib import Path
from random import Random

from tests.system.clock import WorldClock
from tests.system.machine import Machine
from tests.system.model import ContactModel, Poll, SalesModel
from tests.system.network import Internet
from tests.system.world import SLOW_DELAY_S, World

REPORTED_EVENTS = 15


class Coop:
    """Everything that operators, buyers, accidents and checks act on. Call `close` at the end."""

    def __init__(self, base: Path, world: World, rng: Random, source: Path | None = None) -> None:
        self.base = base
        self.world = world
        self.rng = rng
        self.clock = WorldClock(base)
        self._internet = Internet(self.clock)
        self.members = {
            profile.name: Machine(
                base,
                profile.name,
                self.clock,
                self._internet,
                is_reachable=profile.is_reachable,
                delay_s=SLOW_DELAY_S if profile.is_slow else 0,
            )
            for profile in world.members
        }
        for member in self.members.values():
            member.source = source
        self.spare = Machine(base, "Spare", self.clock, self._internet, is_reachable=False)
        """A machine on which a copy of a member's disk can run."""
        self.contacts = ContactModel(profile.name for profile in world.members if profile.is_reachable)
        self.sales = SalesModel()
        self.polls: list[Poll] = []
        self.left_behind: Machine | None = None
        """A member whose release lacks the active rules, and who therefore only trades."""
        self.interrupt: Callable[[], None] = lambda: None
        """Called between the steps of sales and votes, for a scenario to disturb them."""
        self.founded_ms = self.clock.now_ms()
        self._started_s = time.monotonic()
        self._events: list[str] = []

    def close(self) -> None:
        for machine in (*self.members.values(), self.spare):
            machine.kill()
        self._internet.close()

    def list_running(self) -> list[Machine]:
        return [member for member in self.members.values() if member.is_on]

    def list_groups(self) -> list[list[Machine]]:
        """Return the running members, grouped by who can reach each other."""
        groups = self.contacts.exchange_addresses(list_names(self.list_running()))
        return [[member for member in self.members.values() if member.name in group] for group in groups]

    def find_group(self, member: Machine) -> list[Machine]:
        return next(group for group in self.list_groups() if member in group)

    def list_voters(self, group: Iterable[Machine]) -> list[Machine]:
        return [member for member in group if member is not self.left_behind]

    def log(self, text: str) -> None:
        """Print an event with the real seconds since the start, and the time that the nodes' logs show."""
        moment = time.strftime("%F %T", time.gmtime(self.clock.now_ms() / 1_000))
        self._events.append(f"{time.monotonic() - self._started_s:4.0f} s  {moment}  {text}")
        print(self._events[-1], flush=True)

    def describe(self) -> str:
        """Return what someone needs to investigate a failure."""
        events = "\n".join(self._events[-REPORTED_EVENTS:])
        return f"The world:\n{self.world}\n\nThe last events:\n{events}\n\nLogs and data directories: {self.base}"


def list_names(machines: Iterable[Machine]) -> list[str]:
    return [machine.name for machine in machines]
