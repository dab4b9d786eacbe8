"""The relay client: keeps a node behind NAT reachable by holding reservations at two circuit relays.

A reservation lives on the gossip session with the relay. That session has a short timeout, so a relay that stalls is
replaced just like one that disconnects.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
from collections.abc import Awaitable, Callable
from weakref import WeakSet

import msgspec
from msgspec import Struct

from coopnode.node.p2p.address_policy import (
    AddressKind,
    AddressNotAllowedError,
    AddressSource,
    classify_url,
    open_client,
    parse_address_source,
)
from coopnode.node.p2p.circuits.addresses import list_endpoints
from coopnode.node.p2p.circuits.server import MAX_CIRCUITS_PER_RESERVATION
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.dialer import DialBackoff, PeerDialer
from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact
from coopnode.node.p2p.reachability.service import ReachabilityService
from coopnode.node.p2p.secure_socket import ConnectionOrigin, connect_websocket
from coopnode.node.state.supervision import cancel_tasks, contain_errors
from coopnode.node.state.wakeups import NodeChange, get_timeout_s
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.catalog.quota import TokenBucket
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import CIRCUIT_TOKEN_TTL_MS
from coopnode.protocol.p2p.circuits import (
    CallerMessage,
    ReleaseMessage,
    ReservationMessage,
    ReservationStatus,
    ReserveMessage,
    build_accept_url,
    build_circuit_url,
)

log = logging.getLogger(__name__)

WANTED_RELAYS = 2
POLL_INTERVAL_S = 0.5
RESERVE_TIMEOUT_MS = 10_000
"""How long a candidate has to become connected, and again to answer the request for a reservation."""
MAX_PICKUP_FAILURES = 3
"""A relay is replaced when this many callers in a row cannot be picked up, for example because of its proxy."""
STABLE_RESERVATION_MS = 60_000
"""A reservation must have lasted this long to clear the relay's back-off."""

# Each change of relays costs a contact statement, and a relay must not be able to use up this node's quota.
ANNOUNCEMENTS_PER_MINUTE = 1
ANNOUNCEMENT_BURST = 8


class RelayClientStatus(Struct, frozen=True):
    """Whether and how this node is reached through circuit relays."""

    is_needed: bool
    """Whether the node depends on relays because it cannot be reached directly."""
    relays: tuple[bytes, ...]
    """The members whose nodes hold a reservation for this one."""
    urls: tuple[str, ...]
    """This node's circuit URLs, in the order of *relays*."""
    refusals: tuple[tuple[bytes, ReservationStatus], ...]
    """The members whose nodes declined the latest request, and why."""


class RelayLink(Struct):
    """A relay that holds our reservation, or a candidate that is being connected to or asked."""

    deadline_ms: int
    """Monotonic time at which a candidate is given up."""
    connection: PeerConnection | None = None
    """The session on which the reservation was requested."""
    url: str = ""
    source: str = AddressSource.MEMBER
    """Where *url* came from, which selects the address policy."""
    shared_address: PeerAddressRow | None = None
    """The relay's address for invitations, if it has one that this node may pass on."""
    is_reserved: bool = False
    reserved_at_ms: int = 0
    pickup_failures: int = 0
    circuits: set[asyncio.Task[None]] = msgspec.field(default_factory=set)


