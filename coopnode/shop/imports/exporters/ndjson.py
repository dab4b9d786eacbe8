"""Exporter for NDJSON: one listing per line, with its published fields and its stock.

Quantities stay in thousandths and prices in minor units. Image hashes are base64.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import msgspec

from coopnode.shop.imports.exporters.models import ExportSeller
from coopnode.shop.imports.models import ImportedListing

_ENCODER = msgspec.json.Encoder()
_STOCK_FIELDS = ("location", "quantity_milli", "available")


def write_catalog(products: Iterable[ImportedListing], _seller: ExportSeller | None) -> Iterator[str]:
    """Yield one line per listing."""
    for product in products:
        stock = [
            {name: value for name in _STOCK_FIELDS if (value := getattr(level, name)) is not None}
            for level in product.stock
        ]
        yield _ENCODER.encode({"sku": product.sku, "listing": product.listing, "stock": stock}).decode() + "\n"
