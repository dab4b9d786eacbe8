"""Tests for the WooCommerce REST feed and its sales write-back."""

from __future__ import annotations

import copy
from contextlib import suppress
from datetime import UTC, datetime
from http import HTTPStatus
from pathlib import Path

import pytest
from aiohttp import web

from coopnode.modules.feeds import connector_protocol
from coopnode.modules.feeds.connector_protocol import FeedRequest, FeedResponse, FeedSourceError
from coopnode.modules.feeds.models import FeedConfig, FeedKind
from coopnode.modules.feeds.run_log import FeedRunStatus
from coopnode.modules.feeds.woocommerce import WooCommerceConnector
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.shop.imports.models import ImportedListing
from tests.modules.feeds.fake_woocommerce import KEYS, FakeWooCommerce, load_recorded_shop, make_product
from tests.modules.feeds.harness import FeedHarness, serve_http
from tests.support.dashboard import get_tasks
from tests.support.import_files import read_listings
from tests.support.rpc import rpc

HOODIE = make_product(
    1,
    name="Hoodie &amp; cap",
    type="variable",
    sku="HOOD",
    price="",
    regular_price="",
    manage_stock=False,
    stock_quantity=None,
    description="<p>Warm.</p>\n<ul><li>cotton</li></ul>",
    categories=[{"id": 12, "name": "Hats, caps"}],
    images=[{"src": "https://shop.example/hood,1.jpg"}, {"src": "https://shop.example/2.jpg"}],
    attributes=[{"name": "Colour", "variation": True, "options": ["Blue", "Red"]}],
)
BLUE = {
    **make_product(
        2, sku="HOOD-B", regular_price="45.00", stock_quantity=3, weight="400", global_unique_id="4006381333931"
    ),
    "attributes": [{"id": 1, "name": "Colour", "option": "Blue"}],
    "image": {"src": "https://shop.example/blue.jpg"},
}
del BLUE["images"], BLUE["type"], BLUE["name"], BLUE["categories"], BLUE["tags"]
RED = {**BLUE, "id": 3, "sku": "", "manage_stock": "parent", "attributes": [{"name": "Colour", "option": "Red"}]}
OTHERS = [
    make_product(4, sale_price="8.00", backorders="notify", stock_quantity=0),
    make_product(5, catalog_visibility="hidden"),
    make_product(6, type="external"),
    make_product(
        7,
        manage_stock=False,
        stock_quantity=None,
        stock_status="outofstock",
        date_modified_gmt="2026-01-01T12:00:00",  # The newest product, so incremental runs read it again.
    ),
]
CATEGORIES = [{"id": 11, "name": "Clothing", "parent": 0}, {"id": 12, "name": "Hats, caps", "parent": 11}]
EXPORT = """ID,Type,SKU,"GTIN, UPC, EAN, or ISBN",Name,Published,Visibility in catalog,Short description,Description,\
Date sale price starts,Date sale price ends,In stock?,Stock,Backorders allowed?,Weight (g),Sale price,Regular price,\
Categories,Tags,Images,Parent,Attribute 1 name,Attribute 1 value(s)
1,variable,HOOD,,Hoodie & cap,1,visible,,<p>Warm.</p>\\n<ul><li>cotton</li></ul>,,,1,,0,,,,"Clothing > Hats\\, caps",,\
"https://shop.example/hood\\,1.jpg, https://shop.example/2.jpg",,Colour,"Blue, Red"
2,variation,HOOD-B,4006381333931,Hoodie & cap - Blue,1,visible,,,,,1,3,0,400,,45.00,,,https://shop.example/blue.jpg,\
id:1,Colour,Blue
3,variation,,4006381333931,Hoodie & cap - Red,1,visible,,,,,1,parent,0,400,,45.00,,,https://shop.example/blue.jpg,\
id:1,Colour,Red
4,simple,W4,,Product 4,1,visible,,,,,1,0,notify,,8.00,10.00,,,,,,
5,simple,W5,,Product 5,1,hidden,,,,,1,5,0,,,10.00,,,,,,
6,external,W6,,Product 6,1,visible,,,,,1,5,0,,,10.00,,,,,,
7,simple,W7,,Product 7,1,visible,,,,,0,,0,,,10.00,,,,,,
"""


