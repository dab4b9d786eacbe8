"""Suggest which listing field (title, price and so on) each column of an unrecognized table holds.

Suggestions come with a reason and take effect only after the user confirms them. Columns are scored by header and by
cell contents; if the two disagree, the contents win. Each field goes to the best-scoring column. Costs, recommended
prices and order limits are never suggested as the price or the stock, and of two equally good names neither is.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from decimal import Decimal
from enum import StrEnum
from functools import partial
from itertools import islice
from statistics import median

from msgspec import Struct

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import find_currencies, parse_number
from coopnode.inventory.importers.column_names import (
    NOT_SELLING_PRICE,
    NOT_STOCK,
    describe_price_column,
    normalize_name,
)
from coopnode.inventory.importers.fields import normalize_barcode, parse_bool, parse_integer, parse_tax_bp
from coopnode.inventory.importers.formats import native_csv
from coopnode.inventory.importers.models import ReadContext
from coopnode.inventory.importers.sizes import parse_size
from coopnode.inventory.importers.tables import TableHeader, TableRow, TableSource
from coopnode.protocol.catalog.records import is_valid_gtin

IGNORED = ""
"""The mapping target for a column that is not imported."""
UNDECIDED = "?"
"""Follows the field of columns that fit it equally well, as in "price?". The user has to choose one."""
ATTRIBUTE_FIELD = "attribute"
"""The mapping target for a column that becomes a product attribute named after the column."""
FIELD_LABELS: dict[str, str] = {
    "sku": "SKU",
    "title": "Product name",
    "text": "Description",
    "price": "Price",
    "sale_price": "Sale price",
    "discount_percent": "Discount in percent",
    "sale_from": "First day of the sale",
    "sale_until": "Last day of the sale",
    "published": "For sale (yes/no)",
    "archived": "Archived (yes/no)",
    "variant_name": "Variant name",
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
    "fulfillment": "Physical, digital or service",
    "weight_tolerance_percent": "Weight tolerance in percent",
    "deposit": "Deposit",
    "weight_g": "Weight in grams",
    "manufacturer_contact": "Manufacturer's name and address",
    "responsible_person": "Responsible person in the EU",
    "safety_information": "Warnings and safety information",
    "ingredients": "Ingredients",
    "allergens": "Allergens",
    "allergen_traces": "May contain",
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
    " pvttc retail rate netto nettopreis ladenpreis einzelpreis stuckpreis listenpreis vkpreis vkbrutto vknetto"
    " tarif pv pu ttc ht puht pvht puttc selling sell prices preise each",
    "sale_price": "promo promotion special angebot angebotspreis aktionspreis sonderpreis solde reduit discounted"
    " oferta offerta offer",
    "discount_percent": "discount rabatt nachlass remise reduction",
    "published": "status statut active aktiv actif activo attivo actief published enabled"
    " visible online sichtbar publie",
    "archived": "archived archiviert archive discontinued deleted geloscht gesperrt inactive inaktiv"
    " ausgelistet hidden",
    "variant_name": "variation variant variante ausfuhrung declinaison",
    "min_quantity": "moq mindestbestellmenge mindestmenge mindestabnahme",
    "base_quantity": "pe preiseinheit preisbasis",
    "deposit": "deposit pfand consigne",
    "currency": "currency wahrung devise moneda valuta waluta moeda",
    "quantity": "quantity qty stock bestand menge best lagerbestand anzahl lager quantite qte existencias cantidad"
    " inventory onhand soh qoh hand vorrat istbestand lagermenge inventaire"
    " count inventurmenge"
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
_WEAK_KEYWORDS = frozenset({
    "id", "nr", "no", "num", "number", "nummer", "numero", "article", "artikel", "product", "produkt",
})  # fmt: skip
"""They lose against a more specific word in another column: "ID" against "Internal Reference"."""
_PREFERRED_NAMES = {
    "price": re.compile(r"sell|sales|retail|regular|vk|verkauf|laden|endpreis|vent[ae]|vend[ai]|\bpv"),
    "quantity": re.compile(r"stock|hand|store|inventor|availab|bestand|lager|vorrat|dispo"),
}
_PLACEHOLDER_NAME = re.compile(r"([a-z]{0,2}|col|column|field|spalte|feld|colonne|champ|unnamed) ?\d*")
_NOT_MONEY = re.compile(r"weight|gewicht|poids|group|gruppe|code|date|datum")
_parse_decimal = partial(parse_number, decimal=".,")
_STRICT_PARSERS: dict[str, Callable[[str], object]] = {
    **dict.fromkeys(("published", "archived", "available"), parse_bool),
    **dict.fromkeys(("weight_g", "min_quantity"), parse_integer),
    "tax_percent": parse_tax_bp,
    "pack": lambda cell: parse_size(cell, ReadContext("")) if cell[-1].isalpha() else _parse_decimal(cell),
}
_NAMED_SCORE = 60
_SAMPLE_ROWS = 2_000
_MAX_TESTED_VALUES = 200
_MAX_PRICE_CANDIDATES = 3
"""With more unnamed columns of numbers, the seller has to choose the price."""
_MAX_EXAMPLES = 3


class MappingReason(StrEnum):
    """Why a listing field was suggested for a column of an imported table."""

    USER_CHOICE = "selected by you"
    NAME = "the column name matches"
    PART_OF_NAME = "a word in the column name matches"
    BARCODES = "the values are valid barcodes"
    IMAGES = "the values are image URLs"
    LINKS = "the values are URLs"
    MONEY = "the values are amounts of money"
    COUNTS = "the values are numbers"
    UNIQUE = "the values are unique"
    SHORT_TEXT = "the values are short, distinct texts"
    LONG_TEXT = "the values are long texts"
    CURRENCIES = "the values are currency codes"
    SIZES = "the values are pack sizes"
    VARIANTS = "the values tell products of the same name apart"
    AMBIGUOUS = "several columns fit: choose one"
    NOT_FOR_BUYERS = "not a selling price or a stock level"
    UNKNOWN = "not recognized"


class ColumnSuggestion(Struct, frozen=True):
    """A column's original name, its suggested field, the reason and sample values."""

    name: str
    field: str
    reason: MappingReason
    examples: tuple[str, ...]


