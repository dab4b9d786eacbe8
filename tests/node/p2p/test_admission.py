"""A completed handshake alone earns a peer nothing: it must be on the roster, and stay there."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.state import keystore
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import PingMessage, PongMessage, PushMessage
from tests.support.network import connect_peer, honest_responder, run_cluster, wait_until
from tests.support.rpc import rpc


async def test_stranger_is_not_synced_with_and_cannot_push(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        (anna,) = await cluster.create_coop("anna")
        stranger = (await cluster.start("mallory")).context
        bundle = anna.context.database.read(lambda tx: tx.blocks.get_genesis())
        assert bundle is not None
        stranger.write(stranger.import_genesis, bundle, anna.context.require_coop().coop_id)
        async with connect_peer(stranger, anna, honest_responder(stranger), send_status=False) as peer:
            await peer.send(PushMessage([bytes(100)], [], []), PingMessage(1))
            await wait_until(lambda: peer.get_received(PongMessage) or peer.closed, "for the pong")
            assert anna.node.get_connections() == {}, "anti-entropy sends its items to any of these"
            assert (peer.closed, anna.get_rejections()) == (None, {})


async def test_member_that_leaves_loses_its_open_connection(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        broadcaster = anna.node.gossiper.broadcaster
        await wait_until(lambda: any(connection in broadcaster for connection in anna.get_open_connections()))
        # If bert announces the block before anna has processed it, only this timeout closes the connection.
        monkeypatch.setattr("coopnode.node.p2p.admission.ADMISSION_TIMEOUT_S", 5.0)
        await bert.run_operation(rpc(LeaveCoop))
        await wait_until(lambda: not bert.context.is_member, "for bert to learn of the block")
        await wait_until(lambda: not anna.get_open_connections(), "for the connection to close")


@pytest.mark.parametrize("is_gossip", [True, False])
async def test_session_ends_when_its_key_is_replaced(tmp_path: Path, is_gossip: bool) -> None:
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        await wait_until(anna.node.get_connections, "for the connection")
        (connection,) = anna.node.get_connections().values()
        # bert's node does not get the new key, so it stands for the thief.
        rotation = keystore.rotate_keys(bert.context.keys, 1, bert.context.env.random_bytes).identity_log[-1]
        if is_gossip:
            await anna.node.ingest_items([(ItemKind.IDENTITY, rotation)], connection)
        else:  # as from a restored member's link, before any block records the key
            await anna.node.import_blocks([], [rotation])
        assert not connection.is_open  # A block would close it too, but there may be no quorum for one.
        await wait_until(lambda: not anna.node.get_connections(), "for the session to close")
