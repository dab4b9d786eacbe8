"""Recognize columns that were added to a known format and may change what its prices or quantities mean."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator

from coopnode.common.i18n import Message
from coopnode.shop.imports.models import UnreadColumn
from coopnode.shop.imports.table_sources import TableRow, TableSource

_MAX_EXAMPLE_CHARS = 30
_NEUTRAL_VALUE = re.compile(r"|-|0+([.,]0+)? ?%?")
_CURRENCY_CODE = re.compile("EUR|USD|GBP|CHF|JPY|CAD|AUD|NZD|SEK|NOK|DKK|PLN|CZK|HUF|CNY|INR|BRL|MXN")
_UNRELATED = re.compile(
    r"\b(cost|purchase|supplier|vendor|reorder|min|minimum|max|maximum|low|safety|alert|tax|vat|seo|meta|image|date"
    r"|location|ek|achat|fournisseur)\b|einkauf|lieferant|mindest|melde|lagerort|lagerplatz"
)
_TAX_BASIS = re.compile(r"\b((in|ex)(c|cl|cluding)?|with|without|plus) (tax|vat)\b")
"""Says how a price is stated, and does not make its column one about tax."""
_SUSPICIOUS_NAMES = (
    (r"currenc|w(ä|ae|a)hrung|\b(devise|monnaie|valuta|moneda|divisa|curr?|ccy|wkz)\b", Message("a currency")),
    (
        r"discount|rabatt|nachlass|promo|sonderpreis|aktionspreis|angebot|r[eé]duc|clearance|markdown|staffel|soldé"
        r"|\b(remise|soldes?|korting|sconto|descuento|special|offer|on sale|sale price|disc|tiers?)\b",
        Message("a discount"),
    ),
    (
        r"preis ?(einheit|basis|menge|je|pro)\b|\b(price|pricing|prix) (unit|basis|base|quantity|qty|per|par)\b"
        r"|\b(uom|pe|per|sold by|base (quantity|qty|unit)|unit of (measure|sale)|unité de (prix|vente))\b",
        Message("a price unit"),
    ),
    (
        r"status|archiv|publish|visib|sichtbar|veröffentlicht|gesperrt|gelöscht|auslauf|discontinu|supprim"
        r"|ausgelistet|lösch(kenn|kz|vermerk)|désactiv|masqué|withdrawn|\b(en vente|retiré)\b"
        r"|\b(statut|state|[eé]tat|estado|(in|de)?a[ck]ti(f|ve?|viert)|(en|dis)abled?|o(n|ff)line|hidden|deleted?|draft"
        r"|publié|en ligne|(de)?listed|for sale|sale?able|sellable|blocked|obsolete)\b",
        Message("a status"),
    ),
    (
        r"stock|inventor|bestand|vorrat|voorraad|availab|verfügbar|lieferbar|disponib|ausverkauft|épuisé|rupture"
        r"|\b(qty|qoh|soh|quantity|quantité|qté|menge|anzahl|on hand|sold out|count)\b",
        Message("a stock level"),
    ),
    (
        r"gültig|\b(valable|validité|validity|(valid|effective) (from|until|to|through))\b",
        Message("a validity period"),
    ),
)
_SUSPICIOUS_VALUES = (
    (_CURRENCY_CODE, Message("a currency")),
    (re.compile("(?i)deleted?|removed?|discontinued|löschen|gelöscht|ausgelistet|supprim(er|é)"), Message("a status")),
    (re.compile("(?i)net|netto|gross|brutto|HT|TTC"), Message("a choice between net and gross")),
)
"""Values that give a column away, whatever its name."""


def ask_about_columns(source: object, unread: Collection[UnreadColumn], currency: str) -> Iterator[Message]:
    """Yield a question for each unread column that has values and looks important. *currency* is the default."""
    meanings = {column.name: _guess_meaning(column.name) for column in unread if not column.is_harmless}
    examples = _find_examples(source, meanings, currency) if isinstance(source, TableSource) else {}
    for name, meaning in meanings.items():
        example = examples.get(name)
        meaning = next((label for pattern, label in _SUSPICIOUS_VALUES if pattern.fullmatch(example or "")), meaning)
        if meaning is not None and example is None:
            yield Message("'{column}' is not read, but looks like {meaning}.", column=name, meaning=meaning)
        elif meaning is not None and example:
            yield Message(
                "Column '{column}' is not read, but looks like {meaning} (example: {example}).",
                column=name,
                meaning=meaning,
                example="".join(filter(str.isprintable, example[:_MAX_EXAMPLE_CHARS])),
            )


def _guess_meaning(name: str) -> Message | None:
    words = " ".join(re.findall(r"[^\W\d_]+", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name))).casefold()
    if _UNRELATED.search(_TAX_BASIS.sub("", words)):
        return None
    return next((meaning for pattern, meaning in _SUSPICIOUS_NAMES if re.search(pattern, words)), None)


def _find_examples(table: TableSource, meanings: dict[str, Message | None], currency: str) -> dict[str, str]:
    """Return the first value that matters in each of the named columns, or "" if there is none."""
    columns = {name: column for name, column in zip(table.header, table.columns, strict=True) if name in meanings}
    examples = dict.fromkeys(columns, "")
    rows = (row for row in table.iter_rows() if isinstance(row, TableRow))
    while columns and (row := next(rows, None)) is not None:
        for name, column in list(columns.items()):
            cell = row.get(column)
            is_discount = meanings[name] is _SUSPICIOUS_NAMES[1][1]
            if cell and cell.upper() != currency and not (is_discount and _NEUTRAL_VALUE.fullmatch(cell)):
                examples[name] = cell
            # A column with an ordinary name is followed only while it holds the default currency.
            if examples[name] or (meanings[name] is None and cell.upper() != currency):
                del columns[name]
    return examples
