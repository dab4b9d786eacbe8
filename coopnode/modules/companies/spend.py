"""A company's orders from all sellers: totals by seller, cost center and month, a CSV file, and all invoices."""

from __future__ import annotations

import csv
import io
import zipfile
import zlib
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from datetime import tzinfo
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.i18n import to_date
from coopnode.common.money import format_amount
from coopnode.common.text import escape_csv_formula
from coopnode.modules.companies.tables import CompanyTable, PurchaseRow, PurchaseStatus
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.unit_prices import describe_sale_unit
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.limits import MAX_PRICE_MINOR
from coopnode.protocol.orders.models import compute_quote_total
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.invoices import archive, files
from coopnode.shop.invoices.models import DocumentFormat, DocumentKind
from coopnode.shop.orders.buyer_automation import find_selected_method
from coopnode.shop.orders.descriptions import translate_deposits
from coopnode.shop.orders.exports import UTF8_BOM
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable

CSV_COLUMNS = (
    *("date", "purchase_order_number", "seller", "order", "status", "cost_center", "requester", "approver"),
    *("net", "tax", "total", "currency", "payment_status", "invoices"),
)
_BINDING_STATUSES = frozenset(OrderStatus) - {
    *(OrderStatus.NEW, OrderStatus.REQUESTED, OrderStatus.QUOTED, OrderStatus.REJECTED, OrderStatus.CANCELED)
}
Amount = Annotated[int, Meta(ge=0, le=MAX_PRICE_MINOR)]
MAX_ZIP_BYTES = 256 * 2**20
"""Unpacked size of one download. Imported documents come from strangers."""
_MIN_DOCUMENT_BYTES = 4_096
"""The least that a document counts toward that size."""


class CompanyOrderLine(Struct, frozen=True):
    """Goods that a company pays for."""

    sku: str
    title: str
    quantity: Quantity
    is_deposit: bool = False
    """A deposit has the SKU of its goods."""
    unit_label: str = ""


class CompanyOrder(Struct, frozen=True, kw_only=True):
    """One seller's part of a purchase. The fields with defaults are filled in only by `add_details`."""

    thread_id: bytes
    purchase: int
    """The purchase's number."""
    seller: bytes
    seller_name: str
    number: str
    status: OrderStatus
    payment_status: str
    total_minor: Amount
    """With shipping and tax, after cancellations and returns."""
    currency: Annotated[str, Meta(pattern="^([A-Z]{3})?$")]
    display_status: str = ""
    is_imported: bool = False
    """Whether it was placed through an earlier home node, and is as it was when the account was exported."""
    tax_minor: Amount = 0
    lines: tuple[CompanyOrderLine, ...] = ()
    invoices: tuple[str, ...] = ()
    """The numbers of its invoices and credit notes."""


PurchasedOrder = tuple[PurchaseRow, CompanyOrder]


class SpendSummary(Struct, frozen=True):
    """Totals in minor units of one currency. Sellers and cost centers are sorted by amount."""

    currency: str
    order_count: int
    total_minor: int
    by_seller: list[tuple[str, int]]
    by_cost_center: list[tuple[str, int]]
    by_month: list[tuple[str, int]]
    """("2027-01", total) for each month from the first order to the last."""


def list_orders(tx: Transaction, catalog: CatalogReader, purchases: Sequence[PurchaseRow]) -> list[PurchasedOrder]:
    """Return the orders of some of one company's purchases, including those from earlier home nodes."""
    past = dict[int, list[CompanyOrder]]()
    if any(not purchase.encrypted_token for purchase in purchases):
        for summary in tx.table(CompanyTable).list_past_orders(purchases[0].account_id):
            order = msgspec.json.decode(summary, type=CompanyOrder)
            past.setdefault(order.purchase, []).append(order)
    orders: list[PurchasedOrder] = []
    for purchase in purchases:
        orders += [(purchase, order) for order in past.get(purchase.number, ())]
        for row in tx.table(OrderTable).list_by_cart(purchase.cart_id):
            order = CompanyOrder(
                thread_id=row.thread_id,
                purchase=purchase.number,
                seller=row.member_id,
                seller_name=catalog.get_member_name(row.member_id),
                number=row.number,
                status=OrderStatus(row.status),
                payment_status=row.payment_status,
                display_status=row.display_status,
                total_minor=_get_total_minor(tx, row),
                currency=row.currency,
            )
            orders.append((purchase, order))
    return orders


