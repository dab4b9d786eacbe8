"""Safety checks that hold a feed run for the seller's confirmation.

Real stock changes gradually, whereas a broken export changes everything at once. A confirmation covers changes up to
the confirmed size, for the next run only.
"""

from __future__ import annotations

from dataclasses import dataclass

from coopnode.inventory.feeds.run_log import translatable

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
    gone: int = 0
    priced: int = 0
    """Listings with a price both before and after."""
    cheaper: int = 0
    """Of those, prices that fell to a tenth or less."""
    dearer: int = 0
    """Of those, prices that rose tenfold or more."""
    stocked: int = 0
    """Stock levels (per listing and location) that were not zero."""
    emptied: int = 0
    """Of those, levels that are now zero or missing."""

    def is_within(self, accepted: FeedImpact) -> bool:
        """Return whether this impact does not exceed the one that the seller accepted."""
        risk_fields = ("gone", "cheaper", "dearer", "emptied")
        return all(getattr(self, name) <= getattr(accepted, name) for name in risk_fields)


def check_impact(impact: FeedImpact, accepted: FeedImpact | None = None) -> str:
    """Return why the run needs confirmation, or "" if it is safe."""
    if accepted is not None and impact.is_within(accepted):
        return ""
    if impact.before and not impact.read:
        return translatable(f"The source is empty, but it previously had {impact.before} products.")
    if _is_suspicious(impact.gone, impact.before):
        return translatable(f"{impact.gone} of {impact.before} products have disappeared at once.")
    if _is_suspicious(impact.cheaper, impact.priced):
        return translatable(f"{impact.cheaper} of {impact.priced} prices have dropped by 90 % or more.")
    if _is_suspicious(impact.dearer, impact.priced):
        return translatable(f"{impact.dearer} of {impact.priced} prices have risen tenfold or more.")
    if impact.emptied == impact.stocked >= MIN_SOLD_OUT:
        return translatable(f"All {impact.emptied} stock quantities have dropped to zero at once.")
    return ""


def _is_suspicious(affected: int, total: int) -> bool:
    return affected > 0 and 2 * affected >= total and (affected >= MIN_AFFECTED or affected == total)
