"""Decides which URLs this node advertises, and whether other members can connect to it.

The configured URL (`public_url` or the listen address) is always advertised. Discovered URLs (a port mapping, or a
public address of this machine) are advertised only while dial-backs confirm them. A private URL is checked only while
all members are on the local network, where a firewall may still block it. A loopback URL is never checked.
"""

from __future__ import annotations

import asyncio
import logging
import socket
from collections.abc import Awaitable, Callable, Sequence
from ipaddress import IPv4Address
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.node.p2p.address_policy import (
    AddressKind,
    AddressSource,
    classify_ip,
    classify_url,
    filter_advertised_urls,
    get_address_policy,
    parse_ip,
)
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.p2p.host import PeerHost
from coopnode.node.p2p.messaging.addresses_and_relays import get_contact
from coopnode.node.p2p.reachability.router import POLL_INTERVAL_S, get_source_address
from coopnode.node.p2p.reachability.status import ReachabilityStatus
from coopnode.node.state.supervision import contain_errors, idle
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import StorageUnavailableError
from coopnode.protocol.p2p.dial_back import DialBackOutcome, DialBackVerdict, tally_outcomes

if TYPE_CHECKING:
    from coopnode.node.p2p.reachability.port_mapper import PortMapper


log = logging.getLogger(__name__)
TICK_INTERVAL_S = 1.0
FIRST_RETRY_MS = 5_000
RECHECK_INTERVAL_MS = 300_000
"""The time between checks of a working URL, and the longest back-off for one that does not work."""


class UrlCheck(Struct):
    """What dial-backs have shown about one public URL, and when to check it again."""

    is_trusted: bool = False
    """Whether the URL counts as working until members say otherwise: it is configured, or worked in the last run."""
    verdict: DialBackVerdict = DialBackVerdict(None, has_quorum=False)  # frozen
    is_other_address: bool = False
    """Whether members see this node at another address than the URL's."""
    asked: frozenset[bytes] = frozenset()
    due_ms: int = 0
    retry_ms: int = FIRST_RETRY_MS

    @property
    def is_usable(self) -> bool:
        """Whether the URL is believed to work."""
        return self.is_trusted if self.verdict.is_reachable is None else self.verdict.is_reachable

    def is_due(self, members: frozenset[bytes], now_ms: int) -> bool:
        """Return whether to ask *members* now. Without a quorum, every member that connects is asked at once."""
        return bool(members) and (now_ms >= self.due_ms or not (self.verdict.has_quorum or members <= self.asked))

    def record(self, outcomes: Sequence[DialBackOutcome], members: frozenset[bytes], now_ms: int) -> None:
        """Record the result of asking *members*. If all have declined, the previous verdict stands."""
        verdict = tally_outcomes(outcomes)
        self.asked = members
        if verdict.is_reachable is not None:
            self.verdict = verdict
            self.is_other_address = DialBackOutcome.FAILED not in outcomes and not verdict.is_reachable
        if verdict.is_reachable:
            self.due_ms = now_ms + RECHECK_INTERVAL_MS
            self.retry_ms = FIRST_RETRY_MS
        else:
            self.due_ms = now_ms + self.retry_ms
            self.retry_ms = min(2 * self.retry_ms, RECHECK_INTERVAL_MS)


