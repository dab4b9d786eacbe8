"""Group buys: order quantities and the allocation of goods and costs to participants.

An organizer buys in bulk and resells a *share* to each participant, who need not trust the organizer on price. Each
share is a regular order, which the buyer's node confirms automatically only if the price per piece is within the limit
stated on joining. See protocol/spec/orders.md.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import MISSING, astuple, dataclass, fields
from enum import StrEnum
from fractions import Fraction
from itertools import count
from typing import Any, Final

from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.decimals import ExactNumber, round_half_up, round_to_places
from coopnode.protocol.orders.bodies import QuoteBody, RequestBody
from coopnode.protocol.orders.models import OrderState, compute_quote_total, sum_by_sku
from coopnode.protocol.orders.totals import OrderTotal

GROUP_BUY: Final = "group_buy"
"""The `request_quote` field that marks an order as a share of a group buy."""
FOR_GROUP_BUY: Final = "for_group_buy"
"""The `request_quote` field that marks the organizer's order with the seller."""
ROUNDING_MINOR = 1
"""By how much a share may exceed its exact cost per product, because goods and shipping are rounded separately."""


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
class GroupBuyProduct:
    """One product of a group buy. The fields are the items of its row in the record."""

    sku: str
    title: str
    """The name of one piece."""
    max_piece_price_minor: int
    """Including shipping to the organizer."""
    pieces_per_unit: int = 1
    """Pieces per unit of sale, such as bottles per case."""
    min_quantity: int = 1
    """The fewest units of sale worth ordering."""
    max_pieces: int = 0
    """0 for no limit."""
    max_extra_pieces: int = 0
    """Extra pieces that the organizer will take to fill the last unit or reach the minimum."""
    organizer_pieces: int = 0
    claimed_pieces: int = 0
    """Pieces requested so far, including the organizer's."""
    bought_pieces: int = 0
    """Pieces that the supplier delivers."""

    @property
    def order_quantity(self) -> int:
        """How many units of sale to order; 0 if below the minimum.

        A partly filled last unit is ordered only if the organizer takes the remainder.
        """
        needed = max(-(-self.claimed_pieces // self.pieces_per_unit), self.min_quantity)
        if self.claimed_pieces and needed * self.pieces_per_unit - self.claimed_pieces <= self.max_extra_pieces:
            return needed
        full_units = self.claimed_pieces // self.pieces_per_unit
        return full_units if full_units >= self.min_quantity else 0

    @property
    def missing_pieces(self) -> int:
        """How many more pieces must be requested before the product can be ordered."""
        if self.order_quantity:
            return 0
        return max(1, self.min_quantity * self.pieces_per_unit - self.max_extra_pieces - self.claimed_pieces)


@dataclass(frozen=True, slots=True)
class GroupBuy:
    """A group buy record as published by its organizer. Field names are the record's keys."""

    title: str
    seller: bytes
    """Member ID of the supplier."""
    currency: str
    closes_ms: int
    status: GroupBuyStatus
    products: tuple[GroupBuyProduct, ...]
    allows_withdrawal: bool = False
    """Whether participants can withdraw or reduce their shares before closing."""
    pickup_location: str = ""
    text: str = ""
    cancel_reason: str = ""
    shares: tuple[bytes, ...] = ()
    """Identifiers of the participants' requests that the group buy includes."""

    def to_record(self) -> dict[str, Any]:
        """Return the record value, omitting optional fields that are empty."""
        values = {field.name: getattr(self, field.name) for field in fields(self)}
        values |= {"status": self.status.value, "shares": list(self.shares)}
        values["products"] = [list(astuple(product)) for product in self.products]
        optional = {field.name for field in fields(self) if field.default is not MISSING}
        return {name: value for name, value in values.items() if value or name not in optional}


def parse_group_buy(value: Mapping[str, Any]) -> GroupBuy:
    """Build a group buy from its decoded catalog record. Of several products with one SKU, the last counts."""
    values = {field.name: value[field.name] for field in fields(GroupBuy) if field.name in value}
    values |= {"status": GroupBuyStatus(value["status"]), "shares": tuple(value.get("shares", ()))}
    values["products"] = tuple({row[0]: GroupBuyProduct(*row) for row in value["products"]}.values())
    return GroupBuy(**values)


def is_group_buy_share(order: OrderState) -> bool:
    """Return whether the order is a participant's share of a group buy, judging only by its first message."""
    first = order.history[0]
    return first.reason is None and GROUP_BUY in first.message.body


def is_group_buy_purchase(order: OrderState) -> bool:
    """Return whether this is an organizer's order with the seller for a group buy."""
    first = order.history[0]
    return first.reason is None and FOR_GROUP_BUY in first.message.body


@dataclass(frozen=True, slots=True)
class ProductCost:
    """Pieces of one product and what they cost, including tax and deposits."""

    pieces: int = 0
    goods_minor: int = 0
    shipping_minor: int = 0


def compute_costs(products: Sequence[GroupBuyProduct], total: OrderTotal) -> dict[str, ProductCost]:
    """Return what a bulk order supplies of each product. Its shipping fee is split by the value of the goods."""
    quantities = sum_by_sku((line.quoted["sku"], line.quantity) for line in total.lines if not line.is_deposit)
    goods, sku = dict.fromkeys(quantities, 0), ""
    for line in total.lines:
        sku = sku if line.is_deposit else line.quoted["sku"]
        goods[sku] += max(0, line.gross_minor - line.allowance_minor)
    parts = allocate_by_weight(max(0, total.total_minor - sum(goods.values())), list(goods.values()))
    shipping = dict(zip(goods, parts, strict=True))
    return {
        product.sku: ProductCost(pieces, goods[product.sku], shipping[product.sku])
        for product in products
        if (pieces := int(quantities.get(product.sku, 0) * product.pieces_per_unit))
    }


def divide_product(cost: ProductCost, requested: Sequence[int], handed_out: Sequence[int]) -> list[ProductCost]:
    """Divide a product among the participants, the organizer first, who takes any surplus.

    A shortage is shared in proportion to the requests, but nobody gives back pieces that were already *handed_out*.
    """
    fixed: dict[int, int] = {}
    while True:
        weights = [0 if index in fixed else pieces for index, pieces in enumerate(requested)]
        available = max(0, cost.pieces - sum(fixed.values()))
        shares = allocate_by_weight(available, weights) if sum(weights) > available else weights
        shares[0] += available - sum(shares)
        shares = [fixed.get(index, pieces) for index, pieces in enumerate(shares)]
        if not (exceeded := {index: pieces for index, pieces in enumerate(handed_out) if pieces > shares[index]}):
            goods, shipping = (allocate_by_weight(minor, shares) for minor in (cost.goods_minor, cost.shipping_minor))
            return list(map(ProductCost, shares, goods, shipping))
        fixed |= exceeded


def compute_piece_price(cost: ProductCost) -> ExactNumber:
    """Return the unit price with the fewest decimals at which the pieces cost exactly `goods_minor`."""
    prices = (round_to_places(Fraction(cost.goods_minor, cost.pieces), places) for places in count())
    return next(price for price in prices if round_half_up(Fraction(price) * cost.pieces) == cost.goods_minor)


def get_price_limit_minor(request: RequestBody, pieces: Mapping[str, ExactNumber]) -> int:
    """Return the most that a participant agreed to pay for *pieces* by SKU, given their request."""
    prices = dict(zip((sku for sku, _ in request["items"]), request.get("max_prices", ()), strict=False))
    return sum(int(number * prices.get(sku, 0)) + ROUNDING_MINOR for sku, number in pieces.items() if number)


def is_quote_within_limit(request: RequestBody, quote: QuoteBody) -> bool:
    """Return whether the quote for a share is within a request: no other products, more pieces or higher prices."""
    requested = sum_by_sku(request["items"])
    quoted = sum_by_sku((line["sku"], line["quantity"]) for line in quote["lines"])
    if any(pieces > requested.get(sku, 0) for sku, pieces in quoted.items()):
        return False
    return compute_quote_total(quote, 0).total_minor <= get_price_limit_minor(request, quoted)
