"""Events that involve money, in the one shape from which they are posted. Pure."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from datetime import date

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.money import format_tax_rate
from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.orders.totals import TaxSubtotal
from coopnode.shop.ledger.accounts import Account
from coopnode.shop.ledger.jurisdictions import BookedTax, assign_tax

CUTOFF = "cutoff"
"""The type of an entry that moves an amount of an order's documents to another month. It has the order's number."""
_AMOUNTS = ("net_minor", "tax_minor", "rounding_minor", "paid_minor", "deposit_minor")


class LedgerEntry(Struct, frozen=True, omit_defaults=True):
    """What a party is charged under one tax, what they pay, or both. Credit notes and refunds are negative.

    Closed periods store it as JSON, so its fields keep their names and defaults.
    """

    id: str
    """Of the event. Its parts in different months and its corrections have the same."""
    type: str
    day: date
    """When it is booked: on its tax date, unless that was closed."""
    document_day: date
    currency: str
    sent_ms: int = 0
    order_id: str = ""
    """What the charges and payments of one claim have in common: an order's ID or, in the co-op's books, a member's."""
    order: str = ""
    number: str = ""
    invoice: str = ""
    due: str = ""
    party: str = ""
    party_vat_id: str = ""
    country: str = ""
    """Where the tax is due, or where tax-free supplies went."""
    is_foreign: bool = False
    is_centrally_billed: bool = False
    tax_category: str = ""
    tax_percent: str = ""
    net_minor: int = 0
    tax_minor: int = 0
    rounding_minor: int = 0
    paid_minor: int = 0
    payment_method: str = ""
    payment_id: str = ""
    named_taxes: tuple[BookedTax, ...] = ()
    account: Account = Account.SALES
    """What it is for, which takes the net amount."""
    party_account: Account | None = None
    """What takes the unpaid amount, if not the usual account of a customer or supplier."""
    is_purchase: bool = False
    """Whether it is the party who charges, and who is paid."""
    deposit_minor: int = 0
    """The part of the net amount that is for containers."""
    deducts_tax: bool = False
    """Whether the buyer is registered for the tax of this purchase's country."""
    description: str = ""
    tax_day: date | None = None
    """The tax date, if a closing has moved the entry away from it."""
    is_carried_over: bool = False
    """Whether it is from a period that was closed before the ledger had such entries."""
    statement_month: int = 0
    """The month of the member's statement that has it, whenever it is booked; 0 for none."""
    exemption: str = ""
    """Why some tax is not charged, such as the number of the customer's certificate."""
    destination: str = ""
    """The state, province or foreign country of a US or Canadian shop's exempt sale, if no named tax tells it."""

    @property
    def is_opening(self) -> bool:
        """Whether only its balance is carried over, because its result belongs to an earlier year."""
        return self.is_carried_over and self.document_day.year < self.day.year

    @property
    def taxes(self) -> tuple[BookedTax, ...]:
        """The named taxes, or else the country's one."""
        return self.named_taxes or (BookedTax(self.country, "", self.tax_percent, self.tax_minor),)

    @property
    def place(self) -> str:
        """The state whose tax applies, or else the country."""
        return max((tax.place for tax in self.taxes), key=len)

    @property
    def tax_key(self) -> str:
        """What entries under the same taxes have in common."""
        return " ".join((self.tax_category, *(f"{tax.place} {tax.name} {tax.percent}" for tax in self.taxes)))

    @property
    def gross_minor(self) -> int:
        """What the party is charged."""
        return self.net_minor + self.tax_minor + self.rounding_minor

    @property
    def is_taxed_advance(self) -> bool:
        """Whether it is a change in advance payments that belongs in the tax return, even at a rate of zero."""
        return self.account is Account.ADVANCES and bool(self.tax_category)

    @property
    def is_sale(self) -> bool:
        """Whether it is a document for a customer, or a customer's payment."""
        return self.account is Account.SALES

    @property
    def is_empty(self) -> bool:
        """Whether nothing is charged or paid."""
        return not (self.net_minor or self.tax_minor or self.rounding_minor or self.paid_minor)

    def move_to(self, day: date) -> LedgerEntry:
        """Return the entry as it is booked if all before *day* is closed."""
        return self if day <= self.day else replace(self, day=day, tax_day=self.tax_day or self.day)

    def with_subtotal(self, subtotal: TaxSubtotal) -> LedgerEntry:
        """Return the entry with the taxes and amounts of a document's subtotal."""
        taxes = (
            BookedTax(part.tax.place, part.tax.name, format_tax_rate(part.tax.rate_bp), part.tax_minor)
            for part in subtotal.parts
        )
        return replace(
            self,
            tax_category=subtotal.tax.category.value,
            tax_percent=format_tax_rate(subtotal.tax.rate_bp),
            named_taxes=tuple(part for tax in taxes for part in assign_tax(tax)),
            net_minor=subtotal.net_minor,
            tax_minor=subtotal.tax_minor,
            rounding_minor=subtotal.rounding_minor,
        )

    def __neg__(self) -> LedgerEntry:
        return self._map_amounts(lambda amount_minor: -amount_minor)

    def __add__(self, other: LedgerEntry) -> LedgerEntry:
        """Add the amounts of an entry under the same taxes."""
        taxes = zip(self.named_taxes, other.taxes, strict=False)
        return replace(
            self,
            named_taxes=tuple(replace(tax, tax_minor=tax.tax_minor + more.tax_minor) for tax, more in taxes),
            **{name: getattr(self, name) + getattr(other, name) for name in _AMOUNTS},
        )

    def __sub__(self, other: LedgerEntry) -> LedgerEntry:
        return self + -other

    def take(self, gross_minor: int) -> LedgerEntry:
        """Return a part of a positive charge, with each tax in proportion."""
        weights = gross_minor, self.gross_minor - gross_minor
        part = self._map_amounts(lambda amount_minor: allocate_by_weight(amount_minor, weights)[0])
        tax_minor = sum(tax.tax_minor for tax in part.taxes)
        return replace(part, net_minor=gross_minor - tax_minor - part.rounding_minor, tax_minor=tax_minor)

    def _map_amounts(self, function: Callable[[int], int]) -> LedgerEntry:
        return replace(
            self,
            named_taxes=tuple(replace(tax, tax_minor=function(tax.tax_minor)) for tax in self.named_taxes),
            **{name: function(getattr(self, name)) for name in _AMOUNTS},
        )


def add_up(entries: Sequence[LedgerEntry]) -> LedgerEntry:
    """Return the first of some entries under the same taxes, with the amounts of all."""
    return sum(entries[1:], entries[0])
