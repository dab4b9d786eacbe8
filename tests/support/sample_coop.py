"""A co-op of shops with groceries, locations and shipping methods."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Any

from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY
from tests.support.web_harness import LocalCoop, Record, listing_record, stock_record

FLOUR = ["Food", "Flour"]
BOLTS = ["Hardware", "Bolts"]


def product_records(sku: str, title: str, price: int, quantity: int | None = 20, **fields: Any) -> list[Record]:
    """Build listing and stock records. The price is in cents; a quantity of None omits the stock."""
    record = listing_record(sku, title, price_minor=price, currency="EUR", language="en", **fields)
    now_ms = time.time_ns() // 1_000_000
    return (
        [record]
        if quantity is None
        else [record, stock_record(sku, updated_at_ms=now_ms, quantity_milli=quantity * 1_000)]
    )


def profile_record(name: str, latitude: int, **fields: Any) -> Record:
    value = {"name": name, "place": {"lat_e7": latitude, "lon_e7": 83_000_000}, **fields}
    return PROFILE, PROFILE_KEY, records.encode_record(PROFILE, PROFILE_KEY, value)


MILL = [
    *product_records("w500", "Wheat flour, 500 g", 90, gtin="2010000000014", category=FLOUR),
    *product_records("w1", "Wheat flour, 1 kg", 160, category=FLOUR, unit="KGM", pack_milli=1_000),
    *product_records("w25", "Wheat flour, 25 kg", 2_500, category=FLOUR, unit="KGM", pack_milli=25_000),
    *product_records("rye", "Rye flour, 1 kg", 180, 0, category=FLOUR, unit="KGM", pack_milli=1_000),
    *product_records("rolls", "Bread roll", 45, category=["Food", "Bread"], min_quantity=5),
    *product_records("potato", "Potatoes", 120, 7, category=["Food", "Vegetables"], unit="KGM"),
]
HARDWARE = [
    *product_records("b40", "Hexagon bolt M8 x 40, box of 50", 549, category=BOLTS, unit="C62", pack_milli=50_000),
    *product_records("b60", "Hexagon bolt M8 x 60, box of 50", 649, category=BOLTS, unit="C62", pack_milli=50_000),
    *product_records("soap", "Soft soap, 1 l", 450, category=["Household"]),
]
CORNER = [
    *product_records("f", "Flour, wheat, 500 g", 85, gtin="2010000000014", category=FLOUR),
    *product_records("tin", "Peeled tomatoes", 99, price_tiers=[[6, 89], [12, 79]], category=["Food", "Tins"]),
]


def create_default_coop(path: Path) -> LocalCoop:
    """Create the co-op, publish all catalogs and replicate them."""
    coop = LocalCoop(path)
    mill, hardware, corner = coop.create("The Mill", "Bolts and More", "Corner Shop")
    mill.publish_records([*MILL, profile_record("The Mill", 470_000_000)])
    hardware.publish_records([*HARDWARE, profile_record("Bolts and More", 470_300_000)])
    corner.publish_records([*CORNER, profile_record("Corner Shop", 470_100_000)])
    coop.sync()
    return coop
