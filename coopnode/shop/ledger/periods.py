"""Accounting periods, and the rule that keeps closed ones unchanged. Pure."""

from __future__ import annotations

import re
from calendar import monthrange
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, date, timedelta, tzinfo
from typing import NamedTuple

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message, to_date
from coopnode.common.inputs import parse_date_ms
from coopnode.shop.ledger.entries import LedgerEntry

ONE_DAY = timedelta(days=1)


class DateRange(NamedTuple):
    """The days from `first` to `last`, inclusive."""

    first: date
    last: date

    @classmethod
    def from_months(cls, first: int, last: int) -> DateRange:
        """Return the days of a range of months, which are numbers such as 202612."""
        return cls(get_month_end(first).replace(day=1), get_month_end(last))

    def select(self, entries: Iterable[LedgerEntry]) -> list[LedgerEntry]:
        """Return the entries that are booked on these days."""
        return [entry for entry in entries if self.first <= entry.day <= self.last]


def get_month(day: date) -> int:
    """Return a day's month as a number such as 202612."""
    return day.year * 100 + day.month


def get_month_end(month: int) -> date:
    """Return the last day of a month. Another node may name one that does not exist, which counts as the nearest."""
    year = min(max(month // 100, 1), 9_998)
    number = min(max(month % 100, 1), 12)
    return date(year, number, monthrange(year, number)[1])


def apply_closings(day: date, closings: Iterable[tuple[date, bool]]) -> date:
    """Move an entry's day past the periods that were closed without it.

    *closings* has, oldest first, each closing's last day and whether the entry was known when it was made.
    """
    for last_day, was_known in closings:
        if was_known and day <= last_day:
            break
        day = max(day, last_day + ONE_DAY)
    return day


def describe_late_booking(paid_on: date, booked_on: date) -> Message | None:
    """Return the notice for a payment that a closing has moved, or None if the days are the same."""
    if paid_on == booked_on:
        return None
    return Message(
        "The payment of {date} falls in a closed period, so it is booked on {day}.",
        date=str(paid_on),
        day=str(booked_on),
    )


def parse_date_range(text: str, today: date) -> DateRange:
    """Parse a year, quarter, month or range of days; "" is last month. Raises InvalidInputError."""
    text = text or f"{today.replace(day=1) - ONE_DAY:%Y-%m}"
    with suppress(ValueError):
        if match := re.fullmatch(r"(?P<year>\d{4})(?:-(?P<month>\d\d)|-Q(?P<quarter>[1-4]))?", text):
            year = int(match["year"])
            if match["month"]:
                first_month = last_month = int(match["month"])
            elif match["quarter"]:
                last_month = 3 * int(match["quarter"])
                first_month = last_month - 2
            else:
                first_month = 1
                last_month = 12
            return DateRange(date(year, first_month, 1), get_month_end(year * 100 + last_month))
        first, last = map(date.fromisoformat, text.split(".."))
        if first <= last:
            return DateRange(first, last)
    raise InvalidInputError("Enter a period such as 2027-01, 2027-Q1, 2027 or 2027-01-01..2027-01-15.")


def parse_payment_time(text: str, now_ms: int, zone: tzinfo) -> int:
    """Return the time to record for an entered `date`, as `to_entered_date` reads it. Raises InvalidInputError."""
    today = to_date(now_ms, zone)
    day = parse_past_day(text, today, "date")
    return now_ms if day == today else parse_date_ms(str(day))


def parse_past_day(text: str, today: date, field: str) -> date:
    """Parse a date that is not in the future; "" is today. Raises InvalidInputError for *field*."""
    day = to_date(parse_date_ms(text, field), UTC) if text.strip() else today
    if day > today:
        raise InvalidInputError("The date cannot be in the future.").for_field(field)
    return day
