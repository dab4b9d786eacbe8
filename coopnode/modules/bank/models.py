"""Bank statements as read from a file, independent of its format."""

from __future__ import annotations

import re
from datetime import date
from decimal import Decimal
from typing import Annotated, Literal

from msgspec import Meta, Struct

from coopnode.common.errors import ParseError, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.money import currency_exponent, format_minor

MAX_AMOUNT_MINOR = 2**53
StatementFormat = Literal["camt.052", "camt.053", "camt.054", "MT940", "OFX", "BAI2", "CSV"]
CurrencyCode = Annotated[str, Meta(pattern="^[A-Z]{3}$")]
_RETURN_IN_NAME = re.compile(r"\b(?:RETURN(?:ED)?|REVERSAL|CHARGEBACK|NSF|UNPAID)\b", re.IGNORECASE)
_RETURN_IN_MEMO = re.compile(
    r"\b(?:ACH RETURN|RETURNED (?:ITEM|CHE\w+|DEPOSIT\w*)|DEPOSIT\w* ITEM RETURNED|REVERSAL|CHARGEBACK|NSF|UNPAID)\b",
    re.IGNORECASE,
)
"""Narrower, because the memo of a refund can mention returned goods."""


class StatementEntry(Struct, frozen=True):
    """One movement of money on an account."""

    booked_on: date
    amount_minor: int
    """Positive for a credit (money in), negative for a debit."""
    currency: CurrencyCode
    text: str = ""
    """The remittance information, including any structured reference."""
    name: str = ""
    """The other party's name."""
    iban: str = ""
    """The other party's account."""
    bank_reference: str = ""
    """The bank's ID of the entry. It is comparable only between files of the same format."""
    is_reversal: bool = False
    is_batch: bool = False
    """Whether it combines several transactions whose amounts the file does not give."""


class BankStatement(Struct, frozen=True):
    """The booked entries of one account for a period."""

    format: StatementFormat
    account: str
    """An IBAN, a national account number, or "" if the file does not say."""
    currency: CurrencyCode
    entries: tuple[StatementEntry, ...]
    opening_minor: int | None = None
    closing_minor: int | None = None
    pending_count: int = 0
    """Entries that the bank has not booked yet. They are not in `entries`."""

    @property
    def difference_minor(self) -> int | None:
        """What the entries leave unexplained between the opening and the closing balance; None without balances."""
        if self.opening_minor is None or self.closing_minor is None:
            return None
        amounts = (entry.amount_minor for entry in self.entries if entry.currency == self.currency)
        return self.closing_minor - self.opening_minor - sum(amounts)


def describe_balances(statement: BankStatement) -> Message:
    """Say whether the entries lead from the opening to the closing balance."""
    if statement.opening_minor is None or statement.closing_minor is None:
        return Message("It has no opening and closing balance to check against.")
    opening, closing, difference = (
        format_minor(minor, statement.currency)
        for minor in (statement.opening_minor, statement.closing_minor, abs(statement.difference_minor or 0))
    )
    if not statement.difference_minor:
        return Message("The entries add up from {opening} to {closing}.", opening=opening, closing=closing)
    return Message(
        "The entries do not add up from {opening} to {closing}: they are off by {difference}.",
        opening=opening,
        closing=closing,
        difference=difference,
    )


def to_minor(amount: Decimal, currency: str) -> int:
    """Convert an amount to minor units without rounding. Raises ParseError."""
    if not (len(currency) == 3 and currency.isascii() and currency.isalpha() and currency.isupper()):
        raise ParseError("'{text}' is not a currency code", text=truncate_input(currency))
    minor = amount.scaleb(currency_exponent(currency))
    if abs(minor) >= MAX_AMOUNT_MINOR or minor != minor.to_integral_value():
        raise ParseError("'{text}' is not a valid amount in {currency}", text=truncate_input(amount), currency=currency)
    return int(minor)


def join_texts(*texts: str | None) -> str:
    """Join the distinct, non-empty texts into one printable line."""
    line = " ".join(" ".join(dict.fromkeys(filter(None, texts))).split())
    return line if line.isprintable() else "".join(filter(str.isprintable, line))


def is_returned_item(name: str, memo: str) -> bool:
    """Return whether a debit is worded like a bounced check or a returned transfer."""
    return bool(_RETURN_IN_NAME.search(name) or _RETURN_IN_MEMO.search(memo))
