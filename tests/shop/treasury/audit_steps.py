"""Sales that the treasurer audits."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.orders.rpc_schemas import BuyItems, SubmitOrderAction
from coopnode.shop.treasury.rpc_schemas import GetStatement, RequestProof
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.treasury_coop import appoint_treasurer, set_policy
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc
from tests.support.voting import advance_time

ANVIL = {"title": "Anvil", "price_minor": 100_000, "currency": "EUR", "tax_bp": 1_900, "tax_included": False}
MONTH = "2027-01"
DAY_MINUTES = 24 * 60


def buy_anvil(transport: FakeTransport, *seller_events: str) -> str:
    limit = {"max_total_minor": 119_000, "currency": "EUR"}
    anna = transport.net["anna"].member_id.hex()
    order = str(transport.execute("bert", rpc(BuyItems), member=anna, items=[["anvil", 1]], price_limit=limit)["id"])
    send_as_seller(transport, order, *seller_events)
    return order


def send_as_seller(transport: FakeTransport, order: str, *events: str) -> None:
    for event in events:
        data = {"amount_minor": 119_000} if event == "confirm_payment" else {}
        transport.execute("anna", rpc(SubmitOrderAction), order=order, side="seller", action=event, data=data)


def request_proof(transport: FakeTransport, name: str = "cara") -> None:
    anna, bert = (transport.net[party].member_id.hex() for party in ("anna", "bert"))
    transport.execute(name, rpc(RequestProof), seller=anna, buyer=bert, period=MONTH)


def pass_days(transport: FakeTransport, days: int) -> None:
    transport.net.clock.tick(days * DAY_MINUTES)
    transport.run_maintenance()
    transport.deliver_all()


def leave(transport: FakeTransport, name: str, treasurer: str = "cara") -> None:
    transport.execute(name, rpc(LeaveCoop))
    transport.net.clock.tick(15 * DAY_MINUTES)
    advance_time(transport.net, 10)
    appoint_treasurer(transport.net, treasurer)


def list_outstanding(transport: FakeTransport, name: str = "cara") -> list[int]:
    [summary] = transport.net.run_operation(name, rpc(GetStatement), period=MONTH)["currencies"]
    return [row["outstanding"]["minor"] for row in summary["members"]]


@pytest.fixture
@set_up_once
def transport(net: InMemoryCoop) -> FakeTransport:
    """Return a co-op with a fee of 1 %, in which anna sells anvils for 1,000 EUR net and cara is the treasurer."""
    net.create_coop("anna", "bert", "cara")
    transport = FakeTransport(net)
    transport.publish_contacts()
    net.run_operation("anna", rpc(AddListing), sku="anvil", listing=ANVIL, quantity_milli=100_000)
    set_policy(net, "fee_bp", 100)
    appoint_treasurer(net, "cara")
    return transport
