"""The native table format: one product per row, with English, German or French headers.

Only the SKU and one other column are required, so a table may update just prices or just quantities. Two columns for
the same field are an error. Consecutive rows with the same SKU and different locations form one listing with several
stock levels, described by the first row.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.measures import WEIGHT
from coopnode.shop.imports.column_names import describe_price_column
from coopnode.shop.imports.models import ImportedListing, ImportFormat, ReadContext, RowResult
from coopnode.shop.imports.product_rows import RowRules
from coopnode.shop.imports.sizes import parse_size
from coopnode.shop.imports.sku_index import CompactIndex, DerivedSkus
from coopnode.shop.imports.table_formats import FieldTable, PreparedRow, TableFormat
from coopnode.shop.imports.table_sources import UNREAD, TableRow, TableSource, UnknownColumnsError

REQUIRED_FIELDS = ("sku", "title")
NO_VALUE = r"(?i:null|nan|#?n/a|\\N)"
"""What databases and formulas write for an empty cell."""
ATTRIBUTE_PREFIX = "attribute:"
_VARIANT_PRICE = ":variant_price"
ALIASES: dict[str, tuple[str, ...]] = {
    "sku": (
        "article number",
        "article no",
        "item number",
        "artikelnummer",
        "artikelnr",
        "artikelnr.",
        "art.-nr.",
        "référence",
        "reference",
        "réf",
        "réf.",
        "code article",
    ),
    "title": (
        "name",
        "product",
        "product name",
        "bezeichnung",
        "titel",
        "artikel",
        "artikelname",
        "produkt",
        "nom",
        "désignation",
        "designation",
        "libellé",
        "produit",
        "nom du produit",
    ),
    "text": ("description", "beschreibung", "langtext"),
    "price": (
        "preis",
        "unit price",
        "sales price",
        "verkaufspreis",
        "vk",
        "vk-preis",
        "bruttopreis",
        "prix",
        "prix ttc",
        "prix de vente",
        "selling price",
        "net price",
        "gross price",
        "nettopreis",
        "prix ht",
    ),
    "sale_price": (),
    "discount_percent": (),
    "sale_from": (),
    "sale_until": (),
    "published": (),
    "archived": (),
    "variant_name": (),
    "currency": ("währung", "waehrung", "devise"),
    "price_tiers": ("price tiers", "quantity prices", "price_steps", "staffelpreise"),
    "unit": ("einheit", "mengeneinheit", "unité"),
    "pack": ("pack size", "packung", "packungsgröße", "gebinde", "inhalt", "contenance", "conditionnement"),
    "brand": ("manufacturer", "marke", "hersteller", "marque", "fabricant"),
    "gtin": ("ean", "ean13", "ean-code", "upc", "barcode", "code-barres", "code barres"),
    "mpn": ("manufacturer number", "herstellernummer", "hersteller-nr."),
    "category": ("categories", "kategorie", "warengruppe", "catégorie", "catégories", "rayon"),
    "tags": ("keywords", "schlagwörter", "schlagworte", "stichwörter", "mots-clés", "étiquettes"),
    "quantity": ("stock", "qty", "on hand", "bestand", "menge", "lagerbestand", "quantité", "qté", "quantité en stock"),
    "available": ("in stock", "verfügbar", "lieferbar", "en stock", "disponible"),
    "location": ("warehouse", "lager", "lagerort", "filiale", "standort", "entrepôt", "emplacement"),
    "tax_percent": (
        "tax",
        "vat",
        "tax rate",
        "vat rate",
        "mwst",
        "mwst.",
        "mwst %",
        "ust",
        "steuersatz",
        "tva",
        "taux de tva",
        "tva %",
    ),
    "taxable": ("is taxable", "charge tax"),
    "tax_included": ("price includes tax", "inkl. mwst", "inkl. mwst."),
    "base_quantity": ("price per", "preiseinheit"),
    "quantity_step": ("bestellschritt",),
    "weight_tolerance_percent": (),
    "fulfillment": (),
    "deposit": ("pfand", "consigne"),
    "tax_class": (),
    "tax_category": (),
    "exemption_reason": (),
    "manufacturer_contact": ("manufacturer address", "herstelleradresse", "herstellerangaben", "adresse du fabricant"),
    "responsible_person": ("verantwortliche person", "personne responsable"),
    "safety_information": ("warnings", "sicherheitshinweise", "warnhinweise", "avertissements"),
    "ingredients": ("zutaten", "ingrédients"),
    "allergens": ("allergene", "allergènes"),
    "allergen_traces": ("may contain", "spuren", "traces"),
    "weight_g": (
        "gewicht_g",
        *(f"{name} ({unit})" for name in ("weight", "gewicht", "poids") for unit in WEIGHT.sizes),
    ),
    "min_quantity": (
        "minimum",
        "minimum order",
        "min_quantity",
        "mindestmenge",
        "mindestbestellmenge",
        "quantité minimale",
        "commande minimale",
    ),
    "language": ("sprache", "langue"),
    "url": ("link", "webseite", "lien"),
    "image_urls": ("pictures", "picture", "image", "images", "bild", "bilder", "bild-url", "photo", "photos"),
    "image_hashes": (),
    "variant_of": ("variante von", "variante de"),
    "attributes": ("properties", "eigenschaften", "merkmale"),
}
_FIELD_BY_ALIAS = {alias.casefold(): name for name, aliases in ALIASES.items() for alias in (name, *aliases)}
_STOCK_FIELDS = frozenset({"quantity", "available"})
_UPDATE_FIELDS = _STOCK_FIELDS | {"title", "price", "sale_price", "published", "archived"}
"""A table with SKUs needs one of these to be a product table, unless all its columns are known."""
_TABLE = TableFormat(
    "plain",
    Message("plain table with one product per row"),
    {
        **{name: "|".join(map(re.escape, (name, *aliases))) for name, aliases in ALIASES.items()},
        "attribute": f"{ATTRIBUTE_PREFIX}(.+)",
    },
    REQUIRED_FIELDS,
    rules=RowRules(list_separators=",;|", is_export=False),
)
_MAPPED_TABLE = replace(
    _TABLE,
    values={
        name: {NO_VALUE: ""}
        for name in ALIASES.keys() - {"sku", "title", "price", "available", "published", "quantity"}
    },
    rules=replace(_TABLE.rules, is_mapped=True),
)


def field_for_column(column: str) -> str:
    """Return the field for a lowercase column name, or ""."""
    return _FIELD_BY_ALIAS.get(column, "")


def matches_format(columns: frozenset[str]) -> bool:
    """Return whether the columns identify products and say something about them."""
    field_names = set(map(field_for_column, columns))
    is_all_known = "" not in field_names and bool(field_names - {"sku", "location", "currency"})
    return "sku" in field_names and (is_all_known or not field_names.isdisjoint(_UPDATE_FIELDS))


def is_stock_only(columns: frozenset[str]) -> bool:
    """Return whether the table only updates stock: it has SKU and stock columns but no titles or prices."""
    updated = _UPDATE_FIELDS.intersection(map(field_for_column, columns))
    return matches_format(columns) and bool(updated) and updated <= _STOCK_FIELDS


def read_listings(table: TableSource, context: ReadContext) -> Iterator[RowResult]:
    """Yield the table's listings. Raises UnknownColumnsError if two columns hold the same field."""
    columns: dict[str, str] = {}
    for column in table.columns:
        name = field_for_column(column)
        if name and name in columns:
            raise UnknownColumnsError(
                "{name} has two columns for the {field}: '{first}' and '{second}'. Remove or rename one of them.",
                name=table.path.name,
                field=name,
                first=columns[name],
                second=column,
            )
        columns[name] = column
    return _read_fields(named := _TABLE.open(table, context), named)


