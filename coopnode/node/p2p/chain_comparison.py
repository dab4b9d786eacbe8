"""Find out whether a peer whose latest block this node lacks is on another chain.

Such members stay connected, so that catalogs and orders go on. See protocol/spec/consensus.md §10.4.
"""

from __future__ import annotations

from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.host import PeerHost
from coopnode.node.state.consensus import chain_forks
from coopnode.node.state.consensus.chain_forks import ChainFork
from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.gossip_items import MAX_SEQ
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import blocks, versions
from coopnode.protocol.p2p.messages import BlocksRequest, BlocksResponse, StatusMessage

MAX_CHAIN_BYTES = 32 * 2**20
"""A longer chain is not compared. It belongs to a co-op with far too many tellers to fork by accident."""


async def is_on_other_chain(host: PeerHost, connection: PeerConnection, status: StatusMessage) -> bool:
    """Return whether the peer has proved a fork, and keep the record for the operator up to date.

    Call after fetching the peer's blocks. The chains are compared at most once per connection. Raises NoResponseError.
    """
    peer = connection.peer or b""
    context = host.context
    state = context.require_state()
    if not context.is_member or not state.is_member(peer) or versions.is_left_behind(state):
        return False

    def look_up(tx: Transaction) -> tuple[bool, bool]:
        is_known = any(fork.member_id == peer for fork in chain_forks.load_forks(tx, state))
        return chain_forks.has_block(tx, min(status.slot, MAX_SEQ), status.block_id), is_known

    is_shared, is_known = await host.read(look_up)
    if not is_shared and connection.has_compared_chains:
        return is_known
    try:
        fork = None if is_shared else await _compare(host, connection, peer)
    except ProtocolError:  # a malformed certificate
        fork = None
    if is_known or fork is not None:
        await host.write(chain_forks.save_fork, state, peer, fork)
    return fork is not None


async def _compare(host: PeerHost, connection: PeerConnection, peer: bytes) -> ChainFork | None:
    connection.has_compared_chains = True
    chain: dict[bytes, None] = {}  # an ordered set, because pages can overlap
    slot = received_bytes = 0
    while received_bytes < MAX_CHAIN_BYTES:
        response = await connection.request_with_retry(BlocksRequest(0, slot), BlocksResponse)
        chain.update(dict.fromkeys(response.certificates))
        received_bytes += sum(map(len, response.certificates))
        if not response.has_more or not response.certificates:
            await host.import_blocks([], response.identities)
            coop = host.context.require_coop()
            now_ms = host.context.system_env.now_ms()
            return await host.read(chain_forks.find_fork, coop, peer, list(chain), now_ms)
        # Its last block may have been discarded with a change of tellers, and share its slot with the next one.
        slot = blocks.decode_certificate(response.certificates[-1]).blocks[0].slot
    return None
