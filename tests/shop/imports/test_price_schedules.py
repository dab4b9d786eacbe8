"""Tests that dated prices and sales begin and end on time."""

from __future__ import annotations

import asyncio
from datetime import UTC, date, datetime
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.node.catalog.schemas import CoordinatesSchema
from coopnode.node.inventory import periodic_tasks
from coopnode.node.inventory.rpc_schemas import (
    AddListing,
    GetProductVariants,
    RemoveListing,
    SalePrice,
    SaveProduct,
    UpdateProducts,
    VariantInput,
)
from coopnode.node.runtime.rpc_schemas import ProfileInput, SetProfile
from coopnode.node.storage.tables.jobs import JobStatus
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports import runner
from coopnode.shop.imports.models import DatedPrice, ImportedListing
from tests.shop.imports.importing_shop import ImportingShop
from tests.support.members import InMemoryCoop
from tests.support.web_harness import MemberNode, running_node

HONEY: ListingRecord = {"title": "Honey", "price_minor": 600, "currency": "EUR", "tax_included": False}
SALE = DatedPrice(400, "EUR", date(2030, 7, 1), date(2030, 7, 7), is_sale=True)


@pytest.fixture
def shop(net: InMemoryCoop) -> ImportingShop:
    shop = ImportingShop(net)
    shop.execute(
        SetProfile(ProfileInput("anna", place=CoordinatesSchema(lat_e7=525_200_000, lon_e7=134_000_000)))
    )  # Berlin
    assert shop.import_rows(ImportedListing("H", HONEY, dated_prices=(SALE,))).scheduled == 1
    return shop


def set_clock(shop: ImportingShop, utc_time: str) -> None:
    shop.net.clock.now_us = int(datetime.fromisoformat(utc_time).replace(tzinfo=UTC).timestamp()) * 1_000_000


def get_price_at(shop: ImportingShop, utc_time: str) -> Any:
    set_clock(shop, utc_time)
    periodic_tasks.catch_up(shop.context)
    return shop.get_listings()["H"].get("price_minor")


def test_sale_covers_whole_days_in_the_sellers_time_zone(shop: ImportingShop) -> None:
    assert get_price_at(shop, "2030-06-30T21:59:59") == 600
    assert get_price_at(shop, "2030-06-30T22:00:00") == 400
    assert shop.get_listings()["H"]["tax_included"] is False
    assert get_price_at(shop, "2030-07-07T21:59:59") == 400
    assert get_price_at(shop, "2030-07-07T22:00:00") == 600
    assert shop.get_listings()["H"] == HONEY
    assert shop.context.database.read(lambda tx: tx.imports.get_next_price_change_ms()) is None


async def test_node_catches_up_when_it_starts(shop: ImportingShop) -> None:
    assert get_price_at(shop, "2030-07-02T00:00") == 400
    set_clock(shop, "2030-08-01T00:00")
    async with running_node(MemberNode(shop.context, shop.net["anna"].lock)), asyncio.timeout(60):
        while shop.get_listings()["H"]["price_minor"] != 600:  # noqa: ASYNC110
            await asyncio.sleep(0.01)


def test_product_has_no_price_outside_its_periods(shop: ImportingShop) -> None:
    periods = (
        DatedPrice(500, "EUR", date(1, 1, 1), date(2019, 12, 31)),
        DatedPrice(800, "EUR", date(2031, 1, 1), date(2031, 12, 31)),
        DatedPrice(900, "EUR", datetime(2033, 1, 1, 12, tzinfo=UTC), date(9999, 12, 31)),
    )
    shop.execute(RemoveListing("H"))
    shop.import_rows(ImportedListing("H", {"title": "Honey"}, dated_prices=periods))
    times = ("2030-07-02T00:00", "2031-05-01T00:00", "2033-01-01T11:59", "2033-01-01T12:00")
    assert [get_price_at(shop, time) for time in times] == [None, 800, None, 900]
    shop.import_text("sku,title,price\nH,Honey,9.50\n")
    assert get_price_at(shop, "2034-01-01T00:00") == 950


@pytest.mark.parametrize(("price", "during", "after"), [("7.00", 400, 700), ("3.00", 300, 300), ("4.00", 400, 600)])
def test_price_list_during_a_sale(shop: ImportingShop, price: str, during: int, after: int) -> None:
    get_price_at(shop, "2030-07-02T00:00")
    shop.import_text(f"sku,title,price\nH,Honey,{price}\n")
    assert [get_price_at(shop, "2030-07-03T00:00"), get_price_at(shop, "2030-08-01T00:00")] == [during, after]


