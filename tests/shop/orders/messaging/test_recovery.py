"""Tests for recovering messages after a restore from backup, without selling anything twice."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing, ListInventory, SetStock
from coopnode.node.p2p.messaging import outbox, recovery
from coopnode.node.p2p.request_handlers import indicates_rollback
from coopnode.node.state.publisher import RECOVER_SINCE_KEY, HaltReason, PublisherPhase
from coopnode.protocol.p2p.messages import ChangesRequest
from coopnode.shop.orders.descriptions import describe_pending_delivery
from coopnode.shop.orders.rpc_schemas import SubmitOrderAction
from tests.support import members, order_environment
from tests.support.message_recovery import back_up, catch_up, restore
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc

NAMES = {"anna": "seller", "bert": "buyer"}


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Add bread with untracked stock. Selling it publishes nothing."""
    scenario = order_environment.create_environment(tmp_path)
    scenario.net.run_operation(
        "anna", rpc(AddListing), sku="bread", listing=order_environment.FLOUR | {"title": "Bread"}
    )
    scenario.net.run_operation("anna", rpc(SetStock), sku="bread", available=True)
    yield scenario
    scenario.net.close()


def stock_quantity(market: OrderEnvironment, sku: str = "flour") -> int:
    (listing,) = [
        item for item in market.net.run_operation("anna", rpc(ListInventory))["listings"] if item["sku"] == sku
    ]
    return int(listing["quantity"])


def order_summary(market: OrderEnvironment, name: str, order: str) -> Any:
    view = market.view_order(name, order)
    return view["status"], view["number"], [item["message_id"] for item in view["history"]], view["lines"]


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("sku", ["flour", "bread"])
def test_order_lost_in_restore_is_recovered(market: OrderEnvironment, name: str, sku: str) -> None:
    back_up(market, name)
    order = market.buy((sku, 3))
    market.send_event("anna", order, "shipment")
    before = order_summary(market, "anna", order)
    restore(market, name)
    assert order_summary(market, "anna", order) == order_summary(market, "bert", order) == before
    if sku == "flour":
        assert stock_quantity(market) == 47