class CircuitRelayClient:
    """Reserves circuit relays while the node is not reachable, and picks up the callers that they announce."""

    def __init__(self, host: PeerHost, gossiper: GossipService, reachability: ReachabilityService) -> None:
        self._host = host
        self._context = host.context
        self._gossiper = gossiper
        self._reachability = reachability
        self._links: dict[bytes, RelayLink] = {}
        self._backoffs: dict[bytes, DialBackoff] = {}
        self._refusals: dict[bytes, ReservationStatus] = {}
        self._asked: WeakSet[PeerConnection] = WeakSet()
        """Connections on which a reservation was requested. The backoff does not apply to a new one."""
        self._announced: tuple[bytes, ...] = ()
        self._announcements = TokenBucket(ANNOUNCEMENTS_PER_MINUTE, ANNOUNCEMENT_BURST, host.context.env.monotonic_ms())
        self._circuits: set[asyncio.Task[None]] = set()
        self._watcher = host.context.wakeups.watch(NodeChange.ANY)
        gossiper.message_handlers[ReservationMessage] = self._on_reservation
        gossiper.message_handlers[CallerMessage] = self._on_caller

    @property
    def status(self) -> RelayClientStatus:
        """The current state."""
        links = {
            relay_id: link
            for relay_id, link in sorted(self._links.items())
            if link.is_reserved and link.connection is not None and link.connection.is_open
        }
        urls = tuple(build_circuit_url(link.url, self._context.member_id) for link in links.values())
        return RelayClientStatus(self._is_needed, tuple(links), urls, tuple(sorted(self._refusals.items())))

    def get_invitation_urls(self) -> list[str]:
        """Return the URLs at which a new member should contact this node, or nothing if it has no suitable relay."""
        urls = []
        for address in filter(None, (self._links[relay_id].shared_address for relay_id in self.status.relays)):
            urls.append(build_circuit_url(address.url, self._context.member_id))
            is_trusted = parse_address_source(address.source) is AddressSource.OPERATOR
            if is_trusted and classify_url(address.url) is not AddressKind.PUBLIC:
                # The new member may refuse a circuit URL on the LAN, so we vouch for the relay as our inviter did.
                urls.append(address.url)
        return urls

    @property
    def _is_needed(self) -> bool:
        # Hosted sellers are left out: a host has many, which would use up the reservations of every relay.
        is_hosted = bool(self._context.config.hosting_url)
        return self._context.is_member and not is_hosted and not self._reachability.accepts_connections

    async def run(self, dialer: PeerDialer, announce: Callable[[tuple[bytes, ...]], Awaitable[None]]) -> None:
        """Maintain the reservations, and call *announce* with the relays whenever they change. Never returns."""
        while True:
            now_ms = self._context.env.monotonic_ms()
            timeout_s: float | None = POLL_INTERVAL_S
            with contain_errors():
                self._update_links(dialer)
                relays = self.status.relays
                if relays != self._announced and not self._announcements.try_consume(now_ms, 1):
                    await announce(relays)
                    self._announced = relays
                if relays == self._announced and not self._gossiper.has_suspect_peer:
                    deadlines_ms = [link.deadline_ms for link in self._links.values()]
                    deadlines_ms += (backoff.next_ms for backoff in self._backoffs.values())
                    timeout_s = get_timeout_s(deadlines_ms, now_ms)
            await self._watcher.wait(timeout_s, min_interval_s=POLL_INTERVAL_S)

    async def stop(self) -> None:
        """End all circuits. Call after the gossip service has stopped."""
        await cancel_tasks(*self._circuits)

    # Reservations

    def _update_links(self, dialer: PeerDialer) -> None:
        """Drop the relays that have failed, choose candidates to replace them, and ask those that are connected."""
        now_ms = self._context.env.monotonic_ms()
        for relay_id, link in list(self._links.items()):
            is_lost = link.connection is not None and not link.connection.is_open
            if is_lost or not self._is_needed or (not link.is_reserved and now_ms >= link.deadline_ms):
                self._drop_relay(relay_id)
        for relay_id in list(self._refusals):
            if not self._context.require_state().is_member(relay_id):
                del self._refusals[relay_id]
        if not self._is_needed:
            self._refusals.clear()
        elif len(self._links) < WANTED_RELAYS:
            for relay_id in self._list_candidates(now_ms)[: WANTED_RELAYS - len(self._links)]:
                self._links[relay_id] = RelayLink(now_ms + RESERVE_TIMEOUT_MS)
        connections = self._get_direct_connections()
        for relay_id, link in list(self._links.items()):
            if link.connection is None and relay_id in connections:
                self._request_reservation(relay_id, link, connections[relay_id], now_ms)
        dialer.pin_peers(self._links)

    def _request_reservation(self, relay_id: bytes, link: RelayLink, connection: PeerConnection, now_ms: int) -> None:
        """Ask a candidate for a reservation, or drop it if the address policy allows none of its URLs."""
        self._asked.add(connection)
        addresses = self._context.database.read(_load_relay_addresses, relay_id, connection.url)
        allowed = list(filter(self._is_allowed, addresses))
        if not allowed:
            self._drop_relay(relay_id)
            return
        # Callers are picked up at the URL that is known to work. Anyone on the LAN may be behind an mDNS address.
        pickup = next((address for address in allowed if address.url == connection.url), allowed[0])
        link.url = pickup.url
        link.source = pickup.source
        link.shared_address = next((address for address in allowed if address.source != AddressSource.MDNS), None)
        link.connection = connection
        link.deadline_ms = now_ms + RESERVE_TIMEOUT_MS
        connection.send(ReserveMessage())

    def _is_allowed(self, address: PeerAddressRow) -> bool:
        policy = self._host.peer_client.get_policy(address.source)
        try:
            policy.check_url(address.url)
        except AddressNotAllowedError:
            return False
        return classify_url(address.url) in policy.kinds  # "localhost" passes the check above

    def _list_candidates(self, now_ms: int) -> list[bytes]:
        """Return the reachable members that may be asked now: connected ones first, then those that failed least.

        Ties are broken by rendezvous hashing, which spreads members over the relays.
        """
        own_id = self._context.member_id
        state = self._context.require_state()
        connections = self._get_direct_connections()
        backoffs = {
            member_id: self._backoffs.get(member_id) or DialBackoff()
            for member_id in self._context.database.read(_load_reachable_members)
            if member_id != own_id and member_id not in self._links and state.is_member(member_id)
        }
        unasked = {peer for peer, connection in connections.items() if connection not in self._asked}
        return sorted(
            (member_id for member_id, backoff in backoffs.items() if member_id in unasked or now_ms >= backoff.next_ms),
            key=lambda member_id: (
                member_id not in connections or member_id in self._refusals,
                backoffs[member_id].wait_ms,
                hashlib.sha256(own_id + member_id).digest(),
            ),
        )

    def _get_direct_connections(self) -> dict[bytes, PeerConnection]:
        """Return the connections that can carry a reservation, by member ID."""
        return {
            peer: connection
            for peer, connection in self._gossiper.get_connections().items()
            if connection.admitted.is_set()
            and not (connection.is_visit or connection.is_circuit or connection.session.is_unresponsive)
        }

    def _drop_relay(self, relay_id: bytes) -> None:
        """Give up a relay or candidate with its circuits, and back off before asking it again."""
        link = self._links.pop(relay_id)
        if link.is_reserved:
            log.info("No longer reachable through the circuit relay of %s", relay_id.hex()[:8])
        if link.connection is not None:
            link.connection.send(ReleaseMessage())
            link.connection.mark_reservation(is_held=False)
        for task in link.circuits:
            task.cancel()
        now_ms = self._context.env.monotonic_ms()
        if link.is_reserved and now_ms - link.reserved_at_ms >= STABLE_RESERVATION_MS:
            self._backoffs.pop(relay_id, None)
        self._backoffs.setdefault(relay_id, DialBackoff()).postpone(now_ms)
        self._watcher.wake()

    def _find_link(self, connection: PeerConnection) -> RelayLink | None:
        """Return the relay that we asked on this connection, or None if its message is unsolicited."""
        return next((link for link in self._links.values() if link.connection is connection), None)

    def _on_reservation(self, connection: PeerConnection, message: ReservationMessage) -> None:
        link = self._find_link(connection)
        relay_id = connection.peer
        if link is None or relay_id is None:
            return
        if message.status != ReservationStatus.ACCEPTED:
            log.debug("%r declined to relay: %s", connection, message.status)
            self._refusals[relay_id] = ReservationStatus(message.status)
            self._drop_relay(relay_id)
        elif not link.is_reserved:
            log.info("Reachable through the circuit relay of %s", relay_id.hex()[:8])
            link.is_reserved = True
            link.reserved_at_ms = self._context.env.monotonic_ms()
            self._refusals.pop(relay_id, None)
            connection.mark_reservation(is_held=True)
            self._watcher.wake()

    # Circuits

    def _on_caller(self, connection: PeerConnection, message: CallerMessage) -> None:
        link = self._find_link(connection)
        relay_id = connection.peer
        if link is None or relay_id is None or not link.is_reserved:
            return
        # The relay enforces the limit. This only stops a malicious one, and allows for circuits that are closing.
        if len(link.circuits) < 2 * MAX_CIRCUITS_PER_RESERVATION:
            task = asyncio.create_task(self._serve_circuit(relay_id, link, message.token), name="relayed connection")
            for tasks in (link.circuits, self._circuits):
                tasks.add(task)
                task.add_done_callback(tasks.discard)

    async def _serve_circuit(self, relay_id: bytes, link: RelayLink, token: bytes) -> None:
        """Pick up a caller and serve it like any inbound connection."""
        policy = self._host.peer_client.get_policy(link.source)
        try:
            policy.check_url(link.url)
            async with open_client(policy) as client:
                async with asyncio.timeout(CIRCUIT_TOKEN_TTL_MS / 1000):
                    url = build_accept_url(link.url, self._context.member_id, token)
                    websocket = await connect_websocket(client, url)
                link.pickup_failures = 0
                await self._host.channel_listener.serve(websocket, ConnectionOrigin(relay_id=relay_id))
        except Exception as error:  # the relay's response is untrusted, and its parsers may raise anything
            log.info("Cannot pick up a caller at the circuit relay %s: %s", link.url, type(error).__name__)
            link.pickup_failures += 1
            if link.pickup_failures >= MAX_PICKUP_FAILURES and self._links.get(relay_id) is link:
                self._drop_relay(relay_id)


def _load_relay_addresses(tx: Transaction, relay_id: bytes, dialed_url: str | None) -> list[PeerAddressRow]:
    """Return the addresses that a relay advertises, and then the one at which we have dialed it, if any."""
    stored = {address.url: address for address in tx.peers.list_addresses()}
    contact = get_contact(tx, relay_id)
    advertised = [] if contact is None else list_endpoints(contact)
    addresses = [
        stored[url]
        if url in stored and stored[url].is_from_invitation
        else PeerAddressRow(url, relay_id, AddressSource.MEMBER, 0)
        for url in advertised
    ]
    if dialed_url is not None and dialed_url in stored:
        addresses.append(stored[dialed_url])
    return addresses


def _load_reachable_members(tx: Transaction) -> list[bytes]:
    """Return the members whose contact statements name a URL and do not depend on relays themselves."""
    contacts = tx.gossip_items.list_statements(statements.CONTACT.encode())
    return [
        contact.member_id
        for contact in contacts
        if contact.fields["endpoints"] and not contact.fields.get("circuit_relays")
    ]