_Assignments = dict[int, tuple[str, MappingReason]]
ColumnMapping = Mapping[str, str]
"""Lowercase column name -> field. Columns that are not listed are skipped."""
MappingLookup = Callable[[frozenset[str]], ColumnMapping | None]
"""A function that returns the saved column mapping for a set of column names, or None."""


def suggest_mapping(table: TableSource, mapping: ColumnMapping | None = None) -> list[ColumnSuggestion]:
    """Return the suggested listing field, the reason and sample values for each column of a table.

    If the user has already chosen a `mapping`, its fields are returned instead of suggestions.
    """
    rows = [row for row in islice(table.iter_rows(), _SAMPLE_ROWS) if isinstance(row, TableRow)]
    rows = [row for row in rows if sum(map(bool, row.cells.values())) > 1] or rows  # without headings
    rows = [row for row in rows if set(row.cells.values()) != set(table.header)]
    no_value = re.compile(f"^{native_csv.NO_VALUE}$")
    cells = [[no_value.sub("", row.get(column)) for row in rows] for column in table.columns]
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


def get_native_mapping(table: TableSource) -> ColumnMapping:
    """Return the fields of the columns that have one of our own names."""
    prefix = native_csv.ATTRIBUTE_PREFIX
    return {
        name: ATTRIBUTE_FIELD if name.startswith(prefix) else native_csv.field_for_column(name)
        for name in table.columns
    }


def propose_mapping(table: TableSource, ignored: Collection[str] = ()) -> ColumnMapping | None:
    """Return the mapping to preview a table with, or None if it needs none or the seller has to choose."""
    own, is_native = get_native_mapping(table), native_csv.matches_format(table.names)
    is_clear = "quantity" in own or _find_amount_column(table.header, dict(enumerate(own.values()))) is None
    if is_native and is_clear and all(field or column in ignored for column, field in own.items()):
        return None
    mapping = {
        column: own[column] if column in ignored else suggestion.field
        for column, suggestion in zip(table.columns, suggest_mapping(table), strict=True)
    }
    if is_native and is_clear and mapping == own:
        return None
    with suppress(ParseError):
        validate_mapping(mapping)
        return mapping if is_native or not {"price", "quantity"}.isdisjoint(mapping.values()) else None
    return None


def number_columns(table: TableSource) -> TableSource:
    """Return the table with the columns #1, #2 and so on, if its first row is a product rather than a header."""
    is_named = any(normalize_name(name) in _FIELD_BY_KEYWORD for name in table.header)
    if is_named or not any("#" not in name and _is_number(name) for name in table.header):
        return table
    names = tuple(f"#{position + 1}" for position in range(len(table.header)))
    return replace(table, parsed_header=TableHeader(table.header_row - 1, names, names))


