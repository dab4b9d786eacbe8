"""From a request to its order: suggested answers, fair comparisons, goods to come and late addresses."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.common.permissions import Role
from coopnode.modules.rfqs import company_requests, forms, operations
from coopnode.modules.rfqs.comparison import RequestedItem, compute_needed_quantity, mark_lowest
from coopnode.modules.rfqs.item_text import split_item
from coopnode.modules.rfqs.rpc_schemas import ListRfqQuotes, RfqAnswer, SendRfq
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.state import stock_ledger
from coopnode.shop.orders.rpc_schemas import SubmitOrderAction
from coopnode.shop.orders.tables.orders import OrderTable
from coopnode.shop.payments.rpc_schemas import AddPaymentMethod
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.users.rpc_schemas import RemoveUser, SetUser
from tests.modules.companies.company_environment import ADMIN, CompanyEnvironment
from tests.modules.rfqs.quoting import FLOUR_LINE, get_quote_id, quote, send, view
from tests.support.admin_session import log_in_admin, log_in_as
from tests.support.html_pages import parse_page
from tests.support.offline_cli import open_offline_cli
from tests.support.order_emails import render_seller_email
from tests.support.order_environment import ADDRESS, FLOUR, run
from tests.support.rpc import rpc
from tests.support.served_members import serve_member


def ask(env: CompanyEnvironment, *items: str, **fields: Any) -> str:
    """Have bert ask anna and cleo, and return the ID of anna's order."""
    rfq = env.shop.post.execute("bert", rpc(SendRfq), members=["anna", "cleo"], title="Spring", items=items, **fields)
    return str(rfq["answers"][0]["order"])


def restart(env: CompanyEnvironment, name: str) -> None:
    """Bring a member back after its pages were served."""
    env.shop.net.stop(name)
    env.shop.net.start(name)
    env.shop.net.connect(name)
    env.shop.post.retry_now(name)


def get_request(env: CompanyEnvironment) -> Any:
    return env.shop.net.run_operation("bert", rpc(ListRfqQuotes))["sent"][0]


@pytest.mark.parametrize(
    ("description", "product", "needed"),
    [
        ("200 kg rye", {"unit": "KGM"}, (200, True)),
        ("200 kg rye", {"unit": "GRM", "pack_milli": 500_000}, (400, True)),
        ("200 kg rye", {"title": "Rye, 25 kg"}, (8, True)),
        ("4 x 50 kg rye", {"title": "Rye, 25 kg"}, (8, True)),
        ("200 kg rye", {}, (200, False)),
        ("500 bolts", {"unit": "C62", "pack_milli": 100_000}, (5, True)),
        ("10 dozen eggs", {"title": "Free range eggs, box of 6"}, (20, True)),
        ("120 bread rolls", {"title": "White rolls, 6"}, (120, False)),
        ("18 bagels", {"title": "Bagels, 9 pack"}, (2, True)),
        ("12 hammers", {"title": "Hammer"}, (12, True)),
        ("12 hammers", {"title": "Hammer 4 Pro"}, (12, False)),
        ("10 x Rye, 25 kg [r]", {"unit": "KGM"}, (10, True)),
        ("200 kg rye", {"sku": "#1", "title": "200 kg rye"}, (200, True)),
    ],
)
def test_packs_are_converted_to_the_requested_amount(description: str, product: Any, needed: object) -> None:
    item = RequestedItem(description, int(description.split(maxsplit=1)[0]))
    assert compute_needed_quantity(item, {"sku": "r", "title": "Rye"} | product) == needed


async def test_only_quotes_that_are_complete_and_alike_compete(env: CompanyEnvironment) -> None:
    ask(env, "200 kg rye", "50 kg spelt", shipping_address=ADDRESS)
    rye = {"item": 1, "sku": "", "unit_price": "1", "tax_rate": "7"}
    spelt = rye | {"item": 2}
    quote(env, "anna", rye, spelt, shipping_fee="20", currency="EUR")
    for lines, fee, badges in (
        ([rye, spelt], "10", [False, True]),
        ([rye, spelt], "", [False, False]),
        ([rye], "10", [False, False]),
        ([rye, spelt | {"quantity": "30", "unit_price": "1.20"}], "10", [False, False]),
    ):
        quote(env, "cleo", *lines, shipping_fee=fee, currency="EUR")
        assert [answer["is_lowest"] for answer in get_request(env)["answers"]] == badges
    async with serve_member(env.shop.net, "bert") as node:
        page = parse_page(await (await log_in_admin(node)).get(f"/admin/rfqs/quotes/{get_request(env)['id']}"))
    assert "Only 60% of the quantity Equals €60.00 for your quantity" in page.text


