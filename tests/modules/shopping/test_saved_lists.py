"""Shopping lists in a buyer's account, its export and its deletion."""

from __future__ import annotations

from coopnode.modules.shopping.models import ShoppingList, encode_list_link
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from tests.shop.buyers.account_shop import GIL, buy_flour, coop, shop
from tests.support.buyer_browser import BuyerBrowser
from tests.support.guest_browser import hidden_fields, input_elements
from tests.support.html_pages import parse_page
from tests.support.web_harness import RunningNode

__all__ = ["coop", "shop"]


EVE = "eve@example.org"
ADDRESS = {
    "shipping_name": "Gil at work",
    "shipping_street": "Quay 1",
    "shipping_postcode": "10115",
    "shipping_city": "Berlin",
    "shipping_country": "DE",
}


async def list_order_paths(browser: BuyerBrowser) -> list[str]:
    links = (await browser.page("/account")).attribute_values("a", "href")
    return [link for link in links if link.startswith("/order/") and "#" not in link]


async def get_checkout_values(browser: BuyerBrowser, query: str = "") -> dict[str | None, str | None]:
    return {row.get("name"): row.get("value") for row in input_elements(await browser.page(f"/cart/checkout{query}"))}


async def test_addresses_and_lists_belong_to_one_account(shop: RunningNode) -> None:
    gil = BuyerBrowser(shop)
    eve = BuyerBrowser(shop)
    encoded = encode_list_link(ShoppingList("2 kg flour\nsoap"))
    assert hidden_fields(parse_page(await gil.post("/account/lists/new", {"list": encoded})))["next"].endswith(encoded)
    await gil.sign_in(GIL)
    await eve.sign_in(EVE)
    rejected = await gil.submit("/account/addresses", **ADDRESS | {"shipping_postcode": "1"})
    assert "Quay 1" in parse_page(rejected, 400).text
    await gil.submit("/account/addresses", **ADDRESS)
    await gil.submit("/account/addresses", **ADDRESS | {"shipping_city": "Spandau"}, is_default="1")
    await gil.submit("/account/addresses?id=2", **ADDRESS | {"shipping_city": "Pankow"})
    assert (await gil.submit("/account/lists", name="Weekly", list="junk")).status == 400
    await gil.submit("/account/lists", name="Weekly", list=encoded)
    await eve.submit("/account/addresses/delete?id=1")
    await eve.submit("/account/lists/delete", name="Weekly")
    assert "Quay 1" not in (await eve.get("/account/addresses?id=1")).text

    assert "Weekly 2 kg flour, soap" in (await gil.page("/account/lists")).text
    await gil.add_to_cart((shop.node.context.member_id.hex(), "w1", 1))
    assert (await get_checkout_values(gil))["shipping_city"] == "Pankow"
    assert (await get_checkout_values(gil, "?id=1"))["shipping_city"] == "Berlin"
    await gil.submit("/account/addresses/delete?id=2")
    assert (await get_checkout_values(gil))["shipping_city"] == "Berlin"


async def test_export_and_deletion(shop: RunningNode) -> None:
    gil = BuyerBrowser(shop)
    await gil.sign_in(GIL)
    finished = await buy_flour(gil, GIL)
    (order,) = (await shop.node.execute(ListOrders())).orders
    await shop.node.execute(SubmitOrderAction(order.id, "cancel", side="seller"))
    still_open = await buy_flour(gil, GIL)
    await gil.submit("/account/settings", name="Gil G.", phone="041 1")
    await gil.submit("/account/addresses", **ADDRESS)
    await gil.submit("/account/lists", name="Weekly", list=encode_list_link(ShoppingList("soap")))

    response = await gil.get("/account/export")
    export = response.json()
    assert (export["email"], export["name"], export["shopping_lists"]) == (GIL, "Gil G.", {"Weekly": "soap"})
    assert [address["street"] for address in export["addresses"]] == ["Quay 1"]
    assert [order["total"]["minor"] for order in export["orders"]] == [320, 0]
    assert still_open.rpartition("/")[2] not in response.text

    await gil.submit("/account/delete")
    assert not await gil.is_signed_in()
    assert await list_order_paths(gil) == [still_open]
    assert (await gil.get(finished)).status == 404
    for table in ("users", "sessions", "addresses", "checkouts", "lists"):
        sql = f"SELECT count(*) FROM buyer_{table}"
        assert shop.node.context.database.read(lambda tx, sql=sql: tx.connection.execute(sql).fetchone()[0]) == 0  # type: ignore[misc]
