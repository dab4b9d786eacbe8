"""Outbound connections: which members to dial, at which address, and with what backoff.

Addresses come from the invitation, contact statements (members' signed contact details), mDNS and inbound connections.
None is trusted: the address policy limits what may be dialed, and the handshake proves who answered. A member's contact
statement causes at most one attempt at a time and four failed attempts per minute. Anyone on the LAN can forge mDNS
announcements, so those addresses are tried last.

Direct addresses come first. A circuit is dialed only to make up the minimum number of connections, and only through a
relay that is connected at that URL, so circuits need no failure limit beyond their backoff.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import closing

import aiohttp
from msgspec import Struct
from msgspec.structs import replace

from coopnode.node.p2p.address_policy import (
    AddressNotAllowedError,
    AddressPolicy,
    AddressSource,
    HostLookup,
    get_address_policy,
    open_client,
    parse_address_source,
    resolve_host,
)
from coopnode.node.p2p.channel_offers import is_restore_possible, offer_channels
from coopnode.node.p2p.circuits.addresses import list_circuit_addresses, list_endpoints
from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.p2p.mdns_guard import MdnsConnectionGuard
from coopnode.node.p2p.secure_socket import ChannelListener, dial_channel
from coopnode.node.state.context import NodeContext
from coopnode.node.state.supervision import cancel_tasks
from coopnode.node.state.wakeups import NodeChange, get_timeout_s
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.governance import statements
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.circuits import get_direct_url, is_circuit_url
from coopnode.protocol.p2p.overlay import count_missing_connections, is_full_mesh, select_peers_to_dial

log = logging.getLogger(__name__)

INITIAL_BACKOFF_MS = 500
MAX_BACKOFF_MS = 60_000
POLL_INTERVAL_S = 1.0
DIAL_TIMEOUT_S = 5.0
BLOCKED_TTL_MS = 3_600_000
"""How long a URL is skipped that the policy rejects without resolving it."""
MAX_BLOCKED_ADDRESSES = 10_000
LAST_SEEN_INTERVAL_MS = 3_600_000
"""How often the same handshake is saved again. A node that is declined by a full one repeats it every minute."""
MAX_FAILURES = 4
FAILURE_WINDOW_MS = 60_000
"""Window in which one member's addresses from one source may cause at most MAX_FAILURES failed attempts."""
MAX_ISOLATED_BACKOFF_MS = FAILURE_WINDOW_MS // MAX_FAILURES
"""The longest backoff of a node without any connection: the fastest steady rate that the failure limit allows."""


class DialBackoff(Struct):
    """Exponential backoff state of one address."""

    next_ms: int = 0
    wait_ms: int = INITIAL_BACKOFF_MS
    last_attempt_ms: int = 0

    def is_due(self, now_ms: int, max_wait_ms: int) -> bool:
        """Return whether the backoff has ended, or has lasted *max_wait_ms*."""
        return now_ms >= min(self.next_ms, self.last_attempt_ms + max_wait_ms)

    def postpone(self, now_ms: int) -> None:
        """Schedule the next attempt and double the wait for the one after."""
        self.next_ms = now_ms + self.wait_ms
        self.last_attempt_ms = now_ms
        self.wait_ms = min(2 * self.wait_ms, MAX_BACKOFF_MS)


class DialAttempt(Struct, frozen=True):
    """A dial in progress, or the connection that resulted from it."""

    address: PeerAddressRow
    task: asyncio.Task[None]


