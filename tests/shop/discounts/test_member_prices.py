"""Member prices are shown on every page to the logged-in member, and never to anyone else."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.server.middleware import response_cache
from coopnode.shop.discounts.rpc_schemas import SetDiscount
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.site import rendering
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import HttpResponse, LocalCoop, RunningNode, listing_record, running_node, stock_record

DISCOUNT_NAME = "Neighbourly"
"""The discount turns 12.34 into 11.11. Neither its name nor that price appears anywhere else."""


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    """Anna sells flour at 12.34 with a 10% member discount; requests go to Bert's node."""
    local_coop = LocalCoop(tmp_path)
    anna, _ = local_coop.create("anna", "bert")
    anna.publish_records(
        [
            listing_record("flour", "Flour", price_minor=1_234, currency="EUR"),
            stock_record("flour", quantity_milli=9_000, updated_at_ms=1),
        ]
    )
    anna.run_operation(rpc(SetShippingMethod), name="parcel", fee_minor=0, currency="EUR")
    anna.run_operation(rpc(SetDiscount), name=DISCOUNT_NAME, percent="10")
    local_coop.sync()
    yield local_coop
    local_coop.close()


@pytest.fixture
async def node(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    async with running_node(coop.shops[1]) as server:
        yield server


@pytest.fixture
async def member(node: RunningNode) -> AdminSession:
    return await log_in_admin(node)


@pytest.fixture
def anna(coop: LocalCoop) -> str:
    return coop.shops[0].context.member_id.hex()


def reveals_discount(response: HttpResponse) -> bool:
    """Return whether a response contains the discount's name or price."""
    assert response.status == 200, response.text
    return bool(re.search(rf"{DISCOUNT_NAME}|11[.,](11|106)|1111\b", response.text))


async def view_cart(node: RunningNode, anna: str, cookie: str = "") -> HttpResponse:
    """Return the cart page with one unit of flour."""
    origin = {"Origin": node.url, "Sec-Fetch-Site": "same-origin"}
    added = await node.request("POST", "/cart", data={"add": f"{anna}:1:flour"}, headers=origin | {"Cookie": cookie})
    cart_cookie = str(added.headers["Set-Cookie"]).partition(";")[0]
    return await node.get("/cart", headers={"Cookie": f"{cart_cookie}; {cookie}" if cookie else cart_cookie})


async def match_list(node: RunningNode, cookie: str = "", path: str = "/list") -> HttpResponse:
    headers = {"Cookie": cookie} if cookie else {}
    return await node.request("POST", path, data={"text": "1 flour"}, headers=headers)


async def test_member_sees_its_price_everywhere(member: AdminSession, anna: str) -> None:
    page = await member.get(f"/listing/{anna}/flour")
    assert DISCOUNT_NAME in page.text
    assert "€11.11" in parse_page(page).text
    assert "€11.106 before rounding" in parse_page(page).text
    assert "€12.34" in parse_page(page).text
    for path in ("/", "/?q=flour", f"/members/{anna}"):
        assert "€11.11" in parse_page(await member.get(path)).text, path
    assert "€11.11" in parse_page(await view_cart(member.node, anna, member.cookie)).text
    assert "€11.11" in parse_page(await match_list(member.node, member.cookie)).text
    assert "€11.11" in parse_page(await match_list(member.node, member.cookie, "/list/plan")).text


def public_paths(anna: str) -> list[str]:
    return [
        "/",
        "/?q=flour",
        f"/listing/{anna}/flour",
        f"/members/{anna}",
        f"/api/v1/listings/{anna}/flour",
        f"/cart/review?items={anna}.ZmxvdXI:1",
        "/api/v1/listings?q=flour",
        "/api/v1/products?q=flour",
        f"/api/v1/members/{anna}",
        f"/api/v1/proved/listing?member={anna}&sku=flour",
        "/api/v1/proved/listings?q=flour",
    ]


async def test_guest_never_sees_member_prices(node: RunningNode, member: AdminSession, anna: str) -> None:
    for path in public_paths(anna):
        await member.get(path)  # the member's response must not be cached
        response = await node.get(path)
        assert not reveals_discount(response), path
        assert not path.startswith("/api") or not reveals_discount(await member.get(path)), (
            "the API treats every client as a guest"
        )
    assert not reveals_discount(await view_cart(node, anna))
    for path in ("/list", "/list/plan"):
        assert not reveals_discount(await match_list(node, path=path))
    body = {"items": [{"member": anna, "sku": "flour", "quantity": 1}]}
    for headers in ({}, {"Cookie": member.cookie}):
        assert not reveals_discount(await node.request("POST", "/api/v1/cart/estimate", json=body, headers=headers))
    for tool, arguments in (("search_catalog", {"catalog": {}}), ("plan_shopping_list", {"text": "flour"})):
        call = {"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": tool, "arguments": arguments}}
        response = await node.request("POST", "/mcp", json=call, headers={"Cookie": member.cookie})
        assert ('"amount":1234' in response.text, DISCOUNT_NAME in response.text) == (True, False)


