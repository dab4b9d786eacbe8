"""Order management in the admin pages, using plain form submissions."""

from __future__ import annotations

import csv
import io
import re
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest
from msgspec.structs import replace

from coopnode.common.permissions import Role
from coopnode.node.inventory.rpc_schemas import AddListing, SetStock
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.shop.orders import buyer_automation
from coopnode.shop.orders.batches.rpc_schemas import ReportShortage, UpdateOrders
from coopnode.shop.orders.buyer_automation import PriceLimit
from coopnode.shop.orders.rpc_schemas import CreateOrder, CustomerDetails, EraseCustomerData, GetOrder
from coopnode.shop.orders.schemas import OrderItemInput
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping.rpc_schemas import SetPickupPlace
from tests.shop.orders.amending import amend, pick_up, stock_shop
from tests.support import order_environment
from tests.support.admin_session import AdminSession, log_in_admin, log_in_as
from tests.support.html_pages import parse_page
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.web_harness import RunningNode

pytestmark = pytest.mark.also_hosted

ORDERS = "/admin/orders"


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    scenario = order_environment.create_environment(tmp_path, auto_accept=False)
    yield scenario
    scenario.net.close()


@pytest.fixture
async def orders(market: OrderEnvironment) -> list[str]:
    """One order that awaits Anna's acceptance, and one that she has accepted."""
    accepted = market.buy(("flour", 4))
    market.send_event("anna", accepted, "accept")
    market.net.clock.tick()  # orders from the same millisecond are sorted by their random IDs
    return [market.buy(), accepted]


@pytest.fixture
async def node(market: OrderEnvironment, orders: list[str]) -> AsyncIterator[RunningNode]:
    async with serve_member(market.net) as server:
        yield server


@pytest.fixture
async def anna(node: RunningNode) -> AdminSession:
    return await log_in_admin(node)


async def submit_action(anna: AdminSession, order: str, action: str, **fields: str) -> None:
    response = await anna.post_form(f"{ORDERS}/{order}", action=action, side="seller", **fields)
    assert (response.status, response.headers["Location"]) == (303, f"{ORDERS}/{order}?side=seller&done=order_updated")


async def order_status(anna: AdminSession, order: str) -> str:
    detail = await anna.node.perform(rpc(GetOrder), order=order)
    return str(detail["status"])


async def test_orders_needing_attention_are_highlighted(anna: AdminSession, orders: list[str]) -> None:
    page = parse_page(await anna.get(ORDERS))
    assert "Accept order →" in page.text
    assert "Fulfill order →" in page.text
    assert "Orders 2 orders need attention" in page.text
    assert "2 orders need attention" in parse_page(await anna.get("/admin")).text
    assert "need attention" not in parse_page(await anna.node.get("/")).text, "hidden from guests"
    results = parse_page(await anna.get(f"{ORDERS}?q=muster&status=needs_action"))
    assert [href for href in results.attribute_values("a", "href") if orders[0] in href]
    assert "No matching orders" in parse_page(await anna.get(f"{ORDERS}?q=nobody")).text
    assert "No purchases yet" in parse_page(await anna.get(f"{ORDERS}?side=buyer")).text


async def test_order_is_found_by_its_address_until_that_is_erased(anna: AdminSession, orders: list[str]) -> None:
    assert orders[1] in (await anna.get(f"{ORDERS}?q=mill+lane")).text
    await anna.node.perform(rpc(EraseCustomerData), order=orders[1], force=True)
    page = (await anna.get(f"{ORDERS}?q=mill+lane")).text
    assert [order in page for order in orders] == [True, False]


async def test_seller_processes_an_order_to_completion(anna: AdminSession, orders: list[str]) -> None:
    order, _ = orders
    page = parse_page(await anna.get(f"{ORDERS}/{order}"))
    assert "Review order" in page.text
    assert "Clara Muster Mill Lane 3" in page.text
    await submit_action(anna, order, "accept", quantity0="2", quantity1="2")
    page = parse_page(await anna.get(f"{ORDERS}/{order}?done=order_updated"))
    assert "The order has been updated." in page.text
    assert "Accepted as order 2027-00002: 2 × Flour 1 kg, 2 × Salt" in page.text
    await submit_action(anna, order, "shipment", quantity0="2", quantity1="0", status="shipped", carrier="Post")
    slip = next(
        href
        for href in parse_page(await anna.get(f"{ORDERS}/{order}")).attribute_values("a", "href")
        if "/packing-slip/" in href
    )
    assert "Packing slip" in parse_page(await anna.get(slip)).text
    await submit_action(anna, order, "shipment", shipment="1", status="delivered", carrier="Post")
    await submit_action(anna, order, "cancel", quantity1="2", reason="It is sold out.")
    await submit_action(anna, order, "confirm_payment", amount="5,00", currency="EUR")
    await submit_action(anna, order, "comment", text="Thank you!\r\nAnna")
    await submit_action(anna, order, "complete")
    page = parse_page(await anna.get(f"{ORDERS}/{order}"))
    for text in (
        "Shipment 1 was delivered",
        "Canceled: 2 × Salt",
        "It is sold out.",
        "Thank you!",
        "Payment of €5.00 received",
    ):
        assert text in page.text
    assert await order_status(anna, order) == "completed"
    response = await anna.post_form(f"{ORDERS}/{order}/erase")
    assert response.headers["Location"].endswith("done=erased")
    assert "Muster" not in parse_page(await anna.get(f"{ORDERS}/{order}")).text


