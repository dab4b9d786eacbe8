"""An exception in one order message or timer is reported, and the others proceed."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

import pytest

from coopnode.node.p2p.messaging import delivery, outbox
from coopnode.node.p2p.messaging.send_receive import INBOX_JOB
from coopnode.node.state.isolation import set_aside
from coopnode.node.state.publisher import NUMBER_SERIES_KEY
from coopnode.shop.orders import handlers, seller_automation, treasury_reporting
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.tables.orders import OrderTable
from tests.node.p2p.messaging.builders import make_envelope, make_message
from tests.node.state.failures import failing, get_failures
from tests.support.order_environment import OrderEnvironment, create_environment
from tests.support.served_members import serve_member


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path, others=("carl", "dora"))
    with closing(environment.net):
        yield environment


def test_message_that_cannot_be_encrypted_delays_no_other(market: OrderEnvironment) -> None:
    net = market.net
    calls = iter([True])
    with failing(outbox, "_encrypt_message", lambda *_: next(calls, False)):
        stuck = market.buy()
        later = market.buy()
    assert market.view_order("bert", later)["status"] == "accepted"
    assert get_failures(net["bert"].context) == {("outbox", net["anna"].member_id)}
    net.clock.tick(1)
    market.post.deliver_all()
    assert (market.view_order("bert", stuck)["status"], get_failures(net["bert"].context)) == ("accepted", set())


def test_failing_thread_delays_no_other_timer(market: OrderEnvironment) -> None:
    context = market.net["anna"].context
    threads = [bytes.fromhex(market.buy()) for _ in range(2)]
    for due_ms, thread_id in enumerate(threads, 1):
        context.write(lambda tx, *timer: tx.messages.set_timer(*timer), thread_id, "order", due_ms)
    with failing(handlers, "_index_order", lambda _, thread_id, *__: thread_id == threads[0]):
        market.post.run_maintenance("anna")
    assert context.database.read(lambda tx: tx.messages.list_due_timers(context.env.now_ms(), 9)) == []
    assert get_failures(context) == {("thread", market.net["bert"].member_id)}
    market.net.clock.tick(11)
    market.post.run_maintenance("anna")
    assert get_failures(context) == set()


def test_failing_part_of_periodic_work_delays_no_other(market: OrderEnvironment) -> None:
    market.buy()
    with (
        failing(treasury_reporting, "publish_accounts", lambda _: True),
        patch.object(OrderTable, "list_deferred", return_value=[]) as later,
    ):
        market.post.run_maintenance("anna")
    assert (later.call_count, get_failures(market.net["anna"].context)) == (1, {("thread", b"")})


async def test_failing_incoming_message_is_reported_and_not_acknowledged(market: OrderEnvironment) -> None:
    market.post.is_lost = lambda *_: True
    stuck = bytes.fromhex(market.buy())
    _ = market.buy()
    envelopes = list(dict.fromkeys(data for _, _, data in market.post.sent))
    async with serve_member(market.net, "anna") as shop:
        with failing(handlers, "_index_order", lambda _, thread_id, *__: thread_id == stuck):
            assert [status for status, _ in await shop.node.delivery_loop.receive(envelopes)] == ["failed", "received"]
        assert get_failures(shop.node.context) == {("inbox", market.net["bert"].member_id)}
        await shop.node.delivery_loop.receive(envelopes)
        assert get_failures(shop.node.context) == set()


async def test_message_is_kept_if_only_the_automatic_reply_fails(market: OrderEnvironment) -> None:
    market.post.is_lost = lambda *_: True
    thread_id = bytes.fromhex(market.buy())
    envelopes = list(dict.fromkeys(data for _, _, data in market.post.sent))
    async with serve_member(market.net, "anna") as shop:
        context = shop.node.context
        with failing(seller_automation, "advance_seller_order", lambda *_: True):
            assert [status for status, _ in await shop.node.delivery_loop.receive(envelopes)] == ["received"]
            await shop.node.write(delivery.run_message_maintenance, context)
        assert get_failures(context) == {("thread", market.net["bert"].member_id)}
        assert (await shop.node.read(load_order, thread_id)).status == "requested"
        await shop.node.write(delivery.run_message_maintenance, context)
        assert get_failures(context) == set()
        assert (await shop.node.read(load_order, thread_id)).status == "quoted"


@pytest.mark.parametrize("is_refused", [True, False])
def test_missing_message_counts_as_lost_unless_it_was_refused(market: OrderEnvironment, *, is_refused: bool) -> None:
    anna, bert = market.net["anna"], market.net["bert"]
    thread_id = bytes.fromhex(market.buy(price_limit=None))
    later = make_message(bert, anna, thread_id, {"event": "comment", "text": "Hello"}, number=2, read=1)
    market.post.receive("anna", [make_envelope(later, bert, anna)])
    if is_refused:
        anna.context.write(lambda tx: set_aside(tx, INBOX_JOB, "1", ZeroDivisionError(), 0, member_id=bert.member_id))
    market.net.clock.tick(11)
    market.post.run_maintenance("anna")
    has_new_series = anna.context.database.read(lambda tx: tx.meta.get_int(NUMBER_SERIES_KEY)) > 0
    assert has_new_series != is_refused
