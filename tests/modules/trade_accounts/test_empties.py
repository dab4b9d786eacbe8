"""Empties come back without their orders, from trade accounts, other customers and walk-ins."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.books.rpc_schemas import GetBookReport
from coopnode.modules.trade_accounts.rpc_schemas import AddPrepaidCredit
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.shop.cart import checkout
from coopnode.shop.orders import empties
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import ReceiveEmpties
from tests.modules.trade_accounts.staff_orders import NAME, add_customer, enter_order, get_amount
from tests.support.order_environment import FLOUR, OrderEnvironment
from tests.support.rpc import rpc


@pytest.fixture(autouse=True)
def _add_beer(env: OrderEnvironment) -> None:
    """A crate costs 2.50, plus a deposit of 3.10."""
    env.net.run_operation("anna", rpc(AddListing), sku="beer", listing=FLOUR | {"deposit_minor": 310})
    add_customer(env, credit_limit="500")


def sell(env: OrderEnvironment, quantity: int, account: str = "", **fields: Any) -> str:
    return str(enter_order(env, items=[{"sku": "beer", "quantity": quantity}], account=account, **fields)["id"])


def take_back(env: OrderEnvironment, quantity: int, refund_by: str = "cash", **fields: Any) -> Any:
    return env.post.execute("anna", rpc(ReceiveEmpties), sku="beer", quantity=quantity, refund_by=refund_by, **fields)


def test_account_is_credited_on_its_latest_sales(env: OrderEnvironment) -> None:
    first = sell(env, 5, NAME)
    env.send_event("anna", first, "invoice")
    env.send_event("anna", first, "confirm_payment")
    second = sell(env, 4, NAME)
    receipt = take_back(env, 6, account=NAME)
    assert [(row["order"], row["quantity"]) for row in receipt["returns"]] == [(second, 4), (first, 2)]
    assert (receipt["credited"]["minor"], receipt["refund"]["minor"]) == (1_860, 0)
    assert not any(row["needs_credit_note"] for row in receipt["returns"])
    assert get_amount(env, "balance") == 2_240 - 1_860


def test_prepaid_deposit_is_not_also_paid_out(env: OrderEnvironment) -> None:
    env.post.execute("anna", rpc(AddPrepaidCredit), customer=NAME, amount="11.20")
    sell(env, 2, NAME, payment_method="pickup")
    assert take_back(env, 2, account=NAME)["refund"]["minor"] == 0
    assert get_amount(env, "prepaid") == 620


def test_walk_in_is_paid_out_without_changing_anyones_sale(env: OrderEnvironment) -> None:
    order = sell(env, 2, is_paid=True)
    before = env.view_order("anna", order)
    assert [take_back(env, quantity)["refund"]["minor"] for quantity in (30, -30, 3)] == [9_300, -9_300, 930]
    assert env.view_order("anna", order) == before
    # The sale was 11.20 and the payout is 9.30, both with 7 % tax.
    report = env.post.execute("anna", rpc(GetBookReport), period=before["number"][:4])["tables"]
    assert [amount["minor"] for amount in report["tax"]["rows"][0]["amounts"]] == [1_047 - 869, 73 - 61]
    for table in ("payments", "sales"):
        assert report[table]["rows"][0]["amounts"][-1]["minor"] == 1_120 - 930


@pytest.mark.parametrize(
    ("fields", "message"),
    [({"refund_by": ""}, "how a walk-in is paid"), ({"sku": "flour"}, "with a deposit"), ({"quantity": 0}, "from 1")],
)
def test_walk_in_needs_a_deposit_and_a_payout(env: OrderEnvironment, fields: dict[str, Any], message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        env.post.execute("anna", rpc(ReceiveEmpties), **{"sku": "beer", "quantity": 1, "refund_by": "cash"} | fields)


def test_each_deposit_is_paid_out_once(env: OrderEnvironment) -> None:
    sell(env, 4, is_paid=True, customer={"name": "Gil"})
    take_back(env, 1, refund_by="", customer="Gil")
    receipt = take_back(env, 1, idempotency_key="a", customer="Gil")
    assert receipt["refund"]["minor"] == 310
    assert take_back(env, 1, idempotency_key="a", customer="Gil") == receipt | {"is_repeated": True}
    with pytest.raises(InvalidInputError, match="already recorded other"):
        take_back(env, 2, idempotency_key="a", customer="Gil")
    with pytest.raises(InvalidInputError, match="not yet returned: 2"):
        take_back(env, 3, customer="Gil")


def test_customer_must_be_unambiguous_and_pays_off_their_order_first(env: OrderEnvironment) -> None:
    order = sell(env, 2, customer={"name": "Gil", "email": "gil@example.org"})
    env.send_event("anna", order, "confirm_payment", amount_minor=1_000)
    sell(env, 2, customer={"name": "Gil", "email": "other@example.org"})
    for name in ("Gil", "beer"):
        with pytest.raises(InvalidInputError, match="exactly one customer"):
            take_back(env, 2, customer=name)
    receipt = take_back(env, 2, customer="Gil@example.org")
    assert (receipt["credited"]["minor"], receipt["refund"]["minor"]) == (120, 500)


def test_guest_who_enters_a_customers_email_does_not_get_their_empties(env: OrderEnvironment) -> None:
    paid = sell(env, 2, is_paid=True, customer={"name": "Gil", "email": "gil@example.org"})
    env.net.clock.tick(1)
    token = "t" * 28
    draft = checkout.SellerOrderDraft(env.net["anna"].member_id, (("beer", 2),), PriceLimit(1_120, "EUR", "pick-up"))
    env.net.run_operation("bert", checkout.check_out, token, [draft], {"name": "Gil", "email": "gil@example.org"}, {})
    env.post.deliver_all()
    context = env.net["bert"].context
    unpaid = context.database.read(checkout.list_checkout_orders, context, token)[0].thread_id.hex()
    env.send_event("anna", unpaid, "shipment")

    number = env.view_order("anna", unpaid)["number"]
    with pytest.raises(InvalidInputError, match=f"At most 2 .* guest order {number} "):
        take_back(env, 3, customer="gil@example.org")
    receipt = take_back(env, 2, customer="gil@example.org")
    assert [(row["order"], row["refund_minor"]) for row in receipt["returns"]] == [(paid, 620)]
    assert env.view_order("anna", unpaid)["total"]["minor"] == 1_120
    env.send_event("anna", unpaid, "receive_return", lines=[[1, 1]])
    assert env.view_order("anna", unpaid)["total"]["minor"] == 1_120 - 310


def test_work_is_limited_per_request(env: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(empties, "MAX_SALES", 1)
    sell(env, 1, NAME)
    sell(env, 2, NAME)
    with pytest.raises(InvalidInputError, match="Enter 2 first"):
        take_back(env, 3, account=NAME)
