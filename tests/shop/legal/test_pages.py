"""Legal pages, the withdrawal function, and safety information on product pages."""

from __future__ import annotations

from dataclasses import replace

import pytest

from coopnode.node.inventory.rpc_schemas import GetInventoryItem
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.shop.legal import withdrawals
from coopnode.shop.orders.rpc_schemas import ListOrders
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.site.rendering import get_orders_cookie_name
from tests.shop.cart.api_checkout import post_json
from tests.shop.cart.guest_shop import MILL
from tests.shop.cart.guest_shop import shop as shop
from tests.support.admin_session import log_in_admin
from tests.support.buyer_browser import enable_email, find_path, take_emails
from tests.support.guest_browser import GuestBrowser, hidden_fields, member_ids
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

GIL = {"name": "Gil Guest", "email": "gil@example.org"}


async def buy_flour(shop: RunningNode) -> tuple[GuestBrowser, str, dict[str, str]]:
    """Order three packs, and return the guest, the path of their order page and the seller's summary of the order."""
    guest = GuestBrowser(shop)
    await guest.add_to_cart(((await member_ids(shop))[MILL], "w1", 3))
    path = (await guest.check_out(**GIL)).headers["Location"].partition("?")[0]
    return guest, path, (await shop.perform(rpc(ListOrders)))["orders"][0]


async def test_texts_are_edited_shown_by_language_and_kept_with_orders(shop: RunningNode) -> None:
    admin = await log_in_admin(shop)
    mill = (await member_ids(shop))[MILL]
    assert "has not published" in (await shop.get("/terms")).text
    draft = parse_page(await admin.get("/admin/legal?kind=terms&language=de&template=1")).text
    assert ("not legal advice" in draft, "Vertragspartner" in draft) == (True, True)
    rejected = await admin.post_form("/admin/legal", kind="terms", language="en", text="Kept " + "x" * 60_000)
    assert (rejected.status, "Kept xxx" in rejected.text) == (400, True)
    await admin.post_form(
        "/admin/legal", kind="terms", language="en", text="# Payment\r\n<script>x</script> Pay later."
    )
    await admin.post_form("/admin/legal", kind="terms", language="de", text="Später zahlen.")
    for path in ("/terms", f"/members/{mill}/terms"):
        response = await shop.get(path, headers={"Accept-Language": "fr"})
        assert "<h2><bdi>Payment</bdi></h2>" in response.text
        assert "&lt;script&gt;" in response.text
    assert "Später zahlen." in (await shop.get("/terms", headers={"Accept-Language": "de"})).text
    assert [text["language"] for text in (await shop.json(f"/api/v1/members/{mill}/legal"))["texts"]] == ["de", "en"]
    for path in ("/", f"/members/{mill}"):
        links = set(parse_page(await shop.get(path)).attribute_values("a", "href"))
        assert {"/imprint", "/terms", "/privacy", "/withdrawal", "/withdraw"} <= links
    assert f"/members/{mill}/imprint" in links

    guest, order_path, order = await buy_flour(shop)
    await admin.post_form("/admin/legal", kind="terms", language="en", text="Pay first.")
    (link,) = [href for href in (await guest.page(order_path)).attribute_values("a", "href") if "version=" in str(href)]
    assert str(link) in (await admin.get(f"/admin/orders/{order['id']}")).text
    text = (await guest.page(str(link))).text
    assert ("Pay later." in text, "has changed this text" in text) == (True, True)
    assert (await guest.get(str(link).replace("terms", "imprint"))).status == 404


async def test_privacy_notice_follows_the_settings(shop: RunningNode) -> None:
    text = parse_page(await shop.get("/privacy")).text
    context = shop.node.context
    assert ("deleted 30 days after" in text, "sent through" in text) == (True, False)
    context.config = replace(
        context.config, guest_retention_days=45, smtp_server="mail.example:587", geocoder_url="https://geo.example/api"
    )
    text = parse_page(await shop.get("/privacy")).text
    for expected in ("deleted 45 days after", "sent through mail.example.", "sent to geo.example,"):
        assert expected in text
    corner = (await member_ids(shop))["Corner Shop"]
    assert "45 days" not in (await shop.get(f"/members/{corner}/privacy")).text, "these are not that seller's settings"


