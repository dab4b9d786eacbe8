"""Reorder points and barcode lookup in the admin pages."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.shopping.reorder.rpc_schemas import SetReorderRule
from coopnode.node.inventory.rpc_schemas import AddListing, GetInventoryItem, SetStock
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, listing_record, running_node, stock_record, wait_until

GTIN = "4006381333931"


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    local_coop.create("Anna's Tools", "Ben's Paper", "Cleo's Pens")
    marker = {"gtin": GTIN, "category": ["Office", "Pens"], "brand": "Stabilo", "price_minor": 200, "currency": "EUR"}
    local_coop.shops[1].publish_records(
        [
            listing_record("M1", title="Marker yellow", **marker),
            stock_record("M1", updated_at_ms=1, quantity_milli=40_000),
        ]
    )
    with_image = {**marker, "image_urls": ["https://pens.example/marker.jpg"], "price_minor": 150}
    local_coop.shops[2].publish_records(
        [
            listing_record("P-7", title="Marker yellow", **with_image),
            stock_record("P-7", updated_at_ms=1, quantity_milli=40_000),
        ]
    )
    local_coop.sync()
    yield local_coop
    local_coop.close()


@pytest.fixture
async def member(coop: LocalCoop) -> AsyncIterator[AdminSession]:
    async with running_node(coop.shops[0]) as node:
        await wait_until(lambda: node.node.indexer.searchable_seq > 0)
        yield await log_in_admin(node)


async def test_barcode_prefills_from_other_listings(member: AdminSession) -> None:
    page = parse_page(await member.get(f"/admin/stock/product?gtin={GTIN}"))
    assert (
        "Ben's Paper and 1 more also sell this product" in page.text
        or "Cleo's Pens and 1 more also sell this product" in page.text
    )
    for expected in ("Marker yellow", "Stabilo", "Office &gt; Pens", "https://pens.example/marker.jpg"):
        assert f'value="{expected}"' in (await member.get(f"/admin/stock/product?gtin={GTIN}")).text
    fields = {"title": "Marker, yellow", "gtin0": GTIN, "sku0": "PEN", "price0": "1.80", "currency": "EUR"}
    response = await member.post_form(
        "/admin/stock/product", suggested_image="https://pens.example/marker.jpg", **fields
    )
    assert response.status == 303
    assert (await member.node.perform(rpc(GetInventoryItem), sku="PEN"))["listing"]["image_urls"] == [
        "https://pens.example/marker.jpg"
    ]


async def test_unknown_or_invalid_barcode_is_reported(member: AdminSession) -> None:
    assert (
        "No other member sells this product yet"
        in parse_page(await member.get("/admin/stock/product?gtin=96385074")).text
    )
    invalid = await member.get("/admin/stock/product?gtin=4006381333932")
    assert invalid.status == 400
    assert "is not a valid barcode" in invalid.text


async def test_low_stock_is_listed_with_a_supplier(member: AdminSession) -> None:
    assert "Set a reorder point for a product" in parse_page(await member.get("/admin/reorder")).text
    own_listing = {"title": "Marker yellow", "gtin": GTIN, "price_minor": 100, "currency": "EUR"}
    await member.node.perform(rpc(AddListing), sku="PEN", listing=own_listing, quantity_milli=3_000)
    assert (await member.post_form("/admin/reorder", sku="PEN", reorder_point="2", quantity="10")).status == 303
    assert "No products are low on stock." in parse_page(await member.get("/admin/reorder")).text
    await member.node.perform(rpc(SetStock), sku="PEN", quantity_milli=2_000)
    text = parse_page(await member.get("/admin/reorder?sku=PEN")).text
    assert "1 product is low on stock" in text
    assert f"10 x {GTIN}" in text
    assert "Cleo's Pens" in text, "the cheapest supplier other than the member itself"
    assert "15.00" in text
    assert (await member.post_form("/admin/reorder/remove", sku="PEN")).status == 303
    assert "Low stock alerts" not in parse_page(await member.get("/admin/reorder")).text


async def test_invalid_reorder_form_shows_error(member: AdminSession) -> None:
    for fields, expected in (
        ({"sku": "NONE", "reorder_point": "2"}, "is not in your inventory"),
        ({"sku": "NONE", "reorder_point": "few"}, "as a number"),
        ({"sku": "NONE", "reorder_point": "2", "quantity": "many"}, "as a whole number"),
    ):
        response = await member.post_form("/admin/reorder", **fields)
        assert response.status == 400
        assert expected in response.text
    await member.node.perform(rpc(AddListing), sku="PEN", listing={"title": "Marker"})
    with pytest.raises(InvalidInputError, match="0 or more"):
        await member.node.perform(rpc(SetReorderRule), sku="PEN", reorder_point_milli=-1)
