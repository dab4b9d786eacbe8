"""Listens at a lost node's address for the members who keep dialing it. See protocol/spec/transport.md §4.

Each of them offers a connection. The restore reaches it through a circuit URL on a private port, as it would reach a
member through a relay, so nothing here sees a key or a backup.
"""

from __future__ import annotations

import asyncio
import ssl
from collections import defaultdict
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, suppress
from urllib.parse import urlsplit

import aiohttp
from aiohttp import web
from msgspec import Struct

from coopnode.common.config import HTTPS_AUTO, NodeConfig
from coopnode.common.errors import NodeError
from coopnode.common.i18n import Message
from coopnode.node.p2p.address_policy import AddressKind, classify_ip, classify_url, list_interface_ips
from coopnode.node.p2p.channel_offers import OFFER_SEGMENT, RESTORING_STATUS
from coopnode.node.p2p.circuits.splice import splice_sockets
from coopnode.node.p2p.secure_socket import CHANNEL_PATH, WebSocket, accept_websocket, connect_websocket
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.limits import HANDSHAKE_TIMEOUT_MS
from coopnode.protocol.p2p.circuits import CIRCUIT_PATH, build_circuit_url

LOOPBACK = "127.0.0.1"
UNUSED_OFFER_S = HANDSHAKE_TIMEOUT_MS / 2_000
"""An unused connection is closed well before its member would give up on it, and they then offer another."""
_CIRCUIT_ROUTE = CIRCUIT_PATH + "/{token:[0-9a-f]{40}}"
_OFFER_ROUTE = f"{_CIRCUIT_ROUTE}/{OFFER_SEGMENT}/{{coop:[0-9a-f]{{64}}}}"


class ListenAddress(Struct, frozen=True):
    """A socket on this machine at which the members' connections may arrive."""

    host: str
    port: int
    is_tls: bool = False


class ChannelOffer(Struct, frozen=True):
    """A node that has dialed us. Nothing about it is verified."""

    coop_id: bytes
    address: PeerAddressRow
    """Where this process can call it."""


class HolderRendezvous:
    """Where one restore meets the holders of its backup, and how it reports on that.

    Args:
        config: This machine's settings, which name the port behind a proxy or a router.
        report_progress: Receives sentences for the operator, on the thread of the restore.
        only_address: Where to listen, instead of every likely place.
        confirm: Puts a yes-or-no question to the operator, on the same thread.
    """

    def __init__(
        self,
        config: NodeConfig,
        report_progress: Callable[[Message], None] = lambda _: None,
        only_address: ListenAddress | None = None,
        confirm: Callable[[Message], bool] = lambda _: True,
    ) -> None:
        self.confirm = confirm
        self.report_progress = report_progress
        self.offers: asyncio.Queue[ChannelOffer] = asyncio.Queue()
        self.private_url = ""
        """The loopback URL of the listener while it is open."""
        self.is_forwarded = False
        """Whether another server of this process passes offers on; see `create_forwarding_routes`."""
        self.was_dialed_directly = False
        """Whether an offer has arrived at one of the listener's own sockets."""
        self._config = config
        self._only_address = only_address
        self._announced: set[str] = set()
        self._callers: defaultdict[str, asyncio.Queue[tuple[WebSocket, asyncio.Event]]] = defaultdict(asyncio.Queue)

    @asynccontextmanager
    async def listen(self, own_urls: Sequence[str]) -> AsyncIterator[list[int]]:
        """Accept offers wherever *own_urls* may lead, and yield the open ports. Raises NodeError if there are none."""
        app = web.Application()
        app.router.add_get(CHANNEL_PATH, _announce_restore)
        app.router.add_get(_OFFER_ROUTE, self._accept_offer)
        app.router.add_get(_CIRCUIT_ROUTE + CHANNEL_PATH, self._call_holder)
        runner = web.AppRunner(app, access_log=None, shutdown_timeout=0.1)
        await runner.setup()
        try:
            await web.TCPSite(runner, LOOPBACK, 0).start()
            private_url = f"http://{LOOPBACK}:{runner.addresses[0][1]}"
            addresses = [self._only_address] if self._only_address else list(_guess_addresses(own_urls, self._config))
            ports = await _open_ports(runner, addresses)
            if self.is_forwarded:
                ports.add(self._config.port)
            if not ports:
                raise NodeError(
                    "No member's node answered there, and this machine cannot listen for one on port {ports}. Nothing "
                    "was changed. Try another member's address, or free the port.",
                    ports=", ".join(sorted({str(address.port) for address in addresses})),
                )
            self.private_url = private_url
            yield sorted(ports - {0})
        finally:
            self.private_url = ""
            await runner.cleanup()

    async def _accept_offer(self, request: web.Request) -> web.StreamResponse:
        """Hold a member's connection until the restore calls that member, and then join the two."""
        token = request.match_info["token"]
        websocket = await accept_websocket(request)
        self.was_dialed_directly |= not self._is_private(request)
        if token not in self._announced:
            self._announced.add(token)
            address = PeerAddressRow(build_circuit_url(self.private_url, bytes.fromhex(token)), None, "invitation", 0)
            self.offers.put_nowait(ChannelOffer(bytes.fromhex(request.match_info["coop"]), address))
        with suppress(TimeoutError):
            caller, has_ended = await asyncio.wait_for(self._callers[token].get(), UNUSED_OFFER_S)
            try:
                await splice_sockets(caller, websocket, lambda _: None)
            finally:
                has_ended.set()
        await websocket.close()
        return websocket

    async def _call_holder(self, request: web.Request) -> web.StreamResponse:
        token = request.match_info["token"]
        if token not in self._announced or not self._is_private(request):
            raise web.HTTPNotFound
        websocket = await accept_websocket(request)
        has_ended = asyncio.Event()
        self._callers[token].put_nowait((websocket, has_ended))
        await has_ended.wait()
        await websocket.close()
        return websocket

    def _is_private(self, request: web.Request) -> bool:
        own_address: object = request.get_extra_info("sockname")
        return own_address == (LOOPBACK, urlsplit(self.private_url).port)


