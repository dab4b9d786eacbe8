"""What the name of a column says about its values."""

from __future__ import annotations

import re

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
