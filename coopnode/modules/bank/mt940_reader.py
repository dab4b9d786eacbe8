"""Read SWIFT MT940 statements with the `mt-940` library. Imported on first use."""

from __future__ import annotations

import logging
import re
from datetime import date
from itertools import pairwise
from typing import Any

import mt940

from coopnode.common.errors import ParseError, truncate_input
from coopnode.modules.bank.models import BankStatement, StatementEntry, join_texts, to_minor

_STATEMENT_START = re.compile(r"^(?=:20:)|(?<=\{4:)(?=:20:)", re.MULTILINE)
MAX_FIELD_CHARS = 4_000
"""Ten times what SWIFT allows. The library's patterns backtrack on long fields."""
_FIELD_START = re.compile(r"^:(?:2[0158]|6[01245]|86|NS)[A-Z]?:", re.MULTILINE)
_TEXT_FIELDS = ("purpose", "additional_purpose", "end_to_end_reference", "transaction_details", "customer_reference")
_PLACEHOLDERS = (None, "NONREF", "NOTPROVIDED")
_STRUCTURED_DETAILS = re.compile(r"^:86:\d{3}(?P<separator>[<>~^@])\d\d.*(?:\n(?!:\w{2,3}:).*)*", re.MULTILINE)
"""Field 86 with numbered subfields, whose separator each bank chooses. The library knows only "?"."""
_SLASH_NAME = re.compile(r"/NAME/([^/]*)")
"""Dutch and Belgian banks structure field 86 with slashes."""

# The library logs the content of a field that it cannot parse, which is personal data and is reported anyway.
logging.getLogger("mt940").setLevel(logging.CRITICAL)


class Statement(mt940.tags.Statement):
    """Field 61 with a customer reference of any length, because many banks exceed SWIFT's 16 characters.

    The library selects a field's processors by the name of its class.
    """

    pattern = mt940.tags.Statement.pattern.replace("{0,16}", "*")


def read_mt940(text: str) -> list[BankStatement]:
    """Return the statements in an MT940 file. Raises ParseError."""
    for start, end in pairwise([0, *(match.start() for match in _FIELD_START.finditer(text)), len(text)]):
        if end - start > MAX_FIELD_CHARS:
            raise ParseError("'{text}' is not valid MT940", text=truncate_input(text[start:end]))
    return [_read_statement(block) for block in _STATEMENT_START.split(text)[1:]]


def _read_statement(block: str) -> BankStatement:
    # Not `mt940.parse`, which opens its argument if that happens to be a file name.
    statement = mt940.models.Transactions(tags={61: Statement()}, options=mt940.Options.all())
    try:
        statement.parse(_STRUCTURED_DETAILS.sub(lambda field: field[0].replace(field["separator"], "?"), block))
    except (RuntimeError, ValueError, ArithmeticError, LookupError) as error:
        field = error.args[-1] if isinstance(error, RuntimeError) else block
        raise ParseError("'{text}' is not valid MT940", text=truncate_input(field)) from error
    currency = statement.currency or ""
    opening_minor, closing_minor = (_find_balance(statement.data, kind, currency) for kind in ("opening", "closing"))
    # The library merges an entry that lacks a transaction type into the next one.
    is_complete = len(statement) == len(re.findall("^:61:", block, re.MULTILINE))
    if opening_minor is None or closing_minor is None or not is_complete:
        raise ParseError("the statement '{text}' is incomplete", text=truncate_input(block.partition("\n")[0][4:]))
    return BankStatement(
        "MT940",
        join_texts(statement.data.get("account_identification")),
        currency,
        tuple(_read_entry(transaction.data, currency) for transaction in statement),
        opening_minor,
        closing_minor,
    )


def _find_balance(fields: dict[str, Any], kind: str, currency: str) -> int | None:
    for prefix in ("final_", "intermediate_", ""):
        if balance := fields.get(f"{prefix}{kind}_balance"):
            return to_minor(balance.amount.amount, currency)
    return None


def _read_entry(fields: dict[str, Any], currency: str) -> StatementEntry:
    booked_on = fields.get("entry_date") or fields["date"]
    # Banks wrap lines in the middle of words.
    text = join_texts(
        *(fields[name].replace("\n", "") for name in _TEXT_FIELDS if fields.get(name) not in _PLACEHOLDERS)
    )
    name = _SLASH_NAME.search(text)
    return StatementEntry(
        date(booked_on.year, booked_on.month, booked_on.day),
        to_minor(fields["amount"].amount, currency),
        currency,
        text or join_texts(fields.get("posting_text"), fields.get("extra_details")),
        join_texts(fields.get("applicant_name") or (name[1] if name else "")),
        join_texts(fields.get("applicant_iban")),
        "" if fields.get("bank_reference") in _PLACEHOLDERS else join_texts(fields["bank_reference"]),
        fields["status"].upper().startswith("R") or fields.get("id") == "NRTI",
    )
