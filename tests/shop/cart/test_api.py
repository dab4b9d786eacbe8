"""Cart estimates, checkout and order tracking over the API."""

from __future__ import annotations

import asyncio
import re
from typing import Any

import pytest

from coopnode.common.session_cookies import get_session_cookie_name
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.storage import Transaction
from coopnode.shop.cart import checkout as cart_checkout
from coopnode.shop.cart import checkout_service
from coopnode.shop.cart.checkout import SellerOrderDraft
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders import buyer_automation
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.users import admin_sessions
from coopnode.shop.webhooks import idempotency
from tests.shop.cart.api_checkout import checkout_body, post_json
from tests.shop.cart.guest_shop import shop as shop
from tests.support.guest_browser import member_ids
from tests.support.order_environment import ADDRESS, FLOUR, INVOICE_SETTINGS
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

MILL = "The Mill"
HARDWARE = "Bolts and More"
CORNER = "Corner Shop"
ORDER_TOKEN = "A" * 28


async def test_cart_estimate(shop: RunningNode) -> None:
    members = await member_ids(shop)
    items = [
        {"member": members[MILL], "sku": "w1", "quantity": 2},
        {"member": members[CORNER], "sku": "tin", "quantity": 30},
        {"member": members[CORNER], "sku": "gone", "quantity": 1},
    ]
    result = await post_json(shop, "cart/estimate", {"items": items})
    assert [total["text"] for total in result["totals"]] == ["19.00 EUR"]
    mill, corner = result["seller_carts"]
    assert (mill["member_name"], mill["total"]["minor"], mill["shipping_methods"][0]["kind"]) == (MILL, 320, "pickup")
    assert [(line["quantity"], line["unavailable_reason"]) for line in corner["lines"]] == [
        (20, "limited_stock"),
        (0, "unknown_sku"),
    ]


async def test_quote_offers_only_actions_that_the_api_takes(shop: RunningNode) -> None:
    members = await member_ids(shop)
    (order,) = (await post_json(shop, "checkout", checkout_body(members[MILL], "w1", 2)))["orders"]
    assert "place_order" in order["allowed_actions"]
    assert "request_quote" not in order["allowed_actions"]


async def test_order_for_an_offline_seller_shows_its_items(shop: RunningNode) -> None:
    body = checkout_body((await member_ids(shop))[HARDWARE], "b40", 3)
    (order,) = (await post_json(shop, "checkout", body))["orders"]
    (item,) = order["requested_items"]
    assert (order["lines"], item["sku"], item["quantity"]) == ([], "b40", 3)
    assert item["title"] == "Hexagon bolt M8 x 40, box of 50"


async def test_allowed_actions_have_something_to_act_on(shop: RunningNode) -> None:
    body = checkout_body((await member_ids(shop))[MILL], "w1", 2, max_total={"minor": 320, "currency": "EUR"})
    (order,) = (await post_json(shop, "checkout", body | {"access_token": ORDER_TOKEN}))["orders"]
    conditional = {"receive", "request_return", "close_dispute", "request_payment_link"}

    async def submit(action: str, **data: Any) -> set[str]:
        result = await post_json(shop, f"orders/{ORDER_TOKEN}", {"order": order["id"], "action": action, "data": data})
        return conditional.intersection(result["orders"][0]["allowed_actions"])

    assert conditional.isdisjoint(order["allowed_actions"])
    assert await submit("dispute", text="Late") == {"close_dispute"}
    await shop.perform(rpc(SubmitOrderAction), order=order["id"], action="shipment", side="seller")
    assert await submit("close_dispute") == {"receive", "request_return"}
    assert await submit("receive") == {"request_return"}
    assert await submit("request_return", lines=[[0, 2]]) == {"close_dispute"}


