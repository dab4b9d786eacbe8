"""A queue of movements and counts that is replayed late gives the same stock as one that is sent live."""

from __future__ import annotations

import itertools
from dataclasses import dataclass
from random import Random
from typing import Any

import pytest

from coopnode.common.i18n import to_date
from coopnode.common.inputs import parse_date_ms
from tests.modules.admin_api.api_shop import ApiShop, serve_shop
from tests.support.order_environment import CUSTOMER, OrderEnvironment

pytestmark = pytest.mark.quick

MOVEMENTS = ("shipment", "return", "loss", "cancel", "counter sale", "order", "receipt", "waste")
COUNTS = ("count", "total")
MINUTE_MS = 60_000


@dataclass
class Step:
    kind: str
    quantity: int
    is_dated: bool = True


def build_request(step: Step, sku: str, orders: dict[str, str], at_ms: int) -> tuple[str, dict[str, Any]]:
    lines = {"lines": [{"line": 0, "quantity": step.quantity}]}
    sale = {"items": [{"sku": sku, "quantity": step.quantity}], "customer": {"name": "Ada"}}
    stock = f"PUT /stock/{sku}", "counted_at_ms"
    requests: dict[str, tuple[str, str, dict[str, Any]]] = {
        "shipment": (f"POST /orders/{orders['open']}/shipments", "shipped_ms", lines),
        "return": (f"POST /orders/{orders['handed over']}/returns", "occurred_at_ms", lines),
        "loss": (f"POST /orders/{orders['open']}/cancel", "occurred_at_ms", lines | {"restock": False}),
        "cancel": (f"POST /orders/{orders['open']}/cancel", "occurred_at_ms", lines),
        "counter sale": ("POST /orders", "occurred_at_ms", sale | {"is_handed_over": True}),
        "order": ("POST /orders", "occurred_at_ms", sale),
        "receipt": (*stock, {"delta": step.quantity}),
        "waste": (*stock, {"delta": -step.quantity}),
        "count": (*stock, {"quantity": step.quantity, "reason": "count"}),
        "total": (*stock, {"quantity": step.quantity}),
    }
    requests |= {
        "found sale": ("POST /orders", "occurred_at_ms", sale | {"is_handed_over": True, "correct_stock": True}),
        "waste to zero": (
            "POST /stock",
            "counted_at_ms",
            {"changes": [{"sku": sku, "delta": -step.quantity, "reason": "waste"}], "stop_at_zero": True},
        ),
    }
    route, time_field, body = requests[step.kind]
    return route, body | ({time_field: at_ms} if step.is_dated else {})


async def send_queue(
    market: OrderEnvironment, shop: ApiShop, sku: str, queue: list[Step], arrivals: list[int] | None
) -> tuple[int, int] | None:
    """Return `quantity` and `committed` after a queue, for a shelf of 80 with 20 sold. No *arrivals* means live.

    Returns None if a count is refused as ambiguous.
    """
    await shop.json(f"PUT /products/{sku}", {"title": sku, "price_minor": 100, "currency": "EUR", "tax_bp": 700})
    await shop.json(f"PUT /stock/{sku}", {"quantity": 100})
    sale = {"items": [{"sku": sku, "quantity": 20}], "customer": {"name": "Ada"}}
    orders = {
        "open": (await shop.json("POST /orders", sale))["id"],
        "handed over": (await shop.json("POST /orders", sale | {"is_handed_over": True}))["id"],
    }
    start_ms = market.net["anna"].context.env.now_ms()
    market.net.clock.tick(minutes=len(queue) + 1 if arrivals else 0)
    for index in arrivals or range(len(queue)):
        market.net.clock.tick(minutes=1)
        step = queue[index] if arrivals else Step(queue[index].kind, queue[index].quantity, is_dated=False)
        response = await shop.call(*build_request(step, sku, orders, start_ms + MINUTE_MS * (index + 1)))
        if response.status != 200:
            assert response.json()["type"].endswith("undated_change"), response.text
            return None
    level = await shop.json(f"GET /stock/{sku}")
    return level["quantity"], level["committed"]


