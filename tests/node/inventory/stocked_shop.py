"""A member with a few products in stock."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.inventory.rpc_schemas import AddListing, GetInventoryItem, ListInventory
from coopnode.protocol.catalog.head import StreamId
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc

PRODUCTS: dict[str, tuple[dict[str, Any], int | None]] = {
    "flour": ({"title": "Rye flour", "price_minor": 250, "currency": "EUR", "category": ["Food", "Flour"]}, 40_000),
    "oil": ({"title": "Öl", "price_minor": 995, "currency": "EUR", "category": ["Food"], "brand": "Mühle"}, 5_000),
    "pan": ({"title": "baking pan", "price_minor": 1_200, "currency": "CHF", "category": ["Foodware"]}, 0),
    "repair": ({"title": "Mill repair"}, None),
}


class Shop:
    """Anna's inventory."""

    def __init__(self, coop: InMemoryCoop) -> None:
        self.coop = coop
        self.context = coop["anna"].context

    def run(self, request: Any, **arguments: Any) -> Any:
        return self.coop.run_operation("anna", rpc(request), **arguments)

    def list_skus(self, **filters: Any) -> list[str]:
        return [item["sku"] for item in self.run(ListInventory, **filters)["listings"]]

    def list_public_skus(self) -> set[str]:
        stream = StreamId(self.context.member_id, 0)
        return self.context.database.read(
            lambda tx: {key.decode() for key, _ in tx.catalogs.iter_records(stream, "listing")}
        )

    def get_listing(self, sku: str) -> Any:
        return self.run(GetInventoryItem, sku=sku)["listing"]


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[Shop]:
    coop = InMemoryCoop(tmp_path)
    coop.create_coop("anna")
    anna = Shop(coop)
    for sku, (listing, quantity_milli) in PRODUCTS.items():
        anna.run(AddListing, sku=sku, listing=listing, quantity_milli=quantity_milli)
    yield anna
    coop.close()
