"""The product list and the product editor, used through their forms as a browser without JavaScript would."""

from __future__ import annotations

from collections.abc import AsyncIterator
from html import unescape
from io import BytesIO
from pathlib import Path
from re import DOTALL, findall
from typing import Any
from unittest.mock import ANY

import aiohttp
import pytest
from PIL import Image

from coopnode.node.inventory.rpc_schemas import AddListing, GetInventoryItem, ListInventory, SetStock
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.html_pages import HtmlPage, parse_page
from tests.support.photos import make_png
from tests.support.rpc import rpc
from tests.support.web_harness import HttpResponse, LocalCoop, listing_record, running_node, stock_record

pytestmark = pytest.mark.also_hosted

LIST = "/admin/stock"
EDITOR = "/admin/stock/product"


@pytest.fixture
async def member(tmp_path: Path) -> AsyncIterator[AdminSession]:
    coop = LocalCoop(tmp_path)
    async with running_node(coop.create("Anna's Tools")[0]) as node:
        yield await log_in_admin(node)
    coop.close()


def read_fields(response: HttpResponse) -> dict[str, str]:
    """Return what a browser would submit from the editor's form."""
    (html,) = findall(r'<form id="product".*?</form>', response.text, DOTALL)
    values = {name: unescape(text) for name, text in findall(r'(?s)<textarea[^>]* name="(\w+)".*?>(.*?)<', html)}
    select = ""
    for tag, field in HtmlPage(html).tags:
        name = field.get("name") or ""
        value = field.get("value") or ""
        if tag == "select":
            select = name
        elif tag == "option" and ("selected" in field or select not in values):
            values[select] = value
        elif tag == "input" and (field.get("type") not in ("checkbox", "file") or "checked" in field):
            values[name] = value
    return values


async def submit(member: AdminSession, page: HttpResponse, *files: bytes, **changes: str) -> HttpResponse:
    """Submit the editor with some fields changed, and follow the redirect if it is saved."""
    form = aiohttp.FormData(read_fields(page) | changes)
    for number, data in enumerate(files, 1):
        form.add_field("file", data, filename=f"photo{number}.png")
    headers = {"Origin": member.node.url, "Cookie": member.cookie}
    response = await member.node.request("POST", EDITOR, data=form, headers=headers)
    return await member.get(response.headers["Location"]) if response.status == 303 else response


def list_invalid_fields(response: HttpResponse) -> set[str | None]:
    return {field["name"] for _, field in parse_page(response, 400).tags if field.get("aria-invalid")}


async def get_listing(member: AdminSession, sku: str) -> Any:
    return (await member.node.perform(rpc(GetInventoryItem), sku=sku))["listing"]


async def list_stock(member: AdminSession) -> dict[str, str | None]:
    return {item["sku"]: item["quantity"] for item in (await member.node.perform(rpc(ListInventory)))["listings"]}


