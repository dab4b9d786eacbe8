"""Notices that this node's address has changed, and tracks which members have yet to reconnect.

Members who can be reached learn the new address from our contact statement. The others can only be told by the
operator, so the state is stored for `status` and the admin to show.
"""

from __future__ import annotations

import logging
from collections.abc import Collection, Sequence

import msgspec
from msgspec import Struct

from coopnode.node.p2p.cut_off import CutOffMonitor
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact
from coopnode.node.p2p.reachability.service import ReachabilityService
from coopnode.node.state.context import NodeContext
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import statements
from coopnode.protocol.p2p.overlay import is_full_mesh

log = logging.getLogger(__name__)
META_KEY = "own_address"
CHECK_INTERVAL_S = 1.0


class OwnAddress(Struct, frozen=True):
    """Where this node accepts connections, and who may not know that."""

    urls: tuple[str, ...]
    """Best first. Empty if it only dials out."""
    uninformed: tuple[bytes, ...] = ()
    """The members and applicants who have not been connected since the first URL changed."""


def load_own_address(tx: Transaction, context: NodeContext) -> OwnAddress | None:
    """Return the address as the running node last saw it, or None if it has never announced one."""
    if data := tx.meta.get(META_KEY):
        return msgspec.msgpack.decode(data, type=OwnAddress)
    contact = get_contact(tx, context.member_id)
    return None if contact is None else OwnAddress(tuple(contact.fields["endpoints"]))


class AddressChangeMonitor:
    """Keeps the stored `OwnAddress` current. Create it before the node announces its URLs."""

    def __init__(self, host: PeerHost, reachability: ReachabilityService, connections: CutOffMonitor) -> None:
        self._host = host
        self._reachability = reachability
        self._connections = connections
        self._address = host.context.database.read(load_own_address, host.context)
        self._saved: OwnAddress | None = None

    async def run(self) -> None:
        """Check after each change. Never returns; raises StorageError."""
        watcher = self._host.context.wakeups.watch(NodeChange.ANY)
        while True:
            if self._host.context.is_member:
                await self._check()
            await watcher.wait(None, min_interval_s=CHECK_INTERVAL_S)

    async def _check(self) -> None:
        urls = await self._reachability.get_shareable_urls()
        previous = self._address or OwnAddress(tuple(urls))
        uninformed: Sequence[bytes] = previous.uninformed
        if urls and urls[0] not in previous.urls:
            log.info("This node's address has changed to %s", urls[0])
            uninformed = await self._host.read(_list_dependent_members, self._host.context)
        connected = self._connections.list_connected_members()
        # Losing the address for a while, as when the router restarts, is no change.
        address = OwnAddress(tuple(urls) or previous.urls, _exclude(uninformed, connected))
        self._address = address
        if address != self._saved:
            await self._host.write(lambda tx: tx.meta.set(META_KEY, msgspec.msgpack.encode(address)))
            self._saved = address


def _exclude(member_ids: Sequence[bytes], excluded: Collection[bytes]) -> tuple[bytes, ...]:
    return tuple(member_id for member_id in member_ids if member_id not in excluded)


def _list_dependent_members(tx: Transaction, context: NodeContext) -> list[bytes]:
    """Return the members and applicants whom we expect to connect to us once they know where we are."""
    members = context.require_state().current
    # An applicant knows only the addresses in their invitation, and would never learn of their admission.
    applicants = {item.member_id for item in tx.gossip_items.list_statements(statements.APPLICATION.encode())}

    def has_other_way(member_id: bytes) -> bool:
        contact = get_contact(tx, member_id)
        if contact is None:
            return False
        relays = set(contact.fields.get("circuit_relays", ()))
        return bool(relays - {context.member_id} if relays else contact.fields["endpoints"])

    # In a large co-op, most members never connect to us, and hear of the change by gossip.
    return [
        member_id
        for member_id in sorted(applicants.union(members))
        if member_id != context.member_id and (is_full_mesh(len(members)) or not has_other_way(member_id))
    ]