def test_form_suggests_products_prices_and_shipping(env: CompanyEnvironment) -> None:
    run(env.shop, AddListing, sku="r25", listing=FLOUR | {"title": "Rye 25 kg"}, quantity_milli=50_000)
    run(env.shop, SetShippingMethod, name="parcel", fee_minor=2_000, currency="EUR")
    order = ask(env, "190 kg rye", "3 unicorns", "2 salt")
    context = env.shop.net["anna"].context
    form = context.database.read(
        lambda tx: forms.build_answer_form(tx, context, operations.find_received(tx, order)[1])
    )
    answer = forms.parse_answer(form | {"order": order, "lines.2.quantity": "0"})
    assert [(line.sku, line.quantity, line.unit_price) for line in answer.lines] == [("r25", "8", "2.50")]
    assert (answer.shipping_fee, form["lines.2.item"]) == ("20.00", "salt")


@pytest.mark.parametrize("item", ["10 g rye", "1 x Anything [R[25]]"])
def test_form_suggests_one_pack_for_a_small_amount_or_a_named_sku(env: CompanyEnvironment, item: str) -> None:
    run(env.shop, AddListing, sku="R[25]", listing=FLOUR | {"title": "Rye 25 kg"}, quantity_milli=50_000)
    order = ask(env, item)
    context = env.shop.net["anna"].context
    form = context.database.read(
        lambda tx: forms.build_answer_form(tx, context, operations.find_received(tx, order)[1])
    )
    form["order"] = order
    assert [(line.sku, line.quantity) for line in forms.parse_answer(form).lines] == [("R[25]", "1")]
    assert forms.parse_answer(form | {"lines.0.quantity": "0,00"}).lines == []


def test_cash_only_shop_is_paid_at_the_door_for_a_quoted_delivery(env: CompanyEnvironment) -> None:
    run(env.shop, AddPaymentMethod, method={"kind": "pickup"})
    run(env.shop, SetShippingMethod, name="van", fee_minor=300, currency="EUR", postcodes=["79*"])
    order = ask(env, "40 kg flour")
    quote(env, "anna", {"item": 1, "sku": "flour", "unit_price": "1.70"}, currency="EUR", shipping_fee="3")
    quoted = env.shop.view_order("bert", order)["quote"]
    assert [method["shipping_methods"] for method in quoted["payment_methods"] if method["kind"] == "door"] == [
        ["delivery"]
    ]


def test_email_lists_the_items_as_they_were_written(env: CompanyEnvironment) -> None:
    items = ["40 kg rye flour", "10 Rye bread", "Oven setup"]
    assert render_seller_email(env.shop, ask(env, *items)).splitlines()[-3:] == items


def test_goods_to_come_are_sold_with_a_date_and_stay_owed(env: CompanyEnvironment) -> None:
    context = env.shop.net["anna"].context

    def get_stock() -> tuple[int | None, int]:
        quantity_milli = context.database.read(stock_ledger.load_quantity, context, "flour")
        return quantity_milli, context.database.read(stock_ledger.load_deficit, "flour", quantity_milli)

    order = ask(env, "70 kg flour", shipping_address=ADDRESS)
    quote(env, "anna", FLOUR_LINE, shipping_fee="0", delivery_date="2030-03-01")
    assert (get_request(env)["answers"][0]["quote"]["delivery_date"], get_stock()) == ("2030-03-01", (50_000, 0))
    env.shop.send_event("bert", order, "place_order")
    sale = env.shop.view_order("anna", order)
    assert (sale["status"], sale["delivery_date"], get_stock()) == ("accepted", "2030-03-01", (0, 20_000))
    env.shop.send_event("anna", order, "cancel")
    assert get_stock() == (50_000, 0)


