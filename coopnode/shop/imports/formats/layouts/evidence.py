"""Score the fields that one column may hold. If its name and its values disagree, the values win."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from functools import partial

from coopnode.common import units
from coopnode.common.errors import ParseError
from coopnode.common.money import find_currencies, parse_number
from coopnode.node.inventory.fields import normalize_barcode, parse_bool, parse_integer, parse_tax_bp
from coopnode.protocol.catalog.records import is_valid_gtin
from coopnode.shop.imports.column_mapping import ATTRIBUTE_FIELD, IGNORED, MappingReason
from coopnode.shop.imports.column_names import (
    NOT_SELLING_PRICE,
    NOT_STOCK,
    STOCK_NAME,
    describe_price_column,
    normalize_name,
)
from coopnode.shop.imports.formats import native_csv
from coopnode.shop.imports.models import ReadContext
from coopnode.shop.imports.sizes import parse_size

_HEADER_KEYWORDS = {
    "sku": "sku plu nr no num nummer number id code ref reference artnr art codigo codice numero kod indeks numer"
    " varenr cod kode код артикул",
    "title": "name title titel bezeichnung warenbezeichnung artikelbezeichnung produkt product article artikel"
    " designation libelle nom nombre nome naam omschrijving nazwa towar designacao namn benamning navn item"
    " nama nazev наименование название назва товар 名称",
    "text": "text description beschreibung langtext langbeschreibung details",
    "price": "price preis vk verkaufspreis brutto endpreis bruttopreis prix pvp precio prezzo prijs cena preco pris"
    " pvttc retail rate netto nettopreis ladenpreis einzelpreis stuckpreis listenpreis vkpreis vkbrutto vknetto"
    " tarif pv pu ttc ht puht pvht puttc selling sell prices preise each venta vente venda harga fiyat"
    " цена ціна стоимость 价格 售价",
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
    " giacenza quantita voorraad aantal stan ilosc estoque quantidade antal existencia stok остаток наличие"
    " количество 库存",
    "available": "available verfugbar lieferbar disponible disponibile beschikbaar dostepny",
    "location": "location warehouse standort filiale lagerort emplacement depot almacen magazzino locatie",
    "gtin": "gtin ean ean13 upc barcode strichcode codebarre codebarres gencod streepjescode kodkreskowy",
    "category": "category categories kategorie warengruppe wgr gruppe group famille rayon categoria categorie grupa",
    "brand": "brand marke hersteller manufacturer marque marca merk producent fabricante fornitore",
    "mpn": "mpn herstellernummer herstellerartikelnummer manufacturernumber",
    "unit": "unit uom einheit me mengeneinheit unite unidad unita eenheid jednostka unidade",
    "pack": "pack packung inhalt gebinde content contenance contenido contenuto inhoud zawartosc",
    "tax_percent": "tax gst vat mwst ust steuer steuersatz tva iva btw moms",
    "weight_g": "gewichtg weightg grammes",
    "tags": "tags keywords schlagworter motscles etiquetas",
    "image_urls": "image images picture pictures bild bilder foto photo photos imagen immagine afbeelding zdjecie",
    "url": "url link webseite page lien enlace",
}
_TITLE_OR_DESCRIPTION_WORDS = frozenset(
    ("descripcion", "descrizione", "beschrijving", "opis", "descricao", "beskrivning", "beskrivelse")
)
"""Headers that mean either title or description; the length of the cells decides."""
FIELD_BY_KEYWORD = {word: name for name, words in _HEADER_KEYWORDS.items() for word in words.split()}
_WEAK_KEYWORDS = frozenset({
    "id", "nr", "no", "num", "number", "nummer", "numero", "article", "artikel", "product", "produkt", "item",
})  # fmt: skip
"""They lose against a more specific word in another column: "ID" against "Internal Reference"."""
PREFERRED_NAMES = {
    "price": re.compile(
        r"sell|sales|retail|regular|vk|verkauf|laden|endpreis|vent[ae]|vend[ai]|\bpv|pub+lic|minorista|jual|розн"
    ),
    "quantity": STOCK_NAME,
}
_PLACEHOLDER_NAME = re.compile(r"([a-z]{0,2}|col|column|field|spalte|feld|colonne|champ|unnamed) ?\d*")
_IDENTIFIER_NAME = re.compile(r"\d|id\b|[ck]od|art|sku|plu|ref|item|prod|арт|код")
_NOT_MONEY = re.compile(r"weight|gewicht|poids|group|gruppe|code|date|datum")
_FILE_OR_DATE = re.compile(r"(?i)\.(jpe?g|png|webp|gif|pdf)$|^\d{1,4}[-/]\d\d[-/]\d\d(\d\d)?\b")
_parse_decimal = partial(parse_number, decimal=".,")
_STRICT_PARSERS: dict[str, Callable[[str], object]] = {
    **dict.fromkeys(("published", "archived", "available"), parse_bool),
    **dict.fromkeys(("weight_g", "min_quantity"), parse_integer),
    "tax_percent": parse_tax_bp,
    "pack": lambda cell: parse_size(cell, ReadContext("")) if cell[-1].isalpha() else _parse_decimal(cell),
}
NAMED_SCORE = 60
_MAX_TESTED_VALUES = 200


def score_column(name: str, cells: list[str], row_count: int) -> dict[str, tuple[int, MappingReason]]:
    """Score how well each listing field fits a table column, by the column's name and values."""
    if name.casefold().startswith(native_csv.ATTRIBUTE_PREFIX):
        return {ATTRIBUTE_FIELD: (100, MappingReason.NAME)}
    words = normalize_name(name)
    exact = native_csv.field_for_column(name.casefold())
    if (exact == "text" or words.endswith(" description")) and "title" in _score_values(cells, row_count):
        # A short description is the name, unless another column is.
        return {
            "title": (NAMED_SCORE + 1 + bool(exact), MappingReason.SHORT_TEXT),
            "text": (NAMED_SCORE, MappingReason.NAME),
        }
    if exact == "sku" and len(cells) < row_count / 2:  # most likely optional in the program that wrote it
        return {}
    if exact and exact not in PREFERRED_NAMES and _values_fit_field(exact, cells):
        return {exact: (200, MappingReason.NAME)}
    name_scores = score_name(words) | ({exact: 100} if exact else {})
    is_numeric = matching_fraction(cells, is_number) > 0.5
    is_amount = (is_numeric or not cells) and not {"sku", "gtin", "mpn"} & name_scores.keys()
    if is_amount and not exact and NOT_SELLING_PRICE.search(words):
        return {IGNORED: (0, MappingReason.NOT_FOR_BUYERS)}
    scores = _score_values(cells, row_count)
    if len(cells) < 0.98 * row_count or len(set(cells)) < 0.9 * len(cells):
        name_scores.pop("sku", None)
    if not _IDENTIFIER_NAME.search(words) and _is_row_counter(cells):
        return {}  # As SKUs, they would pass to other products once a row is inserted.
    if name_scores or _NOT_MONEY.search(words) or len(cells) < 0.8 * row_count:
        scores.pop("price", None)
    if "quantity" in name_scores and cells and not is_numeric:  # "yes" or "500 g"
        name_scores |= dict.fromkeys(("available", "pack"), NAMED_SCORE)
    if "available" in name_scores and not _values_fit_field("available", cells):
        name_scores["quantity"] = NAMED_SCORE
    if not _PLACEHOLDER_NAME.fullmatch(words):  # any named number could be a count, so its values prove nothing
        scores.pop("quantity", None)
        if is_numeric and not {"sku"} & name_scores.keys():
            scores.pop("sku", None)
    if re.search(r"weight|gewicht|poids|peso|dimension|length|size|base|grund", words):
        scores.pop("unit", None)
    for field, score in name_scores.items():
        if not _values_fit_field(field, cells):
            continue
        reason = MappingReason.NAME if field == exact else MappingReason.PART_OF_NAME
        if field not in PREFERRED_NAMES:
            scores[field] = score + scores.get(field, (0, reason))[0], reason
        elif field == exact or may_hold(field, words):
            is_unused = sum(bool(cell.strip("0., ")) for cell in cells) <= (row_count / 10 if field == "price" else 0)
            scores[field] = _rank_name(field, name, is_exact=field == exact) - 40 * (is_unused and not exact), reason
        else:
            scores = {IGNORED: (NAMED_SCORE, MappingReason.NOT_FOR_BUYERS)} | scores
    return scores


