"""Members' shipping terms, read from `policy` records of kind `shipping`.

A method is offered only to buyers it reaches, and applies only to goods in its currency. Amounts are in minor units.
See protocol/spec/catalog.md.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import POLICY
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_KEY_BYTES, STREAM_PUBLIC

PICKUP_ROUTE_KIND = "pickup_route"
SHIPPING_KIND = "shipping"
NO_PICKUP_KEY = b"no_pickup"
"""The key of the policy with which a seller turns pickup off."""
_PREFIX = b"shipping/"
_BRITISH_POSTCODE = re.compile(r"(?P<district>(?P<area>[A-Z]{1,2})\d[A-Z\d]?)(?P<sector>\d)[A-Z]{2}")


@dataclass(frozen=True, slots=True)
class ShippingTerms:
    """The fee and coverage of one shipping method."""

    key: bytes
    name: str
    fee_minor: int
    currency: str
    free_from_minor: int | None = None
    minimum_minor: int = 0
    within_m: int | None = None
    countries: tuple[str, ...] = ()
    days: tuple[int, int] | None = None
    weight_rates: tuple[tuple[int, int], ...] = ()
    """(grams, fee for orders heavier than that), in ascending order."""
    max_weight_g: int | None = None
    tax_included: bool = True

    postcodes: tuple[str, ...] = ()
    """The postal codes served, or empty for all. A final `*` matches any ending."""

    def get_fee_minor(self, goods_minor: int, weight_g: int) -> int | None:
        """Return the fee for goods of this value and weight, or None if they are below the minimum or too heavy."""
        if goods_minor < self.minimum_minor or weight_g > (self.max_weight_g or weight_g):
            return None
        if self.free_from_minor is not None and goods_minor >= self.free_from_minor:
            return 0
        return next((fee for over_g, fee in reversed(self.weight_rates) if weight_g > over_g), self.fee_minor)

    def can_ship_to(
        self, distance_m: int | None, country: str, seller_country: str, postcode: str | None = None
    ) -> bool:
        """Return whether this shipping method reaches a buyer who is *distance_m* away in *country*.

        An unknown country is accepted. An unknown distance is rejected if the method has a maximum distance. Likewise
        a *postcode* of None fails a list of postal codes, while "" stands for one that the buyer has yet to enter.
        """
        if self.postcodes and postcode != "" and not self._serves(postcode or ""):
            return False
        if self.within_m is not None and (distance_m is None or distance_m > self.within_m):
            return False
        destinations = self.countries or ((seller_country,) if seller_country else ())
        return not country or not destinations or country in destinations

    def _serves(self, postcode: str) -> bool:
        postcode = normalize_postcode(re.sub(r"^(\d{5})[ -]\d{4}$", r"\1", postcode))  # ZIP+4
        names = [postcode]
        if british := _BRITISH_POSTCODE.fullmatch(postcode):
            names += [british["area"], british["district"], f"{british['district']} {british['sector']}"]
        return any(postcode.startswith(code[:-1]) if code.endswith("*") else code in names for code in self.postcodes)


def normalize_postcode(postcode: str) -> str:
    """Return a postal code in capitals, without spaces and hyphens."""
    return "".join(filter(str.isalnum, postcode)).upper()


def derive_shipping_key(name: str) -> bytes:
    """Return the record key for a shipping method's name."""
    return _PREFIX + "-".join(name.casefold().split()).encode()[: MAX_KEY_BYTES - len(_PREFIX)]


def parse_shipping_terms(key: bytes, value: Mapping[str, Any]) -> ShippingTerms | None:
    """Parse a seller's `policy` record into shipping terms. Return None unless it is a shipping policy with a fee."""
    if value["kind"] != SHIPPING_KIND or "fee_minor" not in value:
        return None
    days = value.get("days")
    return ShippingTerms(
        key,
        value.get("name", ""),
        value["fee_minor"],
        value["currency"],
        value.get("free_from_minor"),
        value.get("minimum_minor", 0),
        value.get("within_m"),
        tuple(value.get("countries", ())),
        None if days is None else (days[0], days[1]),
        tuple(sorted((over_g, fee_minor) for over_g, fee_minor in value.get("weight_rates", ()))),
        value.get("max_weight_g"),
        value.get("tax_included", True),
        tuple(value.get("postcodes", ())),
    )


def list_shipping_terms(tx: Transaction, member_id: bytes) -> tuple[ShippingTerms, ...]:
    """Return all of a member's shipping methods, sorted by key."""
    methods = []
    for key, value in sorted(tx.catalogs.list_bounded(StreamId(member_id, STREAM_PUBLIC), POLICY)):
        with suppress(ProtocolError):  # Treat invalid records as absent.
            methods.append(parse_shipping_terms(key, records.decode_record(POLICY, key, value)))
    return tuple(filter(None, methods))


def offers_pickup(tx: Transaction, member_id: bytes) -> bool:
    """Return whether buyers may collect goods from a member."""
    return tx.catalogs.get(StreamId(member_id, STREAM_PUBLIC), POLICY, NO_PICKUP_KEY) is None