def validate_mapping(mapping: ColumnMapping) -> None:
    """Raise ParseError if a field is unknown or mapped twice, or the title is missing (except in stock-only tables)."""
    fields = [field for field in mapping.values() if field not in (IGNORED, ATTRIBUTE_FIELD)]
    for field in fields:
        name = field.removesuffix(UNDECIDED)
        if name not in FIELD_LABELS:
            raise ParseError("'{field}' is not a known field", field=field[:40])
        if name not in fields:
            raise ParseError("several columns may be '{field}': choose one of them", field=Message(FIELD_LABELS[name]))
        if name == field and fields.count(field) > 1:
            raise ParseError(
                "two columns are mapped to '{field}': choose one of them", field=Message(FIELD_LABELS[field])
            )
    if "title" not in fields and not native_csv.matches_format(frozenset(fields)):
        raise ParseError("one column must be mapped to the product name")


# Scoring


def _assign_fields(table: TableSource, cells: Sequence[Sequence[str]]) -> dict[int, tuple[str, MappingReason]]:
    """Greedily assign each listing field to the table column that scores highest for it."""
    scores = [
        _score_column(name, [cell for cell in column_cells if cell], len(column_cells))
        for name, column_cells in zip(table.header, cells, strict=True)
    ]
    _reinterpret_prices(table.header, scores)
    ranking = [
        (score, -index, field, reason)
        for index, column_scores in enumerate(scores)
        for field, (score, reason) in column_scores.items()
    ]
    assignments: dict[int, tuple[str, MappingReason]] = {}
    assigned_fields = set()
    for score, index, field, reason in sorted(ranking, reverse=True):
        if -index in assignments or (field in assigned_fields and field not in (IGNORED, ATTRIBUTE_FIELD)):
            continue
        assigned_fields.add(field)
        rivals = [
            other
            for other, other_scores in enumerate(scores)
            if other not in assignments
            and field in other_scores
            and other_scores[field][0] == score
            and (other == -index or cells[other] != cells[-index])
        ]
        if reason is MappingReason.COUNTS and len(rivals) > 1:
            continue
        if field in _PREFERRED_NAMES and len(rivals) > 1:
            assignments |= dict.fromkeys(rivals, (field + UNDECIDED, MappingReason.AMBIGUOUS))
        else:
            assignments[-index] = field, reason
    if native_csv.matches_format(table.names):
        _keep_native_fields(list(get_native_mapping(table).values()), assignments)
    else:
        _find_price_column(table.header, cells, assignments)
    _reinterpret_amounts(table.header, cells, assignments)
    _find_variant_column(cells, assignments)
    return assignments


def _keep_native_fields(own: list[str], assignments: _Assignments) -> None:
    """In a table with our own names, report values that do not fit row by row, and replace no name on a guess."""
    for index, own_field in enumerate(own):
        field, reason = assignments.get(index, (IGNORED, MappingReason.UNKNOWN))
        if not own_field and reason in (MappingReason.SHORT_TEXT, MappingReason.COUNTS):
            del assignments[index]
        is_needed = own_field == "price" or (own_field == "sku" and "title" not in own)
        if is_needed and not field and all(other != own_field for other, _ in assignments.values()):
            assignments[index] = own_field, MappingReason.NAME


def _find_price_column(header: Sequence[str], cells: Sequence[Sequence[str]], assignments: _Assignments) -> None:
    """If no name gives the price away, take the largest of a few columns of numbers: costs and stock are smaller."""
    medians, taken = {}, [index for index, (field, _) in assignments.items() if field.startswith("price")]
    if any(_score_name(normalize_name(header[index])) for index in taken):
        return
    for index in range(len(header)):
        words = normalize_name(header[index])
        if _score_name(words) or not _may_hold("price", words) or NOT_STOCK.search(words):
            continue
        values = [cell for cell in cells[index][:_MAX_TESTED_VALUES] if _can_parse(_parse_decimal, cell)]
        numbers = list(map(_parse_decimal, values))
        is_counter = index not in taken and numbers == sorted(numbers)
        if 2 * len(numbers) > len(cells[index][:_MAX_TESTED_VALUES]) and not is_counter and 1 < median(numbers) < 10**8:
            medians[index] = median(numbers)
    candidates = {index: medians.get(index, Decimal(0)) for index in (*taken, *medians)}
    if taken and len(candidates) > _MAX_PRICE_CANDIDATES:
        assignments |= dict.fromkeys(candidates, ("price" + UNDECIDED, MappingReason.AMBIGUOUS))
    elif 0 < len(candidates) <= _MAX_PRICE_CANDIDATES:
        for index in taken:
            del assignments[index]
        assignments[max(taken or candidates, key=candidates.__getitem__)] = "price", MappingReason.MONEY


