"""What the operator is told about backups. `coopnode status --json` has the report."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Annotated

from msgspec import Meta, Struct

from coopnode.common.i18n import Message
from coopnode.node.runtime.connectivity.models import Severity


class BackupInfo(Struct, frozen=True):
    """Whose backup a file is, as it says without being decrypted."""

    name: str
    member: str
    coop: str
    created_at_ms: Annotated[int, Meta(ge=0, le=2**47)]

    @property
    def created_at_text(self) -> str:
        """The creation time, formatted in UTC."""
        return f"{datetime.fromtimestamp(self.created_at_ms / 1_000, UTC):%Y-%m-%d %H:%M} UTC"


class BackupCopy(Struct, frozen=True):
    """The state of the backup in one store."""

    label: str
    """A member's name, a directory or a URL."""
    member: str = ""
    """The holder's ID; empty for the operator's own storage."""
    current_at_ms: int = 0
    """When it last had everything; 0 if it never had."""
    problem: str = ""
    is_on_same_disk: bool = False
    has_unrestored_changes: bool = False
    """Whether it held another branch of the backup when it was last compared."""
    has_held_copy: bool = False
    """Whether it has ever had everything, even if it has lost that since."""


class BackupProgress(Struct, frozen=True):
    """How the continuous backup is doing, as the running node last saved it."""

    copies: list[BackupCopy] = []
    is_lagging: bool = False
    """Whether an order was confirmed without a copy off this machine, and still has none."""
    behind_since_ms: int = 0
    """Since when no store off this machine has kept up; 0 if one does, or there is none."""
    is_stopped: bool = False
    """Whether that has lasted too long, or will not pass by itself."""
    problem: str = ""
    """Why this node cannot write its logs."""


class BackupFinding(Struct, frozen=True):
    """One statement about backups, with what to do."""

    code: str
    severity: Severity
    text: Message
    advice: Message | None = None


class BackupReport(Struct, frozen=True):
    """Where this shop's backup is, and how recent."""

    copies: list[BackupCopy]
    newest_copy_ms: int | None
    """Up to when the best copy off this machine is complete."""
    findings: list[BackupFinding]
    missing_period_ms: tuple[int, int] | None
    """The period whose changes a recent restore may have lost."""
    unprotected_order_count: int = 0
    """How many sales are new or changed, and would be lost with this machine's disk. Counted up to 1,000."""

    @property
    def is_current(self) -> bool:
        """Whether there is a recent copy off this machine."""
        return self.findings[0].severity == "ok"
