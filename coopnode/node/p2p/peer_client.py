"""The HTTP client for all requests to other nodes. See protocol/spec/core.md section 6.3.

Requests run inside the encrypted channel, and none is sent before the listener has proved that it is the expected one.
The address policy applies, responses are limited in size, and idle tunnels are kept open for reuse.
"""

from __future__ import annotations

import asyncio
import hashlib
import io
import logging
from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, contextmanager
from contextvars import ContextVar
from enum import Enum, auto
from functools import partial
from typing import Self

import aiohttp
from aiohttp import hdrs
from aiohttp.client_proto import ResponseHandler
from aiohttp.tracing import Trace
from msgspec import Struct

from coopnode.node.p2p.address_policy import (
    AddressKind,
    AddressNotAllowedError,
    AddressPolicy,
    HostLookup,
    get_address_policy,
    open_client,
    parse_address_source,
    resolve_host,
)
from coopnode.node.p2p.connection import MAX_INLINE_PROOF_BYTES
from coopnode.node.p2p.dialer_proof import ChannelBoundRequest, sign_for_channel
from coopnode.node.p2p.secure_socket import ChannelError, SecureSocket, WrongCoopError, dial_channel
from coopnode.node.p2p.tunnel_transport import TunnelTransport
from coopnode.node.state.context import NodeContext
from coopnode.node.state.local_coop_state import get_recorded_identity_id
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.tunnel import ListenerProof, decode_listener_proof, sign_dialer_proof, verify_listener_proof

log = logging.getLogger(__name__)
MSGPACK_CONTENT_TYPE = "application/msgpack"
CONNECT_TIMEOUT_S = 10.0
"""Time allowed for the connection, the encryption handshake and the listener's proof together."""
KEEP_ALIVE_S = 15.0
"""How long an idle tunnel is reused. Shorter than the idle timeouts of nodes and reverse proxies."""
BLOCKS_PATH = "/coop/v1/blocks"
BALLOTS_PATH = "/coop/v1/ballots"
SEARCH_PATH = "/coop/v1/search"
LISTINGS_PATH = "/coop/v1/listings"
BACKUPS_PATH = "/coop/v1/backups"
CONTACTS_PATH = "/coop/v1/contacts"
MEMBERS_ONLY_PATHS = (BACKUPS_PATH, BLOCKS_PATH, BALLOTS_PATH, CONTACTS_PATH, SEARCH_PATH, LISTINGS_PATH)
"""Requests for these paths prove who we are. All others are anonymous."""


class PeerRequestError(Exception):
    """A request to another node failed. The message is a short reason."""


class PeerUnreachableError(PeerRequestError):
    """The connection could not be opened or was lost."""


class PeerTimeoutError(PeerRequestError):
    """No complete response arrived in time."""


class ForeignListenerError(PeerRequestError):
    """A node answered, but did not prove to be a member of the co-op."""


class AnyListener(Enum):
    """Who may answer a request that is not meant for one particular member."""

    ON_ROSTER = auto()
    """Any current member."""
    EVER_ON_ROSTER = auto()
    """Any current or former member."""
    UNVERIFIED = auto()
    """Anyone. Only for public data that the caller verifies against the co-op ID, from which the roster follows."""


class TunnelTarget(Struct, frozen=True):
    """Where to connect, and who must answer there."""

    address: PeerAddressRow
    """The base URL, which may have a path, and the source that selects the address policy."""
    coop_id: bytes
    listener: bytes | AnyListener
    """The expected member's ID, if there is one."""


class TunnelResponse(Struct, frozen=True):
    """A complete response from another node."""

    status: int
    body: bytes

    def require_ok(self) -> Self:
        """Return this response. Raises PeerRequestError unless its status is 200."""
        if self.status != 200:
            raise PeerRequestError(f"the node responded with status {self.status}")
        return self


# aiohttp has no way to pass an argument from a request to the connector, but calls it from the same task.
_open_tunnel: ContextVar[Callable[[asyncio.Protocol], Awaitable[None]]] = ContextVar("open_tunnel")


class _TunnelConnector(aiohttp.BaseConnector):
    """A pool of tunnels."""

    async def _create_connection(
        self,
        req: aiohttp.ClientRequest,
        traces: list[Trace],
        timeout: aiohttp.ClientTimeout,  # noqa: ASYNC109  # aiohttp's signature; the caller enforces it
    ) -> ResponseHandler:
        protocol = self._factory()
        await _open_tunnel.get()(protocol)
        return protocol


