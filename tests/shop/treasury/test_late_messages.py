"""A message that arrives late is billed in the month of its arrival, by both parties."""

from __future__ import annotations

from collections import Counter
from typing import Any

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.protocol.durations import to_month
from coopnode.shop.orders.rpc_schemas import SubmitOrderAction
from coopnode.shop.treasury.tables.sales import TreasurySaleTable
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.treasury_coop import FLOUR, write_accounts
from tests.support.members import FakeClock, InMemoryCoop, set_up_once
from tests.support.message_recovery import back_up, restore
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc
from tests.support.voting import run_poll

DAY_MINUTES = 24 * 60
JANUARY = 202701
FEBRUARY = 202702
PRICE = 1_070


@pytest.fixture
@set_up_once
def market(net: InMemoryCoop) -> OrderEnvironment:
    """Return a co-op with central billing on 15 January."""
    net.create_coop("anna", "bert")
    effect = {"kind": "set_parameter", "name": "central_billing", "value": "yes"}
    run_poll(net, {"anna": "yes", "bert": "yes"}, effect=effect)
    transport = FakeTransport(net)
    transport.publish_contacts()
    net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=100_000)
    return OrderEnvironment(net, transport)


def sign_early(market: OrderEnvironment, name: str, order: str, action: str, **data: Any) -> None:
    """Sign an event in January and hold it back until February, which the other side cannot tell from backdating."""
    market.net.run_operation(name, rpc(SubmitOrderAction), order=order, action=action, data=data)
    market.net.clock.tick(20 * DAY_MINUTES)


def get_billed(market: OrderEnvironment) -> dict[int, int]:
    """Deliver everything and return the billed amounts by month, asserting that both parties have the same sales."""
    market.post.deliver_all()
    recorded = []
    for name, member in market.net.members.items():
        market.net.run_operation(name, write_accounts)
        rows = member.context.database.read(lambda tx: tx.table(TreasurySaleTable).list_by_period(0, 999912, "EUR"))
        recorded.append([sale for _, sale in rows])
    assert recorded[0] == recorded[1]
    billed = Counter[int]()
    for sale in recorded[0]:
        billed[to_month(sale.at_ms)] += sale.statement_minor
    return dict(billed)


def test_late_shipment_leaves_the_buyer_14_days(market: OrderEnvironment) -> None:
    order = market.buy(("flour", 1))
    sign_early(market, "anna", order, "shipment")
    assert get_billed(market) == {}
    market.post.run_maintenance()
    market.net.clock.tick(14 * DAY_MINUTES)
    assert get_billed(market) == {FEBRUARY: PRICE}
    assert market.view_order("anna", order)["statement_month"] == FEBRUARY


@pytest.mark.parametrize("restored", ["anna", "bert"])
def test_late_dispute_is_credited_on_arrival_also_after_a_restore(market: OrderEnvironment, restored: str) -> None:
    back_up(market, restored)
    order = market.buy(("flour", 1))
    market.send_event("anna", order, "shipment")
    sign_early(market, "bert", order, "dispute", text="Nothing came")
    assert get_billed(market) == {JANUARY: PRICE, FEBRUARY: -PRICE}
    market.net.clock.tick(30 * DAY_MINUTES)
    restore(market, restored)
    assert get_billed(market) == {JANUARY: PRICE, FEBRUARY: -PRICE}


def test_lost_receipt_does_not_make_a_message_late(market: OrderEnvironment) -> None:
    order = market.buy(("flour", 1))
    market.post.is_lost = lambda source, target: source == "bert"
    market.send_event("anna", order, "shipment")
    market.net.clock.tick(20 * DAY_MINUTES)
    market.post.is_lost = lambda source, target: False
    assert get_billed(market) == {JANUARY: PRICE}


def test_receipt_from_the_future_does_not_postpone_the_bill(market: OrderEnvironment) -> None:
    net = market.net
    order = market.buy(("flour", 1))
    ahead = FakeClock(net.clock.now_us)
    net.stop("bert")
    net.start("bert", ahead)
    ahead.tick(25 * DAY_MINUTES)
    market.send_event("anna", order, "shipment")
    net.stop("bert")
    net.start("bert")
    net.connect("bert")
    net.clock.tick(60)
    market.post.deliver_all()
    net.clock.tick(14 * DAY_MINUTES)
    assert get_billed(market) == {JANUARY: PRICE}
