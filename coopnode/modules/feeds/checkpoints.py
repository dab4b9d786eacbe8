"""Cursors that record how far an external web shop has been synced, so that the next sync fetches only changes.

All times come from the shop's clock, so clock skew does not matter. A connector reads the time of the latest change
before it reads products, so concurrent changes are picked up by the next run.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime
from email.utils import parsedate_to_datetime
from hashlib import sha256

from coopnode.modules.feeds.connector_protocol import FeedResponse

OVERLAP_S = 10 * 60
"""How far before the last seen change a sync starts, because shops timestamp a change before it becomes visible."""


@dataclass(frozen=True, slots=True)
class SyncCursor:
    """An external shop's state at the last sync. Field names are persisted as JSON keys."""

    newest_s: int
    """The time of the latest change, by the shop's clock."""
    count: int
    """The number of products."""
    read_s: int = 0
    """The time of the sync according to the Date header, or 0 if there was none."""
    settings: str = ""
    """A digest of what affects prices without changing a product's date, such as the currency and tax rates."""

    def to_text(self) -> str:
        """Serialize the cursor."""
        return json.dumps(asdict(self))

    def is_unchanged(self, current: SyncCursor) -> bool:
        """Return whether the shop is certain to be unchanged between this cursor and the newer cursor `current`."""
        is_past_overlap = self.read_s - self.newest_s > OVERLAP_S
        return is_past_overlap and (self.newest_s, self.count) == (current.newest_s, current.count)

    def has_deletions(self, current: SyncCursor, added: int) -> bool:
        """Infer from the shop's product counts whether products were deleted, since deletions leave no timestamp."""
        return current.count < self.count + added

    @property
    def from_s(self) -> int:
        """The Unix time from which the next sync must fetch changes."""
        return self.newest_s - OVERLAP_S


def parse_cursor(text: str) -> SyncCursor | None:
    """Parse the output of `SyncCursor.to_text`, or return None if it is empty."""
    return SyncCursor(**json.loads(text)) if text else None


def build_cursor(newest_s: int, count: int, response: FeedResponse, settings: object = None) -> SyncCursor:
    """Build a sync cursor from the time of a shop's latest change, `newest_s`, but no later than the Date header.

    `settings` is any value whose `repr` changes when all products must be read again.
    """
    read_s = _response_time_s(response)
    cursor = SyncCursor(newest_s, count, read_s, sha256(repr(settings).encode()).hexdigest()[:16])
    return replace(cursor, newest_s=min(newest_s, read_s)) if read_s else cursor


def parse_timestamp_s(text: str | None) -> int:
    """Parse an ISO 8601 time (UTC by default) to Unix seconds, or 0 if missing or invalid."""
    try:
        parsed = datetime.fromisoformat(text or "")
    except ValueError:
        return 0
    return int((parsed if parsed.tzinfo else parsed.replace(tzinfo=UTC)).timestamp())


def format_timestamp(time_s: int, separator: str = "T") -> str:
    """Format a time in UTC without a zone: "2026-12-17T09:30:00"."""
    return datetime.fromtimestamp(max(0, time_s), UTC).replace(tzinfo=None).isoformat(separator)


def _response_time_s(response: FeedResponse) -> int:
    try:
        return int(parsedate_to_datetime(response.headers["date"]).timestamp())
    except (KeyError, ValueError):
        return 0