@pytest.mark.parametrize("seed", range(2))
async def test_any_queue_gives_the_same_stock_late_as_live(market: OrderEnvironment, seed: int) -> None:
    """Dated steps may arrive in any order. A queue with undated ones is replayed in order, or refused."""
    random = Random(seed)
    async with serve_shop(market) as shop:
        for number in range(3):
            kinds = [*random.sample(MOVEMENTS, 5), *random.choices(COUNTS, k=2)]
            random.shuffle(kinds)
            queue = [Step(kind, random.randint(50, 90) if kind in COUNTS else random.randint(1, 5)) for kind in kinds]
            live = await send_queue(market, shop, f"live{number}", queue, None)
            assert live is not None
            arrivals = random.sample(range(len(queue)), len(queue))
            assert await send_queue(market, shop, f"any{number}", queue, arrivals) == live, (queue, arrivals)
            for step in queue:
                step.is_dated = random.random() < 0.5
            assert await send_queue(market, shop, f"some{number}", queue, sorted(arrivals)) in (live, None), queue


async def test_count_includes_earlier_movements_even_on_an_empty_shelf(market: OrderEnvironment) -> None:
    cases = (
        ([Step("shipment", 3), Step("count", 77)], (60, 17)),
        ([Step("return", 3), Step("count", 83)], (63, 20)),
        ([Step("shipment", 20), Step("counter sale", 60), Step("count", 0)], (0, 0)),
        ([Step("loss", 20), Step("count", 2)], (2, 0)),
        ([Step("waste", 1), Step("count", 15), Step("receipt", 10)], (5, 20)),
    )
    async with serve_shop(market) as shop:
        for number, (queue, expected) in enumerate(cases):
            arrivals = list(range(len(queue)))
            assert await send_queue(market, shop, f"forward{number}", queue, arrivals) == expected, queue
            assert await send_queue(market, shop, f"reverse{number}", queue, arrivals[::-1]) == expected, queue


@pytest.mark.parametrize("kind", ["waste to zero", "found sale", "shipment", "loss", "cancel", "receipt", "return"])
@pytest.mark.parametrize("emptied_by", ["found sale", "waste to zero"])
async def test_movement_from_before_the_shelf_was_emptied_leaves_what_came_after(
    market: OrderEnvironment, kind: str, emptied_by: str
) -> None:
    """The shelf had 80 by the books, but 110 left it. Of the 50 that came later, open orders need their share."""
    queue = [Step(kind, 2), Step(emptied_by, 110), Step("receipt", 50)]
    committed = 18 if kind in ("shipment", "loss", "cancel") else 20
    async with serve_shop(market) as shop:
        for number, arrivals in enumerate((None, [1, 2, 0], [1, 0, 2])):
            assert await send_queue(market, shop, f"sku{number}", queue, arrivals) == (50 - committed, committed)


@pytest.mark.parametrize("emptied_by", ["found sale", "waste to zero"])
async def test_late_receipt_explains_found_goods_only_after_late_waste(
    market: OrderEnvironment, emptied_by: str
) -> None:
    queue = [Step("receipt", 70), Step("waste to zero", 2), Step(emptied_by, 110)]
    async with serve_shop(market) as shop:
        for number, arrivals in enumerate(itertools.permutations(range(3))):
            level = await send_queue(market, shop, f"sku{number}", queue, list(arrivals))
            assert level == (60 + 70 - 2 - 110, 20), arrivals


@pytest.mark.parametrize("kind", ["found sale", "waste to zero"])
async def test_late_movement_finds_no_goods_that_a_late_receipt_brings_in_time(
    market: OrderEnvironment, kind: str
) -> None:
    """The shelf is never empty. It only seems so while the receipt is not booked."""
    queue = [Step(kind, 40), Step("receipt", 70), Step("counter sale", 55)]
    async with serve_shop(market) as shop:
        assert await send_queue(market, shop, "oats", queue, [2, 0, 1]) == (60 - 40 + 70 - 55, 20)


async def test_late_count_is_refused_after_an_undated_movement(market: OrderEnvironment) -> None:
    """A live till's sale would follow the count, and a replayed one precede it."""
    async with serve_shop(market) as shop:
        for number, kind in enumerate(("counter sale", "return", "shipment", "waste")):
            queue = [Step(kind, 2, is_dated=False), Step("count", 78)]
            assert await send_queue(market, shop, f"undated{number}", queue, [0, 1]) is None, kind
        totals = [Step("total", 12, is_dated=False), Step("total", 70)]
        assert await send_queue(market, shop, "totals", totals, [0, 1]) == (70, 20), "a count replaces a count"


