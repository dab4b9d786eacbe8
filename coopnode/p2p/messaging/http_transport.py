"""HTTP transport for direct messages, with keep-alive connections and the address policy enforced."""

from __future__ import annotations

import asyncio
import io
import logging
from collections.abc import Iterable

import aiohttp

from coopnode.p2p.address_policy import (
    AddressNotAllowedError,
    AddressPolicy,
    HostLookup,
    get_address_policy,
    open_client,
    parse_address_source,
    resolve_host,
)
from coopnode.protocol.limits import MAX_PACKET_BATCH_BYTES
from coopnode.storage.tables.messages import DeliveryFailure
from coopnode.storage.tables.peers import PeerAddressRow

log = logging.getLogger(__name__)
MESSAGES_PATH, RELAY_FETCH_PATH = "/coop/v1/messages", "/coop/v1/messages/fetch"
MSGPACK_CONTENT_TYPE = "application/msgpack"
CONNECT_TIMEOUT_S = 5.0
RESPONSE_TIMEOUT_S = 30.0


class PeerUnreachableError(Exception):
    """None of a member's addresses gave a usable response. The message is a short reason."""


class MessageTransport:
    """Posts direct messages to other nodes over HTTP, using only addresses that the address policy allows."""

    def __init__(self, own_url: str, lookup: HostLookup = resolve_host) -> None:
        self.own_url = own_url
        self.invitation_urls: Iterable[str] = ()
        self._lookup = lookup
        self._clients: dict[AddressPolicy, aiohttp.ClientSession] = {}

    async def close(self) -> None:
        """Close all connections."""
        for client in self._clients.values():
            await client.close()
        self._clients.clear()

    async def post(self, addresses: Iterable[PeerAddressRow], path: str, body: bytes, *, wait_s: float = 0) -> bytes:
        """Post to each address in turn and return the first response body. Raises PeerUnreachableError."""
        reason: str = DeliveryFailure.NO_ADDRESS
        for address in addresses:
            try:
                return await self._post_to_address(address, path, body, wait_s)
            except AddressNotAllowedError as error:
                reason = f"the recipient's address is not allowed: {error}"
            except TimeoutError:
                reason = DeliveryFailure.TIMED_OUT
            except (aiohttp.ClientError, OSError, ValueError) as error:
                log.debug("Request to %s failed: %s", address.url, error)
                reason = DeliveryFailure.UNREACHABLE if not isinstance(error, ValueError) else str(error)
        raise PeerUnreachableError(reason)

    async def _post_to_address(self, address: PeerAddressRow, path: str, body: bytes, wait_s: float) -> bytes:
        policy = get_address_policy(parse_address_source(address.source), self.own_url, self.invitation_urls)
        policy.check_url(address.url)
        timeout = aiohttp.ClientTimeout(total=RESPONSE_TIMEOUT_S + wait_s, connect=CONNECT_TIMEOUT_S)
        headers = {"Content-Type": MSGPACK_CONTENT_TYPE, "Accept-Encoding": "identity"}
        url = address.url.rstrip("/") + path
        async with self._get_client(policy).post(
            url, data=io.BytesIO(body), headers=headers, timeout=timeout, allow_redirects=False
        ) as response:
            if response.status != 200 or "Content-Encoding" in response.headers:
                raise ValueError(f"the recipient's node responded with status {response.status}")
            data = bytearray()
            async for chunk in response.content.iter_any():
                data += chunk
                if len(data) > MAX_PACKET_BATCH_BYTES:
                    raise ValueError("the response from the recipient's node is too large")
            return bytes(data)

    def _get_client(self, policy: AddressPolicy) -> aiohttp.ClientSession:
        if policy not in self._clients:
            self._clients[policy] = open_client(policy, self._lookup, keep_alive=True)
        return self._clients[policy]


async def wait_for_event(event: asyncio.Event, timeout_s: float) -> None:
    """Wait until *event* is set or the timeout expires."""
    try:
        async with asyncio.timeout(timeout_s):
            await event.wait()
    except TimeoutError:
        pass