def _get_total_minor(tx: Transaction, row: OrderRow) -> int:
    """Return an order's total. That of an open quote includes the shipping method that was chosen at checkout."""
    if row.status != OrderStatus.QUOTED:
        return row.total_minor
    order = load_order(tx, row.thread_id)
    index = find_selected_method(order, tx.table(OrderTable).get_price_limit(row.thread_id))
    return (
        row.total_minor if order.quote is None or index is None else compute_quote_total(order.quote, index).total_minor
    )


def list_period_orders(
    tx: Transaction, catalog: CatalogReader, account_id: int, zone: tzinfo, first_month: str = "", last_month: str = ""
) -> list[PurchasedOrder]:
    """Return the orders that left the company in a range of months ("2027-01"; empty for no bound), oldest first."""
    purchases = [
        purchase
        for purchase in reversed(tx.table(CompanyTable).list_purchases(account_id, PurchaseStatus.ORDERED))
        if first_month <= get_month(purchase.decided_at_ms, zone) <= (last_month or "9999")
    ]
    return list_orders(tx, catalog, purchases)


def add_details(tx: Transaction, order: CompanyOrder) -> CompanyOrder:
    """Return an order with its tax, lines and invoice numbers, which takes replaying its messages."""
    if order.is_imported:
        return order
    state = load_order(tx, order.thread_id)
    lines = tuple(
        CompanyOrderLine(quoted["sku"], quoted["title"], quantity, is_deposit(line.quoted), describe_sale_unit(quoted))
        for line, quoted in zip(state.lines, translate_deposits(line.quoted for line in state.lines), strict=True)
        if (quantity := state.get_billable_quantity(line))
    )
    numbers = tuple(issued.number for issued in (*state.invoices, *state.credit_notes))
    return msgspec.structs.replace(order, tax_minor=state.total.tax_minor, lines=lines, invoices=numbers)


def load_documents(tx: Transaction, account_id: int, order: CompanyOrder) -> dict[str, bytes]:
    """Return an order's invoices and credit notes as they were issued, compressed with zlib, by filename."""
    if order.is_imported:
        stored = tx.table(CompanyTable).get_past_documents(account_id, order.thread_id)
        return {} if stored is None else msgspec.msgpack.decode(stored, type=dict[str, bytes])
    state = load_order(tx, order.thread_id)
    documents = {}
    for issued in (*state.invoices, *state.credit_notes):
        kind = DocumentKind.CREDIT_NOTE if issued.credited_invoice else DocumentKind.INVOICE
        for file_format in DocumentFormat:
            with suppress(NotFoundError):  # another implementation may not send every format
                content = archive.load_file(tx, issued, file_format.value)
                documents[files.get_filename(kind, "", issued.number, file_format)] = zlib.compress(content, 1)
    return documents


def has_collective_invoice(tx: Transaction, account_id: int, order: CompanyOrder) -> bool:
    """Return whether any of an order's invoices can state other orders too."""
    if not order.is_imported:
        return any(map(archive.is_collective, load_order(tx, order.thread_id).invoices))
    # Only the numbers were exported.
    summaries = tx.table(CompanyTable).list_past_orders(account_id)
    others = (msgspec.json.decode(summary, type=CompanyOrder) for summary in summaries)
    return any(
        other.seller == order.seller
        and other.thread_id != order.thread_id
        and set(other.invoices) & set(order.invoices)
        for other in others
    )


