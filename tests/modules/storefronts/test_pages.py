"""Storefront pages: browsing, buying, curating and licensing."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from dataclasses import replace
from hashlib import sha256
from html import unescape
from io import BytesIO
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock
from urllib.parse import urlencode

import aiohttp
import pypdf
import pytest
from PIL import Image

from coopnode.common.errors import InvalidInputError
from coopnode.modules.storefronts import service as storefront_middleware
from coopnode.modules.storefronts.rpc_schemas import (
    AddSectionItem,
    GetEmbedSnippet,
    GetStorefront,
    GrantLicense,
    ListCommissions,
    ListLicenses,
    RevokeLicense,
    SetSection,
    SetStorefront,
)
from coopnode.modules.storefronts.tables import CommissionRow, LicenseRequestRow, StorefrontTable
from coopnode.node.p2p.image_fetcher import ImageFetcher
from coopnode.node.storage import Transaction
from coopnode.shop.cart import checkout_service
from coopnode.shop.cart.models import decode_cart
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.orders.rpc_schemas import ListOrders
from coopnode.shop.site import colors
from tests.modules.bills.billing_coop import PARTY
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.guest_browser import GuestBrowser, hidden_fields, member_ids
from tests.support.html_pages import parse_page
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import LocalCoop, RunningNode, running_node, wait_until

MILL = "The Mill"
HARDWARE = "Bolts and More"
CORNER = "Corner Shop"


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
    monkeypatch.setattr(checkout_service, "SELLER_WAIT_MS", 0)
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
    guest = GuestBrowser(mill)
    member = await member_ids(mill)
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


async def test_invented_storefront_earns_nothing(mill: RunningNode) -> None:
    guest = GuestBrowser(mill)
    member = await member_ids(mill)
    await guest.post("/cart", [("add", f"{member[MILL]}:2:w1"), ("via", f"{member[CORNER]}:invented")])
    assert (await guest.check_out()).status == 303
    assert (await mill.perform(rpc(ListCommissions)))["owed"] == []


def get_brand(html: str) -> str:
    return str(re.findall(r'<a class="brand".*?<bdi>(.*?)</bdi>', html, re.DOTALL)[0])


def find_url(html: str, prefix: str) -> str:
    return unescape(re.findall(f'(?:href|action)="({prefix}[^"]*)"', html)[0])


async def test_name_and_look_stay_from_product_to_order(mill: RunningNode) -> None:
    guest = GuestBrowser(mill)
    member = await member_ids(mill)
    path = f"/shop/{member[CORNER]}/good-things"
    query = f"via={member[CORNER]}%3Agood-things"
    product = (await mill.get(find_url((await mill.get(path)).text, "/listing/"))).text
    added = await guest.post(find_url(product, r"/cart\?"), [("add", f"{member[MILL]}:2:w1")])
    cart = (await guest.get(added.headers["Location"])).text
    updated = await guest.post(
        find_url(cart, "/cart/update"), [("item", f"{member[MILL]}:1:w1"), ("quantity", "2"), ("next", "checkout")]
    )
    assert updated.headers["Location"] == f"/cart/checkout?{query}"
    checkout_page = (await guest.get(updated.headers["Location"])).text
    order = (await guest.get((await guest.check_out()).headers["Location"].partition("?")[0])).text  # as in an email
    for html in (product, cart, checkout_page, order):
        assert (get_brand(html), "/theme/ffee00.css" in html, f'href="{path}"' in html) == ("Good things", True, True)
    assert len((await mill.perform(rpc(ListCommissions)))["owed"]) == 1
    for other in ("/about", "/login", "/members"):
        assert "Good things" not in get_brand((await mill.get(f"{other}?{query}")).text)


async def test_license_revoked_while_the_cart_is_open(mill: RunningNode) -> None:
    guest = GuestBrowser(mill)
    member = await member_ids(mill)
    await guest.post("/cart", [("add", f"{member[MILL]}:2:w1"), ("via", f"{member[CORNER]}:good-things")])
    assert "no longer offers" not in (await guest.page("/cart")).text
    await mill.perform(rpc(RevokeLicense), name="all members")
    for path in ("/cart", "/cart/checkout", f"/listing/{member[MILL]}/w1?via={member[CORNER]}:good-things"):
        notice = "Good things no longer offers 'Wheat flour, 1 kg'. You can still order it directly from The Mill"
        assert notice in (await guest.page(path)).text
    assert (await guest.check_out()).status == 303
    (order,) = (await mill.perform(rpc(ListOrders), side="seller"))["orders"]
    assert (order["status"], (await mill.perform(rpc(ListCommissions)))["owed"]) == ("accepted", [])


async def test_embed_works_only_on_named_sites(mill: RunningNode, member: AdminSession) -> None:
    ids = await member_ids(mill)
    path = "/admin/storefronts/lane/sharing"
    await mill.perform(rpc(SetStorefront), name="Lane")
    for text in ("https://*.example", "javascript://x;y", "https://a.example;script-src"):
        assert "not the address of a website" in parse_page(await member.post_form(path, origins=text), 400).text
    await member.post_form(path, origins="Blog.example/post?a=1\r\nhttp://bücher.example:8080")
    snippet = unescape((await member.get(f"{path}?content=product:{ids[CORNER]}:tin")).text)
    url = re.findall('<iframe src="https?://[^/]+([^"]+)"', snippet)[0]

    allowed = await mill.get(url, headers={"Referer": "https://blog.example/"})
    assert allowed.headers["Content-Security-Policy"].endswith(
        "frame-ancestors 'self' http://xn--bcher-kva.example:8080 https://blog.example"
    )
    assert "earns a commission" in allowed.text
    fields = re.findall('type="hidden" name="(.*?)" value="(.*?)"', allowed.text)
    add_url = f"/cart/add?{urlencode(fields)}"
    assert (await mill.get(add_url, headers={"Sec-Fetch-Site": "cross-site"})).status == 403
    cookie = (await mill.get(add_url)).headers["Set-Cookie"].partition(";")[0].partition("=")[2]
    assert list(map(str, decode_cart(cookie).referrals.values())) == [f"{ids[MILL]}:lane"]

    for site in ("https://other.example", "http://blog.example"):
        refused = await mill.get(url, headers={"Referer": f"{site}/"})
        assert (refused.status, "<form" in refused.text) == (403, False)
        assert f"Lane cannot be shown on {site}." in re.sub("<.*?>", "", refused.text)
    embed = url.partition("?")[0]
    assert "no longer available" in (await mill.get(f"{embed}?product={ids[HARDWARE]}:soap")).text, "it is unlicensed"
    assert "no such section" in (await mill.get(f"{embed}?section=gone")).text
    assert (await mill.get("/shop/lane", headers={"Sec-Fetch-Dest": "iframe"})).headers["Location"] == embed
    assert "frame-ancestors 'none'" in (await mill.get("/shop/lane")).headers["Content-Security-Policy"]


async def test_section_and_storefront_embeds(mill: RunningNode) -> None:
    ids = await member_ids(mill)
    await mill.perform(rpc(SetStorefront), name="Lane", embed_origins=["blog.example"])
    for section, seller, sku in (("Ours", MILL, "w1"), ("Theirs", CORNER, "tin")):
        await mill.perform(rpc(SetSection), storefront="lane", name=section)
        await mill.perform(rpc(AddSectionItem), storefront="lane", section=section, member=seller, sku=sku)
    for section, skus, earns in (("Ours", {"w1"}, False), ("Theirs", {"tin"}, True), ("", {"w1", "w500", "tin"}, True)):
        snippet = await mill.perform(rpc(GetEmbedSnippet), storefront="lane", site_url=mill.url, section=section)
        url = re.findall('<iframe src="https?://[^/]+([^"]+)"', snippet["html"])[0]
        html = (await mill.get(url, headers={"Referer": "https://blog.example/"})).text
        links = re.findall(r'href="/listing/\w+/([^?"]+)([^"]*)"', html)
        assert {sku for sku, _ in links} & {"w1", "w500", "tin"} == skus
        assert {query for _, query in links} == {f"?via={ids[MILL]}%3Alane"}
        assert ("earns a commission" in html) == earns


async def test_guide_image_is_served_only_while_the_guide_has_it(
    mill: RunningNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    png = BytesIO()
    source = "https://blog.example/loaf.png"
    Image.new("RGB", (30, 20)).save(png, "PNG")
    fetch = AsyncMock(return_value=png.getvalue())  # the real one refuses local addresses
    monkeypatch.setattr(ImageFetcher, "fetch_from_url", fetch)
    await mill.perform(rpc(SetStorefront), name="Lane")
    await mill.perform(rpc(SetSection), storefront="lane", name="Guide", text=f"![Loaf]({source})")
    (path,) = re.findall('<img class="photo" src="([^"]+)" alt="Loaf"', (await mill.get("/shop/lane")).text)
    async with mill.client.get(mill.url + path) as response:
        image = Image.open(BytesIO(await response.read()))
    assert (image.format, image.size) == ("WEBP", (30, 20))
    await mill.perform(rpc(SetSection), storefront="lane", name="Guide", text="No image.")
    assert ((await mill.get(path)).status, [call.args[1] for call in fetch.call_args_list]) == (404, [source])


async def test_guide_with_inline_product(mill: RunningNode, member: AdminSession) -> None:
    ids = await member_ids(mill)
    path = "/admin/storefronts/lane"
    await mill.perform(rpc(SetStorefront), name="Lane")
    text = (
        "## Step one\n\n- Mix <b>flour</b>\n\nSee [my video](https://blog.example/video)\n\n"
        f"Use [this](https://other.example/at/mill/listing/{ids[MILL]}/w1?via=x).\n"
        f"https://other.example/listing/{ids[CORNER]}/tin?via=x\n![Loaf](https://blog.example/loaf.png)\n"
    )
    refused = await member.post_form(path, name="Guide", text=f"{text}/listing/{ids[HARDWARE]}/soap")
    assert "Bolts and More has not licensed" in parse_page(refused, 400).text
    assert "## Step one" in refused.text, "the text is not lost"
    await member.post_form(path, name="Guide", text=text)
    html = (await mill.get("/shop/lane")).text
    image = f"/shop/{ids[MILL]}/lane/image/{sha256(b'https://blog.example/loaf.png').hexdigest()[:32]}"
    parts = ("<h3><bdi>Step one", "<li><bdi>Mix &lt;b&gt;", 'href="https://blog.example/video"', ":1:tin", image)
    assert [html.index(part) for part in parts] == sorted(html.index(part) for part in parts)
    assert html.count(":1:tin") == 1
    assert f'<a href="/listing/{ids[MILL]}/w1?via={ids[MILL]}%3Alane">this</a>.' in html


async def test_own_domain(mill: RunningNode, member: AdminSession) -> None:
    ids = await member_ids(mill)
    path = "/admin/storefronts/lane/sharing"
    host = {"Host": "shop.lane.example"}
    await mill.perform(rpc(SetStorefront), name="Lane", text="Our street.")
    for text in ("127.0.0.1", "printer.local", "lane", "../x.example", "lane.example:81"):
        assert "cannot be a storefront" in parse_page(await member.post_form(path, domain=text), 400).text
    await member.post_form(path, domain="https://Shop.Lane.example/")
    assert "A certificate is being requested" in (await member.get(path)).text
    for page in ("/", f"/listing/{ids[MILL]}/w1", "/cart"):
        assert get_brand((await mill.get(page)).text) != "Lane"  # also fills the response cache
        assert get_brand((await mill.get(page, headers=host)).text) == "Lane"
    assert "Our street." in (await mill.get("/", headers=host)).text
    framed = await mill.get("/", headers=host | {"Sec-Fetch-Dest": "iframe"})
    assert framed.headers["Location"] == f"/shop/{ids[MILL]}/lane/embed"
    assert (await mill.get("/login", headers=host)).status == 421
    with pytest.raises(InvalidInputError, match="already in use"):
        await mill.perform(rpc(SetStorefront), name="Second", domain="shop.lane.example")
    await member.post_form(path, domain="")
    assert get_brand((await mill.get("/", headers=host)).text) != "Lane"


async def test_statistics(mill: RunningNode, member: AdminSession, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(storefront_middleware, "SAVE_INTERVAL_S", 0)
    own_id = (await member_ids(mill))[MILL]
    guest = GuestBrowser(mill)
    await mill.perform(rpc(SetStorefront), name="Lane")
    for headers in (
        {"Referer": f"{mill.url}/cart"},
        {"User-Agent": "Googlebot/2.1"},
        {},
        {"Referer": "https://b.example/"},
    ):
        assert not (await mill.get("/shop/lane", headers=headers)).headers.get("Set-Cookie")
    await mill.get(f"/listing/{own_id}/w1?via={own_id}:lane")
    await guest.post("/cart", [("add", f"{own_id}:2:w1"), ("via", f"{own_id}:lane")])
    await guest.check_out()
    await mill.get(f"/shop/{own_id}/lane/embed")
    database = mill.node.context.database
    await wait_until(
        lambda: any(row[2] for row in database.read(lambda tx: tx.table(StorefrontTable).list_views("lane")))
    )
    (month,) = (await mill.perform(rpc(GetStorefront), storefront="lane"))["months"]
    assert (month["visits"], month["embed_views"], month["orders"], month["earnings"]) == (3, 1, 1, [])
    assert "Embed views" in (await member.get("/admin/storefronts/lane")).text


@pytest.mark.parametrize("via", ["", "x", "00:corner", f"{'0' * 40}:", f"{'0' * 40}:{'x' * 97}", f"{'0' * 40}:a\x07"])
async def test_invalid_referrer_does_not_block_the_cart(mill: RunningNode, via: str) -> None:
    guest = GuestBrowser(mill)
    member = await member_ids(mill)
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


async def test_adding_never_replaces_a_storefront_or_section(mill: RunningNode, member: AdminSession) -> None:
    path = "/admin/storefronts/lane"
    item = {"member": (await member_ids(mill))[CORNER], "sku": "tin", "target": "lane/spring", "note": "So good"}
    await member.post_form("/admin/storefront", name="Lane", text="Our street.")
    assert "used by 'Lane'" in parse_page(await member.post_form("/admin/storefront", name="Lane!", text=""), 400).text
    await member.post_form(path, name="Spring")
    await member.post_form("/admin/storefronts/items", **item)
    await member.post_form(path, section="spring", name="Summer", text="Picked by hand")
    assert "used by 'Summer'" in parse_page(await member.post_form(path, name="summer"), 400).text
    for name in ("Spring", "Spring!"):
        assert (await member.post_form(path, name=name)).status == 303
    keys = parse_page(await member.get(path)).attribute_values("input", "value")
    assert {"spring", "spring-2", "spring-3"} <= set(keys)
    shown = parse_page(await mill.get("/shop/lane")).text
    assert all(text in shown for text in ("Our street.", "Summer", "Picked by hand", "So good"))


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
    await mill.node.write(lambda tx: tx.table(StorefrontTable).save_license_request(request))
    assert "Requests to list your products 1" in parse_page(await member.get("/admin")).text
    assert "Yours?" in parse_page(await member.get("/admin/storefronts")).text
    assert "All members" in parse_page(await member.get("/admin/storefronts")).text, "the unnamed license has a label"
    assert (await member.post_form("/admin/storefronts/license", members=CORNER, commission="5")).status == 303
    assert "Requests to list your products" not in parse_page(await member.get("/admin")).text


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
    mill.node.context.config = replace(mill.node.context.config, time_zone="America/Los_Angeles")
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
    licenses = (await mill.node.execute(ListLicenses())).licenses
    assert 4_102_473_599_999 in [terms.until_ms for terms in licenses]  # just before 2100-01-01 08:00 UTC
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


async def test_commission_is_billed_and_paid_by_month(mill: RunningNode, member: AdminSession) -> None:
    seller = bytes.fromhex((await member_ids(mill))[CORNER])
    own_id = mill.node.context.member_id
    may_ms = 1_778_800_000_000
    june_ms = 1_781_500_000_000

    def save(tx: Transaction) -> None:
        rows = (
            (94, True, may_ms, False),
            (20, False, may_ms, False),
            (30, True, may_ms, True),
            (50, True, june_ms, False),
        )
        for minor, is_due, at_ms, on_statement in rows:
            tx.table(StorefrontTable).save_commission(
                CommissionRow(
                    seller,
                    bytes([minor]) * 16,
                    own_id,
                    "bread",
                    f"2026-000{minor}",
                    "EUR",
                    minor,
                    is_due,
                    at_ms,
                    on_statement,
                )
            )

    await mill.node.write(save)
    links = parse_page(await member.get("/admin/storefronts")).attribute_values("a", "href")
    june, may = (link for link in links if "/bills?" in link)
    form: dict[str, Any] = PARTY | {
        "reference": f"202605C-{seller.hex()[:8].upper()}-EUR",
        "period": "2026-05",
        "tax": "19",
    }
    assert (
        "Complete your invoice settings" in parse_page(await member.post_form("/admin/bills/issue", **form), 400).text
    )
    await mill.perform(rpc(SetInvoiceSettings), **INVOICE_SETTINGS)
    assert (await member.post_form("/admin/bills/issue", **form)).status == 303
    (link,) = (link for link in parse_page(await member.get(may)).attribute_values("a", "href") if "=pdf" in link)
    async with aiohttp.request("GET", mill.url + link, headers={"Cookie": member.cookie}) as response:
        pdf = pypdf.PdfReader(BytesIO(await response.read())).pages[0].extract_text()
    for expected in ("Mill GmbH", "on €0.79 €0.15", "Total €0.94", "DE89 3704 0044 0532 0130 00", "reference 202605C-"):
        assert expected in " ".join(pdf.split())
    await member.post_form("/admin/storefronts/mark-paid", member=seller.hex(), period="2026-05", currency="EUR")
    assert "Outstanding €0.00" in parse_page(await member.get(may)).text
    assert "Outstanding €0.50" in parse_page(await member.get(june)).text
    assert (await member.get(may + "x")).status == 400
