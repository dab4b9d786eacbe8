"""Locating buyers and drawing maps, with and without the operator's servers."""

from __future__ import annotations

import io
import itertools
import math
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import aiohttp
import pytest
from aiohttp import web
from PIL import Image

from coopnode.node.runtime import map_servers
from coopnode.shop.products import maps
from coopnode.shop.products.maps import MapMarker
from tests.support.admin_session import log_in_admin
from tests.support.html_pages import HtmlPage, parse_page
from tests.support.network import run_canary
from tests.support.places import PLACES_FILE
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import RunningNode, running_node

SEARCH = "/?q=flour&sort=distance&near="
POINT = {"type": "Point", "coordinates": [8.3054682, 47.0505452]}


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = create_default_coop(tmp_path)
    async with running_node(coop.shops[0]) as node:
        yield node
    coop.close()


def configure(shop: RunningNode, **settings: Any) -> None:
    shop.node.context.config = replace(shop.node.context.config, **settings)


def list_tiles(page: HtmlPage) -> list[str]:
    return [path for path in page.attribute_values("img", "src") if path.startswith("/map/")]


async def test_uploaded_places_are_found_in_search_and_trips(shop: RunningNode) -> None:
    assert "We could not find “Luzern”" in parse_page(await shop.get(f"{SEARCH}Luzern")).text
    admin = await log_in_admin(shop)
    for data, status in ((b"sku,title", 400), (PLACES_FILE, 303)):
        form = aiohttp.FormData({"form": admin.form})
        form.add_field("file", data, filename="CH.txt")
        assert (
            await shop.request("POST", "/admin/places", data=form, headers={"Cookie": admin.cookie})
        ).status == status
    assert "Switzerland 9 postal codes" in parse_page(await admin.get("/admin/places")).text
    assert "Your location: 6003 Luzern, CH (GeoNames)" in parse_page(await shop.get(f"{SEARCH}6003")).text
    plan = parse_page(await shop.request("POST", "/list/plan", data={"text": "1 kg wheat flour", "near": "Luzern"}))
    assert "Your location: Luzern, CH" in plan.text
    assert list_tiles(plan) == [], "there is no tile server"


@pytest.mark.parametrize(
    ("path", "parameters", "properties"),
    [
        ("/search", {"format": "geojson", "viewbox": "7.3,46.0,9.3,48.0"}, {"display_name": "Luzern, Schweiz"}),
        (
            "/api/",
            {"lat": "47.0", "lon": "8.3", "zoom": "9"},
            {"name": "Luzern", "state": "Luzern", "country": "Schweiz"},
        ),
    ],
    ids=["nominatim", "photon"],
)
async def test_geocoding_server_is_asked_once(
    shop: RunningNode, path: str, parameters: dict[str, str], properties: dict[str, str]
) -> None:
    requests = []

    async def search(request: web.Request) -> web.Response:
        requests.append((request.path, dict(request.query), request.headers["User-Agent"].partition("/")[0]))
        return web.json_response({"features": [{"type": "Feature", "geometry": POINT, "properties": properties}]})

    async with run_canary(search) as server:
        configure(shop, geocoder_url=f"http://127.0.0.1:{server.port}{path}")
        for query in ("Luzern", "Luzern&within=25"):
            text = parse_page(await shop.get(SEARCH + query)).text
            assert "Your location: Luzern, Schweiz (© OpenStreetMap contributors)" in text
        assert "may look up what you enter at 127.0.0.1" in text
        await shop.get(f"{SEARCH}47.05,8.3")
    assert requests == [(path, {"q": "Luzern", "limit": "1", **parameters}, "coopnode")]


