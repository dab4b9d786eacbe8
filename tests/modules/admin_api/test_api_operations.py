"""What the admin API does. An order is 3 flour at 2.50 and 2 salt at 1.00, with tax included and free shipping."""

from __future__ import annotations

import asyncio
import json
from decimal import Decimal
from typing import Any
from urllib.parse import quote

import pytest

from coopnode.modules.admin_api import schemas
from coopnode.modules.trade_accounts.rpc_schemas import IssueMonthlyInvoice
from coopnode.node.inventory.rpc_schemas import AddListing, GetInventoryItem, UpdateProducts
from coopnode.protocol.catalog import records
from coopnode.shop.invoices.rpc_schemas import VoidInvoice
from coopnode.shop.orders.rpc_schemas import CreateOrder, EraseCustomerData
from tests.modules.admin_api.api_shop import ApiShop, serve_shop
from tests.modules.trade_accounts.staff_orders import NAME, add_customer, enter_order
from tests.shop.webhooks.shop import read_database
from tests.support.order_environment import OrderEnvironment

pytestmark = pytest.mark.quick


async def get_quantities(shop: ApiShop) -> dict[str, Any]:
    return {level["sku"]: level["quantity"] for level in (await shop.json("GET /stock"))["levels"]}


async def read_all_pages(shop: ApiShop, collection: str, query: str = "") -> list[Any]:
    rows = []
    cursor: str | None = ""
    while cursor is not None:
        page = await shop.json(f"GET /{collection}?cursor={quote(cursor)}&{query}")
        rows += page[collection]
        cursor = page["next_cursor"]
    return rows


def test_api_knows_every_listing_field() -> None:
    set_otherwise = {"images", "image_alts", "regular_price_minor", "before_sale"}
    assert {*schemas.ListingFields.__struct_fields__, *set_otherwise} == {"title", *records._LISTING_OPTIONAL}


async def test_put_replaces_and_patch_merges_but_both_keep_images(market: OrderEnvironment) -> None:
    listing = {"title": "Oats", "price_minor": 300, "currency": "EUR", "price_tiers": [[10, 250]], "brand": "Mill"}
    async with serve_shop(market) as shop:
        assert (await shop.call("PATCH /products/a%2Fb", listing)).status == 404
        assert (await shop.json("PUT /products/a%2Fb", listing))["listing"] == listing
        images = {"images": [b"\7" * 32], "image_urls": ["https://mill.example/a"], "image_alts": ["Bag", "Field"]}
        await shop.server.node.execute(AddListing("a/b", listing | images))
        await shop.server.node.execute(UpdateProducts(["a/b"], "unpublish"))
        patched = await shop.json("PATCH /products/a%2Fb", {"price_minor": 320, "brand": None, "image_urls": None})
        replaced = await shop.json("PUT /products/a%2Fb", {"title": "Rye"})
        assert (await shop.server.node.execute(GetInventoryItem("a/b"))).listing["image_alts"] == ["Bag"]
        misspelled = await shop.call("PATCH /products/a%2Fb", {"price": 1})
        untitled = await shop.call("PUT /products/a%2Fb", {"brand": "Mill"})
    assert patched["listing"] == {"title": "Oats", "price_minor": 320, "currency": "EUR", "price_tiers": [[10, 250]]}
    assert (replaced["listing"], replaced["images"], replaced["is_published"]) == ({"title": "Rye"}, ["07" * 32], False)
    assert (misspelled.status, untitled.status) == (400, 400)
    assert "price'. Did you mean 'price_minor'?" in misspelled.json()["detail"]


