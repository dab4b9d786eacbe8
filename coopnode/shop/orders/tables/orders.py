"""Order summaries, stock reservations and buyers' price limits.

Orders travel between nodes as direct messages, from which everything here except cart IDs and price limits can be
rebuilt.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from itertools import pairwise
from typing import Any

from msgspec import Struct
from msgspec.structs import asdict, astuple, replace

from coopnode.node.storage.feature_table import FeatureTable
from coopnode.node.storage.query_cache import CACHED_SELECT
from coopnode.node.storage.rows import StoredIn
from coopnode.node.storage.table import SEARCH_CONDITION, to_placeholders, to_search_pattern

ERASE_ACTION = "correct_customer"
"""The next action of a sale whose customer data is to be erased. Release 0.3 can only list kinds of order events."""

_THREAD_HEX_LENGTH = 32
_THREAD_PREFIX = re.compile(r"[0-9a-fA-F]{1,32}")
_FAR_FUTURE_MS = 2**60
"""Later than any reservation expiry."""
_OPEN_STATUSES = frozenset({"ordered", "accepted", "shipped"})
_IS_REQUEST = (
    "side = 'buyer' OR next_action = 'quote' OR status = 'quoted' AND payment_status <> ''"
    " OR thread IN (SELECT request_thread FROM offers WHERE order_thread IS NULL)"
)
_IS_OPEN = "status IN ('ordered', 'accepted', 'shipped')"
"""The statuses are literals, so that the partial index applies."""
MAX_SEARCH_TEXT_BYTES = 2_400
"""Two indexes hold the search text, and PostgreSQL refuses an index row of more than 2,704 bytes."""
SOLD_STATUSES = ("ordered", "accepted", "shipped", "received", "completed")
STAFF_CONTACT = "staff"
"""Marks the guest's side of an order that the seller has entered."""
GUEST_SIDE = "guest"
"""The side of an order that this node placed on behalf of a guest."""
COLLECTOR_SIDE = "collector"
"""The side of a joint payment that this node collects; see `payments.joint`."""
RECEIVABLE_SIDES = ("seller", COLLECTOR_SIDE)
SORT_ORDERS = {
    "priority": "next_action = '', updated_at_ms DESC, thread",
    "date": "created_at_ms, thread",
    "-date": "created_at_ms DESC, thread DESC",
    "total": "currency, total_minor, thread",
    "-total": "currency DESC, total_minor DESC, thread DESC",
}
"""`priority` starts with the orders that need action. `date` is stable for pagination."""


def _extract_search_terms(search_text: str) -> str:
    return search_text.rpartition(_TERMS_SEPARATOR)[2]


@StoredIn(
    "orders",
    key="thread, side",
    renamed={"thread_id": "thread", "search_terms": "search_text"},
    decoders={"search_terms": _extract_search_terms},
)
class OrderRow(Struct, frozen=True):
    """An order as seen by its buyer or its seller on this node."""

    thread_id: bytes
    side: str
    """`buyer`, `seller` or GUEST_SIDE. A guest's order from this node's own member has a guest row and a seller row."""
    member_id: bytes
    """The member on the other side of the order."""
    status: str
    number: str
    title: str
    total_minor: int
    currency: str
    next_action: str
    """What this side has to do next; empty if nothing."""
    created_at_ms: int
    updated_at_ms: int
    """When the latest message was sent or received or, for a sale, recovered."""
    cart_id: bytes | None = None
    """Shared by the orders of one checkout or one group buy; otherwise None."""
    customer: str = ""
    """The customer's name, if the order has one. Erased together with the private parts of the messages."""
    for_guest: bool = False
    """Whether the buyer's node ordered on behalf of a non-member."""
    notified_count: int = 0
    """Number of the other side's messages that have been checked for notifications."""
    payment_status: str = ""
    """Never "overdue", which follows from `payment_due_ms`."""
    payment_due_ms: int | None = None
    """None unless money is owed by a certain date."""
    payment_reference: str = ""
    own_event_count: int = 0
    """Number of this side's own messages that have been checked for webhooks."""

    display_status: str = ""
    contact: str = ""
    """What a customer's orders have in common; see `CustomerRow`. Erased with `customer`.

    On the buyer's side, it is `STAFF_CONTACT` or empty.
    """
    search_terms: str = ""
    """Further text by which to find the order. Stored case-folded in `search_text`, and erased with `customer`."""


_MAX_SEARCH_WORDS = 20
_REVOKED_PREFIX = "revoked_link/"
"""Keys in `meta`, followed by the hex ID of a guest's order."""
_TERMS_SEPARATOR = "\x1f"


