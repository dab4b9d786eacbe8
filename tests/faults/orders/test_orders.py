"""A short version of `make faults-orders`, and tests that it detects overselling and lost orders."""

from __future__ import annotations

import io
from collections.abc import Iterator
from contextlib import closing

import pytest
from hypothesis import HealthCheck, Phase, settings
from hypothesis.stateful import run_state_machine_as_test

from coopnode.node.p2p.messaging import recovery
from coopnode.node.p2p.messaging.send_receive import load_thread
from coopnode.node.state import fork_report, restore_detection
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import reservations
from tests.faults.orders import __main__
from tests.faults.orders.market import MarketInvariantError, SimulatedMarket, remove_templates
from tests.faults.orders.state_machine import EVENT_COUNTS, OrderFaultMachine

pytestmark = pytest.mark.batch


@pytest.fixture(autouse=True, scope="module")
def _clean_up_templates() -> Iterator[None]:
    yield
    remove_templates()


@pytest.mark.long
@pytest.mark.timeout(600)
def test_shops_agree_under_random_faults() -> None:
    run_state_machine_as_test(
        OrderFaultMachine,
        settings=settings(
            max_examples=60,
            stateful_step_count=40,
            deadline=None,
            derandomize=True,
            database=None,
            suppress_health_check=list(HealthCheck),
            phases=[Phase.generate],
        ),
    )
    assert EVENT_COUNTS["ended accepted"] > 10, "too few sales for a meaningful run"