async def test_stock_batch_is_all_or_nothing(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        await shop.json("PUT /products/tea", {"title": "Tea"})
        for second, status, code in (
            ({"sku": "salt", "delta": -51}, 409, "insufficient_stock"),
            ({"sku": "tea", "delta": 1}, 409, "untracked_stock"),
            ({"sku": "nothing", "delta": 1}, 404, "not_found"),
            ({"sku": "salt", "delta": 1, "quantity": 1}, 400, "bad_input"),
            ({"sku": "salt"}, 400, "bad_input"),
            ({"sku": "salt", "quantity": -1}, 400, "record_value"),
            *(({"sku": "salt", "delta": text}, 400, "bad_input") for text in ("0.0001", "NaN", "1e9999999", "sNaN")),
        ):
            response = await shop.call("POST /stock", {"changes": [{"sku": "flour", "delta": -1}, second]})
            assert (response.status, response.json()["type"].rpartition(":")[2]) == (status, code), second
        assert await get_quantities(shop) == {"flour": 50, "salt": 50, "tea": None}
        changes = [{"sku": "flour", "delta": -0.35}, {"sku": "salt", "delta": -51}, {"sku": "flour", "delta": "-1"}]
        changes.append({"sku": "tea", "delta": -1})
        result = await shop.json("POST /stock", {"changes": changes, "stop_at_zero": True})
    assert result["levels"] == [
        {"sku": "flour", "quantity": "48.65", "available": True, "committed": 0, "previous_quantity": 50},
        {"sku": "salt", "quantity": 0, "available": False, "committed": 0, "previous_quantity": 50},
        {"sku": "tea", "quantity": None, "available": None, "committed": 0, "previous_quantity": None},
    ]


async def test_latest_count_wins_in_any_order_of_arrival(market: OrderEnvironment) -> None:
    start_ms = market.net["anna"].context.env.now_ms()
    market.net.clock.tick(minutes=10)

    def count(quantity: int, minute: int) -> dict[str, int]:
        return {"quantity": quantity, "counted_at_ms": start_ms + 60_000 * minute}

    async with serve_shop(market) as shop:
        for body, expected in (
            (count(20, 2), 20),
            (count(70, 1), 20),
            (count(30, 3), 30),  # taken before the first one arrived
            (count(30, 5), 30),  # confirms the quantity
            ({"delta": -1}, 29),
            (count(70, 4), 29),
            ({"quantity": 12}, 12),
            ({"delta": -1, "counted_at_ms": start_ms + 60_000 * 8}, 11),  # The undated total was sent first.
            (count(15, 600), 15),  # from a fast clock
            (count(16, 11), 16),
        ):
            assert (await shop.json("PUT /stock/flour", body))["quantity"] == expected, body
        changes = [{"sku": "flour", "quantity": 7}, {"sku": "flour", "delta": -1}, {"sku": "salt", "quantity": 7}]
        await shop.json("POST /stock", {"changes": changes, "counted_at_ms": start_ms + 1})
        assert (await shop.call("POST /stock", {"changes": changes, "counted_at_ms": start_ms // 1_000})).status == 400
        assert await get_quantities(shop) == {"flour": 16, "salt": 7}


async def test_replayed_changes_count_once(market: OrderEnvironment) -> None:
    """Each row has a stock of 100, a delta with its minute, and a total for minute 2."""
    async with serve_shop(market) as shop:
        for delta, minute, total, is_total_first, expected in (
            (50, 1, 120, False, 120),
            (50, 1, 150, True, 150),
            (-10, 3, 90, False, 80),
            (-10, 3, 90, True, 80),
        ):
            await shop.json("PUT /stock/flour", {"quantity": 100})
            start_ms = market.net["anna"].context.env.now_ms()
            market.net.clock.tick(minutes=10)
            change = {"delta": delta, "counted_at_ms": start_ms + 60_000 * minute}
            count = {"quantity": total, "counted_at_ms": start_ms + 120_000}
            for body in (count, change) if is_total_first else (change, count, count):
                level = await shop.json("PUT /stock/flour", body)
            assert level["quantity"] == expected, (delta, minute, total)
        await shop.json("PUT /stock/flour", {"delta": 50})
        assert (await shop.json("PUT /stock/flour", count))["quantity"] == 130, "a retry does not include the 50"


async def test_goods_of_open_orders_are_not_sold_again(market: OrderEnvironment) -> None:
    order = market.buy(("flour", 4))
    market.send_event("anna", order, "accept")
    market.net.clock.tick(minutes=1)
    count = {"quantity": 10, "reason": "count", "counted_at_ms": market.net["anna"].context.env.now_ms()}
    async with serve_shop(market) as shop:
        level = await shop.json("PUT /stock/flour", count)
        assert (level["quantity"], level["committed"]) == (6, 4)
        market.net.clock.tick(minutes=1)
        await shop.json(f"POST /orders/{order}/shipments", {"lines": [{"line": 0, "quantity": 1}]})
        level = await shop.json("PUT /stock/flour", count)  # taken before the shipment
        assert (level["quantity"], level["committed"]) == (6, 3)
        await shop.json("POST /stock", {"changes": [{"sku": "flour", "delta": -8}], "stop_at_zero": True})
        await shop.json(f"POST /orders/{order}/cancel", {"restock": True})
        assert (await get_quantities(shop))["flour"] == 1


async def test_repeated_payment_id_has_its_own_error_type(market: OrderEnvironment) -> None:
    order = market.buy()
    market.send_event("anna", order, "accept")
    async with serve_shop(market) as shop:
        for route in ("payments", "refunds"):
            await shop.json(f"POST /orders/{order}/{route}", {"amount_minor": 950, "payment_id": route})
            for amount in ({"amount_minor": 950}, {}):
                response = await shop.call(f"POST /orders/{order}/{route}", {"payment_id": route, **amount})
                assert response.json()["type"] == "urn:coopnode:problem:duplicate_payment"


async def test_concurrent_sales_are_each_counted_once(market: OrderEnvironment) -> None:
    sale = {"changes": [{"sku": "flour", "delta": -1}]}
    async with serve_shop(market) as shop:
        keys = [f"receipt-{number % 10}" for number in range(30)]
        responses = await asyncio.gather(*(shop.call("POST /stock", sale, Idempotency_Key=key) for key in keys))
        assert (await get_quantities(shop))["flour"] == 40
    assert sum("Idempotent-Replayed" in response.headers for response in responses) == 20
    assert len({(key, response.text) for key, response in zip(keys, responses, strict=True)}) == 10


async def test_idempotency_key_belongs_to_one_successful_request_of_one_token(market: OrderEnvironment) -> None:
    def sell(count: int) -> dict[str, Any]:
        return {"changes": [{"sku": "flour", "delta": -count}]}

    async with serve_shop(market) as shop:
        other = await shop.add_token("other", role="catalog")
        statuses = [
            (await shop.call(route, body, **{"Idempotency-Key": "k"} | options)).status
            for route, body, options in (
                ("POST /stock", sell(99), {}),
                ("POST /stock", sell(1), {"Accept": "text/csv"}),
                ("POST /stock", sell(1), {"Idempotency-Key": "two words"}),
                ("POST /stock", sell(1), {}),
                ("POST /stock", {"changes": [{"delta": -1, "sku": "flour"}]}, {}),
                ("POST /stock", sell(2), {}),
                ("DELETE /products/flour", None, {}),
                ("POST /stock", sell(4), {"token": other}),
            )
        ]
        assert statuses == [409, 406, 400, 200, 200, 422, 422, 200]
        assert (await get_quantities(shop))["flour"] == 45
        market.net.clock.tick(minutes=7 * 24 * 60 + 1)
        assert (await shop.json("POST /stock", sell(2), Idempotency_Key="k"))["levels"][0]["quantity"] == 43


async def test_replay_does_not_outlive_erasure(market: OrderEnvironment) -> None:
    order = market.buy()
    market.send_event("anna", order, "accept")
    async with serve_shop(market) as shop:
        first = await shop.json(f"POST /orders/{order}/shipments", {}, Idempotency_Key="Clara")
        await shop.server.node.execute(EraseCustomerData(order))
        replay = await shop.json(f"POST /orders/{order}/shipments", {}, Idempotency_Key="Clara")
        assert "Clara" not in read_database(market)
    assert (first["customer"]["name"], replay["customer"], len(replay["shipments"])) == ("Clara Muster", {}, 1)


async def test_paging_misses_no_order_that_changes_meanwhile(market: OrderEnvironment) -> None:
    orders = sorted(market.buy() for _ in range(3))  # all in the same millisecond
    market.buy(price_limit=None)  # only a quote
    async with serve_shop(market) as shop:
        page = await shop.json("GET /orders?limit=2")
        market.net.clock.tick(minutes=1)
        accepted = await shop.json(f"POST /orders/{orders[0]}/accept", {})
        rest = await shop.json(f"GET /orders?limit=2&cursor={page['next_cursor']}")
        changed = await shop.json(f"GET /orders?updated_since_ms={accepted['updated_at_ms']}")
        for query in ("cursor=x", "cursor=Ingi", "cursor=%C3%A4", "status=late", "limit=101"):
            assert (await shop.call(f"GET /orders?{query}")).status == 400, query
        assert (await shop.call(f"GET /orders/{orders[0][:31]}")).status == 404, "a prefix could name another order"
        stale = await shop.call("POST /orders/2027-00001/cancel", {"expected_version": accepted["version"] - 1})
    assert [order["id"] for order in page["orders"] + rest["orders"]] == [*orders, orders[0]]
    assert (rest["next_cursor"], changed["orders"]) == (None, [accepted])
    assert stale.json()["type"] == "urn:coopnode:problem:version_conflict"


@pytest.mark.parametrize("minutes", [1, 60])
async def test_polling_misses_no_change_after_the_clock_is_set_back(market: OrderEnvironment, minutes: int) -> None:
    orders = sorted(market.buy() for _ in range(3))
    async with serve_shop(market) as shop:
        market.net.clock.tick(2 * minutes)
        seen = await shop.json(f"POST /orders/{orders[2]}/accept", {})
        market.net.clock.tick(-minutes)
        await shop.json(f"POST /orders/{orders[1]}/accept", {})
        await shop.json(f"POST /orders/{orders[0]}/reject", {"reason": "Closed"})
        changed = await read_all_pages(shop, "orders", f"status=all&limit=1&updated_since_ms={seen['updated_at_ms']}")
    assert [order["id"] for order in changed] == orders[::-1]


async def test_order_goes_from_acceptance_to_refund_and_credit_note(market: OrderEnvironment) -> None:
    order = market.buy()
    unwanted = market.buy()
    async with serve_shop(market) as shop:
        assert (await shop.json(f"POST /orders/{unwanted}/reject", {"reason": "Closed"}))["status"] == "rejected"
        assert [sale["id"] for sale in await read_all_pages(shop, "orders", "status=open&limit=1")] == [order]
        accepted = await shop.json(f"POST /orders/{order}/accept", {})
        path = f"/orders/{accepted['number']}"
        reduced = await shop.json(f"POST {path}/cancel", {"lines": [{"line": 1, "quantity": 1}]})
        assert (reduced["total"]["minor"], reduced["total"]["currency"]) == (850, "EUR")
        shipped = await shop.json(f"POST {path}/shipments", {"tracking_number": "123"}, Idempotency_Key="s")
        assert (shipped["status"], shipped["shipments"][0]["tracking_number"]) == ("shipped", "123")
        overpaid = await shop.json(f"POST {path}/payments", {"amount_minor": 1_000})
        assert overpaid["payment"]["status"] == "refund_due"
        assert (await shop.json(f"POST {path}/refunds", {}))["refunded"]["minor"] == 150
        assert (await shop.json(f"POST {path}/invoices", {}))["invoices"][0]["total"]["minor"] == 850
        assert (await shop.json(f"GET {path}"))["payment"]["status"] == "paid"

        market.net.clock.tick(minutes=1)
        await shop.server.node.execute(VoidInvoice(order))
        invoice, credit_note = await read_all_pages(shop, "invoices")
        assert (invoice["kind"], credit_note["kind"], invoice["order"]) == ("invoice", "credit_note", order)
        assert await read_all_pages(shop, "invoices", f"issued_since_ms={invoice['issued_ms'] + 1}") == [credit_note]
        pdf = await shop.call(f"GET {path}/invoices/{invoice['number']}")
        ubl = await shop.call(f"GET {path}/invoices/{credit_note['number']}?kind=credit_note&format=ubl")
        assert (await shop.call(f"GET {path}/invoices/{credit_note['number']}?format=ubl")).text == ubl.text
    assert pdf.text.startswith("%PDF")
    assert "<CreditNote" in ubl.text


async def test_products_are_created_listed_and_deleted(market: OrderEnvironment) -> None:
    skus = [f"n{number:02}" for number in range(26)]
    async with serve_shop(market) as shop:
        for sku in skus:
            await shop.json(f"PUT /products/{sku}", {"title": "Nail"})
        await shop.json("DELETE /products/n00")
        assert "not in your inventory" in (await shop.call("GET /products/n00")).json()["detail"]
        assert (await shop.json("PATCH /products/n01", {"brand": "Forge"}))["listing"]["title"] == "Nail"
        assert [product["sku"] for product in await read_all_pages(shop, "products")] == ["flour", *skus[1:], "salt"]
        await shop.json("PUT /stock/n01", {"quantity": 4})
        adjusted = await shop.json("POST /stock", {"changes": [{"sku": "n01", "delta": "-0.5"}]})
    assert Decimal(adjusted["levels"][0]["quantity"]) == Decimal("3.5")


async def test_import_needs_confirmation_and_its_undo_deducts_untracked_sales(market: OrderEnvironment) -> None:
    order = market.buy()
    body = {"content": "sku,title,available,status_code\nflour,Flour,yes,H2\n"}
    async with serve_shop(market) as shop:
        before = await get_quantities(shop)
        refused = await shop.call("POST /imports", body)
        assert (refused.status, refused.json()["type"]) == (409, "urn:coopnode:problem:confirmation_required")
        assert (await shop.call("POST /imports", {"content": "sku,title,price\na,b,c\n"})).status == 400
        assert await get_quantities(shop) == before
        result = await shop.json("POST /imports", body | {"confirm": True})
        assert (result["changed"], result["unread_columns"], len(result["warnings"])) == (1, ["status_code"], 1)
        assert result["samples"][0]["cells"]["status_code"] == "H2"
        await shop.json(f"POST /orders/{order}/accept", {})
        await shop.json("POST /imports/undo")
        assert int((await get_quantities(shop))["flour"]) == int(before["flour"]) - 3


async def test_one_query_selects_orders_for_lists_and_bulk_actions(market: OrderEnvironment) -> None:
    flour = market.buy(("flour", 3))
    salt = market.buy(("salt", 1))
    async with serve_shop(market) as shop:
        for mistake in ({}, {"orders": [], "status": "open"}, {"day": "2030-01-01", "status": "open"}):
            assert (await shop.call("POST /order-actions", {"action": "accept", **mistake})).status == 400
        await shop.json("POST /order-actions", {"action": "accept", "sku": "flour"})
        await shop.json("POST /shortages", {"sku": "flour", "available": 2})
        assert [item["quantity"] for item in (await shop.json("GET /pick-list?sku=flour"))["items"]] == [2]
        assert await read_all_pages(shop, "orders", "date=2030-01-01") == []
        assert [order["id"] for order in await read_all_pages(shop, "orders", "sku=salt")] == [salt]
        result = await shop.json("POST /order-actions", {"action": "ship", "orders": [flour, salt]})
    assert [order["id"] for order in result["updated"]] == [flour]
    assert [(order["id"], order["reason"]) for order in result["skipped"]] == [(salt, "Accept it first.")]


async def test_bulk_credit_corrects_every_invoice(market: OrderEnvironment) -> None:
    address = {"street": "Lime Street 2", "postcode": "10115", "city": "Berlin", "country": "DE"}
    order = market.buy(("flour", 3))
    async with serve_shop(market) as shop:
        await shop.json(f"POST /orders/{order}/accept", {})
        for _ in range(3):
            await shop.json(
                f"POST /orders/{order}/invoices", {"lines": [{"line": 0, "quantity": 1}], "billing_address": address}
            )
        await shop.json(f"POST /orders/{order}/cancel", {"lines": [{"line": 0, "quantity": 2}]})
        await shop.json("POST /order-actions", {"action": "credit", "orders": [order]})
        assert len((await shop.json(f"GET /orders/{order}"))["credit_notes"]) == 2


async def test_final_weight_of_imported_goods(market: OrderEnvironment) -> None:
    content = "sku,title,price,unit,tax_percent\ncheddar,Cheddar,18.50,kg,7\nbag,Oats 1 kg,2.00,kg,7\n"
    async with serve_shop(market) as shop:
        (warning,) = (await shop.json("POST /imports", {"content": content}))["warnings"]
        assert "up to a tenth more" in warning
        assert "Products affected: 1, such as cheddar" in warning
        await shop.json("PATCH /products/cheddar", {"quantity_step": "0.25"})
        await shop.json("PUT /stock/cheddar", {"quantity": 9})
        order = (await shop.json("POST /orders", {"items": [{"sku": "cheddar", "quantity": "1.502"}]}))["id"]
        refused = await shop.call(f"POST /orders/{order}/shipments", {"lines": [{"line": 0, "quantity": "1.56"}]})
        assert "/orders/{order}/amendments" in refused.json()["detail"]
        changes = {"items": [{"sku": "cheddar", "quantity": "1.56"}], "discount_minor": 86}
        assert (await shop.json(f"POST /orders/{order}/amendments", changes))["total"]["minor"] == 2_800
        changes = {"items": [{"sku": "cheddar", "quantity": "1.56", "price_minor": 2_000}]}
        assert (await shop.json(f"POST /orders/{order}/amendments", changes))["total"]["minor"] == 3_120
        assert (await shop.json(f"POST /orders/{order}/shipments", {}))["status"] == "shipped"

        await shop.server.node.execute(UpdateProducts(["cheddar"], "set_tolerance", ""))
        await shop.json("POST /imports", {"content": content, "confirm": True})
        assert "weight_tolerance_bp" not in (await shop.json("GET /products/cheddar"))["listing"]
        result = await shop.server.node.execute(UpdateProducts(["cheddar", "bag"], "set_tolerance", "15"))
        assert result.updated_skus == ["cheddar"]
        assert (await shop.json("GET /products/cheddar"))["listing"]["weight_tolerance_bp"] == 1_500


async def test_till_receipt_is_recorded_whatever_the_rules_for_online_orders(market: OrderEnvironment) -> None:
    product = {"title": "Can", "price_minor": 399, "currency": "EUR", "tax_bp": 700}
    async with serve_shop(market) as shop:
        await shop.json("PUT /products/can", product | {"min_quantity": 6, "quantity_step": 6})
        await shop.json("PUT /products/nuts", product | {"unit": "KGM", "quantity_step": "0.25"})
        await shop.json("PUT /stock/nuts", {"available": False})
        items = [
            {"sku": "can", "quantity": 2, "price_minor": 399},
            {"sku": "nuts", "quantity": "0.37", "price_minor": 1_000},
            {"sku": "can", "quantity": 1, "price_minor": 200},
        ]
        receipt = {"items": items, "is_paid": True, "is_handed_over": True}
        order = await shop.json("POST /orders", receipt)
        assert (order["status"], order["total"]["minor"]) == ("completed", 798 + 370 + 200)
        refused = await shop.call("POST /orders", receipt | {"items": [{"sku": "can", "quantity": "0.5"}]})
        assert "whole units" in refused.json()["detail"]


async def test_quantity_prices_outlast_a_sale_and_never_exceed_the_price(market: OrderEnvironment) -> None:
    tiers = {"price_tiers": [[10, 900]]}
    product = {"title": "Mug", "price_minor": 1_000, "currency": "EUR", "tax_bp": 1_900} | tiers
    async with serve_shop(market) as shop:

        async def sell_ten(sku: str) -> int:
            order = await shop.json("POST /orders", {"items": [{"sku": sku, "quantity": 10}]})
            return int(order["total"]["minor"])

        for sku, change, during_minor, after_minor in (
            ("price", {"price_minor": 1_000}, 9_000, 9_000),
            ("tiers", tiers, 5_000, 9_000),
            ("cheaper", {"price_tiers": [[10, 400]]}, 4_000, 4_000),
            ("cleared", {"price_tiers": None}, 5_000, 10_000),
        ):
            await shop.json(f"PUT /products/{sku}", product)
            await shop.json("POST /sale-prices", {"sku": sku, "price": "5"})
            await shop.json(f"PUT /products/{sku}", (await shop.json(f"GET /products/{sku}"))["listing"])
            await shop.json(f"PATCH /products/{sku}", change)
            assert await sell_ten(sku) == during_minor, sku
            await shop.json("POST /sale-prices", {"sku": sku})
            assert await sell_ten(sku) == after_minor, sku
        assert "quantity discounts" in (await shop.call("PATCH /products/tiers", {"price_minor": 800})).text
        await shop.json("PATCH /products/tiers", {"price_minor": 800, "price_tiers": [[10, 700]]})
        assert await sell_ten("tiers") == 7_000


async def test_product_on_sale_is_refused_without_a_currency(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        await shop.json("POST /sale-prices", {"sku": "salt", "price": "0.80"})
        before = await shop.json("GET /products/salt")
        for method, body in (
            ("PUT", {"title": "Salt", "price_minor": 120}),
            ("PATCH", {"currency": None}),
            ("PATCH", {"price_minor": 120, "currency": None}),
        ):
            refused = await shop.call(f"{method} /products/salt", body)
            assert (refused.status, "currency" in refused.text) == (400, True), body
        assert await shop.json("GET /products/salt") == before
        await shop.json("POST /sale-prices", {"sku": "salt"})
        assert (await shop.json("GET /products/salt"))["listing"]["price_minor"] == 100


async def test_new_order_takes_every_field_of_the_form(market: OrderEnvironment) -> None:
    elsewhere = {"idempotency_key", "prices", "separate_lines"}  # in a header, and in the items
    assert set(CreateOrder.__struct_fields__) - set(schemas.NewOrderInput.__struct_fields__) == elsewhere
    order = {"items": [{"sku": "flour", "quantity": 53}], "note": "Call first"}
    async with serve_shop(market) as shop:
        assert "flour" in (await shop.call("POST /orders", order)).json()["detail"]
        assert (await shop.json("POST /orders", order | {"is_backorder": True}))["status"] == "accepted"
        assert (await get_quantities(shop))["flour"] == 0


async def test_photos_outlast_an_import_until_they_are_removed(market: OrderEnvironment) -> None:
    first, second = b"a" * 32, b"b" * 32
    urls = {"image_urls": ["https://mill.example/oats.jpg"]}
    async with serve_shop(market) as shop:

        async def get_photos() -> tuple[Any, Any]:
            listing = (await shop.server.node.execute(GetInventoryItem("oats"))).listing
            return listing.get("images"), listing.get("image_alts")

        photos = {"images": [first, second], "image_alts": ["Front"]}
        await shop.server.node.execute(AddListing("oats", {"title": "Oats"} | photos))
        row: dict[str, Any] = {"sku": "oats", "listing": {"title": "Oats"}}
        assert (await shop.json("POST /imports", {"content": json.dumps(row)}))["unchanged"] == 1
        row["listing"] |= urls | {"image_alts": ["Field"]}
        await shop.json("POST /imports", {"content": json.dumps(row)})
        assert await get_photos() == ([first, second], ["Front", "", "Field"])
        assert (await shop.call("PUT /product-images", {"sku": "oats", "images": ["cc"]})).status == 400
        await shop.json("PUT /product-images", {"sku": "oats", "images": [second.hex(), first.hex()]})
        assert await get_photos() == ([second, first], ["", "Front", "Field"])
        await shop.json("PUT /product-images", {"sku": "oats", "images": []})
        assert await get_photos() == (None, ["Field"])


async def test_import_may_be_larger_than_other_requests(market: OrderEnvironment) -> None:
    rows = (json.dumps({"sku": f"s{n}", "listing": {"title": f"Screw {n}", "text": "x" * 2_000}}) for n in range(150))
    async with serve_shop(market) as shop:
        assert (await shop.json("POST /imports", {"content": "\n".join(rows)}))["created"] == 150


async def test_price_list_is_replaced_whole_or_not_at_all(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        await shop.json("POST /price-lists", {"name": "Cafes", "content": "sku,net_price\nflour,2.00\n"})
        await shop.json("POST /price-lists", {"name": "Cafes", "content": "sku,price\nflour,1.90\nrye,1.00\n"})
        refused = await shop.call("POST /price-lists", {"name": "Cafes", "content": "sku,price\nflour,cheap\n"})
        assert "Row 2" in refused.json()["detail"]
        (saved,) = (await shop.json("GET /price-lists"))["price_lists"]
        assert (saved["line_count"], saved["tax_included"]) == (2, False)
        (problem,) = (await shop.json("GET /price-list-problems?name=Cafes"))["problems"]
        assert problem["examples"] == ["rye"]


async def test_monthly_invoice_is_paid_in_shares(market: OrderEnvironment) -> None:
    add_customer(market, credit_limit="100", monthly_invoice=True)
    orders = [enter_order(market)["id"] for _ in range(2)]
    async with serve_shop(market) as shop:
        await shop.server.node.execute(IssueMonthlyInvoice(customer=NAME))
        (invoice,) = (await shop.json("GET /invoices"))["invoices"]
        assert sorted(invoice["monthly_orders"]) == sorted(orders)
        total_minor = invoice["total"]["minor"]
        assert (invoice["net"]["minor"], invoice["tax"]["minor"], invoice["customer"]) == (1_870, 131, NAME)
        assert (await shop.call(f"POST /orders/{orders[0]}/payments", {"amount_minor": total_minor})).status == 409
        for order in orders:
            share = {"amount_minor": total_minor // 2, "payment_id": "bank-1"}
            assert (await shop.json(f"POST /orders/{order}/payments", share))["payment"]["status"] == "paid"