def read_mapped(table: TableSource, mapping: Mapping[str, str], context: ReadContext) -> Iterator[RowResult]:
    """Yield the listings of a table whose lowercase columns a user has mapped to fields."""
    fields = []
    for name, column in zip(table.header, table.columns, strict=True):
        field = mapping.get(column, "")
        if field == "attribute":
            field = ATTRIBUTE_PREFIX + (name[len(ATTRIBUTE_PREFIX) :] if column.startswith(ATTRIBUTE_PREFIX) else name)
        elif field == "variant_price":
            field = f"{name}{_VARIANT_PRICE}"
        elif field not in ALIASES:
            context.report_unread(name)
            field = UNREAD + column
        fields.append(field)
    named = FieldTable(_MAPPED_TABLE, table, tuple(fields), context)
    # With a stock level, a repeated row may be a second batch.
    rows: Iterable[PreparedRow] = named if "quantity" in fields or "sku" in fields else _skip_repeats(named)
    if variants := {field: name for field, name in named.names.items() if field.endswith(_VARIANT_PRICE)}:
        terms = {(term.currency, term.tax_included) for term in map(describe_price_column, variants.values())}
        if len(terms) > 1:
            raise UnknownColumnsError("The price columns differ in currency or tax basis. Choose one of them.")
        first = next(iter(variants.values()))
        named.names["price"] = first.replace(find_variant_name(first), "", first != find_variant_name(first))
        matrix = _PriceMatrix(variants, context)
        rows = (variant for row in rows for variant in matrix.split(row))
    return _read_fields(named, rows)


