"""Materialized monthly totals of the sales and purchases that members report to the treasury.

Each member publishes one total (an *account*) per month, currency and counterparty in its catalog. The treasury package
keeps these tables up to date from those records, so that any period can be queried without rereading them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import astuple, fields

import msgspec
from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import build_insert, build_upsert
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.treasury.sales_reports import (
    AccountEntry,
    AccountKey,
    MemberTotals,
    MonthlyTotalsRow,
    TradeKey,
    parse_account_entry,
)

_TOTAL_COLUMNS = tuple(field.name for field in fields(MemberTotals))
_BY_KEY = "member_id = ? AND month = ? AND currency = ? AND counterparty = ?"
_DECODER = msgspec.msgpack.Decoder(AccountEntry)


class AuditRow(Struct, frozen=True):
    """A request that this member made as treasurer for the proof of a disputed trade."""

    trade: TradeKey
    audit_id: bytes
    """Random. The IDs of the threads with the two members are derived from it."""
    deadline_ms: int
    proven: tuple[AccountEntry, AccountEntry] | None = None
    """The seller's and the buyer's entry according to the evidence; None while responses are awaited."""


class TreasuryTotalsTable(FeatureTable):
    """Access to the members' reported accounts, their reconciled totals, discrepancies and audits."""

    def delete_coop_data(self) -> None:
        """Delete what the members have reported and what follows from it, because this node leaves their co-op."""
        for table in ("treasury_accounts", "treasury_discrepancies", "treasury_roots", "treasury_totals"):
            self._execute(f"DELETE FROM {table}")

    # Records as reported by members

    def get_roots(self) -> dict[bytes, bytes]:
        """Return, per member, the Merkle root hash of its monthly trade reports as last processed by the treasury."""
        return dict(self._execute("SELECT member_id, root FROM treasury_roots ORDER BY member_id"))

    def get_member_entries(self, member_id: bytes) -> dict[AccountKey, AccountEntry]:
        """Return all monthly sales and purchase totals that one member has reported to the treasury."""
        return {key: entry for _, key, entry in self._select_entries("member_id = ?", member_id)}

    def get_entry(self, member_id: bytes, key: AccountKey) -> AccountEntry | None:
        """Return a member's reported trade total for one month, currency and counterparty, or None."""
        rows = self._select_entries(_BY_KEY, member_id, key.month, key.currency, key.counterparty)
        return rows[0][2] if rows else None

    def list_entries(self, first_month: int, last_month: int) -> list[tuple[bytes, AccountKey, AccountEntry]]:
        """Return all members' monthly trade reports to the treasury for an inclusive range of months."""
        return self._select_entries("month BETWEEN ? AND ?", first_month, last_month)

    def _select_entries(self, condition: str, *values: object) -> list[tuple[bytes, AccountKey, AccountEntry]]:
        rows = self._execute(
            f"SELECT member_id, month, currency, counterparty, entry FROM treasury_accounts WHERE {condition}"
            " ORDER BY month, member_id, currency, counterparty",
            values,
        )
        return [(row[0], AccountKey(*row[1:4]), _DECODER.decode(row[4])) for row in rows]

    def apply_changes(
        self, member_id: bytes, root: bytes | None, changes: Mapping[AccountKey, AccountEntry | None]
    ) -> None:
        """Store changes to a member's monthly trade reports; a value of None deletes a report.

        *root* is the Merkle root hash of the member's reports after the changes, or None to delete the stored hash.
        """
        if root is None:
            self._execute("DELETE FROM treasury_roots WHERE member_id = ?", (member_id,))
        else:
            self._upsert("treasury_roots", {"member_id": member_id}, root=root)
        for account_key, entry in changes.items():
            key = (member_id, account_key.month, account_key.currency, account_key.counterparty)
            if entry is None:
                self._execute(f"DELETE FROM treasury_accounts WHERE {_BY_KEY}", key)
            else:
                sql = build_upsert(
                    "treasury_accounts", key=("member_id", "month", "currency", "counterparty"), columns=("entry",)
                )
                self._execute(sql, (*key, msgspec.msgpack.encode(entry)))

    # Reconciled totals

    def add_totals(self, month: int, deltas: Mapping[tuple[bytes, str], MemberTotals]) -> None:
        """Add *deltas*, keyed by (member ID, currency), to the treasury's trade totals for a month."""
        assignments = ", ".join(f"{column} = treasury_totals.{column} + excluded.{column}" for column in _TOTAL_COLUMNS)
        insert = build_insert("treasury_totals", ("month", "member_id", "currency", *_TOTAL_COLUMNS))
        self._execute_many(
            f"{insert} ON CONFLICT (month, member_id, currency) DO UPDATE SET {assignments}",
            [(month, member_id, currency, *astuple(totals)) for (member_id, currency), totals in deltas.items()],
        )

    def list_carried_totals(self, last_month: int, extra_members: Collection[bytes] = ()) -> list[MonthlyTotalsRow]:
        """Return the monthly totals up to *last_month* of the members for whom `has_carried_fees` in any month.

        The totals of *extra_members* are included in any case.
        """
        members = (
            "SELECT member_id FROM treasury_totals"
            " WHERE shares_fee_minor <> 0 OR guest_fee_minor < 0 OR fee_minor < guest_fee_minor"
        )
        extra_condition = f" OR member_id IN ({', '.join('?' * len(extra_members))})" if extra_members else ""
        return self._select_totals(
            f"month <= ? AND (member_id IN ({members}){extra_condition})", last_month, *extra_members
        )

    def list_totals(self, first_month: int, last_month: int) -> list[MonthlyTotalsRow]:
        """Return the members' reported sales and purchase totals per month and currency, for an inclusive range of
        months.
        """
        return self._select_totals("month BETWEEN ? AND ?", first_month, last_month)

    def _select_totals(self, condition: str, *values: int | bytes) -> list[MonthlyTotalsRow]:
        rows = self._execute(
            f"SELECT month, member_id, currency, {', '.join(_TOTAL_COLUMNS)} FROM treasury_totals WHERE {condition}"
            " ORDER BY month, member_id, currency",
            values,
        )
        return [(row[0], bytes(row[1]), row[2], MemberTotals(*row[3:])) for row in rows]

    def set_discrepancies(self, trades: Iterable[TradeKey], *, is_discrepant: bool) -> None:
        """Set or clear the flag that seller and buyer report different figures for these trades."""
        sql = "INSERT OR IGNORE INTO treasury_discrepancies (month, currency, seller, buyer) VALUES (?, ?, ?, ?)"
        if not is_discrepant:
            sql = "DELETE FROM treasury_discrepancies WHERE month = ? AND currency = ? AND seller = ? AND buyer = ?"
        self._execute_many(sql, list(trades))

    def list_discrepancies(self, first_month: int, last_month: int) -> list[TradeKey]:
        """Return the trades in a range of months for which seller and buyer report different figures."""
        rows = self._execute(
            "SELECT month, currency, seller, buyer FROM treasury_discrepancies WHERE month BETWEEN ? AND ?"
            " ORDER BY month, currency, seller, buyer",
            (first_month, last_month),
        )
        return [(month, currency, bytes(seller), bytes(buyer)) for month, currency, seller, buyer in rows]

    # Audits

    def save_audit(self, audit: AuditRow) -> None:
        """Insert or replace the audit of a trade."""
        proven = None if audit.proven is None else encode([entry.to_value() for entry in audit.proven])
        self._execute(
            build_upsert(
                "treasury_audits",
                key=("month", "currency", "seller", "buyer"),
                columns=("audit_id", "deadline_ms", "proven"),
            ),
            (*audit.trade, audit.audit_id, audit.deadline_ms, proven),
        )

    def get_audits(self) -> dict[TradeKey, AuditRow]:
        """Return all audits by trade."""
        audits = {}
        for month, currency, seller, buyer, audit_id, deadline_ms, data in self._execute(
            "SELECT month, currency, seller, buyer, audit_id, deadline_ms, proven FROM treasury_audits"
            " ORDER BY month, currency, seller, buyer"
        ):
            trade = month, currency, bytes(seller), bytes(buyer)
            entries = [] if data is None else [parse_account_entry(value) for value in decode(bytes(data), len(data))]
            audits[trade] = AuditRow(trade, bytes(audit_id), deadline_ms, (entries[0], entries[1]) if entries else None)
        return audits
