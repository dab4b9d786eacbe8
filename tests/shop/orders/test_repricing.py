"""What a buyer's cancellation costs them, whatever either side does before and after it."""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import suppress
from itertools import takewhile
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.reducer import reduce_order
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.buyers.guests.rpc_schemas import SetGuestLimits
from coopnode.shop.cart import checkout
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.operations import load_order
from coopnode.shop.orders.sending import send_event
from tests.shop.orders.amending import LISTINGS, add_code, amend, pick_up, stock_shop
from tests.support.order_environment import FLOUR, OrderEnvironment, create_environment, run


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    env = create_environment(tmp_path)
    stock_shop(env)
    yield env
    env.net.close()


def load(shop: OrderEnvironment, order: str) -> OrderState:
    return shop.net["anna"].context.database.read(load_order, bytes.fromhex(order))


def send_unchecked(shop: OrderEnvironment, order: str, event: str, **fields: Any) -> None:
    """Send a buyer's event as a hostile node would. It arrives with the next delivery."""

    def send(mailbox: MessageBox) -> None:
        state = load_order(mailbox.tx, bytes.fromhex(order))
        if event.endswith("_amendment") and state.pending_amendment:
            fields["amendment"] = state.pending_amendment.message_id
        send_event(mailbox, state, OrderSide.BUYER, {"event": event, **fields})

    context = shop.net["bert"].context
    context.write(lambda tx: send(MessageBox(tx, context)))


def withdraw(shop: OrderEnvironment, order: str, **fields: Any) -> None:
    send_unchecked(shop, order, "withdraw", **fields)
    shop.post.deliver_all()


def get_proposed_total(shop: OrderEnvironment, order: str) -> int | None:
    pending = shop.view_order("bert", order)["pending_amendment"]
    return pending and int(pending["total"]["after"]["minor"])


@pytest.mark.parametrize("is_short", [True, False])
@pytest.mark.parametrize("fields", [{}, {"lines": [[0, 1]]}])
def test_withdrawal_from_shipped_goods_changes_no_price(
    shop: OrderEnvironment, fields: dict[str, Any], is_short: bool
) -> None:
    order = shop.buy(("flour", 5), data={"discount_key": add_code(shop, amount="2", minimum="12")})
    if is_short:
        shop.send_event("anna", order, "cancel", lines=[[0, 1]])
    total = shop.send_event("anna", order, "shipment", status="shipped")["total"]
    withdraw(shop, order, **fields)
    assert get_proposed_total(shop, order) is None
    assert shop.view_order("bert", order)["total"] == total


def test_withdrawal_from_a_partly_shipped_order_changes_no_price(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("TILE", 10))
    shop.send_event("anna", order, "shipment", status="ready", lines=[[0, 5]])
    withdraw(shop, order)
    assert get_proposed_total(shop, order) is None


@pytest.mark.parametrize("is_amended", [False, True])
@pytest.mark.parametrize(("canceled", "total_minor"), [(1, None), (2, 2 * 250)])
def test_shortage_counts_toward_the_minimum_of_a_code(
    shop: OrderEnvironment, canceled: int, total_minor: int | None, is_amended: bool
) -> None:
    order = shop.buy(("flour", 6), data={"discount_key": add_code(shop, amount="2", minimum="12")})
    if is_amended:
        amend(shop, order, ("flour", 4))
    else:
        shop.send_event("anna", order, "cancel", lines=[[0, 2]])
    fee_minor = shop.view_order("bert", order)["shipping_method"]["fee"]["minor"]
    shop.send_event("bert", order, "cancel", lines=[[0, canceled]])
    assert get_proposed_total(shop, order) == (total_minor and total_minor + fee_minor)


@pytest.mark.parametrize(("canceled", "total_minor"), [(2, None), (3, 7 * 400)])
def test_shortage_counts_toward_a_quantity_price(
    shop: OrderEnvironment, canceled: int, total_minor: int | None
) -> None:
    order = pick_up(shop, ("TILE", 12))
    shop.send_event("anna", order, "cancel", lines=[[0, 2]])
    shop.send_event("bert", order, "cancel", lines=[[0, canceled]])
    assert get_proposed_total(shop, order) == total_minor


