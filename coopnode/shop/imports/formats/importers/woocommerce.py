"""WooCommerce product exports in any language, including variable products.

Only the variations of a variable product are listed. They inherit its title, description, category and images, and are
buffered if they precede it in the file.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from coopnode.common.i18n import Message
from coopnode.common.text import slugify
from coopnode.node.inventory.cell_escaping import split_list
from coopnode.shop.imports.formats.importers.woocommerce_headers import is_full_export, translate_columns
from coopnode.shop.imports.models import BadRow, ReadContext, RowResult
from coopnode.shop.imports.product_rows import HIDDEN, NOT_PUBLISHED, RowRules, get_options, name_variant
from coopnode.shop.imports.table_formats import ApiRowParser, FieldTable, PreparedRow, TableFormat, inherit_cells
from coopnode.shop.imports.table_sources import TableRow

_INHERITED_FIELDS = ("text", "category", "tags", "image_urls", "brand", "weight")
_UNSOLD_TYPES = {
    "variable": Message("a variable product is sold through its variations"),
    "grouped": Message("a grouped product: its parts are listed separately"),
    "external": Message("an external product: another shop sells it"),
}
_API_COLUMNS = (
    *("id", "type", "sku", "gtin, upc, ean, or isbn", "name", "published", "visibility in catalog", "description"),
    *("short description", "regular price", "sale price", "date sale price starts", "date sale price ends"),
    *("in stock?", "stock", "backorders allowed?", "categories", "tags", "brands", "images", "parent"),
)


@dataclass(frozen=True)
class _LocalizedFormat(TableFormat):
    """Translates the header to English first."""

    def map_header(self, header: Sequence[str]) -> tuple[str, ...]:
        return super().map_header(translate_columns(tuple(name.casefold() for name in header)))

    def matches(self, columns: frozenset[str]) -> bool:
        return is_full_export(columns) or super().matches(frozenset(translate_columns(tuple(sorted(columns)))))


class WooCommerceRowParser:
    """Parses one shop's products from the API, given as rows of an export with variations after their parent."""

    def __init__(self, columns: tuple[str, ...], currency: str) -> None:
        values = (column.replace(" name", " value(s)") for column in columns if column.startswith("attribute "))
        self._parser = ApiRowParser(FORMAT, tuple(dict.fromkeys((*_API_COLUMNS, *columns, *values))), currency)
        self._parents: dict[str, TableRow] = {}

    def parse_row(self, row: TableRow, tax_cells: Mapping[str, str]) -> RowResult:
        """Return the row's listing, or why it has none. `tax_cells` are named by field; an export lacks them."""
        named = self._parser.name_cells(row)
        named.cells.update(tax_cells)
        return self._parser.parse(_prepare_row(named, self._parents))


def _prepare_rows(table: FieldTable) -> Iterator[PreparedRow]:
    parents: dict[str, TableRow] = {}
    orphans = []
    for row in table:
        if isinstance(row, BadRow):
            yield row
        elif "variation" in _get_types(row) and row.get("parent") not in parents:
            orphans.append(row)
        else:
            yield _prepare_row(_check_row(row, table.context), parents)
    for row in orphans:
        yield _prepare_row(_check_row(row, table.context), parents)


def _check_row(row: TableRow, context: ReadContext) -> TableRow:
    """Ask about what a listing cannot express."""
    title = row.get("title")[:60]
    if row.get("quantity") == "parent":
        doubt = Message("Variations such as '{title}' share their stock. It will not be counted here.", title=title)
        context.report_doubt("stock", doubt)
    if status := row.get("tax_status"):
        row.cells["taxable"] = "no" if status in ("none", "shipping") else "yes"
    for name, option in row.cells.items() if "variation" in row.get("type") else ():
        if option and name.startswith("option_name") and not row.get(name.replace("name", "value")):
            doubt = Message(
                "Buyers will not be able to choose '{option}' for variations such as '{title}'.",
                option=option[:40],
                title=title,
            )
            context.report_doubt("option", doubt)
    return row


