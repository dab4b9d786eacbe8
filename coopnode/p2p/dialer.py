"""Outbound connections: which members to dial, at which address, and with what backoff.

Addresses come from the invitation, contact statements (members' signed contact details), mDNS and inbound connections.
None is trusted: the address policy limits what may be dialed, and the handshake proves who answered. A member's contact
statement causes at most one attempt at a time and four failed attempts per minute.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter, deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

import aiohttp

from coopnode.core.context import NodeContext
from coopnode.p2p.address_policy import (
    AddressNotAllowedError,
    AddressPolicy,
    AddressSource,
    HostLookup,
    get_address_policy,
    open_client,
    parse_address_source,
    resolve_host,
)
from coopnode.p2p.gossip_service import GossipService
from coopnode.p2p.secure_socket import dial_channel
from coopnode.protocol.governance import statements
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.overlay import select_peers_to_dial
from coopnode.storage import Transaction
from coopnode.storage.tables.peers import PeerAddressRow

log = logging.getLogger(__name__)

INITIAL_BACKOFF_MS = 500
MAX_BACKOFF_MS = 60_000
POLL_INTERVAL_S = 1.0
DIAL_TIMEOUT_S = 5.0
BLOCKED_TTL_MS = 3_600_000
"""How long an address rejected by the policy is skipped."""
MAX_BLOCKED_ADDRESSES = 10_000
MAX_FAILURES = 4
FAILURE_WINDOW_MS = 60_000
"""Window in which one member's published addresses may cause at most MAX_FAILURES failed attempts."""


@dataclass(slots=True)
class DialBackoff:
    """Exponential backoff state of one address."""

    next_ms: int = 0
    wait_ms: int = INITIAL_BACKOFF_MS