class CustomerRow(Struct, frozen=True):
    """One customer's orders in one currency. Rejected and canceled ones do not count toward the total."""

    contact: str
    """A member's ID in hex, or a guest's email address, or else their phone number, or else their name."""
    name: str
    currency: str
    order_count: int
    total_minor: int
    last_order_ms: int


class OrderFilter(Struct, frozen=True):
    """Criteria for listing orders."""

    side: str
    needs_action: bool = False
    """Only orders in which this side has to act."""
    statuses: tuple[str, ...] = ()
    """Only orders with one of these statuses; empty means any."""
    text: str = ""
    """Each word matches the number, customer, title, payment reference or search terms, or else one of `members`."""
    members: tuple[bytes, ...] = ()
    payment_statuses: tuple[str, ...] = ()
    """Only orders with one of these payment statuses; empty means any."""
    due_before_ms: int | None = None
    created_since_ms: int | None = None
    created_before_ms: int | None = None
    contact: str = ""
    updated_since_ms: int | None = None
    thread_ids: tuple[bytes, ...] = ()
    day: str = ""
    """This and the following criteria apply to sales; see `SaleIndexRow`."""
    method: str = ""
    place: str = ""
    """The start of a postal code, or of a word of the city."""
    sku: str = ""
    with_requests: bool = False
    """Exempts purchases, open requests for quotation and quotes that were paid for from `statuses`."""


@StoredIn("sale_index", key="thread", renamed={"thread_id": "thread"})
class SaleIndexRow(Struct, frozen=True):
    """When, how and where a placed sale is handed over, and what it contains."""

    thread_id: bytes
    day: str = ""
    method: str = ""
    place: str = ""
    """Case-folded, with a space before each word. Erased with the customer."""
    skus: str = ""
    """Case-folded, each between line feeds."""
    sold_lines: str = "[]"
    """For the sales report: a JSON array of `indexing.SoldLine`."""
    ordered_by: str = ""
    """A member's or company's ID in hex, or else `STAFF_CONTACT` if staff have entered the sale."""
    deposit_skus: str = ""
    """Like `skus`, for the products with deposits that have not all come back; empty if there are none."""


class SoldLinesRow(Struct, frozen=True):
    """A sale with its `SaleIndexRow.sold_lines`, or with None if it is not indexed yet."""

    thread_id: bytes
    currency: str
    sold_lines: str | None


class OrderDayRow(Struct, frozen=True):
    """The number of open sales with one day, which may be empty, and one shipping method."""

    date: str
    method: str
    order_count: int


class SalesRow(Struct, frozen=True):
    """One period's sales in one currency."""

    start_ms: int
    currency: str
    order_count: int
    total_minor: int


class ReservationRow(Struct, frozen=True):
    """Stock reserved for an order."""

    sku: str
    location: str
    quantity_milli: int
    expires_at_ms: int
    """0 means that the stock was sold and has been deducted from the published quantity."""


class PriceLimitRow(Struct, frozen=True):
    """A buyer's maximum total and delivery details, used to order automatically once the seller's quote arrives."""

    thread_id: bytes
    cart_id: bytes
    max_total_minor: int
    """Maximum total, including shipping."""
    currency: str
    shipping_method: str
    """Name of the shipping method; empty for the cheapest."""
    private: str
    """Name and address as JSON. Deleted once they have been sent with the order."""
    collector_id: bytes | None = None
    """The member that picks up the goods, if not the buyer."""
    payment_method: str = ""
    """Name or kind of the payment method; empty for the seller's first."""
    min_payment_days: int = 0
    seen_lines: str = ""
    """The goods as the buyer saw them, as JSON; empty for a request from an earlier release."""


@StoredIn("deferred_orders", key="thread", renamed={"thread_id": "thread"})
class DeferredOrder(Struct, frozen=True):
    """An order whose messages could not be processed when they arrived."""

    thread_id: bytes
    since_ms: int
    recovered_seq: int | None
    """If lost messages were delivered again, the sequence number of the first one (see `MessageTable.add`)."""


