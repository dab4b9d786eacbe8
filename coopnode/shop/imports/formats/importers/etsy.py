"""Etsy's download of listings that are for sale.

A listing with variations has one row, with the lowest price and the total quantity.
"""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message
from coopnode.shop.imports.product_rows import RowRules, get_options
from coopnode.shop.imports.table_formats import FieldTable, PreparedRow, TableFormat
from coopnode.shop.imports.table_sources import TableRow


def _prepare_rows(table: FieldTable) -> Iterator[PreparedRow]:
    for row in table:
        if isinstance(row, TableRow):
            row.cells["tags"] = row.get("tags").replace("_", " ")
            if any("," in values for values in get_options(row).values()):
                table.context.report_doubt(
                    "variations",
                    Message(
                        "Etsy exports only the lowest price of a listing with variations, such as '{title}'. Every "
                        "variation will be offered at that price.",
                        title=row.get("title")[:60],
                    ),
                )
        yield row


FORMAT = TableFormat(
    "etsy",
    Message("Etsy listings download"),
    {
        "title": "TITLE|TITEL|TITRE",
        "text": "DESCRIPTION|BESCHREIBUNG",
        "price": "PRICE|PREIS|PRIX",
        "currency": "CURRENCY_CODE|WÄHRUNGS_?CODE|CODE_DEVISE",
        "quantity": "QUANTITY|STÜCKZAHL|MENGE|QUANTITÉ",
        "tags": "TAGS",
        "attribute": "(MATERIALS|MATERIALIEN|MATÉRIAUX)",
        "image_urls": r"(?:IMAGE|BILD) ?(\d+)",
        "option_name": r"VARIATION (\d) NAME",
        "option_value": r"VARIATION (\d) VALUES",
        "sku": "SKU|BESTANDSEINHEIT|RÉFÉRENCE",
    },
    required=("title", "price", "currency", "attribute", "image_urls"),
    values={"sku": {".*,.*": ""}},  # the SKUs of all variations
    rules=RowRules(sku_parts=("title",)),
    prepare=_prepare_rows,
)