async def test_withdrawal_from_the_order_page(shop: RunningNode) -> None:
    guest, order_path, order = await buy_flour(shop)
    path = f"{order_path}/{order['id']}/withdraw"
    guest.cookies[get_orders_cookie_name(shop.node.context.member_id)] = order_path.rpartition("/")[2]
    for start in (order_path, (await guest.get("/withdraw")).headers["Location"]):
        assert path in (await guest.page(start)).attribute_values("a", "href")
    page = await guest.page(path)
    assert set(GIL.values()) <= set(page.attribute_values("input", "value"))
    form = hidden_fields(page) | GIL | {"scope": "items"}
    assert "Enter a quantity" in parse_page(await guest.post(path, form), 400).text
    assert (await guest.post(path, form | {"quantity0": "1"}, Origin="https://evil.example")).status == 403
    for _click in range(2):
        assert (await guest.post(path, form | {"quantity0": "1"})).headers["Location"] == path
    receipt = (await guest.page(path)).text
    assert receipt.count("Your withdrawal was received on") == 1
    assert ("1 kg Wheat flour" in receipt, "cannot email" in receipt) == (True, True)
    sale = parse_page(await (await log_in_admin(shop)).get(f"/admin/orders/{order['id']}")).text
    for expected in ("The customer withdrew from the contract on", "gil@example.org", "Send them one now", "€3.20"):
        assert expected in sale

    api_path = f"orders/{order_path.rpartition('/')[2]}"
    event = {"order": order["id"], "action": "withdraw"}
    for name, value in (("line", 0), ("lines", []), ("lines", [[7, 1]])):
        await post_json(shop, api_path, event | {"data": {name: value}}, 400)
    assert (await post_json(shop, api_path, event))["orders"][0]["status"] == "canceled"


@pytest.mark.parametrize(("country", "is_linked"), [("GB", True), ("US", False)])
async def test_british_shop_links_to_the_withdrawal(shop: RunningNode, country: str, is_linked: bool) -> None:
    guest, order_path, order = await buy_flour(shop)
    await shop.perform(rpc(SetProfile), profile={"name": MILL, "country": country})
    await shop.wait_for_index()
    links = (await guest.page("/withdrawal")).attribute_values("a", "href")
    assert (links.count("/withdraw"), "/imprint" in links) == (2 * is_linked, False)
    links = (await guest.page(order_path)).attribute_values("a", "href")
    assert (f"{order_path}/{order['id']}/withdraw" in links) == is_linked
    assert "in the EU or the UK" in (await guest.page("/cart/withdraw")).text


async def test_number_and_email_only_send_the_buyer_a_link(shop: RunningNode) -> None:
    stranger = GuestBrowser(shop)
    path = "/cart/withdraw"
    assert "writing to the seller" in (await stranger.page(path)).text, "this site sends no email yet"
    enable_email(shop)
    buyer, order_path, order = await buy_flour(shop)
    await take_emails(shop)
    lookup = {"number": order["number"], "email": "GIL@example.org", "order": order["id"], "name": "Eve"}
    wrong = await stranger.post(path, lookup | {"email": "eve@example.org"})
    assert await take_emails(shop) == []
    right = await stranger.post(path, lookup)
    assert "Check your email" in parse_page(right).text
    page_ids = (hidden_fields(parse_page(response))["page_id"] for response in (right, wrong))
    assert right.text.replace("GIL@", "eve@").replace(next(page_ids), next(page_ids)) == wrong.text
    assert (await shop.perform(rpc(ListOrders)))["orders"][0]["status"] == "accepted"
    (email,) = await take_emails(shop)
    link = find_path(email, "/order/")
    assert email["To"] == GIL["email"]
    assert link.endswith(f"/{order['id']}/withdraw")
    assert order_path not in link, "the address may be mistyped"
    assert 429 in [(await stranger.post(path, lookup)).status for _ in range(20)]
    assert len(await take_emails(shop)) == 1

    (row,) = await shop.node.read(lambda tx: tx.table(OrderTable).list_guest_orders_by_number(order["number"]))
    link_count = 2
    for _request in range(8):
        await shop.node.write(withdrawals.queue_link_email, shop.node.context, row, GIL["email"])
        link_count += len(await take_emails(shop))
    assert link_count == 5, "six emails with the order confirmation"
    await buyer.post(link, hidden_fields(await buyer.page(link)) | GIL)
    assert (await shop.perform(rpc(ListOrders)))["orders"][0]["status"] == "canceled"
    (email,) = await take_emails(shop)
    assert email["Subject"].startswith("Acknowledgment of your withdrawal")


async def test_safety_information_goes_from_the_editor_to_the_product_page(shop: RunningNode) -> None:
    admin = await log_in_admin(shop)
    mill = (await member_ids(shop))[MILL]
    details = {
        "manufacturer_contact": "Mill Ltd\r\nQuay 1",
        "safety_information": "Do not eat raw.",
        "ingredients": "RYE flour",
        "allergens": "milk\ngluten",
        "allergen_traces": "nuts",
    }
    await admin.post_form("/admin/stock/product", title="Mix", sku0="mix", price0="2", currency="EUR", **details)
    listing = (await shop.perform(rpc(GetInventoryItem), sku="mix"))["listing"]
    assert (listing["manufacturer"], listing["allergens"]) == ("Mill Ltd\nQuay 1", ["gluten", "milk"])
    editor = parse_page(await admin.get("/admin/stock/product?sku=mix"))
    checked = [field["value"] for _tag, field in editor.tags if field.get("name") == "allergens" and "checked" in field]
    assert checked == ["gluten", "milk"]
    await shop.wait_for_index()
    text = parse_page(await shop.get(f"/listing/{mill}/mix")).text
    for expected in ("Contains Cereals containing gluten, Milk", "May contain Tree nuts", "Do not eat raw.", "Quay 1"):
        assert expected in text