@pytest.mark.parametrize(("canceled", "total_minor"), [(1, None), (2, 7 * 1_190 + 595)])
def test_shortage_counts_toward_free_shipping(shop: OrderEnvironment, canceled: int, total_minor: int | None) -> None:
    order = shop.buy(("PAN", 10))
    shop.send_event("anna", order, "cancel", lines=[[0, 1]])
    shop.send_event("bert", order, "cancel", lines=[[0, canceled]])
    assert get_proposed_total(shop, order) == total_minor


def test_buyer_cancels_a_fraction_only_of_measured_goods(shop: OrderEnvironment) -> None:
    order = pick_up(shop, ("PAN", 1), ("CHEESE", 1))
    with pytest.raises(InvalidInputError, match="whole units"):
        shop.send_event("bert", order, "cancel", lines=[[0, "0.5"]])
    assert shop.send_event("bert", order, "cancel", lines=[[1, "0.5"]])["total"]["minor"] == 1_190 + 1_245


STEPS: dict[str, tuple[str, str, dict[str, Any]]] = {
    "cancel_pans": ("bert", "cancel", {"lines": [[1, 2]]}),
    "withdraw_pans": ("bert", "withdraw", {"lines": [[1, 2]]}),
    "return_pans": ("bert", "request_return", {"lines": [[1, 2]]}),
    "withdraw_one": ("bert", "withdraw", {"lines": [[0, 1]]}),
    "withdraw_all": ("bert", "withdraw", {}),
    "close_dispute": ("bert", "close_dispute", {}),
    "receive": ("bert", "receive", {}),
    "accept": ("bert", "accept_amendment", {}),
    "decline": ("bert", "reject_amendment", {}),
    "ready_one": ("anna", "shipment", {"status": "ready", "lines": [[0, 1]]}),
    "ready_flour": ("anna", "shipment", {"status": "ready", "lines": [[0, 4]]}),
    "ready": ("anna", "shipment", {"status": "ready"}),
    "run_short": ("anna", "cancel", {"lines": [[0, 1]]}),
    "edit": ("anna", "amend", {}),
    "take_back": ("anna", "receive_return", {}),
    "deposit": ("anna", "confirm_payment", {"amount_minor": 100}),
    "waive": ("anna", "reject_amendment", {}),
    "hand_over": ("anna", "shipment", {"shipment": 1, "status": "delivered"}),
    "complete": ("anna", "complete", {}),
}


def order_at_half_price(shop: OrderEnvironment, key: bytes) -> str:
    """As a guest, order 4 bags of flour at 2.50, and the 2 pans that lift the order over the code's minimum."""
    token = str(shop.list_orders("anna")["total"])
    draft = checkout.SellerOrderDraft(
        shop.net["anna"].member_id, (("flour", 4), ("PAN", 2)), PriceLimit(10**6, "EUR", "pick-up")
    )
    customer = {"name": "x", "email": "x@example.org"}
    shop.post.execute(
        "bert", lambda tx, context: checkout.check_out(tx, context, token, [draft], customer, {"discount_key": key})
    )
    context = shop.net["bert"].context
    order = context.database.read(checkout.list_checkout_orders, context, token)[0].thread_id.hex()
    assert (load(shop, order).status, load(shop, order).total.total_minor) == ("accepted", 1_690)
    return order


def take_step(shop: OrderEnvironment, order: str, step: str) -> bool:
    """Return whether the step was taken. The seller's are refused if they do not apply."""
    name, event, fields = STEPS[step]
    if name == "bert":
        send_unchecked(shop, order, event, **fields)
        return True
    if (pending := load(shop, order).pending_amendment) and step == "waive":
        fields = {"amendment": pending.message_id.hex()}
    with suppress(InvalidInputError):
        if event == "amend":
            amend(shop, order, ("flour", 3))
        else:
            shop.send_event(name, order, event, **fields)
        return True
    return False


@pytest.mark.parametrize(
    ("steps", "status", "total_minor", "proposed_minor"),
    [
        ("ready_flour cancel_pans decline", "canceled", 0, None),
        ("ready_flour deposit cancel_pans decline", "awaiting_approval", 500, 1_000),
        ("ready_flour cancel_pans withdraw_all close_dispute", "awaiting_approval", 500, 1_000),
        ("cancel_pans run_short", "awaiting_approval", 375, 750),
        ("cancel_pans edit accept", "accepted", 750, None),
        ("cancel_pans waive run_short ready", "ready", 375, None),
        ("ready receive withdraw_pans take_back", "awaiting_approval", 500, 1_000),
        ("ready return_pans close_dispute", "ready", 1_690, None),
        ("ready hand_over withdraw_pans take_back", "delivered", 500, None),
    ],
)
def test_price_follows_the_goods_that_the_buyer_keeps(
    shop: OrderEnvironment, steps: str, status: str, total_minor: int, proposed_minor: int | None
) -> None:
    order = order_at_half_price(shop, add_code(shop, percent="50", minimum="30"))
    for step in steps.split():
        assert take_step(shop, order, step), step
        shop.post.deliver_all()
    view = shop.view_order("anna", order)
    assert (view["display_status"], view["total"]["minor"]) == (status, total_minor)
    pending = load(shop, order).pending_amendment
    assert (pending and pending.body["total_minor"]) == proposed_minor


