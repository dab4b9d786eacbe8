"""Column mappings: which listing field (title, price and so on) each column of an unrecognized table holds."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.shop.imports.column_names import STOCK_NAME
from coopnode.shop.imports.formats import native_csv
from coopnode.shop.imports.table_sources import TableSource

IGNORED = ""
"""The mapping target for a column that is not imported."""
ATTRIBUTE_FIELD = "attribute"
"""The mapping target for a column that becomes a product attribute named after the column."""
SIZE_PRICE_FIELD = "variant_price"
"""The mapping target for each of several columns with the prices of a variant, such as "500 g"."""
PRICE_FIELDS = ("price", SIZE_PRICE_FIELD)
REPEATABLE_FIELDS = (IGNORED, ATTRIBUTE_FIELD, SIZE_PRICE_FIELD)
FIELD_LABELS: dict[str, str] = {
    "sku": "SKU",
    "title": "Product name",
    "text": "Description",
    "price": "Price",
    SIZE_PRICE_FIELD: "Price of this size or variant",
    "sale_price": "Sale price",
    "discount_percent": "Discount in percent",
    "sale_from": "First day of the sale",
    "sale_until": "Last day of the sale",
    "published": "For sale (yes/no)",
    "archived": "Archived (yes/no)",
    "variant_name": "Variant name",
    "currency": "Currency",
    "quantity": "Stock quantity",
    "available": "In stock (yes/no)",
    "location": "Location",
    "gtin": "Barcode (GTIN, EAN)",
    "category": "Category",
    "brand": "Brand",
    "mpn": "MPN",
    "unit": "Unit",
    "pack": "Pack size",
    "min_quantity": "Minimum order",
    "tax_percent": "Tax rate",
    "tax_included": "Price includes tax (yes/no)",
    "taxable": "Taxable (yes/no)",
    "tax_class": "Tax class",
    "tax_category": "Tax category",
    "exemption_reason": "Reason for tax exemption",
    "base_quantity": "Quantity that the price is for",
    "quantity_step": "Quantity step",
    "fulfillment": "Physical, digital or service",
    "weight_tolerance_percent": "Weight tolerance in percent",
    "deposit": "Deposit",
    "weight_g": "Shipping weight",
    "manufacturer_contact": "Manufacturer's name and address",
    "responsible_person": "Responsible person in the EU",
    "safety_information": "Warnings and safety information",
    "ingredients": "Ingredients",
    "allergens": "Allergens",
    "allergen_traces": "May contain",
    "tags": "Tags",
    "image_urls": "Image URLs",
    "url": "Product URL",
    "language": "Language",
    "variant_of": "Variant of",
    "price_tiers": "Price tiers",
    "attributes": "Attributes",
    "image_hashes": "Uploaded images",
    ATTRIBUTE_FIELD: "Attribute",
}
"""The fields that a column can map to, with the labels shown to sellers."""
ColumnMapping = Mapping[str, str]
"""Lowercase column name -> field. Columns that are not listed are skipped."""


def get_native_mapping(table: TableSource) -> ColumnMapping:
    """Return the fields of the columns that have one of our own names."""
    prefix = native_csv.ATTRIBUTE_PREFIX
    return {
        name: ATTRIBUTE_FIELD if name.startswith(prefix) else native_csv.field_for_column(name)
        for name in table.columns
    }


def find_amount_column(header: Sequence[str], fields: Mapping[int, str]) -> int | None:
    """Return the column that may be the stock or the pack size: a mere "quantity" beside a unit and a price."""
    columns = {field: index for index, field in fields.items()}
    if not {"quantity", "unit", "price"} <= columns.keys() or "pack" in columns:
        return None
    return None if STOCK_NAME.search(header[columns["quantity"]].casefold()) else columns["quantity"]


def validate_mapping(mapping: ColumnMapping) -> None:
    """Raise ParseError if a field is unknown or mapped twice, or the title is missing (except in stock-only tables)."""
    fields = [field for field in mapping.values() if field not in REPEATABLE_FIELDS]
    if SIZE_PRICE_FIELD in mapping.values():
        fields += ["price", "sale_price"]  # One sale price cannot apply to all sizes.
    for field in fields:
        if field not in FIELD_LABELS:
            raise ParseError("'{field}' is not a known field", field=field[:40])
        if fields.count(field) > 1:
            raise ParseError(
                "two columns are mapped to '{field}': choose one of them", field=Message(FIELD_LABELS[field])
            )
    if "title" not in fields and not native_csv.matches_format(frozenset(fields)):
        raise ParseError("one column must be mapped to the product name")
