"""Propose a recipe for a product table from its headings and simple tests of its values.

It takes effect only after the seller confirms it. Where several columns could be the price or the stock, none is taken.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from functools import cached_property
from itertools import accumulate, islice

from coopnode.common import units
from coopnode.common.errors import ParseError
from coopnode.common.i18n import is_current_currency
from coopnode.common.money import find_currencies
from coopnode.node.inventory.fields import normalize_barcode, parse_bool, parse_tax_bp
from coopnode.protocol.catalog.records import is_valid_gtin
from coopnode.shop.imports import column_mapping, column_names
from coopnode.shop.imports.formats import native_csv
from coopnode.shop.imports.grid.recipes import AddColumns, FillDown, JoinColumns, Recipe, Step, has_heading
from coopnode.shop.imports.grid.targets import Proposal
from coopnode.shop.imports.table_sources import TableSource
from coopnode.shop.ledger import jurisdictions

_SAMPLE_ROWS = 200
_SAMPLE_CHARS = 200
_MAX_TITLE_CHARS = 120
_NUMBER = re.compile(r"-?[\d.,' \xa0]*\d[.,-]*")
_SIZE = re.compile(r"(?:\d[\d.,/x ]{0,12})?(\D+?)\.?")
_AVAILABILITY = re.compile(r"(?:https?://schema\.org/)?(?:in|out[ _-]?of)[ _-]?stock", re.IGNORECASE)
_TERMS_OF_SALE = ("sale_price", "discount_percent", "price", "quantity", "pack", "unit", "tax_percent", "currency")
"""A column that may hold one of these is marked if it is not read."""


def _is_number(cell: str) -> bool:
    return bool(_NUMBER.fullmatch(cell) or (re.search(r"\d", cell) and find_currencies(cell)))


def _is_money(cell: str) -> bool:
    return bool(re.fullmatch(r"[\d.,' ]+[.,]\d\d?", cell) or (_is_number(cell) and find_currencies(cell)))


def _is_text(cell: str) -> bool:
    return re.search(r"[^\W\d]{2}", cell) is not None and not _is_number(cell) and not _is_url(cell)


def _is_url(cell: str) -> bool:
    return cell.startswith(("http://", "https://"))


def _is_image(url: str) -> bool:
    return re.search(r"\.(?:jpe?g|png|gif|webp|avif)(?:$|[?#,| ])", url, re.IGNORECASE) is not None


def _is_size(cell: str) -> bool:
    match = _SIZE.fullmatch(cell)
    return match is not None and not re.fullmatch("[A-Z]", cell) and units.find_unit(match[1]) is not None


def _is_parsed_by(parse: Callable[[str], object]) -> Callable[[str], bool]:
    def test(cell: str) -> bool:
        try:
            parse(cell)
        except ParseError:
            return False
        return True

    return test


_VALUE_TESTS: Mapping[str, Callable[[str], object]] = {
    "gtin": lambda cell: normalize_barcode(cell).isdigit(),
    **dict.fromkeys(("image_urls", "url"), _is_url),
    "currency": lambda cell: find_currencies(cell) and not _is_number(cell),
    **dict.fromkeys(("deposit", "min_quantity", "base_quantity", "weight_g"), _is_number),
    "price": re.compile(r"\D{0,8}\d").match,
    "tax_percent": _is_parsed_by(parse_tax_bp),
    "quantity": _is_number,
    **dict.fromkeys(("available", "published", "archived"), _is_parsed_by(parse_bool)),
    "pack": lambda cell: _is_number(cell) or _is_size(cell),
    "unit": lambda cell: not _is_number(cell),
    **dict.fromkeys(("category", "brand", "tags"), _is_text),
    **dict.fromkeys(("mpn", "sku"), bool),
    **dict.fromkeys(("variant_name", "text", "title"), _is_text),
}
"""What most cells of a field look like. A heading that names several is the first that fits: "Brand name"."""


@dataclass
class _Column:
    heading: str
    cells: list[str]
    field: str = ""

    @cached_property
    def values(self) -> list[str]:
        return [cell for cell in self.cells if cell and not re.fullmatch(native_csv.NO_VALUE, cell)]

    @cached_property
    def words(self) -> str:
        return column_names.normalize_name(self.heading)

    @cached_property
    def named_fields(self) -> set[str]:
        forms = self.heading.casefold(), self.heading.casefold().removesuffix("s")
        fields = column_names.find_named_fields(self.heading) | set(
            filter(None, map(native_csv.field_for_column, forms))
        )
        return fields | {"available"} if "quantity" in fields and not self.is_mostly(_is_number) else fields

    @cached_property
    def likely_field(self) -> str:
        return next((field for field in _VALUE_TESTS if field in self.named_fields and self.may_hold(field)), "")

    @property
    def is_internal(self) -> bool:
        return column_names.NOT_SELLING_PRICE.search(self.words) is not None

    @property
    def tax_included(self) -> bool | None:
        return column_names.describe_price_column(self.heading).tax_included

    def is_mostly(self, test: Callable[[str], object]) -> bool:
        return 2 * sum(bool(test(cell)) for cell in self.values) > len(self.values)

    def may_hold(self, field: str) -> bool:
        if field in _TERMS_OF_SALE and (self.is_internal or re.search(r"weight|gewicht|poids|\bid\b", self.words)):
            return False
        if field == "quantity" and column_names.NOT_STOCK.search(self.words):
            return False
        if field == "price" and "tax_percent" in self.named_fields:  # "Price incl. VAT", but not "VAT rate"
            return self.tax_included is not None and bool(self.values)
        if field in ("unit", "pack") and "price" in self.named_fields:  # that of a price for comparison
            return False
        if field == "sku":
            # As SKUs, row numbers would pass to other products once a row is inserted.
            is_counter = self.values[:5] == list("12345") and not re.search("id|[ck]od|art|item|prod", self.words)
            return len(set(self.values)) > 0.9 * len(self.cells) and not is_counter
        return self.is_mostly(_VALUE_TESTS.get(field, bool))


def propose_recipe(table: TableSource) -> Proposal:
    """Return the fields to start with, and the columns that the seller should look at."""
    own = column_mapping.get_native_mapping(table)
    is_native = native_csv.matches_format(table.names)
    columns = _sample_columns(table)
    for column, field in zip(columns, own.values(), strict=True):
        is_clear = field in column_mapping.REPEATABLE_FIELDS or list(own.values()).count(field) == 1
        if is_clear and (is_native or column.is_mostly(_VALUE_TESTS.get(field, bool))):
            column.field = field
    _assign_price_sets(columns)
    additions = _assign_stacked_taxes(dict(zip(table.columns, columns, strict=True)))
    _assign(columns, "available", [column for column in columns if column.is_mostly(_AVAILABILITY.fullmatch)])
    for field in _VALUE_TESTS:
        _assign(columns, field, [column for column in columns if column.likely_field == field])
    doubts = _assign_currency(columns)
    if not is_native:
        doubts |= _assign_by_values(columns) | _check_title(columns)
    doubts |= _check_quantity(columns, is_native=is_native)
    for column in columns:
        if not column.field and (field := _find_term_of_sale(column, columns)):
            doubts.setdefault(column.heading.casefold(), field)
        elif column.field == "pack" or (column.field == "unit" and " " in column.words):
            doubts[column.heading.casefold()] = column.field  # The price may be for one item in it.
        elif not is_native and (field := _find_rival_field(column)):
            doubts[column.heading.casefold()] = field
    fields = {name: column.field for name, column in zip(table.columns, columns, strict=True)}
    steps = additions + (() if is_native else _continue_titles(dict(zip(table.columns, columns, strict=True))))
    return Proposal(Recipe(fields, steps=steps, uses_format=is_native and fields == own), doubts)


def propose_unattended(table: TableSource, ignored: Collection[str] = ()) -> Recipe | None:
    """Return the recipe to preview a table with outside the grid, or None if it needs none or someone has to choose."""
    own = column_mapping.get_native_mapping(table)
    is_native = native_csv.matches_format(table.names)
    is_clear = (
        "quantity" in own or column_mapping.find_amount_column(table.header, dict(enumerate(own.values()))) is None
    )
    if is_native and is_clear and all(field or column in ignored for column, field in own.items()):
        return None
    proposal = propose_recipe(table)
    fields = {column: own[column] if column in ignored else field for column, field in proposal.recipe.fields.items()}
    chosen = set(fields.values())
    if is_native:
        has_rivals = not chosen >= set(own.values()) - {"", "quantity"} or list(own.values()).count("quantity") > 1
        return None if has_rivals or (is_clear and fields == own) else Recipe(fields, steps=proposal.recipe.steps)
    is_stock_list = "quantity" in chosen and "price" not in proposal.doubts.values()
    if chosen & {"title", "sku"} and (chosen.intersection(column_mapping.PRICE_FIELDS) or is_stock_list):
        return Recipe(fields, steps=proposal.recipe.steps)
    return None


def number_columns(table: TableSource) -> TableSource:
    """Return the table with the columns #1, #2 and so on, if its first row is a product rather than a header."""
    named_count = sum(" " not in name and bool(column_names.find_named_fields(name)) for name in table.header)
    if named_count > 1 or sum(map(_is_number, filter(has_heading, table.header))) <= 2 * named_count:
        return table
    return table.drop_header(table.header_row - 1, len(table.header))


