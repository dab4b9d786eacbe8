"""The places that this member's sales take on its delivery and pickup days. They can be rebuilt from the orders."""

from __future__ import annotations

from coopnode.node.storage.feature_table import FeatureTable


class DeliveryBookingTable(FeatureTable):
    """Access to the `delivery_bookings` table. Days are YYYY-MM-DD in the seller's time zone."""

    def save(self, thread_id: bytes, method: str, day: str, *, is_unsecured: bool) -> None:
        """Give an order a place on a day of a shipping method, instead of any that it had."""
        self._upsert("delivery_bookings", {"thread": thread_id}, method=method, day=day, is_unsecured=int(is_unsecured))

    def get(self, thread_id: bytes) -> tuple[str, str] | None:
        """Return an order's shipping method and day, or None if it has no place."""
        row = self._execute("SELECT method, day FROM delivery_bookings WHERE thread = ?", (thread_id,)).fetchone()
        return None if row is None else (row[0], row[1])

    def delete(self, thread_id: bytes) -> None:
        """Release an order's place, if it has one."""
        if self._exists("SELECT /* cached */ 1 FROM delivery_bookings LIMIT 1"):
            self._execute("DELETE FROM delivery_bookings WHERE thread = ?", (thread_id,))

    def count_by_day(self, method: str, first_day: str, *, only_unsecured: bool = False) -> dict[str, int]:
        """Return the number of orders on each day from *first_day* that has any."""
        sql = (
            "SELECT day, count(*) FROM delivery_bookings WHERE method = ? AND day >= ? AND is_unsecured >= ?"
            " GROUP BY day ORDER BY day"
        )
        return {day: int(count) for day, count in self._execute(sql, (method, first_day, int(only_unsecured)))}