async def test_product_is_created_edited_and_deleted(member: AdminSession) -> None:
    product = {"title": "Rye bread", "price0": "4,20", "quantity0": "12", "text": "Sour.\r\nDark.", "tax": "7"}
    product |= {"category": "Food > Bread", "attribute0": "Flour", "attribute_value0": "rye"}
    product |= {"attribute1": "Salt", "attribute_value1": "1.8 %"}
    assert "No products yet" in parse_page(await member.get(LIST)).text
    blank = await member.get(EDITOR)
    editor = await submit(member, blank, **product)
    assert await get_listing(member, "rye-bread") == {
        "title": "Rye bread",
        "price_minor": 420,
        "currency": "EUR",
        "text": "Sour.\nDark.",
        "category": ["Food", "Bread"],
        "tax_bp": 700,
        "tax_included": True,
        "attributes": {"Flour": "rye", "Salt": "1.8 %"},
    }
    assert list_invalid_fields(await submit(member, await member.get(EDITOR), **product)) == {"sku0"}

    mistakes = {
        "price0": "dear",
        "quantity0": "some",
        "gtin0": "123",
        "url": "shop",
        "brand": "x" * 101,
        "deposit": "?",
    }
    rejected = await submit(member, editor, title="Dark rye", **mistakes)
    assert list_invalid_fields(rejected) == set(mistakes)
    assert read_fields(rejected) == read_fields(editor) | mistakes | {"title": "Dark rye", "page_id": ANY}

    quick = await member.post_form(f"{LIST}/quantity", {"Accept": "application/json"}, sku="rye-bread", quantity="2,5")
    assert quick.json()["change"] == "12 → 2.5"
    assert (await member.post_form(f"{LIST}/quantity", sku="rye-bread", quantity="many")).status == 400
    await submit(member, editor, status="unpublished")
    assert await list_stock(member) == {"rye-bread": "2.5"}, "an untouched quantity does not undo later sales"
    assert (await member.node.get(f"/listing/{member.node.node.context.member_id.hex()}/rye-bread")).status == 404
    assert "Rye bread" in parse_page(await member.get(f"{LIST}?q=RYE&status=unpublished&category=Food")).text
    assert "No matching products." in parse_page(await member.get(f"{LIST}?status=published")).text

    assert "Delete 1 product?" in parse_page(await member.post_form(f"{LIST}/bulk/delete", sku="rye-bread")).text
    assert await list_stock(member)
    assert (await member.post_form(f"{LIST}/bulk/delete", sku="rye-bread", confirmed="1")).status == 303
    assert not await list_stock(member)


async def test_price_tiers_are_entered_shown_and_removed(member: AdminSession) -> None:
    product = {"title": "Cement", "price0": "6.25", "price_tiers0": "50: 4,90, 10: 5,50"}
    editor = await submit(member, await member.get(EDITOR), **product)
    assert (await get_listing(member, "cement"))["price_tiers"] == [[10, 550], [50, 490]]
    assert read_fields(editor)["price_tiers0"] == "10: 5.50, 50: 4.90"
    for mistake in ("5.50", "10: cheap", "10: 7.00", "10: 5.50, 10: 5.00"):
        assert list_invalid_fields(await submit(member, editor, price_tiers0=mistake)) == {"price_tiers0"}, mistake
    await submit(member, editor, price_tiers0="")
    assert "price_tiers" not in await get_listing(member, "cement")


async def test_editing_the_title_changes_nothing_else(member: AdminSession) -> None:
    cases: list[dict[str, Any]] = [
        {"mpn": "H-1", "image_urls": ["https://shop.example/h.jpg"], "attributes": {"Ratio: a": "1:2"}},
        {"tax_bp": 1_900, "price_tiers": [[10, 90]], "text": " Steel \n"},
        {"tax_bp": 1_900, "tax_included": False, "variant_of": "hammers"},
        {"tax_included": False, "currency": "DEM"},
    ]
    for fields in cases:
        listing = {"price_minor": 100, "currency": "EUR"} | fields
        await member.node.publish(listing_record("h", "Hammer", **listing))
        await submit(member, await member.get(f"{EDITOR}?sku=h"), title="Claw hammer")
        assert await get_listing(member, "h") == listing | {"title": "Claw hammer"}