class PeerDialer:
    """Maintains this node's outbound connections. *own_url* is the advertised URL."""

    def __init__(
        self, context: NodeContext, gossip: GossipService, own_url: str, lookup: HostLookup = resolve_host
    ) -> None:
        self._context = context
        self._gossip = gossip
        self._own_url = own_url
        self._lookup = lookup
        self._backoffs: dict[str, DialBackoff] = {}
        self._dialing: dict[str, DialAttempt] = {}
        self._offers: dict[str, asyncio.Task[None]] = {}
        self._blocked: dict[tuple[str, AddressSource], int] = {}
        self._failures: dict[tuple[AddressSource, bytes | None], deque[int]] = {}
        self._pinned_peers: frozenset[bytes] = frozenset()
        self._watcher = context.wakeups.watch(NodeChange.ANY)
        self._lacks_random_peer = False
        self._has_stopped = False
        self.own_urls: set[str] = {own_url}
        self.channel_listener: ChannelListener | None = None
        """Serves a machine that waits for a backup at a member's address."""
        self.get_banned_peers: Callable[[], Iterable[bytes]] = tuple
        """Returns the members that must not be dialed for now."""
        self.rejections: Counter[str] = Counter()
        """Counts of addresses rejected by the policy, by reason. The consumer clears it."""

    def wake(self) -> None:
        """Run the dial loop now, because an address or member was added."""
        self._watcher.wake()

    def pin_peers(self, member_ids: Iterable[bytes]) -> None:
        """Keep direct connections to these members in addition to the overlay's. Replaces the previous set."""
        previous = self._pinned_peers
        self._pinned_peers = frozenset(member_ids)
        if self._pinned_peers - previous:
            self.wake()

    def end_backoff(self) -> None:
        """Dial again at once, because this node has a new key or a new address to try."""
        self._backoffs.clear()
        self._failures.clear()
        self._blocked.clear()
        self.wake()

    async def run(self) -> None:
        """Dial whenever a desired connection is missing. Never returns."""
        while True:
            now_ms = self._context.env.monotonic_ms()
            if self._context.is_member and not self._has_stopped:
                self.dial_missing_peers()
            await self._watcher.wait(self._get_timeout_s(now_ms), min_interval_s=POLL_INTERVAL_S)

    def _get_timeout_s(self, now_ms: int) -> float | None:
        """Return when another round could dial something although nothing has changed."""
        open_urls = {connection.url for connection in self._gossip.connections if connection.is_open}
        is_dialing = not open_urls.issuperset(self._dialing)  # a slow attempt must not hold up other addresses
        if is_dialing or self._lacks_random_peer or self._gossip.has_suspect_peer or any(self.get_banned_peers()):
            return POLL_INTERVAL_S
        deadlines_ms = list(self._blocked.values())
        deadlines_ms += (failures[0] + FAILURE_WINDOW_MS for failures in self._failures.values())
        for backoff in self._backoffs.values():
            deadlines_ms += (backoff.next_ms, backoff.last_attempt_ms + MAX_ISOLATED_BACKOFF_MS)
        timeout_s = get_timeout_s(deadlines_ms, now_ms)
        return None if timeout_s is None else max(timeout_s, POLL_INTERVAL_S)

    async def stop(self) -> None:
        """Cancel all connection attempts and start no new ones."""
        self._has_stopped = True
        await cancel_tasks(*(attempt.task for attempt in self._dialing.values()), *self._offers.values())

    def dial_missing_peers(self) -> None:
        """Start the dial attempts that are due."""
        addresses = self._context.database.read(load_peer_addresses)
        now_ms = self._context.env.monotonic_ms()
        self._prune_expired(addresses, now_ms)
        self._dial_direct([address for address in addresses if not is_circuit_url(address.url)], now_ms)
        self._dial_circuits(addresses, now_ms)

    def _dial_direct(self, addresses: Sequence[PeerAddressRow], now_ms: int) -> None:
        own_id = self._context.member_id
        members = self._context.require_state().current
        banned = set(self.get_banned_peers())
        # A circuit does not count here, so that it is replaced as soon as a direct connection is possible.
        relayed = {connection.peer for connection in self._gossip.connections if connection.is_circuit}
        neighbors = {peer: entry for peer, entry in self._gossip.get_neighbors().items() if peer not in relayed}
        dialable = {entry.member_id for entry in addresses if entry.member_id is not None} - banned
        failed = {member_id for _, member_id in self._failures}
        shuffle = self._context.env.shuffle
        target_peers = set(
            select_peers_to_dial(own_id, members, neighbors, shuffle, dialable, failed_count=len(failed))
        )
        self._lacks_random_peer = bool(target_peers) and not is_full_mesh(len(members))
        target_peers.update(self._pinned_peers.difference(neighbors))
        target_peers.difference_update(banned)
        open_urls = {connection.url for connection in self._gossip.connections if connection.is_open}
        busy_urls = {connection.url for connection in self._gossip.connections} | set(self._dialing) | self.own_urls
        active_claims = {_get_claim(entry.address) for url, entry in self._dialing.items() if url not in open_urls}
        policies = self._get_policies(addresses)
        max_wait_ms = MAX_BACKOFF_MS if neighbors or relayed else MAX_ISOLATED_BACKOFF_MS
        for address in sorted(addresses, key=self._get_dial_priority):
            member_id = address.member_id
            source = parse_address_source(address.source)
            if address.url in busy_urls or member_id == own_id or self._is_skipped(address):
                continue
            if member_id is not None and (member_id not in target_peers or _get_claim(address) in active_claims):
                continue
            backoff = self._backoffs.setdefault(address.url, DialBackoff())
            if not backoff.is_due(now_ms, max_wait_ms) or not self._check_address(address, policies[source]):
                continue
            # An address that answered with another identity is retried too, with growing backoff.
            backoff.postpone(now_ms)
            self._start_attempt(address, policies[source])
            busy_urls.add(address.url)
            if member_id is not None:
                target_peers.discard(member_id)

    def _dial_circuits(self, addresses: Sequence[PeerAddressRow], now_ms: int) -> None:
        """Dial random members through their circuit relays until the node has enough connections."""
        relay_urls = {
            connection.url.rstrip("/")
            for connection in self._gossip.connections
            if connection.url is not None and connection.is_open and not connection.session.is_unresponsive
        }
        neighbors = self._gossip.get_neighbors()
        open_urls = {connection.url for connection in self._gossip.connections if connection.is_open}
        pending = {
            attempt.address.member_id: url
            for url, attempt in self._dialing.items()
            if attempt.address.member_id not in neighbors
            and url not in open_urls  # an invitation's address names no member, even once it is connected
            and (is_circuit_url(url) or not attempt.address.is_hint)  # anyone can forge hints
        }
        # Direct addresses get one attempt before the circuits; their later retries hold nothing up.
        awaited = {
            member_id
            for member_id, url in pending.items()
            if is_circuit_url(url) or self._backoffs.get(url, DialBackoff()).wait_ms <= 2 * INITIAL_BACKOFF_MS
        }
        count = count_missing_connections(neighbors.values()) - len(awaited)
        candidates = set(self._context.require_state().current).difference(
            {self._context.member_id}, neighbors, awaited, self.get_banned_peers()
        )
        due: dict[bytes, PeerAddressRow] = {}
        for address in sorted(addresses, key=self._get_dial_priority):
            if (
                address.member_id in candidates
                and is_circuit_url(address.url)
                and get_direct_url(address.url) in relay_urls
                and address.url not in self._dialing
                and now_ms >= self._backoffs.get(address.url, DialBackoff()).next_ms
            ):
                due.setdefault(address.member_id, address)
        for member_id in self._context.env.shuffle(sorted(due))[: max(0, count)]:
            address = due[member_id]
            self._backoffs.setdefault(address.url, DialBackoff()).postpone(now_ms)
            self._start_attempt(address, self._get_policies(addresses)[parse_address_source(address.source)])

    def visit(self, member_id: bytes) -> bool:
        """Connect to a member just long enough to exchange missed gossip; return whether dialing started."""
        if self._has_stopped or member_id in set(self.get_banned_peers()):
            return False
        now_ms = self._context.env.monotonic_ms()
        busy_urls = {connection.url for connection in self._gossip.connections} | set(self._dialing) | self.own_urls
        addresses = self._context.database.read(load_peer_addresses)
        direct = (entry for entry in addresses if entry.member_id == member_id and not is_circuit_url(entry.url))
        for address in sorted(direct, key=self._get_dial_priority):
            backoff = self._backoffs.get(address.url)
            if address.url in busy_urls or self._is_skipped(address) or (backoff and now_ms < backoff.next_ms):
                continue
            policy = self._get_policies(addresses)[parse_address_source(address.source)]
            if self._check_address(address, policy):
                self._start_attempt(address, policy, visit=True)
                return True
        return False

    def _get_policies(self, addresses: Sequence[PeerAddressRow]) -> dict[AddressSource, AddressPolicy]:
        invitation_urls = [entry.url for entry in addresses if entry.is_from_invitation]
        return {source: get_address_policy(source, self._own_url, invitation_urls) for source in AddressSource}

    def _get_dial_priority(self, address: PeerAddressRow) -> tuple[int, int, int]:
        """Return an address's sort key for dialing: by trust, then fewest attempts, then the least recently tried."""
        backoff = self._backoffs.get(address.url) or DialBackoff()
        return _rank_by_trust(address), backoff.wait_ms, backoff.next_ms

    def _start_attempt(self, address: PeerAddressRow, policy: AddressPolicy, *, visit: bool = False) -> None:
        task = asyncio.create_task(self._dial(address, policy, visit=visit), name=f"dial {address.url}")
        self._dialing[address.url] = DialAttempt(address, task)
        task.add_done_callback(lambda _: self._dialing.pop(address.url, None))
        task.add_done_callback(lambda _: self._watcher.notify())

    async def _dial(self, address: PeerAddressRow, policy: AddressPolicy, *, visit: bool) -> None:
        url = address.url
        coop_id = self._context.require_coop().coop_id
        is_from_mdns = parse_address_source(address.source) is AddressSource.MDNS
        # Use a separate client, so that connections and DNS results are never shared between policies.
        async with open_client(policy, self._lookup) as client:
            try:
                async with asyncio.timeout(DIAL_TIMEOUT_S):
                    socket = await dial_channel(client, url, coop_id, ChannelService.GOSSIP, self._context.env)
            except AddressNotAllowedError as policy_error:
                # Not blocked: a stale DNS record or a stranger's redirect may be gone in a minute.
                self._count_rejection(address, policy_error)
                self._record_failure(address)
                return
            except (aiohttp.ClientError, OSError, TimeoutError, ValueError) as error:
                log.debug("Cannot connect to %s: %s", url, error)
                if is_restore_possible(error) and not is_circuit_url(url):
                    self._start_offers(address, policy)
                if not is_from_mdns:  # a node announces all its interfaces, and most may be unreachable
                    self._record_failure(address)
                return
            started_ms = self._context.env.monotonic_ms()
            with closing(MdnsConnectionGuard(self._gossip)) as guard:
                connection = await self._gossip.run_connection(
                    socket, url=url, visit=visit, on_authenticated=guard.start if is_from_mdns else None
                )
        if connection.peer is None or connection.peer != (address.member_id or connection.peer):
            self._record_failure(address)
        elif self._context.env.monotonic_ms() - started_ms > MAX_BACKOFF_MS:
            self._backoffs.pop(url, None)  # the connection was stable: reset the backoff
        elif is_from_mdns:  # a series of stalled connections must leave the member time to dial us
            self._record_failure(address)

    def _start_offers(self, address: PeerAddressRow, policy: AddressPolicy) -> None:
        """Offer channels in a task of its own, so that the node at the address cannot hold up other attempts."""

        async def offer(listener: ChannelListener) -> None:
            async with open_client(policy, self._lookup) as client:
                if await offer_channels(self._context, listener, client, address):
                    self._backoffs.pop(address.url, None)  # the restored node is about to start
                    self._watcher.notify()

        if self.channel_listener is not None and address.url not in self._offers and not self._has_stopped:
            task = asyncio.create_task(offer(self.channel_listener), name=f"offer {address.url}")
            self._offers[address.url] = task
            task.add_done_callback(lambda _: self._offers.pop(address.url))

    # Failure tracking

    def _check_address(self, address: PeerAddressRow, policy: AddressPolicy) -> bool:
        """Return whether the policy allows an address, and block it if not."""
        try:
            policy.check_url(address.url)
        except AddressNotAllowedError as error:
            self._block_address(address, error)
            return False
        return True

    def _count_rejection(self, address: PeerAddressRow, error: AddressNotAllowedError) -> None:
        log.debug("Not dialing %s (source: %s): %s", address.url, address.source, error)
        self.rejections[f"{address.source}: {error}"] += 1

    def _block_address(self, address: PeerAddressRow, error: AddressNotAllowedError) -> None:
        self._count_rejection(address, error)
        self._blocked[address.url, parse_address_source(address.source)] = (
            self._context.env.monotonic_ms() + BLOCKED_TTL_MS
        )
        while len(self._blocked) > MAX_BLOCKED_ADDRESSES:
            self._blocked.pop(next(iter(self._blocked)))

    def _record_failure(self, address: PeerAddressRow) -> None:
        if is_circuit_url(address.url):
            return
        if address.member_id is not None and parse_address_source(address.source) is not AddressSource.OPERATOR:
            failures = self._failures.setdefault(_get_claim(address), deque(maxlen=MAX_FAILURES))
            failures.append(self._context.env.monotonic_ms())

    def _is_skipped(self, address: PeerAddressRow) -> bool:
        is_blocked = (address.url, parse_address_source(address.source)) in self._blocked
        return is_blocked or len(self._failures.get(_get_claim(address), ())) >= MAX_FAILURES

    def _prune_expired(self, addresses: Sequence[PeerAddressRow], now_ms: int) -> None:
        """Drop expired per-address dial state, so that frequently changing addresses cannot exhaust memory."""
        urls = {entry.url for entry in addresses}
        for url in [url for url, entry in self._backoffs.items() if url not in urls and entry.next_ms <= now_ms]:
            del self._backoffs[url]
        for key in [key for key, until_ms in self._blocked.items() if until_ms <= now_ms]:
            del self._blocked[key]
        for claim, failures in list(self._failures.items()):
            while failures and failures[0] + FAILURE_WINDOW_MS <= now_ms:
                failures.popleft()
            if not failures:
                del self._failures[claim]


