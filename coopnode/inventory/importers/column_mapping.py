"""Suggest which listing field (title, price and so on) each column of an unrecognized table holds.

Suggestions come with a reason and take effect only after the user confirms them. Columns are scored by header and by
cell contents; if the two disagree, the contents win. Each field goes to the best-scoring column.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from itertools import islice

from coopnode.common import units
from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number
from coopnode.inventory.importers.fields import normalize_barcode
from coopnode.inventory.importers.formats import native_csv
from coopnode.inventory.importers.tables import TableHeader, TableRow, TableSource
from coopnode.protocol.catalog.records import is_valid_gtin

IGNORED = ""
"""The mapping target for a column that is not imported."""
ATTRIBUTE_FIELD = "attribute"
"""The mapping target for a column that becomes a product attribute named after the column."""
FIELD_LABELS: dict[str, str] = {
    "sku": "SKU",
    "title": "Product name",
    "text": "Description",
    "price": "Price",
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
    "tax_class": "Tax class",
    "tax_category": "Tax category",
    "exemption_reason": "Reason for tax exemption",
    "base_quantity": "Quantity that the price is for",
    "quantity_step": "Quantity step",
    "weight_tolerance_percent": "Weight tolerance in percent",
    "deposit": "Deposit",
    "weight_g": "Weight in grams",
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
_HEADER_KEYWORDS = {
    "sku": "sku plu nr no num nummer number id code ref reference artnr art codigo codice numero kod indeks numer"
    " varenr",
    "title": "name title titel bezeichnung warenbezeichnung artikelbezeichnung produkt product article artikel"
    " designation libelle nom nombre nome naam omschrijving nazwa towar designacao namn benamning navn",
    "text": "text description beschreibung langtext langbeschreibung details",
    "price": "price preis vk verkaufspreis brutto endpreis bruttopreis prix pvp precio prezzo prijs cena preco pris"
    " pvttc",
    "currency": "currency wahrung devise moneda valuta waluta moeda",
    "quantity": "quantity qty stock bestand menge best lagerbestand anzahl lager quantite qte existencias cantidad"
    " giacenza quantita voorraad aantal stan ilosc estoque quantidade antal",
    "available": "available verfugbar lieferbar disponible disponibile beschikbaar dostepny",
    "location": "location warehouse standort filiale lagerort emplacement depot almacen magazzino locatie",
    "gtin": "gtin ean ean13 upc barcode strichcode codebarre codebarres gencod streepjescode kodkreskowy",
    "category": "category categories kategorie warengruppe wgr gruppe group famille rayon categoria categorie grupa",
    "brand": "brand marke hersteller manufacturer marque marca merk producent fabricante fornitore",
    "mpn": "mpn herstellernummer herstellerartikelnummer manufacturernumber",
    "unit": "unit einheit me mengeneinheit unite unidad unita eenheid jednostka unidade",
    "pack": "pack packung inhalt gebinde content contenance contenido contenuto inhoud zawartosc",
    "tax_percent": "tax vat mwst ust steuer steuersatz tva iva btw moms",
    "weight_g": "gewichtg weightg grammes",
    "tags": "tags keywords schlagworter motscles etiquetas",
    "image_urls": "image images picture pictures bild bilder foto photo photos imagen immagine afbeelding zdjecie",
    "url": "url link webseite page lien enlace",
}
_TITLE_OR_DESCRIPTION_WORDS = frozenset(
    ("descripcion", "descrizione", "beschrijving", "opis", "descricao", "beskrivning", "beskrivelse")
)
"""Headers that mean either title or description; the length of the cells decides."""
_FIELD_BY_KEYWORD = {word: name for name, words in _HEADER_KEYWORDS.items() for word in words.split()}
_SAMPLE_ROWS = 200
_MAX_EXAMPLES = 3


class MappingReason(StrEnum):
    """Why a listing field was suggested for a column of an imported table."""

    USER_CHOICE = "selected by you"
    NAME = "the column name matches"
    PART_OF_NAME = "a word in the column name matches"
    BARCODES = "the values are valid barcodes"
    IMAGES = "the values are image URLs"
    LINKS = "the values are URLs"
    MONEY = "the values are amounts with two decimals"
    COUNTS = "the values are numbers"
    UNIQUE = "the values are unique"
    SHORT_TEXT = "the values are short, distinct texts"
    LONG_TEXT = "the values are long texts"
    UNKNOWN = "not recognized"


@dataclass(frozen=True, slots=True)
class ColumnSuggestion:
    """A column's original name, its suggested field, the reason and sample values."""

    name: str
    field: str
    reason: MappingReason
    examples: tuple[str, ...]


