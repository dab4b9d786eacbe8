"""Tests for responses to requests that no honest node sends."""

from __future__ import annotations

from coopnode.node.p2p.request_handlers import handle_request
from coopnode.protocol.limits import MAX_INT
from coopnode.protocol.p2p.messages import (
    BlocksRequest,
    BlocksResponse,
    ChangesRequest,
    ChangesResponse,
    DataRequest,
    DeltaRequest,
    DeltaResponse,
)
from tests.support.members import InMemoryCoop


def send_request(net: InMemoryCoop, request: DataRequest) -> object:
    return net["anna"].context.database.read(handle_request, request)


def test_out_of_range_cursor_is_treated_as_past_the_end(net: InMemoryCoop) -> None:
    """Otherwise each such request would cause an internal error and a traceback in the log."""
    net.create_coop("anna")
    context = net["anna"].context
    nonce = context.database.read(lambda tx: tx.meta.get("store_nonce")) or b""
    post_commit = send_request(net, ChangesRequest(1, nonce, MAX_INT, bytes(32)))
    blocks = send_request(net, BlocksRequest(1, MAX_INT))
    assert isinstance(post_commit, ChangesResponse)
    assert (post_commit.heads, post_commit.statements, post_commit.has_more) == ([], [], False)
    assert isinstance(blocks, BlocksResponse)
    assert (blocks.certificates, blocks.has_more) == ([], False)
    ops = send_request(
        net, DeltaRequest(1, context.member_id, 0, context.database.read(context.publisher.get_epoch), MAX_INT)
    )
    assert isinstance(ops, DeltaResponse)
    assert ops.segments == []
    context.write(lambda tx: tx.peers.set_cursor(bytes(20), nonce, MAX_INT))
    assert context.database.read(lambda tx: tx.peers.get_cursor(bytes(20))) == (nonce, 2**63 - 1)