def _get_claim(address: PeerAddressRow) -> tuple[AddressSource, bytes | None]:
    """Return an address's source and the member it supposedly belongs to. Only one dial at a time runs per pair."""
    return parse_address_source(address.source), address.member_id


def _rank_by_trust(address: PeerAddressRow) -> int:
    """Return a sort key that puts mDNS addresses last, and among them the unverified ones."""
    return (parse_address_source(address.source) is AddressSource.MDNS) + address.is_hint


def record_dial_results(
    tx: Transaction, verified: list[tuple[str, bytes]], rejections: Counter[str], now_ms: int
) -> None:
    """Save which members answered at which URLs, and why other addresses were rejected."""
    # An mDNS address that was evicted in the meantime must not come back with a more trusted source.
    known_urls = {address.url for address in load_peer_addresses(tx)}
    for url, member_id in verified:
        if url in known_urls and not _is_recently_saved(tx, url, member_id, now_ms):
            tx.peers.record_handshake(url, member_id, now_ms)
    for reason in rejections.elements():
        tx.meta.record_rejection("address", reason, now_ms)


def _is_recently_saved(tx: Transaction, url: str, member_id: bytes, now_ms: int) -> bool:
    """Return whether *url* is already the member's latest address, with a time that is recent enough."""
    return any(
        latest.url == url and latest.last_seen_ms > 0 and 0 <= now_ms - latest.last_seen_ms < LAST_SEEN_INTERVAL_MS
        for latest in tx.peers.list_member_addresses(member_id)[:1]
    )


def load_peer_addresses(tx: Transaction) -> list[PeerAddressRow]:
    """Return all peer addresses from the address table and from members' published contact details, circuits last.

    If one URL is claimed by several members, or also by mDNS, each claim is kept, so that nobody can displace another's
    address.
    """
    stored = {address.url: address for address in tx.peers.list_addresses()}
    addresses = list(stored.values())
    contacts = tx.gossip_items.list_statements(statements.CONTACT.encode())
    for contact in contacts:
        for url in list_endpoints(contact):
            stored_address = stored.get(url)
            if stored_address is None or parse_address_source(stored_address.source) is AddressSource.MDNS:
                addresses.append(PeerAddressRow(url, contact.member_id, "contact", 0))
            elif stored_address.member_id != contact.member_id:
                addresses.append(replace(stored_address, member_id=contact.member_id))
    addresses.sort(key=lambda entry: (-entry.last_seen_ms, _rank_by_trust(entry), entry.url))
    by_member: defaultdict[bytes | None, list[PeerAddressRow]] = defaultdict(list)
    for address in addresses:
        by_member[address.member_id].append(address)
    for contact in contacts:
        addresses += list_circuit_addresses(contact, by_member.__getitem__)
    return addresses
