"""What the name of a column says about its values."""

from __future__ import annotations

import re
from functools import lru_cache

from msgspec import Struct

from coopnode.common import units
from coopnode.common.money import find_currencies

NOT_SELLING_PRICE = re.compile(
    r"cost|purchas|\bbuy|wholesale|supplier|vendor|\btrade|dealer|\b(rrp|msrp|srp|map|cogs|was|old|last|min|max)\b"
    r"|recommend|suggest|compare|previous|margin|markup|profit|total|value|shipping|minimum"
    r"|\b(l?ek|ekp|hek|uvp|evp|alt|alter)\b|\bek(preis|netto|brutto)|einkauf|einstand|bezug|kosten|empf|unverbindl"
    r"|streich|marge|spanne|aufschlag|(?<!mehr)wert|summe|gesamt|versand|lieferant|handler|grosshandel|mindest"
    r"|achat|revient|\b(cout|pa|paht|pmp|pamp|pvc|ppc|gros|barre)\b|conseill|recommand|ancien|fournisseur|valeur"
    r"|compra|acquisto|inkoop|advies|zakup|закуп|进货|(tax|vat) amount|(steuer|mwst |ust )betrag|montant (de la )?tva"
)
"""Amounts that a buyer does not pay: costs, recommended and former prices, margins and totals."""
NOT_STOCK = re.compile(
    r"\b(min|max|moq|low|par|per|pro|je|sold|vpe|ve|soll|mini|maxi|code|no|nr|id)\b|minim|maxim|order|safety|alert"
    r"|threshold|target|incoming|reserv|commit|forecast|case|pack|carton|\bbox|step|incre|break|damaged"
    r"|melde|mindest|hochst|sollb|sicherheit|bestell|verkauf|zulauf|gebinde|inhalt|fullmenge|staffel|einheit"
    r"|seuil|reappro|command|vendu|colis|prevu|securite|conditionn|\blot\b|price|preis|prix|cost|value|wert|valeur"
)
"""Quantities that are not on hand: reorder levels, order limits, case sizes and goods in transit."""
STOCK_NAME = re.compile(r"sto[ck]|hand|store|invent|availab|bestand|lager|vorrat|dispo|exist|giacen|остат|налич|库存")
_NET = re.compile(
    r"netto|\b(net|nett|ht|puht|pvht|htva|excl?|exkl|excluding|excluded|zzgl)\b|hors t"
    r"|\b(ex|without|before|plus|ohne|sans) (vat|tax|gst|mwst|ust|mehrwert|steuer|tva)"
    r"|\b(neto|esclusa|(s|sin|senza|sem) iva|exgst|(ex|zonder) btw)\b"
)
_GROSS = re.compile(
    r"brutto|\b(gross|ttc|pvttc|puttc|tvac|incl?|inkl|including|included)\b|\b(with|mit|avec) (vat|tax|mwst|ust|tva)"
    r"|\b(bruto|lordo|inclusa|incluido|(c|co[nm]) iva|incgst|met btw)\b"
)
_CURRENCY = re.compile(r"\b(eur|usd|gbp|chf|cad|aud|nzd|jpy|sek|nok|dkk|pln|czk|huf|ron|inr|zar|mxn|brl|cny)\b")
_MINOR_UNITS = re.compile(r"\b(cents?|centimes|pence|rappen)\b")
_PRICE_UNIT = re.compile(r"(?:\b(?:per|pro|je|par|au|le|les) |/ ?)(\d{1,6})? ?([a-z]+2?)?")
_TAX_PHRASE = re.compile(
    r"\b(?:netto|brutto)(?:preise)?\b|\b(?:ht|ttc|(?:net|gross) prices|prices (?:are )?(?:net|gross))\b"
    r"|(?:\w+ )?\b(?:vat|tax(?:es?)?|gst|mwst|ust|mehrwertsteuer|tva|iva|btw)\b(?: (?:in|ex|es)clu\w+)?"
)
_LAST_WORDS = [re.compile(rf"\(?(?:\+ ?)?(?:[A-Za-z]+[.\s]+){{{count}}}[A-Za-z]+\.?\)?$") for count in (0, 1)]
_MAX_PRICE_CHARS = 60
_FILLER = re.compile(r"\b(?:\d+|der|ges|gesetzl\w*|of) ")
_NEGATION = re.compile(r"\b(?:not?|nicht|keine?|non|pas)\b")
_HEADING_WORDS = {
    "sku": "sku plu nr no num nummer number id code ref reference artnr art codigo codice numero kod indeks numer"
    " varenr cod kode код артикул",
    "title": "name title titel bezeichnung warenbezeichnung artikelbezeichnung produkt product article artikel"
    " designation libelle nom nombre nome naam omschrijving nazwa towar designacao namn benamning navn item"
    " nama nazev наименование название назва товар 名称",
    "text": "text description beschreibung langtext langbeschreibung details descripcion descrizione beschrijving"
    " opis descricao beskrivning beskrivelse",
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
    "tax_percent": "tax gst hst pst qst rst tps tvq vat mwst ust steuer steuersatz tva iva btw moms",
    "weight_g": "gewichtg weightg grammes",
    "tags": "tags keywords schlagworter motscles etiquetas",
    "image_urls": "image images picture pictures bild bilder foto photo photos imagen immagine afbeelding zdjecie",
    "url": "url link webseite page lien enlace",
}
_FIELD_BY_WORD = {word: field for field, words in _HEADING_WORDS.items() for word in words.split()}


