"""Lightspeed Retail's product exports: X-Series (formerly Vend) and R-Series."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message
from coopnode.common.text import slugify
from coopnode.shop.imports.product_rows import RowRules, name_variant
from coopnode.shop.imports.table_formats import FieldTable, PreparedRow, TableFormat, inherit_cells
from coopnode.shop.imports.table_sources import TableRow

_PRODUCT_FIELDS = ("title", "text", "category", "brand", "tags", "option_name", "tracked", "by_weight", "tax")


def prepare_variants(table: FieldTable) -> Iterator[PreparedRow]:
    """Group variants by their handle, and skip the rows that only list a part of a bundle."""
    first_variants: dict[str, TableRow] = {}
    for row in table:
        if isinstance(row, TableRow):
            if row.get("component") and not (row.get("price") or row.get("by_weight")):
                yield row.to_skipped_row(Message("a part of a bundle"))
                continue
            name_variant(row)
            if row.get("variant_name") and row.get("handle"):
                inherit_cells(row, first_variants.setdefault(row.get("handle"), row), _PRODUCT_FIELDS)
                row.cells["variant_of"] = slugify(row.get("handle"))
        yield row


X_SERIES = TableFormat(
    "lightspeed",
    Message("Lightspeed X-Series product export"),
    {
        "handle": "handle",
        "sku": "sku",
        "title": "name",
        "text": "description",
        "component": "composite_sku",
        "category": "product_category|type",
        **{
            f"option_{part}:{number}": f"variant_option_{word}_{part}"
            for number, word in enumerate(("one", "two", "three"), 1)
            for part in ("name", "value")
        },
        "tags": "tags",
        "price": "retail_price",
        "brand": "brand_name",
        "published": "active",
        "tracked": "track_inventory",
        "quantity": "inventory_(.+)",
    },
    required=("handle", "sku", "title", "price"),
    harmless="(composite|reorder|restock|min|max|loyalty)_.*|active_online",
    rules=RowRules(sku_parts=("handle", "variant_name"), decimal=".", list_separators=",;"),
    prepare=prepare_variants,
)
R_SERIES = TableFormat(
    "lightspeed-r",
    Message("Lightspeed R-Series item export"),
    {
        "token": "System ID",
        "sku": "Custom SKU",
        "title": "Item|Description",
        "gtin": ("EAN", "UPC"),
        "mpn": r"Manufact\.? SKU",
        "quantity": r"Qty\.?|Remaining",
        "price": "Price",
        "brand": "Brand",
        "category": "Category",
    },
    required=("token", "sku", "title", "price"),
    harmless="Publish to eCom",
    rules=RowRules(sku_parts=("token",)),
)
