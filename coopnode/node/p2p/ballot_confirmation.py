"""Ask the tellers whether they hold this member's ballots.

Gossip has no acknowledgments, so the node requests its own ballot by ID. A teller stores only ballots that are valid
and in time, so returning one confirms both. See protocol/spec/voting.md, section 11.4.
"""

from __future__ import annotations

import asyncio
import logging

from coopnode.node.p2p.anti_entropy import VisitCallback
from coopnode.node.p2p.connection import NoResponseError, PeerConnection
from coopnode.node.p2p.gossip_service import GossipService
from coopnode.node.p2p.host import PeerHost
from coopnode.node.state.consensus import own_ballots
from coopnode.node.state.context import NodeContext
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import Transaction
from coopnode.protocol.p2p.messages import ItemsRequest, ItemsResponse
from coopnode.protocol.p2p.overlay import is_full_mesh

log = logging.getLogger(__name__)

CHECK_INTERVAL_S = 1.0
POLL_INTERVAL_S = 0.2
"""Short enough to catch a visit, which stays open for a second."""
MAX_POLLS = 15
INITIAL_BACKOFF_MS = 2_000
MAX_BACKOFF_MS = 300_000


async def confirm_ballots(host: PeerHost) -> None:
    """Ask the connected tellers until a quorum holds each pending ballot, for about three seconds at most.

    Raises StorageError, but never an error of the network.
    """
    requests: dict[bytes, asyncio.Task[list[bytes]]] = {}
    try:
        for _ in range(MAX_POLLS):
            unconfirmed = await host.read(_find_unconfirmed, host.context)
            if not unconfirmed:
                return
            for teller_id, connection in host.get_connections().items():
                if teller_id in unconfirmed and teller_id not in requests:
                    requests[teller_id] = asyncio.create_task(_request_ballots(connection, unconfirmed[teller_id]))
            await asyncio.sleep(POLL_INTERVAL_S)  # do not await the requests: one teller must not hold up the others
            for teller_id in [teller_id for teller_id, request in requests.items() if request.done()]:
                if returned := requests.pop(teller_id).result():
                    await host.write(own_ballots.record_confirmations, host.context.member_id, teller_id, returned)
    finally:
        for request in requests.values():
            request.cancel()


async def run_confirmations(host: PeerHost, gossiper: GossipService, visit: VisitCallback) -> None:
    """Confirm pending ballots in the background. Runs forever; raises StorageError.

    Attempts back off, and start over when the member votes or a teller that has not confirmed connects.
    """
    context = host.context
    due_ms = 0
    backoff_ms = INITIAL_BACKOFF_MS
    previous: set[tuple[bytes, bytes, bool]] = set()
    watcher = context.wakeups.watch(NodeChange.ANY)
    watcher.notify()  # for the ballots of an earlier run
    while True:
        timeout_s = max(CHECK_INTERVAL_S, (due_ms - context.env.monotonic_ms()) / 1000) if previous else None
        await watcher.wait(timeout_s, min_interval_s=CHECK_INTERVAL_S)
        if context.coop is None or not context.coop.state.polls:
            previous = set()
            continue
        unconfirmed = await host.read(_find_unconfirmed, context)
        neighbors = gossiper.get_neighbors()
        current = {
            (teller_id, ballot_id, teller_id in neighbors)
            for teller_id, ballot_ids in unconfirmed.items()
            for ballot_id in ballot_ids
        }
        if current - previous:
            due_ms = 0
            backoff_ms = INITIAL_BACKOFF_MS
        previous = current
        if not unconfirmed or context.env.monotonic_ms() < due_ms:
            continue
        if not is_full_mesh(len(context.require_state().current)):  # otherwise they are being dialed
            for teller_id in unconfirmed.keys() - host.get_connections().keys():
                visit(teller_id)
        await confirm_ballots(host)
        due_ms = context.env.monotonic_ms() + backoff_ms
        backoff_ms = min(2 * backoff_ms, MAX_BACKOFF_MS)


def _find_unconfirmed(tx: Transaction, context: NodeContext) -> dict[bytes, list[bytes]]:
    """Return, by teller, the IDs of the ballots that still lack a quorum and that this teller has not confirmed."""
    state = context.require_state()
    unconfirmed: dict[bytes, list[bytes]] = {}
    for ballot in own_ballots.get_pending_ballots(tx, context.member_id).values():
        if not ballot.is_delivered(state):
            for teller_id in set(state.tellers) - ballot.get_holders(state):
                unconfirmed.setdefault(teller_id, []).append(ballot.statement.statement_id)
    return unconfirmed


async def _request_ballots(connection: PeerConnection, ballot_ids: list[bytes]) -> list[bytes]:
    try:
        return (await connection.request_with_retry(ItemsRequest(0, ballot_ids), ItemsResponse)).statements
    except NoResponseError as error:
        log.debug("Cannot confirm ballots with %r: %s", connection, error)
        return []
