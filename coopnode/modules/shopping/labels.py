"""Localized display text for match reasons, quantities and trip plans."""

from __future__ import annotations

from dataclasses import replace

from coopnode.common import i18n
from coopnode.common.money import format_number
from coopnode.common.units import US_UNITS, BaseUnit, get_unit_symbol
from coopnode.modules.shopping.match_models import EXCLUSION_SIGN, MatchedProduct, MatchReason, SellerOffer
from coopnode.modules.shopping.optimality import OptimalityReport, OptimalityStatus
from coopnode.modules.shopping.pack_counts import RequiredAmount, is_sold_by_measure
from coopnode.modules.shopping.planner.plan import ShortfallReason
from coopnode.modules.shopping.planner.problem import PlanningMode
from coopnode.modules.shopping.trip_itinerary import TripItem, UnfulfilledItem
from coopnode.node.catalog.unit_prices import get_listing_amount

_ = i18n._
ngettext = i18n.ngettext

_UNITS = {
    BaseUnit.KILOGRAM: ("g", "kg"),
    BaseUnit.LITER: ("ml", "l"),
    BaseUnit.METER: ("mm", "m"),
    BaseUnit.SQUARE_METER: ("m²", "m²"),
}
_CUSTOMARY_UNITS = frozenset({"LBR", "ONZ", "FOT", "YRD", *US_UNITS, *US_UNITS.values()})
"""Shown as they are, not in metric units."""
_MILLI_PER_UNIT = 1_000
_MICRO_PER_MILLI = 1_000
_BP_PER_PERCENT = 100


def describe_reasons(product: MatchedProduct) -> list[str]:
    """Return one sentence per `MatchReason` of a product, explaining why it does or does not fit the list line."""
    missing = [
        _("without {word}", word=word[1:]) if word.startswith(EXCLUSION_SIGN) else word
        for word in product.missing_words
    ]
    words, names = (", ".join(f"“{word}”" for word in terms) for terms in (missing, product.synonyms))
    labels = {
        MatchReason.CHOSEN: _("You chose this product."),
        MatchReason.CODE: _("Matches the product code you entered."),
        MatchReason.GOOD_MATCH: _("Matches your item."),
        MatchReason.UNCERTAIN: _("This may be a different product."),
        MatchReason.SYNONYM: _("Also known as {names}.", names=names),
        MatchReason.ATTRIBUTE_UNSTATED: _("The description does not say whether it is {words}.", words=words),
        MatchReason.MISSING_WORDS: _("The description does not mention {words}.", words=words),
        MatchReason.OTHER_MEASURE: _("Sold in a different unit."),
        MatchReason.OTHER_PACKAGE: _("Sold in a different unit."),
        MatchReason.SOLD_OUT: _("Sold out."),
        MatchReason.OVERPRICED: _("Similar products cost much less."),
        MatchReason.LOW_STOCK: _("Not enough in stock."),
        MatchReason.PACK_TOO_SMALL: _("This is a very small pack."),
        MatchReason.PACK_TOO_LARGE: _("The smallest pack is much larger than you need."),
        MatchReason.SIZE_UNKNOWN: _("Pack size not specified, so one pack is bought. For more, write “3 packs”."),
        MatchReason.SIZE_ESTIMATED: _("Sold in a different unit, so the quantity is an estimate."),
        MatchReason.AMOUNT_UNSTATED: _("Sold by measure, not by the piece. Check the amount, or add one to your list."),
        MatchReason.OTHER_PACK_SIZE: _("This is not the size you asked for."),
        MatchReason.EXCLUDED: _("You excluded this product."),
    }
    return [labels[reason] for reason in product.reasons]


def describe_drawbacks(product: MatchedProduct) -> list[str]:
    """Return the sentences that explain why a product does not fully fit a shopping list line."""
    positive = (MatchReason.CHOSEN, MatchReason.CODE, MatchReason.GOOD_MATCH)
    return describe_reasons(
        replace(product, reasons=tuple(reason for reason in product.reasons if reason not in positive))
    )


def get_line_unit_symbol(code: str) -> str:
    """Return the symbol of a list line's unit. The parser reads every gallon as imperial, which in the US it is not."""
    return get_unit_symbol(US_UNITS.get(code, code) if i18n.get_country() == "US" else code)


