"""Convert wholesale prices (per 100, in tiers, for a period, to a fraction of a cent) to the prices of a listing."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import date
from decimal import Decimal
from fractions import Fraction
from math import ceil, lcm
from typing import cast

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import currency_exponent
from coopnode.inventory.importers.models import DatedPrice
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.decimals import round_half_up

_MAX_TIERS = 16
_MAX_EXTRA_DECIMALS = 6
_BP_SCALE = 10_000


@dataclass(frozen=True, slots=True)
class PricePeriod:
    """The result of `build_pricing` and when it applies. A period without bounds holds the regular price."""

    pricing: ListingRecord
    valid_from: date | None = None
    valid_until: date | None = None
    is_sale: bool = False


def build_pricing(
    prices: Iterable[tuple[Decimal, Decimal | Fraction]],
    currency: str,
    *,
    base_quantity: Decimal | Fraction = Decimal(1),
    tax_included: bool | None = None,
    tax_bp: int | str | None = None,
) -> ListingRecord:
    """Return a listing's price fields, and `min_quantity` if the first tier starts above 1. Raises ParseError.

    `prices` are (minimum quantity, price of `base_quantity` units of sale) in major currency units. They are never
    rounded: 0.0129 becomes 1.29 per 100. Net prices that were calculated from gross prices become those again.
    """
    if not base_quantity:
        raise ParseError("the price has a base quantity of 0")
    base = Fraction(base_quantity)
    tiers: dict[int, Fraction] = {}
    for bound, amount in prices:  # of two prices for one quantity, the first applies
        tiers.setdefault(max(ceil(bound), 1), Fraction(amount) * 10 ** currency_exponent(currency) * base.denominator)
    if not tiers:
        return {}
    bounds = sorted(tiers)[: _MAX_TIERS + 1]
    amounts = [tiers[bound] for bound in bounds]
    if tax_included is False and tax_bp and (gross := _recover_gross_prices(amounts, tax_bp)):
        amounts, tax_included = gross, True
    scale = _find_scale(amounts, currency)
    pricing: ListingRecord = {"price_minor": int(amounts[0] * scale), "currency": currency}
    if base.numerator * scale != 1:
        pricing["base_quantity"] = base.numerator * scale
    if bounds[1:]:
        pricing["price_tiers"] = [[bound, int(amount * scale)] for bound, amount in zip(bounds, amounts, strict=True)][
            1:
        ]
    if bounds[0] > 1:
        pricing["min_quantity"] = bounds[0]
    return pricing if tax_included is None else pricing | {"tax_included": tax_included}


def split_periods(
    periods: Iterable[PricePeriod], *, base_quantity: int | None = 1
) -> tuple[ListingRecord, tuple[DatedPrice, ...]]:
    """Return the listing fields of the regular price, and the dated prices.

    `base_quantity` applies to dated prices that state none; None means that of the product.
    """
    regular: ListingRecord = {}
    dated = []
    for period in periods:
        pricing = period.pricing
        if pricing and (period.valid_from or period.valid_until):
            dated.append(
                DatedPrice(
                    pricing["price_minor"],
                    pricing["currency"],
                    period.valid_from,
                    period.valid_until,
                    pricing.get("tax_included"),
                    pricing.get("base_quantity", base_quantity),
                    tuple((quantity, price) for quantity, price in pricing.get("price_tiers", ())),
                    period.is_sale,
                )
            )
            if "min_quantity" in pricing:
                regular.setdefault("min_quantity", pricing["min_quantity"])
        elif "price_minor" not in regular:
            regular |= pricing
    return regular, tuple(dated)


def build_order_limits(pricing: ListingRecord, minimum: Decimal, step: Decimal = Decimal(1)) -> ListingRecord:
    """Return `min_quantity` and `quantity_step` where they exceed 1. The minimum also covers the first price tier."""
    limits = {
        "min_quantity": max(ceil(minimum), pricing.get("min_quantity", 1)),
        "quantity_step": int(step) if step == int(step) else 1,
    }
    return cast(ListingRecord, {name: value for name, value in limits.items() if value > 1})


def describe_unread_terms(name: str) -> Message:
    """Return the doubt about a file with surcharges or discounts in the element or record `name`."""
    return Message("The file has surcharges or discounts ({name}) that are not applied to the prices.", name=name)


def prices_include_tax(currency: str) -> bool:
    """Return whether shops that charge in `currency` advertise gross prices: all but those in the US and Canada."""
    return currency not in ("USD", "CAD")


def to_net_price(gross_minor: int, tax_bp: int | str) -> Fraction:
    """Return a net price in minor units with enough decimals, at least two, to recover the gross price from it."""
    exact = Fraction(gross_minor * _BP_SCALE) / (_BP_SCALE + Fraction(tax_bp))
    rounded = (Fraction(round_half_up(exact * 10**places), 10**places) for places in range(2, 9))
    return next(net for net in rounded if net == exact or net.denominator != 1)


def _recover_gross_prices(net_prices: list[Fraction], tax_bp: int | str) -> list[Fraction]:
    """Return the gross prices behind net prices with fractions of a minor unit (233.64 at 7 % is 250), or []."""
    if all(net.denominator == 1 for net in net_prices):
        return []
    factor = 1 + Fraction(tax_bp) / _BP_SCALE
    gross_prices = [Fraction(round(net * factor)) for net in net_prices]
    errors = (abs(gross / factor - net) for gross, net in zip(gross_prices, net_prices, strict=True))
    return gross_prices if max(errors) <= Fraction(1, 200) else []


def _find_scale(amounts: list[Fraction], currency: str) -> int:
    """Return the smallest power of ten that makes every amount a whole number of minor units."""
    denominator = lcm(*(amount.denominator for amount in amounts))
    for places in range(_MAX_EXTRA_DECIMALS + 1):
        if 10**places % denominator == 0:
            return int(10**places)
    places = currency_exponent(currency)
    raise ParseError(
        "'{text}' has too many decimals: {currency} allows {places}",
        text=f"{float(amounts[0]) / 10**places:g}",
        currency=currency,
        places=places,
    )
