"""Quick order and contract prices in the shop and the admin, for a company on its seller's node."""

from __future__ import annotations

from hashlib import sha256

import aiohttp
import pytest

from coopnode.modules.trade_accounts.price_lists.rpc_schemas import ImportPriceList, ListPriceLists
from coopnode.protocol.orders.price_lines import PriceLine
from coopnode.shop.orders.rpc_schemas import ListOrders
from tests.modules.trade_accounts.contract_shop import GTIN, PRICE, list_fields, shop, sign_in_company
from tests.support import html_pages
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import GuestBrowser, hidden_fields
from tests.support.html_pages import parse_page
from tests.support.web_harness import RunningNode, listing_record

__all__ = ["shop"]


def upload(content: bytes, **fields: str) -> aiohttp.FormData:
    form = aiohttp.FormData(fields)
    form.add_field("file", content, filename="../lines.csv")
    return form


async def test_guest_reviews_unknown_and_ambiguous_lines(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    anna = shop.node.context.member_id.hex()
    text = f"fl-25 2\nFL-25 1\n0{GTIN} 4\n{GTIN};5;bert\nFL25 6\nnone 1\npen;many\n4.00638E+12;1\npen;1;nobody"
    page = parse_page(await guest.post("/quick-order", {"text": text}))
    found = list_fields(page, "add")
    assert [value.split(":", 1)[1] for _, value in found] == ["3:FL-25", "5:P1"]
    choices = [str(attributes["value"])[41:] for tag, attributes in page.tags if tag == "option"]
    assert sorted(filter(None, choices)) == ["4:P1", "4:pen", "6:FL-25"]
    for expected in ("€37.02", "No product has this code", "as a number", "by a spreadsheet", "No seller is named"):
        assert expected in page.text
    await guest.post("/cart", [*found, ("add", f"{anna}:4:pen"), ("add", "none")])
    assert [(item.sku, item.quantity) for item in guest.cart.items] == [("FL-25", 3), ("pen", 4), ("P1", 5)]
    assert "Only business customers" in (await guest.post("/quick-order", upload(b"PK\x03\x04"))).text


async def test_company_sees_its_prices_everywhere_and_nobody_else_does(shop: RunningNode) -> None:
    admin = await log_in_admin(shop)
    anna = shop.node.context.member_id.hex()
    origin = {"Cookie": admin.cookie, "Origin": shop.url}
    token = hidden_fields(parse_page(await admin.get("/admin/price-lists")))["form"]
    for content, status, expected in (
        (b"sku,price\nFL-25,-1\n", 400, "is negative"),
        (
            b"sku,price,part_number,note\nFL-25,9.87,K-7,\npen,9.87,,\nold,1.00,,\n",
            200,
            "Not in your catalog: 1 product",
        ),
    ):
        form = upload(content, form=token, name="Canteens", currency="EUR")
        assert (
            expected
            in parse_page(await shop.request("POST", "/admin/price-lists", data=form, headers=origin), status).text
        )
    company = await sign_in_company(shop)
    other = await sign_in_company(shop, "x@other.example", "")
    download = f"/account/company/prices.csv?seller={anna}&name=Canteens"
    product = next(str(link["href"]) for _, link in (await other.page("/?q=pen")).tags if "/product/" in str(link))

    for browser in (company, other, GuestBrowser(shop)):
        pages = [await browser.get(path) for path in ("/?q=flour", "/?q=pen", product, f"/listing/{anna}/FL-25")]
        await browser.add_to_cart((anna, "FL-25", 1))
        pages += [await browser.get(path) for path in ("/cart", "/cart/checkout", download)]
        pages += [
            await browser.post(path, {"text": text}) for path, text in (("/list", "flour"), ("/quick-order", "k-7"))
        ]
        assert ["9.87" in page.text for page in pages] == [browser is company] * len(pages)
        assert browser is not company or {page.headers["Cache-Control"] for page in pages} == {"no-store"}
        assert "9.87" not in (await browser.get(f"/api/v1/listings/{anna}/FL-25")).text
    assert "9.87" in (await company.page("/?q=pen&sort=price")).text, "although the card shows bert's offer"
    shopping_list = parse_page(await company.post("/list", {"text": "flour"})).text
    assert ("contract price" in shopping_list, "member price" in shopping_list) == (True, False)
    assert "Your part number: K-7" in (await company.page(f"/listing/{anna}/FL-25")).text
    assert "anna runs this site and can read" in (await company.page("/account/company/prices")).text


async def test_admin_edits_a_list_without_a_file(shop: RunningNode) -> None:
    admin = await log_in_admin(shop)
    path = "/admin/price-lists"
    (bert,) = (await shop.node.execute(ListPriceLists())).candidates
    assert (await admin.post_form(path, name="A/B", currency="EUR")).status == 303
    assert "exists already" in (await admin.post_form(path, name="A/B", currency="EUR")).text
    assert (await admin.post_form(f"{path}/customers", name="A/B", customers=bert.customer)).status == 303
    assert (await admin.post_form(f"{path}/add", name="A/B", sku="*", discount_percent="200")).status == 400
    assert (await admin.post_form(f"{path}/add", name="A/B", sku="*", discount_percent="7.5")).status == 303
    page = parse_page(await admin.get(f"{path}/show?name=A/B&check=1&code=*"))
    assert "−7.5" in page.text
    assert "bert" in parse_page(await admin.get(path)).text
    assert "*,,,1,7.5," in (await admin.get(f"{path}/export?name=A/B")).text
    updated_at_ms = hidden_fields(page)["updated_at_ms"]
    assert (await admin.post_form(f"{path}/remove", name="A/B", updated_at_ms=updated_at_ms)).status == 303
    assert (await admin.get(f"{path}/show?name=A/B")).status == 404


async def test_company_orders_500_uploaded_lines(shop: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(html_pages, "MAX_HTML_BYTES", 1_000_000)
    skus = [sha256(b"%d" % number).hexdigest()[:20] for number in range(500)]
    await shop.publish(*(listing_record(sku, f"Part {sku}", **PRICE) for sku in skus))
    lines = [PriceLine(sku, 2, 100 + number, part_number=f"K{number}") for number, sku in enumerate(skus)]
    await shop.node.execute(ImportPriceList("Canteens", lines, "EUR"))
    company = await sign_in_company(shop)
    rows = "".join(f"K{number};2\r\n" if number % 2 else f"{sku};2\r\n" for number, sku in enumerate(skus))
    review = parse_page(await company.post("/quick-order", upload(rows.encode("utf-16"))))
    assert (await company.post("/cart", list_fields(review, "add"))).status == 303
    assert len(company.cart_cookie) < 200, "the items are stored on the node"
    fields = [*list_fields(await company.page("/cart"), "item", "quantity"), ("next", "checkout")]
    assert (await company.post("/cart/update", fields)).headers["Location"] == "/cart/checkout"
    assert (await company.post("/cart/checkout", hidden_fields(await company.page("/cart/checkout")))).status == 303
    (order,) = (await shop.node.execute(ListOrders())).orders
    assert order.total is not None
    assert (order.status, order.total.minor) == ("accepted", 2 * (100 + 599) * 250)
    assert await shop.node.read(lambda tx: tx.connection.execute("SELECT * FROM large_carts").fetchall()) == []