async def test_caching_member_responses_would_leak_prices(
    member: AdminSession, anna: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control for the previous test, with the cache check disabled."""
    monkeypatch.setattr(response_cache, "is_cacheable_request", lambda *_: True)
    await member.get(f"/listing/{anna}/flour")
    assert reveals_discount(await member.node.get(f"/listing/{anna}/flour"))


async def test_catalog_ignoring_the_viewer_would_leak_prices(
    node: RunningNode, anna: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Second control, with member prices applied for every viewer."""

    monkeypatch.setattr(rendering, "load_customer_id", lambda *_: node.node.context.member_id)
    assert reveals_discount(await node.get(f"/listing/{anna}/flour"))


async def test_discount_form_takes_only_known_skus_even_with_commas(member: AdminSession) -> None:
    for sku in ("SCREW-4,5", "NUT-4"):
        await member.node.perform(rpc(AddListing), sku=sku, listing={"title": sku})
    refused = await member.post_form("/admin/discounts", name="Screws", percent="5", skus="SCREW-4,5, NUT-4")
    assert "'SCREW-4,5, NUT-4' is not in your shop" in parse_page(refused, status=400).text
    assert "Screws" not in parse_page(await member.get("/admin/discounts")).text
    skus = "SCREW-4,5\nNUT-4"
    assert (await member.post_form("/admin/discounts", name="Screws", percent="5", skus=skus)).status == 303
    assert f">{skus}</textarea>" in (await member.get("/admin/discounts?name=Screws")).text


async def test_discount_form_creates_and_removes_a_discount(member: AdminSession, anna: str) -> None:
    fields = {"name": "For Anna", "percent": "7.5", "until": "2999-12-31"}
    assert (await member.post_form("/admin/discounts", **fields)).status == 303
    page = parse_page(await member.get("/admin/discounts?name=For+Anna"))
    assert "7.5 % off" in page.text or "7.5 % off" in page.text
    assert {"value": "2999-12-31"}.items() <= next(
        attributes for _, attributes in page.tags if attributes.get("id") == "until"
    ).items()
    assert DISCOUNT_NAME in page.text, "other members' discounts are listed too"
    second = await member.post_form("/admin/discounts", name="for  anna", percent="30")
    assert "already used by 'For Anna'" in parse_page(second, 400).text
    assert 'name="saved_name" value="For Anna"' in (await member.get("/admin/discounts?name=For+Anna")).text
    invalid = await member.post_form("/admin/discounts", name="For Anna", saved_name="For Anna", percent="200")
    assert (invalid.status, "use 0 to 100" in invalid.text) == (400, True)
    assert (await member.post_form("/admin/discounts/remove", name="For Anna")).status == 303
    assert "For Anna" not in parse_page(await member.get("/admin/discounts")).text