class PriceColumn(Struct, frozen=True):
    """What a name such as "Net price per 100 (CHF)" says about the prices below it."""

    tax_included: bool | None = None
    currency: str = ""
    base_quantity: int = 0
    measure: str = ""
    """The amount that the prices are for if it is a weight, volume, length or area, such as "100 g"."""
    is_in_minor_units: bool = False


def normalize_name(name: str) -> str:
    """Return a column name as lowercase words without accents: "Prix d'achat (HT)" gives "prix d achat ht"."""
    spaced = re.sub(r"(?<=[a-z])(?=[A-Z][a-z])", " ", name[:200]).replace("Mw St", "MwSt")
    spaced = re.sub(r"(?<=[A-Za-z]) ?#\s*$", " number", spaced)  # "Item #"
    return " ".join(re.findall(r"[^\W\d_]+|\d+", units.normalize_word(spaced)))


def describe_price_column(name: str, default_currency: str = "") -> PriceColumn:
    """Return what the name of a price column says. "$" means `default_currency` if that is a dollar."""
    words = normalize_name(name)
    is_net = bool(_NET.search(words))
    is_gross = bool(_GROSS.search(words))
    code = _CURRENCY.search(words)
    symbols = re.findall(
        r"(?:\b[A-Z]{1,2})?\$|[^\w\s]|\b(?:zł|Kč|Rs|kr|руб|грн)\b|(?<=[(\[])[A-Z]{3}(?=[)\]])", name[:200]
    )
    codes = next(filter(None, map(find_currencies, symbols)), ("",))
    currency = "" if len(codes) > 1 and default_currency in codes else codes[0]
    per = _PRICE_UNIT.search(units.normalize_word(name[:200]))
    amount, unit_name = (per[1] or "", per[2] or "") if per else ("", "")
    alias = units.find_unit(unit_name)
    is_measure = alias is not None and alias.unit.base_unit not in (None, units.BaseUnit.PIECE)
    return PriceColumn(
        None if is_net == is_gross else is_gross,
        code[0].upper() if code else currency,
        0 if is_measure else int(amount or 0),
        f"{amount} {unit_name}".strip() if is_measure else "",
        bool(_MINOR_UNITS.search(_PRICE_UNIT.sub("", words))),  # "prix au cent" is per hundred
    )


def read_note(note: str, default_currency: str) -> PriceColumn:
    """Return the currency and tax basis that a note such as "CHF zzgl. MwSt." gives to all prices."""
    words = normalize_name(note)
    is_fee = re.search(r"\d[.,-]* ?([€$£]|[A-Z]{3}\b)|([€$£]|\b[A-Z]{3}) ?\d", re.sub(r"\b20\d\d\b", "", note))
    currency = "" if is_fee else describe_price_column(note, default_currency).currency
    if _NEGATION.search(words) or not (currency or re.search(r"pri[cjx]|preis|pre[cz]|tarif", words)):
        return PriceColumn()
    phrases = " ".join(_TAX_PHRASE.findall(_FILLER.sub("", words)))
    return PriceColumn(describe_price_column(phrases).tax_included, currency)


def split_tax_basis(price: str) -> tuple[str, bool | None]:
    """Split "9.99 incl. VAT" into the price and whether it includes tax, which is None if the cell does not say."""
    for pattern in _LAST_WORDS if len(price) <= _MAX_PRICE_CHARS else ():
        if (match := pattern.search(price)) and (basis := _read_tax_phrase(match[0])) is not None:
            return price[: match.start()].strip(), basis
    return price, None


@lru_cache(maxsize=256)
def _read_tax_phrase(text: str) -> bool | None:
    words = normalize_name(text.replace("+", "plus "))
    return describe_price_column(words).tax_included if _TAX_PHRASE.fullmatch(words) else None


def find_named_fields(heading: str) -> set[str]:
    """Return the fields that the words of a heading name, in the singular or plural."""
    words = normalize_name(heading).split()
    forms = {*words, "".join(words), *(word.removesuffix("s") for word in words)}
    return {_FIELD_BY_WORD[form] for form in forms if form in _FIELD_BY_WORD}
