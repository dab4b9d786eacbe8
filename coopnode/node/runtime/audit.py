"""The audit log: who did what through the admin pages, the command line and the API.

Entries name an action and the identifiers in `IDENTIFYING_FIELDS`, never other input. That keeps secrets, ballots and
guests' data out of the log, whatever fields a form or an operation gains.
"""

from __future__ import annotations

import logging
from collections.abc import Mapping

import msgspec

from coopnode.common.errors import truncate_input
from coopnode.common.inputs import parse_date_ms
from coopnode.node.runtime.audit_schemas import AuditChannel, AuditEntry, AuditOutcome, AuditPage, ListAuditEntries
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import query
from coopnode.node.storage import StorageError, Transaction
from coopnode.node.storage.tables.audit_log import AuditFilter, AuditRow
from coopnode.protocol.durations import DAY_MS

log = logging.getLogger(__name__)
RETENTION_DAYS = 365
NOTICE_DAYS = 7
"""How long a sensitive change is shown on the owner's dashboard, and how long sending its notice is retried."""
MAX_PAGE_SIZE = 1_000
MAX_TARGET_CHARS = 300
IDENTIFYING_FIELDS = ("action", "order", "sku", "proposal", "username", "role", "can_vote", "is_disabled", "room_id")


class AuditEvent(msgspec.Struct, frozen=True):
    """An action to record. `AuditEntry` describes the fields."""

    channel: AuditChannel
    actor: str
    action: str
    target: str = ""
    outcome: AuditOutcome = AuditOutcome.OK
    is_sensitive: bool = False
    address: str = ""


def describe_target(fields: Mapping[str, object], path: str = "") -> str:
    """Return what an action applied to, from its URL path and its form fields or arguments."""
    values = ((name, fields.get(name)) for name in IDENTIFYING_FIELDS)
    parts = [f"{name}={truncate_input(value)}" for name, value in values if value not in (None, "")]
    return " ".join([path, *parts]).strip()


def record_event(tx: Transaction, now_ms: int, event: AuditEvent) -> None:
    """Append an entry within a transaction. The owner is notified if it is sensitive and succeeded."""
    target = "".join(filter(str.isprintable, event.target[:MAX_TARGET_CHARS]))
    is_sensitive = int(event.is_sensitive and event.outcome is AuditOutcome.OK)
    channel = event.channel.value
    outcome = event.outcome.value
    tx.audit_log.add(AuditRow(now_ms, channel, event.actor, event.address, event.action, target, outcome, is_sensitive))


def write_event(context: NodeContext, event: AuditEvent) -> None:
    """Append an entry in a transaction of its own, after the action. Call it on the writer thread.

    Never raises: the action has happened, so a full disk must not make it look as if it had failed. Only sensitive
    entries wait for the disk, so that the others do not double the cost of every change.
    """
    write = context.database.write if event.is_sensitive else context.database.write_unsynced
    try:
        write(lambda tx: record_event(tx, context.env.now_ms(), event))
    except StorageError as error:
        log.warning("Could not record %s by '%s' in the audit log: %s", event.action, event.actor, error)


def delete_expired_entries(tx: Transaction, now_ms: int) -> int:
    """Delete the entries older than `RETENTION_DAYS` and return their number."""
    return tx.audit_log.delete_before(now_ms - RETENTION_DAYS * DAY_MS)


def list_recent_changes(tx: Transaction, now_ms: int, limit: int, after_id: int = 0) -> list[AuditRow]:
    """Return the sensitive changes of the last `NOTICE_DAYS`, newest first."""
    selection = AuditFilter(since_ms=now_ms - NOTICE_DAYS * DAY_MS, only_sensitive=True, after_id=after_id)
    return tx.audit_log.list_entries(selection, limit)


def _list_entries(tx: Transaction, _context: NodeContext, request: ListAuditEntries) -> AuditPage:
    since_ms = parse_date_ms(request.since) if request.since else 0
    selection = AuditFilter(request.actor, request.channel, request.text, since_ms, request.only_sensitive)
    rows = tx.audit_log.list_entries(selection, max(0, min(request.limit, MAX_PAGE_SIZE)), max(0, request.offset))
    entries = [msgspec.convert(row, AuditEntry, from_attributes=True, strict=False) for row in rows]
    return AuditPage(entries, tx.audit_log.count(selection))


OPERATIONS = (query(ListAuditEntries, _list_entries),)
