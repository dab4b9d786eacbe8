"""The host's obligations, tasks and maintenance, and its part in the review after a recovery."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.errors import InvalidInputError
from coopnode.common.i18n import Message, _
from coopnode.modules.hosting import applications
from coopnode.modules.hosting.tenants import TenantRegistry
from coopnode.node.p2p import hooks as p2p_hooks
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state import destinations, hooks
from coopnode.node.state.context import NodeContext
from coopnode.node.state.destinations import Destination, DestinationKey, ShopFiles
from coopnode.node.storage import Transaction


@hooks.list_obligations.implement
def list_obligations(tx: Transaction, context: NodeContext) -> list[Message]:
    """Name the hosted shops, and those that await an answer or their setup."""
    names = {entry.tenant_name or entry.name for entry in applications.load_all(tx).values() if entry.is_open}
    names |= {tenant.name for tenant in TenantRegistry(context.data_dir).list_all()}
    return [Message("Hosted shop: {name}", name=name) for name in sorted(names)]


@destinations.list_destinations.implement
def list_destinations(tx: Transaction, shop: ShopFiles) -> Iterator[Destination]:
    """Yield the hosted shops, which a thief with the host's machine or an owner's login could enter.

    They keep running, since only their own recovery keys can lock the thief out.
    """
    label = Message("Hosted shop, not paused: a thief may have access until its seller uses their own recovery key")
    for name in TenantRegistry(shop.data_dir).list_names():
        yield Destination(DestinationKey("tenant", name), label, name, _refuse_removal)


def _refuse_removal(tx: Transaction, context: NodeContext) -> None:
    raise InvalidInputError("A hosted shop cannot be removed here. Keep it, then stop it under Hosted shops.")


@p2p_hooks.run_maintenance.implement
def run_maintenance(tx: Transaction, mailbox: MessageBox) -> None:
    """Delete old applications."""
    applications.expire(tx, mailbox.context)


@hooks.list_tasks.implement
def list_tasks(tx: Transaction, context: NodeContext) -> Iterator[hooks.MemberTask]:
    """Count the applications that await a decision."""
    yield hooks.MemberTask(
        _("Requests to be hosted"), applications.count_pending(tx), "/admin/hosting", "security:write"
    )
