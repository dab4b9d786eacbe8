"""A quote is ordered after the seller's stock has fallen below it."""

from __future__ import annotations

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.rfqs.rpc_schemas import SendRfq
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.orders.automatic_texts import RUN_SHORT
from tests.modules.companies.company_environment import CompanyEnvironment
from tests.modules.rfqs.quoting import FLOUR_LINE, quote
from tests.support.order_emails import render_seller_email
from tests.support.order_environment import ADDRESS, FLOUR, run
from tests.support.rpc import rpc


def set_stock(env: CompanyEnvironment, quantity: int) -> None:
    run(env.shop, AddListing, sku="flour", listing=FLOUR, quantity_milli=quantity * 1_000)


def order_quote(env: CompanyEnvironment, *, stock: int) -> str:
    """Order a quote for 40 at 2.14 when only *stock* are left."""
    fields = {"members": ["anna"], "title": "Spring", "items": ["40 flour"], "shipping_address": ADDRESS}
    order = str(env.shop.post.execute("bert", rpc(SendRfq), **fields)["answers"][0]["order"])
    quote(env, "anna", FLOUR_LINE, shipping_fee="0")
    set_stock(env, stock)
    env.shop.send_event("bert", order, "place_order")
    return order


@pytest.mark.parametrize("stock", [30, 0])
def test_order_waits_and_both_sides_are_told(env: CompanyEnvironment, stock: int) -> None:
    order = order_quote(env, stock=stock)
    purchase = env.shop.view_order("bert", order)
    assert (purchase["status"], purchase["history"][-1]["text"]) == ("ordered", RUN_SHORT)
    assert env.shop.view_order("anna", order)["next_action"] == "accept"
    assert f"Only {stock} of '{FLOUR['title']}' left in stock." in render_seller_email(env.shop, order)
    with pytest.raises(InvalidInputError, match="left in stock"):
        env.shop.send_event("anna", order, "accept")
    assert env.shop.send_event("anna", order, "reject", reason="No rye.")["status"] == "rejected"


def test_seller_accepts_a_part_which_the_buyer_cannot_reduce(env: CompanyEnvironment) -> None:
    order = order_quote(env, stock=30)
    with pytest.raises(InvalidInputError):
        env.shop.send_event("bert", order, "cancel", lines=[[0, 35]])
    sale = env.shop.send_event("anna", order, "accept", lines=[[0, 30]])
    assert (sale["status"], sale["total"]["minor"], sale["warnings"]) == ("accepted", 30 * 214, [])
    with pytest.raises(InvalidInputError, match="whole order"):
        env.shop.send_event("bert", order, "cancel", lines=[[0, 25]])


def test_seller_restocks_and_accepts_everything(env: CompanyEnvironment) -> None:
    order = order_quote(env, stock=30)
    set_stock(env, 40)
    assert env.shop.view_order("anna", order)["warnings"] == []
    assert env.shop.send_event("anna", order, "accept")["total"]["minor"] == 40 * 214
