"""HTTP endpoints for delivering encrypted messages and polling for relayed ones.

They are served only inside the HTTP tunnel. No login is needed because each envelope is signed. The response is sent
after the transaction commits, so a crash cannot undo an acknowledged message.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from typing import Annotated

from aiohttp import web
from aiohttp.typedefs import Handler
from msgspec import Meta

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.common.schemas import ApiRequest
from coopnode.node.p2p.messaging import contact_exchange, relay
from coopnode.node.p2p.messaging.http_requests import MESSAGES_PATH, RELAY_FETCH_PATH
from coopnode.node.p2p.peer_client import CONTACTS_PATH
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.api.catalog import require_coop
from coopnode.node.server.api.chain_and_joining import require_roster_entry
from coopnode.node.server.api.endpoints import MSGPACK
from coopnode.node.server.api.routing import parse_query
from coopnode.node.state.supervision import idle
from coopnode.node.storage import Transaction
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_PACKET_BATCH_BYTES
from coopnode.protocol.messaging import envelopes as messaging_envelopes
from coopnode.protocol.messaging.envelopes import FETCH, MessagePacket


class RelayPollRequest(ApiRequest, frozen=True, kw_only=True):
    """Query parameters for fetching the encrypted messages that a relay node holds for a member."""

    wait: Annotated[int, Meta(ge=0, le=30, description="Long-poll timeout in seconds.")] = 0


def create_routes(node: NodeRuntime) -> Iterator[web.RouteDef]:
    """Return the routes through which nodes exchange encrypted messages."""

    async def receive_envelopes(request: web.Request) -> web.Response:
        """Accept a batch of encrypted messages and return the delivery result for each."""
        envelopes = messaging_envelopes.decode_packet_batch(await _read_body(request))
        verdicts = await node.delivery_loop.receive(envelopes)
        is_refused = any(status == RejectionReason.WRONG_RELAY for status, _ in verdicts)
        if is_refused and node.context.publisher.halt_reason is not None:
            # The sender then tries our other addresses and our relays, where the copy that goes on gets the messages.
            raise web.HTTPServiceUnavailable
        return web.Response(body=messaging_envelopes.encode_delivery_results(verdicts), content_type=MSGPACK)

    async def poll_envelopes(request: web.Request) -> web.Response:
        """Return the encrypted messages that this node relays for a member. With `wait`, long-poll for them."""
        wait_s = parse_query(request, RelayPollRequest).wait
        envelope = messaging_envelopes.decode_packet(await _read_body(request))
        arrived = asyncio.Event()
        pollers = node.delivery_loop.pollers
        pollers[envelope.member_id].add(arrived)  # register before the first check so that no arrival is missed
        node.recent_changes.close_callbacks.add(arrived.set)  # otherwise shutdown would wait for this poll
        try:
            stored = await node.run_action(lambda tx: _answer_poll(node, tx, envelope))
            if not stored and wait_s and not node.recent_changes.is_closed:
                await idle(wait_s, arrived)
                stored = await node.run_action(lambda tx: _answer_poll(node, tx, envelope))
        finally:
            node.recent_changes.close_callbacks.discard(arrived.set)
            pollers[envelope.member_id].discard(arrived)
            if not pollers[envelope.member_id]:
                del pollers[envelope.member_id]
        return web.Response(body=messaging_envelopes.encode_packet_batch(stored), content_type=MSGPACK)

    async def get_contact(request: web.Request) -> web.Response:
        """Return the keys and addresses of a current or former member."""
        require_roster_entry(node, request, is_current=False)
        bundle = await node.read(
            contact_exchange.encode_bundle, node.context, bytes.fromhex(request.match_info["member"])
        )
        return web.Response(body=bundle, content_type=MSGPACK)

    async def receive_contact(request: web.Request) -> web.Response:
        """Accept keys and addresses that gossip does not carry, because the sender or this member has left."""
        sender = require_roster_entry(node, request, is_current=False)
        if node.context.has_left or require_coop(node).is_former_member(sender.member_id):
            await node.write(contact_exchange.import_bundle, node.context, await _read_body(request))
        return web.Response()

    def with_checks(handler: Handler) -> Handler:
        async def checked(request: web.Request) -> web.StreamResponse:
            require_coop(node)
            if request.content_type != MSGPACK:
                raise NodeError(
                    "Messages must be sent as {msgpack}.", msgpack=MSGPACK, status=415, code="unsupported_type"
                )
            try:
                return await handler(request)
            except ProtocolError as error:
                raise InvalidInputError(
                    "Invalid message: {detail}.", detail=error.detail, code=error.reason.value
                ) from error

        return checked

    yield web.get(CONTACTS_PATH + "/{member:[0-9a-f]{40}}", get_contact)
    yield web.post(CONTACTS_PATH, with_checks(receive_contact))
    yield web.post(MESSAGES_PATH, with_checks(receive_envelopes))
    yield web.post(RELAY_FETCH_PATH, with_checks(poll_envelopes))


async def _read_body(request: web.Request) -> bytes:
    """Read a request body of encrypted messages, which may be larger than other endpoints allow."""
    data = bytearray()
    async for chunk in request.content.iter_any():
        data += chunk
        if len(data) > MAX_PACKET_BATCH_BYTES:
            raise NodeError(
                "A message request must not exceed {limit} bytes.",
                limit=MAX_PACKET_BATCH_BYTES,
                status=413,
                code="too_large",
            )
    return bytes(data)


def _answer_poll(node: NodeRuntime, tx: Transaction, envelope: MessagePacket) -> list[bytes]:
    """Authenticate a member's fetch request and return the encrypted messages held for them. Raises ProtocolError."""
    coop = require_coop(node)
    identity = coop.get_identity(envelope.member_id)
    if envelope.kind != FETCH or envelope.recipient_id != node.context.member_id:
        raise ProtocolError(RejectionReason.WRONG_RELAY, "not a poll addressed to this node")
    if identity is None:
        raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "unknown sender")
    messaging_envelopes.verify_packet(envelope, coop.origin_id, identity)
    return relay.handle_fetch_request(tx, node.context, envelope)
