"""Tests for feed runs: change detection, safety checks, scheduling and input validation."""

from __future__ import annotations

import asyncio
import io
import os
import zipfile
from functools import partial
from unittest.mock import Mock, patch

import pytest
from aiohttp import web

from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError
from coopnode.common.i18n import Message, use_locale
from coopnode.modules.feeds import file_source, safety_checks
from coopnode.modules.feeds.hooks import list_warnings
from coopnode.modules.feeds.operations import build_feed_config
from coopnode.modules.feeds.rpc_schemas import AddFeed, GetFeedLog, PauseFeed, RemoveFeed
from coopnode.modules.feeds.run_log import FeedRunStatus, FeedTrigger
from coopnode.modules.feeds.tables import FeedTable
from coopnode.modules.feeds.writeback.tables import FeedSaleTable
from coopnode.node.inventory.rpc_schemas import AddListing, ChangeStock, GetInventoryItem
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.storage import Transaction
from coopnode.protocol.durations import MINUTE_S
from coopnode.shop.imports import pipeline as import_pipeline
from coopnode.shop.imports.exporters import operations as export_operations
from coopnode.shop.imports.exporters.registry import FORMATS
from coopnode.shop.imports.grid.recipes import EditCell, Recipe, RowKey, save_recipe
from coopnode.shop.imports.rpc_schemas import GetLastImport
from tests.modules.feeds.harness import HEADER, FeedHarness, make_rows, serve_http
from tests.support.rpc import rpc


async def test_only_changes_are_published(member: FeedHarness) -> None:
    member.add_feed(member.write_csv(*make_rows(10)))
    first = await member.run_feed()
    assert (first.status, first.read, first.new, first.changed, first.removed) == (
        FeedRunStatus.PUBLISHED,
        10,
        10,
        0,
        0,
    )
    member.published.clear()
    assert (await member.run_feed()).status is FeedRunStatus.UNCHANGED
    assert member.published == []
    member.write_csv(*make_rows(9), "a009,Article 9,11.00,10", "b,New,1.00,1")
    second = await member.run_feed()
    assert (second.new, second.changed, second.removed) == (1, 1, 0)
    assert member.published == [3]  # One changed listing, and one new listing with its stock.
    assert [item.price.text for item in second.differences if item.price] == ["1.00 EUR", "11.00 EUR"]


async def test_dry_run_reports_changes_without_applying_them(member: FeedHarness) -> None:
    member.add_feed(member.write_csv(*make_rows(3)))
    dry_run = await member.run_feed(dry_run=True)
    assert (dry_run.status, dry_run.new, len(dry_run.differences)) == (FeedRunStatus.DRY_RUN, 3, 3)
    assert member.stock() == {}
    assert member.run_log() == []


EXPECTED_STOCK = {
    "remove": {"a000": "1", "a001": "2", "a002": "3"},
    "sold-out": {"a000": "1", "a001": "2", "a002": "3", "a003": "0"},
    "keep": {"a000": "1", "a001": "2", "a002": "3", "a003": "4"},
}


@pytest.mark.parametrize("missing", EXPECTED_STOCK)
async def test_missing_products_follow_configured_action(member: FeedHarness, missing: str) -> None:
    member.add_feed(member.write_csv(*make_rows(4)), missing_policy=missing)
    await member.run_feed()
    member.write_csv(*make_rows(3))
    assert (await member.run_feed()).removed == (missing != "keep")
    assert {sku: member.stock()[sku] for sku in member.published_listings()} == EXPECTED_STOCK[missing]
    assert (await member.run_feed()).status is FeedRunStatus.UNCHANGED  # The product is counted as missing only once.


async def test_manually_added_product_is_never_removed(member: FeedHarness) -> None:
    member.execute(rpc(AddListing), sku="mine", listing={"title": "Repairs"}, quantity_milli=1_000)
    member.add_feed(member.write_csv(*make_rows(2)))
    await member.run_feed()
    assert member.stock() == {"a000": "1", "a001": "2", "mine": "1"}


