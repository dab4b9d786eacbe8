"""Contract price lists: this member's own, and those that sellers have sent for the customers on this node.

A list's lines are stored once, however many customers it has.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from msgspec import Struct

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.rows import StoredIn
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.protocol.orders.price_lists import MAX_LINES_PER_SKU, MAX_PRICE_LINES

_LINE_COLUMNS = ", ".join(PriceLine._fields)


@StoredIn("price_lists", key="seller, name", renamed={"list_id": "id"})
class PriceListRow(Struct, frozen=True):
    """A price list without its lines."""

    list_id: int
    seller: bytes
    name: str
    version: int
    """Grows whenever the lines change. It is about the time of the change, in milliseconds."""
    currency: str
    tax_included: bool | None
    """None if each price has the same tax basis as its listing."""
    line_count: int


class PriceListMessageRow(NamedTuple):
    """A head or part of a price list that is stored as a direct message."""

    revision: int
    part: int


class PriceListTable(FeatureTable):
    """Access to `price_lists` and the `price_list_*` tables."""

    def get(self, seller: bytes, name: str) -> PriceListRow | None:
        """Return a seller's price list, or None."""
        return next(iter(self._select_where("seller = ? AND name = ?", seller, name)), None)

    def list_by_seller(self, seller: bytes) -> list[PriceListRow]:
        """Return a seller's price lists by name."""
        return self._select_where("seller = ?", seller)

    def list_by_customer(self, customer_id: bytes) -> list[PriceListRow]:
        """Return the price lists that name a customer, by seller and name."""
        return self._select_where("id IN (SELECT list_id FROM price_list_customers WHERE customer_id = ?)", customer_id)

    def _select_where(self, condition: str, *values: object) -> list[PriceListRow]:
        return self._select(PriceListRow, f"WHERE {condition} ORDER BY seller, name", values, is_cached=True)

    def save(
        self,
        seller: bytes,
        name: str,
        version: int,
        currency: str,
        tax_included: bool | None,
        lines: Sequence[PriceLine],
    ) -> PriceListRow:
        """Create a price list, or replace its lines and keep its customers."""
        previous = self.get(seller, name)
        next_id = self._execute("SELECT coalesce(max(id), 0) + 1 FROM price_lists").fetchone()[0]
        list_id = next_id if previous is None else previous.list_id
        price_list = PriceListRow(list_id, seller, name, version, currency, tax_included, len(lines))
        self._save(price_list)
        self._execute("DELETE FROM price_list_lines WHERE list_id = ?", (list_id,))
        self._execute_many(
            "INSERT INTO price_list_lines (list_id, position, part_key, sku, min_quantity, unit_price_minor,"
            " discount_bp, from_ms, until_ms, part_number, category, tag, applies_to_tiers)"
            " VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)",
            ((list_id, position, line.part_number.casefold(), *_to_row(line)) for position, line in enumerate(lines)),
        )
        return price_list

    def delete(self, list_id: int) -> None:
        """Delete a price list with its lines and customers."""
        self._execute("DELETE FROM price_lists WHERE id = ?", (list_id,))
        for table in ("price_list_lines", "price_list_customers"):
            self._execute(f"DELETE FROM {table} WHERE list_id = ?", (list_id,))

    # Lines

    def list_lines(self, list_id: int, offset: int = 0, limit: int = MAX_PRICE_LINES) -> list[PriceLine]:
        """Return a range of a list's lines, in their original order."""
        sql = f"SELECT {_LINE_COLUMNS} FROM price_list_lines WHERE list_id = ? AND position >= ? ORDER BY position"
        return list(map(_to_line, self._execute(f"{sql} LIMIT ?", (list_id, offset, limit))))

    def find_lines(self, list_id: int, sku: str) -> dict[int, PriceLine]:
        """Return the lines for a SKU by position. The SKU "" gives the lines that are not limited to one."""
        rows = self._execute(
            f"SELECT position, {_LINE_COLUMNS} FROM price_list_lines WHERE list_id = ? AND sku = ?"
            " ORDER BY sku, position LIMIT ?",
            (list_id, sku, MAX_LINES_PER_SKU),
        )
        return {row[0]: _to_line(row[1:]) for row in rows}

    def find_skus(self, list_id: int, part_number: str) -> list[str]:
        """Return the SKUs that have a customer's part number, ignoring case."""
        sql = "SELECT sku FROM price_list_lines WHERE list_id = ? AND part_key = ? AND part_key <> '' LIMIT ?"
        rows = self._execute(sql, (list_id, part_number.casefold(), MAX_LINES_PER_SKU))
        return sorted({sku for (sku,) in rows} - {""})

    # Customers

    def list_customers(self, list_id: int) -> list[bytes]:
        """Return the sorted IDs of the customers that a list names."""
        sql = "SELECT customer_id FROM price_list_customers WHERE list_id = ? ORDER BY customer_id"
        return [row[0] for row in self._execute(sql, (list_id,))]

    def set_customers(self, list_id: int, customer_ids: Iterable[bytes]) -> None:
        """Replace the customers that a list names."""
        self._execute("DELETE FROM price_list_customers WHERE list_id = ?", (list_id,))
        sql = "INSERT INTO price_list_customers (customer_id, list_id) VALUES (?, ?)"
        self._execute_many(sql, ((customer_id, list_id) for customer_id in sorted(set(customer_ids))))

    # Messages

    def add_message(self, seller: bytes, home: bytes, name: str, message: PriceListMessageRow, size: int) -> None:
        """Record that a message of *size* bytes from a seller to a home node is stored."""
        self._execute(
            "INSERT INTO price_list_messages (seller, name, home, revision, part, size) VALUES (?, ?, ?, ?, ?, ?)",
            (seller, name, home, *message, size),
        )

    def list_messages(self, seller: bytes, home: bytes, name: str) -> list[PriceListMessageRow]:
        """Return the stored messages of one list between two members, oldest first."""
        return self._list(
            PriceListMessageRow,
            "SELECT revision, part FROM price_list_messages WHERE seller = ? AND name = ? AND home = ?"
            " ORDER BY revision, part",
            (seller, name, home),
        )

    def delete_message(self, seller: bytes, home: bytes, name: str, message: PriceListMessageRow) -> None:
        """Record that a message is no longer stored."""
        self._execute(
            "DELETE FROM price_list_messages WHERE seller = ? AND name = ? AND home = ? AND revision = ? AND part = ?",
            (seller, name, home, *message),
        )

    def list_homes(self, seller: bytes, name: str) -> list[bytes]:
        """Return the members to whom a list has ever been sent."""
        sql = "SELECT DISTINCT home FROM price_list_messages WHERE seller = ? AND name = ? ORDER BY home"
        return [row[0] for row in self._execute(sql, (seller, name))]

    def get_message_bytes(self, seller: bytes) -> int:
        """Return the total size of a seller's stored messages."""
        sql = "SELECT coalesce(sum(size), 0) FROM price_list_messages WHERE seller = ?"
        return self._get_int(sql, (seller,))


def _to_row(line: PriceLine) -> tuple[object, ...]:
    price = line.unit_price_minor
    return (*line[:2], None if price is None else str(price), *line[3:-1], int(line.applies_to_tiers))


def _to_line(row: Sequence[Any]) -> PriceLine:
    price = row[2]
    return PriceLine._make(
        (*row[:2], price if price is None or "." in price else int(price), *row[3:-1], bool(row[-1]))
    )
