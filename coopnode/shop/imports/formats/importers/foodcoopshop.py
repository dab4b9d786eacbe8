"""FoodCoopShop's product export and its import template. Prices include tax."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message
from coopnode.shop.imports.product_rows import RowRules
from coopnode.shop.imports.table_formats import FieldTable, PreparedRow, TableFormat
from coopnode.shop.imports.table_sources import TableRow


def _prepare_rows(table: FieldTable) -> Iterator[PreparedRow]:
    return (_apply_price_unit(row) if isinstance(row, TableRow) and row.get("title") else row for row in table)


def _apply_price_unit(row: TableRow) -> PreparedRow:
    """List goods that are billed by weight in the amount that their price is for."""
    cells = row.cells
    price_unit = row.get("price_unit")
    if not price_unit:
        cells["price"] = row.get("price") or row.get("piece_price")
    if not row.get("price"):  # with purchase prices enabled, they take the place of selling prices
        return row.to_bad_row(Message("has no selling price"))
    if price_unit:
        if price_unit != f"1 {row.get('unit')}" and row.get("quantity"):  # the stock is counted in pieces
            is_sold_out = row.get("quantity").startswith("-") or not row.get("quantity").strip("0.,")
            cells.update(quantity="", available="no" if is_sold_out else "yes")
        cells["unit"] = price_unit
    return row


FORMAT = TableFormat(
    "foodcoopshop",
    Message("FoodCoopShop product list"),
    {
        "sku": "Id",
        "title": "Name|Product|Produkt",
        "text": ("Description|Beschreibung", "Description short|Kurze Beschreibung"),
        "brand": "Manufacturer|Hersteller",
        "published": "Status",
        "quantity": "Amount|Menge",
        "unit": "Unit|Einheit",
        "price": "Gross price|Selling price gross|Bruttopreis|Verkaufspreis brutto",
        "price_unit": "Price[ _]per|Preis pro|Preis per",
        "piece_price": "Selling price per unit|Verkaufspreis pro Einheit",
        "tax_percent": "Tax rate|Steuersatz",
        "deposit": "Deposit|Pfand",
        "gtin": "Barcode",
        "signature": "Product declaration|Produktdeklaration|Minimal stock amount|Mindestlagerstand",
    },
    required=("title", "published", "quantity", "signature"),
    harmless="Stock value|Lagerwert",
    values={"deposit": {r"0(?:[.,]0*)?": ""}},
    rules=RowRules(sku_parts=("title", "unit"), tax_included=True),
    prepare=_prepare_rows,
)