@pytest.fixture
def shop() -> FakeWooCommerce:
    return FakeWooCommerce(copy.deepcopy([HOODIE, *OTHERS]), {1: copy.deepcopy([BLUE, RED])}, CATEGORIES)


async def test_api_matches_csv_export(member: FeedHarness, shop: FakeWooCommerce, tmp_path: Path) -> None:
    file = tmp_path / "export.csv"
    file.write_text(EXPORT, "utf-8")
    exported = [item for item in read_listings(file, currency="CHF") if isinstance(item, ImportedListing)]
    assert [item.sku for item in exported] == ["HOOD-B", "woo-3", "W4", "W7"]
    member.add_feed(file, currency="CHF")
    assert "share their stock" in str((await member.run_feed()).error_message)
    assert (await member.run_feed(accept=True)).new == 4
    member.remove_feed("till")
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        run = await member.run_feed("shop")
    assert (run.status, run.read, run.skipped, run.differences) == (FeedRunStatus.UNCHANGED, 4, 3, [])


async def test_all_pages_are_read(member: FeedHarness, shop: FakeWooCommerce) -> None:
    shop.products += [make_product(number) for number in range(100, 350)]
    shop.requests_to_throttle = 1
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        assert (await member.run_feed("shop")).new == 254
        assert member.waited_s == [3]
        shop.products.append(make_product(350, name=""))
        run = await member.run_feed("shop")
    assert list(map(str, run.bad_rows)) == ["product 350: has no title"]


@pytest.mark.parametrize("vanishing", [0, 2])
async def test_product_missed_between_pages_is_not_removed(
    member: FeedHarness, shop: FakeWooCommerce, vanishing: int
) -> None:
    """With a page size of 100, deleting a product moves the 101st to the page that was already read."""
    shop.products += [make_product(number) for number in range(100, 250)]
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_feed("shop")
        shop.products_to_delete = vanishing
        if not vanishing:
            del shop.products[-2:]  # Control: products that were really deleted are removed.
        assert (await member.run_feed("shop")).removed == (0 if vanishing else 2)


async def test_wrong_keys_are_reported_and_product_scope_suffices(member: FeedHarness, shop: FakeWooCommerce) -> None:
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="wrong", kind="woocommerce", secret="ck:wrong")
        assert "Enter them again" in str((await member.run_feed("wrong")).error_message)
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS, currency="CHF")
        assert (await member.run_feed("shop")).new == 4
        member.add_feed(f"{url}/elsewhere", name="lost", kind="woocommerce", secret=KEYS)
        assert "Check" in str((await member.run_feed("lost")).error_message)


async def test_sale_is_deducted_from_shop_stock(member: FeedHarness, shop: FakeWooCommerce) -> None:
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_feed("shop")
        assert await member.sell("HOOD-B", 2) == "1"
        assert shop.variations[1][0]["stock_quantity"] == 1
        assert await member.sell("W7", 1) == ""  # The shop does not track this product's stock.
        assert not await member.scheduler.queue_sale("other", "", -1, reference="x")  # The SKU belongs to no feed.
        assert member.stock()["HOOD-B"] == "1"  # The local stock is updated immediately.
        assert (await member.run_feed("shop")).status is FeedRunStatus.UNCHANGED
    member.add_feed(member.write_csv("x,X,1.00,1"))
    await member.run_feed()
    assert await member.sell("x", 1) == "abandoned"
    assert "Sales cannot be written back to a file" in str(member.last_sale("x").last_error)


