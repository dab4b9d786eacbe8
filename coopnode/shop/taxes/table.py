"""A seller's tax table, read from their catalog.

It is public, so that a cart on any node shows the tax that the seller will quote. Rates for whole countries and states
are policies. Local rates can be thousands, so they have a collection of their own, which is read for one state at a
time. See protocol/spec/catalog.md, section 1.6.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from itertools import islice
from typing import Any

import msgspec
from msgspec.structs import replace

from coopnode.common.money import format_tax_rate
from coopnode.node.catalog.shipping_terms import normalize_postcode
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.catalog.records import LOCAL_TAX, try_decode_record
from coopnode.protocol.decimals import encode_decimal
from coopnode.protocol.orders.bodies import QuoteLine, RequestBody
from coopnode.shop.invoices.tax_ids import EU_COUNTRIES
from coopnode.shop.taxes.models import (
    DEPOSIT_CLASS,
    REGIONAL_TAX_COUNTRIES,
    DestinationRate,
    TaxOrigin,
    format_place,
    parse_rate_record,
)

DEFAULT_TAX_KIND = "default_tax"
"""The kind and the key of the policy with the rate for listings that state none."""
EXEMPT_KIND = "tax_exempt"
"""The kind and the key of the policy by which a seller says that they charge no tax."""
ORIGIN_KIND = "tax_origin"
"""The kind and the key of the policy that holds a `TaxOrigin`."""
MAX_PAGES = 200
"""Records of local rates for one place."""


class TaxTable:
    """One seller's rates at one time. A *destination* holds the `country`, `region` and `postcode` of a request.

    Args:
        policies: The seller's policies of the kind `tax_rate`.
        origin: The seller's place.
        now_ms: When the sale takes place.
        read_page: Returns a record of `LOCAL_TAX` by its key.
    """

    def __init__(
        self,
        policies: Iterable[Mapping[str, Any]],
        origin: TaxOrigin | None = None,
        now_ms: int = 0,
        read_page: Callable[[bytes], bytes | None] = lambda _: None,
    ) -> None:
        self.origin = origin or TaxOrigin()
        self.now_ms = now_ms
        self._read_page = read_page
        self._rates: dict[str, list[DestinationRate]] = {}
        self._unread_pages: dict[str, int] = {}
        self._matches: dict[tuple[str, str, str], list[DestinationRate]] = {}
        self._postcode_countries: set[str] = set()
        for policy in policies:
            pages = policy.get("pages")
            for rate in parse_rate_record(policy) if pages != 0 else ():
                rates = self._rates.setdefault(rate.place, [])
                if isinstance(pages, int):
                    self._unread_pages[rate.place] = min(pages, MAX_PAGES)
                else:
                    rates.append(rate)
                if rate.postcode:
                    self._postcode_countries.add(rate.country)

    @property
    def places(self) -> list[str]:
        """The countries and states that have rates."""
        return sorted(self._rates)

    def list_rates(self, place: str) -> list[DestinationRate]:
        """Return the rows of exactly this country or state, whatever their dates."""
        for number in range(self._unread_pages.pop(place, 0)):
            self._rates[place] += _parse_page(self._read_page(make_page_key(place, number)))
        return self._rates.get(place, [])

    def list_all_rates(self) -> list[DestinationRate]:
        """Return every row, by place."""
        return [rate for place in self.places for rate in self.list_rates(place)]

    def list_required_fields(self, country: str) -> list[str]:
        """Return which of `region` and `postcode` the tax in a country depends on."""
        names = []
        is_regional = country == self.origin.country and country in REGIONAL_TAX_COUNTRIES
        if is_regional or any(place.startswith(f"{country}-") for place in self._rates):
            names.append("region")
        if country in self._postcode_countries:
            names.append("postcode")
        return names

    def is_complete(self, destination: RequestBody) -> bool:
        """Return whether a destination is precise enough to determine the tax."""
        return all(destination.get(name) for name in self.list_required_fields(destination.get("country", "")))

    def list_matching(self, destination: RequestBody, tax_class: str = "") -> list[DestinationRate]:
        """Return the rows for a destination that have started, including those that have ended.

        Rows for deposits say nothing about goods, and are left out unless the goods have that *tax_class*.
        """
        country = destination.get("country", "")
        region = destination.get("region", "")
        postcode = normalize_postcode(destination.get("postcode", ""))
        key = country, region, postcode
        if key not in self._matches:
            is_home = country == self.origin.country and self.origin.region in ("", region)
            self._matches[key] = [
                rate
                for place in dict.fromkeys((country, format_place(country, region)))
                for rate in self.list_rates(place)
                if rate.from_ms <= self.now_ms
                and rate.covers_postcode(self.origin.postcode if rate.by_origin and is_home else postcode)
            ]
        return [rate for rate in self._matches[key] if rate.tax_class != DEPOSIT_CLASS or tax_class == DEPOSIT_CLASS]

    def find_deposit_rate(self, place: str) -> DestinationRate | None:
        """Return the current row for deposits in a state, or else in its country."""
        country, _, region = place.partition("-")
        matching = self.list_matching({"country": country, "region": region}, DEPOSIT_CLASS)
        rates = (rate for rate in matching if rate.tax_class == DEPOSIT_CLASS and self.now_ms < rate.until_ms)
        return max(rates, key=_get_specificity, default=None)

    def select_rates(self, matching: Sequence[DestinationRate], classes: Sequence[str]) -> list[DestinationRate]:
        """Return the most specific row of each priority for goods of *classes*.

        The result is empty if a tax that other goods pay has no row for these, or if a row has expired.
        """
        selected = []
        for priority in sorted({rate.priority for rate in matching if rate.tax_class in ("", *classes)}):
            candidates = (rate for rate in matching if rate.priority == priority and rate.tax_class in classes)
            best = max(candidates, key=_get_specificity, default=None)
            general = [rate for rate in matching if rate.priority == priority and not rate.tax_class]
            if best and any(_repeats(best, rate) for rate in general):
                # Where HST replaces GST, a class that repeats GST may pay either: books do not pay HST, most goods do.
                local = max(general, key=_get_specificity)
                best = local if local.tax_bp == best.tax_bp else None
            if best is None or best.until_ms <= self.now_ms:
                return []
            if general and best.tax_class and not best.rate_bp:
                # The report counts these goods among the exempt sales of the tax that they do not pay.
                best = replace(max(general, key=_get_specificity), tax_bp=0)
            selected.append(best)
        return selected

    def find_tax_fields(
        self, listing: ListingDetails, destination: RequestBody, *, needs_postcode: bool = False
    ) -> QuoteLine | None:
        """Return the tax fields of a quote line for a listing that is supplied at *destination*.

        Returns None if the table does not cover the destination. If it does, but not the listing, the result is empty:
        the tax is unknown, because neither the seller's rate nor that of other goods can be assumed.
        With *needs_postcode*, the rows for a whole country do not count.
        """
        tax_class = listing.get("tax_class", "").casefold()
        matching = [rate for rate in self.list_matching(destination, tax_class) if rate.postcode or not needs_postcode]
        if not matching or "tax_category" in listing:
            return None
        own_rate = format_tax_rate(listing["tax_bp"]) if "tax_bp" in listing else ""
        classes = (tax_class,) if tax_class else (own_rate, "")
        return build_tax_fields(self.select_rates(matching, classes))

    def has_local_gaps(self, place: str) -> bool:
        """Return whether a state has local taxes, but no row for all its other postal codes."""
        rates = [rate for rate in self.list_rates(place) if not (rate.tax_class or rate.by_origin)]
        rates = [rate for rate in rates if rate.from_ms <= self.now_ms]
        statewide = {rate.priority for rate in rates if not rate.postcode}
        return bool(statewide) and any(rate.priority not in statewide for rate in rates)

    def lacks_local_rate(self, matching: Sequence[DestinationRate]) -> bool:
        """Return whether an address with these rows lies in such a gap, so that its local tax is unknown."""
        states = {rate.place for rate in matching if rate.region}
        return not any(rate.postcode for rate in matching) and any(map(self.has_local_gaps, states))

    def find_home_rate(self) -> int | str | None:
        """Return the sum of the rates on ordinary goods at the seller's place, if the table tells it."""
        return (self.find_tax_fields({}, self.origin.to_destination()) or {}).get("tax_bp")

    def explain_rate(self, tax_bp: int | str) -> list[DestinationRate]:
        """Return the taxes at the seller's place that an entered rate stands for: all, or the first alone, as GST is.

        The result is empty if they do not give that rate. Like the rate, they apply to shipping too.
        """
        if not tax_bp or self.origin.country in EU_COUNTRIES:
            return []
        general = self.select_rates(self.list_matching(self.origin.to_destination()), [""])
        rates = [replace(rate, exempts_shipping=False) for rate in general]
        first_alone = rates[:1] + [replace(rate, tax_bp=0) for rate in rates[1:]]
        return next((rows for rows in (rates, first_alone) if build_tax_fields(rows).get("tax_bp") == tax_bp), [])


