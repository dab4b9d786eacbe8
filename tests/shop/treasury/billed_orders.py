"""Complete orders that appear in a monthly statement."""

from __future__ import annotations

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.orders.rpc_schemas import BuyItems, SubmitOrderAction
from coopnode.shop.treasury.rpc_schemas import GetStatement
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.treasury_coop import FLOUR, PRICE_LIMIT, set_policy
from tests.support.members import InMemoryCoop, set_up_once
from tests.support.rpc import rpc

MONTH = "2027-01"


def complete_order(
    transport: FakeTransport, seller: str, buyer: str, quantity: int, *, is_confirmed: bool = True
) -> str:
    """Run an order for flour from request to the buyer's receipt, or else until the seller completes it."""
    member = transport.net[seller].member_id.hex()
    order = transport.execute(
        buyer, rpc(BuyItems), member=member, items=[["flour", quantity]], price_limit=PRICE_LIMIT
    )["id"]
    transport.execute(seller, rpc(SubmitOrderAction), order=order, side="seller", action="shipment")
    if is_confirmed:
        transport.execute(buyer, rpc(SubmitOrderAction), order=order, side="buyer", action="receive")
    else:
        transport.execute(seller, rpc(SubmitOrderAction), order=order, side="seller", action="complete")
    return str(order)


@pytest.fixture
@set_up_once
def transport(net: InMemoryCoop) -> FakeTransport:
    """Return three flour sellers that use central billing with a 2 % fee."""
    net.create_coop("anna", "bert", "cara")
    transport = FakeTransport(net)
    transport.publish_contacts()
    set_policy(net, "central_billing", "yes")
    set_policy(net, "fee_bp", 200)
    for name in ("anna", "bert", "cara"):
        net.run_operation(name, rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=100_000)
    return transport


def get_balances(transport: FakeTransport, name: str = "cara", field: str = "balance") -> dict[str, int]:
    """Return one field of every member's statement, as computed by the named node."""
    (euros,) = transport.net.run_operation(name, rpc(GetStatement), period=MONTH)["currencies"]
    return {row["member_name"]: row[field]["minor"] for row in euros["members"]}
