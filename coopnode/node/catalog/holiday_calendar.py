"""Which members are on holiday, kept up to date without reading every catalog."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import NamedTuple

from coopnode.node.catalog.holidays import HOLIDAY_KIND, ShopHoliday, parse_holidays
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import POLICY, try_decode_record
from coopnode.protocol.limits import STREAM_PUBLIC


class HolidayCalendar(NamedTuple):
    """The holidays of all members whose catalogs are stored here."""

    roots: Mapping[bytes, bytes] = MappingProxyType({})
    """The root hash of each member's policies, so that only changed ones are read again."""
    holidays: Mapping[bytes, list[ShopHoliday]] = MappingProxyType({})
    """By member ID, for those who have published any."""

    def refresh(self, tx: Transaction) -> HolidayCalendar:
        """Return the calendar for the catalogs as they are now."""
        roots = tx.catalogs.get_collection_roots(POLICY)
        changed = {member_id for member_id, root in roots.items() if self.roots.get(member_id) != root}
        holidays = {key: value for key, value in self.holidays.items() if key in roots and key not in changed}
        key = HOLIDAY_KIND.encode()
        streams = tx.catalogs.get_streams(sorted(changed), STREAM_PUBLIC).values() if changed else ()
        for member_id, value in tx.catalogs.get_from_each(streams, POLICY, key).items():
            holidays[member_id] = parse_holidays(try_decode_record(POLICY, key, value))
        return HolidayCalendar(roots, holidays)

    def list_closed(self, now_ms: int) -> list[bytes]:
        """Return the members who are on holiday."""
        return [key for key, periods in self.holidays.items() if any(period.includes(now_ms) for period in periods)]
