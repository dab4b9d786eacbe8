"""Translate the localized header of a WooCommerce export to English.

Columns with unknown names are identified by their distance from the weight column, because a full export has the same
column order in every language.
"""

from __future__ import annotations

import re

# English, German, French, Spanish, Italian, Dutch, Polish, Portuguese, Swedish, Danish, Czech, Turkish, Russian.
_TRANSLATIONS = {
    "type": "typ|tipo|rodzaj|tür|тип",
    "sku": "artikelnummer|art.-nr.|ugs|référence|cod|codice|código|varenummer|katalogové číslo|stok kodu (sku)|артикул",
    "name": "nom|nombre|nome|naam|nazwa|namn|navn|název|jméno|isim|ad|имя|название",
    "published": (
        "veröffentlicht|publié|publicado|pubblicato|gepubliceerd|opublikowano|opublikowany|publicerad|udgivet|"
        "publikováno|yayımlanmış|опубликован"
    ),
    "visibility in catalog": (
        "sichtbarkeit im katalog|katalogsichtbarkeit|visibilité dans le catalogue|visibilidad en el catálogo|"
        "visibilità nel catalogo|zichtbaarheid in catalogus|widoczność w katalogu|visibilidade no catálogo|"
        "synlighet i katalog|synlighed i katalog|viditelnost v katalogu|katalogda görünürlük|видимость в каталоге"
    ),
    "short description": (
        "kurzbeschreibung|description courte|descripción corta|breve descrizione|korte beschrijving|"
        "korte omschrijving|krótki opis|descrição curta|kort beskrivning|kort beskrivelse|krátký popis|"
        "kısa açıklama|краткое описание"
    ),
    "description": (
        "beschreibung|descripción|descrizione|beschrijving|opis|descrição|beskrivning|beskrivelse|popis|açıklama|описание"
    ),
    "date sale price starts": (
        "datum, an dem angebotspreis beginnt|datum, an dem der angebotspreis beginnt|angebotspreis gültig ab|"
        "date de début de promo|día en que empieza el precio rebajado|data di partenza del prezzo in saldo|"
        "startdatum actieprijs|data de preço promocional começa em"
    ),
    "date sale price ends": (
        "datum, an dem angebotspreis endet|datum, an dem der angebotspreis endet|angebotspreis gültig bis|"
        "date de fin de promo|día en que termina el precio rebajado|termine data del prezzo di vendita|"
        "data in cui termina l'offerta|einddatum actieprijs|data de preço promocional termina em"
    ),
    "in stock?": (
        "vorrätig?|en stock ?|¿existencias?|¿en inventario?|op voorraad?|w magazynie?|na stanie?|em estoque?|"
        "i lager?|på lager?|skladem?|stokta?|в наличии?|наличие"
    ),
    "stock": (
        "bestand|lager|lagerbestand|inventario|magazzino|voorraad|stan magazynowy|magazyn|estoque|lagersaldo|sklad|"
        "stok|запасы"
    ),
    "backorders allowed?": (
        "lieferrückstande erlaubt?|lieferrückstände erlaubt?|rückstände erlaubt?|"
        "autoriser les commandes de produits en rupture ?|¿permitir reservas de productos agotados?|"
        "abilita gli ordini arretrati?|nabestellingen toestaan?|são permitidas encomendas?|restnoteringar tillåtna?|"
        "задержанный заказ возможен?"
    ),
    "sale price": (
        "angebotspreis|tarif promo|prix de vente|precio rebajado|prezzo in offerta|actieprijs|cena promocyjna|"
        "preço promocional|reapris|tilbudspris|cena v akci|zlevněná cena|indirimli satış fiyatı|акционная цена|"
        "цена распродажи"
    ),
    "regular price": (
        "regulärer preis|tarif régulier|prix de base|precio normal|prezzo di listino|reguliere prijs|cena regularna|"
        "cena|preço|preço normal|ordinarie pris|normalpris|běžná cena|normal fiyat|базовая цена|обычная цена"
    ),
    "categories": (
        "kategorien|catégories|categorías|categorie|categorieën|kategorie|categorias|kategorier|kategoriler|категории"
    ),
    "tags": "schlagwörter|étiquettes|etiquetas|etichette|tag|tagi|znaczniki|etiketter|štítky|etiketler|метки",
    "images": (
        "bilder|imágenes|immagine|immagini|afbeeldingen|obrazki|obrazy|imagens|billeder|obrázky|görseller|изображения"
    ),
    "parent": (
        "übergeordnetes produkt|übergeordnet|superior|genitore|hoofd|bovenliggend|nadrzędny|rodzic|ascendente|"
        "överordnad|overordnet|nadřazený|ebeveyn|родительский"
    ),
    "brands": "marken|marques|marcas|marchi|marche|merken|marki|varumärken|brands|mærker|značky|markalar|бренды",
}
_ENGLISH_NAMES = {word: name for name, words in _TRANSLATIONS.items() for word in words.split("|")}
_WEIGHT = re.compile(r"[^()]+ \((kg|g|lbs|oz)\)")
_LENGTH = re.compile(r"[^()]+ \((?:m|cm|mm|in|yd)\)")
_NUMBER = re.compile(r"\b\d+\b")
_BEFORE_WEIGHT = (
    *("id", "type", "sku", "name", "published", "featured", "visibility in catalog", "short description"),
    *("description", "date sale price starts", "date sale price ends", "tax status", "tax class", "in stock?", "stock"),
    *("low stock amount", "backorders allowed?", "sold individually?"),
)
_AFTER_WEIGHT = (
    *("length", "width", "height", "allow customer reviews?", "purchase note", "sale price", "regular price"),
    *("categories", "tags", "shipping class", "images", "download limit", "download expiry days", "parent"),
)
_GTIN = "gtin, upc, ean, or isbn"


