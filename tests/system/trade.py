"""Buyers who order, and sellers who serve them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager, suppress
from functools import partial
from hashlib import sha256
from http.client import HTTPException
from typing import Any

from tests.support.order_environment import BILLING
from tests.system.coop import Coop
from tests.system.machine import Machine
from tests.system.model import BOX_SKU, INITIAL_STOCK, PRICE_MINOR, Order
from tests.system.network import PUBLIC_PREFIX

CROWD_SIZE = 4
PART_PAYMENT_MINOR = 100
UNANSWERED_STATES = ("requested", "quoted", "ordered")


def create_order(coop: Coop, seller: Machine, site: Machine) -> Order:
    """Enter an order in the model, before any node hears of it."""
    customer = f"Guest {len(coop.sales.orders) + 1:03}"
    order = Order(customer, seller.name, site.name, coop.rng.randint(1, 5), coop.clock.monotonic_s())
    coop.sales.orders.append(order)
    return order


# Buyers


def check_out(coop: Coop, order: Order, *others: Order, payment_method: str = "") -> None:
    """Send a buyer's orders from their own address. Repeating it is harmless. Raises like `Machine.http`."""
    parts = [
        {
            "member": coop.members[part.seller].member_id,
            "items": [{"sku": BOX_SKU, "quantity": part.quantity}],
            "max_total": {"minor": part.quantity * PRICE_MINOR, "currency": "EUR"},
            "payment_method": payment_method,
        }
        for part in (order, *others)
    ]
    body = {"orders": parts, "customer": {"name": order.customer}, "access_token": _get_token(order)}
    with _note_confirmation(coop, order):
        assert _visit(coop, order, "/api/v1/checkout", body), f"the site does not offer {order}"


@contextmanager
def _note_confirmation(coop: Coop, order: Order) -> Iterator[None]:
    """Only a node that has waited in vain for a second may confirm an order that no holder has."""
    started_s = coop.clock.monotonic_s()
    yield
    order.is_confirmed = coop.clock.monotonic_s() < started_s + 1


@contextmanager
def crowd(coop: Coop, group: Sequence[Machine], seller: Machine | None = None) -> Iterator[None]:
    """Let several buyers check out on the group's public sites while the block runs. Most buy from `seller`.

    A buyer whose site goes down tries again in `complete_orders`.
    """
    sites = [member for member in group if member.is_reachable]
    sellers = [*group, *[seller] * len(group)] if seller else group
    orders = [create_order(coop, coop.rng.choice(sellers), coop.rng.choice(sites)) for _ in range(CROWD_SIZE) if sites]

    def buy(order: Order) -> None:
        with suppress(OSError, HTTPException):
            check_out(coop, order)

    with ThreadPoolExecutor(CROWD_SIZE) as pool:
        buyers = [pool.submit(buy, order) for order in orders]
        wait(buyers[: coop.rng.randrange(CROWD_SIZE)])  # so that an accident meets the orders at different steps
        yield
    for buyer in buyers:
        buyer.result()


def wait_for_answer(coop: Coop, order: Order, *answers: str) -> Any:
    """Wait until the buyer sees one of these statuses, and return their view of the order."""
    page = view_checkout(coop, order)
    if page is None:
        check_out(coop, order)

    def check() -> Any:
        (view,) = view_checkout(coop, order)["orders"]
        assert view["status"] in answers, f"the buyer sees {order} as {view['status']}"
        return view

    return coop.clock.retry(check)


def view_checkout(coop: Coop, order: Order) -> Any:
    """Return what the buyer sees of all their orders, or None if the site does not know them."""
    return _visit(coop, order, f"/api/v1/orders/{_get_token(order)}")


def _visit(coop: Coop, order: Order, path: str, body: object = None) -> Any:
    home = sha256(order.customer.encode()).digest()
    client_ip = f"{PUBLIC_PREFIX}{128 + home[0] // 2}.{home[1]}.1"  # the lower half is the members'
    return coop.members[order.site].http(path, body, client_ip=client_ip)


def _get_token(order: Order) -> str:
    return sha256(order.customer.encode()).hexdigest()[:28]


# Sellers


def sell_at_counter(coop: Coop, seller: Machine, *, copy: Machine | None = None, is_on_fork: bool = False) -> None:
    """Sell for cash, on the member's own machine or on a `copy` of it."""
    order = create_order(coop, seller, seller)
    order.is_on_fork = is_on_fork
    with _note_confirmation(coop, order):
        view = (copy or seller).call(
            "order.create",
            items=[{"sku": BOX_SKU, "quantity": order.quantity}],
            customer={"name": order.customer},
            is_paid=True,
            is_handed_over=True,
        )
    assert view["status"] not in UNANSWERED_STATES, f"{order} is only {view['status']}"
    order.numbers = get_numbers(view)


def sell(coop: Coop, seller: Machine, site: Machine) -> Order:
    """Take one guest's order through to its payment."""
    order = create_order(coop, seller, site)
    coop.clock.retry(partial(check_out, coop, order))
    coop.interrupt()
    complete_orders(coop, coop.find_group(seller))
    return order


