"""The log entry that records the result of one sync of an inventory feed."""

from __future__ import annotations

from enum import StrEnum

import msgspec
from msgspec.structs import replace

from coopnode.common.i18n import Message
from coopnode.shop.imports.rpc_schemas import ListingChange

MAX_LOGGED_DETAILS = 20
"""The number of bad rows and changes stored in the log. All are counted."""


class FeedRunStatus(StrEnum):
    """How a sync of a feed ended."""

    PUBLISHED = "published"
    UNCHANGED = "unchanged"
    NEEDS_CONFIRMATION = "needs_confirmation"
    """Nothing was changed; the seller must confirm first."""
    FAILED = "failed"
    DRY_RUN = "dry_run"
    """Nothing was changed or logged."""


class FeedTrigger(StrEnum):
    """What started a sync of a feed."""

    SCHEDULE = "schedule"
    FILE_CHANGE = "file_change"
    WEBHOOK = "webhook"
    MANUAL = "manual"


class FeedRunResult(msgspec.Struct, frozen=True):
    """The result of one sync of a feed. `invalid` and `skipped` count source rows; other counts are listings.

    Field names are persisted as JSON keys.
    """

    started_at_ms: int
    trigger: FeedTrigger
    status: FeedRunStatus = FeedRunStatus.UNCHANGED
    duration_ms: int = 0
    read: int = 0
    new: int = 0
    changed: int = 0
    removed: int = 0
    paused: int = 0
    """Taken off sale until the source offers them again in a readable form."""
    invalid: int = 0
    skipped: int = 0
    is_incremental: bool = False
    foreign_records: int = 0
    """The number of records skipped because another feed imported them."""
    error_message: Message | None = None
    """The error or warning shown to the seller."""
    bad_rows: list[Message] = []
    differences: list[ListingChange] = []

    def to_log_entry(self) -> str:
        """Serialize the result for the feed's log, truncating long details."""
        bad_rows = self.bad_rows[:MAX_LOGGED_DETAILS]
        differences = self.differences[:MAX_LOGGED_DETAILS]
        return msgspec.json.encode(replace(self, bad_rows=bad_rows, differences=differences)).decode()


def parse_log_entry(text: str) -> FeedRunResult:
    """Parse the output of `FeedRunResult.to_log_entry`."""
    return msgspec.json.decode(text, type=FeedRunResult)
