"""Read ISO 20022 camt.052 reports, camt.053 statements and camt.054 notifications of any version.

The versions differ in namespace and in a few wrappers, so namespaces are ignored and each field is looked up at every
path that a version uses for it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import date
from decimal import Decimal
from xml.etree.ElementTree import Element

from coopnode.common.errors import ParseError, truncate_input
from coopnode.common.xml import XmlEntityError, XmlLimitError, XmlSyntaxError, parse_tree
from coopnode.modules.bank.models import BankStatement, StatementEntry, StatementFormat, join_texts, to_minor

MAX_NODES = 1_000_000
_AMOUNT = re.compile(r"\+?(?:[0-9]{1,18}(?:\.[0-9]{0,8})?|\.[0-9]{1,8})")
_DETAIL_AMOUNT_PATHS = ("Amt", "AmtDtls/TxAmt/Amt", "AmtDtls/CntrValAmt/Amt", "AmtDtls/InstdAmt/Amt")
_TEXT_PATHS = (
    "RmtInf/Strd/CdtrRefInf/Ref",
    "RmtInf/Strd/CdtrRefInf/CdtrRef",
    "RmtInf/Ustrd",
    "RmtInf/Strd/RfrdDocInf/Nb",
    "RmtInf/Strd/AddtlRmtInf",
    "Refs/EndToEndId",
    "AddtlTxInf",
)
_FORMATS: dict[str, StatementFormat] = {"Rpt": "camt.052", "Stmt": "camt.053", "Ntfctn": "camt.054"}
_PLACEHOLDERS = frozenset({"NOTPROVIDED", "NONREF"})


def read_camt(data: bytes) -> list[BankStatement]:
    """Return the statements in a camt file. Raises ParseError."""
    root = _parse_xml(data)
    statements = [_read_statement(element) for tag in _FORMATS for element in root.iter(tag)]
    if not statements:
        raise ParseError("it is XML, but not a camt.053 statement")
    return statements


def _parse_xml(data: bytes) -> Element:
    try:
        return parse_tree(data, MAX_NODES)
    except XmlEntityError:
        raise ParseError("it contains a DOCTYPE, which is a security risk") from None
    except XmlLimitError:
        raise ParseError("its XML has too many elements, or they are nested too deeply") from None
    except XmlSyntaxError as error:
        raise ParseError("its XML is damaged in line {line}", line=error.line) from error


def _read_statement(statement: Element) -> BankStatement:
    elements = statement.findall("Ntry")
    booked = [entry for entry in elements if _find_text(entry, "Sts/Cd", "Sts") == "BOOK"]
    entries = tuple(entry for element in booked for entry in _read_entry(element, _read_day(element, statement)))
    amount = statement.find("Bal/Amt")
    balance_currency = "XXX" if amount is None else amount.get("Ccy", "")
    currency = _find_text(statement, "Acct/Ccy") or (entries[0].currency if entries else balance_currency)
    opening, closing, interim = (
        _list_balances(statement, currency, codes) for codes in (("OPBD", "PRCD"), ("CLBD",), ("ITBD",))
    )
    # A statement that is split into pages has interim balances in place of the opening or the closing one.
    opening = opening or ([interim.pop(0)] if interim and (closing or len(interim) > 1) else [])
    return BankStatement(
        _FORMATS[statement.tag],
        _find_text(statement, "Acct/Id/IBAN", "Acct/Id/Othr/Id", "Acct/Id/PrtryAcct/Id", "Acct/Id/BBAN"),
        currency,
        entries,
        next(iter(opening), None),
        next(iter(closing + interim), None),
        len(elements) - len(booked),
    )


def _list_balances(statement: Element, currency: str, codes: tuple[str, ...]) -> list[int]:
    return [
        _read_amount(amount) * _read_sign(balance)
        for balance in statement.findall("Bal")
        if _find_text(balance, "Tp/CdOrPrtry/Cd", "Tp/Cd") in codes
        and (amount := balance.find("Amt")) is not None
        and amount.get("Ccy") == currency
    ]


def _read_day(entry: Element, statement: Element) -> date:
    """Return the day of an entry. Both of its dates are optional; without them, the bank's day of reporting counts."""
    text = _find_text(entry, "BookgDt/Dt", "BookgDt/DtTm", "ValDt/Dt", "ValDt/DtTm") or _find_text(statement, "CreDtTm")
    if not text:
        raise ParseError("an entry has no date")
    try:
        return date.fromisoformat(text[:10])
    except ValueError:
        raise ParseError("'{text}' is not a date", text=truncate_input(text)) from None


