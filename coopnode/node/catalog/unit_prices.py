"""Package contents and unit prices (per kilogram, liter, meter or piece).

Uses integer arithmetic only. An unknown unit has no unit price, and a title yields an amount only if a number precedes
a known unit.
"""

from __future__ import annotations

import math
import re
from collections.abc import Mapping
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from typing import Any

from coopnode.common.i18n import format_scaled, ngettext
from coopnode.common.money import format_minor
from coopnode.common.unit_names import format_with_unit, get_unit_label, is_piece_unit
from coopnode.common.units import UNITS_BY_CODE, BaseAmount, BaseUnit, find_unit
from coopnode.node.catalog.listing_views import ListingView, PriceView, require_price
from coopnode.protocol.catalog.listings import ListingDetails, ListingRecord
from coopnode.protocol.decimals import Quantity, decode_decimal
from coopnode.protocol.limits import MAX_PRICE_MINOR

MAX_DEPOSIT_RATIO = 3
"""Real deposits reach about this many times the price, as for a bottle of water or of gas."""
_BP_PER_UNIT = 10_000
_TITLE_AMOUNT_PATTERN = re.compile(r"(\d\d*)(?:[.,](\d{1,3}))? ?(kg|gr?|[cm]?l|lit(?:re|er))\b")
"""Starts with a single digit, which lets the search skip ahead."""
_US_PRICE_UNITS = {
    BaseUnit.KILOGRAM: ("lb", 453_592),
    BaseUnit.LITER: ("fl oz", 29_574),
    BaseUnit.METER: ("ft", 304_800),
    BaseUnit.SQUARE_METER: ("sq ft", 92_903),
}
"""What prices are compared in in the United States (NIST Handbook 130), in millionths of the base unit."""


@lru_cache(maxsize=4_096)  # These values repeat within a catalog.
def get_pack_amount(unit: str, pack_milli: int) -> BaseAmount | None:
    """Convert a package size, given in thousandths of *unit*, to its base unit. Return None for an unknown unit."""
    definition = UNITS_BY_CODE.get(unit)
    return None if definition is None else definition.to_base_amount(pack_milli)


def get_listing_amount(listing: Mapping[str, Any]) -> BaseAmount | None:
    """Return how much one package of a listing contains, such as 500 g, or None if its unit is unknown."""
    return get_pack_amount(listing.get("unit", ""), listing.get("pack_milli", 1_000))


def get_measure_unit(listing: Mapping[str, Any]) -> str:
    """Return the unit of a listing or quote line that is sold by measure, such as KGM, or "" if it is counted."""
    unit = str(listing.get("unit", ""))
    amount = get_listing_amount(listing)
    is_measured = amount is not None and amount[0] is not BaseUnit.PIECE and listing.get("pack_milli", 1_000) == 1_000
    return unit if is_measured else ""


def describe_sale_unit(listing: Mapping[str, Any]) -> str:
    """Return what a quantity of a listing or quote line counts: "kg", "dozen", "× 100 g" or "× 6 pieces".

    The result is empty for pieces, and for a package whose title states its size.
    """
    unit = listing.get("unit", "")
    label = get_unit_label(unit)
    pack_milli = listing.get("pack_milli", 1_000)
    if pack_milli == 1_000:
        return label
    count, fraction = divmod(pack_milli, 1_000)
    title = listing["title"].casefold()
    if parse_title_amount(title) or (not fraction and str(count) in re.findall(r"\d+", title)):
        return ""
    if label:
        return f"× {format_scaled(pack_milli, 3)} {label}"
    if fraction or not is_piece_unit(unit):
        return ""
    return "× " + ngettext("{number} piece", "{number} pieces", count)


def format_sale_item(listing: Mapping[str, Any], quantity: Quantity) -> str:
    """Format a quantity of a listing or quote line: "1.5 kg Plums", "2 × Broom"."""
    return f"{format_with_unit(quantity, describe_sale_unit(listing) or '×')} {listing['title']}"


def get_quantity_step(listing: ListingDetails) -> Quantity:
    """Return the quantity of which buyers can order multiples.

    Without a `quantity_step`, goods priced per kilogram, liter or meter are divisible, unless a barcode, a deposit or a
    size in the title shows that they are packaged.
    """
    if "quantity_step" in listing:
        return decode_decimal(listing["quantity_step"])
    return Decimal("0.001") if is_loose(listing) else 1


def get_default_quantity(listing: ListingDetails) -> Quantity:
    """Return what "Add to cart" adds: the one unit that the price is for, or the next quantity that can be ordered."""
    step = decode_decimal(listing.get("quantity_step", 1))
    return decode_decimal(math.ceil(Decimal(listing.get("min_quantity") or 1) / step) * step)


