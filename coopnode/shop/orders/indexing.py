"""Derive what orders are searched, filtered and summed by."""

from __future__ import annotations

from collections.abc import Iterator
from decimal import Decimal
from weakref import WeakSet

from msgspec import Struct, json
from msgspec.structs import replace

from coopnode.common.money import format_amount
from coopnode.common.unicode import normalize_unicode
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import loading
from coopnode.shop.orders.rpc_schemas import CustomerDetails
from coopnode.shop.orders.tables.orders import STAFF_CONTACT, OrderRow, OrderTable, SaleIndexRow
from coopnode.shop.payments.status import is_entered_by_seller
from coopnode.shop.shipping.order_days import get_delivery_day

BACKFILL_BATCH_SIZE = 300
_DIAERESIS = "\N{COMBINING DIAERESIS}"
_NEUTRAL_EVENTS = frozenset({OrderEventKind.ACCEPT, OrderEventKind.CONFIRM_PAYMENT, OrderEventKind.COMPLETE})
"""Frequent events of a seller that leave the day, place, goods and prices alone, unless they name lines."""
_FULLY_INDEXED: WeakSet[NodeContext] = WeakSet()


class SoldLine(Struct, frozen=True, array_like=True):
    """What an order adds to a product's sales."""

    sku: str
    title: str
    unit: str
    quantity: Decimal
    total_minor: int
    """Including tax, after discounts."""
    pack_milli: int = 1_000


def list_sold_lines(order: OrderState) -> list[SoldLine]:
    """Return an order's goods, without deposits and what was canceled."""
    return [
        SoldLine(
            line.quoted["sku"],
            line.quoted["title"],
            line.quoted.get("unit", ""),
            Decimal(line.quantity),
            line.gross_minor - line.allowance_minor,
            line.quoted.get("pack_milli", 1_000),
        )
        for line in order.total.lines
        if line.quantity and not is_deposit(line.quoted)
    ]


def build_sale_index(
    context: NodeContext, thread_id: bytes, order: OrderState, customer: CustomerDetails
) -> SaleIndexRow:
    """Return what a sale is filtered by. Its place is that of its shipping address, or else of the pickup."""
    method = order.shipping_method or {}
    address = customer.shipping_address
    place = f"{address.postcode} {address.city}" if address else method.get("location", "")
    deposit_skus = [
        line.quoted["sku"].casefold()
        for line in order.lines
        if is_deposit(line.quoted) and order.get_billable_quantity(line)
    ]
    return SaleIndexRow(
        thread_id,
        day=get_delivery_day(order)[0],
        method=method.get("name", ""),
        place="".join(f" {word}" for word in place.casefold().split()),
        skus="\n".join(["", *(line.quoted["sku"].casefold() for line in order.lines), ""]),
        sold_lines=json.encode(list_sold_lines(order)).decode(),
        ordered_by=_get_ordered_by(context, order),
        deposit_skus="\n".join(["", *deposit_skus, ""]) if deposit_skus else "",
    )


def _get_ordered_by(context: NodeContext, order: OrderState) -> str:
    if customer_id := loading.get_customer_id(context, order):
        return customer_id.hex()
    return STAFF_CONTACT if is_entered_by_seller(order) else ""


def is_sale_index_current(order: OrderState, previous: OrderRow | None) -> bool:
    """Return whether a sale's only event since *previous* was stored is one that cannot change its index."""
    *earlier, latest = order.history
    if previous is None or latest.kind not in _NEUTRAL_EVENTS or "lines" in latest.body:
        return False
    own_count = sum(event.side is OrderSide.SELLER for event in earlier)
    return (previous.own_event_count, previous.notified_count) == (own_count, len(earlier) - own_count)


def index_earlier_sales(tx: Transaction, context: NodeContext) -> None:
    """Index a batch of the sales that release 0.3 has stored. Once none is left, do nothing until the next start."""
    if context in _FULLY_INDEXED:
        return
    table = tx.table(OrderTable)
    rows = table.list_unindexed_sales(BACKFILL_BATCH_SIZE)
    if not rows:
        _FULLY_INDEXED.add(context)
    for row in rows:
        order = loading.reduce_thread(load_thread(tx, row.thread_id))
        if order is None:
            table.save_sale_index(SaleIndexRow(row.thread_id))
            continue
        customer = loading.load_customer_details(tx, order)
        table.save_sale_index(build_sale_index(context, row.thread_id, order, customer))
        table.save(replace(row, search_terms=build_search_terms(order, customer)))


def build_search_terms(order: OrderState, customer: CustomerDetails) -> str:
    """Return the value of `OrderRow.search_terms`."""
    return "\n".join(dict.fromkeys(filter(None, _iter_search_terms(order, customer))))


def _iter_search_terms(order: OrderState, customer: CustomerDetails) -> Iterator[str]:
    """Yield what a buyer, a bank or a carrier may quote, besides the columns of the order list."""
    yield from (customer.email, customer.phone, "".join(filter(str.isdigit, customer.phone)))
    yield from (order.purchase_order_number, (order.quote or {}).get("discount_code", ""))
    if not (name := customer.name.casefold()).isascii():  # as banks write it: "mueller" or "muller"
        decomposed = normalize_unicode("NFD", name)
        yield f"{decomposed} {decomposed.replace(_DIAERESIS, 'e')}".encode("ascii", "ignore").decode()
    for address in filter(None, (customer.shipping_address, customer.billing_address)):
        yield f"{address.name} {address.street} {address.postcode} {address.city}"
    yield from (document.number for document in (*order.invoices, *order.credit_notes))
    yield from (shipment.details.get("tracking_number", "") for shipment in order.shipments)
    if order.currency:
        total = format_amount(order.total.total_minor, order.currency)
        yield f"{total} {total.replace('.', ',')} {order.currency}"
    # The goods come last, because the terms of a long order are cut off.
    yield from (line.quoted["sku"] for line in order.lines)
    yield from (line.quoted["title"] for line in order.lines)
    yield from (line.quoted.get("gtin", "") for line in order.lines)
