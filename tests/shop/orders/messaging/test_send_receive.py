"""Tests for duplicate, reordered, corrupted and unauthorized messages.

Each defense also has a control that disables it and shows the resulting failure.
"""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.p2p.messaging import send_receive
from coopnode.node.p2p.messaging.send_receive import MessageBox, MessageHandler, MessageThread, load_thread
from coopnode.node.storage import RejectedValueError
from coopnode.node.storage.tables.messages import MessageTable
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.messaging import envelopes as messaging_envelopes
from coopnode.protocol.messaging import messages
from coopnode.shop.orders.handlers import HANDLERS
from tests.node.p2p.messaging.builders import make_envelope, make_message
from tests.support.order_environment import OrderEnvironment

COMMENT = {"event": "comment", "text": "It is all paid."}


def count_messages(market: OrderEnvironment, name: str) -> int:
    """Return the number of messages stored on a node."""
    return market.net[name].context.database.read(
        lambda tx: len(tx.messages.list_ids_with_member(market.net[OTHER[name]].member_id, 0))
    )


OTHER = {"anna": "bert", "bert": "anna"}


def deliver(market: OrderEnvironment, to: str, data: bytes) -> str:
    ((result, _),) = market.post.receive(to, [data])
    return result


def event_kinds(market: OrderEnvironment, name: str, order: str) -> list[Any]:
    return [event["action"] for event in market.view_order(name, order)["history"]]


# Duplicate, reordered and corrupted messages


def test_duplicate_is_acknowledged_and_has_no_effect(market: OrderEnvironment) -> None:
    order = market.buy()
    before = market.view_order("anna", order), market.net["anna"].version, count_messages(market, "anna")
    for _, to, data in list(market.post.sent):
        assert deliver(market, to, data) == messaging_envelopes.RECEIVED
    market.post.deliver_all()
    assert (market.view_order("anna", order), market.net["anna"].version, count_messages(market, "anna")) == before