async def test_failed_geocoding_keeps_the_page_and_logs_no_location(
    shop: RunningNode, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(map_servers, "REQUEST_INTERVAL_MS", 0)
    off_the_map = {"features": [{"geometry": {"coordinates": [8, 91]}, "properties": {}}]}
    responses = [web.Response(status=429), web.Response(text="<p>Luzern"), web.json_response(off_the_map)]

    async def search(_: web.Request) -> web.Response:
        return responses.pop() if responses else web.json_response({"features": []})

    async with run_canary(search) as server:
        configure(shop, geocoder_url=f"http://127.0.0.1:{server.port}/search")
        for radius_km in (5, 10, 25):
            page = parse_page(await shop.get(f"{SEARCH}Luzern&within={radius_km}"))
            assert "The place search is unavailable" in page.text
            assert "Wheat flour" in page.text
            assert "Luzern" in page.attribute_values("input", "value")
        assert "We could not find “Luzern”" in parse_page(await shop.get(f"{SEARCH}Luzern")).text
    assert caplog.text.count("The geocoding server failed") == 3
    assert "Luzern" not in "".join(record.message for record in caplog.records if record.name.startswith("coopnode"))


async def test_tiles_are_proxied_and_cached(shop: RunningNode) -> None:
    png = io.BytesIO()
    paths = []
    Image.new("RGB", (256, 256), "green").save(png, "PNG")

    async def serve_tile(request: web.Request) -> web.Response:
        paths.append(request.path)
        return web.Response(body=png.getvalue() if len(paths) == 1 else b"<script>")

    assert (await shop.get("/map/1/0/0")).status == 404
    async with run_canary(serve_tile) as server:
        configure(shop, map_tile_url=f"http://127.0.0.1:{server.port}/tiles/{{z}}/{{x}}/{{y}}.png")
        page = parse_page(await shop.get("/members"))
        assert "© OpenStreetMap contributors" in page.text
        first, second, third, *_ = list_tiles(page)
        for _attempt in range(2):
            async with aiohttp.request("GET", shop.url + first) as response:
                assert Image.open(io.BytesIO(await response.read())).size == (256, 256)
        invalid = ("/map/16/0/0", "/map/2/4/0", second, third)
        assert [(await shop.get(path)).status for path in invalid] == [404, 404, 503, 503]
    assert paths == [f"{path.replace('/map/', '/tiles/')}.png" for path in (first, second)], "no retry so soon"


async def test_missing_tile_does_not_block_the_others(shop: RunningNode) -> None:
    async def serve_nothing(request: web.Request) -> web.Response:
        paths.append(request.path)
        return web.Response(status=404)

    paths: list[str] = []
    async with run_canary(serve_nothing) as server:
        configure(shop, map_tile_url=f"http://127.0.0.1:{server.port}/{{z}}/{{x}}/{{y}}")
        assert [(await shop.get(f"/map/1/0/{y}")).status for y in (0, 1)] == [503, 503]
    assert paths == ["/1/0/0", "/1/0/1"]


def test_marker_lies_on_its_openstreetmap_tile() -> None:
    """The tile numbers are those of the Brandenburg Gate in the OpenStreetMap wiki: 17/70406/42987."""
    layout = maps.layout_map([MapMarker("Gate", "/gate", 525_162_800, 133_777_100)])
    assert layout is not None
    (marker,) = layout.markers
    (tile,) = (tile for tile in layout.tiles if 0 <= marker.x - tile.x < 256 and 0 <= marker.y - tile.y < 256)
    assert tile.path == f"/map/15/{70406 // 4}/{42987 // 4}"
    assert (layout.scale_m, layout.scale_px) == (200, 69), "2.9 m per pixel"


@pytest.mark.parametrize(
    "points",
    [[(47, 8)] * 4, [(47.01, 8), (47, 8), (47.005, 8.02)], [(90, -180), (-90, 180)], [(90, 0)]],
    ids=["one place", "a town", "the world", "the pole"],
)
def test_markers_are_apart_and_visible_on_a_phone(points: list[tuple[float, float]]) -> None:
    layout = maps.layout_map([MapMarker("", "/", round(lat * 1e7), round(lon * 1e7)) for lat, lon in points])
    assert layout is not None
    assert [marker.number for marker in layout.markers] == list(range(1, len(points) + 1))
    assert all(abs(marker.x - maps.WIDTH / 2) < 140 and 13 < marker.y < maps.HEIGHT - 13 for marker in layout.markers)
    for first, second in itertools.combinations(layout.markers, 2):
        assert math.hypot(first.x - second.x, first.y - second.y) >= 26
