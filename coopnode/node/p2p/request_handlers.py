"""Read-only handlers for peer requests. They run on a reader thread."""

from __future__ import annotations

from collections.abc import Iterable
from itertools import takewhile
from typing import Any

from coopnode.node.p2p.sync.deltas import build_wire_segment
from coopnode.node.state import restore_detection
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction, instance_ids
from coopnode.node.storage.tables.catalogs import StreamState
from coopnode.node.storage.tables.gossip_items import MAX_SEQ, StoredItem
from coopnode.protocol.catalog import head, trie
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.governance.blocks import decode_certificate
from coopnode.protocol.governance.state import MemberEntry
from coopnode.protocol.limits import MAX_ITEMS, MAX_MESSAGE_VALUES, MAX_RESPONSE_BYTES
from coopnode.protocol.p2p import messages, reconciliation
from coopnode.protocol.p2p.items import ItemKind


def handle_request(tx: Transaction, request: messages.DataRequest) -> messages.DataResponse:
    """Return the response to a member's request."""
    match request:
        case messages.ChangesRequest():
            return _handle_since(tx, request)
        case messages.DeltaRequest():
            return _handle_get_deltas(tx, request)
        case messages.TrieRequest():
            return _handle_walk_trie(tx, request)
        case messages.BlocksRequest():
            return _handle_get_blocks(tx, request)
        case messages.ReconcileRequest():
            nonce = tx.meta.get("store_nonce") or bytes(8)
            return reconciliation.build_reconcile_response(
                tx.gossip_items.list_ids(), request, nonce, restore_detection.get_latest_cursor(tx)
            )
        case messages.ItemsRequest():
            lists, _count = _fill_response(filter(None, map(tx.gossip_items.get_by_id, request.ids)))
            return messages.ItemsResponse(request.request, **lists)


def _handle_since(tx: Transaction, request: messages.ChangesRequest) -> messages.ChangesResponse:
    nonce = tx.meta.get("store_nonce") or bytes(8)
    latest_seq = restore_detection.get_latest_cursor(tx)
    if request.frontier == tx.gossip_items.get_frontier():
        return messages.ChangesResponse(request.request, nonce, latest_seq, True, False, [], [], [])
    # A cursor is valid for one store generation only; after a restore it is meaningless.
    cursor = min(request.cursor, latest_seq) if request.store_nonce == nonce else 0
    items = tx.gossip_items.list_after(cursor, MAX_ITEMS)
    lists, count = _fill_response(items)
    has_more = count < len(items) or len(items) == MAX_ITEMS
    cursor = items[count - 1].seq if has_more else latest_seq
    return messages.ChangesResponse(request.request, nonce, cursor, False, has_more, **lists)


def _fill_response(items: Iterable[StoredItem]) -> tuple[dict[str, list[bytes]], int]:
    """Return as many items as fit in a response, by the name of their field, and their number."""
    lists: dict[str, list[bytes]] = {"heads": [], "statements": [], "identities": []}
    size = 0
    for item in items:
        lists[item.kind.value].append(item.data)
        size += len(item.data)
        if size > MAX_RESPONSE_BYTES:
            break
    return lists, sum(map(len, lists.values()))


def indicates_rollback(tx: Transaction, request: messages.ChangesRequest) -> bool:
    """Return whether a peer has synced more from us than we now store, a sign that we restored a backup."""
    if request.store_nonce == tx.meta.get("store_nonce"):
        return not restore_detection.is_valid_cursor(tx, request.cursor)
    own_nonces = instance_ids.get_recorded_ids(tx.meta, instance_ids.STORE_NONCES_KEY)
    return request.store_nonce not in {bytes(instance_ids.ID_BYTES), *own_nonces}