def test_duplicate_raises_without_position_check(market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    market.buy()
    monkeypatch.setattr(MessageTable, "get_id_at", lambda *_: None)
    with pytest.raises(RejectedValueError):
        deliver(market, *market.post.sent[0][1:])


def test_reordered_messages_yield_same_order_history(market: OrderEnvironment) -> None:
    market.net.offline.add("anna")
    order = market.buy(price_limit=None)
    market.send_event("bert", order, "comment", text="First.")
    market.send_event("bert", order, "comment", text="Second.")
    market.net.offline.clear()
    envelopes = {data: None for _, to, data in market.post.sent if to == "anna"}
    for data in reversed(envelopes):
        assert deliver(market, "anna", data) == messaging_envelopes.RECEIVED
    market.post.retry_now("bert")
    market.post.deliver_all()
    assert (
        event_kinds(market, "anna", order)
        == event_kinds(market, "bert", order)
        == ["request_quote", "comment", "comment", "quote"]
    )


def test_node_does_not_reply_while_thread_has_gaps(market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    """A later message from the buyer arrives before an earlier one."""
    order = market.buy(price_limit=None)
    bert = market.net["bert"]
    anna = market.net["anna"]
    thread_id = bytes.fromhex(order)
    late = make_message(bert, anna, thread_id, COMMENT, number=2, read=1)

    def next_number() -> int:
        state = anna.context.database.read(lambda tx: load_thread(tx, thread_id))
        return state.next_numbers[messages.make_party_id(anna.member_id)]

    assert deliver(market, "anna", make_envelope(late, bert, anna)) == messaging_envelopes.RECEIVED
    with pytest.raises(Exception, match="have not arrived yet"):
        market.send_event("anna", order, "comment", text="Which one?")
    assert next_number() == 1
    monkeypatch.setattr(MessageThread, "has_gaps", False)
    market.send_event("anna", order, "comment", text="Which one?")
    assert next_number() == 2


def test_bit_flip_anywhere_in_envelope_is_rejected(market: OrderEnvironment) -> None:
    market.buy()
    data = next(data for _, to, data in market.post.sent if to == "anna")
    reasons = {
        deliver(market, "anna", data[:offset] + bytes([data[offset] ^ 1]) + data[offset + 1 :])
        for offset in range(0, len(data), 41)
    }
    assert reasons <= set(RejectionReason)
    assert RejectionReason.BAD_SIGNATURE in reasons


# Authorization


def test_forged_author_is_rejected(market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    order = market.buy()
    anna = market.net["anna"]
    bert = market.net["bert"]
    forged = make_message(bert, anna, bytes.fromhex(order), COMMENT, number=2, read=2, signer=anna)
    assert deliver(market, "anna", make_envelope(forged, bert, anna)) == RejectionReason.BAD_SIGNATURE
    monkeypatch.setattr(messages, "verify_direct_message", lambda *_: None)
    assert deliver(market, "anna", make_envelope(forged, bert, anna)) == messaging_envelopes.RECEIVED


@pytest.fixture
def cora(market: OrderEnvironment) -> str:
    """Add a third member, who is not a party to any thread."""
    market.net.create_member("cora")
    market.net.join("cora", market.net.create_invitation("anna"))
    market.net.sync_blocks()
    market.net.connect("cora")
    market.post.publish_contacts()
    return "cora"


def test_third_party_cannot_write_to_thread(
    market: OrderEnvironment, cora: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    order = market.buy()
    third = market.net[cora]
    anna = market.net["anna"]
    envelope = make_envelope(make_message(third, anna, bytes.fromhex(order), COMMENT, read=2), third, anna)
    assert deliver(market, "anna", envelope) == RejectionReason.NOT_A_PARTY
    assert market.view_order("anna", order)["status"] == "accepted"
    permissive_handler = MessageHandler(lambda *_: None, lambda *_: None, lambda _: None, lambda _: True)
    monkeypatch.setitem(HANDLERS, "order", permissive_handler)
    assert deliver(market, "anna", envelope) == RejectionReason.NOT_A_PARTY  # The thread ID alone excludes them.


def test_sender_recipient_and_kind_are_validated(market: OrderEnvironment, cora: str) -> None:
    third = market.net[cora]
    anna = market.net["anna"]
    bert = market.net["bert"]
    quote_request = {"event": "request_quote", "items": [["flour", 1]]}
    forwarded = make_message(bert, anna, bytes(16), quote_request)
    assert deliver(market, "anna", make_envelope(forwarded, third, anna)) == RejectionReason.NOT_A_PARTY
    for_bert = make_message(third, bert, bytes(16), quote_request)
    assert deliver(market, "anna", make_envelope(for_bert, third, anna)) == RejectionReason.NOT_A_PARTY
    assert (
        deliver(market, "anna", make_envelope(make_message(third, anna, bytes(16), {}, kind="hymn"), third, anna))
        == "unknown_kind"
    )


def test_seller_cannot_restart_thread_as_buyer(market: OrderEnvironment) -> None:
    """The member who starts a thread is the buyer, so a second opening message must be rejected."""
    market.net.offline.add("anna")
    order = market.buy()
    anna = market.net["anna"]
    bert = market.net["bert"]
    restart = make_message(anna, bert, bytes.fromhex(order), {"event": "request_quote", "items": [["x", 1]]})
    assert deliver(market, "bert", make_envelope(restart, anna, bert)) == RejectionReason.NOT_A_PARTY
    assert market.view_order("bert", order)["side"] == "buyer"


@pytest.mark.parametrize(("read", "expected"), [(9, RejectionReason.UNSOLICITED), (2, messaging_envelopes.RECEIVED)])
def test_reply_to_nonexistent_message_is_rejected(market: OrderEnvironment, read: int, expected: str) -> None:
    """Otherwise a buyer could plant a cancellation that takes effect just before the shipment."""
    order = market.buy()
    anna = market.net["anna"]
    bert = market.net["bert"]
    hidden = make_message(bert, anna, bytes.fromhex(order), {"event": "cancel"}, number=2, read=read)
    assert deliver(market, "anna", make_envelope(hidden, bert, anna)) == expected
    assert market.view_order("anna", order)["status"] == (
        "canceled" if expected == messaging_envelopes.RECEIVED else "accepted"
    )


def test_planted_cancellation_blocks_shipment_without_reply_check(
    market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    order = market.buy()
    anna = market.net["anna"]
    bert = market.net["bert"]
    hidden = make_message(bert, anna, bytes.fromhex(order), {"event": "cancel"}, number=2, read=9)
    monkeypatch.setattr(messages.DirectMessage, "get_read_count", lambda *_: 0)
    assert deliver(market, "anna", make_envelope(hidden, bert, anna)) == messaging_envelopes.RECEIVED
    assert market.view_order("anna", order)["status"] == "accepted"
    with pytest.raises(InvalidInputError, match="have not arrived"):
        market.send_event("anna", order, "shipment")


def test_message_does_not_revive_deleted_thread(market: OrderEnvironment) -> None:
    order = market.buy()
    thread_id = bytes.fromhex(order)
    context = market.net["bert"].context
    context.write(lambda tx: tx.messages.delete_thread(thread_id))
    market.send_event("anna", order, "comment", text="On its way.")
    assert context.database.read(lambda tx: tx.messages.list_thread(thread_id)) == []
    assert market.net["anna"].context.database.read(lambda tx: tx.messages.list_unacknowledged()) == []


# Atomicity and recovery


def test_message_and_its_effects_are_stored_atomically(
    market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The recipient crashes while replying. The sender gets no receipt and retries."""
    handler = HANDLERS["order"]

    def crash(box: MessageBox, thread_id: bytes) -> None:
        handler.handle_thread(box, thread_id)
        if box.context is market.net["anna"].context:
            raise KeyboardInterrupt

    monkeypatch.setitem(
        HANDLERS,
        "order",
        MessageHandler(handler.validate, crash, handler.process_pending, handler.should_resend),
    )
    with pytest.raises(KeyboardInterrupt):
        market.buy()
    assert count_messages(market, "anna") == 0
    monkeypatch.undo()
    market.post.retry_now("bert")
    market.post.deliver_all()
    (order,) = market.list_orders("bert", side="buyer")["orders"]
    assert (order["status"], count_messages(market, "anna")) == ("accepted", 4)


def test_restored_node_waits_before_acting(market: OrderEnvironment) -> None:
    context = market.net["anna"].context
    assert context.database.read(lambda tx: MessageBox(tx, context).can_auto_reply)
    context.write(context.publisher.report_data_loss, context.member_id)
    assert not context.database.read(lambda tx: MessageBox(tx, context).can_auto_reply)
    market.net.clock.tick(send_receive.RECOVERY_GRACE_MS / 60_000)
    assert context.database.read(lambda tx: MessageBox(tx, context).can_auto_reply)
