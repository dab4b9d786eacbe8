"""The Wix Stores product export: a "Product" row, followed by a "Variant" row for each managed variant."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from decimal import Decimal

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number
from coopnode.common.text import slugify
from coopnode.shop.imports.models import BadRow
from coopnode.shop.imports.product_rows import RowRules, name_variant
from coopnode.shop.imports.table_formats import FieldTable, PreparedRow, TableFormat, inherit_cells
from coopnode.shop.imports.table_sources import TableRow

_MEDIA_URL = "https://static.wixstatic.com/media/"
_PRODUCT_FIELDS = ("title", "text", "image_urls", "category", "brand", "option_name", "discount_mode", "discount")


def _prepare_rows(table: FieldTable) -> Iterator[PreparedRow]:
    for rows in table.iter_groups("handle"):
        if isinstance(rows, BadRow):
            yield rows
            continue
        product, *variants = rows
        if product.get("row_type").casefold() != "product":
            cause = Message("this variant's product is missing from the product table")
            yield from (row.to_bad_row(cause) for row in rows)
            continue
        images = filter(None, map(str.strip, product.get("image_urls").split(";")))
        product.cells["image_urls"] = ";".join(name if "://" in name else _MEDIA_URL + name for name in images)
        for row in variants or [product]:
            try:
                yield _finish_row(row if row is product else _complete_variant(row, product))
            except ParseError as error:
                yield row.to_bad_row(error.message)


def _complete_variant(row: TableRow, product: TableRow) -> TableRow:
    inherit_cells(row, product, _PRODUCT_FIELDS)
    row = _strip_color_codes(row)
    name_variant(row)
    surcharge = row.get("surcharge")
    amount = parse_number(surcharge.removeprefix("-") or "0", decimal=".") * (-1 if surcharge[:1] == "-" else 1)
    price: Decimal | None = parse_number(product.get("price"), decimal=".") if product.get("price") else None
    row.cells.update(price="" if price is None else f"{price + amount:f}", variant_of=slugify(product.get("handle")))
    if product.get("published").casefold() == "false":
        row.cells["published"] = "false"
    return row


def _finish_row(row: TableRow) -> TableRow:
    row = _strip_color_codes(row)
    row.cells["discount_amount" if row.get("discount_mode") == "AMOUNT" else "discount_percent"] = row.get("discount")
    row.cells["available" if row.get("inventory")[:1].isalpha() else "quantity"] = row.get("inventory")
    return row


def _strip_color_codes(row: TableRow) -> TableRow:
    """Turn the choices "#ff0000:Red;rgb(0, 0, 255):Blue" into "Red, Blue"."""
    options = {
        name: ", ".join(
            value.partition(":")[2] if value.startswith(("#", "rgb")) and ":" in value else value
            for value in cell.split(";")
        )
        for name, cell in row.cells.items()
        if cell and name.startswith("option_value")
    }
    return replace(row, cells=row.cells | options)


FORMAT = TableFormat(
    "wix",
    Message("Wix Stores product export"),
    {
        "handle": "handleId",
        "row_type": "fieldType",
        "title": "name",
        "text": "description",
        "image_urls": "productImageUrl",
        "category": "collection",
        "sku": "sku",
        "price": "price",
        "surcharge": "surcharge",
        "published": "visible",
        "discount_mode": "discountMode",
        "discount": "discountValue",
        "inventory": "inventory",
        "brand": "brand",
        "option_name": r"productOptionName(\d)",
        "option_value": r"productOptionDescription(\d)",
    },
    required=("handle", "row_type", "title", "price"),
    values={"category": {"([^;]*);.*": r"\1"}, "discount_mode": {"amount": "AMOUNT"}},
    rules=RowRules(sku_parts=("handle", "variant_name"), decimal=".", list_separators=";"),
    prepare=_prepare_rows,
)