async def test_invalid_form_shows_error_and_keeps_input(anna: AdminSession, orders: list[str]) -> None:
    async def error_page(action: str, **fields: str) -> str:
        response = await anna.post_form(f"{ORDERS}/{orders[0]}", action=action, side="seller", **fields)
        return parse_page(response, 400).text

    assert "This order has changed" in await error_page("complete", text="Still here")
    assert "Still here" in await error_page("complete", text="Still here")
    assert "exceeds the quantity or amount remaining" in await error_page("accept", quantity0="9")
    assert "Select at least one item" in await error_page("accept", quantity0="0")
    assert "as a number" in await error_page("accept", quantity0="some")
    assert "Unknown order action" in await error_page("dance")
    assert await order_status(anna, orders[0]) == "ordered"
    foreign = await anna.node.request("POST", f"{ORDERS}/{orders[0]}", data={"action": "accept"})
    assert foreign.status == 401
    assert (await anna.node.get(ORDERS)).status == 303


async def test_duplicate_submission_is_applied_once(anna: AdminSession, orders: list[str]) -> None:
    """Recording the same payment twice would double the amount paid."""
    detail = await anna.node.perform(rpc(GetOrder), order=orders[1])
    paid = {"action": "confirm_payment", "amount": "10,00", "currency": "EUR", "version": str(detail["version"])}
    assert (await anna.post_form(f"{ORDERS}/{orders[1]}", **paid)).status == 303
    assert (
        "has changed since you viewed it" in parse_page(await anna.post_form(f"{ORDERS}/{orders[1]}", **paid), 400).text
    )
    del paid["version"]  # the version field is what rejects the duplicate
    assert (await anna.post_form(f"{ORDERS}/{orders[1]}", **paid)).status == 303
    detail = await anna.node.perform(rpc(GetOrder), order=orders[1])
    assert detail["paid"]["minor"] == 2_000


async def test_order_is_marked_new_until_viewed(anna: AdminSession, orders: list[str]) -> None:
    assert parse_page(await anna.get(ORDERS)).attribute_values("span", "class").count("badge new") == 2
    await anna.get(f"{ORDERS}/{orders[0]}?side=seller")
    assert parse_page(await anna.get(ORDERS)).attribute_values("span", "class").count("badge new") == 1


async def test_pick_list_aggregates_open_orders(anna: AdminSession, orders: list[str]) -> None:
    await submit_action(anna, orders[0], "accept", quantity0="3", quantity1="2")
    page = parse_page(await anna.get(f"{ORDERS}/pick-list"))
    assert "7 Flour 1 kg flour 4 × 2027-00001 Clara Muster · 3 × 2027-00002 Clara Muster" in page.text
    for order in orders:
        await submit_action(anna, order, "shipment")
    assert "No items to pick" in parse_page(await anna.get(f"{ORDERS}/pick-list")).text


async def test_packing_pages_say_what_a_quantity_counts(anna: AdminSession, market: OrderEnvironment) -> None:
    goods = {"chicken": ("KGM", 1_000), "eggs": ("DZN", 1_000), "cheddar": ("GRM", 100_000)}
    for sku, (unit, pack_milli) in goods.items():
        listing = {"title": sku, "price_minor": 500, "currency": "EUR", "unit": unit, "pack_milli": pack_milli}
        await anna.node.perform(rpc(AddListing), sku=sku, listing=listing)
    order = await anna.node.perform(rpc(CreateOrder), items=[{"sku": sku, "quantity": 2} for sku in goods])
    expected = {
        f"{ORDERS}/pick-list": ["2 kg chicken", "2 dozen eggs", "2 × 100 g cheddar"],
        f"{ORDERS}/delivery-list": ["2 kg chicken", "2 dozen eggs", "2 × 100 g cheddar"],
        f"{ORDERS}/packing-slips": ["2 dozen"],
        f"{ORDERS}/shortage?sku=chicken": ["of the 2 kg ordered"],
        f"{ORDERS}/{order['id']}?side=seller": ["of 2 kg"],
        f"/listing/{market.net['anna'].member_id.hex()}/eggs": ["dozen"],
    }
    for path, phrases in expected.items():
        text = parse_page(await anna.get(path)).text
        assert all(phrase in text for phrase in phrases), text


