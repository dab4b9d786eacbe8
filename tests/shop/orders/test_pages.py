"""The guest's order page: status, buyer actions and data deletion."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Iterator
from http.cookies import SimpleCookie
from pathlib import Path
from unittest.mock import patch

import aiohttp
import pytest

from coopnode.node.catalog.queries import CatalogReader
from coopnode.node.inventory.rpc_schemas import SetStock
from coopnode.node.storage import Transaction
from coopnode.protocol.orders.models import OrderState
from coopnode.shop.buyers.guests import retention
from coopnode.shop.cart import checkout as cart_checkout
from coopnode.shop.cart import checkout_service
from coopnode.shop.invoices.rpc_schemas import IssueInvoice, SetInvoiceSettings
from coopnode.shop.orders.amendments.operations import amend_order
from coopnode.shop.orders.amendments.rpc_schemas import AmendOrder, OrderChanges
from coopnode.shop.orders.rpc_schemas import GetOrder
from coopnode.shop.site.rendering import get_orders_cookie_name
from tests.shop.cart.api_checkout import checkout_body, post_json
from tests.shop.orders.guest_orders import CORNER, MILL, list_orders, run_retention, seller_action
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import GuestBrowser, hidden_fields, input_elements, member_ids
from tests.support.html_pages import parse_page
from tests.support.order_environment import INVOICE_SETTINGS
from tests.support.rpc import rpc
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import LocalCoop, RunningNode, running_node, wait_until

HARDWARE = "Bolts and More"
DAY_MS = 86_400_000


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = create_default_coop(tmp_path)
    yield local_coop
    local_coop.close()


@pytest.fixture
async def shop(coop: LocalCoop, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RunningNode]:
    """The mill's node; the other two nodes are offline."""
    monkeypatch.setattr(checkout_service, "SELLER_WAIT_MS", 0)
    async with running_node(coop.shops[0]) as node:
        yield node


