"""What to take from the shelves for some orders, and where to bring it."""

from __future__ import annotations

import csv
import io
from collections import Counter
from collections.abc import Iterable, Iterator
from decimal import Decimal

from msgspec.structs import replace

from coopnode.common.i18n import to_date
from coopnode.common.money import format_amount
from coopnode.common.text import escape_csv_formula
from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.node.catalog.unit_prices import describe_sale_unit, format_sale_item
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import query
from coopnode.node.state.stock_ledger import load_deficit, load_quantity
from coopnode.node.storage import Transaction
from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.orders.events import PaymentKind, ShipmentStatus
from coopnode.protocol.orders.models import OrderShipment, OrderState
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderStatus
from coopnode.shop.orders import loading
from coopnode.shop.orders.amendments import substitutes
from coopnode.shop.orders.amendments.weights import find_ready_notice, list_unweighed_lines
from coopnode.shop.orders.batches import rpc_schemas as schemas
from coopnode.shop.orders.exports import UTF8_BOM
from coopnode.shop.orders.operations import select_sales
from coopnode.shop.orders.quotes import is_physical
from coopnode.shop.orders.rpc_schemas import OrderQuery
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.orders.tables.orders import OrderRow, OrderTable
from coopnode.shop.payments.joint import find_joint_payment
from coopnode.shop.payments.status import (
    get_debt_minor,
    get_payment_kind,
    get_proposed_increase_minor,
    has_unconfirmed_pickup,
    is_awaiting_payment,
    is_paid_in_person,
    is_settled_separately,
)
from coopnode.shop.shipping.order_days import get_delivery_day

DELIVERY_COLUMNS = (
    *("order", "status", "date", "method", "name", "street", "postcode", "city", "region", "country"),
    *("phone", "email", "goods", "note", "to_collect", "currency", "to_refund"),
)


def list_order_days(tx: Transaction, _context: NodeContext, _request: schemas.ListOrderDays) -> schemas.OrderDayList:
    """Count the open sales by day and shipping method."""
    rows = tx.table(OrderTable).count_open_by_day()
    return schemas.OrderDayList([schemas.OrderDay(row.date, row.method, row.order_count) for row in rows])


def get_pick_list(tx: Transaction, context: NodeContext, request: schemas.GetPickList) -> schemas.PickList:
    """Return the quantity of each product still to be shipped, with the orders that need it, oldest first."""
    catalog = CatalogReader(tx, context)
    items: dict[str, schemas.PickListItem] = {}
    order_count = 0
    rows = select_sales(tx, context, request, [OrderStatus.ACCEPTED])
    waiting = _list_waiting(tx, context, request)
    for row, order in iter_orders(tx, rows + waiting if request.include_waiting else rows):
        if loading.is_pickup_route(order) or find_ready_notice(order):
            continue
        order_count += 1
        day, _hours = get_delivery_day(order)
        buyer = row.customer or catalog.get_member_name(row.member_id)
        is_unpaid = is_awaiting_payment(order)
        note = loading.load_note(tx, order)
        for number, quantity in iter_demand(order):
            line = order.lines[number].quoted
            item = items.setdefault(
                line["sku"], schemas.PickListItem(line["sku"], line["title"], 0, [], describe_sale_unit(line))
            )
            item.quantity = decode_decimal(item.quantity + quantity)
            item.orders.append(
                schemas.PickListOrder(row.thread_id.hex(), row.number, buyer, quantity, day, is_unpaid, note)
            )
    for item in items.values():
        _mark_backorders(tx, context, item)
    dates = sorted({group.date for group in tx.table(OrderTable).count_open_by_day() if group.date})
    by_title = sorted(items.values(), key=lambda item: (item.title.casefold(), item.sku))
    return schemas.PickList(
        order_count, by_title, dates, [row.thread_id.hex() for row in waiting], _list_missed(tx, context, request)
    )


