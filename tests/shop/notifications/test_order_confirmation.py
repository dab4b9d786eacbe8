"""The order confirmation email, and the timeline on the order page."""

from __future__ import annotations

import json
from dataclasses import replace

import pytest

from coopnode.node.storage import Transaction
from coopnode.protocol.durations import DAY_MS
from coopnode.shop.buyers.guests.rpc_schemas import EraseGuestData, SetGuestLimits
from coopnode.shop.legal.rpc_schemas import SetLegalText
from tests.shop.buyers.account_shop import GIL, buy_flour, coop, shop
from tests.shop.notifications.parcel_order import order_by_parcel, set_up_seller
from tests.shop.orders.guest_orders import CORNER, MILL, run_retention, seller_action
from tests.support.buyer_browser import BuyerBrowser, find_path, take_emails
from tests.support.email_text import get_text
from tests.support.guest_browser import member_ids
from tests.support.web_harness import LocalCoop, RunningNode

__all__ = ["coop", "shop"]


async def test_confirmation_has_contents_payment_and_the_terms_in_force(shop: RunningNode) -> None:
    await set_up_seller(shop)
    gil = BuyerBrowser(shop)
    await gil.sign_in(GIL)
    path = await order_by_parcel(gil)
    await shop.node.execute(SetLegalText("terms", "en", "Terms of February."))
    (email,) = await take_emails(shop)
    assert (email["To"], email["Subject"]) == (GIL, "Order confirmation from The Mill")
    for expected in (
        "You are buying from The Mill",
        "2 kg Wheat flour, 1 kg: €3.20",
        "Parcel, 3 days: €4.90",
        "Total: €8.10",
        "IBAN: DE89 3704 0044 0532 0130 00",
        "Payment reference: RF",
        "Gil Guest\nMill Lane 9\n6000 Valley\nSwitzerland",
        shop.url + path,
    ):
        assert expected in get_text(email)
    assert {part.get_filename(): part.get_content() for part in email.iter_attachments()} == {
        "The Mill - Terms and conditions.txt": "Terms and conditions\n\nTerms of January.\n",
        "The Mill - Withdrawal policy.txt": "Withdrawal policy\n\nYou may withdraw within 14 days.\n",
    }

    await seller_action(shop, "shipment", status="shipped")
    page = await gil.page(path)
    steps = [(row.get("class"), row.get("aria-current")) for tag, row in page.tags if tag == "li"][:4]
    assert steps == [("done", None), ("done", None), (None, "step"), ("muted", None)]
    assert "Shipping address Gil Guest Mill Lane 9 6000 Valley Switzerland" in page.text
    assert "Mill Lane 9" in (await gil.page("/account/addresses")).text, "the first address is saved"


async def test_buyer_who_has_reported_their_payment_is_not_asked_again(shop: RunningNode) -> None:
    await set_up_seller(shop)
    gil = BuyerBrowser(shop)
    await gil.sign_in(GIL)
    path = await order_by_parcel(gil)
    fields = {row.get("name"): row.get("value") for tag, row in (await gil.page(path)).tags if tag == "input"}
    assert str(fields["shipping_method"]).endswith(":Parcel"), "for buying again"
    await gil.post(path, {"order": str(fields["order"]), "action": "report_payment"})
    await take_emails(shop)
    await seller_action(shop, "cancel", lines=[[0, 1]])
    (email,) = await take_emails(shop)
    assert "You reported a payment of €8.10." in get_text(email)
    assert "Please pay" not in get_text(email)


async def test_unconfirmed_address_gets_email_without_the_guests_text(coop: LocalCoop, shop: RunningNode) -> None:
    guest = BuyerBrowser(shop)
    members = await member_ids(shop)
    await guest.add_to_cart((members[MILL], "w1", 2), (members[CORNER], "tin", 6))
    response = await guest.check_out(email=GIL, name="Visit evil.example", shipping_street="evil.example 1")
    path = response.headers["Location"].partition("?")[0]
    assert await take_emails(shop) == [], "it waits for the seller who has not answered"
    coop.clock.ahead_ms += 30_000
    (email,) = await take_emails(shop)
    text = get_text(email)
    assert "Total: €3.20" in text
    assert "The seller has not confirmed this order yet.\n6 × Peeled tomatoes" in text
    assert "evil.example" not in text
    assert path not in text
    assert "Your 2 orders" in (await guest.page(find_path(email, "/order/"))).text
    await seller_action(shop, "cancel", reason="The mill is flooded.")
    (email,) = await take_emails(shop)
    assert email["Subject"].endswith("was canceled.")
    assert "> The mill is flooded." in get_text(email)
    assert "evil.example" not in email.as_string()
    assert "List-Unsubscribe-Post" not in email, "one click would block the address for all orders"
    await guest.post(find_path(email, "/email/unsubscribe/") + "?only=order", {})
    await seller_action(shop, "comment", text="Hello")
    assert await take_emails(shop) == []
    await buy_flour(guest, GIL)
    assert len(await take_emails(shop)) == 1, "only that order's emails have stopped"


