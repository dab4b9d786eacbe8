"""Offers channels to a machine that waits for a backup at a member's address. See protocol/spec/transport.md §4.

That machine cannot answer a handshake, because it does not know the co-op yet, and cannot dial a holder behind a
router. So we open the connection and let it act as the dialer. It gets only what any caller gets: a backup is still
served only against its owner's key.
"""

from __future__ import annotations

import asyncio
import logging

import aiohttp

from coopnode.node.p2p.secure_socket import ChannelListener, ConnectionOrigin, connect_websocket
from coopnode.node.state.context import NodeContext
from coopnode.node.storage.tables.peers import PeerAddressRow
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.p2p.circuits import build_circuit_url

log = logging.getLogger(__name__)
RESTORING_STATUS = 409
"""How the waiting machine answers a request for a channel."""
OFFER_SEGMENT = "offer"
CONNECT_TIMEOUT_S = 5.0
PAUSE_S = 0.5
"""Between two offers, so that a stranger at the address cannot keep us busy."""


def is_restore_possible(error: BaseException) -> bool:
    """Return whether a failed dial may have met a waiting machine. With automatic HTTPS, it has no certificate yet."""
    is_announced = isinstance(error, aiohttp.WSServerHandshakeError) and error.status == RESTORING_STATUS
    return is_announced or isinstance(error, aiohttp.ClientConnectorCertificateError)


async def offer_channels(
    context: NodeContext, listener: ChannelListener, client: aiohttp.ClientSession, address: PeerAddressRow
) -> bool:
    """Offer one channel after another until *address* takes no more. Return whether it took any."""
    circuit_url = build_circuit_url(address.url, context.env.random_bytes(MEMBER_ID_BYTES))
    url = f"{circuit_url}/{OFFER_SEGMENT}/{context.require_coop().coop_id.hex()}"
    was_accepted = False
    while True:
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT_S):
                websocket = await connect_websocket(client, url, verifies_certificate=False)
        except Exception as error:  # the response is untrusted, and its parsers may raise anything
            log.debug("No more offers to %s: %s", address.url, type(error).__name__)
            return was_accepted
        if not was_accepted:
            log.info("Offering channels to %s, where a machine waits for its backup", address.url)
        was_accepted = True
        await listener.serve(websocket, ConnectionOrigin(relay_id=address.member_id or b""))
        await asyncio.sleep(PAUSE_S)
