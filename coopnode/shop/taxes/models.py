"""Rows of a tax table, the seller's place and customers' exemptions. See protocol/spec/catalog.md, section 1.6."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Annotated, Any

import msgspec
from msgspec import Meta, Struct

from coopnode.common.inputs import FOREVER_MS
from coopnode.node.catalog.shipping_terms import normalize_postcode
from coopnode.protocol.decimals import ExactNumber, decode_decimal, validate_tax_rate
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.orders.bodies import NamedTaxFields, RequestBody
from coopnode.protocol.orders.events import MAX_LINE_TAXES

TAX_RATE_KIND = "tax_rate"
REGIONAL_TAX_COUNTRIES = frozenset({"CA", "US"})
"""Where the tax depends on the state or province."""
COMBINED_RATE_COUNTRIES = frozenset({"US"})
"""Where state and local rates are added before rounding (Streamlined Sales and Use Tax Agreement, section 324)."""
HST_PROVINCES = ("CA-NB", "CA-NL", "CA-NS", "CA-ON", "CA-PE")
"""Where the harmonized sales tax replaces GST (Excise Tax Act, Schedule VIII)."""
DEPOSIT_CLASS = "deposit"
"""The class of the rows that say whether container deposits are taxed in a place."""
MAX_POSTCODE_LENGTH = 16
_Postcode = Annotated[str, Meta(pattern=r"^[A-Z0-9]*\Z", max_length=MAX_POSTCODE_LENGTH)]


def format_place(country: str, region: str) -> str:
    """Return the ISO 3166 code of a country or state, such as "US-TX"."""
    return f"{country}-{region}" if region else country


class TaxOrigin(Struct, frozen=True, omit_defaults=True):
    """The seller's place of business, as precisely as tax depends on it."""

    country: str = ""
    region: str = ""
    postcode: str = ""

    def to_destination(self) -> RequestBody:
        """Return it as the destination of a sale at the counter."""
        return {"country": self.country, "region": self.region, "postcode": self.postcode}


class TaxExemption(Struct, frozen=True, array_like=True):
    """A customer's exemption certificate."""

    place: str
    tax: str
    """The name of the one tax that it covers. Empty for all of that place."""
    certificate: str
    until_ms: int

    def covers(self, place: str, name: str) -> bool:
        """Return whether it frees from a tax, while it is valid."""
        return place == self.place and self.tax.casefold() in ("", name.casefold())


class DestinationRate(Struct, frozen=True, omit_defaults=True):
    """One row of a tax table. An empty `region` or `postcode` matches any."""

    country: str
    tax_bp: int | str
    region: str = ""
    postcode: _Postcode = ""
    """A prefix, or the first of a range of prefixes."""
    last_postcode: _Postcode = ""
    tax_class: str = ""
    """The listings' `tax_class`, or their own rate such as "7". Empty for all other listings that have no class."""
    name: str = ""
    priority: Annotated[int, Meta(ge=1, le=MAX_LINE_TAXES)] = 1
    """As in WooCommerce, one row of each priority applies, and their rates add up."""
    from_ms: int = 0
    until_ms: int = FOREVER_MS
    exempts_shipping: bool = False
    by_origin: bool = False
    """Whether the seller's postal code counts instead of the buyer's, if both are in the same state."""
    registration: str = ""
    """The seller's number for this tax, which invoices state."""

    @property
    def place(self) -> str:
        """The country or state."""
        return format_place(self.country, self.region)

    @property
    def rate_bp(self) -> ExactNumber:
        """The rate as a number."""
        return decode_decimal(self.tax_bp)

    @property
    def postcodes(self) -> str:
        """The prefix or range as it is entered."""
        return f"{self.postcode}...{self.last_postcode}" if self.last_postcode else self.postcode

    @property
    def postcode_span(self) -> tuple[int, int]:
        """The first and the last postal code that it covers, as numbers."""
        first = self.postcode.ljust(MAX_POSTCODE_LENGTH, "0")
        last = (self.last_postcode or self.postcode).ljust(MAX_POSTCODE_LENGTH, "Z")
        return int(first, 36), int(last, 36)

    def covers_postcode(self, postcode: str) -> bool:
        """Return whether a normalized postal code is among its own."""
        return self.postcode <= postcode[: len(self.postcode)] <= (self.last_postcode or self.postcode)

    def to_named_tax(self) -> NamedTaxFields:
        """Return it as one of a line's `taxes`."""
        fields: NamedTaxFields = {"place": self.place, "tax_bp": self.tax_bp}
        if self.name:
            fields["name"] = self.name
        if self.country in COMBINED_RATE_COUNTRIES:
            fields["combined"] = True
        if self.exempts_shipping:
            fields["exempts_shipping"] = True
        return fields

    def to_record(self) -> dict[str, Any]:
        """Return the row as a `policy` record."""
        fields = msgspec.to_builtins(self)
        return {"kind": TAX_RATE_KIND, "countries": [fields.pop("country")], **fields}


def parse_rate_record(record: Mapping[str, Any]) -> Iterator[DestinationRate]:
    """Yield a record's row for each of its countries, or none if it is malformed."""
    with suppress(msgspec.ValidationError, ProtocolError):
        validate_tax_rate(record.get("tax_bp"), "tax_bp")
        normalized = {
            "postcode": normalize_postcode(str(record.get("postcode", ""))),
            "tax_class": str(record.get("tax_class", "")).casefold(),
        }
        for country in msgspec.convert(record.get("countries"), list[str]):
            yield msgspec.convert({**record, **normalized, "country": country}, DestinationRate)