class OrderTable(FeatureTable):
    """Access to orders, deferred orders, stock and quote reservations, and price limits."""

    # Orders

    def save(self, order: OrderRow) -> None:
        """Insert an order, or update it in place, so that a cart's orders keep their rowid order."""
        self._save(replace(order, search_terms=_build_search_text(order)))

    def get(self, thread_id: bytes, side: str) -> OrderRow | None:
        """Return an order as seen from one side (buyer, seller or guest), or None."""
        return self._select_one(OrderRow, "WHERE thread = ? AND side = ?", (thread_id, side))

    def get_receivable(self, thread_id: bytes) -> OrderRow | None:
        """Return a sale or a joint payment, or None."""
        return self._select_one(OrderRow, "WHERE thread = ? AND side IN ('seller', 'collector')", (thread_id,))

    def search(
        self, order_filter: OrderFilter, limit: int = 100, offset: int = 0, *, sort: str = "priority"
    ) -> list[OrderRow]:
        """Return matching orders. *sort* is a key of `SORT_ORDERS`."""
        condition, values = _build_where(order_filter)
        # Selecting only the row IDs first lets the search and the sort work on an index.
        page = f"SELECT rowid FROM orders WHERE {condition} ORDER BY {SORT_ORDERS[sort]} LIMIT ? OFFSET ?"
        return self._select_where(f"rowid IN ({page}) ORDER BY {SORT_ORDERS[sort]}", *values, limit, offset)

    def sum_sales(self, boundaries_ms: Sequence[int]) -> list[SalesRow]:
        """Return the sales between each of at least two times and the next, by currency."""
        periods = ", ".join(f"({start_ms:d}, {end_ms:d})" for start_ms, end_ms in pairwise(boundaries_ms))
        # CROSS JOIN fixes SQLite's join order, so that it reads only each period from the index by date.
        sql = (
            f"WITH periods (start_ms, end_ms) AS (VALUES {periods})"
            " SELECT start_ms, currency, count(*), CAST(sum(total_minor) AS BIGINT) FROM periods CROSS JOIN orders"
            " WHERE side = 'seller' AND created_at_ms >= start_ms AND created_at_ms < end_ms"
            f" AND status IN ({', '.join('?' * len(SOLD_STATUSES))}) GROUP BY start_ms, currency"
        )
        return self._list(SalesRow, sql, SOLD_STATUSES)

    def list_sold_lines(self, start_ms: int, end_ms: int) -> list[SoldLinesRow]:
        """Return the sales that `sum_sales` counts in one period, oldest first."""
        sql = (
            "SELECT orders.thread, currency, sold_lines"
            " FROM orders LEFT JOIN sale_index ON sale_index.thread = orders.thread"
            " WHERE side = 'seller' AND created_at_ms >= ? AND created_at_ms < ?"
            f" AND status IN ({', '.join('?' * len(SOLD_STATUSES))}) ORDER BY created_at_ms"
        )
        return self._list(SoldLinesRow, sql, (start_ms, end_ms, *SOLD_STATUSES))

    def list_changed(
        self, order_filter: OrderFilter, updated_at_ms: int, thread_id: bytes, limit: int
    ) -> list[OrderRow]:
        """Return the matching orders that follow a position in the order of last update and ID."""
        condition, values = _build_where(order_filter)
        condition += " AND updated_at_ms >= ? AND (updated_at_ms > ? OR thread > ?)"
        values += updated_at_ms, updated_at_ms, thread_id
        return self._select_where(f"{condition} ORDER BY updated_at_ms, thread LIMIT ?", *values, limit)

    def save_sale_index(self, row: SaleIndexRow) -> None:
        """Insert or update what a sale is filtered by."""
        self._save(row)

    def get_sale_index(self, thread_ids: Sequence[bytes]) -> dict[bytes, SaleIndexRow]:
        """Return the index rows that these orders have, by order ID."""
        if not thread_ids:
            return {}
        rows = self._select(SaleIndexRow, f"WHERE thread IN ({to_placeholders(thread_ids)})", thread_ids)
        return {row.thread_id: row for row in rows}

    def list_deposit_sales(self, sku: str, *, ordered_by: str | None = None, contact: str | None = None) -> list[bytes]:
        """Return the IDs of the accepted sales that may have unreturned deposits for a product, latest first."""
        criteria = {
            "deposit_skus LIKE ? ESCAPE '!'": to_search_pattern(f"\n{sku}\n"),
            "ordered_by = ?": ordered_by,
            "contact = ?": contact,
        }
        given = {condition: value for condition, value in criteria.items() if value is not None}
        # CROSS JOIN fixes SQLite's join order, so that it skips the sales whose deposits are all back.
        sql = (
            "SELECT orders.thread FROM sale_index CROSS JOIN orders"
            " WHERE orders.thread = sale_index.thread AND side = 'seller' AND number <> '' AND deposit_skus <> ''"
            f" AND {' AND '.join(given)} ORDER BY created_at_ms DESC, number DESC"
        )
        return self._list(bytes, sql, tuple(given.values()))

    def list_unindexed_sales(self, limit: int) -> list[OrderRow]:
        """Return placed sales without an index row, starting with the open ones."""
        return self._select_where(
            "side = 'seller' AND status NOT IN ('new', 'requested', 'quoted')"
            " AND NOT EXISTS (SELECT 1 FROM sale_index WHERE sale_index.thread = orders.thread)"
            f" ORDER BY {_IS_OPEN} DESC, created_at_ms DESC LIMIT ?",
            limit,
        )

    def count_open_by_day(self) -> list[OrderDayRow]:
        """Count the open sales by day and shipping method, earliest first."""
        return self._list(
            OrderDayRow,
            "SELECT day, method, count(*) FROM sale_index"
            f" WHERE thread IN (SELECT thread FROM orders WHERE {_IS_OPEN} AND side || '' = 'seller')"
            " GROUP BY day, method ORDER BY day = '', day, method",
            (),
        )

    def get_sale_by_number(self, number: str) -> OrderRow | None:
        """Return the sale with an order number, or None unless there is exactly one."""
        rows = self.list_sales_by_number(number)
        return rows[0] if len(rows) == 1 else None

    def list_sales_by_number(self, number: str) -> list[OrderRow]:
        """Return a few sales with an order number. There are several only if two copies of the shop have used it."""
        return self._select_where("number = ? AND side = 'seller' LIMIT 10", number)

    def count(self, order_filter: OrderFilter, limit: int | None = None) -> int:
        """Return the number of orders that match a filter, or *limit* if there are more."""
        condition, values = _build_where(order_filter)
        if limit is None:
            return self._get_int(f"SELECT count(*) FROM orders WHERE {condition}", values)
        sql = f"SELECT count(*) FROM (SELECT 1 FROM orders WHERE {condition} LIMIT ?) AS matches"
        return self._get_int(sql, (*values, limit))

    def list_customers(self, text: str, limit: int, offset: int) -> tuple[list[CustomerRow], int]:
        """Return a page of the customers with a sale that matches *text*, latest first, and their total number."""
        groups = (
            "FROM orders WHERE side = 'seller' AND contact <> '' GROUP BY contact, currency"
            f" HAVING count(*) FILTER (WHERE {SEARCH_CONDITION}) > 0"
        )
        sql = (
            "SELECT contact, max(customer), currency, count(*), CAST(sum(CASE WHEN status IN ('rejected', 'canceled')"
            f" THEN 0 ELSE total_minor END) AS BIGINT), max(created_at_ms) {groups}"
            " ORDER BY 6 DESC, 1, 3 LIMIT ? OFFSET ?"
        )
        rows = self._list(CustomerRow, sql, (pattern := to_search_pattern(text), limit, offset))
        return rows, self._get_int(f"SELECT count(*) FROM (SELECT 1 {groups}) AS customers", (pattern,))

    def get_discount_use(self, thread_id: bytes) -> str:
        """Return the discount code of which a sale holds a use, or ""."""
        return self._get(str, "SELECT code FROM discount_uses WHERE thread = ?", (thread_id,)) or ""

    def set_discount_use(self, thread_id: bytes, code: str) -> None:
        """Record that a sale holds a use of *code*, or of none if it is ""."""
        self._execute("DELETE FROM discount_uses WHERE thread = ?", (thread_id,))
        if code:
            self._execute("INSERT INTO discount_uses (thread, code) VALUES (?, ?)", (thread_id, code))

    def count_discount_uses(self, code: str) -> int:
        """Return how many sales hold a use of a discount code."""
        return self._get_int("SELECT count(*) FROM discount_uses WHERE code = ?", (code,))

    def list_discount_uses(self, code: str) -> list[bytes]:
        """Return the IDs of the sales that hold a use of a discount code."""
        return self._list(bytes, "SELECT thread FROM discount_uses WHERE code = ?", (code,))

    def count_other_discount_uses(self, code: str, thread_id: bytes) -> tuple[int, int]:
        """Return how many sales besides this one hold a use of a code, and how many of those are unsecured."""
        total, unsecured = self._execute(
            "SELECT count(*), count(CASE WHEN EXISTS (SELECT 1 FROM stock_reservations"
            " WHERE stock_reservations.thread = discount_uses.thread AND is_unsecured = 1) THEN 1 END)"
            " FROM discount_uses WHERE code = ? AND thread <> ?",
            (code, thread_id),
        ).fetchone()
        return int(total), int(unsecured)

    def count_open_sales(self) -> int:
        """Return the number of this member's sales that are placed, accepted or on their way."""
        return self._get_int(f"SELECT count(*) FROM orders WHERE {_IS_OPEN} AND side = 'seller'")

    def list_trading_partners(self) -> set[bytes]:
        """Return the IDs of the members with which this member has orders."""
        return {bytes(row[0]) for row in self._execute("SELECT DISTINCT member_id FROM orders")}

    def list_counterparties(self, side: str) -> list[bytes]:
        """Return the members at the other end of this node's orders. *side* is our role: buyer, seller or guest."""
        # Jumps from one member to the next in the index, where DISTINCT would read an entry for every order.
        first = "SELECT member_id FROM orders WHERE side = ? {} ORDER BY member_id LIMIT 1"
        sql = (
            f"WITH RECURSIVE parties (party) AS (SELECT ({first.format('')})"
            f" UNION ALL SELECT ({first.format('AND member_id > party')}) FROM parties WHERE party IS NOT NULL)"
            " SELECT party FROM parties WHERE party IS NOT NULL"
        )
        return [row[0] for row in self._execute(sql, (side, side))]

    def erase_customer(self, thread_id: bytes) -> None:
        """Erase the customer's name from an order, and the record of emails to them."""
        self._execute("DELETE FROM payment_emails WHERE thread = ?", (thread_id,))
        self._execute("UPDATE sale_index SET place = '' WHERE thread = ?", (thread_id,))
        for row in self._select_where("thread = ?", thread_id):
            next_action = "" if row.next_action == ERASE_ACTION else row.next_action
            self.save(replace(row, customer="", contact="", search_terms="", next_action=next_action))

    def add_payment_email(self, digest: bytes, thread_id: bytes) -> bool:
        """Record that the payment details with this hash are emailed. Returns False if they already were."""
        sql = "INSERT OR IGNORE INTO payment_emails (digest, thread) VALUES (?, ?)"
        return self._execute(sql, (digest, thread_id)).rowcount > 0

    def list_by_cart(self, cart_id: bytes) -> list[OrderRow]:
        """Return the orders created from a cart, oldest first."""
        return self._select_where("cart_id = ? AND side <> 'seller' ORDER BY rowid", cart_id)

    def list_by_payment_reference(self, reference: str) -> list[OrderRow]:
        """Return the sale or joint payment with a reference. There are several only if a buyer forced a collision."""
        return self._select_where(
            "payment_reference = ? AND side || '' IN ('seller', 'collector') ORDER BY rowid", reference
        )

    def list_sales_by_cart(self, cart_id: bytes) -> list[OrderRow]:
        """Return this member's sales that share a `cart_id`, in arrival order."""
        return self._select_where("cart_id = ? AND side = 'seller' ORDER BY rowid", cart_id)

    def _select_where(self, condition: str, *values: object) -> list[OrderRow]:
        return self._select(OrderRow, f"WHERE {condition}", values)

    def defer(self, thread_id: bytes, now_ms: int, *, recovered_seq: int | None = None) -> None:
        """Mark an order's messages as not yet processable, so that they are retried later."""
        self._execute(
            "INSERT INTO deferred_orders (thread, since_ms, recovered_seq) VALUES (?, ?, ?) ON CONFLICT (thread)"
            " DO UPDATE SET recovered_seq = coalesce(deferred_orders.recovered_seq, excluded.recovered_seq)",
            (thread_id, now_ms, recovered_seq),
        )

    def list_deferred(self) -> list[DeferredOrder]:
        """Return the orders whose messages could not be processed yet, oldest first."""
        return self._select(DeferredOrder, "ORDER BY since_ms, thread")

    def pop_deferred(self, thread_id: bytes) -> int | None:
        """Remove an order from the queue of orders whose messages await processing.

        If this node had lost some of the order's messages and received them again, return the local sequence number of
        the first of them. Otherwise return None.
        """
        row = self._execute(
            "SELECT /* cached */ recovered_seq FROM deferred_orders WHERE thread = ?", (thread_id,)
        ).fetchone()
        if row is not None:
            self._execute("DELETE FROM deferred_orders WHERE thread = ?", (thread_id,))
        return None if row is None else row[0]

    def find_by_reference(self, text: str) -> list[OrderRow]:
        """Return this member's orders that match an order number or a hexadecimal prefix of the order's ID."""
        first = b""
        last = b""
        if _THREAD_PREFIX.fullmatch(text):
            first, last = (bytes.fromhex(text.ljust(_THREAD_HEX_LENGTH, digit)) for digit in "0f")
        condition = "side NOT IN ('guest', 'collector') AND (number = ? OR thread BETWEEN ? AND ?)"
        return self._select_where(f"{condition} ORDER BY updated_at_ms DESC LIMIT 10", text, first, last)

    def list_guest_orders_by_number(self, number: str) -> list[OrderRow]:
        """Return the orders of this node's guests with an order number. Several sellers may have used it."""
        return self._select_where("side = 'guest' AND number = ? ORDER BY thread", number)

    # Stock reservations

    def list_unfulfilled(self, skus: Sequence[str]) -> list[bytes]:
        """Return the IDs of the accepted sales of these products that still have goods to hand over."""
        sql = (
            "SELECT thread FROM orders WHERE side = 'seller' AND status = 'accepted' AND EXISTS (SELECT 1 FROM"
            f" stock_reservations r WHERE r.thread = orders.thread AND sku IN ({', '.join('?' * len(skus))}))"
            " ORDER BY thread"
        )
        return self._list(bytes, sql, tuple(skus)) if skus else []

    def get_last_sale_update_ms(self, until_ms: int) -> int:
        """Return the latest update time of any sale up to a time, or 0."""
        sql = "SELECT coalesce(max(updated_at_ms), 0) FROM orders WHERE side = 'seller' AND updated_at_ms <= ?"
        return self._get_int(sql, (until_ms,))

    def list_sales_updated_since(self, since_ms: int) -> list[bytes]:
        """Return the IDs of the sales that have changed since a time."""
        sql = "SELECT thread FROM orders WHERE side = 'seller' AND updated_at_ms >= ?"
        return self._list(bytes, sql, (since_ms,))

    def list_sales_with_messages_after(self, seq: int) -> list[bytes]:
        """Return the IDs of the sales that have a message with a higher local sequence number."""
        sql = (
            "SELECT thread FROM messages WHERE id > ?"
            " AND EXISTS (SELECT 1 FROM orders WHERE orders.thread = messages.thread AND side = 'seller') ORDER BY id"
        )
        return list(dict.fromkeys(self._list(bytes, sql, (seq,))))

    def list_sold_skus(self, since_ms: int) -> list[str]:
        """Return the products of the accepted sales that have changed since a time, or are still in the shop."""
        sql = (
            "SELECT DISTINCT r.sku FROM orders o JOIN stock_reservations r ON r.thread = o.thread"
            " WHERE o.side = 'seller' AND o.status IN ('accepted', 'shipped')"
            " AND (o.status = 'accepted' OR o.display_status IN ('ready', 'packed'))"
            " UNION SELECT r.sku FROM orders o JOIN stock_reservations r ON r.thread = o.thread"
            " WHERE o.side = 'seller' AND o.updated_at_ms >= ? AND r.expires_at_ms = 0"
        )
        return self._list(str, sql, (since_ms,))

    def get_sold_milli(self, sku: str, since_ms: int) -> int:
        """Return the quantity of a product in accepted orders that have changed since a time.

        This is an upper bound for what was sold since then.
        """
        return self._get_int(
            "SELECT coalesce(sum(quantity_milli), 0) FROM stock_reservations WHERE sku = ? AND expires_at_ms = 0"
            " AND EXISTS (SELECT 1 FROM orders WHERE orders.thread = stock_reservations.thread AND updated_at_ms >= ?)",
            (sku, since_ms),
        )

    def set_reservations(
        self, thread_id: bytes, reservations: Iterable[ReservationRow], *, is_unsecured: bool = False
    ) -> None:
        """Replace an order's stock reservations. *is_unsecured* makes them count in `get_unsecured_milli`."""
        self._execute("DELETE FROM stock_reservations WHERE thread = ?", (thread_id,))
        rows = ((thread_id, *astuple(reservation), int(is_unsecured)) for reservation in reservations)
        self._execute_many(
            "INSERT INTO stock_reservations (thread, sku, location, quantity_milli, expires_at_ms, is_unsecured)"
            " VALUES (?, ?, ?, ?, ?, ?)",
            rows,
        )

    def list_threads_with_reservations(self) -> list[bytes]:
        """Return the orders that have reserved or sold any stock."""
        return self._list(bytes, "SELECT DISTINCT thread FROM stock_reservations ORDER BY thread")

    def list_reservations(self, thread_id: bytes) -> list[ReservationRow]:
        """Return the stock reserved for or sold with an order."""
        return self._list(
            ReservationRow,
            "SELECT /* cached */ sku, location, quantity_milli, expires_at_ms FROM stock_reservations"
            " WHERE thread = ? ORDER BY sku, location",
            (thread_id,),
        )

    def get_reserved_milli(
        self, sku: str, location: str, now_ms: int, *, exclude_thread_id: bytes, before_ms: int = _FAR_FUTURE_MS
    ) -> int:
        """Return how much of a SKU is currently reserved at a location, in thousandths.

        The order *exclude_thread_id* is not counted. With *before_ms*, only reservations that expire before then are
        counted; use it to count the temporary reservations for quotes.
        """
        return self._get_int(
            "SELECT coalesce(sum(quantity_milli), 0) FROM stock_reservations"
            " WHERE sku = ? AND location = ? AND expires_at_ms > ? AND expires_at_ms < ? AND thread <> ?",
            (sku, location, now_ms, before_ms, exclude_thread_id),
        )

    def get_unsecured_milli(
        self, exclude_thread_id: bytes, now_ms: int, skus: Iterable[str] | None = None
    ) -> dict[str, tuple[int, int]]:
        """Return by SKU what quotes and unsecured orders hold, and how much of that is deducted from the stock."""
        select = (
            "SELECT sku, sum(quantity_milli), sum(CASE WHEN expires_at_ms = 0 THEN quantity_milli ELSE 0 END)"
            " FROM stock_reservations WHERE is_unsecured = 1 AND thread <> ?"
            " AND (expires_at_ms = 0 OR expires_at_ms > ?)"
        )
        if skus is None:
            rows = self._execute(f"{select} GROUP BY sku", (exclude_thread_id, now_ms)).fetchall()
        else:
            select += " AND sku = ? GROUP BY sku"
            rows = [row for sku in skus for row in self._execute(select, (exclude_thread_id, now_ms, sku))]
        return {sku: (int(held_milli), int(deducted_milli)) for sku, held_milli, deducted_milli in rows}

    def get_quote_reservation_expiry_ms(self, requester: bytes, sku: str) -> int | None:
        """Return when a buyer's last stock reservation for a quote on this SKU expires, or None if none is recorded."""
        return self._get(
            int, "SELECT expires_at_ms FROM quote_reservations WHERE requester = ? AND sku = ?", (requester, sku)
        )

    def set_quote_reservation_expiry(self, requester: bytes, sku: str, expires_at_ms: int | None) -> None:
        """Record when the stock reserved for a buyer's quote on a SKU is released. Pass None once the buyer has
        ordered.
        """
        if expires_at_ms is None:
            self._execute("DELETE FROM quote_reservations WHERE requester = ? AND sku = ?", (requester, sku))
        else:
            self._upsert("quote_reservations", {"requester": requester, "sku": sku}, expires_at_ms=expires_at_ms)

    def prune_quote_reservations(self, before_ms: int) -> None:
        """Delete the history of stock reservations for quotes that expired before *before_ms*."""
        self._execute("DELETE FROM quote_reservations WHERE expires_at_ms < ?", (before_ms,))

    # Price limits

    def save_price_limit(self, price_limit: PriceLimitRow) -> None:
        """Insert or replace a buyer's price limit."""
        columns = asdict(price_limit)
        key = {"thread": columns.pop("thread_id")}
        self._upsert("seen_goods", key, seen_lines=columns.pop("seen_lines"))
        self._upsert("price_limits", key, **columns)

    def get_price_limit(self, thread_id: bytes) -> PriceLimitRow | None:
        """Return the price limit that the buyer set for an order, or None."""
        return self._get(
            PriceLimitRow,
            f"{CACHED_SELECT} thread, cart_id, max_total_minor, currency, shipping_method, private, collector_id,"
            " payment_method, min_payment_days, coalesce(seen_lines, '')"
            " FROM price_limits LEFT JOIN seen_goods USING (thread) WHERE thread = ?",
            (thread_id,),
        )

    def delete_price_limit(self, thread_id: bytes) -> None:
        """Delete the price limit that a buyer set for an order, including the name and address stored with it."""
        self._execute("DELETE FROM price_limits WHERE thread = ?", (thread_id,))
        self._execute("DELETE FROM seen_goods WHERE thread = ?", (thread_id,))

    # Guests

    def list_guest_checkout_ids(self) -> list[bytes]:
        """Return the IDs of the guest checkouts whose data has not been erased."""
        sql = "SELECT DISTINCT cart_id FROM orders WHERE side = 'guest' AND cart_id IS NOT NULL ORDER BY cart_id"
        return [row[0] for row in self._execute(sql)]

    def revoke_guest_access(self, thread_id: bytes) -> None:
        """Invalidate a guest's link to an order by detaching the order from the cart that the link points to."""
        self._execute("UPDATE orders SET cart_id = NULL WHERE thread = ? AND side = 'guest'", (thread_id,))
        self._execute(
            "INSERT OR IGNORE INTO meta (name, value) VALUES (?, ?)", (_REVOKED_PREFIX + thread_id.hex(), b"1")
        )

    def is_guest_access_revoked(self, thread_id: bytes) -> bool:
        """Return whether an order's link was revoked. An order that came back from its seller merely lacks one."""
        return self._get_int("SELECT count(*) FROM meta WHERE name = ?", (_REVOKED_PREFIX + thread_id.hex(),)) > 0

    def list_expired_guest_orders(
        self, ended_before_ms: int, inactive_before_ms: int, unlinked_before_ms: int
    ) -> list[bytes]:
        """Return the IDs of the guest orders that can be deleted.

        These are orders last updated before *inactive_before_ms*, and closed orders last updated before
        *ended_before_ms*. One without a link qualifies before *unlinked_before_ms*, once all its messages are
        delivered. Orders in a buyer's account never do. An unanswered request is open, since its seller may be away.
        """
        old = self._list(
            bytes,
            "SELECT thread FROM orders WHERE side = 'guest' AND updated_at_ms < ?"
            " AND NOT EXISTS (SELECT 1 FROM buyer_checkouts WHERE buyer_checkouts.cart_id = orders.cart_id)"
            f" AND (updated_at_ms < ? OR NOT ({_IS_OPEN}) AND status <> 'requested')",
            (max(ended_before_ms, inactive_before_ms), inactive_before_ms),
        )
        unlinked = self._list(
            bytes,
            f"SELECT thread FROM orders WHERE side = 'guest' AND cart_id IS NULL AND updated_at_ms < ?"
            f" AND NOT ({_IS_OPEN})"
            " AND NOT EXISTS ("
            " SELECT 1 FROM messages JOIN outbox USING (message_id) WHERE messages.thread = orders.thread)",
            (unlinked_before_ms,),
        )
        return sorted({*old, *unlinked})

    def delete_guest_order(self, thread_id: bytes) -> None:
        """Delete the guest's copy of an order. If this node is also the seller, the seller's copy is kept."""
        self._execute("DELETE FROM orders WHERE thread = ? AND side = 'guest'", (thread_id,))
        self._execute("DELETE FROM meta WHERE name = ?", (_REVOKED_PREFIX + thread_id.hex(),))


