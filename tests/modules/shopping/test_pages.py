"""Shopping list and route plan pages. A guest's list is never stored on the server."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from pathlib import Path
from urllib.parse import parse_qsl

import aiohttp
import pytest

from coopnode.modules.shopping import models as shopping_models
from coopnode.modules.shopping import service as shopping
from coopnode.modules.shopping.models import ShoppingList
from coopnode.modules.shopping.pages import trips
from coopnode.modules.shopping.parser.models import LineQuantity
from coopnode.modules.shopping.planner.cp_sat import is_solver_available
from coopnode.node.runtime.rpc_schemas import ProfileInput, SetProfile
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import GuestBrowser
from tests.support.html_pages import HtmlPage, parse_page
from tests.support.sample_coop import create_default_coop
from tests.support.shop_setup import priced
from tests.support.web_harness import HttpResponse, RunningNode, running_node

SHOPPING_LIST = "2 kg wheat flour\nM8x40 bolts x 60\nprinter toner"


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = create_default_coop(tmp_path)
    async with running_node(coop.shops[0]) as node:
        yield node
    coop.close()


async def post_list(shop: RunningNode, path: str = "/list", **fields: str) -> HttpResponse:
    return await shop.request("POST", path, data=fields)


def encoded_list(page: HtmlPage) -> str:
    """Return the encoded list from the page's hidden field."""
    return next(str(field["value"]) for tag, field in page.tags if tag == "input" and field.get("name") == "list")


def checkbox_values(page: HtmlPage, name: str, *, checked: bool = False) -> list[str]:
    boxes = [field for tag, field in page.tags if tag == "input" and field.get("name") == name]
    return [str(field["value"]) for field in boxes if not checked or "checked" in field]


async def test_list_is_matched_line_by_line(shop: RunningNode) -> None:
    page = parse_page(await post_list(shop, text=SHOPPING_LIST))
    assert "2 of 3 items found" in page.text
    assert "Total €14.18" in page.text, "two bags of flour and two boxes of bolts"
    assert "Hexagon bolt M8 x 40, box of 50" in page.text
    assert "Currently unavailable" in page.text
    assert shopping_models.decode_list_link(encoded_list(page)) == ShoppingList(SHOPPING_LIST)


async def test_line_with_products_on_offer_is_not_called_unavailable(shop: RunningNode) -> None:
    page = parse_page(await post_list(shop, text="flour sifter"))
    assert "No exact match" in page.text
    assert "Currently unavailable" not in page.text


async def test_livre_is_a_pound_in_canada(shop: RunningNode) -> None:
    text = "une livre de beurre\n2 Livres de carottes\nune demi-livre de bacon\nbœuf 3livres\n500 g de pois livrés"
    quantities = [line.quantity for line in ShoppingList(text).parse_lines("CA")]
    pounds = [LineQuantity(milli, "LBR") for milli in (1_000, 2_000, 500, 3_000)]
    assert quantities == [*pounds, LineQuantity(500_000, "GRM")]

    assert "1500" in parse_page(await post_list(shop, text="3 livres de farine")).attribute_values("input", "value")
    await shop.node.execute(SetProfile(ProfileInput(name="The Mill", country="CA")))
    assert "3" in parse_page(await post_list(shop, text="3 livres de farine")).attribute_values("input", "value")


async def test_list_and_cart_show_declared_allergens(shop: RunningNode) -> None:
    assert "Contains" not in parse_page(await post_list(shop, text=SHOPPING_LIST)).text
    admin = await log_in_admin(shop)
    declared = {"allergens": "milk\ngluten", "allergen_traces": "nuts"}
    await admin.post_form("/admin/stock/product", title="Granola", sku0="g", price0="2", currency="EUR", **declared)
    await shop.wait_for_index()
    summary = "Contains: Cereals containing gluten, Milk · May contain: Tree nuts"
    page = parse_page(await post_list(shop, text="granola"))
    assert summary in page.text
    guest = GuestBrowser(shop)
    await guest.post("/cart/list", read_form(page))
    assert summary in (await guest.page("/cart")).text


def read_form(page: HtmlPage) -> dict[str, str]:
    """Return what a browser would submit without any change."""
    fields = [
        field for tag, field in page.tags if tag == "input" and (field.get("type") == "hidden" or "checked" in field)
    ]
    return {str(field["name"]): str(field["value"]) for field in fields}


async def test_only_changes_are_kept_with_the_list(shop: RunningNode) -> None:
    page = parse_page(await post_list(shop, text=SHOPPING_LIST))
    assert encoded_list(parse_page(await post_list(shop, **read_form(page)))) == encoded_list(page)
    (sack,) = (value for value in checkbox_values(page, "pick0") if value.endswith(":w25"))
    chosen = parse_page(await post_list(shop, **read_form(page) | {"pick0": sack, "pick1": "0"}))
    assert "€25.00 for 1 of 2 items" in parse_page(await post_list(shop, "/list/plan", **read_form(chosen))).text
    again = parse_page(await post_list(shop, list=encoded_list(chosen), text="milk\n1 kg wheat flour"))
    assert checkbox_values(again, "pick1", checked=True) == [sack], "the choice also applies to an edited list"