def summarize_spend(orders: Iterable[PurchasedOrder], zone: tzinfo) -> list[SpendSummary]:
    """Total the binding orders. Currencies are never converted, so there is one summary for each."""
    by_currency: dict[str, list[PurchasedOrder]] = {}
    for purchase, order in orders:
        if order.status in _BINDING_STATUSES:
            by_currency.setdefault(order.currency, []).append((purchase, order))
    summaries = []
    for currency, rows in sorted(by_currency.items()):
        months = _sum_by(rows, lambda purchase, _order: get_month(purchase.decided_at_ms, zone))
        first, last = (int(month[:4]) * 12 + int(month[5:]) - 1 for month in (min(months), max(months)))
        labels = [f"{index // 12}-{index % 12 + 1:02}" for index in range(first, last + 1)]
        by_seller = _sum_by(rows, lambda _purchase, order: order.seller_name).most_common()
        by_cost_center = _sum_by(rows, lambda purchase, _order: purchase.cost_center).most_common()
        by_month = [(label, months[label]) for label in labels]
        summaries.append(SpendSummary(currency, len(rows), months.total(), by_seller, by_cost_center, by_month))
    return summaries


def build_csv(tx: Transaction, orders: Iterable[PurchasedOrder], zone: tzinfo) -> str:
    """Return one row for each binding order, so that the totals are those of `summarize_spend`."""
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\r\n")
    writer.writerow(CSV_COLUMNS)
    for purchase, summary in orders:
        if summary.status not in _BINDING_STATUSES:
            continue
        order = add_details(tx, summary)
        texts = (purchase.purchase_order_number, order.seller_name, order.number, order.status, purchase.cost_center)
        amounts = (order.total_minor - order.tax_minor, order.tax_minor, order.total_minor)
        writer.writerow(
            (
                to_date(purchase.decided_at_ms, zone),
                *map(escape_csv_formula, (*texts, purchase.requester, purchase.decided_by)),
                *(format_amount(minor, order.currency) for minor in amounts),
                *map(escape_csv_formula, (order.currency, order.payment_status, " ".join(order.invoices))),
            )
        )
    return UTF8_BOM + output.getvalue()


def build_invoice_zip(tx: Transaction, orders: Iterable[PurchasedOrder]) -> bytes:
    """Return all invoices and credit notes as PDF, UBL and CII, in one folder per seller. Raises NodeError."""
    output = io.BytesIO()
    written = dict[str, int]()
    size_bytes = 0
    with zipfile.ZipFile(output, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as zip_file:
        for purchase, order in orders:
            folder = f"{_to_filename(order.seller_name)}-{order.seller.hex()[:6]}"
            for name, compressed in load_documents(tx, purchase.account_id, order).items():
                path = f"{folder}/{_to_filename(name)}"
                checksum = zlib.crc32(compressed)
                if written.get(path, checksum) != checksum:  # different numbers can give the same filename
                    path = f"{folder}/{order.thread_id.hex()[:8]}-{_to_filename(name)}"
                if path not in written:  # a monthly invoice belongs to several orders
                    written[path] = checksum
                    size_bytes += _add_document(zip_file, path, compressed)
                if size_bytes > MAX_ZIP_BYTES:
                    raise InvalidInputError("There are too many invoices for one download. Choose a shorter period.")
    if not written:
        raise NotFoundError("There are no invoices for these orders yet.")
    return output.getvalue()


def _add_document(zip_file: zipfile.ZipFile, path: str, compressed: bytes) -> int:
    """Add a document unless it is damaged, and return an upper bound on the bytes that were unpacked."""
    try:
        content = zlib.decompressobj().decompress(compressed, archive.MAX_FILE_BYTES)
    except zlib.error:
        return archive.MAX_FILE_BYTES
    zip_file.writestr(path, content)
    return max(len(content), _MIN_DOCUMENT_BYTES)


def get_month(time_ms: int, zone: tzinfo) -> str:
    """Return the month of a time, such as "2027-01"."""
    return to_date(time_ms, zone).strftime("%Y-%m")


def _sum_by(rows: Iterable[PurchasedOrder], get_key: Callable[[PurchaseRow, CompanyOrder], str]) -> Counter[str]:
    totals: Counter[str] = Counter()
    for purchase, order in rows:
        totals[get_key(purchase, order)] += order.total_minor
    return totals


def _to_filename(name: str) -> str:
    return "".join(char if char.isalnum() or char == "." else "-" for char in name[:150]).strip(".-") or "unnamed"