async def test_product_belongs_to_first_feed_that_imports_it(member: FeedHarness) -> None:
    member.add_feed(member.write_csv(*make_rows(4)))
    await member.run_feed()
    member.add_feed(member.write_csv("a000,Other,9.00,99", "z,New,1.00,5", name="second.csv"), name="second")
    second = await member.run_feed("second")
    assert (second.new, second.foreign_records) == (1, 2)
    assert member.stock()["a000"] == "1"
    member.execute(rpc(RemoveFeed), name="till")
    assert member.stock()["a000"] == "1"  # The feed's products remain.
    await member.run_feed("second")
    assert member.stock()["a000"] == "99"


BROKEN_EXPORTS = {
    "an empty export": [],
    "half of the rows": make_rows(5),
    "prices in cents": make_rows(10, price="0.10"),
    "prices without a point": make_rows(10, price="1000.00"),
    "a till that was counted empty": [row.rpartition(",")[0] + ",0" for row in make_rows(10)],
    "no quantities": [row.rpartition(",")[0] + "," for row in make_rows(10)],
    "another format": ["nonsense,,x,y"] * 10,
}


@pytest.mark.parametrize("case", BROKEN_EXPORTS)
async def test_broken_export_requires_confirmation(member: FeedHarness, case: str) -> None:
    member.add_feed(member.write_csv(*make_rows(10)))
    await member.run_feed()
    before = member.stock()
    member.write_csv(*BROKEN_EXPORTS[case])
    run = await member.run_feed()
    assert run.status is FeedRunStatus.NEEDS_CONFIRMATION
    assert str(run.error_message).endswith(".")
    assert member.stock() == before
    (note,) = member.context.database.read(rpc(GetStatus), member.context)["warnings"]
    assert note.startswith(f"Feed till is paused and needs confirmation: {run.error_message}")
    assert "coopnode feed accept till" in note