async def test_unknown_sku_is_not_repeated_to_an_unconfirmed_address(coop: LocalCoop, shop: RunningNode) -> None:
    order = {"member": (await member_ids(shop))[CORNER], "items": [{"sku": "visit evil.example", "quantity": 1}]}
    body = {"orders": [order], "customer": {"name": "Gil", "email": GIL}}
    assert (await shop.request("POST", "/api/v1/checkout", json=body)).status < 300
    coop.clock.ahead_ms += 30_000
    (email,) = await take_emails(shop)
    assert "evil.example" not in get_text(email)


@pytest.mark.parametrize(
    ("accepted", "subject"), [("", "Bestellbestätigung"), ("*", "Bestellbestätigung"), ("en-GB", "Order confirmation")]
)
async def test_api_order_is_confirmed_in_the_shops_language_unless_it_names_one(
    shop: RunningNode, accepted: str, subject: str
) -> None:
    shop.node.context.config = replace(shop.node.context.config, language="de")
    order = {
        "member": (await member_ids(shop))[MILL],
        "items": [{"sku": "w1", "quantity": 1}],
        "max_total": {"minor": 1_000, "currency": "EUR"},
    }
    body = {"orders": [order], "customer": {"name": "Gil", "email": GIL}}
    await shop.request("POST", "/api/v1/checkout", json=body, headers={"Accept-Language": accepted})
    (email,) = await take_emails(shop)
    assert email["Subject"].startswith(subject)


async def test_order_accepted_after_the_first_email_is_confirmed(coop: LocalCoop, shop: RunningNode) -> None:
    await shop.node.execute(SetGuestLimits(stock_percent=0))
    guest = BuyerBrowser(shop)
    await buy_flour(guest, GIL)
    coop.clock.ahead_ms += 60_000
    (first,) = await take_emails(shop)
    assert first["Subject"] == "Your order at The Mill"
    await seller_action(shop, "accept")
    assert [email["Subject"] for email in await take_emails(shop)] == ["Order confirmation from The Mill"]


@pytest.mark.parametrize("ending", ["erasure", "retention"])
async def test_guest_is_told_of_an_order_declined_before_it_was_placed(
    coop: LocalCoop, shop: RunningNode, ending: str
) -> None:
    order = {"member": (await member_ids(shop))[MILL], "items": [{"sku": "visit evil.example", "quantity": 1}]}
    body = {"orders": [order], "customer": {"name": "Gil Guest", "email": GIL}}
    assert (await shop.request("POST", "/api/v1/checkout", json=body)).status < 300
    coop.clock.ahead_ms += 30_000
    (email,) = await take_emails(shop)
    assert email["To"] == GIL
    assert "declined" in get_text(email)
    assert "evil.example" not in email.as_string()

    def list_kept_details(tx: Transaction) -> list[object]:
        return [json.loads(row[0]) for row in tx.connection.execute("SELECT private FROM price_limits")]

    assert await shop.node.read(list_kept_details) == [{"email": GIL}]
    if ending == "erasure":
        await shop.node.execute(EraseGuestData(GIL))
    else:
        coop.clock.ahead_ms += 31 * DAY_MS
        await run_retention(shop)
    assert await shop.node.read(list_kept_details) == []


async def test_guest_who_cancels_at_an_offline_seller_gets_a_receipt(coop: LocalCoop, shop: RunningNode) -> None:
    guest = BuyerBrowser(shop)
    await guest.add_to_cart(((await member_ids(shop))[CORNER], "tin", 6))
    path = (await guest.check_out(email=GIL)).headers["Location"].partition("?")[0]
    coop.clock.ahead_ms += 30_000
    await take_emails(shop)
    fields = {row.get("name"): row.get("value") for tag, row in (await guest.page(path)).tags if tag == "input"}
    await guest.post(path, {"order": str(fields["order"]), "action": "cancel"})
    (email,) = await take_emails(shop)
    assert "cancel" in email["Subject"]


async def test_buyer_sees_a_shortage_and_how_the_money_comes_back(shop: RunningNode) -> None:
    await set_up_seller(shop)
    guest = BuyerBrowser(shop)
    path = await order_by_parcel(guest)
    await seller_action(shop, "confirm_payment")
    await take_emails(shop)
    assert "Less than you ordered" not in (await guest.page(path)).text
    await seller_action(shop, "cancel", lines=[[0, 1]], reason="Poor harvest.")
    (email,) = await take_emails(shop)
    assert "You will get €1.60 back. The money comes by bank transfer" in get_text(email)
    text = (await guest.page(find_path(email, "/order/"))).text
    assert "1 kg instead of 2 kg Poor harvest." in text.partition("Order placed")[0]
    await seller_action(shop, "refund", method="cash")
    (email,) = await take_emails(shop)
    assert "The money is paid back in person." in get_text(email)