def score_name(words: str) -> dict[str, int]:
    """Score the fields that the words of a column name suggest."""
    ideograms = re.findall(r"(?=([\u4e00-\u9fff]{2}))", words)  # written without spaces
    tokens = [*words.split(), *ideograms, words.replace(" ", "")]
    scores: dict[str, int] = {}
    for token in tokens:
        field = FIELD_BY_KEYWORD.get(token) or ("price" if token.endswith("preis") else "")
        field = field or ("quantity" if token.endswith("bestand") else "")
        if not field and token in tokens[:-1]:  # a compound or an inflection: "productprice", "productos"
            stems = (stem for size in range(len(token) - 1, 4, -1) for stem in (token[-size:], token[:size]))
            meanings = {FIELD_BY_KEYWORD[stem] for stem in stems if stem in FIELD_BY_KEYWORD}
            if len(meanings := meanings - {"title"} or meanings) == 1:
                scores.setdefault(meanings.pop(), 40)
        if field:
            scores[field] = max(scores.get(field, 0), 50 if token in _WEAK_KEYWORDS else NAMED_SCORE)
    if not _TITLE_OR_DESCRIPTION_WORDS.isdisjoint(tokens):
        scores |= dict.fromkeys(("title", "text"), NAMED_SCORE)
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
        return {IGNORED: NAMED_SCORE}  # "Size", whereas a variant is named after the value
    if "variant_name" in scores and set(scores) - {"title", "variant_name"}:
        del scores["variant_name"]  # "Variant SKU"
    elif "variant_name" in scores:
        scores = {"variant_name": 100}
    return scores