async def test_variants_are_generated_edited_and_removed(member: AdminSession) -> None:
    options = {"option0": "Size", "new_values0": "S, M", "option1": "Color", "new_values1": "Red,Blue"}
    draft = await submit(
        member, await member.get(EDITOR), title="Shirt", price0="20", command="add_variants", **options
    )
    assert not await list_stock(member)
    assert "Another variant has the same options." in (await submit(member, draft, value1_1="Red")).text
    assert list_invalid_fields(await submit(member, draft, remove0="1", sku2="X", sku3="X")) == {"sku3"}
    editor = await submit(member, draft, quantity0="3", quantity1="4", price3="22.50", sku3="BIG-BLUE")
    assert await list_stock(member) == {"shirt-s-red": "3", "shirt-s-blue": "4", "shirt-m-red": None, "BIG-BLUE": None}
    assert await get_listing(member, "BIG-BLUE") == {
        "title": "Shirt - M, Blue",
        "attributes": {"Size": "M", "Color": "Blue"},
        "variant_of": "shirt",
        "price_minor": 2_250,
        "currency": "EUR",
    }

    skus = [read_fields(editor)[f"sku{index}"] for index in range(4)]
    assert skus == ["shirt-s-blue", "shirt-s-red", "BIG-BLUE", "shirt-m-red"]
    await submit(member, editor, title="Polo", brand="Loom", option1="Shade", remove3="1", new_values0="L")
    assert set(await list_stock(member)) == {"shirt-s-red", "shirt-s-blue", "BIG-BLUE", "shirt-l-red", "shirt-l-blue"}
    for sku, title in (("shirt-s-red", "Polo - S, Red"), ("shirt-l-red", "Polo - L, Red")):
        listing = await get_listing(member, sku)
        assert (listing["title"], listing["brand"], set(listing["attributes"])) == (title, "Loom", {"Size", "Shade"})


async def test_imported_variants_keep_their_own_details(member: AdminSession) -> None:
    for size, weight_g in (("S", 100), ("L", 200)):
        own = {"attributes": {"Size": size}, "weight_g": weight_g, "image_urls": [f"https://shop.example/{size}.jpg"]}
        await member.node.publish(listing_record(size, f"Cap - {size}", variant_of="cap", **own))
    before = await get_listing(member, "L")
    await submit(member, await member.get(f"{EDITOR}?sku=S"), brand="Loom", command="remove:0")
    assert await get_listing(member, "L") == before | {"brand": "Loom"}
    assert "image_urls" not in await get_listing(member, "S")


async def test_images_are_added_reordered_described_and_removed(member: AdminSession) -> None:
    red, green, blue = map(make_png, ("red", "green", "blue"))
    rejected = await submit(member, await member.get(EDITOR), red, b"text", title="Hammer")
    assert "photo2.png: This image cannot be read" in parse_page(rejected, 400).text
    editor = await submit(member, await submit(member, rejected), green, blue, command="upload")
    editor = await submit(member, editor, alt2="Blue handle", command="swap:2")
    await submit(member, editor, command="remove:0")

    page = parse_page(await member.node.get(f"/listing/{member.node.node.context.member_id.hex()}/hammer"))
    photos = [field for tag, field in page.tags if tag == "img" and field["alt"]][:2]  # thumbnails follow
    assert [photo["alt"] for photo in photos] == ["Blue handle", "Image of Hammer"]
    for photo, channel in zip(photos, (2, 1), strict=True):
        async with member.node.client.get(f"{member.node.url}{photo['src']}") as response:
            assert "immutable" in response.headers["Cache-Control"]
            pixel: Any = Image.open(BytesIO(await response.read())).getpixel((5, 5))
        assert pixel.index(max(pixel)) == channel


async def test_bulk_action_asks_for_its_value_and_reports_failures(member: AdminSession) -> None:
    await member.node.publish(
        listing_record("h", "Hammer", price_minor=1_000, currency="EUR"),
        listing_record("r", "Repair"),
        stock_record("h", updated_at_ms=1, available=True),
    )
    path = f"{LIST}/bulk/set_price"
    fields = {"sku": "h\nr", "mode": "percent", "confirmed": "1"}
    assert list_invalid_fields(await member.post_form(path, value="lots", **fields)) == {"value"}
    result = parse_page(await member.post_form(path, value="+5", **fields)).text
    assert "Updated: 1 of 2. The following were left unchanged. Repair It has no price to change." in result
    assert (await get_listing(member, "h"))["price_minor"] == 1_050
    await member.post_form(f"{LIST}/bulk/set_stock", value="2", **fields)
    await member.node.perform(rpc(SetStock), sku="r", quantity_milli=6_000)
    assert "Low stock 1 View all : Low stock Hammer h 2 in stock" in parse_page(await member.get("/admin")).text