def complete_orders(coop: Coop, group: Sequence[Machine]) -> None:
    """Wait until the open orders within a group are accepted, then invoice them and confirm their payment."""
    for order in coop.sales.orders:
        seller = coop.members[order.seller]
        if not order.is_open or seller not in group or coop.members[order.site] not in group:
            continue
        if not order.may_be_lost:
            wait_for_answer(coop, order, "accepted")
        _settle(coop, order)


def _settle(coop: Coop, order: Order) -> None:
    seller = coop.members[order.seller]
    order_id = coop.clock.wait_for(partial(find_answered, seller, order), f"the seller to have {order}")
    seller.call("invoice.issue", order=order_id, billing=BILLING)
    coop.interrupt()
    order.numbers = get_numbers(seller.call("order.submit_action", order=order_id, action="confirm_payment"))


def take_phone_order(coop: Coop, seller: Machine) -> Order:
    """Enter an order for which the buyer will pay a part in advance. `settle_phone_order` completes it."""
    order = create_order(coop, seller, seller)
    items = [{"sku": BOX_SKU, "quantity": order.quantity}]
    seller.call("order.create", items=items, customer={"name": order.customer})
    return order


def enter_part_payment(coop: Coop, order: Order) -> None:
    """Enter the payment unless the node shows it, as staff do who go through their receipts after a restore."""
    seller = coop.members[order.seller]
    order_id = find_answered(seller, order)
    if not seller.call("order.show", order=order_id, side="seller")["paid"]["minor"]:
        payment = {"amount_minor": PART_PAYMENT_MINOR}
        seller.call("order.submit_action", order=order_id, action="confirm_payment", data=payment)
        order.payment_entry_count += 1


def settle_phone_order(coop: Coop, order: Order) -> None:
    """The part payment must count once, however often it was entered. Then the buyer pays the rest."""
    seller = coop.members[order.seller]
    view = seller.call("order.show", order=find_answered(seller, order), side="seller")
    assert view["paid"]["minor"] == PART_PAYMENT_MINOR, f"{order} shows {view['paid']} as paid in advance"
    _settle(coop, order)


def sort_out_losses(coop: Coop, group: Sequence[Machine]) -> None:
    """Find out which of the orders that may be lost are. Complete the others, which must stay from now on."""
    for order in coop.sales.orders:
        seller = coop.members[order.seller]
        if order.may_be_lost and not find_answered(seller, order):
            coop.log(f"lost, as the model allows: {order.customer} at {order.seller} on {order.site}'s site")
            order.is_lost = True
    complete_orders(coop, group)
    for order in coop.sales.orders:
        order.may_be_lost = False


def sort_out_theft(coop: Coop, seller: Machine) -> None:
    """Find out which of the orders that a thief could answer were refused."""
    for order in [order for order in coop.sales.orders if order.is_exposed]:
        view = wait_for_answer(coop, order, "accepted", "rejected")
        if view["status"] == "rejected":
            coop.log(f"refused by the thief: {order.customer} on {order.site}'s site")
            coop.clock.retry(partial(_check_refusal, seller, view["id"]))
            order.refused_id = view["id"]
        order.is_exposed = False


def _check_refusal(seller: Machine, order_id: str) -> None:
    """The owner sees the answer that the buyer got, and is warned of it."""
    view = seller.call("order.show", order=order_id, side="seller")
    assert view["status"] == "rejected", f"the buyer was refused, but {seller} sees {view['status']}"
    assert "A thief may have changed" in str(view["warnings"]), f"{seller} is not warned of the refusal"


def count_stock(coop: Coop, seller: Machine) -> None:
    """Count the shelf, as a node asks after a restore. Its own figure must not contain a sale twice."""
    shown = int(seller.http(f"/api/v1/listings/{seller.member_id}/{BOX_SKU}")["stock"][0]["quantity"])
    ordered = sum(order.quantity for order in coop.sales.orders if order.seller == seller.name and not order.refused_id)
    assert shown >= INITIAL_STOCK - ordered, f"{seller} has {shown} left, though only {ordered} were ever ordered"
    seller.call("stock.set", sku=BOX_SKU, quantity_milli=coop.sales.get_stock(seller.name) * 1_000)


def list_answered_orders(seller: Machine) -> list[Any]:
    """Return the summaries of all orders that a seller has accepted or rejected."""
    summaries = seller.call("order.list", limit=1_000)["orders"]
    return [summary for summary in summaries if summary["status"] not in (*UNANSWERED_STATES, "expired")]


def get_numbers(view: Any) -> tuple[str, ...]:
    """Return the numbers of an order and of its invoices."""
    return view["number"], *(invoice["number"] for invoice in view["invoices"])


def find_answered(seller: Machine, order: Order) -> str | None:
    """Return an order's ID once the seller has answered it."""
    summaries = list_answered_orders(seller)
    return next((summary["id"] for summary in summaries if summary["customer_name"] == order.customer), None)