@dataclass(frozen=True, slots=True)
class DialAttempt:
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
        self._blocked: dict[tuple[str, AddressSource], int] = {}
        self._failures: dict[bytes, deque[int]] = {}
        self._wake = asyncio.Event()
        self._has_stopped = False
        self.own_urls: set[str] = {own_url}
        self.get_banned_peers: Callable[[], Iterable[bytes]] = tuple
        """Returns the members that must not be dialed for now."""
        self.rejections: Counter[str] = Counter()
        """Counts of addresses rejected by the policy, by reason. The consumer clears it."""

    def wake(self) -> None:
        """Run the dial loop now, because an address or member was added."""
        self._wake.set()

    async def run(self) -> None:
        """Dial whenever a desired connection is missing. Never returns."""
        while True:
            if self._context.is_member and not self._has_stopped:
                self.dial_missing_peers()
            self._wake.clear()
            try:
                async with asyncio.timeout(POLL_INTERVAL_S):
                    await self._wake.wait()
            except TimeoutError:
                continue

    async def stop(self) -> None:
        """Cancel all connection attempts and start no new ones."""
        self._has_stopped = True
        tasks = [attempt.task for attempt in self._dialing.values()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def dial_missing_peers(self) -> None:
        """Start the dial attempts that are due."""
        addresses = self._context.database.read(load_peer_addresses)
        now_ms = self._context.env.monotonic_ms()
        self._prune_expired(addresses, now_ms)
        membership = self._context.require_membership()
        banned = set(self.get_banned_peers())
        target_peers = set(
            select_peers_to_dial(
                self._context.member_id,
                membership.roster.current,
                self._gossip.get_neighbors(),
                self._context.env.shuffle,
                {entry.member_id for entry in addresses if entry.member_id is not None}.difference(banned),
            )
        )
        target_peers.difference_update(banned)
        open_urls = {connection.url for connection in self._gossip.connections if connection.is_open}
        busy_urls = {connection.url for connection in self._gossip.connections} | set(self._dialing) | self.own_urls
        active_claims = {_get_claim(entry.address) for url, entry in self._dialing.items() if url not in open_urls}
        invitation_urls = [
            entry.url for entry in addresses if parse_address_source(entry.source) is AddressSource.OPERATOR
        ]
        policies = {source: get_address_policy(source, self._own_url, invitation_urls) for source in AddressSource}
        for address in sorted(addresses, key=self._get_dial_priority):
            member_id, source = address.member_id, parse_address_source(address.source)
            if address.url in busy_urls or member_id == self._context.member_id:
                continue
            if member_id is not None and (member_id not in target_peers or _get_claim(address) in active_claims):
                continue
            if (address.url, source) in self._blocked or self._has_too_many_failures(address):
                continue
            backoff = self._backoffs.setdefault(address.url, DialBackoff())
            if now_ms < backoff.next_ms:
                continue
            try:
                policies[source].check_url(address.url)
            except AddressNotAllowedError as error:
                self._block_address(address, error)
                continue
            # An address that answered with another identity is retried too, with growing backoff.
            backoff.next_ms = now_ms + backoff.wait_ms
            backoff.wait_ms = min(2 * backoff.wait_ms, MAX_BACKOFF_MS)
            self._start_attempt(address, policies[source])
            busy_urls.add(address.url)
            if member_id is not None:
                target_peers.discard(member_id)

    def visit(self, member_id: bytes) -> bool:
        """Connect to a member just long enough to exchange missed gossip; return whether dialing started."""
        if self._has_stopped or member_id in set(self.get_banned_peers()):
            return False
        now_ms = self._context.env.monotonic_ms()
        busy_urls = {connection.url for connection in self._gossip.connections} | set(self._dialing) | self.own_urls
        addresses = self._context.database.read(load_peer_addresses)
        invitation_urls = [
            entry.url for entry in addresses if parse_address_source(entry.source) is AddressSource.OPERATOR
        ]
        for address in sorted(
            (entry for entry in addresses if entry.member_id == member_id), key=self._get_dial_priority
        ):
            source = parse_address_source(address.source)
            backoff = self._backoffs.get(address.url)
            if (
                address.url in busy_urls
                or (address.url, source) in self._blocked
                or self._has_too_many_failures(address)
            ):
                continue
            if backoff is not None and now_ms < backoff.next_ms:
                continue
            policy = get_address_policy(source, self._own_url, invitation_urls)
            try:
                policy.check_url(address.url)
            except AddressNotAllowedError as error:
                self._block_address(address, error)
                continue
            self._start_attempt(address, policy, visit=True)
            return True
        return False

    def _get_dial_priority(self, address: PeerAddressRow) -> tuple[int, int]:
        """Return an address's sort key for dialing: fewest attempts first, then the least recently tried."""
        backoff = self._backoffs.get(address.url) or DialBackoff()
        return backoff.wait_ms, backoff.next_ms

    def _start_attempt(self, address: PeerAddressRow, policy: AddressPolicy, *, visit: bool = False) -> None:
        task = asyncio.create_task(self._dial(address, policy, visit=visit), name=f"dial {address.url}")
        self._dialing[address.url] = DialAttempt(address, task)
        task.add_done_callback(lambda _: self._dialing.pop(address.url, None))

    async def _dial(self, address: PeerAddressRow, policy: AddressPolicy, *, visit: bool) -> None:
        url, coop_id = address.url, self._context.require_membership().coop_id
        # Use a separate client, so that connections and DNS results are never shared between policies.
        async with open_client(policy, self._lookup) as client:
            try:
                async with asyncio.timeout(DIAL_TIMEOUT_S):
                    socket = await dial_channel(client, url, coop_id, ChannelService.GOSSIP, self._context.env)
            except AddressNotAllowedError as policy_error:
                self._block_address(address, policy_error)
                self._record_failure(address)
                return
            except (aiohttp.ClientError, OSError, TimeoutError, ValueError) as error:
                log.debug("Cannot connect to %s: %s", url, error)
                self._record_failure(address)
                return
            started_ms = self._context.env.monotonic_ms()
            connection = await self._gossip.run_connection(socket, url=url, visit=visit)
        if connection.peer is None or connection.peer != (address.member_id or connection.peer):
            self._record_failure(address)
        elif self._context.env.monotonic_ms() - started_ms > MAX_BACKOFF_MS:
            self._backoffs.pop(url, None)  # the connection was stable: reset the backoff

    # Failure tracking

    def _block_address(self, address: PeerAddressRow, error: AddressNotAllowedError) -> None:
        log.debug("Not dialing %s (source: %s): %s", address.url, address.source, error)
        self.rejections[f"{address.source}: {error}"] += 1
        self._blocked[address.url, parse_address_source(address.source)] = (
            self._context.env.monotonic_ms() + BLOCKED_TTL_MS
        )
        while len(self._blocked) > MAX_BLOCKED_ADDRESSES:
            self._blocked.pop(next(iter(self._blocked)))

    def _record_failure(self, address: PeerAddressRow) -> None:
        if address.member_id is not None and parse_address_source(address.source) is AddressSource.MEMBER:
            failures = self._failures.setdefault(address.member_id, deque(maxlen=MAX_FAILURES))
            failures.append(self._context.env.monotonic_ms())

    def _has_too_many_failures(self, address: PeerAddressRow) -> bool:
        if address.member_id is None or parse_address_source(address.source) is not AddressSource.MEMBER:
            return False
        return len(self._failures.get(address.member_id, ())) >= MAX_FAILURES

    def _prune_expired(self, addresses: Sequence[PeerAddressRow], now_ms: int) -> None:
        """Drop expired per-address dial state, so that frequently changing addresses cannot exhaust memory."""
        urls = {entry.url for entry in addresses}
        for url in [url for url, entry in self._backoffs.items() if url not in urls and entry.next_ms <= now_ms]:
            del self._backoffs[url]
        for key in [key for key, until_ms in self._blocked.items() if until_ms <= now_ms]:
            del self._blocked[key]
        for member_id, failures in list(self._failures.items()):
            while failures and failures[0] + FAILURE_WINDOW_MS <= now_ms:
                failures.popleft()
            if not failures:
                del self._failures[member_id]


def _get_claim(address: PeerAddressRow) -> tuple[AddressSource, bytes | None]:
    """Return an address's source and the member it supposedly belongs to. Only one dial at a time runs per pair."""
    return parse_address_source(address.source), address.member_id


def load_peer_addresses(tx: Transaction) -> list[PeerAddressRow]:
    """Return all peer addresses from the address table and from members' published contact details.

    If several members claim one URL, each claim is kept, so that nobody can displace another's address.
    """
    stored = {address.url: address for address in tx.peers.list_addresses()}
    addresses = list(stored.values())
    for item in tx.gossip_items.list_by_topic(statements.CONTACT.encode()):
        contact = statements.decode_statement(item.data)
        for url in contact.fields["endpoints"]:
            stored_address = stored.get(url)
            if stored_address is None:
                addresses.append(PeerAddressRow(url, contact.member_id, "contact", 0))
            elif stored_address.member_id != contact.member_id:
                addresses.append(
                    PeerAddressRow(url, contact.member_id, stored_address.source, stored_address.last_seen_ms)
                )
    return sorted(addresses, key=lambda entry: (-entry.last_seen_ms, entry.url))


def load_contact_names(tx: Transaction) -> dict[bytes, str]:
    """Return the display names from members' published contact details, including those of former members."""
    topic = statements.CONTACT.encode()
    archived = sorted(
        map(statements.decode_statement, tx.poll_archive.list_statements(topic, statements.CONTACT)),
        key=lambda statement: statement.order,
    )
    contacts = (*archived, *(statements.decode_statement(item.data) for item in tx.gossip_items.list_by_topic(topic)))
    return {contact.member_id: contact.fields["name"] for contact in contacts}
