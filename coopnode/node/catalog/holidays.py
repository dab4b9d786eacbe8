"""A shop's holidays, published as a `policy` record (protocol/spec/orders.md, section 2.6)."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from datetime import date
from typing import Annotated

import msgspec

from coopnode.common.i18n import Message, format_day
from coopnode.protocol.durations import DAY_MS

HOLIDAY_KIND = "holiday"
"""The record's kind, and its key."""
MAX_HOLIDAYS = 20
MAX_MESSAGE_CHARS = 200
NOTICE_MS = 14 * DAY_MS
_ARRANGED_FIELDS = frozenset({"group_buy", "for_group_buy", "offer", "rfq"})
"""Fields of the quote requests that a person has agreed to, or will answer."""
_Timestamp = Annotated[int, msgspec.Meta(ge=0, le=2**48)]


class ShopHoliday(msgspec.Struct, frozen=True):
    """A period in which a shop takes no orders and has no delivery or pickup days."""

    first_day: date
    last_day: date
    from_ms: _Timestamp
    """When the first day begins for the shop, so that all sites agree. Likewise, the last one ends at `until_ms`."""
    until_ms: _Timestamp
    message: Annotated[str, msgspec.Meta(max_length=MAX_MESSAGE_CHARS)] = ""

    def includes(self, time_ms: int) -> bool:
        """Return whether the shop is closed at a time."""
        return self.from_ms <= time_ms < self.until_ms

    def includes_day(self, day: str) -> bool:
        """Return whether the shop is closed on a day, given as YYYY-MM-DD."""
        return str(self.first_day) <= day <= str(self.last_day)

    def is_announced(self, now_ms: int) -> bool:
        """Return whether pages mention it, which they do a little in advance."""
        return self.from_ms - NOTICE_MS <= now_ms < self.until_ms

    def refuses(self, request: Mapping[str, object], now_ms: int) -> bool:
        """Return whether a buyer's quote request is turned down."""
        return self.includes(now_ms) and _ARRANGED_FIELDS.isdisjoint(request)

    def describe(self, shop_name: str) -> Message:
        """Tell buyers when the shop is closed."""
        if self.first_day == self.last_day:
            return Message("{name} is closed on {day}.", name=shop_name, day=format_day(str(self.first_day)))
        return Message(
            "{name} is closed from {first} through {last}.",
            name=shop_name,
            first=format_day(str(self.first_day)),
            last=format_day(str(self.last_day)),
        )


def parse_holidays(record: Mapping[str, object] | None) -> list[ShopHoliday]:
    """Return the holidays in a `policy` record, earliest first; none if it is missing or malformed."""
    with suppress(msgspec.ValidationError):
        holidays = msgspec.convert((record or {}).get("holidays"), list[ShopHoliday])
        return sorted(holidays[:MAX_HOLIDAYS], key=lambda holiday: holiday.from_ms)
    return []