async def test_cart_gets_what_was_shown_at_the_total_that_was_shown(shop: RunningNode) -> None:
    await shop.publish(priced("juice", "Apple juice 1 l", 200, weight_g=1_500, deposit_minor=25))
    await shop.node.execute(SetShippingMethod("Parcel", 490, "EUR", weight_rates=((5_000, 890),)))
    await shop.node.execute(SetShippingMethod("Bike", 100, "EUR", within_m=5_000, weight_rates=((5_000, 300),)))
    text = "3 l apple juice\n1 l apple juice"
    proposal = parse_page(await post_list(shop, text=text))
    assert "incl. €8.90 shipping" in proposal.text
    response = await shop.request("POST", "/api/v1/shopping-lists/match", json={"text": text})
    assert response.json()["totals"][0]["minor"] == 4 * 225 + 890
    plan = parse_page(await post_list(shop, "/list/plan", text=text, near=TRIP["near"], mode="delivered"))
    await shop.publish(priced("new", "Apple juice 1 l", 100))
    for page, path, total in ((proposal, "/cart/list", "€17.90"), (plan, "/cart", "€12.00")):
        guest = GuestBrowser(shop)
        await guest.post(path, read_form(page))
        assert [(item.sku, item.quantity) for item in guest.cart.items] == [("juice", 4)]
        assert total in page.text
        assert total in (await guest.page("/cart")).text


async def test_list_can_be_uploaded_as_a_file(shop: RunningNode) -> None:
    for encoding in ["utf-8", "utf-8-sig", "utf-16", "cp1252"]:
        form = aiohttp.FormData({"text": ""})
        form.add_field("file", "2 kg wheat flour\ncrème brûlée".encode(encoding), filename="list.txt")
        page = parse_page(await shop.request("POST", "/list", data=form))
        assert "1 of 2 items found" in page.text
        assert "crème brûlée" in page.text


async def test_invalid_list_shows_form_error(shop: RunningNode) -> None:
    assert "Enter the items you need" in parse_page(await post_list(shop, text=" "), 400).text
    assert "link is invalid" in parse_page(await post_list(shop, list="x"), 400).text
    page = parse_page(await post_list(shop, text="milk\n" * 101), 400)
    assert "at most 100 items" in page.text
    assert "milk\nmilk" in (await post_list(shop, text="milk\n" * 101)).text, "the input is preserved"


async def test_list_does_not_leak_into_urls_or_files(shop: RunningNode) -> None:
    response = await post_list(shop, text="7 purple wombats")
    page = parse_page(response)
    for address in (
        *page.attribute_values("a", "href"),
        *page.attribute_values("form", "action"),
        *page.attribute_values("link", "href"),
    ):
        assert "wombat" not in address.partition("#")[0]
        assert encoded_list(page) not in address.partition("#")[0]
    links = [href for href in page.attribute_values("a", "href") if re.match(r"/list#[\w-]+$", href)]
    assert [shopping_models.decode_list_link(href.partition("#")[2]).text for href in links] == ["7 purple wombats"]
    directory = shop.node.context.data_dir.path
    assert not [path for path in directory.rglob("*") if path.is_file() and b"wombat" in path.read_bytes()]
    assert response.headers["Cache-Control"] == "private, no-cache"


async def test_member_is_not_offered_its_own_shop(shop: RunningNode) -> None:
    """The member's flour is the cheapest, so guests are offered it."""
    own_path = f"/members/{shop.node.context.member_id.hex()}"
    member = await log_in_admin(shop)
    for path in ("/list", "/list/plan"):
        fields = {**TRIP, "text": "1 kg wheat flour"}
        assert own_path in parse_page(await post_list(shop, path, **fields)).attribute_values("a", "href")
        page = parse_page(await member.post_form(path, **fields))
        assert own_path not in page.attribute_values("a", "href")
        assert "Corner Shop" in page.text


# Route plans


TRIP = {"text": SHOPPING_LIST, "near": "47.005, 8.305", "departure": "2027-03-12T09:00"}


async def test_plan_modes_are_compared(shop: RunningNode) -> None:
    page = parse_page(await post_list(shop, "/list/plan", **TRIP))
    assert "2 stops" in page.text
    assert "€14.38 for 2 of 3 items" in page.text, "the more expensive pack is on the route"
    assert "instead of Wheat flour" in page.text
    modes = [fields["value"] for tag, fields in page.tags if tag == "button" and fields.get("name") == "mode"]
    assert modes == ["best", "delivered"], "the four plans with pickups are equal"
    for mode in ("Best overall", "Cheapest", "Delivery only"):
        assert mode in page.text
    assert "not available" in page.text, "no shop delivers"
    assert {"#stop0", "#stop1"} <= set(page.attribute_values("a", "href")), "the map links to the stops"
    assert [href for href in page.attribute_values("a", "href") if href.startswith("geo:47.")]
    assert "printer toner" in page.text
    fewer = parse_page(await post_list(shop, "/list/plan", **TRIP, max_stops="1", mode="cheapest"))
    assert "1 stop, " in fewer.text
    soap = parse_page(await post_list(shop, "/list/plan", **TRIP | {"text": "2 kg soap"}))
    assert "€4.50 for all items" in soap.text, "one bottle, not one for each gram"


