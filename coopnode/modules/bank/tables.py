"""Transactions imported from the member's bank statements, and the orders to which they are allocated."""

from __future__ import annotations

from typing import NamedTuple

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn


@StoredIn("bank_transactions", key="id")
class BankTransactionRow(NamedTuple):
    """A credit, or a debit that may concern an order."""

    id: str
    booked_on: str
    """An ISO 8601 date."""
    amount_minor: int
    """Negative for a debit."""
    currency: str
    remittance: str
    name: str
    iban: str
    bank_reference: str
    is_reversal: bool
    format: str
    account: str
    closing_minor: int | None
    """The closing balance of the statement that it was imported from."""
    status: str
    review_reason: str


@StoredIn("bank_allocations", key="transaction_id, number", renamed={"thread_id": "thread"})
class BankAllocationRow(NamedTuple):
    """A part of a transaction that is recorded on an order. Undoing it adds another with the opposite sign."""

    transaction_id: str
    number: int
    """Counts the transaction's allocations from 0."""
    thread_id: bytes
    """For prepaid credit, the customer's ID; for a fee or commission, its reference."""
    amount_minor: int
    outcome: str


class BankTransactionTable(FeatureTable):
    """Access to the `bank_transactions` and `bank_allocations` tables."""

    def add(self, row: BankTransactionRow) -> None:
        """Insert a transaction."""
        self._insert(row)

    def get(self, transaction_id: str) -> BankTransactionRow | None:
        """Return a transaction, or None."""
        return self._select_one(BankTransactionRow, "WHERE id = ?", (transaction_id,))

    def set_status(self, transaction_id: str, status: str, review_reason: str = "") -> None:
        """Change a transaction's status."""
        sql = "UPDATE bank_transactions SET status = ?, review_reason = ? WHERE id = ?"
        self._execute(sql, (status, review_reason, transaction_id))

    def list_between(self, first_day: str, last_day: str) -> list[BankTransactionRow]:
        """Return the transactions booked between two ISO 8601 dates, inclusive."""
        return self._select_where("booked_on BETWEEN ? AND ? ORDER BY booked_on, id", first_day, last_day)

    def list_by_status(self, status: str, limit: int, offset: int) -> list[BankTransactionRow]:
        """Return the transactions with a status, newest first."""
        return self._select_where("status = ? ORDER BY booked_on DESC, id LIMIT ? OFFSET ?", status, limit, offset)

    def list_by_review_reason(self, status: str, review_reason: str, limit: int) -> list[BankTransactionRow]:
        """Return transactions oldest first, with a day's credits before its debits, which may reverse them."""
        condition = "status = ? AND review_reason = ? ORDER BY booked_on, amount_minor < 0, id LIMIT ?"
        return self._select_where(condition, status, review_reason, limit)

    def _select_where(self, condition: str, *values: object) -> list[BankTransactionRow]:
        return self._select(BankTransactionRow, f"WHERE {condition}", values)

    def count_by_status(self) -> dict[str, int]:
        """Return the number of transactions for each status that occurs."""
        return dict(self._execute("SELECT status, count(*) FROM bank_transactions GROUP BY status").fetchall())

    def add_allocation(self, row: BankAllocationRow) -> None:
        """Insert an allocation."""
        self._insert(row)

    def set_outcome(self, transaction_id: str, thread_id: bytes, outcome: str) -> None:
        """Change the outcome of a transaction's allocations to an order."""
        sql = "UPDATE bank_allocations SET outcome = ? WHERE transaction_id = ? AND thread = ?"
        self._execute(sql, (outcome, transaction_id, thread_id))

    def list_allocations(self, transaction_id: str) -> list[BankAllocationRow]:
        """Return a transaction's allocations, oldest first."""
        return self._select(BankAllocationRow, "WHERE transaction_id = ? ORDER BY number", (transaction_id,))
