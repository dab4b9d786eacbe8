"""The relay endpoints for direct messages: delivery, polling and authentication."""

from __future__ import annotations

import asyncio
import io
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from coopnode.node.p2p.messaging import addresses_and_relays, keys
from coopnode.node.p2p.messaging.http_requests import MESSAGES_PATH, RELAY_FETCH_PATH
from coopnode.node.p2p.peer_client import MSGPACK_CONTENT_TYPE
from coopnode.node.state.context import NodeContext
from coopnode.node.state.publisher import HaltReason
from coopnode.node.storage import Transaction
from coopnode.protocol.limits import MAX_PACKET_BATCH_BYTES
from coopnode.protocol.messaging import envelopes, messages
from tests.support.tunnels import tunnel_session
from tests.support.web_harness import LocalCoop, RunningNode, running_node

ASK = {"event": "request_quote", "items": [["flour", 1]]}


@pytest.fixture
def coop(tmp_path: Path) -> LocalCoop:
    """Anna is Bert's relay; Cora sends him messages."""
    local_coop = LocalCoop(tmp_path)
    anna, bert, _ = local_coop.create("Anna", "Bert", "Cora")

    def publish_contact(tx: Transaction) -> None:
        fields = {"encryption_key": keys.ensure_current_key(tx, bert.context), "relays": [anna.context.member_id]}
        bert.context.publish_contact(tx, [], fields)

    def publish_key(tx: Transaction) -> None:
        fields = {"encryption_key": keys.ensure_current_key(tx, anna.context), "relays": []}
        anna.context.publish_contact(tx, [], fields)

    bert.context.write(publish_contact)
    anna.context.write(publish_key)
    local_coop.sync()
    return local_coop


