"""Recognize the columns of a bank's CSV export by their headers, or else by their values."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Sequence
from itertools import permutations

from coopnode.common.i18n import Message, is_current_currency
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
_AMOUNT = re.compile(r"[-−–+(€£$ ]{0,4}([0-9][0-9.,'\s]{0,20}?)(?:[.,]([0-9]{1,2}))?[-)]?\s?(?:[€£$]|[A-Z]{3})?")
_MAX_AMOUNT_COLUMNS = 8


def infer_amount_columns(values: dict[int, tuple[str, ...]]) -> dict[str, list[int]]:
    """Return the only column with amounts, or else the only ones that explain a running balance, or {}."""
    distinct: dict[tuple[int, ...], int] = {}
    for index, texts in values.items():
        matches = [match for text in texts if (match := _AMOUNT.fullmatch(text or "0"))]
        if len(matches) == len(texts) and any(match[2] or match[0][0] in "-+" for match in matches):
            distinct.setdefault(tuple(map(_to_hundredths, matches)), index)
    numbers = {index: column for column, index in distinct.items() if any(column)}
    if len(numbers) == 1:
        return {"amount": list(numbers)} if all(values[min(numbers)]) else {}
    proven = []
    for fields in (("balance", "amount"), ("balance", "credit", "debit")):
        for indexes in permutations(list(numbers)[:_MAX_AMOUNT_COLUMNS], len(fields)):
            rows = zip(*(numbers[index] for index in indexes), strict=True)
            steps = [(balance - amount + abs(sum(debit)), balance) for balance, amount, *debit in rows]
            before, after = zip(*steps, strict=True)
            if len(set(after)) > 1 and (before[1:] == after[:-1] or before[:-1] == after[1:]):
                proven.append({name: [index] for name, index in zip(fields, indexes, strict=True)})
        if proven:
            break
    return proven[0] if len(proven) == 1 else {}


def _to_hundredths(amount: re.Match[str]) -> int:
    number = int(re.sub("[^0-9]", "", amount[1]) + (amount[2] or "").ljust(2, "0"))
    return -number if re.search("[-−–(]", amount[0]) else number


def find_currency(text: str) -> str:
    """Return the currency of a cell that has only a currency, or an amount with one; otherwise ""."""
    code = text.strip("0123456789-−–+().,' \u00a0")
    return _CURRENCY_SYMBOLS.get(code) or (
        code if len(code) == 3 and code.isupper() and is_current_currency(code) else ""
    )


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
