"""A seller's tax rates by destination, read from `policy` records of kind `tax_rate`.

The table serves the EU one-stop shop and sales taxes that vary by state or postal code. It is public, so that a cart on
any node shows the tax that the seller will quote. See protocol/spec/catalog.md, section 1.6.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from coopnode.common.money import format_tax_rate
from coopnode.node.catalog.shipping_terms import normalize_postcode
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.decimals import ExactNumber, decode_decimal, encode_decimal
from coopnode.protocol.orders.bodies import QuoteLine, RequestBody

TAX_RATE_KIND = "tax_rate"


DEFAULT_TAX_KIND = "default_tax"
"""The kind and the key of the policy with the rate for listings that state none."""


@dataclass(frozen=True, slots=True, order=True)
class DestinationRate:
    """One row of a tax table. An empty `region` or `postcode` matches any."""

    country: str
    region: str
    postcode: str
    """A prefix."""
    tax_class: str
    """The listings' `tax_class`, or their own rate such as "7". Empty for all other listings that have no class."""
    rate_bp: ExactNumber

    @property
    def key(self) -> bytes:
        """The record key, which makes a new rate for the same goods and place replace the old one."""
        return f"tax/{self.country}/{self.region}/{self.postcode}/{self.tax_class}".encode()

    def to_record(self) -> dict[str, Any]:
        """Return the row as a `policy` record."""
        optional = {"region": self.region, "postcode": self.postcode, "tax_class": self.tax_class}
        record = {"kind": TAX_RATE_KIND, "countries": [self.country], "tax_bp": encode_decimal(self.rate_bp)}
        return record | {name: value for name, value in optional.items() if value}


class TaxTable:
    """The rows of one seller's tax table. A *destination* holds the `country`, `region` and `postcode` of a request."""

    def __init__(self, policies: Iterable[Mapping[str, Any]]) -> None:
        self.rates = sorted(
            DestinationRate(
                country,
                policy.get("region", ""),
                normalize_postcode(policy.get("postcode", "")),
                policy.get("tax_class", "").casefold(),
                decode_decimal(policy["tax_bp"]),
            )
            for policy in policies
            if "tax_bp" in policy
            for country in policy.get("countries", ())
        )

    def list_required_fields(self, country: str) -> list[str]:
        """Return which of `region` and `postcode` the tax in a country depends on."""
        rates = [rate for rate in self.rates if rate.country == country]
        return [name for name in ("region", "postcode") if any(getattr(rate, name) for rate in rates)]

    def is_complete(self, destination: RequestBody) -> bool:
        """Return whether a destination is precise enough to determine the tax."""
        return all(destination.get(name) for name in self.list_required_fields(destination.get("country", "")))

    def find_tax_fields(
        self, listing: ListingDetails, destination: RequestBody, *, needs_postcode: bool = False
    ) -> QuoteLine | None:
        """Return the tax fields of a quote line for a listing that is shipped to *destination*.

        Returns None if the listing's own tax applies. If the table covers the destination but not the listing, the
        result is empty: the tax is unknown, because neither the seller's rate nor that of other goods can be assumed.
        With *needs_postcode*, the rows for a whole country do not count.
        """
        postcode = normalize_postcode(destination.get("postcode", ""))
        local_rates = [
            rate
            for rate in self.rates
            if rate.country == destination.get("country")
            and rate.region in ("", destination.get("region"))
            and postcode.startswith(rate.postcode)
            and (rate.postcode or not needs_postcode)
        ]
        if not local_rates or "tax_category" in listing:
            return None
        own_rate = format_tax_rate(listing["tax_bp"]) if "tax_bp" in listing else ""
        classes = (listing["tax_class"].casefold(),) if "tax_class" in listing else (own_rate, "")
        best = max(
            (rate for rate in local_rates if rate.tax_class in classes),
            key=lambda rate: (bool(rate.tax_class), len(rate.postcode), bool(rate.region)),
            default=None,
        )
        return {} if best is None else {"tax_bp": encode_decimal(best.rate_bp)}
