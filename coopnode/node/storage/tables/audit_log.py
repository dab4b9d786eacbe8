"""The audit log."""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.storage.rows import StoredIn
from coopnode.node.storage.table import Table


@StoredIn("audit_log", key="id", renamed={"entry_id": "id"}, is_key_generated=True)
class AuditRow(Struct, frozen=True):
    """One action in the audit log. `coopnode.node.runtime.audit_schemas.AuditEntry` describes the fields."""

    at_ms: int
    channel: str
    actor: str
    address: str
    action: str
    target: str
    outcome: str
    is_sensitive: int
    entry_id: int = 0
    """Assigned when the row is stored."""


class AuditFilter(Struct, frozen=True):
    """Selects audit log entries. Empty fields match everything."""

    actor: str = ""
    channel: str = ""
    text: str = ""
    """Part of the action or target."""
    since_ms: int = 0
    only_sensitive: bool = False
    after_id: int = 0


class AuditLogTable(Table):
    """Access to the `audit_log` table. Entries are never changed."""

    def add(self, row: AuditRow) -> None:
        """Append an entry."""
        self._insert(row)

    def list_entries(self, selection: AuditFilter, limit: int, offset: int = 0) -> list[AuditRow]:
        """Return the matching entries, newest first."""
        condition, parameters = _build_condition(selection)
        clauses = f"WHERE {condition} ORDER BY id DESC LIMIT ? OFFSET ?"
        return self._select(AuditRow, clauses, (*parameters, limit, offset))

    def count(self, selection: AuditFilter) -> int:
        """Return the number of matching entries."""
        condition, parameters = _build_condition(selection)
        return self._get_int(f"SELECT count(*) FROM audit_log WHERE {condition}", parameters)

    def delete_before(self, at_ms: int) -> int:
        """Delete the entries older than *at_ms* and return their number."""
        return self._execute("DELETE FROM audit_log WHERE at_ms < ?", (at_ms,)).rowcount


def _build_condition(selection: AuditFilter) -> tuple[str, list[object]]:
    clauses = {
        "actor = ?": selection.actor,
        "channel = ?": selection.channel,
        "replace(lower(action || ' ' || target), ?, '') <> lower(action || ' ' || target)": selection.text.lower(),
        "at_ms >= ?": selection.since_ms,
        "is_sensitive = ?": int(selection.only_sensitive),
        "id > ?": selection.after_id,
    }
    used = {clause: value for clause, value in clauses.items() if value}
    return " AND ".join(used) or "1 = 1", list(used.values())