def translate_columns(columns: tuple[str, ...]) -> tuple[str, ...]:
    """Return the English names of the lowercase `columns`. Unknown columns are unchanged."""
    names = [_ENGLISH_NAMES.get(column, column) for column in columns]
    weight_index = next((index for index, column in enumerate(columns) if _WEIGHT.fullmatch(column)), None)
    if weight_index is not None:
        unit = _WEIGHT.fullmatch(columns[weight_index])
        names[weight_index] = f"weight ({unit[1]})" if unit else names[weight_index]
        if is_full_export(columns):
            _name_by_position(names, weight_index)
    for index, name in enumerate(names):
        if name.startswith(("gtin", "ean")):
            names[index] = _GTIN
    _name_attribute_columns(names)
    return tuple(names)


def is_full_export(columns: tuple[str, ...] | frozenset[str]) -> bool:
    """Return whether this is a full export: an ID, one weight, three dimensions and 35 or more columns."""
    weights, lengths = (sum(1 for column in columns if pattern.fullmatch(column)) for pattern in (_WEIGHT, _LENGTH))
    return weights == 1 and lengths == 3 and len(columns) >= 35 and "id" in columns


def _name_by_position(names: list[str], weight_index: int) -> None:
    """Infer the English names of unrecognized columns from their position relative to the weight column.

    Allows for the barcode and low-stock columns that only newer WooCommerce versions export.
    """
    before = list(_BEFORE_WEIGHT)
    if any(name.startswith("gtin") for name in names[:weight_index]):
        before.insert(3, _GTIN)
    if weight_index == len(before) - 1:
        before.remove("low stock amount")
    if weight_index != len(before):
        return
    for index, name in (*enumerate(before), *enumerate(_AFTER_WEIGHT, weight_index + 1)):
        if index < len(names) and name not in names and names[index] not in _TRANSLATIONS:
            names[index] = name


def _name_attribute_columns(names: list[str]) -> None:
    """Give the attribute columns English names. They come in numbered pairs: the attribute's name, then its values."""
    seen: dict[str, int] = {}
    for index, name in enumerate(names):
        match = None if ":" in name or name.startswith("download") else _NUMBER.search(name)
        if match:
            seen[match[0]] = seen.get(match[0], 0) + 1
            if seen[match[0]] <= 2:
                names[index] = f"attribute {match[0]} {('name', 'value(s)')[seen[match[0]] - 1]}"