def _prepare_row(row: TableRow, parents: dict[str, TableRow]) -> PreparedRow:
    cells = row.cells
    types = _get_types(row)
    if not row.get("sku") and not row.get("id"):
        # A file written for WooCommerce's importer identifies a variation by its parent and options.
        if "variation" not in types or not (options := get_options(row)):
            return row.to_bad_row(Message("has neither SKU nor ID"))
        cells["sku"] = slugify(row.get("parent"), *options.values())
    cells["sku"] = row.get("sku") or f"woo-{row.get('id')}"
    if "text" in cells:
        cells["text"] = cells["text"].replace("\\\\n", "\0").replace("\\n", "\n").replace("\0", "\\n")
    for name, cell in cells.items():
        if name.startswith("option_value"):
            cells[name] = ", ".join(value.strip() for value in split_list(cell, ","))
        elif name in ("brand", "category"):  # a listing has only one
            cells[name] = next(iter(split_list(cell, ",")), "").strip()
    if "virtual" in types:  # a product that is only downloadable is shipped as well
        cells["fulfillment"] = "digital" if "downloadable" in types else "service"
    if "variable" in types:
        # The export refers to a parent without a SKU by its ID.
        parents[cells["sku"]] = parents[f"id:{row.get('id')}"] = row
    if "variation" in types:
        return _prepare_variation(row, parents.get(row.get("parent")))
    if "simple" in types:
        return row
    unsupported = Message("unsupported product type '{type}'", type=row.get("type")[:40])
    reason = next((reason for name, reason in _UNSOLD_TYPES.items() if name in types), unsupported)
    return row.to_withdrawn_row(cells["sku"], reason)


def _prepare_variation(row: TableRow, parent: TableRow | None) -> PreparedRow:
    if parent is None:
        return row.to_bad_row(
            Message("the variable product '{parent}' of this variation is not in the file", parent=row.get("parent"))
        )
    cells = row.cells
    inherit_cells(row, parent, _INHERITED_FIELDS)
    name_variant(row)
    cells |= {"title": parent.get("title"), "variant_of": parent.get("sku")}
    if cells["sku"] == parent.get("sku"):  # the API reports the parent's SKU for a variation without one
        cells["sku"] = f"woo-{row.get('id')}"
    if row.get("tax_class") == "parent":
        cells["tax_class"] = parent.get("tax_class")
    if parent.get("taxable"):  # A variation has no tax status of its own.
        cells["taxable"] = parent.get("taxable")
    if parent.get("published") == "no":
        cells["published"] = "no"
    if parent.get("visibility").casefold() == "hidden":
        cells["visibility"] = "hidden"
    if row.get("quantity") == "parent":  # shared by all variations; copying it to each would oversell
        is_sold_out = parent.get("quantity")[:1] == "-" or parent.get("quantity") == "0"
        is_available = parent.get("available") != "no" and (not is_sold_out or parent.get("backorder") == "yes")
        cells |= {"quantity": "", "available": "yes" if is_available else "no"}
    return row


def _get_types(row: TableRow) -> set[str]:
    return {part.strip() for part in row.get("type").casefold().split(",")}


FORMAT = _LocalizedFormat(
    "woocommerce",
    Message("WooCommerce product export"),
    {
        "id": "ID",
        "type": "Type",
        "sku": "SKU",
        "title": "Name",
        "published": "Published",
        "visibility": "Visibility in catalog",
        "text": ("Description", "Short description"),
        "price": "Regular price",
        "sale_price": "Sale price",
        "sale_from": "Date sale price starts",
        "sale_until": "Date sale price ends",
        "available": r"In stock\?",
        "quantity": "Stock",
        "backorder": r"Backorders allowed\?",
        "weight": r"Weight \((kg|g|lbs|oz)\)",
        "tax_class": "Tax class",
        "tax_status": "Tax status",
        "category": "Categories",
        "tags": "Tags",
        "image_urls": "Images",
        "brand": "Brands",
        "gtin": "GTIN, UPC, EAN, or ISBN",
        "parent": "Parent",
        "option_name": r"Attribute (\d+) name",
        "option_value": r"Attribute (\d+) value\(s\)",
    },
    required=("type", "sku", "title", "price", "published"),
    harmless=r"\w+ \d+ .*|low stock amount|featured|is featured\?",
    last_fixed="parent",  # it exports in batches, and later ones may add attribute and meta columns
    values={
        "published": {"0|-1|2|false": "no"},  # 0 is private, -1 a draft, and 2 pending review
        "available": {"backorder": "yes", "0": "no"},
        "backorder": {"notify|1": "yes"},
    },
    rules=RowRules(withdrawals=(("published", "no", NOT_PUBLISHED), ("visibility", "hidden", HIDDEN)), decimal=".,"),
    prepare=_prepare_rows,
)