ColumnMapping = Mapping[str, str]
"""Lowercase column name -> field. Columns that are not listed are skipped."""
MappingLookup = Callable[[frozenset[str]], ColumnMapping | None]
"""A function that returns the saved column mapping for a set of column names, or None."""


def suggest_mapping(table: TableSource, mapping: ColumnMapping | None = None) -> list[ColumnSuggestion]:
    """Return the suggested listing field, the reason and sample values for each column of a table.

    If the user has already chosen a `mapping`, its fields are returned instead of suggestions.
    """
    rows = [row for row in islice(table.iter_rows(), _SAMPLE_ROWS) if isinstance(row, TableRow)]
    cells = [[row.get(column) for row in rows] for column in table.columns]
    assignments = _assign_fields(table, cells) if mapping is None else {}
    if mapping is not None:
        assignments = {
            index: (mapping[header], MappingReason.USER_CHOICE)
            for index, header in enumerate(table.columns)
            if mapping.get(header)
        }
    columns = []
    for index, name in enumerate(table.header):
        field, reason = assignments.get(
            index, (IGNORED, MappingReason.UNKNOWN if mapping is None else MappingReason.USER_CHOICE)
        )
        examples = tuple(list(dict.fromkeys(filter(None, cells[index])))[:_MAX_EXAMPLES])
        columns.append(ColumnSuggestion(name, field, reason, examples))
    return columns


def validate_mapping(mapping: ColumnMapping) -> None:
    """Raise ParseError if a field is unknown or mapped twice, or the title is missing (except in stock-only tables)."""
    fields = [field for field in mapping.values() if field not in (IGNORED, ATTRIBUTE_FIELD)]
    for field in fields:
        if field not in FIELD_LABELS:
            raise ParseError("'{field}' is not a known field", field=field[:40])
        if fields.count(field) > 1:
            raise ParseError(
                "two columns are mapped to '{field}': choose one of them", field=Message(FIELD_LABELS[field])
            )
    if "title" not in fields and not native_csv.is_stock_only(frozenset(fields)):
        raise ParseError("one column must be mapped to the product name")


def apply_mapping(table: TableSource, mapping: ColumnMapping) -> TableSource:
    """Rename the columns of `table` so that it can be read in the native CSV format."""
    columns, names = [], []
    for name, column in zip(table.header, table.columns, strict=True):
        field = mapping.get(column, IGNORED)
        if field == ATTRIBUTE_FIELD and not column.startswith(native_csv.ATTRIBUTE_PREFIX):
            columns.append(f"{native_csv.ATTRIBUTE_PREFIX}{column}")
            names.append(f"{native_csv.ATTRIBUTE_PREFIX}{name}")
        else:
            # Give skipped columns a name that matches no field: one may be called "price".
            columns.append(column if field == ATTRIBUTE_FIELD else field or f"\0{column}")
            names.append(name)
    return replace(table, parsed_header=TableHeader(table.header_row, tuple(names), tuple(columns)))


# Scoring


def _assign_fields(table: TableSource, cells: Sequence[Sequence[str]]) -> dict[int, tuple[str, MappingReason]]:
    """Greedily assign each listing field to the table column that scores highest for it."""
    scores = [
        (score, -index, field, reason)
        for index, column in enumerate(table.columns)
        for field, (score, reason) in _score_column(
            column, [cell for cell in cells[index] if cell], len(cells[index])
        ).items()
    ]
    assignments: dict[int, tuple[str, MappingReason]] = {}
    assigned_fields = set()
    for _score, index, field, reason in sorted(scores, reverse=True):
        if -index not in assignments and (field not in assigned_fields or field == ATTRIBUTE_FIELD):
            assignments[-index] = field, reason
            assigned_fields.add(field)
    return assignments