def create_forwarding_routes(get_private_url: Callable[[], str]) -> list[web.RouteDef]:
    """Return routes for a server that already has the node's port. They pass offers on while a restore listens."""

    async def announce(request: web.Request) -> web.StreamResponse:
        return await _announce_restore(request) if get_private_url() else web.Response(status=404)

    async def forward(request: web.Request) -> web.StreamResponse:
        private_url = get_private_url()
        if not private_url:
            return web.Response(status=404)
        websocket = await accept_websocket(request)
        with suppress(aiohttp.ClientError, OSError):  # the restore has just ended
            async with aiohttp.ClientSession() as client:
                await splice_sockets(
                    websocket, await connect_websocket(client, private_url + request.path), lambda _: None
                )
        await websocket.close()
        return websocket

    return [web.get(CHANNEL_PATH, announce), web.get(_OFFER_ROUTE, forward)]


async def _announce_restore(_request: web.Request) -> web.StreamResponse:
    return web.Response(status=RESTORING_STATUS)


def _guess_addresses(own_urls: Sequence[str], config: NodeConfig) -> Iterator[ListenAddress]:
    """Yield each URL's own port, and then the configured ones, to which a proxy or a router may forward it."""
    urls = [url for url in (*own_urls, config.public_url) if url]
    is_one_machine = bool(urls) and all(classify_url(url) is AddressKind.LOOPBACK for url in urls)
    kinds = {AddressKind.LOOPBACK} if is_one_machine else set(AddressKind) - {AddressKind.LINK_LOCAL}
    # One socket for each interface, because the setup wizard may already have the port on one of them.
    hosts = [str(ip) for ip in list_interface_ips() if classify_ip(ip) in kinds]
    for url in urls:
        with suppress(ValueError):  # an invitation may contain anything
            parts = urlsplit(url)
            is_tls = parts.scheme == "https"
            port = parts.port or (443 if is_tls else 80)
            yield from (ListenAddress(host, port, is_tls) for host in hosts)
    if config.https == HTTPS_AUTO:
        yield from (ListenAddress(host, config.https_port, is_tls=True) for host in hosts)
    if config.port:
        yield from (ListenAddress(host, config.port) for host in hosts)


async def _open_ports(runner: web.AppRunner, addresses: Sequence[ListenAddress]) -> set[int]:
    """Listen at those of *addresses* that are free, and return their ports."""
    tls_context: ssl.SSLContext | None = None
    if any(address.is_tls for address in addresses):
        from coopnode.node.runtime.https.store import create_self_signed_context

        tls_context = create_self_signed_context()
    ports = set()
    for address in dict.fromkeys(addresses):
        with suppress(OSError):  # a proxy has the port, or it needs privileges
            site = web.TCPSite(runner, address.host, address.port, ssl_context=tls_context if address.is_tls else None)
            await site.start()
            ports.add(address.port)
    return ports
