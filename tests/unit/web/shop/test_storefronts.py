"""Storefront pages: browsing, buying, curating and licensing."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from io import BytesIO
from pathlib import Path

import aiohttp
import pytest
from PIL import Image

from coopnode.sales.orders.rpc_schemas import (
    ListOrders,
)
from coopnode.sales.storefronts.rpc_schemas import (
    AddSectionItem,
    GrantLicense,
    ListCommissions,
    RevokeLicense,
    SetSection,
    SetStorefront,
)
from coopnode.storage.tables.storefronts import LicenseRequestRow
from coopnode.web.rendering import colors
from coopnode.web.services import checkout
from tests.support.rpc import rpc
from tests.unit.shopping.builders import create_default_coop
from tests.unit.web.admin.test_admin_pages import AdminSession, log_in_admin
from tests.unit.web.guest_browser import GuestBrowser, hidden_fields, member_ids
from tests.unit.web.harness import LocalCoop, RunningNode, running_node
from tests.unit.web.shop.test_catalog import parse_page

MILL, HARDWARE, CORNER = "The Mill", "Bolts and More", "Corner Shop"


@pytest.fixture
def coop(tmp_path: Path) -> LocalCoop:
    """The mill and the corner shop license their products to all members; the corner shop features the mill's flour."""
    coop = create_default_coop(tmp_path)
    mill, _, corner = coop.shops
    for shop in (mill, corner):
        shop.run_operation(rpc(GrantLicense), commission_bp=1_000)
    coop.sync()
    corner.run_operation(rpc(SetStorefront), name="Good things", text="Found for you.", color="#ffee00")
    corner.run_operation(rpc(SetSection), storefront="good-things", name="Baking", text="Begin here.", is_bundle=True)
    for sku, quantity in (("w1", 2), ("w500", 1)):
        fields = {"storefront": "good-things", "section": "Baking", "member": MILL, "sku": sku, "quantity": quantity}
        corner.run_operation(rpc(AddSectionItem), **fields, note="Stone ground")
    corner.run_operation(
        rpc(SetSection), storefront="good-things", name="Beside", related_listing=[MILL, "w1"], relation="alternative"
    )
    corner.run_operation(rpc(AddSectionItem), storefront="good-things", section="Beside", member=MILL, sku="w500")
    coop.sync()
    return coop


@pytest.fixture
async def mill(coop: LocalCoop, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RunningNode]:
    """The mill's node; the other two nodes are offline."""
    monkeypatch.setattr(checkout, "SELLER_WAIT_MS", 0)
    async with running_node(coop.shops[0]) as node:
        yield node
    coop.close()


@pytest.fixture
async def member(mill: RunningNode) -> AdminSession:
    return await log_in_admin(mill)


async def test_any_node_serves_a_storefront_with_live_prices(mill: RunningNode) -> None:
    member = await member_ids(mill)
    path = f"/shop/{member[CORNER]}/good-things"
    page = parse_page(await mill.get(path))
    for expected in ("Found for you.", "Begin here.", "Wheat flour, 1 kg", "€1.60", "Stone ground", "Sold by The Mill"):
        assert expected in page.text
    assert "Alternatives: " in page.text
    assert "Add 2 to cart" in page.text
    assert "Add all to cart" in page.text
    assert "/theme/ffee00.css" in page.attribute_values("link", "href")
    assert "/votes" not in page.attribute_values("a", "href"), "a storefront has no co-op navigation"
    assert "1 result for “stone 1 kg”" in parse_page(await mill.get(f"{path}?q=stone+1+kg")).text
    assert path in parse_page(await mill.get(f"/members/{member[CORNER]}")).attribute_values("a", "href")
    assert "Shop not found" in parse_page(await mill.get(f"/shop/{member[CORNER]}/other"), 404).text
    assert "Shop not found" in parse_page(await mill.get("/shop/good-things"), 404).text, (
        "the storefront belongs to another member"
    )


async def test_revoked_license_removes_products_immediately(mill: RunningNode) -> None:
    path = f"/shop/{(await member_ids(mill))[CORNER]}/good-things"
    assert "Wheat flour" in (await mill.get(path)).text
    await mill.perform(rpc(RevokeLicense), name="all members")
    assert "Wheat flour" not in (await mill.get(path)).text