def _handle_get_deltas(tx: Transaction, request: messages.DeltaRequest) -> messages.DeltaResponse:
    stream_state = tx.catalogs.get_stream(StreamId(request.member_id, request.stream))
    if stream_state is None or stream_state.head is None or stream_state.remote_summaries:
        return messages.DeltaResponse(request.request, None, [])  # a partial replica cannot serve deltas
    segments: list[list[Any]] = []
    size = 0
    last_rev = request.from_rev
    version = head.decode_head(stream_state.head).version
    if version.epoch == request.epoch:
        for rev, bodies in tx.catalogs.get_delta_chain(stream_state, request.epoch, min(request.from_rev, MAX_SEQ)):
            segments.append(build_wire_segment(rev, bodies))
            size = size + len(bodies)
            last_rev = rev
    elements = 5 + sum(3 + 3 * len(bodies) for _, bodies in segments)
    is_too_large = size > MAX_RESPONSE_BYTES or len(segments) > MAX_ITEMS or elements > MAX_MESSAGE_VALUES
    if is_too_large or last_rev != version.rev:
        segments = []  # trie sync is cheaper at this distance, or this node used trie sync and has no deltas
    return messages.DeltaResponse(request.request, stream_state.head, segments)


def _handle_walk_trie(tx: Transaction, request: messages.TrieRequest) -> messages.TrieResponse:
    stream_state = tx.catalogs.get_stream(StreamId(request.member_id, request.stream))
    if stream_state is None or stream_state.head is None:
        return messages.TrieResponse(request.request, None, b"", [])
    if head.decode_head(stream_state.head).state_root != request.state_root:
        return messages.TrieResponse(request.request, stream_state.head, b"", [])
    if not request.collection:
        return messages.TrieResponse(request.request, None, trie.encode_state_body(stream_state.all_summaries), [])
    if request.collection in stream_state.remote_summaries:
        # Not replicated here; the peer must ask another node.
        return messages.TrieResponse(request.request, None, b"", [])
    return messages.TrieResponse(request.request, None, b"", _load_trie_nodes(tx, stream_state, request))


def _load_trie_nodes(tx: Transaction, stream_state: StreamState, request: messages.TrieRequest) -> list[list[object]]:
    items: list[list[object]] = []
    size = 0
    for prefix in request.prefixes:
        node = tx.catalogs.get_trie_node(stream_state, request.collection, prefix)
        if isinstance(node, bytes):
            items.append([prefix, 1, node])
            size += len(node)
        else:
            items.append([prefix, 0, [[child.count, child.size, child.hash] for child in node]])
            size += 16 * 40
        if size > MAX_RESPONSE_BYTES:
            break
    return items


def _handle_get_blocks(tx: Transaction, request: messages.BlocksRequest) -> messages.BlocksResponse:
    blocks: list[bytes] = []
    size = 0
    stored_blocks = tx.blocks.list_after(min(request.after_slot, MAX_SEQ), MAX_ITEMS)
    for data in stored_blocks:
        blocks.append(data)
        size += len(data)
        if size > MAX_RESPONSE_BYTES:
            break
    identities = [item.data for item in tx.gossip_items.list_by_kind(ItemKind.IDENTITY)][:MAX_ITEMS]
    has_more = len(blocks) < len(stored_blocks) or len(stored_blocks) == MAX_ITEMS
    return messages.BlocksResponse(request.request, has_more, blocks, identities)


def handle_blocks_request(
    tx: Transaction, request: messages.BlocksRequest, entry: MemberEntry | None
) -> messages.BlocksResponse:
    """Return the blocks that the peer with this roster entry may see; a peer without one gets none.

    A former member gets those up to the end of the membership, so that their node learns of it.
    """
    if entry is None:
        return messages.BlocksResponse(request.request, False, [], [])
    response = _handle_get_blocks(tx, request)
    if entry.is_current:
        return response
    allowed = list(
        takewhile(lambda data: decode_certificate(data).blocks[0].slot <= entry.since_slot, response.certificates)
    )
    has_more = response.has_more and len(allowed) == len(response.certificates)
    return messages.BlocksResponse(request.request, has_more, allowed, response.identities)


def build_status(tx: Transaction, context: NodeContext, peer: bytes) -> messages.StatusMessage:
    """Build the status message for *peer*: our latest governance block and our versions of the peer's catalogs."""
    state = context.require_state()
    peer_heads = [item.data for item in tx.gossip_items.list_by_kind(ItemKind.HEAD, peer)]
    nonce = tx.meta.get("store_nonce") or bytes(8)
    return messages.StatusMessage(
        state.slot, state.block_id, nonce, peer_heads[:16], context.system_env.now_ms(), context.scope.replica.value
    )