def _sample_columns(table: TableSource) -> list[_Column]:
    width = len(table.header)
    rows = [
        [cell[:_SAMPLE_CHARS].strip() for cell in row.cells[:width]] for row in islice(table.iter_body(), _SAMPLE_ROWS)
    ]
    rows = [cells for cells in rows if sum(map(bool, cells)) > 1 and tuple(cells) != table.header] or rows
    return [
        _Column(heading, [cells[index] if index < len(cells) else "" for cells in rows])
        for index, heading in enumerate(table.header)
    ]


def _find(columns: list[_Column], field: str) -> _Column | None:
    return next((column for column in columns if column.field == field), None)


def _assign(columns: list[_Column], field: str, candidates: list[_Column]) -> None:
    """Give a field that no column has yet to the first free candidate. A term of sale must have no rival."""
    free = [column for column in candidates if not column.field]
    if field == "price":
        free = [column for column in free if column.tax_included] or free
    elif field in ("sku", "title"):  # "Item code" and "Item name" say more than "ID" and "Item type"
        free.sort(key=lambda column: (column.words == "id", -len(set(column.values))))
    if (
        free
        and not _find(columns, field)
        and (field not in _TERMS_OF_SALE or all(column.cells == free[0].cells for column in free))
    ):
        free[0].field = field


