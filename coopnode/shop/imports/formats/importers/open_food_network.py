"""Open Food Network product lists and hub inventories.

Rows with the same producer and name are variants of one product, distinguished by size or display name.
"""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common import units
from coopnode.common.i18n import Message
from coopnode.common.text import slugify
from coopnode.node.inventory.cell_escaping import join_list
from coopnode.shop.imports.product_rows import RowRules
from coopnode.shop.imports.table_formats import FieldTable, PreparedRow, TableFormat
from coopnode.shop.imports.table_sources import TableRow


def _prepare_rows(table: FieldTable) -> Iterator[PreparedRow]:
    return (_prepare_row(row) if isinstance(row, TableRow) else row for row in table)


def _prepare_row(row: TableRow) -> PreparedRow:
    cells = row.cells
    size = row.get("size") or "1"
    unit_type = row.get("unit_type").casefold()
    alias = units.find_unit(unit_type)
    if unit_type not in ("", "kl") and (alias is None or alias.unit.base_unit is None):
        return row.to_bad_row(
            Message(
                "'{unit_type}' is not an Open Food Network unit: use g, kg, T, mL, L, kL, lb or oz",
                unit_type=unit_type[:40],
            )
        )
    # Its gallon is the US gallon in every country.
    cells["unit"] = {"kl": f"1000 x {size} l", "gal": f"{size} US gal"}.get(unit_type, f"{size} {unit_type or 'piece'}")
    if not unit_type and row.get("item_name"):
        cells["attributes"] = f"Sold by: {join_list(row.get('item_name').split(), ' ', ':')}"
    if row.get("display_name"):
        cells["variant_of"] = slugify(row.get("brand"), row.get("title"))
        cells["variant_name"] = "" if row.get("display_name") == row.get("title") else row.get("display_name")
    return row


FORMAT = TableFormat(
    "openfood",
    Message("Open Food Network product list or inventory"),
    {
        "brand": "producer",
        "title": "name",
        "display_name": "display_name",
        "sku": "sku",
        "text": "description",
        "category": "category",
        "size": "units",
        "unit_type": "unit_type",
        "item_name": "variant_unit_name",
        "price": "price",
        "quantity": "on_hand",
        "tracked": "on_demand",
    },
    required=("brand", "title", "size", "unit_type", "price", "quantity"),
    harmless="available_on",
    values={"tracked": {"1|true|yes": "no", ".*": ""}},
    rules=RowRules(sku_parts=("brand", "title", "display_name", "size", "unit_type"), decimal="."),
    prepare=_prepare_rows,
)
