"""Orders between nodes whose clocks are over a day apart."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import msgspec
import pytest

from coopnode.node.p2p.peer_clocks import ClockComparison
from coopnode.node.state.stock_ledger import load_quantity
from coopnode.protocol.durations import DAY_MS
from tests.support.order_environment import OrderEnvironment, create_environment


def meet_peers(shop: OrderEnvironment, name: str) -> None:
    context = shop.net[name].context
    comparison = msgspec.msgpack.encode(ClockComparison(has_peers=True))
    context.write(lambda tx: tx.meta.set("clock_comparison", comparison))
    shop.post.run_maintenance(name)
    shop.post.retry_now("anna")
    shop.post.retry_now("bert")
    shop.post.deliver_all()


@pytest.mark.parametrize(
    ("name", "days", "status"),
    [
        ("anna", 400, "accepted"),
        ("anna", -400, "accepted"),
        ("bert", 400, "accepted"),
        ("bert", -400, "quoted"),  # The price limit has expired, so the buyer is asked.
    ],
)
def test_order_goes_through_once_the_clock_is_corrected(tmp_path: Path, name: str, days: int, status: str) -> None:
    shop = create_environment(tmp_path)
    context = shop.net[name].context
    env = context.system_env
    context.env = replace(env, now_ms=lambda: env.now_ms() + days * DAY_MS)
    order = shop.buy()
    assert shop.view_order("bert", order)["status"] == "requested"

    context.env = env
    meet_peers(shop, name)
    assert [shop.view_order(side, order)["status"] for side in ("anna", "bert")] == [status, status]
    shop.net.close()


def test_shipment_and_return_arrive_once_the_clock_is_corrected(tmp_path: Path) -> None:
    shop = create_environment(tmp_path)
    order = shop.buy(("flour", 4))
    context = shop.net["anna"].context
    env = context.system_env
    context.env = replace(env, now_ms=lambda: env.now_ms() + 6 * DAY_MS)
    shop.send_event("anna", order, "shipment")
    total = shop.send_event("anna", order, "receive_return", lines=[[0, 1]])["total"]
    stock_milli = context.database.read(load_quantity, context, "flour")
    assert shop.view_order("bert", order)["status"] == "accepted"

    context.env = env
    meet_peers(shop, "anna")
    view = shop.view_order("bert", order)
    assert (view["status"], view["total"]) == ("shipped", total)
    assert context.database.read(load_quantity, context, "flour") == stock_milli
