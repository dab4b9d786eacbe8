"""Recognize the columns of a bank's CSV export by their headers, and take its amounts apart."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Sequence
from functools import lru_cache

from coopnode.common import money
from coopnode.common.errors import ParseError, truncate_input
from coopnode.common.i18n import Message, is_current_currency
from coopnode.common.unicode import normalize_unicode
from coopnode.modules.bank.models import to_minor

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
    "fee": Message("Fee"),
    "status": Message("Status"),
    "id": Message("Transaction ID"),
}
_HEADERS = {
    "date": "booking date, buchungstag, buchungsdatum, buchung, posting date, posted date, date comptable, "
    "date de comptabilisation, boekingsdatum, boekdatum, completed date, date, datum, transaction date, "
    "date operation, date d operation, date de l operation, transactiedatum, fecha, fecha operacion, data contabile, "
    "data, created, value date, valutadatum, wertstellung, dato, data operacji, kirjauspaiva, дата, "
    "дата операции, дата операціі, 记账日期, 交易日期, 取引日, 日付",
    "amount": "amount, betrag, umsatz, buchungsbetrag, montant, bedrag, transactiebedrag, importe, importo, kwota, "
    "transaction amount, belopp, beløp, beløb, maara, summa, suma, castka, osszeg, valor, monto, tutar, сумма, сума, "
    "金额, 交易金额, 金額",
    "credit": "credit, credit amount, haben, gutschrift, eingang, paid in, money in, deposit, deposits, entrate, "
    "accredito, accrediti, avere, gutschriftsbetrag, credito, abono, inn, inflow, кредит, приход, 收入, 入金金額",
    "debit": "debit, debit amount, debet, soll, lastschrift, belastung, ausgang, paid out, money out, withdrawal, "
    "withdrawals, uscite, addebito, addebiti, dare, belastungsbetrag, debito, cargo, ut, outflow, дебет, расход, "
    "支出, 出金金額",
    "direction": "d c, c d, d k, debit credit, credit debit, soll haben, soll haben kennzeichen, s h, af bij, sens",
    "currency": "currency, wahrung, waehrung, buchungswahrung, devise, munt, muntsoort, moneda, divisa, waluta, "
    "valiuta, valuuta, 币别, 币种, 货币",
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
    "balance": "balance, running balance, saldo, saldo nach buchung, saldo na trn, saldo na mutatie, solde, zustatek, "
    "egyenleg, остаток, залишок, 余额, 联机余额, 残高",
    "status": "status, state, info",
    "id": "transaction id, transaktions id",
}
"""Normalized headers by field, best first."""
_KNOWN_HEADERS = {field: headers.split(", ") for field, headers in _HEADERS.items()}
_CURRENCY_SUFFIX = re.compile(r"(?<=\w)(?: in)?[ (]+([A-Z]{3}|€|£|(?i:euros?))\)?$")
_CURRENCY_SYMBOLS = {"€": "EUR", "£": "GBP", "euro": "EUR", "euros": "EUR"}
CURRENCIES_BY_SYMBOL = {
    "€": "EUR", "£": "GBP", "zł": "PLN", "Kč": "CZK", "Ft": "HUF", "R$": "BRL", "₹": "INR", "¥": "JPY CNY",
    "$": "USD CAD AUD NZD SGD HKD MXN", "kr": "SEK NOK DKK ISK", "kr.": "DKK ISK",
}  # fmt: skip
MAX_AMOUNT_CHARS = 64
_PLAIN_AMOUNT = re.compile("([-+]?)([0-9][0-9.,]*|(?<![-+]))")
_AMOUNT = re.compile(r"([^0-9]{0,8}?)([.,]?[0-9][0-9.,' ]*)([^0-9]{0,8})")
_SIGN_MARK = re.compile(r"[-−–+()]|(?<![A-Za-z])(?:C[Rr]|D[RrB]|[SHCD])(?=\|)")
_NUMBER = re.compile(r"([0-9]{0,13}|[0-9]{1,3}(?:[.,' ][0-9]{2})*(?:[.,' ][0-9]{3})+)(?:[.,]([0-9]{1,2})(?:00+)?)?")
_SIGNS = {
    **dict.fromkeys(("+", "c", "cr", "crdt", "credit", "h", "haben", "bij", "in", "inflow"), 1),
    **dict.fromkeys(("-", "d", "dr", "db", "dbit", "debit", "debet", "s", "soll", "af", "out", "outflow"), -1),
    **dict.fromkeys(("k", "kredit", "credito", "gutschrift", "кредит", "贷", "收入"), 1),
    **dict.fromkeys(("debito", "belastung", "дебет", "借", "支出"), -1),
}


def split_amount(text: str) -> tuple[int, str, str]:
    """Return the sign (0 if none), digits and currency of "-1.234,50 €", "($12.00)" or "12,00 S"."""
    if len(text) <= MAX_AMOUNT_CHARS and (plain := _PLAIN_AMOUNT.fullmatch(text)):
        return -1 if plain[1] == "-" else len(plain[1]), plain[2], ""
    if len(text) > MAX_AMOUNT_CHARS or not (
        match := _AMOUNT.fullmatch(re.sub(r"[\s\ufffd]", " ", text).replace("’", "'"))
    ):
        return {"+": 1, "-": -1}.get(text[:1], 0), text.strip("-"), ""
    marks = _SIGN_MARK.findall(rest := f"{match[1]} {match[3]}|")
    unit = _SIGN_MARK.sub("", rest)[:-1].strip()
    if unit and unit not in CURRENCIES_BY_SYMBOL and not re.fullmatch("[A-Z]{3}", unit):
        return 0, text, ""
    return (-1 if any(mark[0] in "-−–(DS" for mark in marks) else len(marks[:1])), match[2].strip(), unit


def names_direction(text: str) -> bool:
    """Return whether an amount has a mark such as "CR", which unlike a sign means the same on every statement."""
    match = _AMOUNT.fullmatch(re.sub(r"[\s\ufffd’]", " ", text[:MAX_AMOUNT_CHARS]))
    return match is not None and any(map(str.isalpha, _SIGN_MARK.findall(f"{match[1]} {match[3]}|")))


def parse_hundredths(text: str) -> int | None:
    """Return an amount in any notation, 0 for a blank, or None. Good for comparing columns, not for booking."""
    sign, digits, _ = split_amount(text)
    if not (match := _NUMBER.fullmatch(digits)) or (not digits and text.strip("-")):
        return None
    return (sign or 1) * int(re.sub("[^0-9]", "", match[1]) + (match[2] or "").ljust(2, "0"))


def is_money(text: str) -> bool:
    """Return whether a cell is an amount with a sign or decimals, unlike a count or a code."""
    sign, digits, _ = split_amount(text)
    return bool(parse_hundredths(text) and (sign or re.search("[.,][0-9]{1,2}$", digits)))


def parse_sign(mark: str) -> int:
    """Return 1 for a credit mark, -1 for a debit mark, and 0 for any other text."""
    if mark in _SIGNS:
        return _SIGNS[mark]
    signs = {_SIGNS.get(word, 0) for word in normalize_name(mark).split()}  # some banks write it in two languages
    return signs.pop() if len(signs) == 1 else 0


def parse_amount(text: str, currency: str, decimal: str | None) -> int:
    """Parse "-1.234,50", "1,234.50-", "(12.00)", "12,00 S" or "€12.00" into minor units."""
    if len(text) > MAX_AMOUNT_CHARS:
        raise ParseError("'{text}' is not a valid amount in {currency}", text=truncate_input(text), currency=currency)
    sign, digits, unit = split_amount(text)
    if unit and currency not in CURRENCIES_BY_SYMBOL.get(unit, unit):
        digits += f" {unit}"
    if not money.currency_exponent(currency) and re.fullmatch("[0-9]{1,3}(?:,[0-9]{3})+", digits) and not decimal:
        decimal = "."
    digits = "0" + digits if digits[:1] in ".," else digits
    try:
        number = money.parse_number(digits, decimal=decimal)
    except ParseError:
        if re.fullmatch("[0-9]{1,3}[.,][0-9]{3}", digits):
            raise ParseError("'{text}' is ambiguous; choose the decimal separator", text=digits) from None
        raise
    if decimal and re.search(rf"{re.escape('.' if decimal == ',' else ',')}[0-9]{{1,2}}$", digits):
        raise ParseError("'{text}' is ambiguous; choose the decimal separator", text=digits)
    return to_minor(-number if sign < 0 else number, currency)


@lru_cache(maxsize=256)
def find_currency(text: str) -> str:
    """Return the currency of a cell that has only a currency, or an amount with one; otherwise ""."""
    code = text.strip("0123456789-−–+().,' \u00a0")
    return _CURRENCY_SYMBOLS.get(code) or (
        code if len(code) == 3 and code.isupper() and is_current_currency(code) else ""
    )


def match_headings(header: Sequence[str]) -> dict[str, list[int]]:
    """Return the indexes of the columns that each recognized field has, best first."""
    names = [(normalize_name(cell), normalize_name(_CURRENCY_SUFFIX.sub("", cell.strip()))) for cell in header]
    columns = {
        field: [index for known in headers for index, variants in enumerate(names) if known in variants]
        for field, headers in _KNOWN_HEADERS.items()
    }
    return {field: indexes for field, indexes in columns.items() if indexes}


def names_fee(heading: str) -> bool:
    """Return whether a column of numbers may hold fees, which must not be proposed as the amount."""
    name = normalize_name(re.sub("(?<=[a-z])(?=[A-Z])", " ", heading))
    return re.search(" fees? |gebuhr| frais |commission", f" {name} ") is not None


def get_header_currency(header: str) -> str:
    """Return the currency in a header such as "Betrag (EUR)", or ""."""
    match = _CURRENCY_SUFFIX.search(header.strip())
    return "" if match is None else _CURRENCY_SYMBOLS.get(match[1].lower()) or find_currency(match[1])


def normalize_name(text: str) -> str:
    """Return text in lower case without accents, punctuation and digits, which number continuation columns."""
    letters = "".join(char for char in normalize_unicode("NFKD", text.lower()) if not unicodedata.combining(char))
    return " ".join(re.findall(r"[^\W\d_]+", letters))