def may_hold(field: str, words: str) -> bool:
    """Return whether a column's name allows it to be the selling price or the stock."""
    return not NOT_SELLING_PRICE.search(words) and not (NOT_STOCK if field == "quantity" else _NOT_MONEY).search(words)


def _rank_name(field: str, name: str, *, is_exact: bool) -> int:
    """Score a price or stock column by its name alone, so that equally good names tie."""
    if field == "price" and describe_price_column(name).measure:
        return NAMED_SCORE  # beside another price, it is the reference price per kilogram
    is_preferred = PREFERRED_NAMES[field].search(normalize_name(name)) or (is_exact and field == "price")
    return 150 if is_preferred else 120


def _score_values(cells: list[str], row_count: int) -> dict[str, tuple[int, MappingReason]]:
    if not cells:
        return {}
    if matching_fraction(cells, lambda cell: is_valid_gtin(normalize_barcode(cell))) > 0.7:
        return {"gtin": (90, MappingReason.BARCODES)}
    if matching_fraction(cells, lambda cell: cell.startswith(("http://", "https://"))) > 0.7:
        if (
            matching_fraction(
                cells, lambda cell: re.search(r"\.(jpe?g|png|webp|gif)\b", cell, re.IGNORECASE) is not None
            )
            > 0.5
        ):
            return {"image_urls": (90, MappingReason.IMAGES)}
        return {"url": (80, MappingReason.LINKS)}
    if all(len(cell) == 3 and find_currencies(cell) == (cell,) for cell in set(cells)):
        return {"currency": (90, MappingReason.CURRENCIES)}
    if matching_fraction(cells, is_unit) > 0.8 and 2 * len(cells) > row_count and max(map(len, cells)) > 1:
        return {"unit": (35, MappingReason.SIZES)}
    if matching_fraction(cells, lambda cell: bool(_FILE_OR_DATE.search(cell))) > 0.7:
        return {}
    is_unique = len(set(cells)) == row_count
    if matching_fraction(cells, is_number) > 0.9:
        is_money = (
            matching_fraction(cells, lambda cell: bool(re.search(r"[.,]\d\d?$", cell) or find_currencies(cell))) > 0.5
        )
        scores = {"price": (50, MappingReason.MONEY)} if is_money else {"quantity": (20, MappingReason.COUNTS)}
        return scores | ({"sku": (30, MappingReason.UNIQUE)} if is_unique and not is_money else {})
    length = sum(map(len, cells)) / len(cells)
    if length > 80:
        return {"text": (50, MappingReason.LONG_TEXT)}
    scores = {}
    is_code = (
        matching_fraction(
            cells, lambda cell: " " not in cell and (not cell[1:].islower() or any(map(str.isdigit, cell)))
        )
        > 0.8
    )
    if len(set(cells)) > 0.5 * row_count and any(map(str.isalpha, "".join(cells[:20]))):
        scores["title"] = 25 if is_code else 45, MappingReason.SHORT_TEXT  # of several, the first is the name
    if is_unique and (is_code or not any(" " in cell for cell in cells)):
        scores["sku"] = 40, MappingReason.UNIQUE
    return scores