async def test_every_answer_shows_the_old_and_the_new_stock(member: AdminSession) -> None:
    await member.node.publish(listing_record("h", "Hammer", price_minor=1_000, currency="EUR"))
    await member.node.perform(rpc(SetStock), sku="h", quantity_milli=30_000)
    for path, change in (("quantity", "30 → 35"), ("bulk/set_stock", "35 → 40")):
        response = await member.post_form(f"{LIST}/{path}", sku="h", quantity="+5", value="+5", confirmed="1")
        assert f"Hammer: {change}" in (await member.get(response.headers["Location"])).text
    partly = await member.post_form(f"{LIST}/bulk/set_stock", sku="h\ngone", value="-1", confirmed="1")
    assert "Hammer: 40 → 39" in partly.text
    assert "Hammer: 39 → 37" in (await submit(member, await member.get(f"{EDITOR}?sku=h"), quantity0="-2")).text


async def test_open_editor_does_not_bring_back_a_deleted_variant_without_its_stock(member: AdminSession) -> None:
    options = {"option0": "Size", "new_values0": "S, M"}
    draft = await submit(
        member, await member.get(EDITOR), title="Shirt", price0="20", command="add_variants", **options
    )
    editor = await submit(member, draft, quantity0="3", quantity1="4")
    assert read_fields(editor)["sku1"] == "shirt-m"
    await submit(member, editor, remove1="1")
    refusal = await submit(member, editor, brand="Loom")
    assert await list_stock(member) == {"shirt-s": "3"}
    assert "This variant was deleted meanwhile." in refusal.text
    await submit(member, refusal, remove1="1")
    assert (await get_listing(member, "shirt-s"))["brand"] == "Loom"


async def open_shirt(member: AdminSession) -> HttpResponse:
    """Create a shirt in S and M for 20.00 each, and return its editor."""
    options = {"option0": "Size", "new_values0": "S, M"}
    blank = await member.get(EDITOR)
    return await submit(
        member, await submit(member, blank, title="Shirt", price0="20", command="add_variants", **options)
    )


@pytest.mark.parametrize(
    "changes",
    [
        {"price1": "25", "gtin1": "4006381333931"},
        {"price1": "25", "value1_0": "Medium"},
        {"price1": "25", "option0": "Fit"},
        {"price1": "25", "option1": "Color", "new_values1": "Red"},
    ],
    ids="-".join,
)
async def test_open_editor_undoes_no_change_from_another_tab(member: AdminSession, changes: dict[str, str]) -> None:
    editor = await open_shirt(member)
    await submit(member, editor, **changes)
    changed = await get_listing(member, "shirt-m")
    assert changed["price_minor"] == 2_500
    await submit(member, editor, brand="Loom")
    assert await get_listing(member, "shirt-m") == changed | {"brand": "Loom"}


@pytest.mark.parametrize("sku", ["shirt-s", "shirt-m"])
async def test_open_editor_undoes_no_change_that_takes_a_variant_off_its_table(member: AdminSession, sku: str) -> None:
    editor = await open_shirt(member)
    await member.node.perform(rpc(AddListing), sku=sku, listing=await get_listing(member, sku) | {"title": "Polo"})
    changed = await get_listing(member, "shirt-m") | {"price_minor": 2_500}
    await member.node.perform(rpc(AddListing), sku="shirt-m", listing=changed)
    refusal = await submit(member, editor, price1="30")
    assert "This variant was changed meanwhile." in parse_page(refusal, 400).text
    assert (await submit(member, refusal)).status == 400
    await submit(member, editor, brand="Loom")
    assert await get_listing(member, "shirt-m") == changed
    assert (await get_listing(member, "shirt-s"))["brand"] == "Loom"