async def test_storefront_sale_earns_commission(mill: RunningNode) -> None:
    guest, member = GuestBrowser(mill), await member_ids(mill)
    path = f"/shop/{member[CORNER]}/good-things"
    via = hidden_fields(await guest.page(path))["via"]
    response = await guest.post("/cart", [("add", f"{member[MILL]}:2:w1"), ("via", via)])
    assert path in (await guest.page(response.headers["Location"])).attribute_values("a", "href"), (
        "the cart links back to the storefront"
    )
    await guest.add_to_cart((member[MILL], "w500", 1))
    assert (await guest.check_out()).status == 303
    (order,) = (await mill.perform(rpc(ListOrders), side="seller"))["orders"]
    assert order["status"] == "accepted"
    (row,) = (await mill.perform(rpc(ListCommissions)))["owed"]
    assert (row["member_name"], row["pending"]["minor"] > 0) == (CORNER, True)
    overview = parse_page(await (await log_in_admin(mill)).get("/admin/storefronts")).text
    assert "Commission owed" in overview
    assert f"€0.{row['pending']['minor']}" in overview


@pytest.mark.parametrize("via", ["", "x", "00:corner", f"{'0' * 40}:", f"{'0' * 40}:{'x' * 97}", f"{'0' * 40}:a\x07"])
async def test_invalid_referrer_does_not_block_the_cart(mill: RunningNode, via: str) -> None:
    guest, member = GuestBrowser(mill), await member_ids(mill)
    await guest.post("/cart", [("add", f"{member[MILL]}:2:w1"), ("via", via)])
    assert [item.sku for item in guest.cart.items] == ["w1"]
    assert not guest.cart.referrals


async def test_member_curates_a_storefront(mill: RunningNode, member: AdminSession) -> None:
    corner = (await member_ids(mill))[CORNER]
    opened = await member.post_form("/admin/storefront", name="Mill Lane", text="Our street.")
    assert opened.headers["Location"] == "/shop/mill-lane"
    form = parse_page(await member.get(f"/admin/storefronts/items?member={corner}&sku=tin"))
    assert "You earn 10 % of the price" in form.text
    item_form = {
        "member": corner,
        "sku": "tin",
        "target": "mill-lane/",
        "new_section": "Neighbors",
        "note": "So good",
        "quantity": "3",
    }
    assert (await member.post_form("/admin/storefronts/items", **item_form)).headers[
        "Location"
    ] == "/admin/storefronts/mill-lane?done=storefront_item_added"
    assert "So good" in parse_page(await mill.get("/shop/mill-lane")).text
    assert (
        "whole number"
        in parse_page(await member.post_form("/admin/storefronts/items", **item_form | {"quantity": "some"}), 400).text
    )
    edit_path = "/admin/storefronts/mill-lane"
    fields = {"section": "neighbors", "name": "Next door", "position": "1"}
    assert (await member.post_form(edit_path, **fields)).status == 303
    assert "Next door" in parse_page(await member.get(edit_path)).text
    assert "whole number" in parse_page(await member.post_form(edit_path, **fields | {"position": "first"}), 400).text
    assert (await member.post_form(edit_path, section="neighbors", remove_item=f"{corner}:tin")).status == 303
    assert "So good" not in parse_page(await mill.get("/shop/mill-lane")).text
    assert (await member.post_form(edit_path, section="neighbors", remove="1")).status == 303
    colored = {"storefront": "mill-lane", "name": "Mill Lane", "color": "#123456"}
    assert (await member.post_form("/admin/storefront", **colored, use_color="1")).status == 303
    assert "/theme/123456.css" in (await mill.get("/shop/mill-lane")).text
    assert (await member.post_form("/admin/storefront", **colored)).status == 303
    assert "/theme/" not in (await mill.get("/shop/mill-lane")).text


async def test_curator_sees_hidden_items(coop: LocalCoop) -> None:
    mill, _, corner = coop.shops
    mill.run_operation(rpc(RevokeLicense), name="all members")
    coop.sync()
    async with running_node(corner) as node:
        text = parse_page(await (await log_in_admin(node)).get("/admin/storefronts/good-things")).text
    coop.close()
    assert "Hidden: you have no current license from The Mill." in text
    assert "Shown as an alternative" in text


async def test_storefront_api(mill: RunningNode) -> None:
    member = await member_ids(mill)
    (storefront,) = (await mill.json(f"/api/v1/storefronts/{member[CORNER]}"))["storefronts"]
    assert (storefront["key"], storefront["color"]) == ("good-things", "ffee00")
    detail = await mill.json(f"/api/v1/storefronts/{member[CORNER]}/good-things")
    assert [(section["name"], section["relation"]) for section in detail["sections"]] == [
        ("Baking", ""),
        ("Beside", "alternative"),
    ]
    item = detail["sections"][0]["items"][0]
    assert (item["listing"]["sku"], item["quantity"], item["note"]) == ("w1", 2, "Stone ground")
    assert (await mill.get(f"/api/v1/storefronts/{member[CORNER]}/none")).status == 404


