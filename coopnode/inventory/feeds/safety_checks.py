"""Safety checks that hold a feed run for the seller's confirmation.

Real stock changes gradually, whereas a broken export changes everything at once. A confirmation covers changes up to
the confirmed size, for the next run only.
"""

from __future__ import annotations

from dataclasses import dataclass

from coopnode.common.i18n import Message

MIN_AFFECTED = 3
"""Fewer affected listings are not suspicious, unless they are all there is."""
MIN_SOLD_OUT = 10
"""A small shop, such as a bakery, can sell out completely between two runs."""


@dataclass(frozen=True, slots=True)
class FeedImpact:
    """What a run would change, as counts of listings. Field names are persisted as JSON keys."""

    before: int = 0
    """Listings that the feed has imported so far."""
    read: int = 0
    """Listings in the source now."""
    removed: int = 0
    priced: int = 0
    """Listings with a price both before and after."""
    price_drops: int = 0
    """Of those, prices that fell to a tenth or less."""
    price_rises: int = 0
    """Of those, prices that rose tenfold or more."""
    stocked: int = 0
    """Stock levels (per listing and location) that were not zero."""
    sold_out: int = 0
    """Of those, levels that are now zero or missing."""

    def is_within(self, accepted: FeedImpact) -> bool:
        """Return whether this impact does not exceed the one that the seller accepted."""
        risk_fields = ("removed", "price_drops", "price_rises", "sold_out")
        return all(getattr(self, name) <= getattr(accepted, name) for name in risk_fields)


def check_impact(impact: FeedImpact, accepted: FeedImpact | None = None) -> Message | None:
    """Return why the run needs confirmation, or None if it is safe."""
    if accepted is not None and impact.is_within(accepted):
        return None
    if impact.before and not impact.read:
        return Message("The source is empty, but it previously had {count} products.", count=impact.before)
    if _is_suspicious(impact.removed, impact.before):
        return Message(
            "{count} of {total} products have disappeared at once.", count=impact.removed, total=impact.before
        )
    if _is_suspicious(impact.price_drops, impact.priced):
        return Message(
            "{count} of {total} prices have dropped by 90 % or more.", count=impact.price_drops, total=impact.priced
        )
    if _is_suspicious(impact.price_rises, impact.priced):
        return Message(
            "{count} of {total} prices have risen tenfold or more.", count=impact.price_rises, total=impact.priced
        )
    if impact.sold_out == impact.stocked >= MIN_SOLD_OUT:
        return Message("All {count} stock quantities have dropped to zero at once.", count=impact.sold_out)
    return None


def _is_suspicious(affected: int, total: int) -> bool:
    return affected > 0 and 2 * affected >= total and (affected >= MIN_AFFECTED or affected == total)
