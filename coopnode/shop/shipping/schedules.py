"""Weekly delivery and pickup schedules (protocol/spec/orders.md, section 2.6). Pure date arithmetic."""

from __future__ import annotations

from datetime import UTC, date, datetime, time, timedelta, tzinfo
from typing import Annotated

from msgspec import Meta, Struct

from coopnode.common.i18n import find_zone

MAX_QUOTED_DAYS = 64
"""What a quote can hold for one method. See `delivery_dates` in protocol/spec/orders.md."""
BOOKING_HORIZON_DAYS = 42
"""How many days can be booked, counted from the first whose cut-off is today."""
MAX_CUTOFF_DAYS = 28
MAX_HOURS_BYTES = 40
MAX_CLOSED_PERIODS = 50
MAX_EXTRA_DAYS = 50
MINUTES_PER_DAY = 24 * 60


class DeliverySchedule(Struct, frozen=True, omit_defaults=True):
    """The days on which one shipping method is offered. All dates and times are local to `time_zone`."""

    time_zone: str
    weekdays: Annotated[tuple[Annotated[int, Meta(ge=1, le=7)], ...], Meta(min_length=1, max_length=7)]
    """1 is Monday."""
    cutoff_days: Annotated[int, Meta(ge=0, le=MAX_CUTOFF_DAYS)]
    """How many days before the delivery orders close."""
    cutoff_minute: Annotated[int, Meta(ge=0, lt=MINUTES_PER_DAY)]
    """The time at which they close, in minutes on the clock after midnight."""
    hours: Annotated[str, Meta(max_length=MAX_HOURS_BYTES)] = ""
    """For display, such as 14:00-18:00."""
    capacity: Annotated[int, Meta(ge=1, le=1_000_000)] | None = None
    """Orders per day."""
    closed: Annotated[tuple[tuple[date, date], ...], Meta(max_length=MAX_CLOSED_PERIODS)] = ()
    """(first day, last day)"""
    full: tuple[date, ...] = ()
    """The days on which the capacity is used up. The seller's node maintains it."""
    extra: Annotated[tuple[date, ...], Meta(max_length=MAX_EXTRA_DAYS)] = ()
    """Days that are offered whatever their weekday, unless they are closed."""

    @property
    def zone(self) -> tzinfo:
        """The time zone, or UTC if this node does not know it."""
        return find_zone(self.time_zone) or UTC

    def get_today(self, now_ms: int) -> date:
        """Return the seller's current date."""
        return datetime.fromtimestamp(now_ms // 1_000, self.zone).date()

    def get_cutoff_ms(self, day: date) -> int:
        """Return when orders for a day close."""
        return to_timestamp_ms(day - timedelta(days=self.cutoff_days), self.cutoff_minute, self.zone)

    def is_closed(self, day: date) -> bool:
        """Return whether there is no delivery on a day."""
        is_offered = day.isoweekday() in self.weekdays or day in self.extra
        return not is_offered or any(first <= day <= last for first, last in self.closed)

    def list_open_days(self, now_ms: int, *, ignore_cutoff: bool = False) -> list[date]:
        """Return the days that can be ordered for now, earliest first."""
        today = self.get_today(now_ms)
        days = (today + timedelta(days=offset) for offset in range(self.cutoff_days + BOOKING_HORIZON_DAYS))
        free = (day for day in days if not self.is_closed(day) and day not in self.full)
        return [day for day in free if ignore_cutoff or now_ms < self.get_cutoff_ms(day)][:MAX_QUOTED_DAYS]


def to_timestamp_ms(day: date, minute: int, zone: tzinfo) -> int:
    """Return the moment of a local time.

    As in RFC 5545, 3.3.5, a time that a clock change repeats is its first occurrence, and one that it skips has the
    offset from before the change.
    """
    return int(datetime.combine(day, time(*divmod(minute, 60)), zone).timestamp()) * 1_000
