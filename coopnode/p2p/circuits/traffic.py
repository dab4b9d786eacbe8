"""The relay's count of forwarded bytes per calendar month, which survives restarts."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime

from coopnode.storage import Transaction

_MONTH_KEY, _BYTES_KEY = "circuit_relay_month", "circuit_relay_bytes"


@dataclass(frozen=True, slots=True)
class MonthlyTraffic:
    """The bytes forwarded in one calendar month (UTC). *month* is written as a number, such as 202612."""

    month: int = 0
    byte_count: int = 0

    def roll_over(self, now_ms: int) -> MonthlyTraffic:
        """Return this count, or an empty one if *now_ms* lies in another month."""
        now = datetime.fromtimestamp(now_ms / 1000, UTC)
        month = 100 * now.year + now.month
        return self if month == self.month else MonthlyTraffic(month)

    def add(self, byte_count: int) -> MonthlyTraffic:
        """Return the count with *byte_count* more bytes."""
        return MonthlyTraffic(self.month, self.byte_count + byte_count)


def load_traffic(tx: Transaction) -> MonthlyTraffic:
    """Return the count that was saved last."""
    return MonthlyTraffic(tx.meta.get_int(_MONTH_KEY), tx.meta.get_int(_BYTES_KEY))


def save_traffic(tx: Transaction, traffic: MonthlyTraffic) -> None:
    """Save the count."""
    tx.meta.set_int(_MONTH_KEY, traffic.month)
    tx.meta.set_int(_BYTES_KEY, traffic.byte_count)
