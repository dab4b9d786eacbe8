"""The world that a seed stands for: who the members are, when their nodes run, and what befalls them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from random import Random

NAMES = ("Mill", "Dairy", "Bakery", "Orchard", "Apiary")
SLOW_DELAY_S = 0.3
"""In each direction. A request takes several round trips, so a slow member answers after about three seconds."""
DEFAULT_SHIFTS = 10


class Hours(StrEnum):
    ALWAYS = "day and night"
    DAY = "by day"
    NIGHT = "by night"


class Accident(StrEnum):
    RESTART = "restart"
    CRASH = "crash"
    NEW_ADDRESS = "new address"
    WRONG_CLOCK = "wrong clock"
    LOST_DISK = "lost disk"
    OLD_BACKUP_FILE = "old backup file"
    OLD_DISK_IMAGE = "old disk image"
    STOLEN_KEY = "stolen key"
    SECOND_COPY = "second live copy"


@dataclass(frozen=True)
class MemberProfile:
    """How a member runs their node."""

    name: str
    is_reachable: bool = True
    """False behind a router."""
    hours: Hours = Hours.ALWAYS
    is_slow: bool = False
    holiday: range = range(0)
    """The numbers of the shifts in which the node is off, whatever its hours."""

    def is_on(self, shift_number: int) -> bool:
        other_hours = Hours.DAY if shift_number % 2 else Hours.NIGHT
        return self.hours is not other_hours and shift_number not in self.holiday

    def __str__(self) -> str:
        traits = ["reachable" if self.is_reachable else "behind a router", f"runs {self.hours}"]
        if self.is_slow:
            traits.append("slow")
        if self.holiday:
            traits.append(f"on holiday in shifts {self.holiday[0]} to {self.holiday[-1]}")
        return f"{self.name}: {', '.join(traits)}"


@dataclass(frozen=True)
class Shift:
    """A day (even numbers) or a night (odd numbers) that the test lives through."""

    number: int
    idle_days: int
    """Whole days that pass beforehand, with the nodes of the previous shift switched off if they must be."""
    accident: Accident | None = None
    victim: str = ""

    def __str__(self) -> str:
        text = f"shift {self.number}, a {'night' if self.number % 2 else 'day'} after {self.idle_days} idle days"
        return text if self.accident is None else f"{text}: {self.accident} at {self.victim}"


@dataclass(frozen=True)
class World:
    """The members, of whom the first founds the co-op, and the shifts. All nodes run before and after those."""

    members: Sequence[MemberProfile]
    shifts: Sequence[Shift] = ()

    def __str__(self) -> str:
        return "\n".join(map(str, (*self.members, *self.shifts)))


def draw_world(rng: Random, shift_count: int = DEFAULT_SHIFTS) -> World:
    """Draw the members, and for each shift an accident that is possible in it. None recurs while others are left."""
    members = _draw_members(rng, shift_count)
    accidents = rng.sample(list(Accident), len(Accident))
    shifts = []
    for number in range(shift_count):
        is_month_away = any(member.holiday[1:2] == range(number, number + 1) for member in members)
        shift = Shift(number, idle_days=rng.choice([3, 8, 31] if is_month_away else [0, 1, 2]))
        running = [member for member in members if member.is_on(number)]
        for accident in accidents:
            if victims := [member for member in running if _is_possible(accident, member, running)]:
                shift = replace(shift, accident=accident, victim=rng.choice(victims).name)
                accidents.remove(accident)
                accidents.append(accident)
                break
        shifts.append(shift)
    return World(members, shifts)


def _draw_members(rng: Random, shift_count: int) -> list[MemberProfile]:
    count = rng.randint(2, len(NAMES))
    reachable_count = 1 if rng.random() < 0.5 else rng.randint(2, count)
    members = []
    for index, name in enumerate(NAMES[:count]):
        holiday_start = rng.randrange(shift_count)
        holiday = range(holiday_start, min(holiday_start + rng.randint(2, 4), shift_count))
        profile = MemberProfile(
            name,
            is_reachable=index < reachable_count,
            hours=rng.choices(list(Hours), weights=(4, 2, 1))[0],
            is_slow=rng.random() < 0.25,
            holiday=holiday if rng.random() < 0.35 else range(0),
        )
        members.append(profile)
    return members


def _is_possible(accident: Accident, victim: MemberProfile, running: Sequence[MemberProfile]) -> bool:
    """Return whether the accident can be noticed and repaired within the shift."""
    others = [member for member in running if member is not victim]
    has_other_address = any(member.is_reachable for member in others)
    match accident:
        case Accident.RESTART | Accident.CRASH:
            return True
        case Accident.NEW_ADDRESS:
            return victim.is_reachable
        case Accident.STOLEN_KEY | Accident.SECOND_COPY:  # the copy is behind a router, and must dial someone
            return has_other_address
        case _:
            return has_other_address or (victim.is_reachable and bool(others))
