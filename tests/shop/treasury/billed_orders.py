"""Complete orders that appear in a monthly statement."""

from __future__ import annotations

from coopnode.shop.orders.rpc_schemas import BuyItems, SubmitOrderAction
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.shop.treasury.treasury_coop import PRICE_LIMIT
from tests.support.rpc import rpc

MONTH = "2027-01"


def complete_order(transport: FakeTransport, seller: str, buyer: str, quantity: int) -> str:
    """Run an order for flour from request to receipt."""
    member = transport.net[seller].member_id.hex()
    order = transport.execute(
        buyer, rpc(BuyItems), member=member, items=[["flour", quantity]], price_limit=PRICE_LIMIT
    )["id"]
    transport.execute(seller, rpc(SubmitOrderAction), order=order, side="seller", action="shipment")
    transport.execute(buyer, rpc(SubmitOrderAction), order=order, side="buyer", action="receive")
    return str(order)
