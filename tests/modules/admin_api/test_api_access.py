"""Who may call the admin API."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.common.logging import redact_text
from coopnode.common.permissions import Role
from coopnode.modules.admin_api.endpoints import ADMIN_ENDPOINTS
from coopnode.modules.admin_api.rpc_schemas import ListApiTokens, RevokeApiToken
from coopnode.node.runtime.audit_schemas import ListAuditEntries
from coopnode.shop.webhooks.tables.api_tokens import ApiTokenTable
from tests.modules.admin_api.api_shop import serve_shop
from tests.shop.webhooks.shop import read_database
from tests.support.order_environment import OrderEnvironment
from tests.support.photos import get_phone_photo
from tests.support.web_harness import wait_until

STAFF = "fulfillment catalog accountant"
SCRIPT: list[tuple[str, Any, str]] = [
    ("PUT /products/{sku}", {"title": "Oats"}, "catalog"),
    ("PATCH /products/{sku}", {"brand": "Mill"}, "catalog"),
    ("GET /products", None, STAFF),
    ("GET /products/{sku}", None, STAFF),
    ("PUT /stock/{sku}", {"quantity": 5}, "fulfillment catalog"),
    ("POST /stock", {"changes": [{"sku": "oats", "delta": -1}]}, "fulfillment catalog"),
    ("GET /stock-movements?sku=oats", None, STAFF),
    ("GET /stock", None, STAFF),
    ("GET /stock/{sku}", None, STAFF),
    ("POST /imports", {"content": "sku,quantity\noats,9\n"}, "catalog"),
    ("POST /imports/undo", None, "catalog"),
    ("POST /sale-prices", {"sku": "salt", "price": "0.80"}, "catalog"),
    ("POST /product-copies", {"sku": "oats", "new_sku": "rye"}, "catalog"),
    ("DELETE /products/{copy}", None, "catalog"),
    ("POST /product-images", {"sku": "oats", "content": get_phone_photo()}, "catalog"),
    ("PUT /product-images", {"sku": "oats", "images": []}, "catalog"),
    ("POST /price-lists", {"name": "Cafes", "content": "sku,net_price\nflour,2.00\n"}, ""),
    ("GET /price-lists", None, "accountant"),
    ("GET /price-list-problems?name=Cafes", None, "accountant"),
    ("POST /discount-codes", {"code": "SPRING", "percent": "10"}, ""),
    ("GET /discount-codes", None, "accountant"),
    ("DELETE /discount-codes/{code}", None, ""),
    ("POST /orders", {"items": [{"sku": "salt", "quantity": 1}]}, "fulfillment"),
    ("PATCH /orders/{order}/customer", {"customer": {"phone": "041 111"}}, "fulfillment"),
    ("GET /customers", None, "fulfillment accountant"),
    ("DELETE /products/{sku}", None, "catalog"),
    ("GET /orders", None, "fulfillment accountant"),
    ("GET /orders/{order}", None, "fulfillment accountant"),
    ("POST /orders/{other}/reject", {"reason": "Closed"}, "fulfillment"),
    ("POST /orders/{order}/accept", {}, "fulfillment"),
    ("GET /order-days", None, "fulfillment accountant"),
    ("GET /pick-list", None, "fulfillment accountant"),
    ("GET /delivery-list", None, "fulfillment accountant"),
    ("POST /order-actions", {"action": "confirm-payment", "sku": "none"}, "accountant"),
    ("POST /shortages", {"sku": "flour", "available": 1_000, "status": "accepted"}, "fulfillment"),
    ("POST /orders/{order}/cancel", {"lines": [{"line": 1, "quantity": 1}]}, "fulfillment"),
    ("POST /orders/{order}/amendments", {"items": [{"sku": "flour", "quantity": 4}]}, "fulfillment"),
    ("POST /orders/{order}/accept-amendment", {}, "fulfillment"),
    ("POST /orders/{order}/reject-amendment", {}, "fulfillment"),
    ("POST /orders/{order}/shipments", {}, "fulfillment"),
    ("PATCH /orders/{order}/shipments/{shipment}", {"status": "delivered"}, "fulfillment"),
    ("GET /orders/{order}/shipments", None, "fulfillment accountant"),
    ("POST /orders/{order}/invoices", {}, "accountant"),
    ("GET /invoices", None, "accountant"),
    ("GET /orders/{order}/invoices/{number}?format=ubl", None, "accountant"),
    ("POST /orders/{order}/payments", {}, "accountant"),
    ("POST /orders/{order}/returns", {"lines": [{"line": 0, "quantity": 1}]}, "fulfillment"),
    ("POST /orders/{order}/card-refunds", {}, "accountant"),
    ("POST /orders/{order}/refunds", {}, "accountant"),
    ("GET /orders/{order}/payments", None, "accountant"),
]
"""(request, body, the roles besides owner and manager that may send it), in an order in which each succeeds."""


def test_script_covers_every_operation() -> None:
    routes = {
        route.replace("{other}", "{order}").replace("{copy}", "{sku}").partition("?")[0] for route, _, _ in SCRIPT
    }
    assert routes == {f"{item.method} {item.openapi_path.removeprefix('/api/v1/admin')}" for item in ADMIN_ENDPOINTS}


async def test_every_operation_as_every_role_and_as_a_stranger(market: OrderEnvironment) -> None:
    token_roles = [role for role in Role if role is not Role.CASHIER]
    orders = [(market.buy(), market.buy()) for _ in token_roles]
    async with serve_shop(market) as shop:
        with pytest.raises(InvalidInputError, match="also allows refunds"):
            await shop.add_token("till", role="cashier")
        revoked, expired = [await shop.add_token(name, role="owner", expires_days=1) for name in ("revoked", "expired")]
        await shop.server.node.execute(RevokeApiToken("revoked"))
        strangers = [revoked, expired, "", shop.token[:-1], "\N{SNOWMAN}"]
        market.net.clock.tick(minutes=24 * 60)
        for count, (role, (order, other)) in enumerate(zip(token_roles, orders, strict=True), 1):
            token = await shop.add_token(role, role=role)
            for template, body, roles in SCRIPT:
                route = template.format(
                    sku="oats",
                    code="SPRING",
                    copy="rye",
                    order=order,
                    other=other,
                    shipment=1,
                    number=f"INV-27-{count:05}",
                )
                if route.endswith("-amendment"):
                    body = {"amendment": (await shop.json(f"GET /orders/{order}"))["pending_amendment"]["id"]}
                for stranger in strangers if role is Role.OWNER else ():
                    denied = await shop.call(route, body, token=stranger)
                    assert (denied.status, denied.headers["WWW-Authenticate"]) == (401, "Bearer"), route
                response = await shop.call(route, body, token=token)
                if role not in f"owner manager {roles}".split():
                    assert response.json()["type"] == "urn:coopnode:problem:insufficient_scope", (role, route)
                    assert response.status == 403
                    response = await shop.call(route, body)  # fails if the denied request had an effect
                if "card-refunds" in route:
                    assert response.json()["detail"] == "This order has no card payment left to refund."
                elif "accept-amendment" in route:
                    assert response.json()["detail"].startswith("Only this customer can accept the change.")
                else:
                    assert response.status == 200, (role, route, response.text)
                assert response.headers["Cache-Control"] == "no-store"
                assert not {"ETag", "Access-Control-Allow-Origin"} & set(response.headers)


async def test_write_scope_does_not_reveal_the_order(market: OrderEnvironment) -> None:
    order = market.buy()
    async with serve_shop(market) as shop:
        token = await shop.add_token("blind", scopes=["orders:write"])
        response = await shop.call(f"POST /orders/{order}/accept", {}, token=token)
        preflight = await shop.call("OPTIONS /orders", Origin="https://evil.example")
    assert response.json()["detail"] == "The API token lacks these scopes: orders:read. Create one that has them."
    assert (preflight.status, preflight.headers.get("Access-Control-Allow-Origin")) == (405, None)


async def test_token_revoked_in_mid_request_changes_nothing(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        node = shop.server.node
        token = await shop.add_token("till", scopes=["stock:write"])

        def is_admitted() -> bool:
            return any(
                row.last_used_ms for row in node.context.database.read(lambda tx: tx.table(ApiTokenTable).list_all())
            )

        async def send_slowly() -> AsyncIterator[bytes]:
            yield b'{"changes": [{"sku": "flour", '
            await wait_until(is_admitted)
            await node.execute(RevokeApiToken("till"))
            yield b'"delta": -1}]}'

        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        response = await shop.server.request("POST", "/api/v1/admin/stock", data=send_slowly(), headers=headers)
        assert response.status == 401
        assert (await shop.json("GET /stock/flour"))["quantity"] == 50


async def test_secret_is_neither_stored_nor_logged(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        await shop.json("PUT /stock/flour", {"quantity": 1}, Idempotency_Key="a")
        random_part = shop.token.partition("_")[2]
        assert re.fullmatch("[0-9a-f]{64}", random_part)
        listed = await shop.server.node.execute(ListApiTokens())
        assert random_part not in read_database(market) + repr(listed) + redact_text(f"Bearer {shop.token}")


async def test_each_token_has_its_own_rate_limit(market: OrderEnvironment) -> None:
    context = market.net["anna"].context
    context.config = replace(context.config, api_requests_per_minute=2, requests_per_minute=5)
    client = {"X-Forwarded-For": "203.0.113.9"}
    async with serve_shop(market) as shop:
        other = await shop.add_token("other", role="catalog")
        shoppers = await asyncio.gather(*(shop.server.get("/api/v1/status", headers=client) for _ in range(6)))
        responses = [await shop.call("GET /stock", **client) for _ in range(3)]
        assert (await shop.call("GET /stock", token=other, **client)).status == 200
    assert 429 in [response.status for response in shoppers]
    assert [response.status for response in responses] == [200, 200, 429]
    assert (responses[0].headers["RateLimit-Policy"], responses[2].headers["Retry-After"]) == (
        '"caller";q=2;w=60',
        "30",
    )


async def test_changes_are_audited_once_under_the_tokens_name(market: OrderEnvironment) -> None:
    order = market.buy()
    sale = {"changes": [{"sku": "flour", "delta": -1}, {"sku": "salt", "delta": -1}]}
    async with serve_shop(market, "till") as shop:
        for _ in range(2):
            await shop.json("POST /stock", sale, Idempotency_Key="a", X_Forwarded_For="203.0.113.9")
            await shop.call(f"POST /orders/{order}/reject", {"reason": "Sorry, Clara"})
        await shop.json("PUT /stock/salt", {"quantity": 3})
        await shop.json("GET /orders")
        entries = (await shop.server.node.execute(ListAuditEntries(channel="api"))).entries
    assert [(entry.actor, entry.action, entry.target, entry.address) for entry in entries] == [
        ("till", "stock.set", "sku=salt", "127.0.0.1"),
        ("till", "order.submit_action", f"action=reject order={order}", "127.0.0.1"),
        ("till", "stock.change", "sku=flour,salt", "203.0.113.9"),
    ]


async def test_misspelled_field_is_never_ignored(market: OrderEnvironment) -> None:
    requests = [(re.sub("{.*?}", "1", route), body | {"typo": 1}) for route, body, _ in SCRIPT if body is not None]
    requests.append(("POST /orders", {"items": [{"sku": "salt", "quantity": 1, "typo": 1}]}))
    async with serve_shop(market) as shop:
        for route, body in requests:
            response = await shop.call(route, body)
            assert (response.status, "typo" in response.text) == (400, True), route


async def test_dates_without_a_price_do_not_end_a_sale(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        await shop.call("POST /sale-prices", {"sku": "salt", "price": "0.80"})
        assert (await shop.call("POST /sale-prices", {"sku": "salt", "last_day": "2099-01-01"})).status == 400
        assert (await shop.call("GET /products/salt")).json()["listing"]["price_minor"] == 80


async def test_signed_quantity_changes_the_stock_in_the_tokens_name(market: OrderEnvironment) -> None:
    async with serve_shop(market) as shop:
        for quantity, expected in (("+5", (50, 55)), ("-2", (55, 53)), ("7", (53, 7))):
            level = (await shop.call("PUT /stock/salt", {"quantity": quantity})).json()
            assert (level["previous_quantity"], level["quantity"]) == expected
        latest = (await shop.call("GET /stock-movements?sku=salt")).json()["movements"][0]
        assert (latest["change"], latest["author"][:4]) == ("-46", "API ")