def _mark_backorders(tx: Transaction, context: NodeContext, item: schemas.PickListItem) -> None:
    """Assign a product's deficit to the latest of all its open orders, including those that the list leaves out."""
    deficit_milli = load_deficit(tx, item.sku, load_quantity(tx, context, item.sku))
    if not deficit_milli:
        return
    deficit = decode_decimal(Decimal(deficit_milli) / 1_000)
    thread_ids = tx.table(OrderTable).list_unfulfilled([item.sku])
    orders = list(filter(None, (loading.reduce_thread(load_thread(tx, thread_id)) for thread_id in thread_ids)))
    # Goods for which a substitute is on offer are part of the deficit, but nobody waits for them.
    substituted = sum(
        quantity
        for order in orders
        for line, quantity in substitutes.find_missing(order).items()
        if order.lines[line].quoted["sku"] == item.sku
    )
    deficit = max(0, deficit - substituted)
    listed = {demand.id: demand for demand in item.orders}
    for order in sorted(orders, key=lambda order: (order.history[0].message.sent_at_ms, order.number), reverse=True):
        needed = sum(quantity for line, quantity in iter_demand(order) if order.lines[line].quoted["sku"] == item.sku)
        missing = min(deficit, needed)
        deficit -= missing
        if demand := listed.get(order.history[0].message.thread_id.hex()):
            demand.backordered = decode_decimal(missing)


def get_delivery_list(tx: Transaction, context: NodeContext, request: schemas.GetDeliveryList) -> schemas.DeliveryList:
    """Return the orders whose goods have yet to reach the buyer."""
    catalog = CatalogReader(tx, context)
    rows = select_sales(tx, context, request, [OrderStatus.ACCEPTED, OrderStatus.SHIPPED])
    stops = sorted(_iter_stops(tx, context, catalog, rows), key=_get_route_position)
    to_collect = _sum_by_currency(stop.to_collect for stop in stops)
    to_refund = _sum_by_currency(stop.to_refund for stop in stops)
    waiting = [row.thread_id.hex() for row in _list_waiting(tx, context, request)]
    return schemas.DeliveryList(
        stops, to_collect, to_refund, _write_csv(stops), waiting, _list_missed(tx, context, request)
    )


def _sum_by_currency(amounts: Iterable[PriceSchema | None]) -> list[PriceSchema]:
    totals = Counter[str]()
    for amount in filter(None, amounts):
        totals[amount.currency] += amount.minor
    return [PriceSchema.from_minor(minor, currency) for currency, minor in totals.items()]


def _list_waiting(tx: Transaction, context: NodeContext, request: OrderQuery) -> list[OrderRow]:
    # Strangers can place any number of these, which must not make the lists fail.
    return select_sales(tx, context, request, [OrderStatus.ORDERED], schemas.MAX_BULK_ORDERS, truncate=True)


def _list_missed(tx: Transaction, context: NodeContext, request: OrderQuery) -> list[str]:
    """Return the IDs of the orders that could leave now but whose day has passed, such as those paid late."""
    today = str(to_date(context.env.now_ms(), context.config.zone))
    if request.date < today:
        return []
    past_days = {group.date for group in tx.table(OrderTable).count_open_by_day() if "" < group.date < today}
    missed: list[str] = []
    for day in sorted(past_days):
        rows = select_sales(tx, context, replace(request, date=day), [OrderStatus.ACCEPTED], truncate=True)
        missed += (row.thread_id.hex() for row, order in iter_orders(tx, rows) if not is_awaiting_payment(order))
    return missed[: schemas.MAX_BULK_ORDERS]


def iter_demand(order: OrderState) -> Iterator[tuple[int, Quantity]]:
    """Yield the number and quantity of each line of goods that an accepted or waiting order still needs."""
    if find_ready_notice(order):
        return
    missing = substitutes.find_missing(order)
    for number, line in enumerate(order.lines):
        quantity = line.unfulfilled - missing.get(number, 0) if order.number else line.ordered
        if quantity > 0 and not is_deposit(line.quoted):
            yield number, quantity


def iter_orders(tx: Transaction, rows: Iterable[OrderRow]) -> Iterator[tuple[OrderRow, OrderState]]:
    """Yield each row with its order, unless the order's messages are still being recovered."""
    for row in rows:
        if (order := loading.reduce_thread(load_thread(tx, row.thread_id))) is not None:
            yield row, order


def list_open_shipments(order: OrderState) -> list[OrderShipment]:
    """Return the shipments that are ready or on their way."""
    if has_unconfirmed_pickup(order):
        return list(order.shipments)
    return [
        shipment
        for shipment in order.shipments
        if not shipment.received
        and shipment.status is not ShipmentStatus.DELIVERED
        and any(order.lines[number].in_transit for number, _quantity in shipment.lines)
    ]