@pytest.mark.long
def test_command_prints_statistics(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(__main__, "BATCH_SIZE", 2)
    out = io.StringIO()
    assert __main__.main(["--steps", "1"], out) == 0
    assert "  markets" in out.getvalue()


# Fault detection


@pytest.fixture
def market() -> Iterator[SimulatedMarket]:
    instance = SimulatedMarket(2)
    yield instance
    instance.close()


def compete_for_last_item(market: SimulatedMarket) -> None:
    for _ in range(2):
        market.buy("bert", "anna", "last", 2, agrees=True, is_guest=False)
    market.settle()


def test_overselling_is_detected_without_stock_check(market: SimulatedMarket, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(reservations, "get_available_quantity", lambda *_: None)
    with pytest.raises(MarketInvariantError, match="sold 4 of 2"):
        compete_for_last_item(market)


def test_stock_check_prevents_overselling(market: SimulatedMarket) -> None:
    compete_for_last_item(market)
    assert market.count_sold()["anna", "last"] == 2


def test_order_accepted_by_hand_just_after_a_restore_is_not_oversold() -> None:
    state = OrderFaultMachine()
    state.create_market(number=4)
    state.compete_for_last_item(buyers=[3, 3, 1], seller=0)
    state.back_up(shop=0)
    state.restore(shop=0)
    for buyers, seller in (([1, 1], 2), ([2, 0], 1), ([0, 1, 0], 2)):
        state.compete_for_last_item(buyers=buyers, seller=seller)
    state.advance_orders(numbers=[422, 322, 67, 36])
    state.market.settle()
    assert state.market.count_sold()["anna", "last"] == 2
    state.teardown()


def restore_backup_from_before_order(market: SimulatedMarket) -> None:
    market.back_up("anna")
    market.buy("bert", "anna", "some", 1, agrees=True, is_guest=False)
    market.post.deliver_all()
    market.restore("anna")
    market.settle()


def test_lost_order_is_detected_without_resend(market: SimulatedMarket, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recovery, "serve_recovery_requests", lambda *_: None)
    with pytest.raises(MarketInvariantError):
        restore_backup_from_before_order(market)


def test_lost_order_is_recovered_by_resend(market: SimulatedMarket) -> None:
    restore_backup_from_before_order(market)
    assert market.count_sold()["anna", "some"] == 1


def place_order_after_backup(market: SimulatedMarket) -> None:
    market.back_up("anna")
    market.tick(1)
    market.buy("bert", "anna", "some", 3, agrees=False, is_guest=False)
    market.post.deliver_all()
    market.tick(1)
    market.send_event(0, OrderSide.BUYER, OrderEventKind.PLACE_ORDER, whole=True)


def list_doubtful_skus(market: SimulatedMarket) -> list[str]:
    return market.net["anna"].context.database.read(fork_report.load_report).doubtful_records


@pytest.mark.parametrize("retries_at_once", [False, True])
def test_sale_whose_receipt_was_lost_is_deducted_once(market: SimulatedMarket, retries_at_once: bool) -> None:
    place_order_after_backup(market)
    market.deliver("bert", lost="answer")
    market.post.deliver_all()  # The acceptance arrives, but bert has no proof that anna got the order.
    market.restore("anna")
    if retries_at_once:
        market.post.retry_now("bert")
        market.post.deliver_all()
    market.settle()
    assert market.get_stock("anna")["some"] == 9
    assert list_doubtful_skus(market) == []


def test_answer_that_returns_later_leaves_the_stock_alone() -> None:
    with closing(SimulatedMarket(3)) as market:
        place_order_after_backup(market)
        market.deliver("bert", lost="answer")
        market.deliver("anna")
        market.net.clock.tick(1)
        market.send_event(0, OrderSide.SELLER, OrderEventKind.COMMENT, whole=True)
        market.deliver("anna", lost="request")  # cora keeps it for bert
        market.net.clock.tick(1)
        market.restock("anna", "last", 1)  # so that the merged stock is newer than the comment
        market.restore("anna")
        market.post.publish_contacts()
        for _ in range(3):
            market.tick(1)
            market.post.retry_now("bert")
            market.post.deliver_all()
        market.settle()
        assert market.get_stock("anna")["some"] == 9


@pytest.mark.parametrize(("lost", "doubtful"), [("", []), ("answer", ["some"])])
@pytest.mark.parametrize("is_canceled", [False, True])
def test_stock_is_reported_if_nothing_shows_that_a_message_had_arrived(
    market: SimulatedMarket, is_canceled: bool, lost: str, doubtful: list[str]
) -> None:
    place_order_after_backup(market)
    if is_canceled:
        market.post.deliver_all()
        market.tick(1)
        market.send_event(0, OrderSide.BUYER, OrderEventKind.CANCEL, whole=True)
    market.deliver("bert", lost=lost)
    if not lost:
        market.post.deliver_all()
    market.restore("anna")
    market.tick(1)
    market.send_event(0, OrderSide.BUYER, OrderEventKind.COMMENT, whole=True)
    if lost:
        market.uncertain_stock_shops.add("anna")  # The change is made twice, which only a count can show.
    market.settle()
    assert list_doubtful_skus(market) == doubtful


def test_order_from_long_after_the_last_stock_change_is_not_reported(market: SimulatedMarket) -> None:
    market.back_up("anna")
    market.tick(1)
    market.restock("anna", "some", 1)
    market.tick(60)
    market.buy("bert", "anna", "some", 3, agrees=False, is_guest=False)
    market.post.deliver_all()
    market.send_event(0, OrderSide.BUYER, OrderEventKind.PLACE_ORDER, whole=True)
    market.restore("anna")
    market.settle()
    assert market.get_stock("anna")["some"] == 10
    assert list_doubtful_skus(market) == []


@pytest.mark.parametrize(("buyer", "has_gaps"), [("bert", True), ("anna", False)])
def test_answered_message_is_awaited_only_if_another_member_can_resend_it(
    market: SimulatedMarket, buyer: str, has_gaps: bool
) -> None:
    market.buy(buyer, "anna", "some", 3, agrees=True, is_guest=buyer == "anna")
    market.settle()
    thread = market.net["anna"].context.database.read(load_thread, market.orders[0].thread_id)
    assert thread.first_message is not None
    placement = thread.by_author[thread.first_message.author][-1]
    assert thread.without({placement.message_id}).has_gaps == has_gaps


def restore_with_equal_backlog(monkeypatch: pytest.MonkeyPatch) -> None:
    """Restore anna from a backup taken just before she acknowledged a quote request.

    Anna then stores at least as many new items as she lost before a peer presents its cursor, so counting items cannot
    reveal the rollback.
    """
    state = OrderFaultMachine()
    state.create_market(number=4)
    state.buy(agrees=False, buyer=3, quantity=3, seller=1, sku="some")
    state.back_up(shop=3)
    state.buy(agrees=True, buyer=1, quantity=3, seller=0, sku="last")
    state.back_up(shop=0)
    state.restore(shop=3)
    state.restore(shop=3)
    state.deliver(lost="", shop=1)
    start = state.market.net.start

    def start_with_new_items(name: str) -> None:
        start(name).context.write(lambda tx: tx.gossip_items.skip_seqs(100))

    monkeypatch.setattr(state.market.net, "start", start_with_new_items)
    state.restore(shop=0)
    state.teardown()


def test_rollback_is_detected_despite_equal_backlog(monkeypatch: pytest.MonkeyPatch) -> None:
    restore_with_equal_backlog(monkeypatch)


def test_rollback_goes_undetected_without_sequence_gaps(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(restore_detection, "add_sequence_gap", lambda *_: None)
    with pytest.raises(MarketInvariantError, match="differently"):
        restore_with_equal_backlog(monkeypatch)