async def test_late_shelf_count_is_taken_after_undated_changes_that_move_no_goods(
    market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch
) -> None:
    env = market.net["anna"].context.env
    async with serve_shop(market) as shop:
        waiting = market.buy(("flour", 4))
        # As on a real clock, time passes within a request.
        start_ms = env.now_ms()
        elapsed_ms = itertools.count()
        monkeypatch.setattr(type(env), "now_ms", staticmethod(lambda: start_ms + next(elapsed_ms)))
        for route, body, for_sale in (
            (f"POST /orders/{waiting}/accept", {}, 36),
            (f"POST /orders/{waiting}/amendments", {"items": [{"sku": "flour", "quantity": 3}], "restock": True}, 37),
            (f"POST /orders/{waiting}/cancel", {}, 40),
            ("POST /orders", {"items": [{"sku": "flour", "quantity": 5}], "customer": {"name": "Ada"}}, 35),
        ):
            count = {"quantity": 40, "reason": "count", "counted_at_ms": env.now_ms()}
            await shop.json(route, body)
            assert (await shop.json("PUT /stock/flour", count))["quantity"] == for_sale, route


async def test_undated_changes_that_cancel_out_still_make_a_late_count_doubtful(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        queue = [Step("return", 2, is_dated=False), Step("shipment", 2, is_dated=False), Step("count", 82)]
        assert await send_queue(market, shop, "shelf", queue, [0, 1, 2]) is None
        queue = [Step("order", 2, is_dated=False), Step("total", 58)]
        assert await send_queue(market, shop, "total", queue, [0, 1]) is None


async def test_time_in_seconds_is_refused(market: OrderEnvironment) -> None:
    now_s = market.net["anna"].context.env.now_ms() // 1_000
    async with serve_shop(market) as shop:
        order = await shop.json("POST /orders", {"items": [{"sku": "flour", "quantity": 3}], "is_paid": True})
        for action, body in (
            ("payments", {"amount_minor": 100, "paid_ms": now_s}),
            ("refunds", {"amount_minor": 100, "paid_ms": now_s}),
            ("shipments", {"eta_ms": now_s}),
        ):
            response = await shop.call(f"POST /orders/{order['id']}/{action}", body)
            assert response.status == 400, action
            assert "milliseconds" in response.text


async def test_count_does_not_include_what_others_did_after_it(market: OrderEnvironment) -> None:
    order = market.buy(("flour", 4))
    market.send_event("anna", order, "accept")
    context = market.net["anna"].context
    yesterday = parse_date_ms(str(to_date(context.env.now_ms(), context.config.zone)))
    market.net.clock.tick(minutes=24 * 60)
    count = {"quantity": 49, "reason": "count", "counted_at_ms": context.env.now_ms()}
    market.net.clock.tick(minutes=1)
    async with serve_shop(market) as shop:
        till = await shop.add_token("till", role="owner")
        await shop.json(f"POST /orders/{order}/shipments", {"lines": [{"line": 0, "quantity": 2}]}, token=till)
        await shop.json("PUT /stock/flour", {"delta": -5}, token=till)
        assert (await shop.json("PUT /stock/flour", count))["quantity"] == 40
        # Staff enter a parcel that had left before the count.
        market.send_event("anna", order, "shipment", lines=[[0, 1]], shipped_ms=yesterday)
        assert (await shop.json("GET /stock/flour"))["quantity"] == 41


@pytest.mark.parametrize("price_minor", [0, 200, 250, 300])
async def test_counter_sale_is_paid_and_refunded_at_the_price_of_the_till(
    market: OrderEnvironment, price_minor: int
) -> None:
    items = [{"sku": "flour", "quantity": 3, "price_minor": price_minor}]
    async with serve_shop(market) as shop:
        order = await shop.json("POST /orders", {"items": items, "is_paid": True, "is_handed_over": True})
        assert (order["status"], order["total"]["minor"]) == ("completed", 3 * price_minor)
        assert order["paid"]["minor"] == 3 * price_minor
        order = await shop.json(f"POST /orders/{order['id']}/returns", {"lines": [{"line": 0, "quantity": 1}]})
        assert order["balance_due"]["minor"] == -price_minor


async def test_price_of_the_till_must_be_permitted_and_unambiguous(market: OrderEnvironment) -> None:
    item = {"sku": "flour", "quantity": 1, "price_minor": 300}
    async with serve_shop(market) as shop:
        token = await shop.add_token("till", scopes=["orders:read", "orders:write"])
        assert (await shop.call("POST /orders", {"items": [item]}, token=token)).status == 403
        assert (await shop.call("POST /orders", {"items": [item, {"sku": "flour", "quantity": 1}]})).status == 400
        assert (await shop.json("GET /stock/flour"))["quantity"] == 50
        order = await shop.json("POST /orders", {"items": [item, item], "discount": "10%"})
        assert order["total"]["minor"] == 540


async def test_return_that_a_count_absorbs_lowers_a_debt_only_with_the_payments_scope(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        token = await shop.add_token("till", scopes=["orders:read", "shipments:write"])
        sale = {"items": [{"sku": "flour", "quantity": 3}], "is_handed_over": True}
        unpaid = await shop.json("POST /orders", sale)
        paid = await shop.json("POST /orders", sale | {"is_paid": True})
        sold_ms = market.net["anna"].context.env.now_ms()
        market.net.clock.tick(minutes=2)
        await shop.json("PUT /stock/flour", {"quantity": 40, "reason": "count"})
        market.net.clock.tick(minutes=2)
        for order, minutes, status in ((unpaid, -60, 403), (unpaid, 1, 403), (paid, 1, 200), (unpaid, 3, 200)):
            body = {"lines": [{"line": 0, "quantity": 1}], "occurred_at_ms": sold_ms + minutes * MINUTE_MS}
            assert (await shop.call(f"POST /orders/{order['id']}/returns", body, token=token)).status == status
        assert (await shop.json("GET /stock/flour"))["quantity"] == 41


async def test_dated_order_with_an_invalid_quantity_is_refused(market: OrderEnvironment) -> None:
    """Converting the last one to an integer would freeze the node."""
    async with serve_shop(market) as shop:
        await shop.json("PUT /products/oats", {"title": "Oats", "price_minor": 100, "currency": "EUR", "tax_bp": 700})
        sale = {"customer": {"name": "Ada"}, "occurred_at_ms": market.net["anna"].context.env.now_ms()}
        for quantity in ("NaN", "Infinity", "1e999999999"):
            response = await shop.call("POST /orders", sale | {"items": [{"sku": "oats", "quantity": quantity}]})
            assert response.status == 400, quantity
        await shop.json("POST /orders", sale | {"items": [{"sku": "oats", "quantity": "2.0"}]})


async def test_order_with_an_invalid_sku_is_refused(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        for fields in ({}, {"occurred_at_ms": market.net["anna"].context.env.now_ms()}, {"is_handed_over": True}):
            for sku in (" oats", "oats\x9e", "x" * 500):
                response = await shop.call("POST /orders", fields | {"items": [{"sku": sku, "quantity": 1}]})
                assert response.status == 400, (fields, sku)


async def test_order_and_delivery_of_an_earlier_day_are_replayed_with_their_date(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        await shop.json("PUT /products/oats", {"title": "Oats", "price_minor": 100, "currency": "EUR", "tax_bp": 700})
        await shop.json("PUT /stock/oats", {"quantity": 100})
        context = market.net["anna"].context
        sold_ms = context.env.now_ms() + MINUTE_MS
        market.net.clock.tick(24 * 60)
        customer = {"name": "Ada", "billing_address": CUSTOMER["shipping_address"]}
        sale = {"items": [{"sku": "oats", "quantity": 10}], "customer": customer, "occurred_at_ms": sold_ms}
        path = f"/orders/{(await shop.json('POST /orders', sale))['id']}"
        too_early = await shop.call(f"POST {path}/shipments", {"shipped_ms": sold_ms - 40 * 24 * 60 * MINUTE_MS})
        assert too_early.status == 400
        await shop.json(f"POST {path}/shipments", {"status": "delivered", "shipped_ms": sold_ms + MINUTE_MS})
        count = {"quantity": 90, "reason": "count", "counted_at_ms": sold_ms + 2 * MINUTE_MS}
        assert (await shop.json("PUT /stock/oats", count))["quantity"] == 90
        order = await shop.json(f"POST {path}/invoices", {})
        invoice = (await shop.call(f"GET {path}/invoices/{order['invoices'][0]['number']}?format=ubl")).text
        assert f"ActualDeliveryDate>{to_date(sold_ms, context.config.zone)}<" in invoice