def test_loss_goes_unnoticed_without_rollback_detection(
    market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(members, "indicates_rollback", lambda *_: False)
    back_up(market, "bert")
    market.buy(("bread", 1))
    restore(market, "bert")
    assert market.list_orders("bert", side="buyer")["total"] == 0


def test_order_in_progress_is_sold_once(market: OrderEnvironment) -> None:
    """The backup has the request but no reply. Acting before recovery would quote and sell again."""
    market.net.offline.add("anna")
    order = market.buy()
    market.net.offline.clear()
    market.post.is_lost = lambda source, _: source == "anna"
    market.post.retry_now("bert")
    market.post.deliver_from("bert")
    back_up(market, "anna")
    market.post.is_lost = lambda source, target: False
    market.post.retry_now("bert")
    market.net.clock.tick(1)
    market.post.deliver_all()
    before = order_summary(market, "bert", order)
    assert (before[0], stock_quantity(market)) == ("accepted", 47)
    restore(market, "anna")
    assert order_summary(market, "anna", order) == order_summary(market, "bert", order) == before
    assert stock_quantity(market) == 47


def test_cancelled_order_is_restocked_once(market: OrderEnvironment) -> None:
    order = market.buy(("flour", 5))
    back_up(market, "anna")
    market.send_event("bert", order, "cancel")
    assert stock_quantity(market) == 50
    restore(market, "anna")
    assert (market.view_order("anna", order)["status"], stock_quantity(market)) == ("canceled", 50)


def test_the_same_backup_can_be_restored_twice(market: OrderEnvironment) -> None:
    back_up(market, "anna")
    first = market.buy()
    restore(market, "anna")
    second = market.buy()
    restore(market, "anna")
    for order in (first, second):
        assert order_summary(market, "anna", order) == order_summary(market, "bert", order)
    assert market.view_order("anna", first)["number"] != market.view_order("anna", second)["number"]
    assert stock_quantity(market) == 44


def test_message_sent_after_restore_follows_recovered_ones(market: OrderEnvironment) -> None:
    order = market.buy()
    back_up(market, "anna")
    market.send_event("anna", order, "comment", text="Before.")
    market.net.stop("anna")
    market.net.restore("anna", "backup")
    market.net.start("anna")
    market.send_event("anna", order, "comment", text="After.")
    catch_up(market, "anna")
    texts = [item["text"] for item in market.view_order("bert", order)["history"] if item["action"] == "comment"]
    assert texts == ["Before.", "After."]
    assert order_summary(market, "anna", order) == order_summary(market, "bert", order)


def test_late_receipt_of_a_lost_machine_does_not_cancel_the_resending(market: OrderEnvironment) -> None:
    order = market.buy()
    back_up(market, "anna")
    bert = market.net["bert"].context
    market.net.run_operation(
        "bert", rpc(SubmitOrderAction), order=order, action="comment", data={"text": "Ring twice."}
    )
    (batch,) = bert.database.read(outbox.build_due_batches, bert, ())
    late_results = market.post.receive("anna", [envelope.data for envelope in batch.envelopes])
    market.post.run_maintenance()
    market.net.connect("anna")
    market.net.stop("anna")
    market.net.restore("anna", "backup")
    market.net.start("anna")
    market.net.connect("anna")
    market.post.publish_contacts()
    assert bert.database.read(recovery.load_recovery_requests)

    bert.write(outbox.record_delivery_results, bert, batch, late_results)
    catch_up(market, "anna")

    assert order_summary(market, "anna", order) == order_summary(market, "bert", order)


def test_halted_copy_leaves_an_order_with_its_buyer(market: OrderEnvironment) -> None:
    back_up(market, "anna")
    old_copy = market.net["anna"].context
    old_copy.write(old_copy.publisher.halt, HaltReason.DUPLICATE_NODE)
    order = market.buy(("flour", 1))
    assert market.list_orders("anna")["total"] == 0
    (pending,) = market.net["bert"].context.database.read(lambda tx: tx.messages.list_unacknowledged())
    notice = describe_pending_delivery(pending, "Anna", is_cut_off=False)
    assert str(notice).endswith("their server cannot accept it at the moment.")

    market.net.stop("anna")
    market.net.restore("anna", "backup")
    market.net.start("anna")
    catch_up(market, "anna")

    assert market.view_order("bert", order)["status"] == "accepted"


def test_restarted_node_sells_before_it_has_caught_up(market: OrderEnvironment) -> None:
    market.net.stop("anna")
    market.net.start("anna")
    order = market.buy(("flour", 1))
    assert (market.view_order("bert", order)["status"], stock_quantity(market)) == ("accepted", 49)


def test_resend_request_is_honored_after_crash(market: OrderEnvironment) -> None:
    """Bert sees Anna's resend request but crashes before resending."""
    back_up(market, "anna")
    market.buy()
    bert = market.net["bert"].context
    recalls = bert.database.read(recovery.load_recovery_requests)
    assert recalls == []
    restore(market, "anna")
    (recall,) = bert.database.read(recovery.load_recovery_requests)
    assert recall[0] == market.net["anna"].member_id
    bert.write(lambda tx: tx.meta.set_int(f"recovery_request/{recall[0].hex()}", 0))
    assert bert.commit(recovery.serve_recovery_requests, bert, [recall])[1].has_outgoing_messages
    assert not bert.commit(recovery.serve_recovery_requests, bert, [recall])[1].has_outgoing_messages, (
        "a request is answered only once"
    )


def test_rollback_is_detected_from_peer_cursor(market: OrderEnvironment) -> None:
    context = market.net["bert"].context

    def detects_rollback(nonce: bytes, ahead: int) -> bool:
        return context.database.read(
            lambda tx: indicates_rollback(tx, ChangesRequest(0, nonce, tx.gossip_items.get_last_seq() + ahead, b""))
        )

    first = context.database.read(lambda tx: tx.meta.get("store_nonce"))
    assert first is not None
    assert [detects_rollback(first, 0), detects_rollback(first, 1), detects_rollback(bytes(8), 1)] == [
        False,
        True,
        False,
    ]
    assert detects_rollback(b"unheard!", 0), "an unknown store generation indicates a rollback"
    context.write(context.publisher.report_data_loss, market.net["anna"].member_id, b"unheard!")
    assert not detects_rollback(b"unheard!", 0), "the rollback was already reported"
    assert not detects_rollback(first, 1), "the cursor belongs to an earlier generation"


def test_peer_cannot_trigger_repeated_resend_requests(market: OrderEnvironment) -> None:
    """An open database cannot be restored, so only the first rollback report is accepted."""
    context = market.net["bert"].context
    adversary = market.net["anna"].member_id
    context.write(context.publisher.report_data_loss, adversary, b"first...")
    recall = context.database.read(lambda tx: tx.meta.get_int(RECOVER_SINCE_KEY))
    context.write(context.publisher.report_data_loss, adversary, b"second..")
    assert context.database.read(lambda tx: tx.meta.get_int(RECOVER_SINCE_KEY)) == recall > 0


def test_recovery_resumes_after_crash(market: OrderEnvironment) -> None:
    """The catalog is already recovered, so it no longer reveals that messages are missing."""
    net = market.net
    net.create_member("cora")
    net.join("cora", net.create_invitation("anna"))
    net.sync_blocks()
    net.connect("cora")
    back_up(market, "anna")
    order = market.buy(("flour", 1))
    net.offline.add("cora")
    market.post.run_maintenance()
    net.stop("anna")
    net.restore("anna", "backup")
    net.start("anna")
    net.connect("anna")
    assert net["anna"].phase is PublisherPhase.READY
    net.stop("anna")
    net.start("anna")
    net.offline.clear()
    catch_up(market, "anna")
    assert order_summary(market, "anna", order) == order_summary(market, "bert", order)
