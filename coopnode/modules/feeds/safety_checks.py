"""Safety checks that block a feed's suspicious changes, such as mass deletions, until the seller confirms them.

Real stock changes gradually, whereas a broken export changes everything at once. A confirmation is valid for the next
sync only, and for no more changes than the seller was shown.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from coopnode.common.i18n import Message

MIN_AFFECTED = 3
"""A change to fewer listings than this is not suspicious, unless it affects all of them."""
MIN_SOLD_OUT = 10
"""Everything selling out at once is suspicious only with this many stock levels; a small bakery does so daily."""


@dataclass(frozen=True, slots=True)
class FeedImpact:
    """What one sync of a feed would change, as counts of listings. Field names are persisted as JSON keys."""

    before: int = 0
    """Listings that the feed has imported so far."""
    read: int = 0
    """Listings in the source now."""
    removed: int = 0
    priced: int = 0
    """Listings with a price both before and after."""
    price_drops: int = 0
    """Listings whose price fell to a tenth or less."""
    price_rises: int = 0
    """Listings whose price rose tenfold or more."""
    stocked: int = 0
    """Stock levels (per listing and location) that were not zero."""
    sold_out: int = 0
    """Stock levels that were not zero and are now zero or missing."""
    doubts: Sequence[str] = ()
    """Identifies the questions about the file, such as an unread currency column. Confirmed while they last."""
    warnings: Sequence[str] = ()
    """Identifies the implausible changes to prices and SKUs. Confirmed for one sync."""

    def is_within(self, accepted: FeedImpact) -> bool:
        """Return whether no count of removals, price jumps or sellouts exceeds what the seller has confirmed."""
        risk_fields = ("removed", "price_drops", "price_rises", "sold_out")
        return all(getattr(self, name) <= getattr(accepted, name) for name in risk_fields)


def check_impact(impact: FeedImpact, accepted: FeedImpact | None = None) -> Message | None:
    """Return why a feed's changes need the seller's confirmation, or None if they are safe."""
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
