"""Staff who do not handle payments can neither grant credit nor forgive a debt."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.common.permissions import ROLE_PERMISSIONS, Role
from coopnode.common.rpc import RpcRequest, parse_request
from coopnode.modules.trade_accounts.rpc_schemas import AddPrepaidCredit
from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.node.runtime.actors import Actor
from coopnode.node.runtime.audit_schemas import AuditChannel
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.batches.rpc_schemas import UpdateOrders
from coopnode.shop.orders.rpc_schemas import CorrectCustomer, CreateOrder, PreviewOrder, SubmitOrderAction
from tests.modules.trade_accounts.staff_orders import NAME, add_customer, enter_order, get_amount
from tests.modules.trade_accounts.trade_environment import set_terms
from tests.shop.orders.amending import add_code
from tests.support.order_environment import FLOUR, OrderEnvironment
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


def run_as(env: OrderEnvironment, role: Role, request_type: type[RpcRequest[Any]], **arguments: Any) -> Any:
    actor = Actor(AuditChannel.WEB, "pat", ROLE_PERMISSIONS[role])
    with actor.perform(parse_request(request_type, arguments), is_read_only=False):
        return env.post.execute("anna", rpc(request_type), **arguments)


def act(env: OrderEnvironment, order: str, action: str, role: Role = Role.FULFILLMENT, **data: Any) -> None:
    run_as(env, role, SubmitOrderAction, order=order, action=action, side="seller", data=data)


def amend(env: OrderEnvironment, order: str, quantity: int, role: Role = Role.FULFILLMENT) -> None:
    run_as(env, role, AmendOrder, order=order, changes={"quantities": [["flour", quantity]]})


def test_only_a_manager_enlarges_an_order_beyond_the_limit(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="15")
    order = enter_order(env, is_handed_over=False)["id"]
    amend(env, order, 6)
    with pytest.raises(InvalidInputError, match="too little credit"):
        amend(env, order, 7)
    assert get_amount(env, "balance") == 1_500
    amend(env, order, 8, Role.MANAGER)
    act(env, order, "shipment", status="delivered")
    assert get_amount(env, "balance") == 2_000


def test_proposed_change_reserves_credit_and_a_held_order_needs_a_manager(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="25")
    first = env.buy(("flour", 4))
    with pytest.raises(InvalidInputError, match="too little credit"):
        amend(env, first, 20)
    amend(env, first, 7)
    second = env.buy(("flour", 4))
    with pytest.raises(InvalidInputError, match="too little credit"):
        act(env, second, "accept")
    proposal = env.view_order("bert", first)["pending_amendment"]["id"]
    env.send_event("bert", first, "reject_amendment", amendment=proposal)
    assert env.view_order("anna", second)["status"] == "accepted"


def test_unpaid_pickup_needs_credit(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="5")
    order = enter_order(env, payment_method="pickup", is_handed_over=False)["id"]
    for status in ("shipped", "delivered"):
        with pytest.raises(InvalidInputError, match="too little credit"):
            act(env, order, "shipment", status=status)
    act(env, order, "shipment", status="ready")
    with pytest.raises(InvalidInputError, match="too little credit"):
        act(env, order, "complete")
    assert not run_as(env, Role.FULFILLMENT, UpdateOrders, action="deliver", orders=[order])["updated"]
    assert get_amount(env, "balance") == 0
    act(env, order, "confirm_payment", Role.CASHIER)
    act(env, order, "shipment", shipment=1, status="delivered")


@pytest.mark.parametrize("is_prepaid", [False, True])
def test_packer_lowers_a_debt_only_by_counted_goods_or_empties(env: OrderEnvironment, is_prepaid: bool) -> None:
    listing = FLOUR | {"deposit_minor": 15}
    env.net.run_operation("anna", rpc(AddListing), sku="jar", listing=listing, quantity_milli=9_000)
    env.net.run_operation("anna", rpc(AddListing), sku="uncounted", listing=FLOUR)
    add_customer(env, credit_limit="100")
    if is_prepaid:
        env.post.execute("anna", rpc(AddPrepaidCredit), customer=NAME, amount="50")
    order = enter_order(env, items=[{"sku": "jar", "quantity": 4}, {"sku": "uncounted", "quantity": 1}])["id"]
    for action, data in (
        ("receive_return", {"lines": [[0, 1]], "restock": False}),
        ("receive_return", {"lines": [[2, 1]]}),
        ("shipment", {"shipment": 1, "status": "ready"}),
    ):
        with pytest.raises(InvalidInputError, match="Ask an owner or a manager") as refusal:
            act(env, order, action, **data)
        assert refusal.value.status == 403
    act(env, order, "receive_return", lines=[[0, 1]])
    act(env, order, "receive_return", lines=[[1, 1]], restock=False)
    act(env, order, "receive_return", Role.MANAGER, lines=[[0, 1]], restock=False)


def test_stock_that_was_untracked_since_the_sale_confirms_no_return(env: OrderEnvironment) -> None:
    env.net.run_operation("anna", rpc(AddListing), sku="uncounted", listing=FLOUR)
    add_customer(env, credit_limit="100")
    items = [{"sku": "uncounted", "quantity": 4}]
    earlier = enter_order(env, items=items)["id"]
    env.net.clock.tick()
    run_as(env, Role.CASHIER, SetStock, sku="uncounted", quantity_milli=9_000)
    with pytest.raises(InvalidInputError, match="Ask an owner or a manager"):
        act(env, earlier, "receive_return", Role.CASHIER, lines=[[0, 4]])
    assert get_amount(env, "balance") == 1_000
    env.net.clock.tick()
    act(env, enter_order(env, items=items)["id"], "receive_return", Role.CASHIER, lines=[[0, 4]])
    act(env, earlier, "receive_return", Role.MANAGER, lines=[[0, 4]])
    assert get_amount(env, "balance") == 0


def test_paid_on_delivery_leaves_out_orders_on_account(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="100")
    set_terms(env, credit_limit="100")
    orders = [enter_order(env, is_handed_over=False)["id"], env.buy(("flour", 4))]
    result = run_as(env, Role.OWNER, UpdateOrders, action="deliver-paid", orders=orders)
    assert ["not paid on delivery" in str(row["reason"]) for row in result["skipped"]] == [True, True]
    assert [env.view_order("anna", order)["balance_due"]["minor"] for order in orders] == [1_000, 1_000]


def test_only_a_manager_backdates_a_payment(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="100")
    order = enter_order(env)["id"]
    now_ms = env.net["anna"].context.env.now_ms()
    with pytest.raises(InvalidInputError, match="for an earlier day"):
        act(env, order, "confirm_payment", Role.CASHIER, paid_ms=now_ms - DAY_MS)
    act(env, order, "confirm_payment", Role.CASHIER, amount_minor=100, paid_ms=now_ms)
    act(env, order, "confirm_payment", Role.MANAGER, paid_ms=now_ms - DAY_MS)
    assert get_amount(env, "balance") == 0


def test_only_a_manager_enters_a_tax_certificate_in_the_eu(env: OrderEnvironment) -> None:
    env.net.run_operation("anna", rpc(SetProfile), profile={"name": "anna", "country": "DE"})
    sale = {"items": [{"sku": "flour", "quantity": 4}], "certificate": "320"}
    for request_type, arguments in ((CreateOrder, sale), (PreviewOrder, {"draft": sale})):
        with pytest.raises(InvalidInputError, match="without tax") as refusal:
            run_as(env, Role.CASHIER, request_type, **arguments)
        assert refusal.value.status == 403
    assert run_as(env, Role.MANAGER, CreateOrder, **sale)["total"]["minor"] == 935


def test_buyers_receipt_does_not_lift_the_credit_check_of_a_pickup(env: OrderEnvironment) -> None:
    set_terms(env, credit_limit="5")
    limit = {"max_total_minor": 1_000, "currency": "EUR", "shipping_method": "pick-up"}
    order = env.buy(("flour", 4), payment_method="pickup", price_limit=limit)
    act(env, order, "shipment", status="ready", lines=[[0, 1]])
    env.send_event("bert", order, "receive")
    for data in ({"shipment": 1, "status": "delivered"}, {"status": "delivered"}, {"status": "shipped"}):
        with pytest.raises(InvalidInputError, match="too little credit"):
            act(env, order, "shipment", **data)
    act(env, order, "confirm_payment", Role.CASHIER)
    act(env, order, "shipment", status="delivered")


def test_only_a_manager_sells_more_at_an_expired_price(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="100")
    order = enter_order(env, is_handed_over=False)["id"]
    env.net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR | {"price_minor": 500})
    amend(env, order, 3)
    amend(env, order, 4)
    with pytest.raises(InvalidInputError, match="costs more now"):
        amend(env, order, 5)
    amend(env, order, 5, Role.MANAGER)
    assert get_amount(env, "balance") == 1_250


@pytest.mark.parametrize("step", ["accept", "next"])
@pytest.mark.parametrize("status", ["approved", "suspended"])
def test_bulk_action_leaves_a_credit_hold_to_the_order_page(env: OrderEnvironment, step: str, status: str) -> None:
    set_terms(env, credit_limit="5")
    order = env.buy(("flour", 4))
    set_terms(env, status=status)
    (skipped,) = run_as(env, Role.OWNER, UpdateOrders, action=step, orders=[order])["skipped"]
    assert "too little credit" in str(skipped["reason"])
    assert env.view_order("anna", order)["status"] == "ordered"
    act(env, order, "accept", Role.OWNER)
    assert env.view_order("anna", order)["status"] == "accepted"


def test_bulk_action_accepts_an_order_that_uses_up_the_credit(env: OrderEnvironment) -> None:
    env.net["anna"].context.config = replace(env.net["anna"].context.config, auto_accept_orders=False)
    set_terms(env, credit_limit="10")
    order = env.buy(("flour", 4))
    assert run_as(env, Role.OWNER, UpdateOrders, action="accept", orders=[order])["updated"]


@pytest.mark.parametrize("has_code", [False, True])
def test_only_a_manager_reduces_an_entered_order_below_its_price(env: OrderEnvironment, has_code: bool) -> None:
    if has_code:
        add_code(env, amount="5", minimum="25")
    else:
        env.net.run_operation("anna", rpc(AddListing), sku="flour", listing=FLOUR | {"price_tiers": [[10, 150]]})
    entry = {"items": [{"sku": "flour", "quantity": 12}], "discount_code": "spring" if has_code else ""}
    order = run_as(env, Role.CASHIER, CreateOrder, **entry)["id"]
    amend(env, order, 11, Role.CASHIER)
    with pytest.raises(InvalidInputError, match="too small"):
        amend(env, order, 1, Role.CASHIER)
    with pytest.raises(InvalidInputError, match="too small"):
        act(env, order, "cancel", Role.CASHIER, lines=[[0, 10]])
    act(env, order, "shipment", Role.CASHIER, status="delivered")
    with pytest.raises(InvalidInputError, match="too small"):
        act(env, order, "receive_return", Role.CASHIER, lines=[[0, 10]])
    act(env, order, "receive_return", Role.MANAGER, lines=[[0, 10]])
    act(env, run_as(env, Role.CASHIER, CreateOrder, **entry)["id"], "cancel", Role.CASHIER)


def test_email_about_an_accounts_order_goes_to_the_account(env: OrderEnvironment) -> None:
    add_customer(env, credit_limit="100")
    with pytest.raises(InvalidInputError, match="address of its trade account"):
        enter_order(env, customer={"email": "friend@example.org"})
    order = enter_order(env, customer={"email": "Buying@example.org"})["id"]
    with pytest.raises(InvalidInputError, match="address of its trade account"):
        run_as(env, Role.CASHIER, CorrectCustomer, order=order, customer={"email": "friend@example.org"})


@pytest.mark.parametrize("is_online", [False, True])
def test_only_a_manager_replaces_the_email_address_of_an_online_or_paid_order(
    env: OrderEnvironment, is_online: bool
) -> None:
    if is_online:
        order = env.buy(("flour", 1))
        run_as(env, Role.MANAGER, CorrectCustomer, order=order, customer={"email": "clara@example.org"})
    else:
        order = run_as(
            env,
            Role.CASHIER,
            CreateOrder,
            items=[{"sku": "flour", "quantity": 1}],
            customer={"name": "Clara", "email": "typo@example.org"},
        )["id"]
        run_as(env, Role.FULFILLMENT, CorrectCustomer, order=order, customer={"email": "clara@example.org"})
        env.send_event("anna", order, "confirm_payment")
    for change in ({"customer": {"email": "eve@example.org"}}, {"customer": {}, "remove": ["email"]}):
        with pytest.raises(InvalidInputError, match="Only a manager"):
            run_as(env, Role.FULFILLMENT, CorrectCustomer, order=order, **change)
    view = run_as(env, Role.MANAGER, CorrectCustomer, order=order, customer={"email": "new@example.org"})
    assert view["customer"]["email"] == "new@example.org"
