"""RPC operations for the pickup routes that this member offers."""

from __future__ import annotations

from msgspec import convert
from msgspec.structs import asdict

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.modules.pickup_routes import rpc_schemas as schemas
from coopnode.modules.pickup_routes.route_tracking import is_route
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.shipping_terms import PICKUP_ROUTE_KIND
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import omit_empty
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import POLICY
from coopnode.protocol.limits import MAX_KEY_BYTES
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders.operations import MAX_ORDER_ROWS, STATUS_FILTERS, load_order_view
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable

_KEY_PREFIX = b"pickup-route/"


def set_pickup_route(tx: Transaction, context: NodeContext, request: schemas.SetPickupRoute) -> PublishResult:
    """Create or replace the terms of a pickup route."""
    name = " ".join(request.name.split())
    if not name:
        raise InvalidInputError("Enter a name for the pickup route, such as cargo bike or van.")
    if "place" not in SellerTerms(tx, context, context.member_id).get_profile():
        raise InvalidInputError("Set the location in your profile first. Pickup routes start there.")
    record = omit_empty({**asdict(request), "kind": PICKUP_ROUTE_KIND, "name": name})
    own_records.publish_records(tx, context, [(POLICY, derive_route_key(name), record)])
    return PublishResult(get_publication_status(tx, context))


def remove_pickup_route(tx: Transaction, context: NodeContext, request: schemas.RemovePickupRoute) -> PublishResult:
    """Stop offering a pickup route."""
    key = derive_route_key(request.name)
    if own_records.get_own_record(tx, context, POLICY, key) is None:
        raise NotFoundError("There is no pickup route named '{name}'.", name=truncate_input(request.name))
    own_records.publish_records(tx, context, [(POLICY, key, None)])
    return PublishResult(get_publication_status(tx, context))


def list_pickup_routes(
    tx: Transaction, context: NodeContext, request: schemas.ListPickupRoutes
) -> schemas.PickupRouteList:
    """Return the terms of this member's pickup routes."""
    policies = own_records.get_own_records(tx, context, POLICY)
    route_records = (
        records.decode_record(POLICY, key, value) for key, value in policies.items() if key.startswith(_KEY_PREFIX)
    )
    defaults = asdict(schemas.SetPickupRoute("", 0, ""))
    routes = [
        convert(defaults | record, schemas.PickupRouteTermsView)
        for record in route_records
        if record["kind"] == PICKUP_ROUTE_KIND and "fee_minor" in record
    ]
    return schemas.PickupRouteList(get_publication_status(tx, context), routes)


def list_route_deliveries(
    tx: Transaction, context: NodeContext, _: schemas.ListRouteDeliveries
) -> schemas.RouteDeliveryList:
    """Return the open sales that are consolidated deliveries."""
    mailbox = MessageBox(tx, context)
    order_filter = OrderFilter(OrderSide.SELLER, statuses=tuple(map(str, STATUS_FILTERS["open"])))
    rows = tx.table(OrderTable).search(order_filter, MAX_ORDER_ROWS, sort="date")
    return schemas.RouteDeliveryList(
        [load_order_view(mailbox, row.thread_id, OrderSide.SELLER) for row in rows if is_route(tx, row.thread_id)]
    )


def derive_route_key(name: str) -> bytes:
    """Return the record key for a pickup route's name."""
    return _KEY_PREFIX + "-".join(name.casefold().split()).encode()[: MAX_KEY_BYTES - len(_KEY_PREFIX)]


OPERATIONS = (
    mutation(schemas.SetPickupRoute, set_pickup_route),
    mutation(schemas.RemovePickupRoute, remove_pickup_route),
    query(schemas.ListPickupRoutes, list_pickup_routes),
    query(schemas.ListRouteDeliveries, list_route_deliveries),
)