@pytest.mark.parametrize("case", ["an empty export", "half of the rows", "prices in cents", "no quantities"])
async def test_broken_export_is_published_without_safety_checks(
    member: FeedHarness, case: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control for the previous test."""
    member.add_feed(member.write_csv(*make_rows(10)))
    await member.run_feed()
    monkeypatch.setattr("coopnode.modules.feeds.apply_changes.check_impact", lambda *_: None)
    monkeypatch.setattr("coopnode.shop.imports.diff.ImportDiff.iter_warnings", lambda *_: ())
    member.write_csv(*BROKEN_EXPORTS[case])
    assert (await member.run_feed()).status is FeedRunStatus.PUBLISHED


async def test_confirmation_covers_only_the_reported_changes(member: FeedHarness) -> None:
    member.add_feed(member.write_csv(*make_rows(10)))
    await member.run_feed()
    member.write_csv(*make_rows(5))
    assert (await member.run_feed()).status is FeedRunStatus.NEEDS_CONFIRMATION
    member.write_csv(*make_rows(1))  # Removes more than the seller was asked to confirm.
    assert (await member.run_feed(accept=True)).status is FeedRunStatus.NEEDS_CONFIRMATION
    assert len(member.stock()) == 10
    assert (await member.run_feed(accept=True)).status is FeedRunStatus.PUBLISHED
    assert len(member.published_listings()) == 1
    assert member.context.database.read(rpc(GetStatus), member.context)["warnings"] == []


async def test_missing_products_are_paused_after_invalid_rows(member: FeedHarness) -> None:
    member.add_feed(member.write_csv(*make_rows(10)))
    await member.run_feed()
    member.write_csv(*make_rows(8), "a008,,1.00,1")
    run = await member.run_feed()
    assert (run.invalid, run.removed, run.paused, member.is_degraded("till")) == (1, 0, 2, True)
    assert "row 10: " in str(run.bad_rows[0])
    assert "Correct them in the source" in str(run.error_message)
    assert len(member.stock()) == 10


def test_small_changes_need_no_confirmation() -> None:
    assert not safety_checks.check_impact(safety_checks.FeedImpact(before=4, read=2, removed=2))
    assert safety_checks.check_impact(safety_checks.FeedImpact(before=1, read=1, removed=1))
    assert not safety_checks.check_impact(safety_checks.FeedImpact(read=5))


# Scheduling


async def test_file_is_read_once_it_stops_changing(member: FeedHarness) -> None:
    path = member.write_csv(*make_rows(3))
    member.add_feed(path)

    async def tick_and_count() -> int:
        await member.tick(6)
        return len(member.stock())

    assert [await tick_and_count(), await tick_and_count()] == [0, 3]
    with path.open("a") as file:  # Simulate an export that is written row by row.
        for number in range(3, 6):
            file.write(f"a{number:03d},Article,10.00,1\n")
            file.flush()
            assert await tick_and_count() == 3
    assert [await tick_and_count(), await tick_and_count()] == [6, 6]
    assert [run.trigger for run in member.run_log()] == ["file_change", "file_change"]


async def test_partial_file_is_read_without_stability_check(member: FeedHarness) -> None:
    """Control for the previous test."""
    path = member.write_csv(*make_rows(3))
    member.add_feed(path)
    member.scheduler._file_polls["till"] = 0, file_source.get_fingerprint(build_feed_config(AddFeed("till", str(path))))
    await member.tick()
    assert len(member.stock()) == 3


async def test_newest_file_in_directory_is_used(member: FeedHarness) -> None:
    member.write_csv(*make_rows(1), name="monday.csv")
    member.add_feed(member.directory)
    assert (await member.run_feed()).new == 1
    later = member.write_csv(*make_rows(3), name="tuesday.csv")
    member.write_csv(*make_rows(9), name="wednesday.csv.part")
    member.write_csv(*make_rows(9), name=".hidden.csv")
    os.utime(later, ns=(2 * 10**18, 2 * 10**18))
    assert (await member.run_feed()).read == 3


async def test_url_may_point_to_archive(member: FeedHarness) -> None:
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w") as archive:
        archive.writestr("export/stock.csv", HEADER + "\n".join(make_rows(3)))

    async def shop(_: web.Request) -> web.Response:
        return web.Response(body=buffer.getvalue(), content_type="application/zip")

    async with serve_http(shop) as url:
        member.add_feed(f"{url}/export.zip")
        assert (await member.run_feed()).new == 3


async def test_unexpected_error_is_reported_and_backs_off(member: FeedHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    member.add_feed(member.directory / "stock.csv")
    monkeypatch.setattr("coopnode.modules.feeds.scheduler.fetch_source", Mock(side_effect=KeyError("secret")))
    assert (await member.run_feed()).status is FeedRunStatus.FAILED
    (note,) = member.context.database.read(rpc(GetStatus), member.context)["warnings"]
    assert note.startswith("Feed till is failing: Unexpected KeyError.")
    assert "secret" not in note
    feed_log = member.context.database.read(rpc(GetFeedLog), member.context, name="till")
    assert feed_log["next_run_ms"] == member.clock.now_us // 1_000 + MINUTE_S * 1_000


async def test_failures_back_off_exponentially(member: FeedHarness) -> None:
    path = member.directory / "later.csv"
    member.add_feed(path)
    waits = []
    for _ in range(4):
        assert (await member.run_feed()).status is FeedRunStatus.FAILED
        feed_log = member.context.database.read(rpc(GetFeedLog), member.context, name="till")
        waits.append((feed_log["next_run_ms"] - member.clock.now_us // 1_000) // 1_000)
    assert waits == [MINUTE_S, 2 * MINUTE_S, 4 * MINUTE_S, 8 * MINUTE_S]
    assert len(member.run_log()) == 1  # Identical failures share one log entry.
    (note,) = member.context.database.read(rpc(GetStatus), member.context)["warnings"]
    assert note == f"Feed till is failing: File {path} does not exist. Check the path."
    path.write_text("sku,title\nA,Bread\n", "utf-8")
    assert (await member.run_feed()).status is FeedRunStatus.PUBLISHED
    assert member.context.database.read(rpc(GetStatus), member.context)["warnings"] == []


async def test_stored_errors_are_translated_when_shown(member: FeedHarness) -> None:
    path = member.directory / "later.csv"
    member.add_feed(path)
    await member.run_feed()
    with use_locale("de"):
        (warning,) = member.context.database.read(list_warnings)
        expected = Message("File {path} does not exist. Check the path.", path=path).translate()
    assert "does not exist" not in expected
    assert warning.endswith(expected)


async def test_paused_feed_is_not_scheduled(member: FeedHarness) -> None:
    member.add_feed(member.write_csv(*make_rows(3)))
    member.execute(rpc(PauseFeed), name="till")
    for _ in range(3):
        await member.tick(60)
    assert member.stock() == {}
    assert (await member.run_feed()).new == 3


async def test_feed_run_and_import_are_mutually_exclusive(member: FeedHarness) -> None:
    member.add_feed(member.write_csv(*make_rows(3)))
    with import_pipeline.acquire_import_lock(member.context.data_dir):
        with pytest.raises(NodeError, match="Another import"):
            await member.run_feed()
        for _ in range(3):
            await member.tick(60)  # The scheduler retries later.
    assert member.run_log() == []


@pytest.mark.parametrize("trigger", [FeedTrigger.SCHEDULE, FeedTrigger.WEBHOOK, FeedTrigger.MANUAL])
async def test_feed_waits_between_downloads_during_an_import(member: FeedHarness, trigger: FeedTrigger) -> None:
    downloads = []

    async def shop(request: web.Request) -> web.Response:
        downloads.append(request)
        return web.Response(text=HEADER + "a,Apple,1.00,1\n")

    async with serve_http(shop) as url:
        member.add_feed(f"{url}/stock.csv")
        if trigger is not FeedTrigger.SCHEDULE:
            member.scheduler.wake("till", trigger)
        with import_pipeline.acquire_import_lock(member.context.data_dir):
            for _ in range(3):
                await member.tick(1)
        assert len(downloads) == 1
        await member.tick(60)
    assert [(run.trigger, run.new) for run in member.run_log()] == [(trigger, 1)]


async def test_webhook_does_not_replace_the_sellers_confirmation(member: FeedHarness) -> None:
    member.add_feed(member.write_csv(*make_rows(30)))
    await member.run_feed()
    member.write_csv(*make_rows(30, price="1.00"))
    assert (await member.run_feed()).status is FeedRunStatus.NEEDS_CONFIRMATION
    member.scheduler.wake("till", FeedTrigger.MANUAL, accept=True)
    member.scheduler.wake("till")
    await member.tick()
    assert member.run_log()[0].status is FeedRunStatus.PUBLISHED


# Input validation


@pytest.mark.parametrize(
    ("name", "source", "options", "message"),
    [
        ("Till 1", "/x", {}, "is not a valid feed name"),
        ("till", "stock.csv", {}, "Use an absolute path"),
        ("till", "/x", {"kind": "sap"}, "Unknown feed kind"),
        ("till", "/x", {"missing_policy": "burn"}, "remove, sold-out, keep"),
        ("till", "/x", {"currency": "euro"}, "not a currency code"),
        ("till", "https://x.example", {"interval_s": 5}, "must be 60 to"),
        ("till", "ftp://x.example", {"kind": "url"}, "Enter the URL of the shop or file"),
        ("till", "https://me:pass@x.example", {}, "Remove the user name and password"),
        ("till", "http://x.example", {"secret": "a:b"}, "the credentials can be intercepted"),
        ("till", "https://x.example", {"secret": "a\nb"}, "Copy them again"),
    ],
)
def test_invalid_feed_settings_are_rejected(
    member: FeedHarness, name: str, source: str, options: dict[str, str], message: str
) -> None:
    with pytest.raises(InvalidInputError, match=message):
        member.add_feed(source, name=name, **options)


async def test_feed_names_are_unique(member: FeedHarness) -> None:
    member.add_feed("/x")
    with pytest.raises(InvalidInputError, match="already"):
        member.add_feed("/y")
    assert member.add_feed("/y", replace=True)["source"] == "/y"
    with pytest.raises(NotFoundError, match="coopnode feed list"):
        await member.run_feed("other")


async def test_webhook_calls_are_coalesced(member: FeedHarness) -> None:
    member.add_feed(member.write_csv(*make_rows(3)))
    for _ in range(5):
        member.scheduler.wake("till")
        await member.tick(1)
    assert [run.trigger for run in member.run_log()] == ["webhook"]
    await member.tick(10)
    assert len(member.run_log()) == 2


async def test_slow_source_does_not_block_other_feeds(member: FeedHarness) -> None:
    is_open = asyncio.Event()

    async def shop(_: web.Request) -> web.Response:
        await is_open.wait()
        return web.Response(text=HEADER + "slow,Slow,1.00,1\n")

    async with serve_http(shop) as url:
        member.add_feed(f"{url}/stock.csv", name="a-shop")
        await member.scheduler.poll()
        member.add_feed(member.write_csv(*make_rows(3)))
        assert (await member.run_feed()).new == 3
        assert member.run_log("a-shop") == []
        is_open.set()
        await member.scheduler.wait_idle()
    assert member.stock()["slow"] == "1"


async def test_stock_is_removed_from_dropped_location(member: FeedHarness) -> None:
    def write_locations(*locations: str) -> None:
        rows = "".join(f"a,Bread,{location},5\n" for location in locations)
        (member.directory / "stock.csv").write_text(f"sku,title,location,quantity\n{rows}b,Flour,,1\n", "utf-8")

    def get_stock() -> list[tuple[str, int | None]]:
        iter_products = export_operations.InventorySnapshot
        products = member.context.database.read(lambda tx: list(iter_products(tx, member.context)))
        return [(item.location, item.quantity_milli) for item in products[0].stock]

    write_locations("", "north")
    member.add_feed(member.directory / "stock.csv")
    for locations in (["", "north"], ["south"], ["north", "south"], [""]):
        write_locations(*locations)
        await member.run_feed()
        assert get_stock() == [("", 5_000 * len(locations))]


async def test_confirmation_stays_pending_while_source_is_unchanged(member: FeedHarness) -> None:
    count = 10

    async def shop(request: web.Request) -> web.Response:
        tag = f'"{count}"'
        if request.headers.get("If-None-Match") == tag:
            return web.Response(status=304)
        return web.Response(text=HEADER + "\n".join(make_rows(count)), headers={"ETag": tag})

    async with serve_http(shop) as url:
        member.add_feed(f"{url}/stock.csv")
        await member.tick()
        count = 1
        for _ in range(3):
            await member.tick(1_000)
            (note,) = member.context.database.read(rpc(GetStatus), member.context)["warnings"]
            assert "9 of 10 products have disappeared at once." in note
    assert [run.status for run in member.run_log()] == ["needs_confirmation", "published"]


@pytest.mark.parametrize(
    ("change", "local_change"),
    [(-1, -1), (1, 1), (-1, -9), (-1, 0)],
    ids=["sale", "return", "answer of the shop", "not counted here"],
)
async def test_sales_between_any_two_steps_are_deducted_once(
    member: FeedHarness, monkeypatch: pytest.MonkeyPatch, change: int, local_change: int
) -> None:
    member.add_feed(member.write_csv("x,X,1.00,500"), sales_policy="included")  # like a web shop
    await member.run_feed()
    member.write_csv("x,X,1.00,600", *(f"n{number},Nail,1.00,1" for number in range(4_000)))
    steps = list[str]()
    sales = list[str]()

    def sell(tx: Transaction) -> None:
        rpc(ChangeStock)(tx, member.context, changes=[{"sku": "x", "delta_milli": 1_000 * local_change}])
        assert tx.table(FeedSaleTable).add(f"sale {len(steps)}", "x", "", change, member.context.env.now_ms())

    def sell_first(name: str, *arguments: object) -> object:
        steps.append(name)
        if change == local_change or int(member.execute(rpc(GetInventoryItem), sku="x")["quantity"]) <= 500:
            sales.append(name)
            member.context.write(sell)
        return getattr(FeedHarness, name)(member, *arguments)

    for name in ("read", "write", "run_action"):
        monkeypatch.setattr(member, name, partial(sell_first, name))
    assert (await member.run_feed()).new == 4_000
    assert steps.count("run_action") > 8
    assert member.context.write(lambda tx: tx.table(FeedTable).count_owned_records("till", "stock")) == 4_001
    assert member.execute(rpc(GetInventoryItem), sku="x")["quantity"] == str(600 + change * len(sales))
    assert member.execute(rpc(GetLastImport))["last"] is None


async def test_run_that_was_never_committed_claims_nothing(member: FeedHarness) -> None:
    member.execute(rpc(AddListing), sku="own", listing={"title": "Own"})
    member.add_feed(member.write_csv(*make_rows(20), "own,Other,1.00,5"))
    with patch("coopnode.shop.imports.operations.commit_import", side_effect=NodeError("Disk full.")):
        assert (await member.run_feed()).error_message
    member.write_csv(*make_rows(20))
    assert (await member.run_feed()).new == 20
    assert "own" in member.stock()


async def test_feed_removed_during_run_changes_nothing(member: FeedHarness) -> None:
    async def shop(_: web.Request) -> web.Response:
        member.remove_feed("till")
        return web.Response(text=HEADER + "\n".join(make_rows(3)))

    async with serve_http(shop) as url:
        member.add_feed(f"{url}/stock.csv")
        assert "removed during the run" in str((await member.run_feed()).error_message)
    assert member.stock() == {}
    member.add_feed(member.write_csv(*make_rows(3)), name="other")
    assert (await member.run_feed("other")).new == 3


async def test_reimporting_own_export_loses_no_data(member: FeedHarness) -> None:
    member.add_feed(member.write_csv(*make_rows(3)))
    await member.run_feed()
    member.remove_feed("till")
    path = member.directory / "feed.xml"

    def export(tx: Transaction) -> str:
        products = export_operations.InventorySnapshot(tx, member.context)
        return "".join(FORMATS["google"].write(products, export_operations.get_seller_info(tx, member.context)))

    path.write_text(member.context.database.read(export), "utf-8")
    before = member.stock()
    member.add_feed(path, "back")
    assert (await member.run_feed("back")).status is FeedRunStatus.UNCHANGED
    assert member.stock() == before  # Google feeds carry no quantities.


async def test_suspicious_unread_column_is_confirmed_once(member: FeedHarness) -> None:
    file = member.directory / "stock.csv"
    file.write_text("sku,title,price,Rabattgruppe\nA,Flour,2.40,10%\n")
    member.add_feed(file)
    run = await member.run_feed()
    assert (run.status, member.stock()) == (FeedRunStatus.NEEDS_CONFIRMATION, {})
    assert "not read: Rabattgruppe (10%)" in str(run.error_message)
    assert (await member.run_feed(accept=True)).new == 1
    file.write_text("sku,title,price,Rabattgruppe\nA,Flour,2.50,15%\n")
    assert (await member.run_feed()).status is FeedRunStatus.PUBLISHED


async def test_recipe_that_no_longer_fits_stops_the_feed(member: FeedHarness) -> None:
    edit = EditCell(RowKey({"name": "Tea", "price": "42"}), "price", "4.20")
    save_recipe(member.context.data_dir.columns, Recipe({"name": "title", "price": "price"}, steps=(edit,)))
    file = member.directory / "stock.csv"
    file.write_text("Name,Price\nTea,42\n")
    member.add_feed(file)
    await member.run_feed()
    assert (await member.run_feed(accept=True)).new == 1
    file.write_text("Name,Price\nTea,4\n")
    run = await member.run_feed()
    assert run.status is FeedRunStatus.NEEDS_CONFIRMATION
    assert "no longer fits the file" in str(run.error_message)
    assert member.published_listings()["tea"]["price_minor"] == 420


async def test_price_list_does_not_remove_products(member: FeedHarness) -> None:
    for sku in "abc":
        member.execute(rpc(AddListing), sku=sku, listing={"title": sku}, quantity_milli=1_000)
    file = member.directory / "prices.csv"
    file.write_text("sku,price\na,1\nb,2\nc,3\n")
    member.add_feed(file)
    assert (await member.run_feed()).changed == 3
    file.write_text("sku,price\na,1\nb,2.10\n")
    assert (await member.run_feed()).changed == 1
    assert list(member.published_listings()) == ["a", "b", "c"]


async def test_source_without_names_does_not_delete_products(member: FeedHarness) -> None:
    file = member.write_csv(*make_rows(3))
    member.add_feed(file)
    await member.run_feed()
    file.write_text("sku,price,quantity\na000,10.00,1\na001,10.00,2\n")
    assert "columns have changed" in str((await member.run_feed()).error_message)
    assert member.stock()["a002"] == "3"
    await member.run_feed(accept=True)
    assert member.stock() == {"a000": "1", "a001": "2", "a002": "0"}


async def test_each_new_zero_price_similar_sku_and_note_holds_the_feed(member: FeedHarness) -> None:
    file = member.directory / "stock.csv"
    header = "Nr;Name;VK\n"
    file.touch()
    member.add_feed(file)
    for rows, question in (
        ("a;Tea;2", "VK → price"),
        ("a;Tea;2\nb;Jam;0", "price of 0"),
        ("a;Tea;0\nb;Jam;3", "price of 0"),
        ("A;Tea;2\nb;Jam;3", "nearly the same"),
        ("A;Tea;2\nb;Jam;3\nPreise netto", "Preise netto"),
    ):
        file.write_text(f"{header}{rows}\n")
        run = await member.run_feed()
        assert (run.status, question in str(run.error_message)) == (FeedRunStatus.NEEDS_CONFIRMATION, True)
        await member.run_feed(accept=True)
        assert (await member.run_feed()).status is FeedRunStatus.UNCHANGED


@pytest.mark.parametrize(
    ("text", "old", "new", "question"),
    [
        ("sku,title,price,currency\na,Tea,10,{}", "EUR", "CZK", "its currency"),
        ("sku,title,price\na,Tea,10{}", " CHF", "", "its currency"),
        ("sku,title,price\na,Sofa,{}\nb,Jam,3\nc,Oil,4", "1299", "12.99", "fall to a third"),
        ("sku,title,price\na,Tea,{0}\nb,Jam,{0}\nc,Oil,{0}", "10", "6", "cost prices"),
        ("sku,title,price,unit\na,Tea,2,{}", "100 g", "kg", "unit or pack size"),
        ("sku,title,price,base_quantity\na,Nail,2,{}", "1", "100", "fall to a third"),
        ("sku,title,price,tax_included\na,Tea,2,{}", "no", "yes", "net and gross"),
        ("{}sku,title,price\na,Tea,2", "Prices plus VAT\n", "", "have changed"),
        ("sku,title,price,Pénznem\na,Tea,2,{0}\nb,Jam,3,{0}", "euró", "forint", "forint"),
        ("sku,title,price\na,Tea,{}", "2", "0", "price of 0"),
    ],
)
async def test_doubtful_price_holds_the_feed_every_time(
    member: FeedHarness, text: str, old: str, new: str, question: str
) -> None:
    member.add_feed(file := member.write_csv())
    for _ in range(2):
        file.write_text(text.format(old))
        await member.run_feed()
        await member.run_feed(accept=True)
        published = member.published_listings()
        file.write_text(text.format(new))
        assert question in str((await member.run_feed()).error_message)
        assert member.published_listings() == published
        await member.run_feed(accept=True)
        assert (await member.run_feed()).status is FeedRunStatus.UNCHANGED


async def test_confirmation_covers_only_the_price_that_was_shown(member: FeedHarness) -> None:
    member.add_feed(file := member.write_csv())
    for price in (100, 30, 20):
        file.write_text(f"sku,title,price\na,Tea,{price}\n")
        await member.run_feed(accept=price == 20)
    assert member.published_listings()["a"]["price_minor"] == 10_000