def _iter_stops(
    tx: Transaction, context: NodeContext, catalog: CatalogReader, rows: list[OrderRow]
) -> Iterator[schemas.DeliveryStop]:
    charged = set()
    for row, order in iter_orders(tx, rows):
        stop = _build_stop(tx, catalog, row, order)
        if not stop.goods and not substitutes.is_offer_pending(order):
            continue
        payable = (order.is_collected and find_joint_payment(tx, context, order)) or substitutes.preview_declined(order)
        # A joint payment is collected once, and where the buyer is met: not where a carrier loads the goods.
        if not is_settled_separately(payable) and not loading.get_carrier_id(order) and payable.quote_id not in charged:
            charged.add(payable.quote_id)
            _add_balance(stop, payable)
            stop.is_refunded_elsewhere = order.is_collected or get_payment_kind(order) is PaymentKind.STRIPE
        yield stop


def _add_balance(stop: schemas.DeliveryStop, order: OrderState) -> None:
    def to_price(amount_minor: int) -> PriceSchema | None:
        return PriceSchema.from_minor(amount_minor, order.currency) if amount_minor > 0 else None

    balance_minor = get_debt_minor(order)
    reported_minor = 0 if is_paid_in_person(order) else max(0, order.reported_paid_minor - order.paid_minor)
    stop.reported = to_price(min(reported_minor, balance_minor))
    stop.to_collect = to_price(balance_minor - reported_minor)
    stop.to_refund = to_price(-balance_minor - get_proposed_increase_minor(order))


def is_total_final(order: OrderState) -> bool:
    """Return whether an order waits neither for a final weight nor for the answer to a proposed change."""
    return order.pending_amendment is None and not list_unweighed_lines(order)


def _build_stop(tx: Transaction, catalog: CatalogReader, row: OrderRow, order: OrderState) -> schemas.DeliveryStop:
    customer = loading.load_customer_details(tx, order)
    address = customer.shipping_address
    return schemas.DeliveryStop(
        id=row.thread_id.hex(),
        number=order.number,
        display_status=row.display_status,
        date=get_delivery_day(order)[0],
        method=(order.shipping_method or {})["name"],
        name=(address and address.name) or customer.name or catalog.get_member_name(row.member_id),
        address=address,
        phone=customer.phone,
        email=customer.email,
        goods=list(_describe_goods(order)),
        note=loading.load_note(tx, order),
        to_collect=None,
        is_total_final=is_total_final(order),
        is_awaiting_payment=is_awaiting_payment(order) and not list_open_shipments(order),
    )


def _describe_goods(order: OrderState) -> Iterator[str]:
    packed = [dict(shipment.lines) for shipment in list_open_shipments(order)]
    missing = substitutes.find_missing(order)
    for number, line in enumerate(order.lines):
        quantity = line.unfulfilled + min(line.in_transit, sum(contents.get(number, 0) for contents in packed))
        quantity -= missing.get(number, 0)
        if quantity and is_physical(line.quoted):
            yield format_sale_item(line.quoted, quantity)


def _get_route_position(stop: schemas.DeliveryStop) -> tuple[str, ...]:
    address = stop.address or PostalAddress()
    street = address.street.casefold().lstrip("0123456789 ")  # where the house number comes first
    return stop.date, stop.method, address.postcode, street, stop.name.casefold()


def _write_csv(stops: Iterable[schemas.DeliveryStop]) -> str:
    output = io.StringIO()
    writer = csv.writer(output, lineterminator="\r\n")
    writer.writerow(DELIVERY_COLUMNS)
    for stop in stops:
        address = stop.address or PostalAddress()
        due = stop.to_collect
        refund = stop.to_refund
        cells = (
            *(stop.number, stop.display_status, stop.date, stop.method, stop.name),
            *(", ".join(address.street.splitlines()), address.postcode, address.city, address.region, address.country),
            *(stop.phone, stop.email, "; ".join(stop.goods), stop.note),
            format_amount(due.minor, due.currency) if due else "",
            balance.currency if (balance := due or refund) else "",
            format_amount(refund.minor, refund.currency) if refund else "",
        )
        writer.writerow(map(escape_csv_formula, cells))
    return UTF8_BOM + output.getvalue()


OPERATIONS = (
    query(schemas.ListOrderDays, list_order_days),
    query(schemas.GetPickList, get_pick_list),
    query(schemas.GetDeliveryList, get_delivery_list),
)
