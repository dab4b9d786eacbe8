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
from coopnode.modules.shopping.planner.cp_sat import is_solver_available
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import HtmlPage, parse_page
from tests.support.sample_coop import create_default_coop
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
    assert "Estimated total: €14.18" in page.text, "two bags of flour and two boxes of bolts"
    assert "Hexagon bolt M8 x 40, box of 50" in page.text
    assert "Currently unavailable" in page.text
    assert shopping_models.decode_list_link(encoded_list(page)) == ShoppingList(SHOPPING_LIST)


async def test_selection_is_kept_with_the_list(shop: RunningNode) -> None:
    page = parse_page(await post_list(shop, text=SHOPPING_LIST))
    shown = checkbox_values(page, "selected0")
    checked = checkbox_values(page, "selected0", checked=True)
    assert len(checked) == 2, "the large bag exceeds the requested amount"
    last = shown[-1]
    fields = {"shown0": " ".join(shown), "preselected0": " ".join(checked), "selected0": last}
    chosen = parse_page(await post_list(shop, list=encoded_list(page), **fields))
    assert checkbox_values(chosen, "selected0", checked=True) == [last]
    again = parse_page(await post_list(shop, list=encoded_list(chosen), text="milk\n1 kg wheat flour"))
    assert checkbox_values(again, "selected1", checked=True) == [last], "the selection also applies to an edited list"
    assert "€25.00" in again.text


async def test_unchanged_selection_is_not_saved(shop: RunningNode) -> None:
    page = parse_page(await post_list(shop, text=SHOPPING_LIST))
    checked = " ".join(checkbox_values(page, "selected0", checked=True))
    fields = {"shown0": " ".join(checkbox_values(page, "selected0")), "preselected0": checked, "selected0": checked}
    assert (
        shopping_models.decode_list_link(
            encoded_list(parse_page(await post_list(shop, list=encoded_list(page), **fields)))
        ).preferences
        == {}
    )


async def test_selecting_all_clears_the_selection(shop: RunningNode) -> None:
    page = parse_page(await post_list(shop, text=SHOPPING_LIST))
    shown = " ".join(checkbox_values(page, "selected0"))
    first = shown.split()[0]
    pinned = parse_page(
        await post_list(shop, list=encoded_list(page), shown0=shown, preselected0=shown, selected0=first)
    )
    assert len(shopping_models.decode_list_link(encoded_list(pinned)).preferences) == 1
    free = parse_page(
        await post_list(shop, list=encoded_list(pinned), shown0=shown, preselected0=first, selected0=shown)
    )
    assert shopping_models.decode_list_link(encoded_list(free)).preferences == {}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "cp1252"])
async def test_list_can_be_uploaded_as_a_file(shop: RunningNode, encoding: str) -> None:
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
    assert "€14.18 for 2 of 3 items" in page.text, "the products that the list page showed"
    assert "instead of" not in page.text
    assert len(checkbox_values(page, "substitutes")) == 1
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
    flexible = parse_page(await post_list(shop, "/list/plan", **TRIP, substitutes="1"))
    assert "€14.38 for 2 of 3 items" in flexible.text, "the more expensive flour is on the route"
    assert "instead of Wheat flour" in flexible.text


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


@pytest.mark.parametrize(
    ("field", "expected"),
    [
        ({"near": "Atlantis"}, "We could not find “Atlantis”"),
        ({"departure": "soon"}, "in this form: 2027"),
        ({"max_stops": "few"}, "whole numbers"),
        ({"max_km": "0"}, "whole numbers"),
        ({"text": " "}, "Enter the items you need"),
    ],
)
async def test_invalid_trip_shows_form_error(shop: RunningNode, field: dict[str, str], expected: str) -> None:
    assert expected in parse_page(await post_list(shop, "/list/plan", **TRIP | field), 400).text
