"""An offer's prices hold only for the whole offer. Anna offers bert 10 flour for EUR 1 each."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.rfqs.rpc_schemas import SendRfq
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders import sending
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.operations import load_order
from tests.modules.companies.company_environment import CompanyEnvironment
from tests.modules.rfqs.quoting import FLOUR_LINE, quote
from tests.support.rpc import rpc


@pytest.fixture
def order(env: CompanyEnvironment) -> str:
    rfq = env.shop.post.execute("bert", rpc(SendRfq), members=["anna"], title="Spring", items=["10 x flour"])
    quote(env, "anna", FLOUR_LINE | {"unit_price": "1"})
    order_id = str(rfq["answers"][0]["order"])
    env.shop.send_event("bert", order_id, "place_order")
    return order_id


def send_unchecked(env: CompanyEnvironment, order: str, **body: Any) -> None:
    """Send an event as a node on release 0.3 or a modified one would."""

    def send(tx: Transaction, context: NodeContext) -> None:
        sending.send_event(MessageBox(tx, context), load_order(tx, bytes.fromhex(order)), OrderSide.BUYER, body)

    env.shop.post.execute("bert", send)


def get_state(env: CompanyEnvironment, order: str) -> tuple[str, int]:
    view = env.shop.view_order("anna", order)
    return view["status"], view["total"]["minor"]


def test_only_the_seller_reduces_an_offer(env: CompanyEnvironment, order: str) -> None:
    with pytest.raises(InvalidInputError, match="offered for the whole order"):
        env.shop.send_event("bert", order, "cancel", lines=[[0, 8]])
    env.shop.send_event("anna", order, "cancel", lines=[[0, 1]])
    env.shop.post.execute("anna", rpc(AmendOrder), order=order, changes={"quantities": [["flour", 2]]})
    assert get_state(env, order) == ("accepted", 200)


@pytest.mark.parametrize("event", ["cancel", "withdraw"])
def test_sellers_node_cancels_the_rest_of_an_offer(env: CompanyEnvironment, order: str, event: str) -> None:
    send_unchecked(env, order, event=event, lines=[[0, 8]])
    assert get_state(env, order) == ("canceled", 0)
    assert "offered for the whole order" in str(env.shop.view_order("bert", order)["history"][-1])


def test_shipped_goods_can_be_returned_while_the_rest_stands(env: CompanyEnvironment, order: str) -> None:
    env.shop.send_event("anna", order, "shipment", lines=[[0, 4]])
    env.shop.send_event("bert", order, "request_return", lines=[[0, 1]], reason="Torn")
    with pytest.raises(InvalidInputError, match="offered for the whole order"):
        env.shop.send_event("bert", order, "cancel", lines=[[0, 5]])
    assert get_state(env, order) == ("accepted", 1_000)