@pytest.mark.parametrize("is_negotiated", [True, False])
async def test_missing_address_is_asked_for_when_ordering(env: CompanyEnvironment, *, is_negotiated: bool) -> None:
    if is_negotiated:
        order = ask(env, "10 kg flour")
        quote(env, "anna", FLOUR_LINE, shipping_fee="3")
    else:
        order = env.shop.buy(customer={}, price_limit=None)
    with pytest.raises(InvalidInputError, match="Enter a shipping address"):
        env.shop.send_event("bert", order, "place_order")
    async with serve_member(env.shop.net, "bert") as node:
        member = await log_in_admin(node)
        assert "Street address" in parse_page(await member.get(f"/admin/orders/{order}")).text
        form = {f"shipping_{name}": text for name, text in ADDRESS.items()}
        assert (await member.post_form(f"/admin/orders/{order}", action="place_order", **form)).status == 303
    restart(env, "bert")
    env.shop.post.deliver_all()
    sale = env.shop.view_order("anna", order)
    assert (sale["status"], sale["customer"]["shipping_address"]["city"]) == ("accepted", ADDRESS["city"])
    assert not is_negotiated or get_request(env)["answers"][0]["quote"]["total"]["minor"] == 2_440


def test_late_address_does_not_order_a_quote_that_was_revised_meanwhile(env: CompanyEnvironment) -> None:
    order = ask(env, "10 kg flour")
    quote(env, "anna", FLOUR_LINE, shipping_fee="3")
    env.shop.net.offline.add("anna")
    quote(env, "anna", FLOUR_LINE | {"quantity": "5", "unit_price": "4"}, shipping_fee="3")
    env.shop.net.clock.tick(1)
    env.shop.post.execute("bert", rpc(SubmitOrderAction), order=order, action="place_order", shipping_address=ADDRESS)
    env.shop.net.offline.clear()
    for name in ("anna", "bert"):
        env.shop.post.retry_now(name)
    env.shop.post.deliver_all()
    assert env.shop.view_order("bert", order)["status"] == "quoted"


def test_order_list_has_a_request_unless_a_status_excludes_it(env: CompanyEnvironment) -> None:
    request = ask(env, "5 flour")
    env.shop.buy(price_limit=None)  # This quote is never ordered.
    anna = open_offline_cli(env.shop.net, "anna")
    assert [order["id"] for order in anna.run_json("order", "list")["orders"]] == [request]
    assert request[:8] in anna.invoke("order", "list").stdout
    assert anna.run_json("order", "list", "--status", "placed")["orders"] == []
    assert anna.run_json("order", "list", "--status", "quotes")["total"] == 2


async def test_request_is_listed_and_its_order_waits_for_the_seller(env: CompanyEnvironment) -> None:
    rfq = send(env)
    async with serve_member(env.shop.net, "anna") as node:
        seller = await log_in_admin(node)
        for path in ("/admin", "/admin/orders"):
            assert "request for a quote" in parse_page(await seller.get(path)).text.lower()
    restart(env, "anna")
    quote(env, "anna", FLOUR_LINE)
    assert env.shop.list_orders("anna", status="placed", with_requests=True)["total"] == 1
    env.shop.net.offline.add("anna")
    purchase = env.act(company_requests.accept_quote, env.user_ids[ADMIN], rfq, get_quote_id(env, rfq))
    [row] = env.call(lambda tx, _: tx.table(OrderTable).list_by_cart(purchase.cart_id))
    assert row.display_status == "order_pending"
    env.shop.net.offline.clear()
    env.shop.post.retry_now("bert")
    env.shop.post.deliver_all()
    assert env.shop.net.run_operation("anna", rpc(ListRfqQuotes))["received"] == []


@pytest.mark.parametrize(
    ("description", "parts"),
    [
        ("40 kg wheat flour", (40, "wheat flour", "KGM")),
        ("40kg of wheat flour", (40, "wheat flour", "KGM")),
        ("2,5 l d'huile", (2.5, "huile", "LTR")),
        ("4 x 25 kg rye", (4, "25 kg rye", "")),
        ("10 sacks of rye", (10, "sacks of rye", "")),
        ("2 xylophones", (2, "xylophones", "")),
        ("10mm bolts", (1, "10mm bolts", "")),
        ("25 kg rye x 4", (1, "25 kg rye x 4", "")),
        ("500 g yeast", (500, "yeast", "GRM")),
        ("2 t rye", (2, "rye", "TNE")),
        ("Oven setup", (1, "Oven setup", "")),
    ],
)
def test_item_is_split_into_quantity_title_and_unit(description: str, parts: object) -> None:
    assert split_item(description) == parts


