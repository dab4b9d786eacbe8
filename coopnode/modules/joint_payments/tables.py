"""The index of collected orders and of the money that has moved for them."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn
from coopnode.shop.orders.tables.orders import COLLECTOR_SIDE, GUEST_SIDE

PAYMENT = "payment"
RECEIPT = "receipt"
REMITTANCE = "remittance"
_IN_ACCOUNT = "seller = ? AND collector = ? AND currency = ?"


class CollectingAccount(NamedTuple):
    """What one member collects for another in one currency."""

    seller: bytes
    collector: bytes
    currency: str


@StoredIn("collected_orders", key="thread", renamed={"thread_id": "thread"})
class CollectedOrderRow(Struct, frozen=True):
    """An order whose buyer has chosen a joint payment."""

    thread_id: bytes
    payment_id: bytes
    seller: bytes
    collector: bytes
    currency: str
    created_at_ms: int
    unpaid_minor: int
    """What the collector may still take for it; 0 until it is accepted."""
    collected_minor: int
    remitted_minor: int


@StoredIn("collected_amounts", key="thread, id", renamed={"thread_id": "thread"})
class CollectedAmountRow(Struct, frozen=True):
    """A buyer's `PAYMENT` to the collector, an order's `RECEIPT` or its refund, or a `REMITTANCE` to its seller."""

    thread_id: bytes
    id: str
    kind: str
    seller: bytes
    """For a payment, the collector."""
    collector: bytes
    currency: str
    number: str
    """The order's number, or the joint payment's reference."""
    amount_minor: int
    """What it adds to the collector's debt."""
    paid_ms: int
    sent_ms: int
    month: int
    """That of the statement."""
    method: str = ""


class CollectingTable(FeatureTable):
    """Access to the `collected_orders` and `collected_amounts` tables."""

    def save_order(self, row: CollectedOrderRow) -> None:
        """Insert or update an order."""
        self._save(row)

    def list_by_payment(self, payment_id: bytes) -> list[CollectedOrderRow]:
        """Return the orders of a joint payment, with the collector's own last."""
        return self._select(
            CollectedOrderRow, "WHERE payment_id = ? ORDER BY seller = collector, created_at_ms, thread", (payment_id,)
        )

    def list_by_account(self, account: CollectingAccount) -> list[CollectedOrderRow]:
        """Return an account's orders, newest first."""
        return self._select(CollectedOrderRow, f"WHERE {_IN_ACCOUNT} ORDER BY created_at_ms DESC, thread", account)

    def list_accounts(self) -> list[CollectingAccount]:
        """Return the accounts with other members in which money was or will be collected."""
        sql = (
            "SELECT DISTINCT seller, collector, currency FROM collected_orders WHERE seller <> collector"
            " AND (unpaid_minor > 0 OR thread IN (SELECT thread FROM collected_amounts))"
        )
        return [CollectingAccount(*row) for row in self._execute(sql)]

    def sum_unpaid(self, account: CollectingAccount) -> int:
        """Return what buyers have yet to pay for an account's accepted orders."""
        total = "CAST(coalesce(sum(unpaid_minor), 0) AS BIGINT)"
        return self._get_int(f"SELECT {total} FROM collected_orders WHERE {_IN_ACCOUNT} AND unpaid_minor > 0", account)

    def list_orders_to_refund(self) -> list[bytes]:
        """Return the IDs of the orders of each joint payment whose buyer is owed money, by this member or a seller."""
        sql = (
            "SELECT thread FROM collected_orders"
            " WHERE payment_id IN (SELECT thread FROM orders WHERE side = ? AND payment_status = 'refund_due')"
            " OR (collected_minor > 0"
            " AND thread IN (SELECT thread FROM orders WHERE side = ? AND payment_status = 'refund_due'))"
        )
        return self._list(bytes, sql, (COLLECTOR_SIDE, GUEST_SIDE))

    def set_amounts(self, thread_id: bytes, rows: Iterable[CollectedAmountRow]) -> None:
        """Replace a thread's amounts. One that no longer counts stays at 0, so that closed books are corrected."""
        self._execute("UPDATE collected_amounts SET amount_minor = 0 WHERE thread = ?", (thread_id,))
        for row in rows:
            self._save(row)

    def list_amounts(self) -> list[CollectedAmountRow]:
        """Return all amounts, oldest first."""
        return self._select(CollectedAmountRow, "ORDER BY sent_ms, thread, id")

    def sum_unremitted(self, account: CollectingAccount, first_month: int) -> dict[bytes, int]:
        """Return the receipts less the remittances since a month (YYYYMM), by order. Refunds are left out."""
        sql = (
            f"SELECT thread, CAST(sum(amount_minor) AS BIGINT) FROM collected_amounts WHERE {_IN_ACCOUNT}"
            " AND month >= ? AND (kind = ? OR amount_minor > 0) GROUP BY thread"
        )
        return dict(self._execute(sql, (*account, first_month, REMITTANCE)).fetchall())

    def sum_by_month(self, account: CollectingAccount, since_ms: int) -> dict[int, int]:
        """Return what an account has added to each monthly statement."""
        total = "CAST(sum(amount_minor) AS BIGINT)"
        sql = f"SELECT month, {total} FROM collected_amounts WHERE {_IN_ACCOUNT} AND sent_ms >= ? GROUP BY month"
        return dict(self._execute(sql, (*account, since_ms)).fetchall())
