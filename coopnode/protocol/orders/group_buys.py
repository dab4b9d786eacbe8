"""Group buys: order quantities and the allocation of goods and costs to participants.

An organizer buys in bulk and resells a *share* to each participant, who need not trust the organizer on price. Each
share is a regular order, which the buyer's node confirms automatically only if the price per piece is within the limit
stated on joining. See protocol/spec/orders.md.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import MISSING, dataclass, fields
from enum import StrEnum
from typing import Any

from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.orders.models import OrderState, compute_quote_total, sum_by_sku

GROUP_BUY = "group_buy"
"""The `request_quote` field that marks an order as a share of a group buy."""
FOR_GROUP_BUY = "for_group_buy"
"""The `request_quote` field that marks the organizer's order with the seller."""
ROUNDING_MINOR = 1
"""How much a participant's price may exceed their exact cost, because goods and shipping are rounded separately."""


class GroupBuyStatus(StrEnum):
    """Status of a group buy."""

    OPEN = "open"
    BUYING = "buying"
    """Closed; a quote has been requested from the seller."""
    BOUGHT = "bought"
    """Purchased; the price of every participant's share is known."""
    CANCELED = "canceled"
    """Nothing was bought and nothing is owed."""


@dataclass(frozen=True, slots=True)
class GroupBuy:
    """A group buy record as published by its organizer. Field names are the record's keys."""

    title: str
    seller: bytes
    """Member ID of the seller."""
    sku: str
    currency: str
    max_piece_price_minor: int
    """Maximum price per piece, including shipping to the organizer."""
    min_quantity: int
    """Minimum quantity to order from the seller."""
    closes_ms: int
    """Closing time."""
    status: GroupBuyStatus
    claimed_pieces: int
    """Pieces requested so far, including the organizer's."""
    pieces_per_unit: int = 1
    """Pieces per unit of sale, such as bottles per case."""
    max_pieces: int = 0
    """Close early once this many pieces are requested; 0 for no limit."""
    organizer_pieces: int = 0
    """Pieces that the organizer takes."""
    max_extra_pieces: int = 0
    """Extra pieces that the organizer will take to fill the last unit or reach the minimum."""
    allows_withdrawal: bool = False
    """Whether participants can withdraw before closing."""
    pickup_location: str = ""
    """Pickup location."""
    text: str = ""
    cancel_reason: str = ""
    """Cancellation reason code."""
    shares: tuple[bytes, ...] = ()
    """Identifiers of the participants' orders (shares) that the group buy includes."""

    def to_record(self) -> dict[str, Any]:
        """Return the record value, omitting optional fields that are empty."""
        values = {field.name: getattr(self, field.name) for field in fields(self)}
        values |= {"status": self.status.value, "shares": list(self.shares)}
        optional = {field.name for field in fields(self) if field.default is not MISSING}
        return {name: value for name, value in values.items() if value or name not in optional}

    def calculate_order_quantity(self, requested_pieces: int) -> int:
        """Return how many units of sale (such as cases) to order for the requested pieces; 0 if below the minimum.

        A partly filled last unit is ordered only if the organizer takes the remainder.
        """
        needed = max(-(-requested_pieces // self.pieces_per_unit), self.min_quantity)
        if requested_pieces and needed * self.pieces_per_unit - requested_pieces <= self.max_extra_pieces:
            return needed
        full_units = requested_pieces // self.pieces_per_unit
        return full_units if full_units >= self.min_quantity else 0

    @property
    def missing_pieces(self) -> int:
        """How many more pieces participants must request before the group buy can be ordered."""
        if self.calculate_order_quantity(self.claimed_pieces):
            return 0
        return max(1, self.min_quantity * self.pieces_per_unit - self.max_extra_pieces - self.claimed_pieces)


def parse_group_buy(value: Mapping[str, Any]) -> GroupBuy:
    """Build a group buy from its decoded catalog record."""
    values = {field.name: value[field.name] for field in fields(GroupBuy) if field.name in value}
    return GroupBuy(**values | {"status": GroupBuyStatus(value["status"]), "shares": tuple(value.get("shares", ()))})


def is_group_buy_share(order: OrderState) -> bool:
    """Return whether the order is a participant's share of a group buy, judging only by its first message."""
    first = order.history[0]
    return first.reason is None and GROUP_BUY in first.message.body


def is_group_buy_purchase(order: OrderState) -> bool:
    """Return whether this is an organizer's order with the seller for a group buy."""
    first = order.history[0]
    return first.reason is None and FOR_GROUP_BUY in first.message.body


def allocate_pieces(available: int, requested: Sequence[int]) -> list[int]:
    """Divide a group buy's `available` pieces among participants, given the number that each `requested`.

    The first participant is the organizer, who takes any surplus. A shortage is shared proportionally.
    """
    if sum(requested) > available:
        return allocate_by_weight(available, requested)
    return [available - sum(requested[1:]), *requested[1:]]


def split_amount(pieces: int, amount_minor: int) -> list[tuple[int, int]]:
    """Split `amount_minor` over `pieces` without rounding loss, as one or two (pieces, unit price) rows.

    The unit prices differ by at most one minor unit.
    """
    unit_price_minor, remainder = divmod(amount_minor, pieces)
    rows = [(pieces - remainder, unit_price_minor), (remainder, unit_price_minor + 1)]
    return [row for row in rows if row[0]]


def is_quote_within_limit(request: Mapping[str, Any], quote: Mapping[str, Any], max_total_minor: int) -> bool:
    """Return whether the quote for a share of a group buy is within what the buyer agreed to.

    `max_total_minor` covers the full requested quantity. The quote may offer fewer pieces, but not other SKUs or a
    higher price per piece.
    """
    requested_by_sku = sum_by_sku(request["items"])
    quoted_by_sku = sum_by_sku((line["sku"], line["quantity"]) for line in quote["lines"])
    requested, quoted = sum(requested_by_sku.values()), sum(quoted_by_sku.values())
    if quoted_by_sku.keys() != requested_by_sku.keys() or quoted > requested:
        return False
    total_minor = compute_quote_total(quote, 0).total_minor
    return (total_minor - ROUNDING_MINOR) * requested <= max_total_minor * quoted