def test_goods_outside_the_catalog_keep_their_unit_through_a_revision(env: CompanyEnvironment) -> None:
    order = ask(env, "40 kg flour")  # Anna also has the SKU "flour".
    quote(env, "anna", {"item": 1, "sku": "", "unit_price": "1.70", "tax_rate": "7"}, currency="EUR")
    context = env.shop.net["anna"].context
    form = context.database.read(
        lambda tx: forms.build_answer_form(tx, context, operations.find_received(tx, order)[1])
    )
    quote(env, "anna", *msgspec.to_builtins(forms.parse_answer(form | {"order": order}).lines), currency="EUR")
    (line,) = env.shop.send_event("bert", order, "place_order")["lines"]
    assert (line["quantity"], line["unit"], line["title"]) == (40, "KGM", "flour")


def test_quotes_are_shown_before_missing_answers(env: CompanyEnvironment) -> None:
    rfq = send(env)
    quote(env, "cleo", {"item": 1, "sku": "", "unit_price": "1.70", "tax_rate": "7"}, currency="EUR")
    assert [answer.member_name for answer in view(env, rfq).ranked_answers] == ["cleo", "anna"]


def test_seller_sees_the_total_that_the_buyer_compares(env: CompanyEnvironment) -> None:
    rfq = send(env)
    quote(env, "anna", FLOUR_LINE, shipping_fee="3")
    answer = view(env, rfq).answers[0]
    assert answer.quote is not None
    sale = env.shop.view_order("anna", answer.order)
    assert sale["shipping_method"]["fee"]["minor"] > 0
    assert sale["total"]["minor"] == answer.quote.total.minor


@pytest.mark.parametrize(
    ("description", "product", "quantity"),
    [
        ("200 kg rye", {}, "200"),
        ("200 kg rye", {}, "300"),
        ("200 l oil", {"unit": "KGM"}, "200"),
        ("200 bolts", {"unit": "GRM"}, "200"),
    ],
)
def test_amount_that_cannot_be_compared_gets_no_badge(
    env: CompanyEnvironment, description: str, product: dict[str, str], quantity: str
) -> None:
    listing = {"title": "Goods", "price_minor": 10, "currency": "EUR", "tax_bp": 700, "tax_included": True}
    run(env.shop, AddListing, sku="small", listing=listing | product, quantity_milli=500_000)
    ask(env, description)
    quote(env, "anna", {"item": 1, "sku": "small", "unit_price": "0.10", "quantity": quantity})
    quote(env, "cleo", {"item": 1, "sku": "", "unit_price": "1", "tax_rate": "7"}, currency="EUR")
    answer = get_request(env)["answers"][0]
    assert (answer["quote"]["items"][0]["covered_percent"], answer["is_lowest"]) == (None, False)


@pytest.mark.parametrize("terms", [{"currency": "USD"}, {"currency": "EUR", "shipping_fee": "0"}])
def test_one_unlike_quote_does_not_remove_the_badge(env: CompanyEnvironment, terms: dict[str, str]) -> None:
    line = {"item": 1, "sku": "", "unit_price": "1", "tax_rate": "7"}
    ask(env, "200 kg rye", shipping_address=ADDRESS)
    quote(env, "anna", line, currency="EUR")
    quote(env, "cleo", line | {"unit_price": "2"}, currency="EUR")
    dearer = get_request(env)["answers"][1]
    quote(env, "cleo", line, **terms)
    answers = msgspec.convert([*get_request(env)["answers"], dearer], list[RfqAnswer])
    mark_lowest(answers)
    assert [answer.is_lowest for answer in answers] == [True, False, False]


@pytest.mark.parametrize(
    ("change", "status"),
    [
        ({}, "rejected"),
        ({"is_disabled": True}, "rejected"),
        ({"role": "accountant"}, "rejected"),
        ({"role": "owner"}, "accepted"),
    ],
)
async def test_quotes_of_former_staff_no_longer_bind(
    env: CompanyEnvironment, change: dict[str, Any], status: str
) -> None:
    kept = ask(env, "10 kg flour")
    quote(env, "anna", FLOUR_LINE)
    order = ask(env, "20 kg flour")
    async with serve_member(env.shop.net, "anna") as node:
        manager = await log_in_as(node, Role.MANAGER)
        await manager.post_form(f"/admin/orders/{order}/quote", **{"lines.0.item": "flour", "lines.0.price": "0.01"})
        await node.perform(rpc(SetUser if change else RemoveUser), username="a-manager", **change)
    restart(env, "anna")
    env.shop.post.deliver_all()
    for thread in (order, kept):
        env.shop.send_event("bert", thread, "place_order")
    assert [env.shop.view_order("anna", thread)["status"] for thread in (order, kept)] == [status, "accepted"]
