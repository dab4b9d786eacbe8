"""Discounts between members.

Discounts do not stack: only the matching rule with the lowest price applies. Rule order therefore never matters and
prices cannot become negative. See protocol/spec/catalog.md.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from decimal import Decimal
from typing import Any

from msgspec import Struct

from coopnode.protocol.catalog.listings import ListingDetails, ListingRecord
from coopnode.protocol.decimals import ExactNumber, Quantity, decode_decimal

DISCOUNT = "discount"
"""Collection of discount rules, visible to members only."""
DISCOUNT_CODE = "discount-code"

# Who gets a discount: all members, those certified to meet a criterion, named ones, or those who reciprocate. Rules for
# named members come from price lists (`protocol.orders.price_lists`), never from records.
MEMBERS = "members"
CRITERION = "criterion"
NAMED = "named"
MUTUAL = "mutual"

BASIS_POINTS = 10_000
MAX_DISCOUNT_RULES = 100
"""Only a seller's first rules by key count, because buyers' nodes evaluate all of them for every displayed price."""
_LISTING_FILTERS = ("category", "skus", "tag")
DiscountRule = Mapping[str, Any]
"""A decoded discount record."""


class DiscountBuyer(Struct, frozen=True):
    """The attributes of a buyer that discount rules depend on."""

    member_id: bytes
    meets_criterion: Callable[[str], bool]
    """Returns whether other members have attested that the buyer meets a membership criterion."""
    reciprocal_bp: int
    """Store-wide discount that the buyer grants the seller."""
    rules_version: int
    """That of the co-op, so that the buyer's node expects the price that the seller quotes."""


class DiscountedPrice(Struct, frozen=True):
    """Unit price for a specific buyer."""

    unit_price_minor: ExactNumber
    """The price of the listing's base quantity. It is not rounded, so that a line is rounded only once."""
    rule_name: str = ""
    """Name of the applied rule, or "" if none applies."""


def get_storewide_discount_bp(
    rules: Iterable[DiscountRule], member_id: bytes, meets_criterion: Callable[[str], bool], now_ms: int
) -> int:
    """Return the store-wide discount that a seller's rules grant a member, in basis points.

    The result caps the reciprocal discount that the seller can get from that member. Rules limited to some listings or
    to a minimum quantity are ignored. The seller's own reciprocal rules count at their full rate.
    """
    buyer = DiscountBuyer(member_id, meets_criterion, BASIS_POINTS, rules_version=1)  # All versions agree on rates.
    return max(
        (get_discount_bp(rule, buyer) for rule in rules if _is_storewide(rule, now_ms) and matches_buyer(rule, buyer)),
        default=0,
    )


def calculate_price(
    rules: Iterable[DiscountRule],
    buyer: DiscountBuyer,
    sku: str,
    listing: ListingRecord,
    quantity: Quantity,
    now_ms: int,
) -> DiscountedPrice:
    """Return the unit price that a member pays for `quantity` after the best discount. The listing must have a price.

    A percentage is taken off the list price, or off the volume price if the rule sets `applies_to_tiers`. From rules
    version 2 on, those are the prices before a sale.
    """
    prices = [[1, listing["price_minor"]], *listing.get("price_tiers", ())]
    best = DiscountedPrice(_get_tier_price(prices, quantity))
    if buyer.rules_version >= 2:
        prices = listing.get("before_sale", prices)
    list_price_minor = prices[0][1]
    tier_price_minor = _get_tier_price(prices, quantity)
    for rule in sorted(rules, key=lambda candidate: str(candidate["name"])):
        if not matches_buyer(rule, buyer) or not matches_listing(rule, sku, listing):
            continue
        if quantity < rule.get("min_quantity", 0) or is_expired(rule, now_ms):
            continue
        if "unit_price_minor" in rule:
            if rule["currency"] != listing["currency"]:
                continue
            unit_price_minor = rule["unit_price_minor"] * listing.get("base_quantity", 1)
        else:
            base_minor = tier_price_minor if rule.get("applies_to_tiers") else list_price_minor
            unit_price_minor = decode_decimal(
                Decimal(base_minor) * (BASIS_POINTS - get_discount_bp(rule, buyer)) / BASIS_POINTS
            )
        if unit_price_minor < best.unit_price_minor:
            best = DiscountedPrice(unit_price_minor, rule["name"])
    return best


def _get_tier_price(prices: list[list[int]], quantity: Quantity) -> int:
    """Return the last of the (minimum quantity, price) rows that a quantity reaches, or else the first."""
    return next((minor for min_quantity, minor in reversed(prices) if quantity >= min_quantity), prices[0][1])


def get_discount_bp(rule: DiscountRule, buyer: DiscountBuyer) -> int:
    """Return a rule's discount for a buyer, in basis points.

    A mutual (reciprocal) discount is capped at the discount that the buyer grants the seller in return.
    """
    discount_bp = int(rule.get("discount_bp", 0))
    return min(discount_bp, buyer.reciprocal_bp) if rule["audience"] == MUTUAL else discount_bp


def is_expired(rule: DiscountRule, now_ms: int) -> bool:
    """Return whether a discount rule has expired."""
    return now_ms > int(rule.get("until_ms", now_ms))


def _is_storewide(rule: DiscountRule, now_ms: int) -> bool:
    """Return whether a discount rule currently applies to all listings and quantities."""
    return (
        not is_expired(rule, now_ms)
        and rule.get("min_quantity", 1) == 1
        and not any(name in rule for name in _LISTING_FILTERS)
    )


def matches_buyer(rule: DiscountRule, buyer: DiscountBuyer) -> bool:
    """Return whether a buyer is among those to whom a discount rule is offered."""
    match rule["audience"]:
        case "members":
            return True
        case "criterion":
            return buyer.meets_criterion(rule.get("criterion", ""))
        case "named":
            return buyer.member_id in rule.get("members", ())
        case _:
            # A fixed price has no percentage that could be reciprocated.
            return rule["audience"] == MUTUAL and "discount_bp" in rule and buyer.reciprocal_bp > 0


def matches_listing(rule: DiscountRule, sku: str, listing: ListingDetails) -> bool:
    """Return whether the listing matches each of the rule's `category`, `tag` and `skus` filters."""
    category = rule.get("category", [])
    return (
        sku in rule.get("skus", (sku,))
        and list(listing.get("category", []))[: len(category)] == list(category)
        and ("tag" not in rule or rule["tag"] in listing.get("tags", ()))
    )
