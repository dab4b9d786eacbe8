"""An exception in one order message or timer is reported, and the others proceed."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

import pytest

from coopnode.node.p2p.messaging import outbox
from coopnode.shop.orders import handlers, treasury_reporting
from coopnode.shop.orders.tables.orders import OrderTable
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