def format_required_amount(required: RequiredAmount) -> str:
    """Format an amount: "1.5 kg", "50 pieces", or "" for one pack of any size."""
    if required.stated and required.stated.unit in _CUSTOMARY_UNITS:
        return f"{_format_milli(required.stated.milli)}\u00a0{get_line_unit_symbol(required.stated.unit)}"
    if required.measure in _UNITS:
        small, large = _UNITS[required.measure]
        if required.amount < _MILLI_PER_UNIT and required.measure is not BaseUnit.SQUARE_METER:
            return f"{required.amount}\u00a0{small}"
        return f"{_format_milli(required.amount)}\u00a0{large}"
    if required.unit == "XST":
        return ngettext("{number} sheet", "{number} sheets", required.amount)
    if required.unit == "XRO":
        return ngettext("{number} roll", "{number} rolls", required.amount)
    if required.unit == "PR":
        return ngettext("{number} pair", "{number} pairs", required.amount)
    if required.measure is BaseUnit.PIECE:
        return ngettext("{number} piece", "{number} pieces", required.amount)
    return "" if required.amount == 1 else ngettext("{number} pack", "{number} packs", required.amount)


def format_offer_quantity(offer: SellerOffer) -> str:
    """Format the quantity to buy: "2 ×", or an amount for goods that are sold by measure."""
    contents = get_listing_amount(offer.listing)
    if contents is None or not (offer.pack.bulk_quantity or is_sold_by_measure(offer.listing)):
        return f"{i18n.format_integer(offer.quantity)}\u00a0×"
    if (unit := offer.listing.get("unit", "")) in _CUSTOMARY_UNITS:
        return f"{format_number(offer.cart_quantity)}\u00a0{get_unit_symbol(unit)}"
    measure, unit_micro = contents
    return format_required_amount(RequiredAmount(int(offer.cart_quantity * unit_micro) // _MICRO_PER_MILLI, measure))


def format_trip_item(item: TripItem) -> str:
    """Format an item with its quantity: "2 × Wheat flour, 1 kg"."""
    return f"{format_item_quantity(item)} {item.offer.listing['title']}"


def format_item_quantity(item: TripItem) -> str:
    """Format a trip item's quantity, or its amount for bulk goods."""
    return format_offer_quantity(replace(item.offer, quantity=item.quantity))


def describe_unfulfilled(item: UnfulfilledItem) -> str:
    """Explain why a shopping plan does not buy an item in full."""
    if item.match.is_missing and not item.match.is_unavailable:
        return _("Choose a product for this item first.")
    labels = {
        ShortfallReason.NO_OFFER: _("Currently unavailable, or no price is listed."),
        ShortfallReason.SOLD_OUT: _("Not enough in stock."),
        ShortfallReason.OUT_OF_REACH: _("Not reachable within the opening hours and the limits you set."),
        ShortfallReason.TOO_EXPENSIVE: _("The detour or shipping for this item would cost more than the item itself."),
    }
    if item.is_partial:
        remainder = replace(item.match.required, amount=item.remainder, stated=None)
        amount = format_required_amount(remainder) or ngettext("{number} pack", "{number} packs", item.remainder)
        return _("Short by {amount}.", amount=amount) + " " + labels[item.reason]
    return labels[item.reason]


def describe_optimality(report: OptimalityReport, gap_text: str) -> str:
    """Describe how close to optimal a plan is. *gap_text* is the formatted maximum saving."""
    if report.status is OptimalityStatus.NO_SOLVER:
        return _("No better plan was found in the time available. This site cannot check whether one exists.")
    if report.status is OptimalityStatus.UNKNOWN:
        return _("No better plan was found, but there was not enough time to rule one out.")
    if report.status is OptimalityStatus.BOUNDED:
        share = i18n.format_decimal(f"{(report.gap_bp or 0) / _BP_PER_PERCENT:.1f}")
        text = _("Another plan could save at most {price} ({share} %).", price=gap_text, share=share)
    elif report.mode in (PlanningMode.CHEAPEST, PlanningMode.DELIVERED):
        text = _("This is the cheapest possible plan.")
    else:
        text = _("This is the best possible plan.")
    if report.is_pruned:
        text += " " + _("Only the shops with the most items, lowest prices or shortest distances were compared.")
    return text


def get_mode_label(planning_mode: PlanningMode) -> str:
    """Return the display name of a planning mode."""
    return {
        PlanningMode.BEST: _("Best overall"),
        PlanningMode.CHEAPEST: _("Cheapest"),
        PlanningMode.SHORTEST: _("Pickup, shortest route"),
        PlanningMode.FEWEST_STOPS: _("Pickup, fewest stops"),
        PlanningMode.DELIVERED: _("Delivery only"),
    }[planning_mode]


def _format_milli(number: int) -> str:
    return i18n.format_scaled(number, 3)
