"""A co-op with a treasurer and a fee policy, whose members trade and publish their accounts."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance.parameters import PolicyValue
from coopnode.protocol.governance.state import PolicyEntry
from coopnode.shop.orders import treasury_reporting
from coopnode.shop.orders.rpc_schemas import BuyItems, SubmitOrderAction
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc

FLOUR = {"title": "Flour 1 kg", "price_minor": 1_070, "currency": "EUR", "tax_bp": 700}
PRICE_LIMIT = {"max_total_minor": 100_000, "currency": "EUR"}


@pytest.fixture
@set_up_once
def transport(net: InMemoryCoop) -> FakeTransport:
    """Return three members, with one completed order for two units of anna's flour."""
    net.create_coop("anna", "bert", "cara")
    transport = FakeTransport(net)
    transport.publish_contacts()
    net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=100_000)
    buy_flour(transport, "bert", 2)
    return transport


def buy_flour(transport: FakeTransport, buyer: str, quantity: int) -> str:
    """Run an order for anna's flour from request to receipt."""
    anna = transport.net["anna"].member_id.hex()
    order = transport.execute(buyer, rpc(BuyItems), member=anna, items=[["flour", quantity]], price_limit=PRICE_LIMIT)[
        "id"
    ]
    transport.execute("anna", rpc(SubmitOrderAction), order=order, side="seller", action="shipment")
    transport.execute(buyer, rpc(SubmitOrderAction), order=order, side="buyer", action="receive")
    return str(order)


def publish_all_accounts(transport: FakeTransport) -> None:
    """Advance the clock by an hour and have every member publish their accounts."""
    transport.net.clock.tick(61)
    for name in transport.net.get_online_names():
        transport.net.run_operation(name, write_accounts)


def write_accounts(tx: Transaction, context: NodeContext) -> None:
    box = MessageBox(tx, context)
    treasury_reporting.catch_up(box)


def appoint_treasurer(net: InMemoryCoop, name: str, until_ms: int = 2**50) -> None:
    """Make a member the treasurer without holding an election."""
    for shop in net.members.values():
        coop = shop.context.require_coop()
        coop.state.offices["treasurer"] = ((net[name].member_id, until_ms),)  # type: ignore[index]


def set_policy(net: InMemoryCoop, name: str, value: PolicyValue, since_ms: int = 0) -> None:
    """Set a policy parameter without holding a vote."""
    for shop in net.members.values():
        state = shop.context.require_state()
        state.policy_entries[name] = PolicyEntry(value, 0, since_ms)  # type: ignore[index]
        state.__dict__.pop("policy", None)
        state.__dict__.pop("rules_version", None)
        state.__dict__.pop("needed_version", None)


def get_member_totals(report: Any, name: str) -> dict[str, str]:
    (currency,) = report["currencies"]
    (totals,) = [item for item in currency["members"] if item["member_name"] == name]
    return {field: totals[field]["text"] for field in ("sold", "bought", "fee", "fee_paid", "fee_outstanding")}
