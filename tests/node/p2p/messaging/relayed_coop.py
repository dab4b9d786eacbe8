"""A co-op whose messages go through relays."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.node.storage import Transaction
from coopnode.node.storage.tables.messages import OutboxEntry
from tests.node.p2p.messaging.builders import make_message
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.members import InMemoryCoop, MemberNode

QUOTE_REQUEST = {"event": "request_quote", "items": [["flour", 1]]}


@pytest.fixture
def transport(tmp_path: Path) -> Iterator[FakeTransport]:
    """Set up three members. Cora is the relay for Anna's messages to Bert."""
    net = InMemoryCoop(tmp_path)
    net.create_coop("anna", "bert", "cora")
    fake = FakeTransport(net)
    fake.publish_contacts()
    yield fake
    net.close()


def queue_message(transport: FakeTransport, author: str = "anna", text: str = "x") -> bytes:
    """Queue a message for Bert and return its ID."""
    context = transport.net[author].context
    bert = transport.net["bert"].member_id
    message = make_message(transport.net[author], transport.net["bert"], None, QUOTE_REQUEST | {"text": text})

    def enqueue(tx: Transaction) -> None:
        tx.messages.add(message.thread_id, message.author, 0, message.message_id, message.signed.to_bytes(), None, 0)
        tx.messages.enqueue(message.message_id, bert, context.env.now_ms())

    context.write(enqueue)
    return message.message_id


def pending_messages(transport: FakeTransport) -> list[OutboxEntry]:
    return transport.net["anna"].context.database.read(lambda tx: tx.messages.list_unacknowledged())


def relayed_size(shop: MemberNode) -> int:
    return shop.context.database.read(lambda tx: tx.relay.get_size_bytes())