def _score_column(column: str, cells: list[str], row_count: int) -> dict[str, tuple[int, MappingReason]]:
    """Score how well each listing field fits a table column, by the column's name and values."""
    scores = _score_values(cells, row_count)
    exact = native_csv.field_for_column(column)
    if column.startswith(native_csv.ATTRIBUTE_PREFIX):
        return {ATTRIBUTE_FIELD: (100, MappingReason.NAME)}
    words = dict.fromkeys(_FIELD_BY_KEYWORD[word] for word in _tokenize_header(column) if word in _FIELD_BY_KEYWORD)
    if not _TITLE_OR_DESCRIPTION_WORDS.isdisjoint(_tokenize_header(column)):
        words |= dict.fromkeys(("title", "text"))
    name_matches = [(word, 60, MappingReason.PART_OF_NAME) for word in words]
    if exact in FIELD_LABELS:
        name_matches.append((exact, 100, MappingReason.NAME))
    for field, score, reason in name_matches:
        if _values_fit_field(field, cells):
            scores[field] = score + scores.get(field, (0, reason))[0], reason
    return scores


def _score_values(cells: list[str], row_count: int) -> dict[str, tuple[int, MappingReason]]:
    if not cells:
        return {}
    if _matching_fraction(cells, lambda cell: is_valid_gtin(normalize_barcode(cell))) > 0.7:
        return {"gtin": (90, MappingReason.BARCODES)}
    if _matching_fraction(cells, lambda cell: cell.startswith(("http://", "https://"))) > 0.7:
        if (
            _matching_fraction(
                cells, lambda cell: re.search(r"\.(jpe?g|png|webp|gif)\b", cell, re.IGNORECASE) is not None
            )
            > 0.5
        ):
            return {"image_urls": (90, MappingReason.IMAGES)}
        return {"url": (80, MappingReason.LINKS)}
    is_unique = len(set(cells)) == row_count
    if _matching_fraction(cells, _is_number) > 0.9:
        is_money = _matching_fraction(cells, lambda cell: re.search(r"[.,]\d\d(\D*)$", cell) is not None) > 0.7
        scores = {"price": (50, MappingReason.MONEY)} if is_money else {"quantity": (20, MappingReason.COUNTS)}
        return scores | ({"sku": (30, MappingReason.UNIQUE)} if is_unique and not is_money else {})
    length = sum(map(len, cells)) / len(cells)
    if length > 80:
        return {"text": (50, MappingReason.LONG_TEXT)}
    scores = (
        {"title": (30 + min(int(length), 20), MappingReason.SHORT_TEXT)} if len(set(cells)) > 0.7 * len(cells) else {}
    )
    return scores | (
        {"sku": (40, MappingReason.UNIQUE)} if is_unique and not any(" " in cell for cell in cells) else {}
    )


def _values_fit_field(field: str, cells: list[str]) -> bool:
    """Return whether the values are plausible for `field`; for example, prices must be numeric."""
    if field in ("price", "quantity", "tax_percent", "weight_g"):
        return _matching_fraction(cells, _is_number) > 0.5 or not cells
    if field == "location":
        return _matching_fraction(cells, _is_number) < 0.5
    if field == "gtin":
        return _matching_fraction(cells, lambda cell: normalize_barcode(cell).isdigit()) > 0.5 or not cells
    return True


def _matching_fraction(cells: list[str], predicate: Callable[[str], bool]) -> float:
    return sum(map(predicate, cells)) / len(cells) if cells else 0


def _is_number(cell: str) -> bool:
    try:
        parse_number(re.sub(r"[^\d.,' -]", "", cell), decimal=".,")
    except ParseError:
        return False
    return sum(map(str.isalpha, cell)) <= 3  # allows a currency code such as "EUR"


def _tokenize_header(name: str) -> list[str]:
    """Split a header into words plus their concatenation: "Code-barres" gives code, barres, codebarres."""
    words = re.findall(r"[a-z0-9]+", units.normalize_word(name).replace("ß", "ss"))
    return list(dict.fromkeys([*words, "".join(words)]))