@pytest.fixture
async def anna(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    async with running_node(coop.shops[0]) as server:
        yield server
    for shop in coop.shops[1:]:
        shop.close()


async def post(
    node: RunningNode, path: str, body: bytes, content_type: str = MSGPACK_CONTENT_TYPE
) -> tuple[int, bytes]:
    async with (
        tunnel_session(node.node.context, node.url) as client,
        client.post(path, data=io.BytesIO(body), headers={"Content-Type": content_type}) as response,
    ):
        return response.status, await response.read()


def poll_request(caller: NodeContext, relay: bytes, seed: bytes = b"") -> bytes:
    return envelopes.sign_packet(
        envelopes.FETCH,
        member_id=caller.member_id,
        epoch=0,
        recipient_id=relay,
        coop_id=caller.require_coop().origin_id,
        seed=seed or caller.keys.signing_seed,
        acknowledged=b"",
    ).to_bytes()


def encrypted_envelope(author: NodeContext, to: NodeContext) -> bytes:
    coop_id = author.require_coop().origin_id
    seed = author.keys.signing_seed
    message = messages.sign_direct_message(
        "order",
        ASK,
        author=messages.make_party_id(author.member_id),
        epoch=0,
        thread_id=messages.make_thread_id("order", author.member_id, to.member_id, b""),
        number=0,
        read_counts={messages.make_party_id(to.member_id): 0},
        sent_at_ms=0,
        salt=bytes(messages.SALT_BYTES),
        coop_id=coop_id,
        seed=seed,
    )
    recipient = author.database.read(addresses_and_relays.get_contact, to.member_id)
    assert recipient is not None
    return envelopes.encrypt_envelope(
        message,
        None,
        member_id=author.member_id,
        recipient_id=to.member_id,
        public_key=recipient.fields["encryption_key"],
        epoch=0,
        coop_id=coop_id,
        seed=seed,
        content_key=bytes(32),
    ).to_bytes()


async def test_long_poll_returns_when_a_message_arrives(coop: LocalCoop, anna: RunningNode) -> None:
    bert, cora = (shop.context for shop in coop.shops[1:])
    relay = anna.node.context.member_id
    polls = [
        asyncio.create_task(post(anna, f"{RELAY_FETCH_PATH}?wait=25", poll_request(bert, relay))) for _ in range(2)
    ]
    assert await post(anna, RELAY_FETCH_PATH, poll_request(bert, relay)) == (200, envelopes.encode_packet_batch([]))
    encrypted = encrypted_envelope(cora, bert)
    _, receipts = await post(anna, MESSAGES_PATH, envelopes.encode_packet_batch([encrypted]))
    assert envelopes.decode_delivery_results(receipts) == [(envelopes.STORED, b"")]
    async with asyncio.timeout(20):  # shorter than the poll's wait
        assert await asyncio.gather(*polls) == [(200, envelopes.encode_packet_batch([encrypted]))] * 2


async def test_shutdown_releases_long_polls(coop: LocalCoop, anna: RunningNode) -> None:
    """Regression: a long poll by a member without a public address delayed restarts by 20 s."""
    bert = coop.shops[1].context
    relay = anna.node.context.member_id
    waiting = asyncio.create_task(post(anna, f"{RELAY_FETCH_PATH}?wait=25", poll_request(bert, relay)))
    assert await post(anna, RELAY_FETCH_PATH, poll_request(bert, relay)) == (200, envelopes.encode_packet_batch([]))
    async with asyncio.timeout(20):  # shorter than the poll's wait
        anna.node.recent_changes.close()
        assert await waiting == (200, envelopes.encode_packet_batch([]))
        assert await post(anna, f"{RELAY_FETCH_PATH}?wait=25", poll_request(bert, relay)) == (
            200,
            envelopes.encode_packet_batch([]),
        )


async def test_only_the_recipient_can_fetch_messages(coop: LocalCoop, anna: RunningNode) -> None:
    bert, cora = (shop.context for shop in coop.shops[1:])
    relay = anna.node.context.member_id
    await post(anna, MESSAGES_PATH, envelopes.encode_packet_batch([encrypted_envelope(cora, bert)]))
    for request, problem in (
        (poll_request(bert, relay, cora.keys.signing_seed), b"bad_signature"),
        (poll_request(bert, cora.member_id), b"wrong_relay"),
        (encrypted_envelope(cora, bert), b"wrong_relay"),
    ):
        status, response = await post(anna, RELAY_FETCH_PATH, request)
        assert status == 400
        assert problem in response
    assert await post(anna, RELAY_FETCH_PATH, poll_request(cora, relay)) == (200, envelopes.encode_packet_batch([]))


async def test_invalid_message_post_is_rejected(anna: RunningNode) -> None:
    assert (await post(anna, MESSAGES_PATH, b"\x90", "text/plain"))[0] == 415
    assert (await post(anna, MESSAGES_PATH, b"no mail"))[0] == 400
    assert (await post(anna, MESSAGES_PATH, bytes(MAX_PACKET_BATCH_BYTES + 1)))[0] == 413
    _, receipts = await post(anna, MESSAGES_PATH, envelopes.encode_packet_batch([bytes(100)]))
    ((verdict, _),) = envelopes.decode_delivery_results(receipts)
    assert verdict not in (envelopes.RECEIVED, envelopes.STORED)


async def test_halted_copy_sends_the_sender_on_but_still_relays(coop: LocalCoop, anna: RunningNode) -> None:
    context = anna.node.context
    bert = coop.shops[1].context
    cora = coop.shops[2].context
    await anna.node.write(lambda tx: context.publisher.halt(tx, HaltReason.DUPLICATE_NODE))
    for recipient, expected in ((context, 503), (bert, 200)):
        batch = envelopes.encode_packet_batch([encrypted_envelope(cora, recipient)])
        assert (await post(anna, MESSAGES_PATH, batch))[0] == expected


async def test_relay_serves_a_successor_coop(
    coop: LocalCoop, anna: RunningNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coopnode.node.state.local_coop_state.LocalCoopView.origin_id", b"p" * 32)
    bert, cora = (shop.context for shop in coop.shops[1:])
    batch = envelopes.encode_packet_batch([encrypted_envelope(cora, bert)])
    await post(anna, MESSAGES_PATH, batch)
    assert await post(anna, RELAY_FETCH_PATH, poll_request(bert, anna.node.context.member_id)) == (200, batch)