def _build_search_text(order: OrderRow) -> str:
    columns = f"{order.number}\n{order.customer}\n{order.title}\n{order.payment_reference}"
    text = f"{columns}{_TERMS_SEPARATOR}{order.search_terms}".casefold()
    return text.encode()[:MAX_SEARCH_TEXT_BYTES].decode(errors="ignore")


def _build_where(order_filter: OrderFilter) -> tuple[str, list[Any]]:
    """Return the SQL WHERE condition for an order filter, and its parameters."""
    is_open = bool(order_filter.statuses) and _OPEN_STATUSES.issuperset(order_filter.statuses)
    # Few orders are open or need action. The expression keeps the planner on their partial indexes: to save a sort,
    # it would walk through all of a side's orders.
    conditions = ["side || '' = ?" if is_open or order_filter.needs_action else "side = ?"]
    if is_open:
        conditions.append(_IS_OPEN)
    values: list[Any] = [order_filter.side]
    if order_filter.text:  # first, because it usually excludes the most rows
        member_condition = (
            f" OR member_id IN ({', '.join('?' * len(order_filter.members))})" if order_filter.members else ""
        )
        words = [word.strip("#€$£,") or word for word in order_filter.text.split()[:_MAX_SEARCH_WORDS]] or [""]
        conditions.append(f"({' AND '.join([SEARCH_CONDITION] * len(words))}{member_condition})")
        values += [*map(to_search_pattern, words), *order_filter.members]
    if order_filter.needs_action:
        conditions.append("next_action <> ''")
    for column, choices in (
        ("status", order_filter.statuses),
        ("payment_status", order_filter.payment_statuses),
        ("thread", order_filter.thread_ids),
    ):
        if choices:
            condition = f"{column} IN ({', '.join('?' * len(choices))})"
            has_exception = column == "status" and order_filter.with_requests
            conditions.append(f"({condition} OR {_IS_REQUEST})" if has_exception else condition)
            values += choices
    for condition, value in (
        ("contact = ?", order_filter.contact or None),
        ("payment_due_ms < ?", order_filter.due_before_ms),
        ("created_at_ms >= ?", order_filter.created_since_ms),
        ("created_at_ms < ?", order_filter.created_before_ms),
        ("updated_at_ms >= ?", order_filter.updated_since_ms),
    ):
        if value is not None:
            conditions.append(condition)
            values.append(value)
    if criteria := _build_sale_criteria(order_filter):
        conditions.append(f"thread IN (SELECT thread FROM sale_index WHERE {' AND '.join(criteria)})")
        values += criteria.values()
    return " AND ".join(conditions), values


def _build_sale_criteria(order_filter: OrderFilter) -> dict[str, str]:
    """Return the conditions on `sale_index`, each with its parameter."""
    criteria = {
        "day = ?": order_filter.day,
        "lower(method) = lower(?)": order_filter.method,
        "place LIKE ? ESCAPE '!'": order_filter.place and to_search_pattern(f" {order_filter.place}"),
        "skus LIKE ? ESCAPE '!'": order_filter.sku and to_search_pattern(f"\n{order_filter.sku}\n"),
    }
    return {condition: value for condition, value in criteria.items() if value}