async def test_sale_write_back_is_idempotent(member: FeedHarness, shop: FakeWooCommerce) -> None:
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_feed("shop")
        shop.responses_to_drop = 1  # The update is applied, but its response is lost.
        assert await member.sell("HOOD-B", 1, sale="order 1") == "pending"
        assert await member.sell("HOOD-B", 1, sale="order 1") == "pending"
        await member.tick(60)
        assert member.last_sale("HOOD-B").remaining_stock == "2"
        assert await member.sell("HOOD-B", 1, sale="order 1") == "2"
        assert shop.variations[1][0]["stock_quantity"] == 2


async def test_lost_response_counts_twice_without_idempotency_key(
    member: FeedHarness, shop: FakeWooCommerce, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control for the previous test."""
    keys = iter("ab")
    monkeypatch.setattr("coopnode.modules.feeds.writeback.service.get_idempotency_key", lambda _: next(keys))
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_feed("shop")
        shop.responses_to_drop = 1
        await member.sell("HOOD-B", 1)
        await member.tick(60)
        assert shop.variations[1][0]["stock_quantity"] == 1


@pytest.mark.parametrize(("sold_meanwhile", "left"), [(1, "1"), (-1, "3")])
async def test_concurrent_change_in_shop_is_not_lost(
    member: FeedHarness, shop: FakeWooCommerce, sold_meanwhile: int, left: str
) -> None:
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_feed("shop")
        shop.concurrent_sales = sold_meanwhile
        assert await member.sell("HOOD-B", 1) == left
        assert "at the same time" in str(member.last_sale("HOOD-B").last_error)


async def test_retry_after_another_sale_counts_once(
    member: FeedHarness, shop: FakeWooCommerce, monkeypatch: pytest.MonkeyPatch
) -> None:
    keys = iter("aba")
    monkeypatch.setattr("coopnode.modules.feeds.writeback.service.get_idempotency_key", lambda _: next(keys))
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_feed("shop")
        for _ in range(3):
            await member.sell("HOOD-B", 1)
        assert shop.variations[1][0]["stock_quantity"] == 1


async def test_sale_is_written_back_after_outage(member: FeedHarness, shop: FakeWooCommerce) -> None:
    is_open = False

    async def handle(request: web.Request) -> web.StreamResponse:
        return await shop.handle(request) if is_open else web.Response(status=503)

    async with serve_http(handle) as url:
        is_open = True
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_feed("shop")
        is_open = False
        assert await member.sell("HOOD-B", 1) == "pending"
        assert await member.sell("W4", 1) == "pending"
        is_open = True
        assert (await member.run_feed("shop")).status is FeedRunStatus.PUBLISHED
        assert member.stock()["HOOD-B"] == "2"  # The shop still reports three; the pending sale is subtracted.
        is_open = False
        for _ in range(9):
            await member.tick(5 * 60)
        *_, note = member.context.database.read(rpc(GetStatus), member.context)["warnings"]
        assert note.startswith("shop has not been notified of 2 sales made here: The source returned HTTP status")
        assert get_tasks(member.context)["Feeds that need attention"]
        is_open = True
        await member.tick(60 * 60)
        assert shop.variations[1][0]["stock_quantity"] == 2
        assert member.last_sale("HOOD-B").remaining_stock == member.stock()["HOOD-B"] == "2"


# Incremental runs


async def test_incremental_run_reads_only_changes(member: FeedHarness, shop: FakeWooCommerce) -> None:
    shop.products += [make_product(number) for number in range(100, 350)]
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        assert (await member.run_scheduled("shop")).read == 254
        shop.requests.clear()
        idle = await member.run_scheduled("shop")
        assert (idle.is_incremental, idle.read, idle.status) == (True, 0, FeedRunStatus.UNCHANGED)
        assert shop.requests[2:] == ["GET products", "GET orders", "GET variations"]  # after two settings
        shop.update_product(shop.products[20], regular_price="11.00")
        shop.update_product(shop.variations[1][0], stock_quantity=9)
        shop.place_order(shop.products[30], 2)
        shop.add_product(make_product(400))
        run = await member.run_scheduled("shop")
        assert (run.is_incremental, run.new, run.changed, run.removed) == (True, 1, 3, 0)
        assert run.read == 6  # Both variations, and the sold, repriced, new and previously newest products.
        assert len(member.stock()) == 255


async def test_removal_is_detected_by_date_or_count(member: FeedHarness, shop: FakeWooCommerce) -> None:
    shop.products += [make_product(number) for number in range(100, 150)]
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_scheduled("shop")
        shop.update_product(shop.products[10], status="draft")
        shop.update_product(shop.products[11], sku="NEW")
        run = await member.run_scheduled("shop")
        assert (run.is_incremental, run.new, run.removed) == (True, 1, 2)
        del shop.products[12]
        run = await member.run_scheduled("shop")
        assert (run.is_incremental, run.removed) == (False, 1)
        # A deletion plus an addition is only detected by the daily full run.
        del shop.products[12]
        shop.add_product(make_product(400))
        assert [(await member.run_scheduled("shop")).removed for _ in range(50)].count(1) == 1


async def test_only_full_run_requires_confirmation(member: FeedHarness, shop: FakeWooCommerce) -> None:
    shop.products += [make_product(number) for number in range(100, 150)]
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_scheduled("shop")
        for item in shop.products[10:14]:
            shop.update_product(item, status="draft")
        run = await member.run_scheduled("shop")  # All four products read are gone, but only four of fifty.
        assert (run.is_incremental, run.status, run.removed) == (True, FeedRunStatus.PUBLISHED, 4)
        for item in shop.products[14:18]:
            shop.update_product(item, regular_price="0.90")
        run = await member.run_scheduled("shop")  # All four prices read have dropped, but only four of fifty.
        assert (run.is_incremental, run.status, run.changed) == (False, FeedRunStatus.PUBLISHED, 4)
        for item in shop.products[18:]:
            shop.update_product(item, regular_price="0.10")
        for _ in range(9):
            run = await member.run_scheduled("shop")
            assert (run.is_incremental, run.status) == (False, FeedRunStatus.NEEDS_CONFIRMATION)
            assert "prices have dropped" in str(run.error_message)


async def test_full_run_follows_failure(member: FeedHarness, shop: FakeWooCommerce) -> None:
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_scheduled("shop")
        shop.requests_to_throttle = 1_000
        assert (await member.run_scheduled("shop")).status is FeedRunStatus.FAILED
        shop.requests_to_throttle = 0
        # Simulate a restore from backup: prices change without newer dates.
        shop.products[1].update(regular_price="12.00", sale_price="")
        run = await member.run_scheduled("shop")
        assert (run.is_incremental, run.changed) == (False, 1)


async def test_invalid_product_stays_in_log_until_fixed(member: FeedHarness, shop: FakeWooCommerce) -> None:
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_scheduled("shop")
        shop.update_product(shop.products[1], name="")
        shop.update_product(shop.products[4], status="draft")
        for _ in range(9):
            run = await member.run_scheduled("shop")
            assert (run.is_incremental, list(map(str, run.bad_rows))) == (True, ["product 4: has no title"])
        assert set(member.published_listings()) == {"HOOD-B", "woo-3"}
        shop.update_product(shop.products[1], name="Fixed")
        assert (await member.run_scheduled("shop")).bad_rows == []


async def test_duplicate_sku_triggers_full_run(member: FeedHarness, shop: FakeWooCommerce) -> None:
    shop.products += [make_product(8)]
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_scheduled("shop")
        shop.update_product(shop.products[5], sku="W4")  # Two products now have the SKU W4.
        run = await member.run_scheduled("shop")
        assert not run.is_incremental
        assert list(map(str, run.bad_rows)) == ["product 8: SKU 'W4' is already used by product 4"]


@pytest.mark.parametrize("older", [True, False])
async def test_shop_without_variations_endpoint_always_gets_full_run(
    member: FeedHarness, shop: FakeWooCommerce, *, older: bool
) -> None:
    shop.has_variations_endpoint = not older
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        assert [(await member.run_scheduled("shop")).is_incremental for _ in range(3)] == [False, not older, not older]


async def test_unreachable_shop_is_retried(member: FeedHarness) -> None:
    member.add_feed("http://127.0.0.1:9", name="shop", kind="woocommerce", secret=KEYS)
    assert "is not responding" in str((await member.run_feed("shop")).error_message)
    assert len(member.waited_s) == connector_protocol.MAX_ATTEMPTS - 1


async def test_taxes_are_imported(member: FeedHarness) -> None:
    def make_rate(number: int, percent: str, **overrides: object) -> dict[str, object]:
        defaults = {"id": number, "country": "DE", "state": "", "postcodes": [], "cities": [], "class": "standard"}
        return defaults | {"rate": percent} | overrides

    shop = FakeWooCommerce(
        [
            make_product(1),
            make_product(2, tax_class="reduced-rate"),
            make_product(3, tax_status="none"),
            make_product(4, tax_class="zero-rate"),
            make_product(5, tax_class="new-york"),
        ],
        settings={
            "woocommerce_calc_taxes": "yes",
            "woocommerce_prices_include_tax": "no",
            "woocommerce_default_country": "DE:DE-BE",
        },
        taxes=[
            make_rate(1, "19.0000"),
            make_rate(2, "20.0000", country="AT"),
            make_rate(3, "7.0000", **{"class": "reduced-rate"}),
            make_rate(4, "0.0000", **{"class": "zero-rate"}),
            make_rate(5, "8.8750", **{"class": "new-york"}),
        ],
    )
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_feed("shop")
        taxes = member.taxes()
        assert taxes.pop("W5") == ("887.5", False)
        assert taxes == {"W1": (1_900, False), "W2": (700, False), "W3": (0, None), "W4": (0, False)}
        shop.settings["woocommerce_prices_include_tax"] = "yes"
        await member.run_feed("shop")
    assert member.taxes()["W1"] == (1_900, True)


async def test_keys_go_in_query_if_auth_header_is_stripped(member: FeedHarness) -> None:
    shop = FakeWooCommerce(
        [make_product(1), make_product(2)], forwards_auth_header=False, is_secure=True, accepts_oauth=False
    )
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        assert (await member.run_feed("shop")).new == 2
        assert await member.sell("W1", 1) == "4"
        member.add_feed(url, name="wrong", kind="woocommerce", secret="ck_other:cs_other")
        assert "Enter them again" in str((await member.run_feed("wrong")).error_message)


@pytest.mark.parametrize(
    ("address", "sends_secret"),
    [("http://shop.example", False), ("http://192.168.1.5", True), ("https://shop.example", True)],
)
def test_rejected_signature_does_not_leak_secret_over_public_http(address: str, sends_secret: bool) -> None:
    conversation = WooCommerceConnector(FeedConfig("shop", FeedKind.WOOCOMMERCE, address, 60), KEYS).fetch_listings(
        "EUR"
    )
    requests = [next(conversation)]
    with suppress(FeedSourceError):
        for _ in range(9):
            requests.append(conversation.send(FeedResponse(HTTPStatus.UNAUTHORIZED)))
    assert (
        any(isinstance(item, FeedRequest) and bool(item.secrets or item.secret_query) for item in requests)
        == sends_secret
    )


async def test_query_keys_do_not_follow_cross_origin_redirect(member: FeedHarness) -> None:
    paths: list[str] = []

    async def other_host(request: web.Request) -> web.Response:
        paths.append(request.path_qs)
        return web.json_response([])

    async with serve_http(other_host) as other_url:

        async def redirect(request: web.Request) -> web.Response:
            if "consumer_key" not in request.query:
                return web.json_response({}, status=401)
            raise web.HTTPFound(f"{other_url}{request.path_qs}")

        async with serve_http(redirect) as url:
            member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
            await member.run_feed("shop")
    assert paths
    assert not [path for path in paths if "consumer" in path or "cs_secret" in path]


async def test_responses_of_a_real_shop(member: FeedHarness) -> None:
    member.clock.now_us = int(datetime(2026, 12, 27, tzinfo=UTC).timestamp()) * 1_000_000
    async with serve_http(load_recorded_shop().handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        assert (await member.run_feed("shop")).bad_rows == []
    listings = member.published_listings()
    prices = {sku: (item.get("price_minor"), item["tax_bp"]) for sku, item in listings.items()}
    assert prices == {
        "RYE": (240, 700),  # 2.243 plus tax
        "woo-12": (1_000, 700),  # three variations that all report the SKU of their parent
        "woo-13": (1_100, 700),
        "woo-14": (1_200, 700),
        "MUG-R": (800, 700),
        "MUG-G": (None, 1_900),
        "THREAD": (300, 1_900),  # an attribute with 50 options
        "SOAP": (400, 1_900),  # a running sale
        "LATER": (600, 1_900),  # a sale in February
        "NOPRICE": (None, 1_900),
        "UNTAXED": (2_000, 0),
        "BACK": (2_000, 1_900),
    }
    assert listings["RYE"]["category"] == ["Food & Drink", "Flour, meal"]


async def test_unreadable_product_is_paused_until_it_is_corrected(member: FeedHarness) -> None:
    shop = load_recorded_shop()
    flour = shop.products[0]
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_scheduled("shop")
        shop.update_product(flour, regular_price="-5")
        assert (await member.run_scheduled("shop")).paused == 1
        await member.run_scheduled("shop")
        assert member.is_degraded("shop")
        assert "RYE" not in member.published_listings()
        shop.update_product(flour, regular_price="16.8067", tax_class="", stock_quantity=0)
        await member.run_scheduled("shop")
    assert not member.is_degraded("shop")
    assert (member.published_listings()["RYE"]["price_minor"], member.stock()["RYE"]) == (2_000, "0")


async def test_password_takes_a_product_off_sale_even_if_missing_ones_are_kept(member: FeedHarness) -> None:
    shop = load_recorded_shop()
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS, missing_policy="keep")
        await member.run_scheduled("shop")
        shop.update_product(shop.products[1], post_password="members")
        assert (await member.run_scheduled("shop")).paused == 3
    assert "woo-12" not in member.published_listings()


async def test_changed_tax_rate_applies_at_the_next_run(member: FeedHarness) -> None:
    shop = load_recorded_shop()
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_scheduled("shop")
        shop.taxes[0]["rate"] = "20.0000"
        await member.run_scheduled("shop")
    assert member.taxes()["BACK"] == (2_000, False)


async def test_prices_are_not_published_without_the_shop_settings(member: FeedHarness) -> None:
    async with serve_http(FakeWooCommerce([make_product(1)], exposes_settings=False).handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        assert "may not read the shop's currency" in str((await member.run_feed("shop")).error_message)
    assert member.published_listings() == {}


async def test_product_that_leaves_the_shop_returns_with_what_was_added_here(
    member: FeedHarness, shop: FakeWooCommerce
) -> None:
    async with serve_http(shop.handle) as url:
        member.add_feed(url, name="shop", kind="woocommerce", secret=KEYS)
        await member.run_scheduled("shop")
        listing = member.published_listings()["W7"] | {"deposit_minor": 15}
        member.execute(rpc(AddListing), sku="W7", listing=listing)
        for status in ("draft", "publish"):
            shop.update_product(shop.products[4], status=status)
            await member.run_scheduled("shop")
            assert member.published_listings().get("W7") == (listing if status == "publish" else None)
