"""Builds the connectivity report of a running or stopped node."""

from __future__ import annotations

from typing import TYPE_CHECKING

from coopnode.catalog.queries import CatalogReader
from coopnode.core.context import NodeContext
from coopnode.node.connectivity import findings
from coopnode.node.connectivity.models import ConnectionState, ConnectivityReport, MemberConnections
from coopnode.p2p.cut_off import count_other_members, get_cut_off_since_ms
from coopnode.storage import Transaction

if TYPE_CHECKING:
    from coopnode.node.runtime import NodeRuntime


def get_stored_report(tx: Transaction, context: NodeContext) -> ConnectivityReport:
    """Return what is known without a running node: whether it was cut off when it stopped."""
    members = MemberConnections("stopped", [], count_other_members(context), get_cut_off_since_ms(tx))
    return ConnectivityReport(members, findings.describe_connections(members))


async def get_report(node: NodeRuntime) -> ConnectivityReport:
    """Return the connectivity of a running node. Must be called on the event loop, which owns that state."""
    since_ms, member_ids = node.cut_off_monitor.check(), node.cut_off_monitor.list_connected_members()
    other_members = count_other_members(node.context)
    state: ConnectionState = (
        "alone" if not other_members else "connected" if member_ids else "cut_off" if since_ms else "connecting"
    )
    connected = await node.read(lambda tx: list(map(CatalogReader(tx, node.context).get_named_member, member_ids)))
    members = MemberConnections(state, connected, other_members, since_ms)
    return ConnectivityReport(members, findings.describe_connections(members))
