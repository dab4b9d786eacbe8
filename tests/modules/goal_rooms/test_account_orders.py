"""Accept an offer in the browser: for a company, for a personal account, and as a business without an account."""

from __future__ import annotations

from coopnode.modules.goal_rooms.rpc_schemas import ListRooms, PerformRoomAction
from coopnode.protocol.orders.transitions import OrderSide
from coopnode.shop.orders.rpc_schemas import GetOrder, OrderView
from coopnode.shop.orders.tables.orders import OrderFilter, OrderTable
from tests.modules.companies.company_shop import PATH, coop, set_up_company, shop
from tests.modules.goal_rooms.selling import PURCHASE, open_offer
from tests.support.buyer_browser import BuyerBrowser, find_path, take_emails
from tests.support.email_text import get_text
from tests.support.guest_browser import hidden_fields
from tests.support.html_pages import parse_page
from tests.support.web_harness import RunningNode

__all__ = ["coop", "shop"]

EMAIL = "gil@example.org"
CONTACT = {"name": "Gil", "email": EMAIL, "street": "Quay 2", "postcode": "10115", "city": "Berlin", "country": "DE"}


async def list_sales(shop: RunningNode) -> list[OrderView]:
    rows = await shop.node.read(lambda tx: tx.table(OrderTable).search(OrderFilter(OrderSide.SELLER), 9))
    return [await shop.node.execute(GetOrder(row.thread_id.hex())) for row in rows]


async def test_company_orders_an_offer_once_after_approval(shop: RunningNode) -> None:
    ada, rita = await set_up_company(shop)
    path, form = await open_offer(rita)
    form |= PURCHASE
    assert (await BuyerBrowser(shop).post(path, form | CONTACT)).status == 403
    assert (await rita.post(path, form | {"form": "forged"})).status == 403
    assert "cost centers" in parse_page(await rita.post(path, form | {"cost_center": ""}), 400).text
    assert "delivery sites" in parse_page(await rita.post(path, form | {"site": "9"}), 400).text
    for number, decision in enumerate(("rejected", "ordered"), 1):
        form = hidden_fields(await rita.page(path)) | PURCHASE | {"action": "accept_offer"}
        purchase = f"{PATH}/orders/{number}"
        assert (await rita.post(path, form)).headers["Location"] == purchase
        again = await rita.post(path, form | {"purchase_order_number": "K-8"})
        assert "already awaits approval" in parse_page(again, 400).text
        assert purchase in (await rita.page(path)).attribute_values("a", "href")
        assert "Oven" in (await ada.page(purchase)).text
        assert await list_sales(shop) == []
        assert (await ada.submit(purchase, decision=decision)).status == 303
    (sale,) = await list_sales(shop)
    assert (sale.status, sale.customer.name, sale.purchase_order_number) == ("accepted", "Harbor Canteen GmbH", "K-7")
    assert sale.number in (await rita.page(path)).text
    assert "367.00" in (await ada.page(f"{PATH}/spend")).text
    (confirmation,) = [text for text in map(get_text, await take_emails(shop)) if "Purchase order number: K-7" in text]
    assert "57.00" in confirmation.partition("Tax on net prices")[2]


async def test_personal_account_orders_without_a_link(shop: RunningNode) -> None:
    gil = BuyerBrowser(shop)
    await gil.sign_in(EMAIL)
    assert EMAIL in (await gil.page("/goal")).attribute_values("input", "value")
    path, form = await open_offer(gil)
    assert (await gil.post(path, form | CONTACT | {"email": "other@example.org"})).status == 303
    (sale,) = await list_sales(shop)
    assert sale.customer.email == EMAIL
    assert "367.00" in (await gil.page("/account")).text
    path, _form = await open_offer(gil)
    assert "Quay 2" in (await gil.page(path)).attribute_values("input", "value")


async def test_room_and_order_emails_are_in_the_language_of_the_guest(shop: RunningNode) -> None:
    french = {"Accept-Language": "fr-CA"}
    gil = BuyerBrowser(shop)
    await gil.sign_in(EMAIL)
    form = {"goal": "Potager", "budget": "1 500,50", "name": "Gil", "email": EMAIL}
    await gil.post("/goal", form | {"invite": shop.node.context.member_id.hex()}, **french)
    (room,) = (await shop.node.execute(ListRooms())).rooms
    await shop.node.execute(PerformRoomAction(room.room, "comment", {"text": "Volontiers"}))
    (update,) = await take_emails(shop)
    assert "espace projet" in update["Subject"]

    path, form = await open_offer(gil)
    await gil.post(path, form | CONTACT, **french)
    assert any(email["Subject"].startswith("Confirmation de commande") for email in await take_emails(shop))


async def test_guest_orders_in_the_name_of_a_business(shop: RunningNode) -> None:
    gil = BuyerBrowser(shop)
    path, form = await open_offer(gil)
    await gil.post(path, form | CONTACT | {"company": "Gil GmbH", "vat_id": "DE136695976"})
    (email,) = await take_emails(shop)
    page = await gil.page(find_path(email, "/room/"))
    assert "Gil GmbH" in page.text
    await gil.post(path, hidden_fields(page) | {"action": "accept_offer"})
    (sale,) = await list_sales(shop)
    assert sale.customer.billing_address is not None
    assert (sale.customer.billing_address.name, sale.customer.vat_id) == ("Gil GmbH", "DE136695976")


async def test_account_lists_its_rooms_and_is_emailed_without_confirming(shop: RunningNode) -> None:
    ada, rita = await set_up_company(shop)
    (address,) = (value for value in (await rita.page("/goal")).attribute_values("input", "value") if "@" in value)
    await take_emails(shop)
    form = {"title": "Bake", "name": "Rita", "email": address.title(), "invite": shop.node.context.member_id.hex()}
    path = (await rita.post("/goal", form)).headers["Location"]
    (room,) = (await shop.node.execute(ListRooms())).rooms
    await shop.node.execute(PerformRoomAction(room.room, "comment", {"text": "Gladly"}))
    assert [find_path(email, "/room/") for email in await take_emails(shop)] == [path]
    assert (await ada.post("/goal", form)).status == 303, "anyone can enter her address"
    for browser, page, expected in ((rita, "/account", [path]), (rita, PATH, [path]), (ada, PATH, [])):
        links = (await browser.page(page)).attribute_values("a", "href")
        assert [link for link in links if link.startswith("/room/")] == expected
