"""The product search API."""

from __future__ import annotations

from collections.abc import AsyncIterator
from io import BytesIO
from pathlib import Path
from typing import Any, get_args, get_type_hints

import pytest
from PIL import Image

from coopnode.common.units import BaseUnit
from coopnode.node.catalog.models import ProductGrouping, SearchSort
from coopnode.node.catalog.product_api_schemas import OfferFilterRequest, ProductSearchRequest
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.node.server.api.search_queries import parse_degrees_e7
from coopnode.node.storage.image_store import ImageStore
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record, wait_until

pytestmark = pytest.mark.quick


GTIN = "4006381333931"


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    """Anna and Bert sell the same hammer; Anna also sells nails."""
    coop = LocalCoop(tmp_path)
    anna, bert = coop.create("Anna", "Bert")
    price: dict[str, Any] = {"currency": "EUR", "gtin": GTIN, "category": ["Tools", "Hammers"]}
    bert.run_operation(
        rpc(SetProfile),
        profile={"name": "Bert", "place": {"lat_e7": 525_200_000, "lon_e7": 134_050_000}},
    )
    bert.publish_records([listing_record("b", "Claw hammer", price_minor=900, **price)])
    coop.sync()
    anna.publish_records(
        [
            listing_record("a", "Claw hammer", price_minor=1_000, **price),
            stock_record("a", updated_at_ms=1, quantity_milli=1_000),
        ]
    )
    anna.publish_records(
        [listing_record(f"n{number}", f"Nail {number} mm", price_minor=number, currency="EUR") for number in range(30)]
    )
    async with running_node(anna) as server:
        await wait_until(lambda: len(server.node.indexer.stock) > 0)  # stock is loaded after the index
        yield server
    coop.close()


async def test_offers_with_same_gtin_form_one_product(node: RunningNode) -> None:
    body = await node.json("/api/v1/products?q=hammer&explain=1")
    (product,) = body["products"]
    assert (body["total"], product["offer_count"], product["matched_by"]) == (1, 2, "gtin")
    assert product["lowest_price"] == {"minor": 900, "currency": "EUR", "text": "9.00 EUR"}
    assert product["score_components"]
    offers = (await node.json(f"/api/v1/products/{product['id']}?sort=price"))["offers"]
    assert [offer["listing"]["sku"] for offer in offers] == ["b", "a"]
    for number in ("1", "9" * 20):
        assert (await node.get(f"/api/v1/products/{number}")).status == 404


async def test_offer_without_gtin_joins_an_unambiguous_product(node: RunningNode) -> None:
    oil = {"title": "Olive oil, extra virgin, 0.75 l", "currency": "EUR"}
    await node.publish(
        listing_record("coded", price_minor=900, gtin="96385074", **oil),
        listing_record("plain", **oil | {"title": "Extra virgin olive oil 750 ml"}, price_minor=700),
        listing_record("other", **oil | {"title": "Olive oil, extra virgin, 5 l"}, price_minor=4_000),
    )
    product, other = sorted(
        (await node.json("/api/v1/products?q=olive+oil"))["products"], key=lambda product: -product["offer_count"]
    )
    assert (product["offer_count"], product["lowest_price"]["minor"], product["matched_by"]) == (2, 700, "title")
    assert other["listing"]["sku"] == "other"
    for grouping in ("codes", "none"):
        assert len((await node.json(f"/api/v1/products?q=olive+oil&grouping={grouping}"))["products"]) == 3
    offers = (await node.json(f"/api/v1/products/{product['id']}"))["offers"]
    assert sorted(offer["listing"]["sku"] for offer in offers) == ["coded", "plain"]
    # A second GTIN with the same title makes the match ambiguous.
    await node.publish(listing_record("twin", price_minor=950, gtin="4012345678901", **oil))
    products = (await node.json("/api/v1/products?q=olive+oil"))["products"]
    assert sorted(product["offer_count"] for product in products) == [1, 1, 1, 1]


async def test_filters_and_facets(node: RunningNode) -> None:
    for query, skus in {
        "in_stock=1&grouping=none": ["a"],
        "q=hammer&price_to=950": ["b"],
        "near=52.52,13.4&within_m=5000": ["b"],
        "near=-52.5,-0.1&within_m=5000": [],
        "category=hardware&grouping=none&sort=price": ["b", "a"],
        "criteria=local,": [],
    }.items():
        body = await node.json(f"/api/v1/products?{query}")
        assert [product["listing"]["sku"] for product in body["products"]] == skus, query
    facets = {facet["name"]: facet["counts"] for facet in (await node.json("/api/v1/products?q=hammer"))["facets"]}
    assert {"value": "hardware", "count": 1} in facets["category"]
    assert (await node.json("/api/v1/products?facets=0"))["facets"] == []


