"""Goods that turn out heavier after a cart was paid."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.modules.joint_payments.rpc_schemas import RefundJointPayment
from coopnode.node.inventory.rpc_schemas import AddListing
from tests.modules.joint_payments.collecting_coop import PAN_MINOR, CollectingCoop
from tests.shop.orders.amending import LISTINGS, amend


@pytest.mark.parametrize("is_weighed_first", [False, True])
def test_final_weight_holds_up_no_order_of_the_cart(tmp_path: Path, is_weighed_first: bool) -> None:
    coop = CollectingCoop.create(tmp_path)
    cheese = LISTINGS["CHEESE"] | {"price_minor": PAN_MINOR, "currency": "EUR"}
    coop.run("anna", AddListing, sku="PAN", listing=cheese, quantity_milli=10_000)
    cart = coop.check_out(anna=1, bert=1, cara=1)
    if not is_weighed_first:
        coop.import_transfer(cart, 3 * PAN_MINOR)
    amend(coop.env, cart.orders["anna"], ("PAN", "1.1"))
    if is_weighed_first:
        coop.import_transfer(cart, 3 * PAN_MINOR)
    assert [view.display_status for view in coop.view_as_buyer(cart.token)] == ["accepted"] * 3
    coop.env.send_event("anna", cart.orders["anna"], "shipment", status="ready")
    assert coop.get_balance(cart) == 119
    coop.env.net.close()


def test_refund_less_a_final_weight_settles_the_cart(tmp_path: Path) -> None:
    coop = CollectingCoop.create(tmp_path)
    cheese = LISTINGS["CHEESE"] | {"price_minor": PAN_MINOR, "currency": "EUR"}
    coop.run("anna", AddListing, sku="PAN", listing=cheese, quantity_milli=10_000)
    cart = coop.check_out(anna=1, cara=1)
    coop.import_transfer(cart, 2 * PAN_MINOR)
    coop.cancel_and_refund("cara", cart)
    amend(coop.env, cart.orders["anna"], ("PAN", "1.1"))
    assert coop.get_balance(cart) == 119 - PAN_MINOR
    coop.run("bert", RefundJointPayment, reference=cart.reference)
    assert coop.list_statuses(cart) == ["paid", "refunded"]
    coop.env.net.close()
