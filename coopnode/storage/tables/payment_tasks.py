"""The queue of sales to check with the seller's payment provider."""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class PaymentTask:
    """An order that awaits a payment link, a payment or a refund, or was paid recently."""

    thread_id: bytes
    revision: int
    """Increases whenever a check is requested, so that a request made during a check is not lost."""
    changed_ms: int
    """When a check was last requested."""
    next_check_ms: int
    error: str
    """Why the last check failed; "" if it did not."""
    refund_key: str
    """The idempotency key of the refund that the seller has requested; "" if none is in progress."""
    refund_minor: int
    refund_error: str
    """Why the last refund failed, or that the payment is disputed."""


class PaymentTaskTable:
    """Access to the `payment_tasks` table."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._db = connection

    def schedule(self, thread_id: bytes, now_ms: int) -> None:
        """Make an order due for a check now."""
        self._db.execute(
            "INSERT INTO payment_tasks VALUES (?, 0, ?, 0, '', '', 0, '') ON CONFLICT (thread) DO UPDATE SET"
            " revision = payment_tasks.revision + 1, changed_ms = excluded.changed_ms, next_check_ms = 0",
            (thread_id, now_ms),
        )

    def get(self, thread_id: bytes) -> PaymentTask | None:
        """Return an order's task, or None."""
        row = self._db.execute("SELECT * FROM payment_tasks WHERE thread = ?", (thread_id,)).fetchone()
        return None if row is None else PaymentTask(*row)

    def get_next(self) -> PaymentTask | None:
        """Return the task that is due first, or None if there are none."""
        row = self._db.execute(
            "SELECT * FROM payment_tasks ORDER BY next_check_ms, changed_ms, thread LIMIT 1"
        ).fetchone()
        return None if row is None else PaymentTask(*row)

    def list_failing(self) -> list[PaymentTask]:
        """Return the tasks whose last check or refund failed, most recently changed first."""
        rows = self._db.execute(
            "SELECT * FROM payment_tasks WHERE error <> '' OR refund_error <> '' ORDER BY changed_ms DESC, thread"
        )
        return [PaymentTask(*row) for row in rows]

    def finish(self, task: PaymentTask, next_check_ms: int | None, error: str) -> None:
        """Schedule a task's next check, or delete it with None. If a check was requested since, it stays due."""
        key = (task.thread_id, task.revision)
        if next_check_ms is None:
            self._db.execute("DELETE FROM payment_tasks WHERE thread = ? AND revision = ?", key)
        else:
            self._db.execute(
                "UPDATE payment_tasks SET next_check_ms = ?, error = ? WHERE thread = ? AND revision = ?",
                (next_check_ms, error, *key),
            )

    def set_refund(self, thread_id: bytes, key: str, amount_minor: int, error: str) -> None:
        """Store a refund request, or end it with an empty *key*."""
        self._db.execute(
            "UPDATE payment_tasks SET refund_key = ?, refund_minor = ?, refund_error = ? WHERE thread = ?",
            (key, amount_minor, error, thread_id),
        )

    def set_refund_error(self, thread_id: bytes, error: str) -> None:
        """Record that an earlier refund has failed or a dispute is open; "" clears it."""
        self._db.execute("UPDATE payment_tasks SET refund_error = ? WHERE thread = ?", (error, thread_id))