class ReachabilityService:
    """Finds and checks this node's URLs. *announce* publishes them in the contact statement."""

    def __init__(
        self, host: PeerHost, gossiper: GossipService, announce: Callable[[Sequence[str]], Awaitable[None]]
    ) -> None:
        self._host = host
        self._context = host.context
        self._gossiper = gossiper
        self._announce = announce
        self._announced_urls: list[str] = []
        self._invitation_urls: Sequence[str] = ()
        self._checks: dict[str, UrlCheck] = {}
        self._local_check = UrlCheck(is_trusted=True)
        """For a configured URL on the local network."""
        self._mapper: PortMapper | None = None
        self._router_address: IPv4Address | None = None
        self._has_searched = asyncio.Event()
        """Set once the first search for addresses has ended."""
        self._has_internet_peers = False

    @property
    def listen_url(self) -> str:
        """The URL of the socket on which this node accepts peers. Its host may be a wildcard."""
        return f"http://0.0.0.0:{self._port}" if self._context.config.is_peer_only else self._host.url

    @property
    def own_url(self) -> str:
        """The URL that tells the address policy what kind of network this node is on."""
        config = self._context.config
        return (not config.hosting_url and config.public_url) or self.listen_url

    @property
    def advertised_urls(self) -> list[str]:
        """The URLs for this node's contact statement; empty if it only dials out."""
        configured = filter_advertised_urls(self._configured_urls, self._invitation_urls)
        return list(dict.fromkeys([*configured, *(url for url, check in self._checks.items() if check.is_usable)]))

    @property
    def is_reachable(self) -> bool | None:
        """Whether other members can connect to this node without a relay; None if that is not known yet."""
        checks = self._checks.values()
        if any(check.verdict.is_reachable for check in checks):
            return True
        if self._is_among_local_peers and self._local_check.is_usable:
            return True
        # A discovered URL that no member is able to check is never advertised, so it is of no use.
        is_pending = any(
            check.verdict.is_reachable is None and (check.is_trusted or not check.asked) for check in checks
        )
        return None if is_pending or self._is_search_pending else False

    @property
    def accepts_connections(self) -> bool:
        """Whether the node advertises a URL that is not known to be unreachable. Otherwise it needs a circuit relay."""
        return bool(self.advertised_urls) and self.is_reachable is not False

    @property
    def status(self) -> ReachabilityStatus:
        """The current state, for display."""
        mapping = None if self._mapper is None else self._mapper.mapping
        return ReachabilityStatus(
            is_reachable=self.is_reachable,
            urls=tuple(self.advertised_urls),
            is_local=self._is_local,
            is_peer_only=self._context.config.is_peer_only,
            mapping_protocol=None if mapping is None else mapping.protocol,
            problem=None if self.is_reachable else self._describe_problem(),
        )

    async def get_invitation_urls(self) -> list[str]:
        """Return the URLs at which a new member should contact this node.

        They include discovered URLs that are not verified yet, because a founder has nobody to ask.
        """
        if self._is_search_pending:
            await self._has_searched.wait()
        unrefuted = [url for url, check in self._checks.items() if check.verdict.is_reachable is not False]
        return list(dict.fromkeys([*unrefuted, *self._configured_urls]))

    async def get_shareable_urls(self) -> list[str]:
        """Return the URLs that the operator can send to other members, best first. None may be verified yet."""
        return filter_advertised_urls(await self.get_invitation_urls(), self._invitation_urls)

    async def start(self) -> None:
        """Load the initial URLs. Call it once the HTTP server is listening, before `announce_urls` and `run`."""
        urls = self._configured_urls
        if self._should_search:
            # Keeping the last run's URLs spares the co-op two contact statements for every restart.
            contact = await self._host.read(get_contact, self._context.member_id)
            urls += [] if contact is None else contact.fields["endpoints"]
        self._checks = {url: UrlCheck(is_trusted=True) for url in urls if classify_url(url) is AddressKind.PUBLIC}

    async def announce_urls(self, invitation_urls: Sequence[str]) -> None:
        """Publish the advertised URLs. *invitation_urls* are those of the invitation that this node joined with."""
        self._invitation_urls = invitation_urls
        self._gossiper.dial_back.policy = get_address_policy(AddressSource.MEMBER, self.own_url, invitation_urls)
        urls = self.advertised_urls
        await self._announce(urls)
        self._announced_urls = urls
        self._context.wakeups.notify(NodeChange.NETWORK)

    async def run(self) -> None:
        """Keep the URLs current until canceled, then remove the port mapping."""
        timeout_s: float | None = TICK_INTERVAL_S
        search = self._context.tasks.start("address search", self._search_addresses)
        watcher = self._context.wakeups.watch(NodeChange.ANY)
        try:
            while True:
                await watcher.wait(timeout_s, min_interval_s=TICK_INTERVAL_S)
                timeout_s = TICK_INTERVAL_S  # in case this round fails
                with contain_errors():
                    await self.check_due_urls()
                    timeout_s = self._get_timeout_s()
        finally:
            search.cancel()
            await asyncio.wait([search])
            if self._mapper is not None:
                await self._mapper.close()

    def _get_timeout_s(self) -> float | None:
        if self.advertised_urls != self._announced_urls:
            return TICK_INTERVAL_S
        checks = self._select_checks().values()
        if not checks or not self._get_direct_connections():
            return None
        due_ms = min(check.due_ms for check in checks)
        return max(TICK_INTERVAL_S, (due_ms - self._context.env.monotonic_ms()) / 1000)

    def set_router_address(self, address: IPv4Address) -> None:
        """Record the router's public address. If it has changed, reconnect and recheck the configured URL."""
        previous = self._router_address
        self._router_address = address
        if previous in (None, address):
            return
        for url in self._checks.keys() & self._configured_urls:
            self._checks[url] = UrlCheck(is_trusted=True)
        self._reconnect()
        self._context.wakeups.notify(NodeChange.NETWORK)

    async def recheck_urls(self) -> None:
        """Ask the connected members now to dial this node's URLs."""
        for check in self._select_checks().values():
            check.due_ms = 0
        await self.check_due_urls()

    async def check_due_urls(self) -> None:
        """Request the dial-backs that are due, and publish the advertised URLs if they have changed."""
        connections = self._get_direct_connections()
        if not self._has_internet_peers and any(map(_is_from_internet, connections.values())):
            self._has_internet_peers = True
            self._context.wakeups.notify(NodeChange.NETWORK)
        members = frozenset(connections)
        env = self._context.env
        for url, check in self._select_checks().items():
            if not check.is_due(members, env.monotonic_ms()):
                continue
            # Members that have dialed this node come first: they can also check a URL that leads through a CDN.
            shuffled = (connections[member_id] for member_id in env.shuffle(sorted(members)))
            outcomes = await self._gossiper.dial_back.check_url(
                url, sorted(shuffled, key=lambda connection: connection.url is not None)
            )
            previous = check.verdict.is_reachable
            if await self._is_behind_proxy(url, outcomes):
                outcomes = [outcome for outcome in outcomes if outcome is not DialBackOutcome.OTHER_ADDRESS]
                if previous is False:  # no member may ever be able to overturn that verdict
                    check.verdict = DialBackVerdict(None, has_quorum=False)
            check.record(outcomes, members, env.monotonic_ms())
            self._context.wakeups.notify(NodeChange.NETWORK)
            if check.verdict.is_reachable is not previous:
                log.info("Other members %s reach this node at %s", "can" if check.is_usable else "cannot", url)
        if self.advertised_urls != self._announced_urls:
            try:
                await self.announce_urls(self._invitation_urls)
            except StorageUnavailableError as error:  # the next call tries again
                log.debug("Cannot publish this node's URLs: %s", error)

    def _select_checks(self) -> dict[str, UrlCheck]:
        """Return the URLs that members can check at present."""
        checks = dict(self._checks)
        if self._is_among_local_peers and classify_url(self.own_url) is not AddressKind.LOOPBACK:
            checks[self.own_url] = self._local_check
        return checks

    async def _is_behind_proxy(self, url: str, outcomes: Sequence[DialBackOutcome]) -> bool:
        """Return whether the configured URL leads here through another address, as with a CDN or a load balancer.

        Members do not dial such an address, so only the node itself can tell it from a wrong one.
        """
        is_in_doubt = url in self._configured_urls and DialBackOutcome.OTHER_ADDRESS in outcomes
        return is_in_doubt and await self._gossiper.dial_back.leads_to_self(url)

    # Discovery

    async def _search_addresses(self) -> None:
        """Keep the discovered URLs current. Returns at once if the settings leave nothing to discover."""
        if self._context.config.uses_port_mapping:
            from coopnode.node.p2p.reachability.port_mapper import create_mapper

            self._mapper = create_mapper(self._context, self._port, None)
        while self._should_search:
            delay_s = POLL_INTERVAL_S
            urls = self._find_public_urls()
            if self._mapper is not None and not has_public_address(socket.AF_INET):
                with contain_errors():
                    delay_s = await self._mapper.refresh()
                if mapping := self._mapper.mapping:
                    urls.insert(0, mapping.url)
                    self.set_router_address(mapping.external_address)
            urls = [url for url in (*self._configured_urls, *urls) if classify_url(url) is AddressKind.PUBLIC]
            if self._is_search_pending or self._checks.keys() != set(urls):
                self._context.wakeups.notify(NodeChange.NETWORK)
            self._checks = {url: self._checks.get(url) or UrlCheck() for url in urls}
            self._has_searched.set()
            await idle(delay_s)

    def _find_public_urls(self) -> list[str]:
        """Return a URL for each of this machine's public addresses on which the node listens."""
        host = urlsplit(self.listen_url).hostname
        is_dual_stack = self._context.config.is_peer_only
        urls = []
        for family, wildcard, template in ((socket.AF_INET, "0.0.0.0", "{}"), (socket.AF_INET6, "::", "[{}]")):  # noqa: S104
            if (is_dual_stack or host == wildcard) and has_public_address(family):
                urls.append(f"http://{template.format(get_source_address(family))}:{self._port}")
        return urls

    def _reconnect(self) -> None:
        """Close all connections. They broke when the router's address changed, but would take long to time out."""
        for connection in list(self._gossiper.connections):
            connection.close(None, "this node's public address has changed")

    # State

    @property
    def _port(self) -> int:
        return urlsplit(self._host.url).port or 80

    @property
    def _configured_urls(self) -> list[str]:
        has_url = not self._context.config.hosting_url and classify_url(self.own_url) is not AddressKind.UNSPECIFIED
        return [self.own_url] if has_url else []

    @property
    def _should_search(self) -> bool:
        config = self._context.config
        return config.uses_port_mapping or not (config.hosting_url or self._configured_urls)

    @property
    def _is_search_pending(self) -> bool:
        return self._should_search and not self._has_searched.is_set()

    @property
    def _is_local(self) -> bool:
        urls = self.advertised_urls
        return bool(urls) and all(classify_url(url) is not AddressKind.PUBLIC for url in urls)

    @property
    def _is_among_local_peers(self) -> bool:
        return self._is_local and not self._has_internet_peers

    def _get_direct_connections(self) -> dict[bytes, PeerConnection]:
        return {
            member_id: connection
            for member_id, connection in self._gossiper.get_connections().items()
            if connection.admitted.is_set() and not connection.is_visit and connection.remote_address is not None
        }

    def _describe_problem(self) -> Message:
        config = self._context.config
        if config.hosting_url:
            return Message("This node is reached through its host, {url}.", url=config.hosting_url)
        if self._is_search_pending:
            return Message("This node is looking for its public address.")
        if self._is_among_local_peers and not self._local_check.is_usable:
            return _describe_blocked_url(self.own_url)
        if self._mapper is not None and self._mapper.problem is not None:
            return self._mapper.problem
        if not self._checks:
            if config.public_url:
                return Message(
                    "The public address is {url}, which only works on the local network.", url=config.public_url
                )
            return Message(
                "This node has no public address. In the settings, let the router open a port, or forward one by hand "
                "and enter the public address and the listen address 0.0.0.0."
            )
        url, check = next(iter(self._checks.items()))
        configured_ip = parse_ip(urlsplit(config.public_url).hostname or "")
        if isinstance(configured_ip, IPv4Address) and self._router_address not in (None, configured_ip):
            return Message(
                "The router's address is now {address}, but the public address is {url}. Run `coopnode https enable "
                "{address}`. If the address changes often, use a name from a dynamic DNS service instead.",
                address=self._router_address,
                url=url,
            )
        if check.verdict.is_reachable is None:
            return Message("No other member has been able to check {url} yet.", url=url)
        if config.public_url:
            return Message(
                "Other members cannot reach this node at {url}. Correct the public address, or check the DNS record, "
                "the firewall, the router's port forwarding and the reverse proxy. Forwarding port {port} by hand also "
                "needs the listen address 0.0.0.0.",
                url=url,
                port=config.port,
            )
        if check.is_other_address:
            return Message(
                "This node's address should be {url}, but its connections come from another one. The router reports "
                "a wrong address, or there is a second router or a VPN. This node needs a relay.",
                url=url,
            )
        return _describe_blocked_url(url)


def _describe_blocked_url(url: str) -> Message:
    return Message("Other members cannot reach this node at {url}. Check the firewall and the router.", url=url)


def has_public_address(family: socket.AddressFamily) -> bool:
    """Return whether this machine reaches the Internet without NAT."""
    address = get_source_address(family)
    return address is not None and classify_ip(address) is AddressKind.PUBLIC


def _is_from_internet(connection: PeerConnection) -> bool:
    address = connection.remote_address
    return address is not None and classify_ip(address) is AddressKind.PUBLIC