class PeerClient:
    """Sends HTTP requests to other nodes through tunnels. Use it with `async with`, or call `close`.

    `own_url` (the advertised URL) and `invitation_urls` determine the address policy.
    """

    def __init__(self, context: NodeContext, own_url: str = "", lookup: HostLookup = resolve_host) -> None:
        self.own_url = own_url
        self.invitation_urls: Sequence[str] = ()
        self._context = context
        self._lookup = lookup
        self._session: aiohttp.ClientSession | None = None
        self._tunnels: set[asyncio.Task[None]] = set()

    async def __aenter__(self) -> Self:
        """Return the client."""
        return self

    async def __aexit__(self, *_: object) -> None:
        """Close the client."""
        await self.close()

    def get_policy(self, source: str) -> AddressPolicy:
        """Return the address policy for addresses from *source*, a label as in `PeerAddressRow`."""
        return get_address_policy(parse_address_source(source), self.own_url, self.invitation_urls)

    async def close(self) -> None:
        """Close all tunnels. Later requests fail."""
        await self._get_session().close()
        await asyncio.gather(*self._tunnels)

    async def request_member(
        self,
        member_id: bytes,
        addresses: Iterable[PeerAddressRow],
        path: str,
        body: bytes | None = None,
        *,
        max_bytes: int,
        timeout_s: float,
    ) -> TunnelResponse:
        """Send a request to each of a member's addresses in turn and return the first response with status 200.

        Unconfirmed mDNS addresses come last. Raises the last PeerRequestError. See `request` for the arguments.
        """
        coop_id = self._context.require_coop().coop_id
        last_error: PeerRequestError = PeerUnreachableError("the node has no known address")
        for address in sorted(addresses, key=lambda address: address.is_hint):
            try:
                target = TunnelTarget(address, coop_id, member_id)
                return (await self.request(target, path, body, max_bytes=max_bytes, timeout_s=timeout_s)).require_ok()
            except PeerRequestError as error:
                log.debug("Request to %s failed: %s", address.url, error)
                last_error = error
        raise last_error

    async def request(
        self, target: TunnelTarget, path: str, body: bytes | None = None, *, max_bytes: int, timeout_s: float
    ) -> TunnelResponse:
        """GET *path*, or POST the MessagePack *body* to it, and return the response whatever its status.

        Raises PeerRequestError, also if the address is not allowed, the wrong node answers, or the response body is
        compressed or longer than *max_bytes*.
        """
        session = self._get_session()
        if session.closed:
            raise PeerUnreachableError("this node is shutting down")
        token = _open_tunnel.set(partial(self._open_tunnel, target))
        sign_for_channel.set(partial(self.sign_proof, target) if path.startswith(MEMBERS_ONLY_PATHS) else None)
        try:
            with _translate_errors():
                async with session.request(
                    hdrs.METH_GET if body is None else hdrs.METH_POST,
                    f"http://{self._get_pool_key(target)}{path}",
                    data=None if body is None else io.BytesIO(body),
                    headers=None if body is None else {hdrs.CONTENT_TYPE: MSGPACK_CONTENT_TYPE},
                    timeout=aiohttp.ClientTimeout(total=timeout_s, connect=CONNECT_TIMEOUT_S),
                    allow_redirects=False,
                ) as response:
                    return TunnelResponse(response.status, await read_limited_body(response, max_bytes))
        finally:
            _open_tunnel.reset(token)

    def sign_proof(self, target: TunnelTarget, handshake_hash: bytes) -> bytes:
        """Return the proof of who we are, for a members-only request on the channel with *handshake_hash*."""
        keys = self._context.keys
        return sign_dialer_proof(keys.identity, keys.signing_seed, target.coop_id, handshake_hash)

    async def identify(self, address: PeerAddressRow, listener: AnyListener = AnyListener.ON_ROSTER) -> ListenerProof:
        """Return the proof of the member who answers at *address*. Raises ForeignListenerError or PeerRequestError."""
        target = TunnelTarget(address, self._context.require_coop().coop_id, listener)
        with _translate_errors():
            async with AsyncExitStack() as resources, asyncio.timeout(CONNECT_TIMEOUT_S):
                try:
                    socket = await self._dial(target, resources)
                except WrongCoopError as error:
                    raise ForeignListenerError(str(error)) from error
                proof = await self._check_listener(target, socket)
        assert proof is not None
        return proof

    def _get_session(self) -> aiohttp.ClientSession:
        if self._session is None:  # aiohttp needs a running event loop
            self._session = aiohttp.ClientSession(
                connector=_TunnelConnector(keepalive_timeout=KEEP_ALIVE_S, limit=0),
                cookie_jar=aiohttp.DummyCookieJar(),
                request_class=ChannelBoundRequest,
                headers={hdrs.ACCEPT_ENCODING: "identity"},
                auto_decompress=False,
            )
        return self._session

    def _get_pool_key(self, target: TunnelTarget) -> str:
        """Return the host name under which aiohttp pools the tunnels to *target*.

        It covers what the listener was checked against, so that a tunnel is not reused after a key change or an
        expulsion.
        """
        coop = self._context.coop
        checked_against = None
        if coop is not None and isinstance(target.listener, bytes):
            known = coop.get_identity(target.listener)
            checked_against = None if known is None else known.current.statement_id
        elif coop is not None and target.listener is AnyListener.ON_ROSTER:
            checked_against = coop.state.block_id + b"%d" % coop.preview_slot
        key = (target.address.url, target.address.source, target.coop_id, target.listener, checked_against)
        return f"{hashlib.sha256(repr(key).encode()).hexdigest()[:32]}.invalid"

    async def _open_tunnel(self, target: TunnelTarget, protocol: asyncio.Protocol) -> None:
        """Dial *target*, check who answers, and connect *protocol* to the channel."""
        async with AsyncExitStack() as resources:
            socket = await self._dial(target, resources)
            await self._check_listener(target, socket)
            task = asyncio.create_task(_run_tunnel(TunnelTransport(socket, protocol), resources.pop_all()))
        self._tunnels.add(task)
        task.add_done_callback(self._tunnels.discard)

    async def _dial(self, target: TunnelTarget, resources: AsyncExitStack) -> SecureSocket:
        """Open a channel to *target*, which *resources* closes."""
        policy = self.get_policy(target.address.source)
        policy.check_url(target.address.url)
        client = await resources.enter_async_context(open_client(policy, self._lookup))
        socket = await dial_channel(client, target.address.url, target.coop_id, ChannelService.HTTP, self._context.env)
        resources.push_async_callback(socket.close)
        return socket

    async def _check_listener(self, target: TunnelTarget, socket: SecureSocket) -> ListenerProof | None:
        """Return the listener's verified proof of identity, if that matters. Raises PeerRequestError if unexpected."""
        data = await socket.receive()
        if data is None:
            raise ChannelError("the node closed the connection before it identified itself")
        if target.listener is AnyListener.UNVERIFIED:
            return None  # a key that was recovered by vote cannot be verified without the blocks
        coop = self._context.require_coop()
        try:
            is_long = len(data) > MAX_INLINE_PROOF_BYTES
            proof = await asyncio.to_thread(decode_listener_proof, data) if is_long else decode_listener_proof(data)
            known = coop.get_identity(proof.member_id)
            recorded_id = get_recorded_identity_id(coop.state, proof.member_id)
            verify_listener_proof(
                proof, target.coop_id, socket.handshake_hash, () if known is None else known.log, recorded_id
            )
        except ProtocolError as error:
            raise ForeignListenerError(f"the node could not prove its identity: {error.detail}") from error
        if isinstance(target.listener, AnyListener):
            accepts_former = target.listener is AnyListener.EVER_ON_ROSTER
            is_former = coop.is_former_member(proof.member_id)
            if not (coop.state.is_member(proof.member_id) or (accepts_former and is_former)):
                raise ForeignListenerError("the node at this address is not a member of the co-op")
        elif proof.member_id != target.listener:
            raise PeerRequestError("another node answered at this address")
        return proof