def _find_amount_column(header: Sequence[str], fields: Mapping[int, str]) -> int | None:
    """Return the column that may be the stock or the pack size: a mere "quantity" beside a unit and a price."""
    columns = {field: index for index, field in fields.items()}
    if not {"quantity", "unit", "price"} <= columns.keys() or "pack" in columns:
        return None
    return None if _PREFERRED_NAMES["quantity"].search(header[columns["quantity"]].casefold()) else columns["quantity"]


def _reinterpret_amounts(header: Sequence[str], cells: Sequence[Sequence[str]], assignments: _Assignments) -> None:
    """Nobody sells by the single gram or milliliter, so a quantity beside such a unit is the pack size."""
    fields = {index: field for index, (field, _) in assignments.items()}
    units = {cell.casefold() for index in fields if fields[index] == "unit" for cell in cells[index]}
    if (column := _find_amount_column(header, fields)) is not None and units & {"g", "gr", "ml", "cl"}:
        assignments[column] = "pack", MappingReason.SIZES
    for index in (index for index in fields if fields[index] == "quantity" and not units):
        is_fractional = (
            _matching_fraction(list(cells[index]), lambda cell: bool(re.search(r"[.,]\d?[1-9]0?$", cell))) > 0.4
        )
        if is_fractional and not _PREFERRED_NAMES["quantity"].search(header[index].casefold()):
            del assignments[index]  # pieces are whole


def _find_variant_column(cells: Sequence[Sequence[str]], assignments: _Assignments) -> None:
    """If products repeat, name their variants after the column of short texts that tells most of them apart."""
    columns = {field: cells[index] for index, (field, _) in assignments.items()}
    if "title" not in columns or "variant_name" in columns or {"sku", "location"} <= columns.keys():
        return
    keys = [columns[name] for name in ("title", "pack", "unit") if name in columns]
    counts = {
        index: len(set(zip(*keys, column, strict=True)))
        for index, column in enumerate(cells)
        if assignments.get(index, ("category",))[0] in ("category", "brand")
        and max(map(len, column), default=0) <= 60
        and _matching_fraction(list(filter(None, column)), _is_number) < 0.9
    }
    distinct, total = len(set(zip(*keys, strict=True))), len(keys[0])
    is_needed = len(set(columns.get("sku", ()))) < total or distinct < 0.7 * total
    if is_needed and counts and 2 * max(counts.values()) > distinct + total:
        assignments[max(counts, key=counts.__getitem__)] = "variant_name", MappingReason.VARIANTS


def _reinterpret_prices(header: Sequence[str], scores: list[dict[str, tuple[int, MappingReason]]]) -> None:
    """Prefer the gross price of a net and gross pair. Beside another price, "Sale price" is a reduced one."""
    named = [index for index, fits in enumerate(scores) if fits.get("price", (0,))[0] >= _NAMED_SCORE]
    is_update = native_csv.matches_format(frozenset(map(str.casefold, header)))
    if not named and not is_update and any("sale_price" in fits for fits in scores):
        for fits in scores:  # On its own, a reduced price is the price, and already has its discount.
            fits.pop("discount_percent", None)
            fits.update({"price": fits.pop("sale_price")} if "sale_price" in fits else {})
    has_gross = any(describe_price_column(header[index]).tax_included for index in named)
    for index in named if len(named) > 1 else ():
        if normalize_name(header[index]).startswith("sale price"):
            scores[index] = {"sale_price": (_NAMED_SCORE, MappingReason.NAME)}
        elif has_gross and describe_price_column(header[index]).tax_included is False:
            scores[index] = {}