async def test_order_page_requires_the_access_token(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    order_path = await guest.buy((members[MILL], "w1", 2), (members[CORNER], "tin", 6))
    assert re.fullmatch(r"/order/[\w-]{28}", order_path)
    response = await GuestBrowser(shop).get(order_path)
    assert (response.headers["Cache-Control"], response.headers["X-Robots-Tag"]) == ("no-store", "noindex")
    text = parse_page(response).text
    assert "Bookmark this page" in text
    assert "6 × Peeled tomatoes" in text, "from a shop that has not responded yet"
    assert (await guest.get(order_path[:-1])).status == 404
    files = shop.node.context.data_dir.path.rglob("*")
    token = order_path.rpartition("/")[2].encode()
    assert not [path for path in files if path.is_file() and token in path.read_bytes()], (
        "only the token's hash is stored"
    )


async def test_browser_remembers_its_orders(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    cookie_name = get_orders_cookie_name(shop.node.context.member_id)
    paths = []
    for line in ((members[MILL], "w1", 2), (members[CORNER], "tin", 6)):
        await guest.add_to_cart(line)
        response = await guest.check_out()
        cookie = SimpleCookie(next(text for text in response.headers.getall("Set-Cookie") if cookie_name in text))
        assert (cookie[cookie_name]["path"], cookie[cookie_name]["httponly"]) == ("/cart", True)
        guest.cookies[cookie_name] = cookie[cookie_name].value
        paths.append(response.headers["Location"].partition("?")[0])
    guest.cookies[cookie_name] += f".<b>.{'A' * 28}"

    response = await guest.get("/account")
    page = parse_page(response)
    assert response.headers["Cache-Control"] == "no-store"
    assert [path for path in page.attribute_values("a", "href") if path in paths] == paths[::-1], "newest first"
    assert "Wheat flour, 1 kg €3.20" in page.text
    assert "Peeled tomatoes" in page.text
    assert "This browser has no orders" in (await GuestBrowser(shop).page("/account")).text
    assert "Max-Age=0" in (await guest.post("/account/orders/forget", {})).headers["Set-Cookie"]


async def test_offline_shop_is_shown_as_waiting(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    order_path = await guest.buy((members[CORNER], "tin", 6))

    store = shop.node.context.database
    await wait_until(
        lambda: any(message.attempts for message in store.read(lambda tx: tx.messages.list_unacknowledged()))
    )
    text = (await guest.page(order_path)).text
    assert "Corner Shop will confirm later" in text
    with patch.object(CatalogReader, "has_left", return_value=True):
        text = (await guest.page(order_path)).text
    assert "Corner Shop has left the co-op and may never get this" in text
    assert "will confirm later" not in text

    shop.node.cut_off_monitor.grace_period_ms = 0
    await shop.node.cut_off_monitor.save()
    text = (await guest.page(order_path)).text
    assert "Corner Shop will confirm later" in text
    assert "no connection to the other shops since" not in text
    assert "cut off" not in text
    assert "offline" not in text
    assert "Not yet delivered" not in text
    for member, sku in ((MILL, "w1"), (CORNER, "tin")):
        assert ("no connection" in (await guest.page(f"/?q=&seller={members[member]}")).text) == (member == CORNER)
        await guest.add_to_cart((members[member], sku, 6))
        assert ("no connection" in (await guest.page("/cart")).text) == (member == CORNER)


async def test_page_shows_shipments_messages_and_payments(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    order_path = await guest.buy((members[MILL], "w1", 2))
    thread_id = (await list_orders(shop))[0]["id"]
    comment = {"order": thread_id, "action": "comment", "text": "Is it\r\nfresh?"}
    assert (await guest.post(order_path, comment)).headers["Location"] == f"{order_path}#{thread_id}"
    await seller_action(shop, "comment", text="Ground today.")
    await seller_action(shop, "shipment", status="ready", location="At the back door")
    account = {"name": "The Mill", "iban": "DE02120300000000202051", "reference": "R1"}
    await shop.perform(rpc(SetInvoiceSettings), **INVOICE_SETTINGS, exemption_reason="Small business")
    await shop.perform(
        rpc(IssueInvoice),
        order=thread_id,
        data={"account": account},
        billing={"address": {"street": "Elm 3", "postcode": "1010", "city": "Wien", "country": "AT"}},
    )
    text = (await guest.page(order_path)).text
    for expected in (
        "Is it fresh?",
        "Ground today.",
        "ready for pickup",
        "At the back door",
        "Amount due: €3.20",
    ):
        assert expected in text
    assert "R1" not in text
    assert "I have paid" not in text
    await guest.post(order_path, {"order": thread_id, "action": "report_payment"})
    await guest.post(order_path, {"order": thread_id, "action": "receive", "shipment": "1"})
    text = (await guest.page(order_path)).text
    assert "You have received all items" in text
    assert "R1" in text
    lines = {"order": thread_id, "action": "request_return", "quantity0": "1", "text": "Too much"}
    assert "and a reason" in parse_page(await guest.post(order_path, lines | {"text": ""}), 400).text
    assert (await guest.post(order_path, lines)).status == 303
    await guest.post(order_path, {"order": thread_id, "action": "dispute", "text": "One bag is open"})
    assert "One bag is open" in (await guest.page(order_path)).text
    await guest.post(order_path, {"order": thread_id, "action": "close_dispute"})
    assert "You reported a problem:" not in (await guest.page(order_path)).text


async def test_order_record_can_be_downloaded_and_verified(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    order_path = await guest.buy((members[MILL], "w1", 2))
    assert "Only the seller, The Mill, holds a copy" in (await guest.page(order_path)).text
    thread_id = (await list_orders(shop))[0]["id"]
    assert (await guest.get(f"{order_path[:-1]}/{thread_id}/file")).status == 404
    response = await shop.client.get(f"{shop.url}{order_path}/{thread_id}/file")
    data = await response.read()
    assert response.headers["Content-Disposition"].endswith(f'"order-{thread_id[:8]}.coopnode"')
    for private in ("Gil", "Mill Lane"):
        assert private.encode() not in data
    assert "Order record file" in (await guest.page("/order/verify")).text

    async def check(file: bytes, status: int = 200) -> str:
        form = aiohttp.FormData()
        form.add_field("file", file, filename="order.coopnode")
        return parse_page(await shop.request("POST", "/order/verify", data=form), status).text

    text = await check(data)
    for expected in ("signed by The Mill", "Ordered by a guest via The Mill", "2 kg Wheat flour", "€3.20"):
        assert expected in text
    for invalid in (b"", b"{}", data.replace(b"EUR", b"USD")):
        assert "not a valid order record" in await check(invalid, 400)


async def test_order_on_statement_needs_no_payment(shop: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(OrderState, "is_centrally_billed", True)
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    text = (await guest.page(await guest.buy((members[MILL], "w1", 2)))).text
    assert ("No separate payment is needed" in text, "Amount due:" in text) == (True, False)


async def test_order_can_be_cancelled_once(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    order_path = await guest.buy((members[MILL], "w1", 2))
    thread_id = (await list_orders(shop))[0]["id"]
    assert (await guest.post(order_path, {"order": thread_id, "action": "cancel"})).status == 303
    assert "canceled" in (await guest.page(order_path)).text
    again = parse_page(await guest.post(order_path, {"order": thread_id, "action": "cancel"}), 400)
    assert "not possible in the order's status" in again.text


async def test_changed_quote_requires_buyer_acceptance(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    await shop.perform(rpc(SetStock), sku="w500", quantity_milli=3_000)
    await shop.wait_for_index()
    body = checkout_body(members[MILL], "w500", 20)  # as if from a site whose copy of the stock is out of date
    body["orders"][0]["max_total"] = {"minor": 1_800, "currency": "EUR"}
    order_path = f"/order/{(await post_json(shop, 'checkout', body))['access_token']}"
    page = await guest.page(order_path)
    assert "Only 3 left" in page.text
    assert "You originally agreed to €18.00" in page.text
    guest.cookies[get_orders_cookie_name(shop.node.context.member_id)] = order_path.removeprefix("/order/")
    listed = (await guest.page("/account")).text
    assert "awaiting your approval" in listed
    assert "€2.70" not in listed, "the total depends on a choice that is still open"
    assert "Available from other sellers: Corner Shop" in page.text
    quote_form = hidden_fields(page) | {"action": "place_order"}
    shipping_options = [str(field["value"]) for field in input_elements(page) if field.get("name") == "shipping_method"]
    assert shipping_options == ["0:270"]
    assert (await guest.post(order_path, quote_form | {"shipping_method": "0:100"})).status == 400, (
        "the total differs from the quote"
    )
    assert (
        await guest.post(order_path, quote_form | {"shipping_method": "0:270", "quote": "00" * 32})
    ).status == 400, "unknown quote"
    assert (await guest.post(order_path, quote_form | {"shipping_method": shipping_options[0]})).status == 303
    assert "accepted" in (await guest.page(order_path)).text
    await seller_action(shop, "confirm_payment")
    assert "3 × " in (await guest.page(order_path)).text.partition("To cancel only some")[2]


@pytest.mark.parametrize(
    "form", [{}, {"action": "quote"}, {"action": "comment", "text": " "}, {"action": "receive", "shipment": "x"}]
)
async def test_invalid_action_shows_an_error(shop: RunningNode, form: dict[str, str]) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    order_path = await guest.buy((members[MILL], "w1", 2))
    thread_id = (await list_orders(shop))[0]["id"]
    assert 'role="alert"' in (await guest.post(order_path, {"order": thread_id} | form)).text
    assert (await guest.post(order_path, {"order": "00" * 16, "action": "comment", "text": "x"})).status == 404


# Data deletion


async def count_personal_data(shop: RunningNode) -> int:
    """Return how many messages and price limits still hold personal data."""

    def count(tx: Transaction) -> int:
        messages = tx.connection.execute("SELECT count(*) FROM messages WHERE private IS NOT NULL").fetchone()[0]
        return int(messages + tx.connection.execute("SELECT count(*) FROM price_limits").fetchone()[0])

    return await shop.node.read(count)


async def test_guest_can_delete_their_data(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    order_path = await guest.buy((members[CORNER], "tin", 6))
    assert await count_personal_data(shop) == 1
    page = await guest.page(order_path)
    assert f"{order_path}/erase" in page.attribute_values("form", "action")
    response = await guest.post(f"{order_path}/erase", {})
    assert "Your data has been deleted" in (await guest.page(response.headers["Location"])).text
    assert (await guest.get(order_path)).status == 404
    assert await count_personal_data(shop) == 0
    await run_retention(shop)
    assert len(await shop.node.read(lambda tx: tx.messages.list_unacknowledged())) == 2, (
        "the cancellation is still sent"
    )


async def test_deletion_names_what_is_still_open(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    unaccepted = await guest.buy((members[CORNER], "tin", 6))
    assert "Settle this first" not in (await guest.page(unaccepted)).text
    path = await guest.buy((members[MILL], "w1", 2))
    assert "You still owe The Mill €3.20" in (await guest.page(path)).text
    await seller_action(shop, "confirm_payment", amount_minor=320)
    assert "Settle this first" not in (await guest.page(path)).text
    await seller_action(shop, "confirm_payment", amount_minor=50)
    await seller_action(shop, "shipment", status="delivered")
    (order,) = await list_orders(shop)
    await guest.post(path, {"order": order["id"], "action": "request_return", "quantity0": "1", "text": "Damp"})
    expected = "Your return or complaint at The Mill is still open. The Mill still owes you €0.50"
    assert expected in (await guest.page(path)).text


async def test_operator_erases_a_guest_by_email_address(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    admin = await log_in_admin(shop)
    await guest.add_to_cart(((await member_ids(shop))[CORNER], "tin", 6))
    order_path = (await guest.check_out(email="gil@example.org")).headers["Location"].partition("?")[0]
    response = await admin.post_form("/admin/guests/erase", email="rosa@example.org")
    assert "No guest of this site has the address" in parse_page(response, 400).text
    assert await count_personal_data(shop) == 1
    assert (await admin.post_form("/admin/guests/erase", email="Gil@example.org")).status == 303
    assert ((await guest.get(order_path)).status, await count_personal_data(shop)) == (404, 0)


async def test_deletion_request_is_forwarded_to_sellers(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    order_path = await guest.buy((members[MILL], "w1", 2))
    await guest.post(f"{order_path}/erase", {})
    (order,) = await list_orders(shop)
    detail = await shop.perform(rpc(GetOrder), order=order["id"])
    assert detail["history"][-1]["text"] == "Please delete my name and address as soon as the law allows."
    assert detail["customer"]["name"] == "Gil Guest", "the seller keeps its own record"
    await seller_action(shop, "cancel")
    admin = await log_in_admin(shop)
    assert "Delete customer data" in parse_page(await admin.get("/admin")).text
    assert "asks you to delete" in parse_page(await admin.get(f"/admin/orders/{order['id']}")).text
    await admin.post_form(f"/admin/orders/{order['id']}/erase")
    assert "Delete customer data" not in parse_page(await admin.get("/admin")).text


async def test_guest_data_expires_after_retention_period(coop: LocalCoop, shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    order_path = await guest.buy((members[CORNER], "tin", 6), (members[MILL], "w1", 1))
    waiting_path = await guest.buy((members[CORNER], "tin", 2))
    orders = (await shop.json(order_path.replace("/order/", "/api/v1/orders/")))["orders"]
    (thread_id,) = (order["id"] for order in orders if order["status"] == "requested")
    assert (await guest.post(order_path, {"order": thread_id, "action": "cancel"})).status == 303
    days = shop.node.context.config.guest_retention_days

    async def page_after_days(number: int, path: str = order_path) -> str:
        coop.clock.ahead_ms = number * DAY_MS
        await run_retention(shop)
        return (await guest.get(path)).text

    assert "Peeled tomatoes" in await page_after_days(days - 1)
    text = await page_after_days(days + 1)
    assert "Peeled tomatoes" not in text, "the order has ended"
    assert "Wheat flour" in text, "an accepted order is kept longer"
    assert "Peeled tomatoes" in await page_after_days(days + 1, waiting_path), "and so is one whose seller is away"
    for path in (order_path, waiting_path):
        assert "No orders were found for this link" in await page_after_days(retention.INACTIVE_DAYS + 1, path)


# Log privacy


async def test_access_token_is_not_logged(
    shop: RunningNode, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    guest = GuestBrowser(shop)
    members = await member_ids(shop)
    order_path = await guest.buy((members[MILL], "w1", 2))
    monkeypatch.setattr(cart_checkout, "build_checkout_views", lambda *_: 1 / 0)
    assert (await guest.get(order_path)).status == 500
    assert "GET /order/{access_token}" in caplog.text
    assert order_path not in caplog.text


async def test_staff_record_that_their_own_guest_has_agreed(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    order_path = await guest.buy(((await member_ids(shop))[MILL], "w1", 2))
    order = re.findall(r'name="order" value="(\w+)"', (await guest.get(order_path)).text)[0]
    change = AmendOrder(order, OrderChanges(quantities=[("w1", 3)]))
    proposal = (await shop.node.run_action(lambda tx: amend_order(tx, shop.node.context, change))).pending_amendment
    assert proposal is not None
    admin = await log_in_admin(shop)
    path = f"/admin/orders/{order}"
    assert "Agreed by phone" in (await admin.get(path)).text
    assert (await admin.post_form(path, action="accept_amendment", side="seller", amendment=proposal.id)).status == 303
    text = (await guest.page(order_path)).text
    assert "recorded that you agreed" in text
    assert "Decline change" not in text


async def test_each_partial_invoice_is_reported_as_paid_on_its_own(shop: RunningNode) -> None:
    guest = GuestBrowser(shop)
    order_path = await guest.buy(((await member_ids(shop))[MILL], "w1", 5))
    thread_id = (await list_orders(shop))[0]["id"]
    await shop.perform(rpc(SetInvoiceSettings), **INVOICE_SETTINGS, exemption_reason="Small business")
    for quantity, reported in ((2, "€3.20"), (3, "€8.00")):
        await seller_action(shop, "shipment", status="delivered", lines=[[0, quantity]])
        await shop.perform(
            rpc(IssueInvoice),
            order=thread_id,
            data={"account": {"name": "The Mill", "iban": "DE02120300000000202051"}, "lines": [[0, quantity]]},
            billing={"address": {"street": "Elm 3", "postcode": "1010", "city": "Wien", "country": "AT"}},
        )
        assert "I have paid" in (await guest.page(order_path)).text
        for _click in range(2):
            await guest.post(order_path, {"order": thread_id, "action": "report_payment"})
        text = (await guest.page(order_path)).text
        assert f"You reported a payment of {reported}" in text
        assert "I have paid" not in text
        assert f"delivered {quantity} kg Wheat flour" in text