@contextmanager
def _translate_errors() -> Iterator[None]:
    """Turn whatever a request to an untrusted node raises into a PeerRequestError."""
    try:
        yield
    except AddressNotAllowedError as error:
        raise PeerRequestError(f"the node's address is not allowed: {error}") from error
    except TimeoutError as error:
        raise PeerTimeoutError("the request timed out") from error
    except (aiohttp.ClientError, OSError) as error:
        raise PeerUnreachableError(str(error) or type(error).__name__) from error
    except PeerRequestError:
        raise
    except Exception as error:  # the HTTP and URL parsers do not limit themselves to documented errors
        raise PeerRequestError(str(error) or type(error).__name__) from error


async def _run_tunnel(transport: TunnelTransport, resources: AsyncExitStack) -> None:
    try:
        async with resources:
            await transport.run()
    except Exception:
        log.exception("Tunnel failed")


async def read_limited_body(response: aiohttp.ClientResponse, max_bytes: int) -> bytes:
    """Read an untrusted response. Raises ValueError if it exceeds *max_bytes* or is compressed, as a bomb would be."""
    if hdrs.CONTENT_ENCODING in response.headers:
        raise ValueError("the response is compressed")
    data = bytearray()
    async for chunk in response.content.iter_any():
        data += chunk
        if len(data) > max_bytes:
            raise ValueError("the response is too large")
    return bytes(data)


_resolve_stranger = partial(resolve_host, executor=ThreadPoolExecutor(16, "dns"))
"""A lookup cannot be canceled, so a silent name server must not occupy the threads that pages need."""


async def fetch_untrusted(url: str, max_bytes: int, kind: AddressKind = AddressKind.PUBLIC) -> bytes | None:
    """Download from a stranger, at one kind of address and without redirects. The caller sets the deadline.

    Returns None for status 404. Raises ConnectionError for any other failure.
    """
    try:
        async with (
            open_client(AddressPolicy(frozenset({kind}), strict=False), _resolve_stranger) as client,
            client.get(url, headers={hdrs.ACCEPT_ENCODING: "identity"}, auto_decompress=False) as response,
        ):
            if response.status not in (200, 404):
                raise ValueError(f"status {response.status}")
            return await read_limited_body(response, max_bytes) if response.status == 200 else None
    except (aiohttp.ClientError, AddressNotAllowedError, OSError, ValueError) as error:
        raise ConnectionError(type(error).__name__) from None  # its text may contain the URL
