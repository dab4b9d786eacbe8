"""Lossless exporter for the native CSV format, with one row per listing and location.

Cells that start with one of `=+-@` get a leading apostrophe to prevent formula injection. So that re-importing changes
nothing, list separators and HTML-like text are escaped, and quantities never have exactly three decimals.
"""

from __future__ import annotations

import csv
import html
import io
from collections.abc import Callable, Iterable, Iterator
from typing import cast

from coopnode.common.money import format_amount, format_milli, format_tax_rate
from coopnode.common.text import escape_csv_formula
from coopnode.node.inventory.cell_escaping import join_list
from coopnode.node.inventory.detail_fields import DETAIL_FIELDS
from coopnode.node.inventory.fields import format_price_tiers, format_unit_code
from coopnode.node.inventory.html_to_text import html_to_text, strip_title_markup
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.exporters.models import ExportSeller
from coopnode.shop.imports.models import ImportedListing, ImportedStockLevel

ROWS_PER_CHUNK = 500
BOM = "\ufeff"
"""The byte order mark. Without it, Excel decodes UTF-8 with the system's legacy code page."""


def write_catalog(products: Iterable[ImportedListing], _seller: ExportSeller) -> Iterator[str]:
    """Yield the CSV in chunks of about `ROWS_PER_CHUNK` rows."""
    yield BOM
    buffer = io.StringIO()
    writer = csv.writer(buffer, lineterminator="\r\n")
    writer.writerow(("sku", *_COLUMN_FORMATTERS, "location", "quantity", "available"))
    rows = 0
    for product in products:
        cells = [
            escape_csv_formula(product.sku),
            *(escape_csv_formula(format_cell(product.listing)) for format_cell in _COLUMN_FORMATTERS.values()),
        ]
        for stock in product.stock or (ImportedStockLevel(),):
            writer.writerow((*cells, *_format_stock(stock)))
            rows += 1
        if rows >= ROWS_PER_CHUNK:
            yield buffer.getvalue()
            buffer.seek(0)
            buffer.truncate()
            rows = 0
    yield buffer.getvalue()


def _format_stock(stock: ImportedStockLevel) -> tuple[str, str, str]:
    quantity = "" if stock.quantity_milli is None else _format_unambiguous(stock.quantity_milli)
    return escape_csv_formula(stock.location), quantity, _format_bool(stock.available)


def _format_unambiguous(milli: int) -> str:
    """Format a quantity given in thousandths, avoiding three decimals: "1.2340", since "1.234" may be read as 1234."""
    text = format_milli(milli)
    return f"{text}0" if len(text.partition(".")[2]) == 3 else text


def _format_description(listing: ListingRecord) -> str:
    text: str = listing.get("text", "")
    return text if html_to_text(text) == text else html.escape(text, quote=False)


def _format_title(listing: ListingRecord) -> str:
    title: str = listing["title"]
    return title if strip_title_markup(title) == title else html.escape(title, quote=False)


def _format_price(listing: ListingRecord) -> str:
    if "price_minor" not in listing:
        return ""
    # Importing the file again must not make a sale permanent.
    return format_amount(listing.get("regular_price_minor", listing["price_minor"]), listing["currency"])


def _format_bool(value: bool | None) -> str:
    if value is None:
        return ""
    if value:
        return "yes"
    return "no"


def _text_formatter(name: str) -> Callable[[ListingRecord], str]:
    return lambda listing: str(listing.get(name, ""))


def _list_formatter(name: str, separator: str, special_chars: str) -> Callable[[ListingRecord], str]:
    return lambda listing: join_list(cast("list[str]", listing.get(name, [])), separator, special_chars)


_COLUMN_FORMATTERS: dict[str, Callable[[ListingRecord], str]] = {
    "title": _format_title,
    "price": _format_price,
    "currency": _text_formatter("currency"),
    "price_tiers": format_price_tiers,
    "unit": lambda listing: format_unit_code(listing["unit"]) if "unit" in listing else "",
    "pack": lambda listing: _format_unambiguous(listing["pack_milli"]) if "pack_milli" in listing else "",
    "brand": _text_formatter("brand"),
    "gtin": _text_formatter("gtin"),
    "mpn": _text_formatter("mpn"),
    "category": _list_formatter("category", " > ", ">"),
    "tags": _list_formatter("tags", ", ", ",;|"),
    "attributes": lambda listing: "\n".join(
        f"{join_list([name], '', ':')}: {value}" for name, value in listing.get("attributes", {}).items()
    ),
    "tax_percent": lambda listing: format_tax_rate(listing["tax_bp"]) if "tax_bp" in listing else "",
    "tax_included": lambda listing: _format_bool(listing.get("tax_included")),
    **{name: field.format_listing for name, field in DETAIL_FIELDS.items()},
    "min_quantity": _text_formatter("min_quantity"),
    "language": _text_formatter("language"),
    "url": _text_formatter("url"),
    "image_urls": _list_formatter("image_urls", ", ", ",|"),
    "image_hashes": lambda listing: ", ".join(digest.hex() for digest in listing.get("images", ())),
    "variant_of": _text_formatter("variant_of"),
    "text": _format_description,
}
"""Column -> formatter. Long texts come last so that the other columns stay visible."""
