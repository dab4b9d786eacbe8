"""The pick list: what a seller has to take from the shelves for all accepted orders."""

from __future__ import annotations

from coopnode.catalog.queries import CatalogReader
from coopnode.core.context import NodeContext
from coopnode.core.rpc import query
from coopnode.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.decimals import decode_decimal
from coopnode.protocol.orders.totals import is_deposit
from coopnode.protocol.orders.transitions import OrderSide, OrderStatus
from coopnode.sales.orders.loading import reduce_thread
from coopnode.sales.orders.operations import MAX_ORDER_ROWS
from coopnode.sales.orders.rpc_schemas import GetPickList, PickList, PickListItem, PickListOrder
from coopnode.sales.shipping.delivery_days import get_delivery_day
from coopnode.storage import Transaction
from coopnode.storage.tables.orders import OrderFilter


def get_pick_list(tx: Transaction, context: NodeContext, request: GetPickList) -> PickList:
    """Return the quantity of each product still to be shipped, with the orders that need it, oldest first."""
    mailbox, catalog = MessageBox(tx, context), CatalogReader(tx, context)
    order_filter = OrderFilter(OrderSide.SELLER, statuses=(OrderStatus.ACCEPTED.value,))
    rows = tx.orders.search(order_filter, MAX_ORDER_ROWS, sort="date")
    items: dict[str, PickListItem] = {}
    order_count, dates = 0, set()
    for row in rows:
        order = reduce_thread(mailbox.load_thread(row.thread_id))
        if order is None or "stops" in (order.request or {}):
            continue
        day, _hours = get_delivery_day(order)
        dates.add(day)
        if request.date not in ("", day):
            continue
        order_count += 1
        buyer = row.customer or catalog.get_member_name(row.member_id)
        for line in order.lines:
            if line.unfulfilled > 0 and not is_deposit(line.quoted):
                sku = line.quoted["sku"]
                item = items.setdefault(sku, PickListItem(sku, line.quoted["title"], 0, []))
                item.quantity = decode_decimal(item.quantity + line.unfulfilled)
                item.orders.append(PickListOrder(row.thread_id.hex(), row.number, buyer, line.unfulfilled, day))
    return PickList(
        order_count, sorted(items.values(), key=lambda item: (item.title.casefold(), item.sku)), sorted(dates - {""})
    )


OPERATIONS = (query(GetPickList, get_pick_list),)