async def test_options_are_counted_on_request(node: RunningNode) -> None:
    for size in ("M", "L"):
        await node.publish(listing_record(size, title=f"Apron {size}", attributes={"Size": size}))
    both = [{"value": "Size:L", "count": 1}, {"value": "Size:M", "count": 1}]
    for query, expected in {"": None, "attribute_facet=1": both, "attributes=Size:M": both}.items():
        facets = (await node.json(f"/api/v1/products?q=apron&{query}"))["facets"]
        assert {facet["name"]: facet["counts"] for facet in facets}.get("attributes") == expected


async def test_pagination_follows_link_headers(node: RunningNode) -> None:
    seen: list[str] = []
    path = "/api/v1/products?q=nail&limit=12"
    while path:
        response = await node.get(path)
        seen += [product["listing"]["sku"] for product in response.json()["products"]]
        link = response.headers.get("Link", "")
        path = "/api/v1/products" + link[1 : link.index(">")] if link else ""
    assert len(seen) == len(set(seen)) == 30
    assert (await node.get("/api/v1/products?cursor=f.f")).json()["type"] == "urn:coopnode:problem:invalid_cursor"


async def test_suggestions(node: RunningNode) -> None:
    assert await node.json("/api/v1/suggestions?q=Claw+ha") == {"suggestions": ["Claw hammer"]}
    assert await node.json("/api/v1/suggestions?q=nail+ha") == {"suggestions": []}
    assert (await node.get("/api/v1/suggestions?q=ha&limit=99")).status == 400


def test_api_enums_match_catalog_enums() -> None:
    hints = get_type_hints(ProductSearchRequest) | get_type_hints(OfferFilterRequest)
    assert get_args(hints["sort"]) == tuple(SearchSort)
    assert get_args(hints["grouping"]) == tuple(ProductGrouping)
    assert get_args(hints["measure"]) == ("", *BaseUnit)


@pytest.mark.parametrize(
    ("near", "status"),
    [
        ("90,180", 200),
        ("-89.9999999,-0.5", 200),
        ("9,9", 200),
        ("", 200),
        ("91,0", 400),
        ("0,181", 400),
        ("90.1,0", 400),
    ],
)
async def test_coordinates_are_range_checked(node: RunningNode, near: str, status: int) -> None:
    response = await node.get(f"/api/v1/products?near={near}")
    assert response.status == status
    if status == 400:
        assert "latitude and longitude: 52.52,13.405" in response.text


@pytest.mark.parametrize(
    ("text", "e7"), [("52.52", 525_200_000), ("-0.5", -5_000_000), ("13", 130_000_000), ("0.0000001", 1)]
)
def test_degrees_are_parsed_exactly(text: str, e7: int) -> None:
    assert parse_degrees_e7(text) == e7


async def test_listings_and_products_share_filters_and_sort_orders(node: RunningNode) -> None:
    for query, skus in {
        "q=hammer&sort=price": ["b", "a"],
        "in_stock=1": ["a"],
        "price_from=28&price_to=900&sort=price": ["n28", "n29", "b"],
        "near=52.5,13.4&sort=distance": ["b"],
        f"q=hammer&seller={node.node.context.member_id.hex()}": ["a"],
        "brand=Nobody": [],
    }.items():
        page = await node.json(f"/api/v1/listings?{query}")
        products = (await node.json(f"/api/v1/products?{query}&grouping=none"))["products"]
        assert ([listing["sku"] for listing in page["listings"]], page["total"]) == (skus, len(skus)), query
        assert [product["listing"]["sku"] for product in products] == skus, query


async def test_filtered_listings_are_paged_by_offset(node: RunningNode) -> None:
    await node.publish(
        *(stock_record(f"n{number}", updated_at_ms=1, quantity_milli=number % 2) for number in range(30))
    )
    await wait_until(lambda: len(node.node.indexer.stock) > 15)
    page = await node.json("/api/v1/listings?in_stock=1&sort=price&limit=2&offset=3")
    assert ([listing["sku"] for listing in page["listings"]], page["total"]) == (["n7", "n9"], 16)


@pytest.mark.all_parts
async def test_links_of_results_lead_to_page_images_seller_and_proof(node: RunningNode) -> None:
    photo = BytesIO()
    Image.new("RGB", (8, 8)).save(photo, "WEBP")
    digest = ImageStore(node.node.context.data_dir.images).add_encoded_image(photo.getvalue())
    await node.publish(*(listing_record(sku, "Saw", images=[digest]) for sku in ("..", "a/b ?#%")))
    listings = (await node.json("/api/v1/listings?q=saw"))["listings"]
    product = (await node.json("/api/v1/products?q=saw"))["products"][0]
    assert product["listing"]["links"] in [listing["links"] for listing in listings]
    paths = list(product["links"].values())
    for links in (listing["links"] for listing in listings):
        (image,) = links["images"]
        paths += [links["page"], image, links["seller"], links["proof"]]
    assert {path: (await node.get(path)).status for path in paths} == dict.fromkeys(paths, 200)