def _read_entry(entry: Element, day: date) -> Iterator[StatementEntry]:
    """Yield an entry's transactions. Their amounts always add up to what the bank has booked."""
    amount = entry.find("Amt")
    sign = _read_sign(entry)
    if amount is None:
        raise ParseError("an entry has no amount")
    total_minor = sign * _read_amount(amount)
    currency = amount.get("Ccy", "")
    details = entry.findall("NtryDtls/TxDtls") or entry.findall("TxDtls")
    amounts = [minor for detail in details if (minor := _find_detail_amount(detail, currency, sign)) is not None]
    if len(details) < 2 or len(amounts) < len(details):
        yield _build_entry(entry, day, details, total_minor, currency)
        return
    for detail, amount_minor in zip(details, amounts, strict=True):
        yield _build_entry(entry, day, [detail], amount_minor, currency)
    if rest_minor := total_minor - sum(amounts):  # charges, or transactions that are not listed
        yield _build_entry(entry, day, [], rest_minor, currency)


def _find_detail_amount(detail: Element, currency: str, entry_sign: int) -> int | None:
    for path in _DETAIL_AMOUNT_PATHS:
        amount = detail.find(path)
        if amount is not None and amount.get("Ccy") == currency:
            return _read_amount(amount) * (entry_sign if detail.find("CdtDbtInd") is None else _read_sign(detail))
    return None


def _build_entry(entry: Element, day: date, details: list[Element], amount_minor: int, currency: str) -> StatementEntry:
    detail = details[0] if len(details) == 1 else Element("TxDtls")
    is_reversal = _find_text(entry, "RvslInd") in ("true", "1") or detail.find("RtrInf") is not None
    # A reversal names the parties in their original roles.
    party = "Dbtr" if (amount_minor > 0) != is_reversal else "Cdtr"
    texts = [(node.text or "").strip() for item in details for path in _TEXT_PATHS for node in item.findall(path)]
    return StatementEntry(
        day,
        amount_minor,
        currency,
        join_texts(*(text for text in texts if text not in _PLACEHOLDERS), _find_text(entry, "AddtlNtryInf")),
        join_texts(_find_text(detail, f"RltdPties/{party}/Nm", f"RltdPties/{party}/Pty/Nm")),
        _find_text(detail, f"RltdPties/{party}Acct/Id/IBAN"),
        _find_text(detail, "Refs/AcctSvcrRef") or _find_text(entry, "AcctSvcrRef"),
        is_reversal,
        is_batch=len(details) > 1,
    )


def _read_amount(amount: Element) -> int:
    text = (amount.text or "").strip()
    currency = amount.get("Ccy", "")
    if not _AMOUNT.fullmatch(text):
        raise ParseError("'{text}' is not a valid amount in {currency}", text=truncate_input(text), currency=currency)
    return to_minor(Decimal(text), currency)


def _read_sign(element: Element) -> int:
    indicator = _find_text(element, "CdtDbtInd")
    if indicator not in ("CRDT", "DBIT"):
        raise ParseError("'{text}' means neither credit nor debit", text=truncate_input(indicator))
    return 1 if indicator == "CRDT" else -1


def _find_text(element: Element, *paths: str) -> str:
    """Return the first text at one of the paths that is neither empty nor a placeholder."""
    for path in paths:
        text = (element.findtext(path) or "").strip()
        if text and text not in _PLACEHOLDERS:
            return text
    return ""
