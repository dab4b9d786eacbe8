"""The order query as it appears in the URLs of the list, the printouts, the export and the bulk actions."""

from __future__ import annotations

from collections.abc import Mapping

from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.rpc_schemas import OrderQuery
from coopnode.shop.site.admin import lists

NEEDS_ACTION = "needs_action"
"""Value of the `status` filter that selects the orders waiting for this member's action."""
_PARAMETERS = ("side", "status", "payment", "days", "sort", "customer", "q", "date", "method", "place", "sku", "orders")


def read_parameters(query: Mapping[str, str]) -> dict[str, str]:
    """Return every parameter of the order query, empty unless it is given."""
    return {name: query.get(name, "").strip() for name in _PARAMETERS}


async def parse_order_query(node: NodeRuntime, query: Mapping[str, str]) -> OrderQuery:
    """Return the order query in a URL's parameters."""
    values = read_parameters(query)
    status = values["status"] or ("all" if values["orders"] else "placed")
    return OrderQuery(
        side=values["side"] or OrderSide.SELLER.value,
        needs_action=status == NEEDS_ACTION,
        status="all" if status == NEEDS_ACTION else status,
        payment=values["payment"],
        query=values["q"],
        customer=values["customer"],
        created_since_ms=(await lists.get_period_starts(node)).get(values["days"]) if values["days"] else None,
        orders=tuple(filter(None, values["orders"].split(","))),
        date=values["date"],
        method=values["method"],
        place=values["place"],
        sku=values["sku"],
    )