def _is_row_counter(cells: list[str]) -> bool:
    return len(cells) > 4 and all(cell == str(number) for number, cell in enumerate(cells[:20], 1))


def _values_fit_field(field: str, cells: list[str]) -> bool:
    """Return whether the values are plausible for `field`; for example, prices must be numeric."""
    if field in _STRICT_PARSERS:  # optional, so not worth an invalid row
        return all(_can_parse(_STRICT_PARSERS[field], cell) for cell in set(cells))
    if field in ("sale_price", "deposit") and cells and set(cells) <= {"0", "1"}:  # yes or no
        return False
    if field in ("price", "sale_price", "quantity", "base_quantity", "deposit"):
        return matching_fraction(cells, is_number) > 0.5 or not cells
    if field == "discount_percent":  # without a percent sign, it could be an amount
        return matching_fraction(cells, lambda cell: "%" in cell) > 0.5
    if field == "sku":
        return bool(cells)
    if field in ("title", "location", "unit", "category", "brand"):
        return matching_fraction(cells, is_number) < 0.5 and (bool(cells) or field != "title")
    if field == "currency":
        return all(map(find_currencies, set(cells)))
    if field in ("url", "image_urls"):
        return not cells or any("://" in cell for cell in cells)
    if field == "gtin":
        return matching_fraction(cells, lambda cell: normalize_barcode(cell).isdigit()) > 0.5 or not cells
    return True


def matching_fraction(cells: list[str], predicate: Callable[[str], bool]) -> float:
    """Return the share of a sample of the cells that satisfy `predicate`."""
    cells = cells[:: len(cells) // _MAX_TESTED_VALUES + 1]
    return sum(map(predicate, cells)) / len(cells) if cells else 0


def _parse_amount(cell: str) -> float | None:
    if any(map(str.isalpha, cell)) and not find_currencies(cell):  # "4 EUR", but not "A1" or "4 kg"
        return None
    try:
        return float(_parse_decimal(re.sub(r"[^\d.,' -]", "", cell.lstrip("-")).removesuffix(",-")))
    except ParseError:
        return None


def is_number(cell: str) -> bool:
    """Return whether a cell is a number, with or without a currency."""
    return _parse_amount(cell) is not None


def parse_amounts(cells: Sequence[str]) -> list[float]:
    """Return the numbers in a sample of the rows, for comparing columns. Other cells give 0."""
    return [_parse_amount(cell) or 0 for cell in cells[:: len(cells) // _MAX_TESTED_VALUES + 1]]


def find_ratios(first: Sequence[str], second: Sequence[str]) -> list[float]:
    """Divide one column by another, in the rows where both have a number."""
    return [a / b for a, b in zip(parse_amounts(first), parse_amounts(second), strict=True) if a and b]


def is_unit(cell: str) -> bool:
    """Return whether a cell names a unit. A capital letter is more likely a clothing size."""
    return not (len(cell) == 1 and cell.isupper()) and units.find_unit(cell.rstrip(".")) is not None


def is_size(text: str) -> bool:
    """Return whether a text is an amount with a unit, such as "500 g"."""
    match = re.fullmatch(r"\d[\d.,/x ]{0,12}(\D+)", text)
    return match is not None and is_unit(match[1].lower())


def _can_parse(parse: Callable[[str], object], cell: str) -> bool:
    try:
        parse(cell)
    except ParseError:
        return False
    return True