def build_tax_fields(rates: Sequence[DestinationRate]) -> QuoteLine:
    """Return a line's fields for the rows that apply to it, which are empty if none does."""
    if not rates:
        return {}
    fields: QuoteLine = {"tax_bp": encode_decimal(sum(rate.rate_bp for rate in rates))}
    # EN 16931 tells VAT apart by its rate alone.
    if rates[0].country not in EU_COUNTRIES:
        fields["taxes"] = [rate.to_named_tax() for rate in rates]
    return fields


def make_page_key(place: str, number: int) -> bytes:
    """Return the key of one of a place's records of local rates."""
    return f"{place}/{number}".encode()


def _repeats(for_class: DestinationRate, general: DestinationRate) -> bool:
    is_national = for_class.place == general.place and general.place in REGIONAL_TAX_COUNTRIES
    return is_national and for_class.tax_bp == general.tax_bp


def _get_specificity(rate: DestinationRate) -> tuple[int, ...]:
    first, last = rate.postcode_span
    return bool(rate.tax_class), first - last, bool(rate.region), rate.until_ms


@lru_cache(MAX_PAGES)
def _parse_page(value: bytes | None) -> tuple[DestinationRate, ...]:
    page = try_decode_record(LOCAL_TAX, b"page", value) or {}
    try:
        records = msgspec.convert(page.get("rates"), list[dict[str, Any]])
    except msgspec.ValidationError:
        return ()
    # A page is about one place. Further countries would let a few bytes fill this cache.
    return tuple(rate for record in records for rate in islice(parse_rate_record(record), 1))
