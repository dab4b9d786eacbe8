"""Loyverse's item export in English or Spanish: one row per variant, with a group of columns for each store."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message
from coopnode.shop.imports.formats.importers.lightspeed import prepare_variants
from coopnode.shop.imports.formats.importers.square import apply_locations, apply_taxes
from coopnode.shop.imports.product_rows import RowRules
from coopnode.shop.imports.sizes import is_us_seller
from coopnode.shop.imports.table_formats import FieldTable, PreparedRow, TableFormat
from coopnode.shop.imports.table_sources import TableRow


def _prepare_rows(table: FieldTable) -> Iterator[PreparedRow]:
    stores = [name.partition(":")[2] for name in table.names if name.startswith("local_price:")]
    for row in prepare_variants(table):
        if isinstance(row, TableRow):
            prices = [row.get(f"local_price:{store}") for store in stores if row.get(f"enabled:{store}") != "N"]
            row.cells["price"] = next(filter(None, prices), row.get("price"))
            row.cells["published"] = "no" if stores and not prices else "yes"
            if row.get("by_weight") == "Y":
                row.cells["unit"] = unit = "lb" if is_us_seller(table.context) else "kg"
                doubt = Message(
                    "The file names no unit for goods sold by weight. Their prices are read as per {unit}.", unit=unit
                )
                table.context.report_doubt("weight", doubt)
            apply_taxes(row, table.context.currency)
            row.cells.update({f"local_price:{store}": "" for store in stores if row.get(f"enabled:{store}") == "N"})
            apply_locations(row, table)
        yield row


FORMAT = TableFormat(
    "loyverse",
    Message("Loyverse item export"),
    {
        "handle": "Handle",
        "sku": "SKU|REF",
        "title": "Name|Nombre",
        "category": "Category|Categor[ií]a",
        "text": "Description|Descripción",
        "by_weight": "Sold by weight|Vendido por peso",
        "option_name": r"Op[tc]i[oó]n (\d) (?:name|nombre)",
        "option_value": r"Op[tc]i[oó]n (\d) (?:value|valor)",
        "gtin": "Barcode|C[oó]digo de barras",
        "component": "SKU of included item|REF del componente",
        "tracked": "Track stock|Seguir el inventario",
        "price": "Default price|Price|Precio(?: por defecto| predeterminado)?",
        "enabled": r"(?:Available for sale|Disponibles? para la venta) \[(.+)\]",
        "local_price": r"(?:Price|Precio) \[(.+)\]",
        "quantity": r"(?:In stock|En inventario)(?: \[(.+)\])?",
        "tax": "(?:Tax|Impuesto) - (.+)",
    },
    required=("handle", "sku", "title", "by_weight"),
    harmless=r".*\]|Modifi.*|Quantity of included item",
    values={name: {"variable": ""} for name in ("price", "local_price")},
    rules=RowRules(decimal=".,"),
    prepare=_prepare_rows,
)