@pytest.mark.skipif(not is_solver_available(), reason="OR-Tools is not installed: pip install '.[planner]'")
async def test_guest_can_request_an_optimality_check(shop: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trips, "GUEST_SOLVER_S", 20)
    first = await post_list(shop, "/list/plan", **TRIP)
    assert "Check for a better route" in parse_page(first).text
    assert "best possible plan" not in first.text
    page = parse_page(await post_list(shop, "/list/plan", **TRIP, optimize="1"))
    assert "This is the best possible plan." in page.text
    assert "Check for a better route" not in page.text, "the check has already run"
    (link,) = (href for href in page.attribute_values("a", "href") if href.startswith("/list/plan#"))
    assert "optimize=1" in link, "a shared link gives the same plan"


async def test_missing_solver_is_reported(shop: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trips, "GUEST_SOLVER_S", 1)
    monkeypatch.setattr(shopping, "is_solver_available", lambda: False)
    page = parse_page(await post_list(shop, "/list/plan", **TRIP, optimize="1"))
    assert "This site cannot check whether one exists." in page.text
    assert "install OR-Tools" not in page.text
    member = await log_in_admin(shop)
    assert "install OR-Tools" in parse_page(await member.post_form("/list/plan", **TRIP, optimize="1")).text


@pytest.mark.parametrize(("country", "unit"), [("US", "mi"), ("DE", "km")])
def test_distance_limit_is_in_the_sites_unit(monkeypatch: pytest.MonkeyPatch, country: str, unit: str) -> None:
    monkeypatch.setattr(trips, "get_country", lambda: country)
    assert trips.TripForm({}, ()).distance_unit == unit
    for name, meters in (("max_mi", 16_093), ("max_km", 10_000)):
        assert trips.TripForm({name: "10"}, ()).to_trip(None, None, "USD").max_distance_m == meters


def test_budget_is_in_major_currency_units() -> None:
    form = trips.TripForm({"budget": "5000"}, ())
    assert [form.to_trip(None, None, currency).budget_minor for currency in ("EUR", "JPY")] == [500_000, 5_000]


async def test_plan_exports_as_gpx_and_icalendar(shop: RunningNode) -> None:
    route = await post_list(shop, "/list/shopping.gpx", **TRIP)
    assert (route.status, route.headers["Content-Type"]) == (200, "application/gpx+xml; charset=utf-8")
    assert "<name>1. " in route.text
    dates = await post_list(shop, "/list/shopping.ics", **TRIP)
    assert dates.text.count("BEGIN:VEVENT") == 2
    assert "DTSTART:20270312T09" in dates.text


async def test_plan_link_reproduces_the_plan(shop: RunningNode) -> None:
    page = parse_page(await post_list(shop, "/list/plan", **TRIP, vehicle="bike"))
    (link,) = (href for href in page.attribute_values("a", "href") if href.startswith("/list/plan#"))
    text, _, fields = link.partition("#")[2].partition("?")
    again = await post_list(shop, "/list/plan", list=text, **dict(parse_qsl(fields)))
    assert parse_page(again).text == page.text
    assert "Shop from a list" in parse_page(await shop.get("/list/plan")).text, "JavaScript submits the URL fragment"


async def test_invalid_trip_shows_form_error(shop: RunningNode) -> None:
    for field, expected in [
        ({"near": "Atlantis"}, "We could not find “Atlantis”"),
        ({"departure": "soon"}, "in this form: 2027"),
        ({"max_stops": "few"}, "whole numbers"),
        ({"max_km": "0"}, "whole numbers"),
        ({"text": " "}, "Enter the items you need"),
    ]:
        assert expected in parse_page(await post_list(shop, "/list/plan", **TRIP | field), 400).text


async def test_changed_quantity_is_shown_before_it_is_bought(shop: RunningNode) -> None:
    form = read_form(parse_page(await post_list(shop, text="2 kg wheat flour\nM8x40 bolts")))
    changed = form | {"quantity0": "3", "quantity1": "4"}
    page = parse_page(await shop.request("POST", "/cart/list", data=changed, headers={"Origin": shop.url}))
    assert "The quantities have changed" in page.text
    shared = read_form(parse_page(await post_list(shop, list=encoded_list(page))))
    assert [shared[name].split(":")[2] for name in ("pick0", "pick1")] == ["3", "4"]
    for text in ("0", "-1", "many", "9" * 12):
        assert (await post_list(shop, **form, quantity0=text)).status == 400


async def test_unknown_starting_point_keeps_the_list(shop: RunningNode) -> None:
    link = encoded_list(parse_page(await post_list(shop, text="3 kg wheat flour for Sam")))
    response = await shop.request("POST", "/list/plan", data={"list": link, "near": "Atlantis"})
    assert "3 kg wheat flour for Sam" in parse_page(response, 400).text
