"""Someone who is removed from a company keeps no link and gets no email."""

from __future__ import annotations

import re
from dataclasses import replace
from pathlib import Path

import pytest
from msgspec import structs

from coopnode.modules.companies import removal
from coopnode.modules.goal_rooms.rpc_schemas import ListRooms, PerformRoomAction
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from tests.modules.companies import company_environment
from tests.modules.companies.company_shop import ADA, DETAILS, PATH, RITA, coop, open_checkout, set_up_company, shop
from tests.modules.goal_rooms.selling import PURCHASE, open_offer
from tests.support.buyer_browser import find_path, take_emails
from tests.support.notifications import list_queued_emails, take_due_emails
from tests.support.web_harness import RunningNode

__all__ = ["coop", "shop"]


async def test_order_links_and_emails_end(shop: RunningNode) -> None:
    ada, rita = await set_up_company(shop)
    assert (await ada.submit(f"{PATH}/settings", **DETAILS, email=RITA)).status == 303
    form = await open_checkout(rita)
    await rita.post("/cart/checkout", form)
    await ada.submit(f"{PATH}/orders/1", decision="ordered")
    await ada.post("/cart/checkout", await open_checkout(ada))
    await take_emails(shop)
    await ada.submit(f"{PATH}/users/remove", user=RITA)

    path = f"/order/{form['access_token']}"
    sales = (await shop.node.execute(ListOrders())).orders
    for page in (path, f"{path}/pay", f"/api/v1/orders/{form['access_token']}", f"{PATH}/orders/1/invoices.zip"):
        assert (await rita.get(page)).status in (403, 404)
    assert (await rita.post(f"{path}/erase", {})).status == 404
    for sale in sales:
        for page in ("file", "confirmation", "withdraw"):
            assert (await rita.get(f"{path}/{sale.id}/{page}")).status == 404
        assert (await rita.post(path, {"action": "cancel", "order": sale.id})).status == 404
        await shop.node.execute(SubmitOrderAction(sale.id, "payment_reminder", side="seller"))
    assert {email["To"] for email in await take_emails(shop)} == {ADA}


@pytest.mark.parametrize("action", ["cancel", "shipment", "comment"])
def test_administrators_hear_of_their_open_orders(tmp_path: Path, action: str) -> None:
    env = company_environment.create_company_environment(tmp_path)
    home = env.shop.net[env.home].context
    home.config = replace(home.config, smtp_server="localhost:25")
    env.buy_flour(RITA, 1)
    order = env.list_sales()[0]["id"]
    env.shop.send_event("anna", order, "comment", text="Ships on Friday.")
    env.call(removal.remove_user, env.company.account_id, RITA)
    env.shop.send_event("anna", order, action, **({"text": "Sold out."} if action == "comment" else {}))
    emails = env.call(lambda tx, _: list_queued_emails(tx))
    assert [email.address for email in emails if "has left" in email.text] == [company_environment.ADMIN]
    env.shop.net.close()


def test_seller_who_emails_in_place_of_the_site_stops(tmp_path: Path) -> None:
    env = company_environment.create_company_environment(tmp_path)
    anna = env.shop.net["anna"].context
    anna.config = replace(anna.config, smtp_server="localhost:25")
    env.buy_flour(RITA, 1)

    def take_recipients() -> list[str]:
        emails = anna.write(take_due_emails, anna, "https://anna.example")
        return [email.recipient.address for email in emails if email.recipient]

    assert RITA in take_recipients()
    env.call(removal.remove_user, env.company.account_id, RITA)
    env.shop.send_event("anna", env.list_sales()[0]["id"], "comment", text="Ships on Friday.")
    assert take_recipients() == []
    env.shop.net.close()


@pytest.mark.parametrize("decision", ["", "ordered"])
@pytest.mark.parametrize("has_address", [False, True])
async def test_room_in_which_they_ordered_passes_to_an_administrator(
    shop: RunningNode, decision: str, has_address: bool
) -> None:
    ada, rita = await set_up_company(shop)
    path, form = await open_offer(rita)
    (room,) = (await shop.node.execute(ListRooms())).rooms
    private_path, _form = await open_offer(rita)
    if has_address:
        await rita.post(path, {"action": "set_email", "email": RITA})
    assert (await rita.post(path, form | PURCHASE)).status == 303
    if decision:
        await ada.submit(f"{PATH}/orders/1", decision=decision)
    await take_emails(shop)
    await ada.submit(f"{PATH}/users/remove", user=RITA)

    assert [(await rita.get(page)).status for page in (path, private_path)] == [404, 200]
    await shop.node.execute(PerformRoomAction(room.room, "comment", {"text": "Delivery on Friday"}))
    emails = await take_emails(shop)
    assert {email["To"] for email in emails} == {ADA}
    new_path = find_path(emails[0], "/room/")
    assert new_path in (await ada.page(PATH)).attribute_values("a", "href")
    assert "/room/" not in str((await rita.page("/account")).attribute_values("a", "href"))


@pytest.mark.parametrize("decision", ["", "ordered"])
async def test_room_keeps_its_order_after_a_key_recovery(shop: RunningNode, decision: str) -> None:
    ada, rita = await set_up_company(shop)
    path, form = await open_offer(rita)
    await rita.post(path, form | PURCHASE)
    if decision:
        await ada.submit(f"{PATH}/orders/1", decision=decision)

    async def list_order_links() -> list[str]:
        links = (await rita.page(path)).attribute_values("a", "href")
        return [link for link in links if link.startswith(("/order/", f"{PATH}/orders/"))]

    links = await list_order_links()
    context = shop.node.context
    context.keys = structs.replace(context.keys, vault_seeds=(b"r" * 32, *context.keys.vault_seeds))
    assert await list_order_links() == links != []
    await ada.submit(f"{PATH}/users/remove", user=RITA)
    assert (await rita.get(path)).status == 404


async def test_seat_in_a_colleagues_room_ends(shop: RunningNode) -> None:
    ada, rita = await set_up_company(shop)
    path, form = await open_offer(ada)
    await ada.post(path, form | PURCHASE)
    room_path = path.partition("?")[0]
    await ada.post(room_path, {"action": "invite", "guest": "Rita", "role": "colleague"})
    page = await ada.get(f"{room_path}?tab=people&link=2")
    (own_path,) = set(re.findall("/room/[A-Za-z0-9_-]{28}", page.text)) - {room_path}
    assert (await rita.post(own_path, {"action": "set_email", "email": RITA})).status == 303
    await ada.submit(f"{PATH}/users/remove", user=RITA)
    assert [(await rita.get(page)).status for page in (own_path, path)] == [404, 200]
