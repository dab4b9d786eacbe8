"""Requests and results of the audit log."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

from msgspec import Struct

from coopnode.common.inputs import Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest


class AuditChannel(StrEnum):
    """How an action reached the node."""

    WEB = "web"
    CLI = "cli"
    API = "api"


class AuditOutcome(StrEnum):
    """How an action ended."""

    OK = "ok"
    FAILED = "failed"
    DENIED = "denied"


class AuditEntry(Struct):
    """Who did what."""

    at_ms: int
    channel: AuditChannel
    actor: str
    """A username or the name of an API token. Empty for the command line."""
    address: str
    """The client's IP address, if there is one."""
    action: str
    """The name of the RPC operation or page handler."""
    target: str
    """The path and the identifiers of what was acted on."""
    outcome: AuditOutcome
    is_sensitive: bool
    """Whether credentials, bank details, keys or users were changed or exported. The owner is notified of these."""


class AuditPage(Struct):
    """Audit log entries, newest first, and the number of all that match."""

    entries: list[AuditEntry]
    total: int


class ListAuditEntries(RpcRequest[AuditPage], tag="user.audit"):
    """Show who did what, newest first."""

    permission = Permission.AUDIT_READ
    # Empty filters match everything. The date is in UTC.
    actor: Annotated[str, Option("Only this user or API token.", "--user")] = ""
    channel: Annotated[str, Option("Only this channel.", choices=tuple(AuditChannel))] = ""
    text: Annotated[str, Option("Only actions or targets that contain this text.", "--search")] = ""
    since: Annotated[str, Option("Only from this day on, such as 2026-12-31.", metavar="DATE")] = ""
    only_sensitive: Annotated[
        bool, Option("Only changes to credentials, bank details, keys and users.", "--sensitive")
    ] = False
    limit: Annotated[int, Option("Number of entries.", limits=(1, 1_000), show_default=True)] = 50
    offset: Annotated[int, Option("Number of entries to skip.", limits=(0, None))] = 0