async def test_price_that_two_tabs_change_is_replaced_only_after_asking(member: AdminSession) -> None:
    editor = await open_shirt(member)
    await submit(member, editor, price1="25")
    assert (await submit(member, editor, price1="25.00")).status == 200, "both tabs agree"
    question = await submit(member, editor, price0="21", price1="22")
    assert list_invalid_fields(question) == {"price1"}
    assert "This was changed to '25.00' meanwhile." in parse_page(question, 400).text
    assert (await get_listing(member, "shirt-m"))["price_minor"] == 2_500
    await submit(member, question)
    assert [(await get_listing(member, sku))["price_minor"] for sku in ("shirt-s", "shirt-m")] == [2_100, 2_200]


@pytest.mark.parametrize("added", [{"new_values0": "XL"}, {"option1": "Color", "new_values1": "Red, Blue"}], ids=str)
async def test_open_editor_also_changes_a_variant_that_was_added_meanwhile(
    member: AdminSession, added: dict[str, str]
) -> None:
    editor = await open_shirt(member)
    await submit(member, editor, **added)
    await submit(member, editor, title="Polo", tax="7", allergens="nuts")
    skus = [item.sku for item in (await member.node.node.execute(ListInventory(text="shirt"))).listings]
    assert len(skus) > 2
    for sku in skus:
        listing = await get_listing(member, sku)
        assert listing["title"].startswith("Polo")
        assert (listing["tax_bp"], listing["allergens"]) == (700, ["nuts"])


@pytest.mark.parametrize(("sheet", "undated"), [("waste", "25 → 22"), ("receipt", "25 → 28")])
async def test_movement_that_a_count_includes_can_be_entered_later(
    member: AdminSession, sheet: str, undated: str
) -> None:
    await member.node.node.execute(AddListing("pie", {"title": "Pie"}, 28_000))
    await member.post_form(f"{LIST}/count", sku0="pie", quantity0="25")

    async def enter(time: str, status: int = 200) -> str:
        response = await member.post_form(f"{LIST}/{sheet}", sku0="pie", quantity0="3", occurred_at=time)
        return parse_page(response, status).text

    assert "25 → 25" in await enter("2026-01-31T18:00")
    assert "Enter a time in the past" in await enter("2999-01-31T18:00", 400)
    assert "in this form" in await enter("yesterday", 400)
    assert undated in await enter("")


@pytest.mark.parametrize("counted", [25, 1, 0])
async def test_counter_sale_that_a_count_includes_can_be_entered_later(member: AdminSession, counted: int) -> None:
    await member.node.node.execute(AddListing("pie", {"title": "Pie", "price_minor": 300, "currency": "EUR"}, 28_000))
    await member.post_form(f"{LIST}/count", sku0="pie", quantity0=str(counted))
    sale = {"sku0": "pie", "quantity0": "3", "is_paid": "1", "is_handed_over": "1", "occurred_at": "2026-01-31T18:00"}

    async def enter(**fields: str) -> HttpResponse:
        return await member.post_form("/admin/orders/new", **sale | fields)

    async def get_quantity() -> str | None:
        return (await member.node.node.execute(GetInventoryItem("pie"))).quantity

    assert "€9.00" in parse_page(await enter(preview="1")).text
    assert "Enter a time in the past" in parse_page(await enter(occurred_at="2999-01-31T18:00"), 400).text
    assert "Confirm that the customer has the goods" in parse_page(await enter(is_handed_over=""), 400).text
    for fields in ({"idempotency_key": "a"}, {"idempotency_key": "a"}, {"correct_stock": "1"}):
        assert (await enter(**fields)).status == 303
        assert await get_quantity() == str(counted)
    await member.post_form(f"{LIST}/receipt", sku0="pie", quantity0="5")
    assert (await enter(occurred_at="")).status == 303
    assert await get_quantity() == str(counted + 5 - 3)
