"""Convert wholesale prices (per 100, in tiers, to a fraction of a cent) to the prices of a listing."""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal
from fractions import Fraction
from math import ceil, lcm

from coopnode.common.errors import ParseError
from coopnode.common.money import currency_exponent
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.decimals import round_half_up

_MAX_TIERS = 16
_MAX_EXTRA_DECIMALS = 6
_BP_SCALE = 10_000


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
    if tax_included is False and tax_bp and (gross := _recover_gross_prices(amounts, tax_bp, currency)):
        amounts = gross
        tax_included = True
    scale = _find_scale(amounts, currency)
    pricing: ListingRecord = {"price_minor": int(amounts[0] * scale), "currency": currency}
    if base.numerator * scale != 1:
        pricing["base_quantity"] = base.numerator * scale
    if bounds[1:]:
        higher_tiers = zip(bounds[1:], amounts[1:], strict=True)
        pricing["price_tiers"] = [[bound, int(amount * scale)] for bound, amount in higher_tiers]
    if bounds[0] > 1:
        pricing["min_quantity"] = bounds[0]
    return pricing if tax_included is None else pricing | {"tax_included": tax_included}


def prices_include_tax(currency: str) -> bool:
    """Return whether shops that charge in `currency` advertise gross prices: all but those in the US and Canada."""
    return currency not in ("USD", "CAD")


def to_net_price(gross_minor: int, tax_bp: int | str, currency: str) -> Fraction:
    """Return a net price in minor units with enough decimals, at least two, to recover the gross price from it."""
    exact = Fraction(gross_minor * _BP_SCALE) / (_BP_SCALE + Fraction(tax_bp))
    rounded = (
        Fraction(round_half_up(exact * 10**places), 10**places) for places in range(_get_net_places(currency), 9)
    )
    return next(net for net in rounded if net == exact or net.denominator != 1)


def _get_net_places(currency: str) -> int:
    """Where prices are usually net, it takes more decimals to show that one was calculated from a gross price."""
    return 2 if prices_include_tax(currency) else 6


def _recover_gross_prices(net_prices: list[Fraction], tax_bp: int | str, currency: str) -> list[Fraction]:
    """Return the gross prices behind net prices with fractions of a minor unit (233.64 at 7 % is 250), or []."""
    # A net price of 12.5 cents is an ordinary one in Canada, although it makes exactly 14 with 12 %.
    steps_per_minor = 1 if prices_include_tax(currency) else 100
    if all((net * steps_per_minor).denominator == 1 for net in net_prices):
        return []
    factor = 1 + Fraction(tax_bp) / _BP_SCALE
    gross_prices = [Fraction(round(net * factor)) for net in net_prices]
    errors = (abs(gross / factor - net) for gross, net in zip(gross_prices, net_prices, strict=True))
    return gross_prices if max(errors) <= Fraction(1, 2 * 10 ** _get_net_places(currency)) else []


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
