"""The log entry for a feed run."""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass, field, replace
from enum import StrEnum
from typing import Any

MAX_LOGGED_DETAILS = 20
"""The number of bad rows and changes stored in the log. All are counted."""


class FeedRunStatus(StrEnum):
    """How a run ended."""

    PUBLISHED = "done"
    """Changes were published."""
    UNCHANGED = "same"
    NEEDS_CONFIRMATION = "asks"
    """Nothing was changed; the seller must confirm first."""
    FAILED = "failed"
    DRY_RUN = "tried"
    """Nothing was changed or logged."""


class FeedTrigger(StrEnum):
    """What started a run."""

    SCHEDULE = "time"
    FILE_CHANGE = "change"
    """The source file changed."""
    WEBHOOK = "push"
    """The shop sent a webhook."""
    MANUAL = "hand"


@dataclass(frozen=True, slots=True)
class FeedRunResult:
    """The result of a run. `bad` and `skipped` count source rows; the other counts are listings.

    Field names are persisted as JSON keys.
    """

    began_ms: int
    cause: FeedTrigger
    outcome: FeedRunStatus = FeedRunStatus.UNCHANGED
    took_ms: int = 0
    read: int = 0
    new: int = 0
    changed: int = 0
    gone: int = 0
    bad: int = 0
    skipped: int = 0
    is_part: bool = False
    """Whether the sync was incremental."""
    others: int = 0
    """Records skipped because another feed owns them."""
    error_message: str = ""
    """The error or warning shown to the seller."""
    bad_rows: list[str] = field(default_factory=list)
    differences: list[dict[str, Any]] = field(default_factory=list)

    def to_json(self) -> dict[str, Any]:
        """Return the result as a dict."""
        return asdict(self)

    def to_log_entry(self) -> str:
        """Serialize the result for the log, with truncated details."""
        return json.dumps(
            replace(
                self, bad_rows=self.bad_rows[:MAX_LOGGED_DETAILS], differences=self.differences[:MAX_LOGGED_DETAILS]
            ).to_json(),
            ensure_ascii=False,
        )


def translatable(message: str) -> str:
    """Mark a message for translation. It is stored in English and translated when displayed."""
    return message
