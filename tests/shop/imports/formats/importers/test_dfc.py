"""Tests for the Data Food Consortium JSON-LD importer."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel
from tests.shop.imports.sample_files import EXAMPLES, read_example, summarize_bad_rows, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


APPLES = ImportedListing(
    "APP-BOS",
    {
        "title": "Boskoop apples",
        "text": "Sour and firm.",
        "category": ["apple"],
        "unit": "KGM",
        "pack_milli": 1_500,
        "price_minor": 480,
        "currency": "EUR",
        "tax_bp": 700,
        "tax_included": True,
        "image_urls": ["https://farm.example/apples.jpg"],
    },
    (ImportedStockLevel(quantity_milli=80_000),),
)


def test_product_item_and_offer_form_one_listing() -> None:
    assert read_example("dfc.jsonld") == [APPLES]


def import_json(directory: Path, content: Any) -> list[Any]:
    return list(read_listings(write_file(directory, "a.jsonld", json.dumps(content))))


def test_nested_graph_and_expanded_iris_are_supported(tmp_path: Path) -> None:
    graph = json.loads((EXAMPLES / "dfc.jsonld").read_text("utf-8"))["@graph"]
    product, item, offer = graph
    item["dfc-b:references"], item["dfc-b:offeredThrough"] = product, [offer]
    assert import_json(tmp_path, {"@context": "x", "@type": "dfc-b:Catalog", "dfc-b:lists": [item]}) == [APPLES]
    namespace = "http://static.datafoodconsortium.org/ontologies/DFC_BusinessOntology.owl#"
    expanded = json.loads(json.dumps(graph).replace("dfc-b:", namespace))
    assert import_json(tmp_path, {"@context": {}, "@graph": expanded}) == [APPLES]
    aliased = json.loads(json.dumps(graph).replace("dfc-b:", "food:"))
    assert import_json(tmp_path, {"@context": ["x", {"food": namespace, "schema": {}}], "@graph": aliased}) == [APPLES]


def test_product_without_catalog_item_is_imported(tmp_path: Path) -> None:
    product = {"@id": "https://farm.example/p/7", "@type": "dfc-b:SuppliedProduct", "dfc-b:name": "Pears"}
    assert import_json(tmp_path, {"@context": "x", **product}) == [ImportedListing("7", {"title": "Pears"})]
    del product["dfc-b:name"]
    assert summarize_bad_rows(import_json(tmp_path, {"@context": "x", **product})) == ["row 1: has no title"]


def test_item_without_id_does_not_match_unrelated_offer(tmp_path: Path) -> None:
    product = {"@id": "p/7", "@type": "dfc-b:SuppliedProduct", "dfc-b:name": "Pears", "dfc-b:referencedBy": {"a": 1}}
    offer = {"@type": "dfc-b:Offer", "dfc-b:offeredItem": {"dfc-b:sku": "other"}, "dfc-b:price": 9}
    (pears,) = import_json(tmp_path, {"@context": "x", "@graph": [product, offer]})
    assert pears.listing == {"title": "Pears"}


def test_deep_nesting_terminates(tmp_path: Path) -> None:
    nested: Any = {"@type": "dfc-b:SuppliedProduct", "@id": "x/1", "dfc-b:name": "a"}
    for _ in range(100):
        nested = {"@context": "x", "inside": [nested]}
    assert import_json(tmp_path, nested) == []