def is_loose(listing: ListingDetails) -> bool:
    """Return whether a listing is priced per kilogram, liter or meter, and nothing shows that it is packaged."""
    return (
        bool(get_measure_unit(listing))
        and not (listing.get("gtin") or listing.get("deposit_minor"))
        and parse_title_amount(listing["title"].casefold()) is None
    )


def is_priced_by_measure(listing: ListingDetails) -> bool:
    """Return whether a price needs its unit beside it, because it is not that of one package."""
    return is_loose(listing) or (bool(get_measure_unit(listing)) and get_quantity_step(listing) != 1)


def is_weighed_out(listing: ListingDetails) -> bool:
    """Return whether buyers order fractions of a weight, which the seller can hardly hit exactly."""
    amount = get_listing_amount(listing)
    return amount is not None and amount[0] is BaseUnit.KILOGRAM and get_quantity_step(listing) % 1 != 0


def format_listing_price(listing: ListingRecord) -> PriceView | None:
    """Return the price of a listing record in the form of `ListingPriceSchema`, or None if it has none."""
    if "price_minor" not in listing:
        return None
    return format_price(listing["price_minor"], listing["currency"], listing.get("base_quantity", 1))


@lru_cache(maxsize=2_048, typed=True)
def format_price(minor: int, currency: str, base_quantity: int) -> PriceView:
    """Return a price for *base_quantity* units with its text. The result is shared."""
    price: PriceView = {"minor": minor, "currency": currency, "text": format_minor(minor, currency, base_quantity)}
    return price if base_quantity == 1 else price | {"base_quantity": base_quantity}


def to_piece_price(price_minor: int, listing: ListingDetails) -> int:
    """Convert one of a listing's prices to that of a single unit, rounded up, for uses that know no base quantity."""
    return -(-price_minor // int(listing.get("base_quantity", 1)))


def is_high_deposit(price_minor: int, deposits_minor: int) -> bool:
    """Return whether a deposit is so far above the price of the same quantity that it counts as part of it."""
    return deposits_minor > MAX_DEPOSIT_RATIO * price_minor


def get_compared_price(price_minor: int, deposits_minor: int, added_tax_bp: int | str) -> int:
    """Return a price as search compares it (ranking.md, "Compared prices"), given the tax rate that it excludes.

    A seller could otherwise win every comparison by listing net prices, or by moving the price into the deposit.
    """
    compared_minor = price_minor
    if added_tax_bp:
        compared_minor += int(price_minor * Fraction(added_tax_bp) / _BP_PER_UNIT + Fraction(1, 2))
    if is_high_deposit(price_minor, deposits_minor):
        compared_minor += deposits_minor
    return min(compared_minor, MAX_PRICE_MINOR)


def get_compared_offer_price(offer: ListingView) -> int:
    """Apply `get_compared_price` to an offer that has a price."""
    return get_compared_price(
        require_price(offer)["minor"],
        offer.get("deposit_minor", 0) * offer.get("base_quantity", 1),
        0 if offer.get("tax_included", True) else offer.get("tax_bp", 0),
    )


def parse_title_amount(title: str) -> BaseAmount | None:
    """Return the last weight or volume in a title that is normalized for search, such as "flour 2,5 kg"."""
    matches = _TITLE_AMOUNT_PATTERN.findall(title)
    if not matches:
        return None
    integer, fraction, unit = matches[-1]
    named_unit = find_unit(unit)
    return None if named_unit is None else named_unit.unit.to_base_amount(int(integer + fraction.ljust(3, "0")))


def compute_unit_price(price_minor: int, amount: BaseAmount) -> int:
    """Return the price per unit of measure, in thousandths of the currency's minor unit."""
    return price_minor * 1_000_000_000 // max(amount[1], 1)


def get_comparison_amount(listing: Mapping[str, Any], *, is_us: bool) -> tuple[Fraction, str] | None:
    """Return a package's content in the unit that prices are compared in, and its symbol. None if it is unknown."""
    unit = UNITS_BY_CODE.get(listing.get("unit", ""))
    if unit is None or unit.base_unit is None:
        return None
    symbol = unit.base_unit.value.replace("2", "²")
    size = Fraction(unit.micro, 1_000_000)
    if is_us and unit.base_unit in _US_PRICE_UNITS:
        symbol, micro = _US_PRICE_UNITS[unit.base_unit]
        size = Fraction(unit.micro, micro)
        if unit.code in ("ONZ", "PTL", "QTL", "GLL"):  # Sizes are rounded, but these ratios are exact.
            size = size.limit_denominator(16)
    return size * listing.get("pack_milli", 1_000) / 1_000, symbol
