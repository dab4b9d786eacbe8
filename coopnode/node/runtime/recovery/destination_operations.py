"""Operations to list, keep and remove the destinations that are paused since a recovery."""

from __future__ import annotations

from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.runtime.recovery.rpc_schemas import (
    ConfirmDestinations,
    DestinationList,
    DestinationView,
    ListDestinations,
)
from coopnode.node.state import destinations
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction


def list_destinations(tx: Transaction, context: NodeContext, _: ListDestinations) -> DestinationList:
    """Return what awaits confirmation."""
    views = (
        DestinationView(key_id, destination.label, destination.detail)
        for key_id, group in destinations.list_unconfirmed(tx, context).items()
        for destination in group[:1]
    )
    return DestinationList(list(views))


def confirm_destinations(tx: Transaction, context: NodeContext, request: ConfirmDestinations) -> DestinationList:
    """Keep and remove destinations, and return those that are left."""
    destinations.decide(tx, context, request.keep, request.remove)
    return list_destinations(tx, context, ListDestinations())


async def _confirm_on_node(node: NodeRuntime, request: ConfirmDestinations) -> DestinationList:
    remaining = await node.transact(request)
    node.settings.notify_listeners()
    node.jobs.wake()
    return remaining


OPERATIONS = (
    query(ListDestinations, list_destinations),
    mutation(ConfirmDestinations, confirm_destinations, on_node=_confirm_on_node),
)