def _score_column(name: str, cells: list[str], row_count: int) -> dict[str, tuple[int, MappingReason]]:
    """Score how well each listing field fits a table column, by the column's name and values."""
    if name.casefold().startswith(native_csv.ATTRIBUTE_PREFIX):
        return {ATTRIBUTE_FIELD: (100, MappingReason.NAME)}
    words, exact = normalize_name(name), native_csv.field_for_column(name.casefold())
    if (exact == "text" or words.endswith(" description")) and "title" in _score_values(cells, row_count):
        # A short description is the name, unless another column is.
        return {
            "title": (_NAMED_SCORE + 1 + bool(exact), MappingReason.SHORT_TEXT),
            "text": (_NAMED_SCORE, MappingReason.NAME),
        }
    if exact == "sku" and len(cells) < row_count / 2:  # most likely optional in the program that wrote it
        return {}
    if exact and exact not in _PREFERRED_NAMES and _values_fit_field(exact, cells):
        return {exact: (200, MappingReason.NAME)}
    name_scores = _score_name(words) | ({exact: 100} if exact else {})
    is_numeric = _matching_fraction(cells, _is_number) > 0.5
    is_amount = (is_numeric or not cells) and not {"sku", "gtin", "mpn"} & name_scores.keys()
    if is_amount and not exact and NOT_SELLING_PRICE.search(words):
        return {IGNORED: (0, MappingReason.NOT_FOR_BUYERS)}
    scores = _score_values(cells, row_count)
    if len(cells) < 0.98 * row_count or len(set(cells)) < 0.9 * len(cells):
        name_scores.pop("sku", None)
    if name_scores or _NOT_MONEY.search(words) or len(cells) < 0.8 * row_count:
        scores.pop("price", None)
    if "quantity" in name_scores and cells and not is_numeric:  # "yes" or "500 g"
        name_scores |= dict.fromkeys(("available", "pack"), _NAMED_SCORE)
    if "available" in name_scores and not _values_fit_field("available", cells):
        name_scores["quantity"] = _NAMED_SCORE
    if not _PLACEHOLDER_NAME.fullmatch(words):  # any named number could be a count, so its values prove nothing
        scores.pop("quantity", None)
        if is_numeric and not {"sku"} & name_scores.keys():
            scores.pop("sku", None)
    for field, score in name_scores.items():
        if not _values_fit_field(field, cells):
            continue
        reason = MappingReason.NAME if field == exact else MappingReason.PART_OF_NAME
        if field not in _PREFERRED_NAMES:
            scores[field] = score + scores.get(field, (0, reason))[0], reason
        elif field == exact or _may_hold(field, words):
            is_unused = not any(cell.strip("0., ") for cell in cells)
            scores[field] = _rank_name(field, name, is_exact=field == exact) - 40 * (is_unused and not exact), reason
        else:
            scores = {IGNORED: (_NAMED_SCORE, MappingReason.NOT_FOR_BUYERS)} | scores
    return scores


def _score_name(words: str) -> dict[str, int]:
    """Score the fields that the words of a column name suggest."""
    tokens = [*words.split(), words.replace(" ", "")]
    scores: dict[str, int] = {}
    for token in tokens:
        field = _FIELD_BY_KEYWORD.get(token) or ("price" if token.endswith("preis") else "")
        field = field or ("quantity" if token.endswith("bestand") else "")
        if not field and token in tokens[:-1]:  # a compound or an inflection: "productprice", "productos"
            stems = (stem for size in range(len(token) - 1, 4, -1) for stem in (token[-size:], token[:size]))
            meanings = {_FIELD_BY_KEYWORD[stem] for stem in stems if stem in _FIELD_BY_KEYWORD}
            if len(meanings := meanings - {"title"} or meanings) == 1:
                scores.setdefault(meanings.pop(), 40)
        if field:
            scores[field] = max(scores.get(field, 0), 50 if token in _WEAK_KEYWORDS else _NAMED_SCORE)
    if not _TITLE_OR_DESCRIPTION_WORDS.isdisjoint(tokens):
        scores |= dict.fromkeys(("title", "text"), _NAMED_SCORE)
    if not {"price", "sale_price"}.isdisjoint(scores):
        is_price_name = re.search(r"pri[cjxs]|preis|prec|prezz|cena|vk|pv|retail|tarif", words) is not None
        for field in ("tax_percent", "unit", "pack", "quantity", "published") if is_price_name else ():
            scores.pop(field, None)  # "Price incl. VAT", "Unit price"
        if "sale_price" in scores or (not is_price_name and len(scores) > 1) or "discount_percent" in scores:
            scores.pop("price", None)  # "Special price", "VAT rate"
    if re.search(r"weight|gewicht|poids|peso|dimension|length", words):
        scores.pop("unit", None)  # the unit of another column, not the unit of sale
    if {"category", "brand", "tax_percent", "image_urls", "unit"} & scores.keys():  # "Category name", "Brand ID"
        scores = {field: score for field, score in scores.items() if field not in ("title", "sku")}
    if "id" in tokens:  # it refers to another table
        scores = {field: score for field, score in scores.items() if field in ("sku", "gtin", "mpn", "category")}
    if "option" in tokens and "name" in tokens:
        return {IGNORED: _NAMED_SCORE}  # "Size", whereas a variant is named after the value
    if "variant_name" in scores and set(scores) - {"title", "variant_name"}:
        del scores["variant_name"]  # "Variant SKU"
    elif "variant_name" in scores:
        scores = {"variant_name": 100}
    return scores


