"""Dated prices: which of a product's prices applies at a given time.

The catalog holds the price that applies now and, during a sale, those before it. The periods stay on the seller's node.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from msgspec import Struct

from coopnode.common.inputs import FOREVER_MS
from coopnode.common.schemas import Json
from coopnode.protocol.encoding import unpack

PRICE_FIELDS = frozenset({"price_minor", "currency", "price_tiers", "tax_included", "base_quantity"})
"""The listing fields that make up a price."""

REGULAR_PRICE = "regular_price_minor"
"""The listing field that buyers see crossed out during a sale. It is derived, and not part of any stored price."""
BEFORE_SALE = "before_sale"
"""The listing field with the prices that customers' percentages come off during a sale. It is derived too."""
SALE_FIELDS = frozenset({REGULAR_PRICE, BEFORE_SALE})
PRICE_DEFAULTS: Json = {"tax_included": True, "base_quantity": 1}
"""What a listing means if it lacks these fields."""


class PricePeriod(Struct, frozen=True, array_like=True):
    """A price that applies from `from_ms` until just before `until_ms`."""

    price: Json
    """The `PRICE_FIELDS` of the listing record."""
    from_ms: int
    until_ms: int
    is_sale: bool

    is_announced: bool = False
    """Whether buyers see the regular price too. Only the seller can tell whether the law allows that."""

    def is_running(self, now_ms: int) -> bool:
        """Return whether the period includes this time."""
        return self.from_ms <= now_ms < self.until_ms


class PriceSchedule(Struct, frozen=True, array_like=True):
    """A product's regular price and periods, and the price that they gave it at `applied_at_ms`."""

    regular: Json
    periods: tuple[PricePeriod, ...]
    applied: Json
    applied_at_ms: int

    def reconcile(self, current: Json) -> tuple[Json, tuple[PricePeriod, ...]]:
        """Return the regular price and the periods, given the price that the listing has now.

        An amount that the seller has set by hand becomes the regular price, and ends the periods that were running.
        """
        if get_amount(current) != get_amount(self.applied):
            return current, tuple(period for period in self.periods if not period.is_running(self.applied_at_ms))
        edited = {name for name in PRICE_FIELDS if current.get(name) != self.applied.get(name)}
        regular = {name: value for name, value in self.regular.items() if name not in edited}
        regular |= {name: current[name] for name in edited & current.keys()}
        if "price_minor" not in regular:
            regular.pop("price_tiers", None)
        return regular, self.periods


def get_price(listing: Json) -> Json:
    """Return the fields of a listing that make up its price."""
    return {name: value for name, value in listing.items() if name in PRICE_FIELDS}


def replace_price(listing: Json, price: Json) -> Json:
    """Return the listing with another price, or without one if *price* is empty."""
    return {
        name: value for name, value in listing.items() if name not in PRICE_FIELDS and name not in SALE_FIELDS
    } | price


def get_amount(price: Json) -> tuple[int | None, str | None]:
    """Return the amount in minor units and the currency of a price or listing."""
    return price.get("price_minor"), price.get("currency")


def select_price(regular: Json, periods: Iterable[PricePeriod], now_ms: int) -> Json:
    """Return the price that applies: that of the last running period, or else the regular one."""
    price = regular
    for period in periods:
        if not period.is_running(now_ms):
            continue
        if not period.is_sale or "price_minor" not in price or get_basis(price) != get_basis(period.price):
            price = period.price
        elif period.price["price_minor"] < price["price_minor"]:
            # A sale must not make large quantities dearer.
            tiers = [tier for tier in price.get("price_tiers", ()) if tier[1] < period.price["price_minor"]]
            announced = {REGULAR_PRICE: price["price_minor"]} if period.is_announced else {}
            before = price.get(BEFORE_SALE) or [[1, price["price_minor"]], *price.get("price_tiers", ())]
            price = ({"price_tiers": tiers} if tiers else {}) | period.price | announced | {BEFORE_SALE: before}
    return price


def find_next_change_ms(periods: Iterable[PricePeriod], now_ms: int) -> int:
    """Return the next time at which a period begins or ends, or `FOREVER_MS`."""
    bounds = (bound for period in periods for bound in (period.from_ms, period.until_ms))
    return min((bound for bound in bounds if bound > now_ms), default=FOREVER_MS)


def drop_ended(periods: Iterable[PricePeriod], now_ms: int) -> tuple[PricePeriod, ...]:
    """Return the periods that are running or yet to begin."""
    return tuple(period for period in periods if period.until_ms > now_ms)


def get_basis(price: Mapping[str, Any]) -> tuple[object, ...]:
    """Return the currency, tax basis and base quantity of a price. Only prices with the same basis are comparable."""
    return price.get("currency"), *(price.get(name, default) for name, default in PRICE_DEFAULTS.items())


def get_size(listing: Mapping[str, Any]) -> tuple[object, ...]:
    """Return what one unit of a listing contains."""
    return listing.get("unit"), listing.get("pack_milli", 1_000)


def has_new_terms(before: Json, after: Json) -> bool:
    """Return whether a listing's new price has another basis or size, so that its dated prices no longer fit.

    If the amount stays, new terms only describe it more precisely.
    """
    if "price_minor" not in before or "price_minor" not in after or get_amount(before) == get_amount(after):
        return False
    return get_basis(before) != get_basis(after) or get_size(before) != get_size(after)


def add_net_default(listing: Json, saved: bytes | None) -> Json:
    """Complete a listing that does not say whether it includes tax: a new one does not, a *saved* one is unchanged."""
    basis = {"tax_included": False} if saved is None else unpack(saved)
    return {"tax_included": basis["tax_included"]} | listing if "tax_included" in basis else listing