def find_variant_name(column: str) -> str:
    """Return the size in the name of a price column such as "Price 500 g (CHF)", or else the whole name."""
    return match[0] if (match := re.search(r"\d[\d.,/x]{0,12} ?[^\W\d_]+", column)) else column


def _skip_repeats(rows: Iterable[PreparedRow]) -> Iterator[PreparedRow]:
    seen = CompactIndex()
    for row in rows:
        if isinstance(row, TableRow) and seen.add("\0".join(row.cells.values()), 0) is not None:
            yield row.to_skipped_row(Message("a repeated row"))
        else:
            yield row


class _PriceMatrix:
    """Price columns that each stand for a variant. `columns` maps their fields to their headings."""

    def __init__(self, columns: Mapping[str, str], context: ReadContext) -> None:
        self._columns = columns
        self._context = context
        self._skus = DerivedSkus()
        self._name_counts = Counter(map(find_variant_name, columns.values()))

    def split(self, row: PreparedRow) -> Iterator[PreparedRow]:
        """Yield a row for each variant that has a price."""
        if not isinstance(row, TableRow) or not (
            priced := [name for name in self._columns if self._is_sold(row, name)]
        ):
            yield row
            return
        if row.cells.pop("quantity", ""):
            self._context.report_doubt(
                "shared", Message("Variants cannot share one stock level, so it is not imported.")
            )
        parent = row.get("sku") or self._skus.derive(row.get("title"), row.get("variant_name"))
        for field in priced:
            heading = self._columns[field]
            size = find_variant_name(heading)
            name = size if self._name_counts[size] == 1 else heading
            cells = row.cells | {"price": row.get(field), "price_column": heading.casefold(), "gtin": ""}
            cells |= {"sku": self._skus.derive(parent, name), "variant_of": parent}
            try:
                cells |= {"unit": size, "pack": ""} if "pack_milli" in parse_size(size, self._context) else {}
            except ParseError:
                name = heading  # The number in "Oil 5W30" is no size.
            cells["variant_name"] = ", ".join(filter(None, (row.get("variant_name"), name)))
            yield replace(row, cells=cells)

    def _is_sold(self, row: TableRow, field: str) -> bool:
        cell = " ".join(row.get(field).strip("-\u2013\u2014").split())
        return cell not in ("", self._columns[field]) and not re.fullmatch(NO_VALUE, cell)


def _read_fields(table: FieldTable, rows: Iterable[PreparedRow]) -> Iterator[RowResult]:
    results = table.parse(rows)
    if "title" not in table.names:
        results = filter(_states_anything, results)
    is_described = "title" in table.names or "price" in table.names
    return _merge_locations(results) if is_described and "location" in table.names else results


def _states_anything(row: RowResult) -> bool:
    return not isinstance(row, ImportedListing) or bool(row.listing or row.stock) or row.dated_prices is not None


def _merge_locations(results: Iterable[RowResult]) -> Iterator[RowResult]:
    pending: ImportedListing | None = None
    for result in results:
        if isinstance(result, ImportedListing) and pending is not None and _adds_location(pending, result):
            pending = replace(pending, stock=pending.stock + result.stock)
            continue
        if pending is not None:
            yield pending
        pending = result if isinstance(result, ImportedListing) else None
        if pending is None:
            yield result
    if pending is not None:
        yield pending


def _adds_location(listing: ImportedListing, following: ImportedListing) -> bool:
    locations = {stock.location for stock in listing.stock}
    return (
        listing.sku == following.sku
        and bool(following.stock)
        and all(stock.location not in locations for stock in following.stock)
    )


FORMAT = ImportFormat(_TABLE.name, _TABLE.description, REQUIRED_FIELDS, TableSource, matches_format, read_listings)
STOCK_ONLY_FORMAT = ImportFormat(
    "quantities", Message("table of quantities by SKU"), ("sku", "quantity"), TableSource, is_stock_only, read_listings
)