async def test_step_returns_to_a_filter_with_special_characters(anna: AdminSession, orders: list[str]) -> None:
    done = await anna.post_form(f"{ORDERS}/bulk/accept", order=orders[0], list="method=V%C3%A9lo+%26+van")
    assert "?method=V%C3%A9lo+%26+van&" in done.headers["Location"]


async def test_pick_list_marks_orders_that_await_payment(anna: AdminSession, market: OrderEnvironment) -> None:
    await anna.node.perform(rpc(AddPaymentMethod), method={"kind": "transfer", "iban": "DE89370400440532013000"})
    await submit_action(anna, market.buy(("salt", 1)), "accept", quantity0="1")
    text = parse_page(await anna.get(f"{ORDERS}/pick-list")).text
    assert text.lower().count("awaiting payment") == 1
    assert "1 × 2027-00002 clara muster awaiting payment" in text.lower()


async def test_orders_export_as_csv(anna: AdminSession, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coopnode.shop.orders.admin.orders.EXPORT_BATCH_SIZE", 1)
    response = await anna.get(f"{ORDERS}/export?status=open")
    assert response.headers["Content-Disposition"] == 'attachment; filename="orders.csv"'
    rows = list(csv.DictReader(io.StringIO(response.text.removeprefix("\ufeff"), newline="")))
    assert [(row["order"], row["sku"], row["amount"]) for row in rows] == [
        *(("2027-00001", "flour", "10.00"), ("2027-00001", "shipping", "0.00")),
        *(("", "flour", "7.50"), ("", "salt", "2.00"), ("", "shipping", "0.00")),
    ]


async def test_saved_reply_prefills_the_message(anna: AdminSession, orders: list[str]) -> None:
    saved = await anna.post_form(f"{ORDERS}/replies", name="ready", text="Hello {name}, {number} comes to {total}.")
    assert saved.headers["Location"].endswith("done=reply_saved")
    assert "Hello {name}" in parse_page(await anna.get(f"{ORDERS}/replies")).text
    page = await anna.get(f"{ORDERS}/{orders[1]}?reply=ready")
    assert "Hello Clara Muster, 2027-00001 comes to 10.00 EUR.</textarea>" in page.text
    assert (
        "Enter a name of at most"
        in parse_page(await anna.post_form(f"{ORDERS}/replies", name="", text="Hello"), 400).text
    )
    assert (await anna.post_form(f"{ORDERS}/replies/remove", name="ready")).status == 303
    assert "Hello" not in parse_page(await anna.get(f"{ORDERS}/replies")).text


async def test_seller_sees_who_picks_up_the_order(market: OrderEnvironment) -> None:
    hub = market.net["bert"].member_id
    anna = market.net["anna"].member_id

    def request_quote(tx: Transaction, context: NodeContext) -> str:
        mailbox = MessageBox(tx, context)
        price_limit = PriceLimit(10_000, "EUR", "pick-up", collector_id=hub)
        thread_id = buyer_automation.request_quote(
            mailbox, anna, [("salt", 1)], {}, {}, b"b" * 16, price_limit=price_limit
        )
        return thread_id.hex()

    order = market.post.execute("bert", request_quote)
    market.send_event("anna", order, "accept")
    async with serve_member(market.net) as node:
        page = parse_page(await (await log_in_admin(node)).get(f"{ORDERS}/{order}"))
    assert "bert will pick up this order and deliver it to the customer." in page.text
    assert "Ready for pickup Mark as shipped instead" in page.text


async def test_bulk_actions_name_the_orders_that_fail(anna: AdminSession, orders: list[str]) -> None:
    both = "\n".join(orders)
    result = parse_page(await anna.post_form(f"{ORDERS}/bulk/ship", order=both)).text
    assert "Updated: 1 of 2." in result
    assert "Unnumbered order · Clara Muster Accept it first." in result
    result = parse_page(await anna.post_form(f"{ORDERS}/bulk/accept", order=both)).text
    assert "2027-00001 · Clara Muster It is not waiting to be accepted. Status: shipped." in result
    assert [await order_status(anna, order) for order in orders] == ["accepted", "shipped"]
    done = await anna.post_form(f"{ORDERS}/bulk/ship", order=orders[0], list="q=muster&done=saved")
    assert done.headers["Location"] == f"{ORDERS}?q=muster&done=orders_updated"
    assert (await anna.post_form(f"{ORDERS}/bulk/ship")).status == 400

    redirect = await anna.post_form(f"{ORDERS}/bulk/print", order=f"{both}\nffff")
    sheets = parse_page(await anna.get(redirect.headers["Location"]))
    assert sheets.attribute_values("article", "class") == ["document box"] * 2
    assert "Order 'ffff' does not exist." in sheets.text


async def test_bulk_action_on_all_pages_names_its_orders_first(anna: AdminSession, orders: list[str]) -> None:
    path = f"{ORDERS}/bulk/move"
    page = parse_page(await anna.post_form(path, all="1", list="status=accepted"))
    assert set(orders) & set(page.attribute_values("input", "value")) == {orders[1]}
    refused = await anna.post_form(path, order=orders[1], confirmed="1", new_date="2020-01-01", text="Snow")
    assert (refused.status, 'id="new_date-error"' in refused.text, "Snow" in refused.text) == (400, True, True)
    assert (await anna.get(f"{ORDERS}?sku=Flour+1+kg")).headers["Location"] == f"{ORDERS}?sku=flour"
    for printout in ("labels", "packing-slips", "delivery-list"):
        redirect = await anna.post_form(f"{ORDERS}/bulk/print", order=orders[1], printout=printout)
        assert "Mill Lane 3" in parse_page(await anna.get(redirect.headers["Location"])).text


async def test_dashboard_sums_sales_by_period_and_currency(anna: AdminSession, orders: list[str]) -> None:
    now_ms = anna.node.node.context.env.now_ms()
    day_ms = 86_400_000

    def add_orders(tx: Transaction) -> None:
        template = tx.table(OrderTable).get(bytes.fromhex(orders[1]), "seller")
        assert template is not None
        for days, currency, status in ((6, "CHF", "completed"), (7, "EUR", "completed"), (1, "EUR", "canceled")):
            order = replace(template, thread_id=bytes([days]) * 16, total_minor=10_000, next_action="")
            tx.table(OrderTable).save(
                replace(order, currency=currency, status=status, created_at_ms=now_ms - days * day_ms)
            )

    await anna.node.node.write(add_orders)
    text = parse_page(await anna.get("/admin")).text
    assert "Open orders 2 " in text
    assert "Sales today €19.50 2 orders" in text  # 3 × 2.50 + 2 × 1.00, and 4 × 2.50
    assert "Sales, 7 days CHF 100.00 €19.50 3 orders" in text
    assert "Sales, 30 days CHF 100.00 €119.50 4 orders" in text
    assert "coopnode " not in text
    for query, count in (("days=1", 2), ("days=7&status=closed", 2), ("q=CLARA&sort=-total", 5), ("page=2", 0)):
        assert parse_page(await anna.get(f"{ORDERS}?{query}")).attribute_values("input", "name").count("order") == count


async def test_lists_offer_to_accept_waiting_orders(anna: AdminSession, orders: list[str]) -> None:
    for printout in ("pick-list", "delivery-list"):
        assert "until you accept them: 1" in (await anna.get(f"{ORDERS}/{printout}")).text
    done = await anna.post_form(f"{ORDERS}/bulk/accept", order=orders[0], printout="pick-list", list="sku=flour")
    assert done.headers["Location"].startswith(f"{ORDERS}/pick-list?sku=flour")


async def test_order_for_a_pickup_place_needs_no_address_and_is_paid_there_by_card(anna: AdminSession) -> None:
    await anna.node.perform(rpc(SetPickupPlace), name="Market", address="Town Square")
    await anna.node.perform(rpc(AddPaymentMethod), method={"kind": "pickup"})
    form = {"sku0": "flour", "quantity0": "2", "name": "Clara", "payment_method": "pickup"}
    assert (await anna.post_form(f"{ORDERS}/new", **form, shipping_method="parcel")).status == 400
    created = await anna.post_form(f"{ORDERS}/new", **form, shipping_method="Market")
    order = created.headers["Location"].rpartition("/")[2].partition("?")[0]
    # The button shares its form with the choice of the method.
    page = parse_page(await anna.get(f"{ORDERS}/delivery-list"))
    assert f"{ORDERS}/bulk/confirm-payment" in page.attribute_values("button", "formaction")
    await anna.post_form(
        f"{ORDERS}/bulk/confirm-payment", order=order, confirmed="1", expected_minor="500", paid_by="card"
    )
    view = await anna.node.node.execute(GetOrder(order, "seller"))
    assert [transaction.method for transaction in view.payment.transactions] == ["card"]


async def test_order_with_nothing_to_pack_gets_no_slip(anna: AdminSession, orders: list[str]) -> None:
    await anna.node.perform(rpc(ReportShortage), sku="flour", available=0, substitute="salt", orders=[orders[1]])
    assert "Mill Lane 3" in (await anna.get(f"{ORDERS}/delivery-list")).text
    slips = await anna.get(f"{ORDERS}/packing-slips")
    assert (slips.status, "Mill Lane 3" in slips.text) == (200, False)


async def test_accept_form_offers_only_what_is_in_stock(anna: AdminSession, orders: list[str]) -> None:
    await anna.node.perform(rpc(SetStock), sku="flour", quantity_milli=1_000)
    path = f"{ORDERS}/{orders[0]}"
    assert 'value="1"' in re.findall('<input id="accept0"[^>]*', (await anna.get(path)).text)[0]
    refusal = parse_page(await anna.post_form(path, action="accept", side="seller", quantity0="2"), status=400).text
    assert "left in stock" in refusal
    assert "remaining on this order" not in refusal


async def test_count_below_open_orders_stops_sales_and_leads_to_the_shortage(
    anna: AdminSession, orders: list[str]
) -> None:
    page = parse_page(await anna.post_form("/admin/stock/count", sku0="flour", quantity0="3", sold0="4"))
    path = f"{ORDERS}/shortage?sku=flour&available=3"
    assert "46 → 0" in page.text
    assert path in page.attribute_values("a", "href")
    shortage = parse_page(await anna.get(f"{path}&orders={orders[0]}"))
    assert "3" in shortage.attribute_values("input", "value")
    assert "need 4 more" in shortage.text


@pytest.mark.parametrize(("is_announced", "step"), [(False, "Fulfill items"), (True, "Handed over")])
async def test_prepaid_order_that_weighs_light_keeps_its_packing_step(
    market: OrderEnvironment, is_announced: bool, step: str
) -> None:
    stock_shop(market)
    order = pick_up(market, ("CHEESE", 1))
    market.send_event("anna", order, "accept")
    market.send_event("anna", order, "confirm_payment", amount_minor=2_490)
    if is_announced:
        order_environment.run(market, UpdateOrders, orders=[order], action="ready")
    amend(market, order, ("CHEESE", "0.95"))
    async with serve_member(market.net) as node:
        sessions = [await log_in_admin(node), await log_in_as(node, Role.FULFILLMENT)]
        owner, helper = [parse_page(await session.get(f"{ORDERS}/{order}")).text for session in sessions]
    assert "has paid more than they owe" in owner
    for text in (owner, helper):
        assert step in text.partition("More actions")[0]
        assert text.count("Fulfill items") == 1


async def test_pages_say_what_ends_the_offer_of_a_substitute(market: OrderEnvironment) -> None:
    stock_shop(market)
    order = pick_up(market, ("PAN", 2))
    market.send_event("anna", order, "accept")
    order_environment.run(market, ReportShortage, sku="PAN", available=1, substitute="SCREW")
    async with serve_member(market.net) as node:
        session = await log_in_admin(node)
        assert "without the missing items" in parse_page(await session.get(f"{ORDERS}/{order}")).text
        text = parse_page(await session.get(f"{ORDERS}/{order}/edit")).text
        assert "ends the offer" in text
        assert "Only 1 left" in text


async def test_order_again_fills_the_form_but_not_the_payment_or_handover(anna: AdminSession) -> None:
    sale = CreateOrder(
        [OrderItemInput(sku="flour", quantity=2)],
        CustomerDetails(name="Mrs Ede", phone="01943 111222"),
        note="Knock twice",
        is_paid=True,
        is_handed_over=True,
    )
    order = await anna.node.node.execute(sale)
    path = f"{ORDERS}/new?copy={order.id}"
    assert path in parse_page(await anna.get(f"{ORDERS}/{order.id}")).attribute_values("a", "href")

    response = await anna.get(path)
    page = parse_page(response)
    values = page.attribute_values("input", "value")
    assert {"flour", "2", "Mrs Ede", "01943 111222"} <= set(values)
    assert "Knock twice" in response.text
    assert 'value="pickup" selected' in response.text
    assert "checked" not in response.text
    assert "sku1" in page.attribute_values("input", "name")
