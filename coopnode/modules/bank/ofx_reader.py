"""Read OFX 1 and 2 statements, also called QFX or QBO, with the `bankfile` library. Imported on first use.

Its own `parse` returns only a file's first account and drops unreadable entries, so this module walks its tree.
"""

from __future__ import annotations

import re

from bankfile.normalize import parse_amount, parse_date
from bankfile.ofx.sgml import Node, parse_tags

from coopnode.common.errors import ParseError, truncate_input
from coopnode.modules.bank.models import BankStatement, StatementEntry, is_returned_item, join_texts, to_minor

_STATEMENT_TAGS = ("STMTRS", "CCSTMTRS")
_BOUNDARIES = frozenset({*_STATEMENT_TAGS, "STMTTRN"})
_MAX_TAGS = 1_000_000
_MAX_DEPTH = 100
_SLOW_MARKUP = re.compile(r"<!--(?!.{0,999}?-->)|<!\[CDATA\[(?!.{0,999}?]]>)|<[?!][^>]{1100}|<\w[^<>]{256}", re.DOTALL)
_OPEN_OR_CLOSE = re.compile(r"<(?P<end>/?)(?P<tag>[A-Za-z_][\w.:-]*+)[^<>]*+(?<!/)>\s*+(?P<value>[^<&]|<!\[CDATA\[\w)?")


def read_ofx(text: str) -> list[BankStatement]:
    """Return the statements of bank and card accounts in an OFX file. Raises ParseError."""
    _check_markup(text)
    if "</OFX>" not in text.upper():
        raise ParseError("the statement '{text}' is incomplete", text="OFX")
    root, _warnings = parse_tags(text)
    statements = [_read_statement(node) for tag in _STATEMENT_TAGS for node in root.find_all(tag)]
    if not statements:
        raise ParseError("it contains no bank account")
    # A stray end tag would hide the entries after it.
    if sum(len(statement.entries) + statement.pending_count for statement in statements) != text.upper().count(
        "<STMTTRN>"
    ):
        raise ParseError("the statement '{text}' is incomplete", text="OFX")
    return statements


def _check_markup(text: str) -> None:
    """Refuse unclosed markup and deep nesting, for which the library needs quadratic time."""
    if text.count("<") > _MAX_TAGS or _SLOW_MARKUP.search(text):
        raise _build_error(text)
    open_tags: list[str] = []
    for match in _OPEN_OR_CLOSE.finditer(text):
        tag = match["tag"].upper()
        if not match["end"] and not match["value"]:
            open_tags.insert(0, tag)
        elif match["end"] and tag in open_tags:
            del open_tags[: open_tags.index(tag) + 1]
        if len(open_tags) > _MAX_DEPTH:
            raise _build_error(match[0])


def _read_statement(node: Node) -> BankStatement:
    currency = _get_text(node, "CURDEF").upper()
    listed = list(node.find_all("STMTTRN", stop_at=_BOUNDARIES))
    entries = tuple(_read_entry(entry, currency) for entry in listed if _get_text(entry, "TRNTYPE").upper() != "HOLD")
    if entries and not currency:
        currency = entries[0].currency
    if not re.fullmatch("[A-Z]{3}", currency):
        raise ParseError("'{text}' is not a currency code", text=truncate_input(currency))
    # OFX has no opening balance, and its ledger balance is that of the download's day.
    return BankStatement("OFX", _get_text(node, "ACCTID"), currency, entries, pending_count=len(listed) - len(entries))


def _read_entry(node: Node, currency: str) -> StatementEntry:
    amount, doubts = parse_amount(_get_text(node, "TRNAMT"), field="TRNAMT")
    if amount is None or doubts:
        raise _build_error(f"<TRNAMT>{_get_text(node, 'TRNAMT')}")
    if amount > 0 and _get_text(node, "TRNTYPE").upper() == "DEBIT":  # Without signs, a refund would be a payment.
        raise _build_error(f"<TRNTYPE>DEBIT<TRNAMT>{amount}")
    booked_on, _warnings = parse_date(_get_text(node, "DTPOSTED"), field="DTPOSTED")
    if booked_on is None:
        raise _build_error(f"<DTPOSTED>{_get_text(node, 'DTPOSTED')}")
    if _get_text(node, "CORRECTFITID"):
        raise ParseError("it is a test, or corrects an earlier file; export the period again")
    if foreign := node.find("CURRENCY"):  # With ORIGCURRENCY, the amount is already converted.
        currency = _get_text(foreign, "CURSYM").upper() or currency
    name = _get_text(node, "EXTDNAME") or _get_text(node, "NAME")
    memo = _get_text(node, "MEMO")
    # Many banks put the payer's reference after their name.
    text = join_texts(name if re.search("[0-9]", name) else "", memo, _get_text(node, "REFNUM"))
    return StatementEntry(
        booked_on,
        to_minor(amount, currency),
        currency,
        text,
        name,
        bank_reference=_get_text(node, "FITID"),
        # OFX has no type for a bounced check or a returned transfer.
        is_reversal=amount < 0 and is_returned_item(name, memo),
    )


def _get_text(node: Node, tag: str) -> str:
    return next((join_texts(child.value) for child in node.find_all(tag, stop_at=_BOUNDARIES)), "")


def _build_error(text: str) -> ParseError:
    return ParseError("'{text}' is not valid {format}", text=truncate_input(text), format="OFX")
