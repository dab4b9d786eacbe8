"""Exchange missed gossip with one peer by driving the protocol's catch-up state machine over a connection.

Received items go to the caller for validation. See protocol/spec/gossip.md.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.state.consensus.catch_up import get_generation
from coopnode.node.state.host import NodeHost
from coopnode.node.storage import Transaction
from coopnode.protocol.limits import MAX_ITEMS, MAX_RESPONSE_BYTES
from coopnode.protocol.p2p.catchup import CatchUpExchange, ReceivedItems, should_reconcile
from coopnode.protocol.p2p.messages import RESPONSE_TYPES, PushMessage, ReconcileResponse

ReceiveCallback = Callable[[ReceivedItems], Awaitable[None]]


async def catch_up_with_peer(
    host: NodeHost, connection: PeerConnection, salt: bytes, on_received: ReceiveCallback
) -> int:
    """Fetch all gossip items that we lack from the peer, and send it any that it is found to lack.

    Our position in the peer's gossip is saved only after the items are stored. Returns the generation in which the
    exchange began (see `get_generation`). Raises ProtocolError (unsolicited) for unrequested items and NoResponseError
    if the connection closes.
    """
    peer = connection.peer
    assert peer is not None
    generation, exchange = await host.read(
        lambda tx: (get_generation(tx), start_catch_up(tx, peer, connection.store_nonce, salt))
    )
    saved_cursor = exchange.checkpoint
    while requests := exchange.next_requests():
        for request in requests:
            response = await connection.request_with_retry(request, RESPONSE_TYPES[type(request)])
            if isinstance(response, ReconcileResponse):  # may list 65,000 IDs, each of which is hashed
                received = await asyncio.to_thread(exchange.receive, request, response)
            else:
                received = exchange.receive(request, response)
            if received.identities or received.statements or received.heads:
                await on_received(received)
        if exchange.checkpoint is not None and exchange.checkpoint != saved_cursor:
            saved_cursor = exchange.checkpoint
            await _save_cursor(host, generation, peer, *saved_cursor)
    # Send last, so that items superseded during this exchange are not sent.
    for start in range(0, len(exchange.local_only_ids), MAX_ITEMS):
        for put in await host.read(build_put_messages, exchange.local_only_ids[start : start + MAX_ITEMS]):
            await connection.drain()  # backpressure: a slow peer must not exhaust our memory
            connection.send(put)
    if exchange.checkpoint is not None and exchange.checkpoint != saved_cursor:
        await _save_cursor(host, generation, peer, *exchange.checkpoint)
    return generation


def start_catch_up(tx: Transaction, peer: bytes, peer_nonce: bytes | None, salt: bytes) -> CatchUpExchange:
    """Create the catch-up state machine for *peer* from our saved sync cursor and stored gossip."""
    cursor = tx.peers.get_cursor(peer)
    arrived = tx.peers.count_items_since_cursor(peer)
    ids = tx.gossip_items.list_ids() if should_reconcile(cursor, peer_nonce, tx.gossip_items.count(), arrived) else None
    return CatchUpExchange(cursor, tx.gossip_items.get_frontier(), ids, salt)


async def _save_cursor(host: NodeHost, generation: int, peer: bytes, nonce: bytes, cursor: int) -> None:
    # A power failure undoes the latest commits first, so the cursor never outlives the items before it.
    await host.write_without_sync(lambda tx: _set_cursor(tx, generation, peer, nonce, cursor))


def _set_cursor(tx: Transaction, generation: int, peer: bytes, nonce: bytes, cursor: int) -> None:
    # What was rejected before the chain was replaced, such as a ballot, may be valid now and must be fetched again.
    if generation == get_generation(tx):
        tx.peers.set_cursor(peer, nonce, cursor)


def build_put_messages(tx: Transaction, ids: Sequence[bytes]) -> list[PushMessage]:
    """Batch the gossip items with these IDs into messages, skipping those no longer stored."""
    puts: list[PushMessage] = []
    count = size = 0
    for item in filter(None, map(tx.gossip_items.get_by_id, ids)):
        if not puts or count == MAX_ITEMS or size > MAX_RESPONSE_BYTES:
            puts.append(PushMessage([], [], []))
            count = size = 0
        getattr(puts[-1], item.kind.value).append(item.data)
        count += 1
        size += len(item.data)
    return puts