def _assign_price_sets(columns: list[_Column]) -> None:
    """Find prices that belong together: one for each size, or a reduced one beside the regular one."""
    prices = [column for column in columns if "price" in (column.field, column.likely_field)]
    sizes = [
        column
        for column in columns
        if re.search(r"\d", column.heading)
        and _is_size(native_csv.find_variant_name(column.heading))
        and any(map(_is_number, column.values))
    ]
    if len(sizes) > 1 and all(column in sizes for column in prices):
        for column in sizes:
            column.field = column_mapping.SIZE_PRICE_FIELD
    elif len(prices) > 1:
        reduced = [column for column in prices if "sale_price" in column.named_fields or "sale price" in column.words]
        _assign(columns, "sale_price", reduced)


def _assign_stacked_taxes(columns: Mapping[str, _Column]) -> tuple[Step, ...]:
    """Return the step that adds a Canadian province's rate to the federal one. Other pairs may be alternatives."""
    rates = [
        name
        for name, column in columns.items()
        if column.named_fields == {"tax_percent"} and column.is_mostly(lambda cell: _is_number(cell.rstrip(" %")))
    ]
    federal = [name for name in rates if jurisdictions.FEDERAL_NAME.search(name.upper())]
    provincial = [name for name in rates if jurisdictions.PROVINCIAL_NAME.search(name.upper())]
    if len(federal) != 1 or len(provincial) != 1 or federal == provincial or len(rates) > 2:
        return ()
    columns[federal[0]].field = "tax_percent"
    return (AddColumns(federal[0], provincial[0]),)


def _assign_currency(columns: list[_Column]) -> dict[str, str]:
    """Find a column of ISO 4217 codes. It stays doubtful, because "KGS" and "CUP" are also units."""
    if _find(columns, "currency"):
        return {}
    free = [column for column in columns if not (column.field or column.named_fields or column.is_internal)]
    codes = [column for column in free if column.is_mostly(lambda cell: cell.isupper() and is_current_currency(cell))]
    _assign(columns, "currency", [column for column in codes if not column.is_mostly(_is_size)])
    return {column.heading.casefold(): "currency" for column in codes}


def _assign_by_values(columns: list[_Column]) -> dict[str, str]:
    """Find what no heading names, and return the doubts about that."""
    unnamed = [
        column
        for column in columns
        if not (column.named_fields or column.is_internal or column.field in ("currency", "available"))
    ]
    _assign(columns, "gtin", [column for column in unnamed if column.is_mostly(is_valid_gtin)])
    doubts = {}
    sizes = [column for column in unnamed if not column.field and column.is_mostly(_is_size)]
    if sizes and not _find(columns, "unit") and not _find(columns, "pack"):
        sizes[0].field = doubts[sizes[0].heading.casefold()] = "unit"
    if not any(column.field in column_mapping.PRICE_FIELDS or column.likely_field == "price" for column in columns):
        amounts = [column for column in unnamed if column.may_hold("price") and column.is_mostly(_is_money)]
        _assign(columns, "price", amounts)
        doubts |= {column.heading.casefold(): "price" for column in amounts}
    texts = [
        column
        for column in (*filter(None, [_find(columns, "text")]), *unnamed)
        if column.is_mostly(lambda cell: _is_text(cell) and len(cell) < _MAX_TITLE_CHARS and not _is_size(cell))
    ]
    if texts and not _find(columns, "title"):
        title = max(texts, key=lambda column: len({cell for cell in column.values if " " in cell or cell.isalpha()}))
        title.field = doubts[title.heading.casefold()] = "title"
    return doubts