async def test_checkout_does_not_wait_for_a_held_order(shop: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(checkout_service, "SELLER_WAIT_MS", 60_000)
    body = checkout_body((await member_ids(shop))[MILL], "potato", 7, max_total={"minor": 840, "currency": "EUR"})
    result = await asyncio.wait_for(post_json(shop, "checkout", body), 30)
    assert result["orders"][0]["status"] == "ordered", "it is beyond the share for unpaid orders"


async def test_openapi_document_describes_following_an_order(shop: RunningNode) -> None:
    document = await shop.json("/api/v1/openapi.json")
    data = document["components"]["schemas"]["OrderEventRequest"]["properties"]["data"]
    assert {"payment_method", "delivery_date"} <= set(data["properties"])


async def test_client_orders_tracks_and_cancels(shop: RunningNode) -> None:
    members = await member_ids(shop)
    body = checkout_body(members[MILL], "w1", 2, max_total={"minor": 320, "currency": "EUR"}) | {
        "access_token": ORDER_TOKEN
    }
    result = await post_json(shop, "checkout", body)
    assert result["status_url"] == f"{shop.url}/order/{ORDER_TOKEN}"
    (order,) = result["orders"]
    assert (order["status"], order["total"]["minor"], order["number"]) == ("accepted", 320, order["number"])
    assert "customer" not in order, "only the documented fields"
    assert "description" not in order["history"][0], "only the documented fields"
    assert await post_json(shop, "checkout", body) == result, "checkout is idempotent"
    await post_json(shop, "checkout", body | checkout_body(members[MILL], "w1", 3), 422)
    assert (await shop.perform(rpc(ListOrders)))["total"] == 1
    updated = await post_json(
        shop, f"orders/{ORDER_TOKEN}", {"order": order["id"], "action": "cancel", "data": {"reason": "Too much"}}
    )
    assert updated["orders"][0]["status"] == "canceled"
    assert (await shop.json(f"/api/v1/orders/{ORDER_TOKEN}"))["orders"][0]["history"][-1]["text"] == "Too much"


async def test_idempotency_key_orders_once_and_opens_no_other_order(shop: RunningNode) -> None:
    total = {"minor": 320, "currency": "EUR", "text": "3.20 EUR"}
    body = checkout_body((await member_ids(shop))[MILL], "w1", 2, max_total=total)

    async def send(name: str, key: str = "8e03978e-40d5-43e8-bc93-6894a57f9324") -> Any:
        request = body | {"customer": {"name": name}}
        return (await shop.request("POST", "/api/v1/checkout", json=request, headers={"Idempotency-Key": key})).json()

    for weak_key in ("", "order-1", "0" * 32):
        assert "random UUID" in (await send("Gil", weak_key))["detail"]
    responses = [*await asyncio.gather(send("Gil"), send("Gil")), await send("Gil")]
    (token,) = {response["access_token"] for response in responses}
    assert (await send("Eve"))["status"] == 422
    assert (await shop.perform(rpc(ListOrders)))["total"] == 1
    await shop.node.write(lambda tx: idempotency.purge_expired(tx, 2**60))
    assert (await send("Eve"))["access_token"] != token


async def test_retried_cancellation_is_applied_once(shop: RunningNode) -> None:
    body = checkout_body((await member_ids(shop))[MILL], "w1", 4, max_total={"minor": 640, "currency": "EUR"})
    (order,) = (await post_json(shop, "checkout", body | {"access_token": ORDER_TOKEN}))["orders"]
    path = f"/api/v1/orders/{ORDER_TOKEN}"
    event = {"order": order["id"], "action": "cancel"}

    async def cancel(lines: Any, key: str = "checkout") -> Any:
        request = event | {"data": {"lines": lines}}
        return (await shop.request("POST", path, json=request, headers={"Idempotency-Key": key})).json()

    assert '{"lines": [[0, 1]]' in (await cancel([{"line": 0}]))["detail"]
    responses = [*await asyncio.gather(cancel([[0, 1]]), cancel([[0, 1]])), await cancel([[0, 1]])]
    assert {response["orders"][0]["total"]["minor"] for response in responses} == {480}
    assert (await cancel([[0, 2]]))["status"] == 422
    assert (await cancel([[0, 1]], "another"))["orders"][0]["total"]["minor"] == 320

    page = (await shop.request("GET", f"/order/{ORDER_TOKEN}")).text
    form = event | {"quantity0": "1", "page_id": re.findall(r'name="page_id" value="(\w+)"', page)[0]}
    await asyncio.gather(*(shop.request("POST", f"/order/{ORDER_TOKEN}", data=form) for _ in range(2)))
    assert (await shop.json(path))["orders"][0]["total"]["minor"] == 160


async def test_cancellation_counts_from_the_quantity_that_the_buyer_saw(shop: RunningNode) -> None:
    body = checkout_body((await member_ids(shop))[MILL], "w1", 4, max_total={"minor": 640, "currency": "EUR"})
    (seen,) = (await post_json(shop, "checkout", body | {"access_token": ORDER_TOKEN}))["orders"]
    page = (await shop.request("GET", f"/order/{ORDER_TOKEN}")).text
    await shop.perform(rpc(AmendOrder), order=seen["id"], changes={"quantities": [["w1", 3]]})
    event = {"order": seen["id"], "action": "cancel"}
    form = event | {"quantity0": "1", "version": re.findall(r'name="version" value="(\d+)"', page)[0]}
    assert "has changed since" in (await shop.request("POST", f"/order/{ORDER_TOKEN}", data=form)).text
    request = event | {"data": {"lines": [[0, 1]]}, "expected_version": seen["version"]}
    assert "has changed since" in (await post_json(shop, f"orders/{ORDER_TOKEN}", request, 400))["detail"]
    result = await post_json(shop, f"orders/{ORDER_TOKEN}", request | {"expected_version": seen["version"] + 1})
    assert result["orders"][0]["total"]["minor"] == 320


async def test_client_downloads_invoices_and_credit_notes(shop: RunningNode) -> None:
    await shop.perform(rpc(SetInvoiceSettings), **INVOICE_SETTINGS)
    await shop.perform(rpc(AddListing), sku="flour", listing=FLOUR, quantity_milli=9_000)
    body = checkout_body((await member_ids(shop))[MILL], "flour", 2, max_total={"minor": 999, "currency": "EUR"})
    body |= {"access_token": ORDER_TOKEN, "billing_address": ADDRESS}
    (order,) = (await post_json(shop, "checkout", body))["orders"]
    for action in ("invoice", "cancel", "credit_note"):
        await shop.perform(rpc(SubmitOrderAction), order=order["id"], action=action, side="seller")
    (latest,) = (await shop.json(f"/api/v1/orders/{ORDER_TOKEN}"))["orders"]
    for kind in ("invoice", "credit_note"):
        (document,) = latest[f"{kind}s"]
        assert document["total"] == order["total"]
        path = f"/api/v1/orders/{ORDER_TOKEN}/{order['id']}/invoices/{document['number']}?kind={kind}"
        assert (await shop.get(path)).headers["Content-Type"] == "application/pdf"
        assert f">{document['number']}<" in (await shop.get(f"{path}&format=ubl")).text
        assert (await shop.get(path.replace(ORDER_TOKEN, "B" * 28))).status == 404


async def test_quote_awaits_confirmation_without_price_limit(shop: RunningNode) -> None:
    members = await member_ids(shop)
    result = await post_json(shop, "checkout", checkout_body(members[MILL], "w1", 2))
    (order,) = result["orders"]
    assert (order["status"], order["next_action"]) == ("quoted", "place_order")
    data = {"quote": order["quote"]["id"], "shipping_method": 0, "total_minor": 320}
    action = {"order": order["id"], "action": "place_order", "data": data}
    problem = await post_json(
        shop, f"orders/{result['access_token']}", action | {"data": data | {"total_minor": 1}}, 400
    )
    assert problem["type"].endswith("total_mismatch")
    assert (await post_json(shop, f"orders/{result['access_token']}", action))["orders"][0]["status"] == "accepted"


async def test_guest_accepts_an_amendment(shop: RunningNode) -> None:
    body = checkout_body((await member_ids(shop))[MILL], "w1", 2, max_total={"minor": 320, "currency": "EUR"})
    (order,) = (await post_json(shop, "checkout", body | {"access_token": ORDER_TOKEN}))["orders"]
    changes = {"quantities": [["w1", 3]], "discount_minor": 30}
    await shop.perform(rpc(AmendOrder), order=order["id"], changes=changes)
    (order,) = (await shop.json(f"/api/v1/orders/{ORDER_TOKEN}"))["orders"]
    assert (order["next_action"], order["total"]["minor"]) == ("accept_amendment", 320)
    action = {"order": order["id"], "action": "accept_amendment"}
    for data in ({}, {"amendment": "no hex"}, {"amendment": "00" * 32}):
        await post_json(shop, f"orders/{ORDER_TOKEN}", action | {"data": data}, 400)
    consent = {"data": {"amendment": order["pending_amendment"]["id"]}}
    (order,) = (await post_json(shop, f"orders/{ORDER_TOKEN}", action | consent))["orders"]
    assert (order["total"]["minor"], order["discounts"][0]["amount"]["minor"]) == (450, -30)


async def test_duplicate_confirmation_orders_once(shop: RunningNode) -> None:
    members = await member_ids(shop)
    result = await post_json(shop, "checkout", checkout_body(members[MILL], "w1", 2))
    (order,) = result["orders"]
    data = {"quote": order["quote"]["id"], "shipping_method": 0, "total_minor": 320}
    action = {"order": order["id"], "action": "place_order", "data": data}
    first, second = [await post_json(shop, f"orders/{result['access_token']}", action) for _ in range(2)]
    assert first == second


async def test_shipping_requires_an_address(shop: RunningNode) -> None:
    await shop.perform(rpc(SetShippingMethod), name="parcel", fee_minor=100, currency="EUR")
    members = await member_ids(shop)
    max_total = {"minor": 1_000, "currency": "EUR"}
    (pickup_order,) = (await post_json(shop, "checkout", checkout_body(members[MILL], "w1", 1, max_total=max_total)))[
        "orders"
    ]
    assert (pickup_order["status"], pickup_order["total"]["minor"]) == ("accepted", 160)
    shipped = checkout_body(members[MILL], "w1", 1, max_total=max_total, shipping_method="parcel")
    assert "needs a shipping address" in (await post_json(shop, "checkout", shipped, 400))["detail"]
    shipped |= {
        "customer": {"name": "Gil", "email": "gil@example.org"},
        "shipping_address": {"street": "Mill Lane 9", "postcode": "6000", "city": "Valley", "country": "CH"},
    }
    assert (await post_json(shop, "checkout", shipped))["orders"][0]["total"]["minor"] == 260
    result = await post_json(shop, "checkout", checkout_body(members[MILL], "w1", 1))
    (quoted_order,) = result["orders"]
    assert quoted_order["status"] == "quoted"
    data = {"quote": quoted_order["quote"]["id"], "shipping_method": 0, "total_minor": 260}
    body = {"order": quoted_order["id"], "action": "place_order", "data": data}
    assert "no shipping address" in (await post_json(shop, f"orders/{result['access_token']}", body, 400))["detail"]


async def test_invalid_order_action_returns_reason(shop: RunningNode) -> None:
    members = await member_ids(shop)
    result = await post_json(shop, "checkout", checkout_body(members[MILL], "w1", 2))
    (order,) = result["orders"]
    valid = {"quote": order["quote"]["id"], "shipping_method": 0, "total_minor": 320}
    for action, data, expected in (
        ("place_order", valid | {"shipping_method": "0"}, "whole number"),
        ("place_order", valid | {"shipping_method": 7}, "not part of the quote"),
        ("place_order", valid | {"total_minor": 3.2}, "whole number"),
        ("place_order", valid | {"thread": "x"}, "unknown field 'thread'"),
        ("cancel", {"event": "comment", "text": "Hello"}, "unknown field 'event'"),
        ("comment", {"text": "Hello", "more": 1.5}, "unknown field 'more'"),
    ):
        body = {"order": order["id"], "action": action, "data": data}
        assert expected in (await post_json(shop, f"orders/{result['access_token']}", body, 400))["detail"]
    assert len((await shop.json(f"/api/v1/orders/{result['access_token']}"))["orders"][0]["history"]) == 2


@pytest.mark.parametrize(
    ("change", "status"),
    [
        ({"orders": []}, 400),
        ({"customer": {"name": ""}}, 400),
        ({"access_token": "short"}, 400),
        ({"shipping_address": {"country": "DEU"}}, 400),
        (checkout_body("00" * 20, "w1", 1), 404),
        (checkout_body("00" * 20, "w1", 1, max_total={"minor": 1}), 400),
    ],
)
async def test_invalid_checkout_is_rejected(shop: RunningNode, change: dict[str, Any], status: int) -> None:
    members = await member_ids(shop)
    assert "detail" in await post_json(shop, "checkout", checkout_body(members[MILL], "w1", 1) | change, status)
    assert (await shop.perform(rpc(ListOrders)))["total"] == 0


async def test_cors_allows_estimates_but_not_checkout(shop: RunningNode) -> None:
    preflight_headers = {"Origin": "https://evil.example", "Access-Control-Request-Method": "POST"}
    assert (await shop.request("OPTIONS", "/api/v1/cart/estimate", headers=preflight_headers)).status == 204
    assert (await shop.request("OPTIONS", "/api/v1/checkout", headers=preflight_headers)).status == 405
    preflight = await shop.request("OPTIONS", f"/api/v1/orders/{ORDER_TOKEN}", headers=preflight_headers)
    assert "POST" not in preflight.headers["Access-Control-Allow-Methods"]
    members = await member_ids(shop)
    text = str(checkout_body(members[MILL], "w1", 1)).replace("'", '"')
    plain = await shop.request("POST", "/api/v1/checkout", data=text, headers={"Content-Type": "text/plain"})
    assert plain.status == 415, "a page could send this without a preflight"


async def test_member_orders_are_hidden_from_the_api(shop: RunningNode) -> None:
    members = await member_ids(shop)
    share = SellerOrderDraft(bytes.fromhex(members[CORNER]), (("tin", 1),), None)

    def buy(tx: Transaction) -> bool:
        return cart_checkout.check_out(
            tx, shop.node.context, ORDER_TOKEN, [share], {}, {}, seat=buyer_automation.MEMBER_SEAT
        )

    assert await shop.node.run_action(buy)
    assert (await shop.get(f"/api/v1/orders/{ORDER_TOKEN}")).status == 404
    token = await shop.node.write(admin_sessions.create_session, shop.node.context.env, "test")
    cookie = {"Cookie": f"{get_session_cookie_name(shop.node.context.member_id)}={token}"}
    assert (await shop.get(f"/order/{ORDER_TOKEN}", headers=cookie)).status == 200, (
        "the member sees it on the order page"
    )


@pytest.mark.parametrize("limit", [None, {"minor": 400, "currency": "EUR"}])
@pytest.mark.parametrize(("method", "total_minor"), [("van", 980), ("express", 1_380), ("pick-up", 480)])
async def test_quote_shows_the_total_that_is_charged(
    shop: RunningNode, limit: Any, method: str, total_minor: int
) -> None:
    for name, fee_minor in (("van", 500), ("express", 900)):
        await shop.perform(rpc(SetShippingMethod), name=name, fee_minor=fee_minor, currency="EUR")
    members = await member_ids(shop)
    address = {"street": "Lime Street 2", "postcode": "10115", "city": "Berlin", "country": "DE"}
    body = checkout_body(members[MILL], "w1", 3, max_total=limit, shipping_method=method)
    body |= {"shipping_address": address, "customer": {"name": "Gil", "email": "gil@example.org"}}
    result = await post_json(shop, "checkout", body)
    [quoted] = result["orders"]
    event = {"order": quoted["id"], "action": "place_order", "data": {"quote": quoted["quote"]["id"]}}
    [placed] = (await post_json(shop, f"orders/{result['access_token']}", event))["orders"]
    assert quoted["total"]["minor"] == placed["total"]["minor"] == total_minor
    assert quoted["taxes"] == placed["taxes"]
