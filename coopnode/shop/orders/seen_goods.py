"""Compare a quote with the goods that the buyer saw in the catalog, in an offer or in an earlier quote.

A SKU and a price limit alone would let the seller quote a smaller pack, or a tolerance that raises the bill later. See
protocol/spec/orders.md, section 5.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import cast

from coopnode.common.i18n import Message
from coopnode.common.money import format_tax_rate
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.orders.bodies import QuoteBody, QuoteLine, select_fields
from coopnode.protocol.orders.totals import is_deposit
from coopnode.shop.cart.pricing_inputs import SellerTerms

_DETAILS = ("unit", "pack_milli", "fulfillment", "gtin")
_FIELDS = ("title", "weight_tolerance_bp", *_DETAILS)


def from_lines(lines: Iterable[QuoteLine]) -> tuple[QuoteLine, ...]:
    """Return what to remember of an offer's or a quote's lines."""
    return tuple(select_fields(line, "sku", "quantity", *_FIELDS) for line in lines if not is_deposit(line))


def from_listing(sku: str, listing: ListingRecord) -> QuoteLine:
    """Return what to remember of a listing."""
    return cast("QuoteLine", {"sku": sku, **select_fields(listing, *_FIELDS)})


def from_catalog(seller: SellerTerms, skus: Sequence[str]) -> tuple[QuoteLine, ...]:
    """Return what to remember of a seller's listings, except those that this node cannot show."""
    seller.prefetch(skus)
    return tuple(from_listing(sku, listing) for sku in dict.fromkeys(skus) if (listing := seller.get_listing(sku)))


def list_changes(quote: QuoteBody, seen_lines: Iterable[QuoteLine]) -> list[Message]:
    """Tell the buyer which of a quote's goods are not as they saw them. Quantities and prices are not compared."""
    by_sku = defaultdict(list)
    for seen in seen_lines:
        by_sku[seen["sku"]].append(seen)
    changes = []
    for line in quote["lines"]:
        found = (_find_change(quote, line, seen) for seen in by_sku[line["sku"]])
        changes.append(_find_added_tolerance(line, {}) if is_deposit(line) else next(filter(None, found), None))
    return list(filter(None, changes))


def _find_change(quote: QuoteBody, line: QuoteLine, seen: QuoteLine) -> Message | None:
    details = select_fields(line, *_DETAILS)
    is_as_listed = not details and "offer" not in quote  # A node with only the core protocol states none.
    if not is_as_listed and details != select_fields(seen, *_DETAILS):
        return Message(
            "“{title}” has another size, unit or kind than what you chose. Ask the seller before you order.",
            title=line["title"],
        )
    if line["title"] != seen.get("title", line["title"]):
        return Message("You chose “{seen}”, but the seller offers “{title}”.", seen=seen["title"], title=line["title"])
    return _find_added_tolerance(line, seen)


def _find_added_tolerance(line: QuoteLine, seen: QuoteLine) -> Message | None:
    if line.get("weight_tolerance_bp", 0) <= seen.get("weight_tolerance_bp", 0):
        return None
    return Message(
        "The seller now wants to bill “{title}” by final weight, which may be up to {percent}% more.",
        title=line["title"],
        percent=format_tax_rate(line["weight_tolerance_bp"]),
    )
