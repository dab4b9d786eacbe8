"""The backup report, as `coopnode status --json` has it."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.node.connectivity.models import Severity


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
    """Whether it holds changes by the previous machine that the restore did not get."""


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

    @property
    def is_current(self) -> bool:
        """Whether there is a recent copy off this machine."""
        return self.findings[0].severity == "ok"
