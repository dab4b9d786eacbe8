"""A till sells one product at several prices, and each item is credited at its own."""

from __future__ import annotations

from typing import Any

import pytest

from tests.modules.admin_api.api_shop import ApiShop, serve_shop
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import parse_page
from tests.support.offline_cli import open_offline_cli
from tests.support.order_environment import OrderEnvironment

PRODUCT = {"title": "Jam", "price_minor": 500, "currency": "EUR", "tax_bp": 700}


async def sell(shop: ApiShop, *items: tuple[int | str, int], is_handed_over: bool = True, **listing: Any) -> Any:
    """Stock 10 jars of jam, and return the paid order for some (quantity, price)."""
    await shop.json("PUT /products/jam", PRODUCT | listing)
    await shop.json("PUT /stock/jam", {"quantity": 10})
    lines = [{"sku": "jam", "quantity": quantity, "price_minor": price_minor} for quantity, price_minor in items]
    return await shop.json("POST /orders", {"items": lines, "is_paid": True, "is_handed_over": is_handed_over})


def list_lines(order: Any) -> list[tuple[int | str, int]]:
    return [(line["quantity"], line["unit_price"]["minor"]) for line in order["lines"]]


@pytest.mark.parametrize(
    ("items", "listing", "lines", "credits_minor"),
    [
        ([(2, 500), (1, 200)], {}, [(2, 500), (1, 200)], {0: 500, 1: 200}),
        ([(1, 0), (1, 600), (1, 0), (1, 450)], {}, [(1, 0), (1, 600), (1, 0), (1, 450)], {0: 0, 1: 600, 3: 450}),
        ([(2, 500), (1, 200)], {"tax_included": False}, [(2, 500), (1, 200)], {1: 214, 0: 535}),
        ([(2, 500), (1, 200)], {"deposit_minor": 15}, [(2, 500), (2, 15), (1, 200), (1, 15)], {2: 215, 0: 515}),
        ([(3, 400), (1, 200)], {"price_tiers": [[4, 400]]}, [(3, 400), (1, 200)], {1: 200, 0: 400}),
    ],
)
async def test_return_credits_the_price_of_its_line(
    market: OrderEnvironment,
    items: list[tuple[int, int]],
    listing: dict[str, Any],
    lines: list[tuple[int, int]],
    credits_minor: dict[int, int],
) -> None:
    async with serve_shop(market) as shop:
        order = await sell(shop, *items, **listing)
        assert (order["status"], order["balance_due"]["minor"]) == ("completed", 0)
        assert list_lines(order) == lines
        for number, credit_minor in credits_minor.items():
            due_minor = order["balance_due"]["minor"]
            order = await shop.json(f"POST /orders/{order['id']}/returns", {"lines": [{"line": number, "quantity": 1}]})
            assert due_minor - order["balance_due"]["minor"] == credit_minor
        sold = sum(quantity for quantity, _ in items)
        assert (await shop.json("GET /stock/jam"))["quantity"] == 10 - sold + len(credits_minor)


async def test_last_goods_are_sold_by_weight_at_two_prices(market: OrderEnvironment) -> None:
    weighed = {"unit": "KGM", "quantity_step": "0.25", "weight_tolerance_bp": 1_000}
    async with serve_shop(market) as shop:
        order = await sell(shop, ("9.63", 500), ("0.37", 200), is_handed_over=False, **weighed)
        assert order["total"]["minor"] == 4_815 + 74
        await shop.json("PUT /stock/jam", {"delta": 1})
        assert (await shop.json("GET /stock/jam"))["quantity"] == 1, "nothing is owed, and nothing was put back"
        result = await shop.json("POST /order-actions", {"orders": [order["id"]], "action": "next"})
        assert not result["skipped"]


@pytest.mark.parametrize(
    ("items", "listing", "total_minor"),
    [
        ([("0.372", 2_490), ("0.215", 2_490)], {"unit": "KGM", "quantity_step": "0.001"}, 926 + 535),
        ([("0.105", 2_490)] * 3, {"unit": "KGM", "quantity_step": "0.25", "weight_tolerance_bp": 1_000}, 3 * 261),
        ([("0.5", 199)] * 2, {"unit": "MTR", "quantity_step": "0.5"}, 2 * 100),
        ([(1, 125)] * 2, {"base_quantity": 10}, 2 * 13),
    ],
)
async def test_each_item_is_rounded_as_on_its_label(
    market: OrderEnvironment, items: list[tuple[int | str, int]], listing: dict[str, Any], total_minor: int
) -> None:
    async with serve_shop(market) as shop:
        order = await sell(shop, *items, **listing)
        assert (order["status"], order["total"]["minor"], order["balance_due"]["minor"]) == (
            "completed",
            total_minor,
            0,
        )


async def test_long_receipt_with_one_item_for_each_scan(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        await shop.json("PUT /products/jam", PRODUCT | {"deposit_minor": 15})
        items = [{"sku": "jam", "quantity": 1, "price_minor": 500}] * 100
        order = await shop.json("POST /orders", {"items": items, "is_paid": True, "is_handed_over": True})
        assert (order["status"], order["total"]["minor"]) == ("completed", 100 * 515)


async def test_each_price_needs_a_whole_number_of_counted_goods(market: OrderEnvironment) -> None:
    items = [{"sku": "flour", "quantity": "0.5", "price_minor": price_minor} for price_minor in (500, 200)]
    async with serve_shop(market) as shop:
        assert "whole units" in (await shop.call("POST /orders", {"items": items})).text


async def test_amendment_does_not_guess_which_line_is_meant(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        path = f"/orders/{(await sell(shop, (2, 500), (1, 200), is_handed_over=False))['id']}"
        for item in ({"quantity": 2}, {"quantity": 4}, {"quantity": 3, "price_minor": 100}):
            response = await shop.call(f"POST {path}/amendments", {"items": [{"sku": "jam"} | item]})
            assert "several lines" in response.json()["detail"]
        order = await shop.json(f"POST {path}/amendments", {"items": [{"sku": "flour", "quantity": 1}]})
        assert list_lines(order)[:2] == [(2, 500), (1, 200)]
        after = await shop.json(f"POST {path}/cancel", {"lines": [{"line": 1, "quantity": 1}]})
        assert order["total"]["minor"] - after["total"]["minor"] == 200


async def test_forms_tell_the_lines_apart(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        path = f"/admin/orders/{(await sell(shop, (2, 500), (1, 200)))['id']}"
        admin = await log_in_admin(shop.server)
        text = parse_page(await admin.get(f"{path}?side=seller")).text
        assert "jam · €5.00" in text
        assert "jam · €2.00" in text
        fields = {field.get("name") for _tag, field in parse_page(await admin.get(f"{path}/edit")).tags}
        assert "discount" in fields
        assert not fields & {"sku0", "sku1", "price0", "price1"}


async def test_command_asks_which_line_is_returned(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        number = (await sell(shop, (2, 500), (1, 200)))["number"]
    anna = open_offline_cli(market.net, "anna")
    refusal = anna.invoke("order", "receive-return", number, "--line", "jam=1")
    assert refusal.exit_code
    assert "jam#0 (5.00 EUR), jam#1 (2.00 EUR)" in refusal.output
    assert anna.run_json("order", "receive-return", number, "--line", "jam#1=1")["total"]["minor"] == 1_000
