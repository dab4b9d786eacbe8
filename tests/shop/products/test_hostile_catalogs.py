"""Invalid, failing and very many listings of one member leave the other members' offers in place."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.catalog.search import documents, listing_indexer, stock_indexer
from coopnode.node.catalog.search.indexer import SearchIndexer
from coopnode.node.catalog.shipping_terms import list_shipping_terms
from coopnode.node.catalog.skipped_records import RECORD_JOB, load_valid_counts
from coopnode.node.state.context import NodeContext
from coopnode.node.storage.tables.jobs import JobRow
from coopnode.protocol.encoding import encode
from tests.support.web_harness import (
    LocalCoop,
    listing_record,
    raw_listing_record,
    running_node,
    stock_record,
    wait_until,
)

pytestmark = pytest.mark.self_hosted
GTIN = "4006381333931"
FLOUR = {"title": "Flour", "brand": "z", "currency": "EUR", "price_minor": 100}
DEEP_LISTING = b"\x82\xa5title\xa5flour\xa1z" + b"\x91" * 2_000 + b"\x01"


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    with closing(LocalCoop(tmp_path)) as coop:
        wheat = listing_record("wheat", "Wheat flour 1 kg", price_minor=350, currency="EUR", gtin=GTIN)
        coop.create("Mill", "Mallory")[0].publish_records(
            [wheat, stock_record("wheat", updated_at_ms=1, available=True)]
        )
        yield coop


def flood(coop: LocalCoop, **fields: Any) -> None:
    listings = [raw_listing_record(f"g{n}", FLOUR | {"mpn": f"m{n}"} | fields) for n in range(300)]
    coop.shops[1].publish_records(
        listings + [stock_record(f"g{n}", updated_at_ms=1, available=True) for n in range(300)]
    )
    coop.sync()


def list_skipped(context: NodeContext) -> list[JobRow]:
    return context.database.read(lambda tx: tx.jobs.list_failing(100, kind=RECORD_JOB.name))


def start_and_count(context: NodeContext) -> int:
    """Index as a start of the node does, and return the number of matches for "flour"."""
    started = SearchIndexer(context.data_dir.index, context.database)
    with closing(started.index):
        started.catch_up_sync()
        return started.search("flour", 1, 0).total


async def test_invalid_listings_take_no_place_and_are_not_counted(coop: LocalCoop) -> None:
    flood(coop, url="x")
    mallory = coop.shops[1].context.member_id
    async with running_node(coop.shops[0]) as shop:
        results = await shop.json("/api/v1/products?q=flour")
        assert (results["total"], len(results["products"])) == (1, 1)
        assert {count["count"] for facet in results["facets"] for count in facet["counts"]} == {1}
        assert (await shop.json(f"/api/v1/members/{mallory.hex()}"))["listings"] == 0
        assert mallory.hex() not in (await shop.get("/sitemap.xml")).text
        assert {(job.member_id, "'url'" in str(job.cause)) for job in list_skipped(shop.node.context)} == {
            (mallory, True)
        }


def test_deep_listing_is_skipped_through_restart_and_rebuild_until_it_is_corrected(coop: LocalCoop) -> None:
    mill = coop.shops[0].context
    mallory = coop.shops[1]
    mallory.publish_records([("listing", b"deep", DEEP_LISTING)])
    coop.sync()
    assert start_and_count(mill) == start_and_count(mill) == 1
    shutil.rmtree(mill.data_dir.index)
    assert start_and_count(mill) == 1
    assert [(job.member_id, job.payload) for job in list_skipped(mill)] == [(mallory.context.member_id, b"deep")]
    mallory.publish_records([listing_record("deep", "Flour")])
    coop.sync()
    assert (start_and_count(mill), list_skipped(mill), mill.database.read(load_valid_counts)) == (2, [], {})


@pytest.mark.parametrize(
    ("module", "name"),
    [
        (documents, "build_documents"),
        (stock_indexer, "_decode_stock"),
        (stock_indexer, "_get_location"),
        (listing_indexer, "load_mappings"),
    ],
)
async def test_record_that_raises_is_set_aside_and_can_be_retried(
    coop: LocalCoop, monkeypatch: pytest.MonkeyPatch, module: Any, name: str
) -> None:
    mallory = coop.shops[1].context.member_id
    stock = stock_record("odd", updated_at_ms=2, available=True)
    coop.shops[1].publish_records([listing_record("odd", "Flour"), stock])
    coop.sync()
    function = getattr(module, name)
    poison = [mallory, coop.shops[1].context.publisher.stream, stock[2]]
    monkeypatch.setattr(module, name, lambda *args: 1 / 0 if any(arg in poison for arg in args) else function(*args))
    async with running_node(coop.shops[0]) as shop:
        await shop.publish(listing_record("rye", "Rye flour"))
        assert (await shop.json("/api/v1/products?q=rye"))["total"] == 1
        (job,) = list_skipped(shop.node.context)
        assert (job.member_id, "ZeroDivisionError" in str(job.cause)) == (mallory, True)
        poison.clear()
        await shop.node.write(lambda tx: tx.jobs.restart(job_id=job.job_id))
        await wait_until(lambda: not list_skipped(shop.node.context))
        assert (await shop.json("/api/v1/products?q=flour&in_stock=1"))["total"] == 2


@pytest.mark.parametrize("fields", [{}, {"gtin": GTIN, "title": "Wheat flour 1 kg"}], ids=["products", "copies"])
async def test_rival_stays_visible_wherever_the_catalog_is_searched(coop: LocalCoop, fields: dict[str, Any]) -> None:
    flood(coop, **fields)
    async with running_node(coop.shops[0]) as shop:
        for path in () if fields else ("/", "/?q=flour", "/?q=flour&sort=price", "/api/v1/products?q=flour"):
            assert "Wheat flour" in (await shop.get(path)).text, path
        first = await shop.json("/api/v1/products?q=flour&grouping=none")
        second = await shop.get(f"/api/v1/products?q=flour&grouping=none&cursor={first['cursor']}")
        assert (second.json()["total"], '"wheat"' in second.text) == (301, False)
        assert '"wheat"' in (await shop.get("/api/v1/listings?q=flour")).text
        assert '"wheat"' in (await shop.request("POST", "/api/v1/shopping-lists/match", json={"text": "flour"})).text
        if fields:
            assert ":wheat" in (await shop.request("POST", "/quick-order", data={"text": f"{GTIN} 1"})).text


@pytest.mark.parametrize("limit", ["MAX_BOUNDED_RECORDS", "MAX_BOUNDED_BYTES"])
def test_pages_read_a_bounded_part_of_a_sellers_policies(
    coop: LocalCoop, monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    values = [encode({"kind": "shipping", "name": f"parcel {n}", "fee_minor": 1, "currency": "EUR"}) for n in range(9)]
    coop.shops[1].publish_records(("policy", b"shipping/%d" % n, value) for n, value in enumerate(values))
    coop.sync()
    monkeypatch.setattr(
        f"coopnode.node.storage.tables.catalogs.{limit}", 3 * (len(values[0]) if "BYTES" in limit else 1)
    )
    assert len(coop.shops[0].context.database.read(list_shipping_terms, coop.shops[1].context.member_id)) == 3
