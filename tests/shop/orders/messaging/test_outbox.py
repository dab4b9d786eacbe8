"""Scheduling of outgoing order messages: fairness and clock jumps."""

from __future__ import annotations

import pytest

from coopnode.node.p2p.messaging import outbox
from coopnode.node.storage import Transaction
from coopnode.protocol.limits import MAX_BATCH_PACKETS
from tests.node.p2p.messaging.builders import make_message
from tests.support.order_environment import OrderEnvironment

DAY_MINUTES = 24 * 60


def batch_sizes(market: OrderEnvironment, *busy: str) -> dict[bytes, int]:
    context = market.net["anna"].context
    batches = context.database.read(outbox.build_due_batches, context, [market.net[name].member_id for name in busy])
    return {batch.member_id: len(batch.envelopes) for batch in batches}


def test_backlog_for_one_recipient_does_not_block_others(market: OrderEnvironment) -> None:
    net = market.net
    transport = market.post
    net.create_member("cora")
    net.join("cora", net.create_invitation("anna"))
    net.sync_blocks()
    net.connect("cora")
    transport.publish_contacts()
    anna = net["anna"]
    bert = net["bert"]
    cora = net["cora"]

    def fill_outbox(tx: Transaction) -> None:
        to_bert = make_message(anna, bert, bytes(16), {"event": "comment", "text": "x"})
        to_cora = make_message(anna, cora, bytes(15) + b"1", {"event": "comment", "text": "x"})
        for message in (to_bert, to_cora):
            position = message.thread_id, message.author, message.number
            tx.messages.add(*position, message.message_id, message.signed.to_bytes(), None, 0)
        receipt = b"r" * 200
        for number in range(5 * MAX_BATCH_PACKETS):
            tx.messages.enqueue(number.to_bytes(32), bert.member_id, 1, receipt)
        tx.messages.enqueue(to_cora.message_id, cora.member_id, 2)

    anna.context.write(fill_outbox)
    assert batch_sizes(market) == {bert.member_id: MAX_BATCH_PACKETS, cora.member_id: 1}
    assert batch_sizes(market, "bert") == {cora.member_id: 1}


@pytest.mark.parametrize("days", [1, -1])
def test_message_is_sent_after_clock_jumps_by_a_day(market: OrderEnvironment, days: int) -> None:
    market.net.offline.add("anna")
    market.buy()
    market.net.clock.tick(days * DAY_MINUTES)
    market.net.offline.clear()
    market.post.deliver_all()
    (order,) = market.list_orders("bert", side="buyer")["orders"]
    assert order["status"] == "accepted"


def test_message_waits_if_recipient_has_no_encryption_key(market: OrderEnvironment) -> None:
    net = market.net
    net.create_member("cora")
    net.join("cora", net.create_invitation("anna"))
    net.sync_blocks()
    net.connect("cora")
    context = net["cora"].context
    net.run_operation("cora", lambda tx, _: context.publish_contact(tx, ["http://cora.test"]))
    message = make_message(net["anna"], net["cora"], bytes(16), {"event": "comment", "text": "x"})

    def enqueue(tx: Transaction) -> None:
        tx.messages.add(message.thread_id, message.author, 0, message.message_id, message.signed.to_bytes(), None, 0)
        tx.messages.enqueue(message.message_id, context.member_id, 0)

    net["anna"].context.write(enqueue)
    market.post.deliver_from("anna")
    (pending,) = net["anna"].context.database.read(lambda tx: tx.messages.list_unacknowledged())
    assert "has not published an encryption key" in pending.last_error