def test_sale_does_not_hide_an_implausible_regular_price(shop: ImportingShop) -> None:
    get_price_at(shop, "2030-07-02T00:00")
    outcome = shop.import_text("sku,title,price\nH,Honey,600.00\n")
    assert outcome.preview is not None
    (change,) = outcome.preview.differences
    assert change.fields == ["price_minor"]
    assert "from 6.00 EUR to 600.00 EUR" in str(outcome.preview.warnings[0]).replace(" + tax", "")
    assert not outcome.is_imported


@pytest.mark.parametrize(("edited", "during"), [("2030-06-01T00:00", 400), ("2030-07-02T00:00", 550)])
def test_price_set_by_hand_becomes_the_regular_price(shop: ImportingShop, edited: str, during: int) -> None:
    get_price_at(shop, edited)
    shop.execute(UpdateProducts(["H"], "set_price", "5.50"))
    assert [get_price_at(shop, "2030-07-03T00:00"), get_price_at(shop, "2030-08-01T00:00")] == [during, 550]


def test_sale_can_be_canceled_by_a_file_or_an_undo(shop: ImportingShop) -> None:
    get_price_at(shop, "2030-07-02T00:00")
    shop.import_rows(ImportedListing("H", HONEY, dated_prices=()))
    assert shop.get_listings()["H"] == HONEY
    runner.undo_import(shop.execute)
    assert [get_price_at(shop, "2030-07-03T00:00"), get_price_at(shop, "2030-08-01T00:00")] == [400, 600]


NEW_TERMS = [{"currency": "CHF"}, {"base_quantity": 10}, {"tax_included": True}, {"unit": "KGM"}]


@pytest.mark.parametrize("terms", NEW_TERMS)
def test_new_price_on_other_terms_ends_the_sale(shop: ImportingShop, terms: ListingRecord) -> None:
    assert get_price_at(shop, "2030-07-02T00:00") == 400
    shop.import_rows(ImportedListing("H", {"price_minor": 1_200, "currency": "EUR"} | terms))
    assert shop.get_listings()["H"]["price_minor"] == 1_200


@pytest.mark.parametrize("terms", NEW_TERMS)
@pytest.mark.parametrize("day", ["2030-06-01", "2030-07-02"], ids=["scheduled", "running"])
def test_editor_does_not_carry_a_sale_over_to_other_terms(shop: ImportingShop, terms: ListingRecord, day: str) -> None:
    get_price_at(shop, f"{day}T00:00")
    (item,) = shop.execute(GetProductVariants("H")).variants
    listing = item.listing | {"price_minor": 1_200} | terms
    with pytest.raises(InvalidInputError, match="Change or end the sale") as refusal:
        shop.execute(SaveProduct([VariantInput("H", listing, sale=item.sale)]))
    assert refusal.value.field == "sale_price0"
    shop.execute(SaveProduct([VariantInput("H", listing, sale=SalePrice("9.00", "2030-07-01", "2030-07-07"))]))
    assert [get_price_at(shop, "2030-07-03T00:00"), get_price_at(shop, "2030-08-01T00:00")] == [900, 1_200]


@pytest.mark.parametrize("terms", NEW_TERMS)
def test_replacing_a_product_on_other_terms_cancels_its_sale(shop: ImportingShop, terms: ListingRecord) -> None:
    shop.execute(AddListing("H", {**HONEY, "price_minor": 1_200, **terms}))
    assert get_price_at(shop, "2030-07-03T00:00") == 1_200


def test_tiers_added_to_an_export_during_a_sale_are_kept(shop: ImportingShop) -> None:
    assert get_price_at(shop, "2030-07-02T00:00") == 400
    assert shop.import_text("sku,price,price_tiers\nH,4.00,10: 3.50\n").is_imported
    assert get_price_at(shop, "2030-08-01T00:00") == 600
    assert shop.get_listings()["H"]["price_tiers"] == [[10, 350]]


def test_unreadable_schedule_is_set_aside_and_other_prices_change(shop: ImportingShop) -> None:
    shop.import_rows(ImportedListing("A", HONEY, dated_prices=(SALE,)))
    schedule = shop.context.database.read(lambda tx: tx.imports.get_schedules([b"A"]))[b"A"]
    shop.context.write(lambda tx: tx.imports.save_schedule(b"A", 0, schedule[:-1]))
    assert get_price_at(shop, "2030-07-02T00:00") == 400
    job = shop.context.database.read(lambda tx: tx.jobs.get("price_change", "A"))
    assert job is not None
    assert (job.status, job.origin, shop.get_listings()["A"]["price_minor"]) == (JobStatus.FAILED, "A", 600)
