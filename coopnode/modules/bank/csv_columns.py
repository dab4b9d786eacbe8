"""Recognize the columns of a bank's CSV export by their headers."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Sequence

from coopnode.common.i18n import Message
from coopnode.common.unicode import normalize_unicode

FIELD_LABELS = {
    "date": Message("Booking date"),
    "amount": Message("Amount"),
    "credit": Message("Money in"),
    "debit": Message("Money out"),
    "direction": Message("Credit or debit mark"),
    "currency": Message("Currency"),
    "text": Message("Payment reference"),
    "name": Message("Payer"),
    "iban": Message("Payer's IBAN"),
    "balance": Message("Balance"),
    "status": Message("Status"),
    "id": Message("Transaction ID"),
}
_HEADERS = {
    "date": "booking date, buchungstag, buchungsdatum, buchung, posting date, posted date, date comptable, "
    "date de comptabilisation, boekingsdatum, boekdatum, completed date, date, datum, transaction date, "
    "date operation, date d operation, date de l operation, transactiedatum, fecha, fecha operacion, data contabile, "
    "data, created, value date, valutadatum, wertstellung",
    "amount": "amount, betrag, umsatz, buchungsbetrag, montant, bedrag, transactiebedrag, importe, importo, kwota, "
    "transaction amount",
    "credit": "credit, credit amount, haben, gutschrift, eingang, paid in, money in, deposit, deposits, entrate",
    "debit": "debit, debit amount, debet, soll, lastschrift, belastung, ausgang, paid out, money out, withdrawal, "
    "withdrawals, uscite",
    "direction": "d c, c d, debit credit, credit debit, soll haben, soll haben kennzeichen, s h, af bij, sens",
    "currency": "currency, wahrung, waehrung, buchungswahrung, devise, munt, muntsoort, moneda, divisa, waluta",
    "text": "verwendungszweck, payment reference, reference, zahlungsreferenz, betalingskenmerk, description, details, "
    "gestructureerde mededeling, vrije mededeling, mededelingen, omschrijving, libelle, libelle operation, label, "
    "communication, memo, narrative, transaction description, message for payee, concepto, causale, descrizione, "
    "avisierungstext, mitteilungen, vorgang verwendungszweck, buchungstext, kundenreferenz end to end",
    "name": "naam tegenpartij, beguenstigter zahlungspflichtiger, name zahlungsbeteiligter, zahlungspflichtige r, "
    "auftraggeber empfanger, begunstigter auftraggeber, auftraggeber begunstigter, auftraggeber, empfanger, "
    "counterparty, counter party, counteraccount name, payer name, payer, payee, partner name, naam omschrijving, "
    "contrepartie, name, naam, nom",
    "iban": "iban zahlungsbeteiligter, kontonummer iban, tegenrekening, tegenrekening iban bban, partner iban, "
    "rekeningnummer tegenpartij, counterparty iban, iban",
    "balance": "balance, running balance, saldo, saldo nach buchung, saldo na trn, saldo na mutatie, solde",
    "status": "status, state, info",
    "id": "transaction id, transaktions id",
}
"""Normalized headers by field, best first."""
_KNOWN_HEADERS = {field: headers.split(", ") for field, headers in _HEADERS.items()}
_CURRENCY_SUFFIX = re.compile(r"(?<=\w)(?: in)?[ (]+([A-Z]{3}|€|£|[Ee]uros?)\)?$")
_CURRENCY_SYMBOLS = {"€": "EUR", "£": "GBP", "euro": "EUR", "euros": "EUR"}


def guess_columns(header: Sequence[str]) -> dict[str, list[int]]:
    """Return the indexes of the columns that each recognized field has, best first."""
    names = [(normalize_name(cell), normalize_name(_CURRENCY_SUFFIX.sub("", cell.strip()))) for cell in header]
    columns = {
        field: [index for known in headers for index, variants in enumerate(names) if known in variants]
        for field, headers in _KNOWN_HEADERS.items()
    }
    return {field: indexes for field, indexes in columns.items() if indexes}


def get_header_currency(header: str) -> str:
    """Return the currency in a header such as "Betrag (EUR)", or ""."""
    match = _CURRENCY_SUFFIX.search(header.strip())
    return "" if match is None else _CURRENCY_SYMBOLS.get(match[1].lower(), match[1])


def normalize_name(text: str) -> str:
    """Return text in lower case without accents, punctuation and digits, which number continuation columns."""
    letters = "".join(char for char in normalize_unicode("NFKD", text.lower()) if not unicodedata.combining(char))
    return " ".join(re.findall("[a-z]+", letters))