def _check_quantity(columns: list[_Column], *, is_native: bool) -> dict[str, str]:
    """Doubt a mere "quantity", which may be the stock, the size of a pack or an ordered amount."""
    quantity = _find(columns, "quantity")
    unit = _find(columns, "unit")
    if not quantity or column_names.STOCK_NAME.search(quantity.words) or (is_native and quantity.words == "quantity"):
        return {}
    is_tiny = unit and not {"g", "gr", "ml", "cl"}.isdisjoint(map(str.casefold, unit.values))
    if is_tiny and _find(columns, "price") and not _find(columns, "pack"):  # Nobody sells by the single gram.
        quantity.field = "pack"
    elif not is_native and 2 * sum(bool(cell.strip("0.,")) for cell in quantity.values) < len(quantity.cells):
        quantity.field = ""  # an order form
    return {quantity.heading.casefold(): quantity.field or "quantity"}


def _find_rival_field(column: _Column) -> str:
    """Return the field that a column's values suggest in place of the one that its heading names, or ""."""
    if column.field == "url" and column.is_mostly(_is_image):
        return "image_urls"
    if column.field == "quantity" and (
        column.heading.endswith("?") or set(filter(_is_number, column.values)) in ({"1"}, {"0", "1"})
    ):
        return "available"
    return ""


def _find_term_of_sale(column: _Column, columns: list[_Column]) -> str:
    """Return what an unread column may say about the price or the stock, or ""."""
    if not any(cell.strip("0.,- ") for cell in column.values):
        return ""
    price = _find(columns, "price")
    if price and (column.cells == price.cells or (price.tax_included and column.tax_included is False)):
        return ""
    if column.is_mostly(_is_size) and not _find(columns, "unit"):
        return "unit"
    if "tax_percent" in column.named_fields and column.is_mostly(_is_parsed_by(parse_bool)):  # which taxes apply
        return "tax_percent"
    if named := [field for field in _TERMS_OF_SALE if field in column.named_fields and column.may_hold(field)]:
        return named[0]
    return "price" if not price and not column.is_internal and column.is_mostly(_is_money) else ""


def _continue_titles(columns: Mapping[str, _Column]) -> tuple[Step, ...]:
    """Return the steps for a list that names a product once, above the rows for its containers or sizes.

    Exactly one other column must tell those rows apart, and no column may identify them.
    """
    by_field = {column.field: name for name, column in columns.items()}
    if not {"title", "price"} <= by_field.keys() or by_field.keys() & {"sku", "gtin", "variant_name"}:
        return ()
    rows = [index for index, cell in enumerate(columns[by_field["price"]].cells) if _is_number(cell)]
    titles = [columns[by_field["title"]].cells[index] for index in rows]
    if titles.count("") < max(2, len(rows) / 5) or not titles[0]:  # Fewer may be totals, or mistakes.
        return ()
    filled = list(accumulate(titles, _continue_text))
    details = [
        name
        for name, column in columns.items()
        if column.field in ("", "text", "unit", "pack")
        and all(_is_text(column.cells[index]) or _is_size(column.cells[index]) for index in rows)
        and len({(title, column.cells[index]) for title, index in zip(filled, rows, strict=True)}) == len(rows)
    ]
    return (FillDown(by_field["title"]), JoinColumns(by_field["title"], details[0])) if len(details) == 1 else ()


def _continue_text(above: str, cell: str) -> str:
    return cell or above


def _check_title(columns: list[_Column]) -> dict[str, str]:
    """Doubt a name that many rows share or lack, as a group's does, and point to the text that varies most."""
    title = _find(columns, "title")
    if not title or _find(columns, "variant_name") or 2 * len(set(title.values)) > len(title.cells):
        return {}
    texts = [column for column in columns if column.field in ("", "text") and column.is_mostly(_is_text)]
    rival = max([title, *texts], key=lambda column: len(set(column.values)))
    return {column.heading.casefold(): "title" for column in (title, rival)}
