"""Only those who may accept a seller's change are asked to."""

from __future__ import annotations

import pytest

from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder, OrderChanges
from coopnode.shop.orders.notifications import FIRST_EMAIL_WAIT_MS
from coopnode.shop.orders.rpc_schemas import ListOrders
from tests.modules.companies.company_shop import ADA, PATH, RITA, coop, open_checkout, set_up_company, shop
from tests.shop.orders.guest_orders import CORNER, MILL
from tests.support.buyer_browser import take_emails
from tests.support.email_text import get_text
from tests.support.guest_browser import hidden_fields, member_ids
from tests.support.sample_coop import product_records
from tests.support.web_harness import LocalCoop, RunningNode

__all__ = ["coop", "shop"]

WAITING = "A colleague who is an approver must accept this change."
ORDER_BUTTON = "<button>Order with obligation to pay</button>"
REQUESTS = ("your approval", "you to approve", "you answer", "your answer", "Review change", "review it", "Review and")


def asks_to_decide(text: str) -> bool:
    return any(phrase in text for phrase in REQUESTS)


@pytest.mark.parametrize(
    ("roles", "order_limit", "can_accept"),
    [("1", "0", False), ("2", "0", False), ("1", "5", False), ("1", "100", True)],
    ids=["requester", "own request", "raised over the limit", "within the limit"],
)
async def test_amendment(shop: RunningNode, roles: str, order_limit: str, can_accept: bool) -> None:
    ada, rita = await set_up_company(shop)
    form = await open_checkout(rita)
    await rita.post("/cart/checkout", form)
    await ada.submit(f"{PATH}/orders/1", decision="ordered")
    assert (await ada.submit(f"{PATH}/users", email=RITA, roles=roles, order_limit=order_limit)).status == 303
    await take_emails(shop)
    (sale,) = (await shop.node.execute(ListOrders())).orders
    await shop.node.execute(AmendOrder(sale.id, OrderChanges(quantities=[("w1", 9)])))

    emails = {email["To"]: email for email in await take_emails(shop)}
    assert emails[ADA]["Subject"] == "Approval needed: PO-00001"
    path = f"/order/{form['access_token']}"
    page = await rita.page(path)
    for text in (emails[RITA]["Subject"] + get_text(emails[RITA]), page.text):
        assert (asks_to_decide(text), WAITING in text) == (can_accept, not can_accept)
        assert "New total" in text
    assert ("Accept and pay" in page.text, "Decline change" in page.text) == (can_accept, True)

    assert "Accept and pay" in (await ada.page(path)).text
    answer = {"action": "accept_amendment", "order": sale.id, "amendment": hidden_fields(page)["amendment"]}
    assert (await rita.post(path, answer)).status == (303 if can_accept else 400)


async def test_price_rises_before_the_approval(coop: LocalCoop, shop: RunningNode) -> None:
    ada, rita = await set_up_company(shop)
    form = await open_checkout(rita)
    await rita.post("/cart/checkout", form)
    await shop.publish(*product_records("w1", "Wheat flour, 1 kg", 900, None))
    await ada.submit(f"{PATH}/orders/1", decision="ordered")
    coop.clock.ahead_ms += FIRST_EMAIL_WAIT_MS

    emails = [email["Subject"] + get_text(email) for email in await take_emails(shop) if email["To"] == RITA]
    assert any(WAITING in text for text in emails)
    assert not any(map(asks_to_decide, emails))
    path = f"/order/{form['access_token']}"
    for page in (path, f"{path}/pay"):
        text = (await rita.page(page)).text
        assert (asks_to_decide(text), WAITING in text) == (False, True)
    assert "€18.00" in (await rita.page(path)).text
    assert ORDER_BUTTON not in (await rita.get(path)).text
    assert ORDER_BUTTON in (await ada.get(path)).text


async def test_email_names_the_seller_whose_price_rose(coop: LocalCoop, shop: RunningNode) -> None:
    ada, rita = await set_up_company(shop)
    await rita.add_to_cart(((await member_ids(shop))[CORNER], "tin", 6))
    await rita.post("/cart/checkout", await open_checkout(rita))
    await shop.publish(*product_records("w1", "Wheat flour, 1 kg", 900, None))
    await ada.submit(f"{PATH}/orders/1", decision="ordered")
    coop.clock.ahead_ms += FIRST_EMAIL_WAIT_MS

    subjects = [email["Subject"] for email in await take_emails(shop) if "proposes" in email["Subject"]]
    assert subjects == [f"{MILL} proposes a change to your order."]