@pytest.mark.parametrize(
    ("steps", "proposed_minor"),
    [
        ("ready receive return_pans", None),
        ("ready receive return_pans take_back", None),
        ("ready receive withdraw_pans take_back", None),
        ("ready return_pans take_back", 1_000),
        ("ready_flour cancel_pans receive decline", 1_000),
    ],
)
def test_guest_who_has_paid_and_collected_keeps_the_price_after_a_return(
    shop: OrderEnvironment, steps: str, proposed_minor: int | None
) -> None:
    order = order_at_half_price(shop, add_code(shop, percent="50", minimum="30"))
    shop.send_event("anna", order, "confirm_payment", amount_minor=1_690)
    for step in steps.split():
        assert take_step(shop, order, step), step
        shop.post.deliver_all()
    pending = load(shop, order).pending_amendment
    assert (pending and pending.body["total_minor"]) == proposed_minor


def test_no_sequence_hands_over_goods_at_an_unearned_price(shop: OrderEnvironment) -> None:
    key = add_code(shop, percent="50", minimum="30")
    run(shop, SetGuestLimits, stock_percent=100)
    for sku, listing in (("flour", FLOUR), ("PAN", FLOUR | LISTINGS["PAN"])):
        run(shop, AddListing, sku=sku, listing=listing, quantity_milli=10**7)
    for seed in range(25):
        rng = random.Random(seed)
        start = [rng.choice(["ready_one", "ready_flour", "ready", "deposit"]), rng.choice(list(STEPS)[:3])]
        steps = [*start, *rng.choices(list(STEPS), k=5), "ready", "hand_over"]
        order = order_at_half_price(shop, key)
        for step in steps:
            is_taken = take_step(shop, order, step)
            if STEPS[step][0] == "bert" and rng.random() < 0.3:
                continue  # It arrives together with the next event, or crosses it.
            is_handed_over = is_taken and step in ("hand_over", "complete")
            if is_taken and step == "waive":
                break
            if not is_handed_over:
                shop.post.deliver_all()
            state = load(shop, order)
            flour = state.lines[0]
            seen = load_before_handover(state) if is_handed_over else state
            has_pans = seen.lines[1].supplied - seen.lines[1].returning - seen.lines[1].returned == 2
            if state.total.lines[0].allowance_minor and not has_pans:
                is_unwanted = flour.supplied == flour.returning + flour.returned
                assert not is_handed_over, " ".join(steps)
                assert state.pending_amendment or is_unwanted, " ".join(steps)
            if is_handed_over:
                break


def load_before_handover(order: OrderState) -> OrderState:
    """Return the order as the seller saw it at the handover. Events that have crossed it come too late."""
    events = takewhile(lambda e: e.kind != "complete" and e.body.get("status") != "delivered", order.history)
    return reduce_order([event.message for event in events])


@pytest.mark.parametrize("new_price_minor", [500, 1_190, 1_500, 3_000])
def test_free_shipping_counts_the_ordered_prices(shop: OrderEnvironment, new_price_minor: int) -> None:
    """Shipping is free from 100.00, which nine pans reach at the price for which they were ordered."""
    small = shop.buy(("PAN", 4))
    large = shop.buy(("PAN", 9))
    listing = LISTINGS["PAN"] | {"currency": "EUR", "tax_bp": 1_900, "price_minor": new_price_minor}
    run(shop, AddListing, sku="PAN", listing=listing)
    for quantity, fee_minor in ((8, 595), (9, 0)):
        amend(shop, small, ("PAN", quantity))
        assert get_proposed_total(shop, small) == quantity * 1_190 + fee_minor
    shop.send_event("bert", large, "cancel", lines=[[0, 1]])
    assert get_proposed_total(shop, large) == 8 * 1_190 + 595