async def test_storefront_logo_upload_and_removal(mill: RunningNode, member: AdminSession) -> None:
    await member.post_form("/admin/storefront", name="Mill Lane", text="Ours")
    png = BytesIO()
    Image.new("RGB", (400, 100), "red").save(png, "PNG")
    form = aiohttp.FormData({"form": member.form, "sku": "mill-lane"})
    form.add_field("file", png.getvalue(), filename="logo.png")
    headers = {"Origin": mill.url, "Sec-Fetch-Site": "same-origin", "Cookie": member.cookie}
    assert (await mill.request("POST", "/admin/storefronts/logo", data=form, headers=headers)).status == 303
    page = parse_page(await mill.get("/shop/mill-lane"))
    assert "Ours" in page.text, "the other fields are unchanged"
    (address,) = {src for src in page.attribute_values("img", "src") if "/logo?" in src}
    async with mill.client.get(mill.url + address) as response:
        assert (response.status, response.content_type) == (200, "image/webp")
    plain = {"storefront": "mill-lane", "name": "Mill Lane", "remove_logo": "1"}
    assert (await member.post_form("/admin/storefront", **plain)).status == 303
    assert (await mill.get(address)).status == 404


async def test_seller_sees_license_requests(mill: RunningNode, member: AdminSession) -> None:
    corner = bytes.fromhex((await member_ids(mill))[CORNER])
    request = LicenseRequestRow(mill.node.context.member_id, corner, bytes(16), "good-things", "Yours?", 1)
    await mill.node.write(lambda tx: tx.storefronts.save_license_request(request))
    assert "1 member wants to list your products" in parse_page(await member.get("/admin")).text
    assert "Yours?" in parse_page(await member.get("/admin/storefronts")).text
    assert "All members" in parse_page(await member.get("/admin/storefronts")).text, "the unnamed license has a label"
    assert (await member.post_form("/admin/storefronts/license", members=CORNER, commission="5")).status == 303
    assert "wants to list your products" not in parse_page(await member.get("/admin")).text


async def test_member_requests_a_license(mill: RunningNode, member: AdminSession) -> None:
    hardware = (await member_ids(mill))[HARDWARE]
    path = f"/admin/storefronts/items?member={hardware}&sku=soap"
    assert "You need a license from" in parse_page(await member.get(path)).text
    request_form = {"member": hardware, "sku": "soap", "text": "For our readers"}
    assert (
        "Create a storefront first"
        in parse_page(await member.post_form("/admin/storefronts/license/request", **request_form), 400).text
    )
    await member.post_form("/admin/storefront", name="Mill Lane")
    assert (await member.post_form("/admin/storefronts/license/request", **request_form)).status == 303
    assert "Your license request was sent to Bolts and More" in parse_page(await member.get(path)).text
    assert "awaiting response" in parse_page(await member.get("/admin/storefronts")).text


async def test_license_is_granted_and_revoked(mill: RunningNode, member: AdminSession) -> None:
    path = "/admin/storefronts/license"
    license_form = {
        "members": f"{CORNER}, Bolts",
        "commission": "7.5",
        "category": "Food > Bread",
        "until": "2099-12-31",
    }
    assert (await member.post_form(path, **license_form, countries="ch", tag="organic", name="Bakers")).status == 303
    text = parse_page(await member.get("/admin/storefronts")).text
    for expected in ("Bakers", "7.5 % commission", "Food › Bread", "CH", "organic", "31 Dec 2099"):
        assert expected in text
    for field, sentence in (
        ("commission", "is not a valid percentage"),
        ("until", "Enter the date"),
        ("members", "No member is named"),
    ):
        assert sentence in parse_page(await member.post_form(path, **license_form | {field: "xyz"}), 400).text
    assert (await member.post_form(f"{path}/revoke", name="Bakers")).status == 303
    assert "Bakers" not in parse_page(await member.get("/admin/storefronts")).text


@pytest.mark.parametrize("color", [0x000000, 0xFFFFFF, 0xFFEE00, 0x12654A, 0x808080, 0xFF0000, 0x0000FF])
def test_any_theme_color_has_sufficient_contrast(color: int) -> None:
    shades = [
        bytes.fromhex(digits)
        for digits in re.findall("--(?:accent|soft): #([0-9a-f]{6})", colors.build_theme_css(color))
    ]
    for (accent, soft), background in ((shades[:2], colors.LIGHT_BACKGROUND), (shades[2:], colors.DARK_BACKGROUND)):
        assert colors.contrast_ratio(accent, background) >= 4.5
        assert colors.contrast_ratio(accent, soft) >= 4.5


async def test_invalid_theme_color_is_not_found(mill: RunningNode) -> None:
    assert (await mill.get("/theme/12654a.css")).headers["Content-Type"].startswith("text/css")
    assert (await mill.get("/theme/green.css")).status == 404