def _may_hold(field: str, words: str) -> bool:
    """Return whether a column's name allows it to be the selling price or the stock."""
    return not NOT_SELLING_PRICE.search(words) and not (NOT_STOCK if field == "quantity" else _NOT_MONEY).search(words)


def _rank_name(field: str, name: str, *, is_exact: bool) -> int:
    """Score a price or stock column by its name alone, so that equally good names tie."""
    if field == "price" and describe_price_column(name).measure:
        return _NAMED_SCORE  # beside another price, it is the reference price per kilogram
    is_preferred = _PREFERRED_NAMES[field].search(normalize_name(name)) or (is_exact and field == "price")
    return 150 if is_preferred else 120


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
    if all(len(cell) == 3 and find_currencies(cell) == (cell,) for cell in set(cells)):
        return {"currency": (90, MappingReason.CURRENCIES)}
    is_unique = len(set(cells)) == row_count
    if _matching_fraction(cells, _is_number) > 0.9:
        is_money = (
            _matching_fraction(cells, lambda cell: bool(re.search(r"[.,]\d\d?$", cell) or find_currencies(cell))) > 0.5
        )
        scores = {"price": (50, MappingReason.MONEY)} if is_money else {"quantity": (20, MappingReason.COUNTS)}
        return scores | ({"sku": (30, MappingReason.UNIQUE)} if is_unique and not is_money else {})
    length = sum(map(len, cells)) / len(cells)
    if length > 80:
        return {"text": (50, MappingReason.LONG_TEXT)}
    scores, is_code = {}, _matching_fraction(cells, lambda cell: " " not in cell and not cell[1:].islower()) > 0.8
    if len(set(cells)) > 0.5 * row_count and any(map(str.isalpha, "".join(cells[:20]))):
        scores["title"] = 25 if is_code else 45, MappingReason.SHORT_TEXT  # of several, the first is the name
    if is_unique and (is_code or not any(" " in cell for cell in cells)):
        scores["sku"] = 40, MappingReason.UNIQUE
    return scores


def _values_fit_field(field: str, cells: list[str]) -> bool:
    """Return whether the values are plausible for `field`; for example, prices must be numeric."""
    if field in _STRICT_PARSERS:  # optional, so not worth an invalid row
        return all(_can_parse(_STRICT_PARSERS[field], cell) for cell in set(cells))
    if field in ("sale_price", "deposit") and cells and set(cells) <= {"0", "1"}:  # yes or no
        return False
    if field in ("price", "sale_price", "quantity", "base_quantity", "deposit"):
        return _matching_fraction(cells, _is_number) > 0.5 or not cells
    if field == "discount_percent":  # without a percent sign, it could be an amount
        return _matching_fraction(cells, lambda cell: "%" in cell) > 0.5
    if field == "sku":
        return bool(cells)
    if field in ("title", "location", "unit", "category", "brand"):
        return _matching_fraction(cells, _is_number) < 0.5 and (bool(cells) or field != "title")
    if field == "currency":
        return all(map(find_currencies, set(cells)))
    if field in ("url", "image_urls"):
        return not cells or any("://" in cell for cell in cells)
    if field == "gtin":
        return _matching_fraction(cells, lambda cell: normalize_barcode(cell).isdigit()) > 0.5 or not cells
    return True


def _matching_fraction(cells: list[str], predicate: Callable[[str], bool]) -> float:
    cells = cells[:: len(cells) // _MAX_TESTED_VALUES + 1]
    return sum(map(predicate, cells)) / len(cells) if cells else 0


def _is_number(cell: str) -> bool:
    try:
        parse_number(re.sub(r"[^\d.,' -]", "", cell.lstrip("-")).removesuffix(",-"), decimal=".,")
    except ParseError:
        return False
    return not any(map(str.isalpha, cell)) or bool(find_currencies(cell))  # "4 EUR", but not "A1" or "4 kg"


def _can_parse(parse: Callable[[str], object], cell: str) -> bool:
    try:
        parse(cell)
    except ParseError:
        return False
    return True
