"""Group buys: order quantities and the allocation of goods and costs to participants.

An organizer buys in bulk and resells a *share* to each participant, who need not trust the organizer on price. Each
share is a regular order, which the buyer's node confirms automatically only if the price per piece is within the limit
stated on joining. See protocol/spec/orders.md.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import MISSING, astuple, dataclass, field, fields
from decimal import Decimal
from enum import StrEnum
from fractions import Fraction
from itertools import count
from math import ceil
from typing import Any, Final

from coopnode.protocol.allocation import allocate_by_weight
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.records import SUPPLIER_LISTING, decode_record
from coopnode.protocol.decimals import (
    ExactNumber,
    Quantity,
    decode_decimal,
    encode_decimal,
    round_half_up,
    round_to_places,
)
from coopnode.protocol.encoding import encode
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.bodies import QuoteBody, RequestBody
from coopnode.protocol.orders.models import OrderState, compute_quote_total, sum_by_sku
from coopnode.protocol.orders.totals import BP_SCALE, OrderTotal, is_deposit

GROUP_BUY: Final = "group_buy"
"""The `request_quote` field that marks an order as a share of a group buy."""
FOR_GROUP_BUY: Final = "for_group_buy"
"""The `request_quote` field that marks the organizer's order with the seller."""
ROUNDING_MINOR = 1
"""By how much a share may exceed its exact cost per product, because goods and shipping are rounded separately."""
SMALLEST_STEP = Decimal("0.001")


class GroupBuyStatus(StrEnum):
    """Status of a group buy."""

    OPEN = "open"
    BUYING = "buying"
    """Closed; waiting for a member's quote or an outside supplier's delivery."""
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
    max_pieces: Quantity = 0
    """0 for no limit."""
    max_extra_pieces: Quantity = 0
    """Extra pieces that the organizer will take to fill the last unit or reach the minimum."""
    organizer_pieces: Quantity = 0
    claimed_pieces: Quantity = 0
    """Pieces requested so far, including the organizer's."""
    bought_pieces: Quantity = 0
    """Pieces that the supplier delivers."""
    piece_step: Quantity = 1
    """Participants request multiples of this."""
    invoiced_price_minor: int = 0
    """What an outside supplier has charged in place of the listing's price, once the goods are received."""
    listing: ListingRecord = field(default_factory=ListingRecord)
    """The supplier's terms. Its `quantity_step` is the size of a case, in units of sale."""

    @property
    def case_pieces(self) -> Quantity:
        """The supplier delivers multiples of this."""
        return decode_decimal(self.listing.get("quantity_step", 1)) * self.pieces_per_unit

    @property
    def min_pieces(self) -> Quantity:
        """The minimum, rounded up to full cases."""
        return self.round_up(self.min_quantity * self.pieces_per_unit)

    @property
    def tolerance_bp(self) -> int:
        """By how much a final weight may exceed a request."""
        return self.listing.get("weight_tolerance_bp", 0)

    @property
    def division_step(self) -> Quantity:
        """A delivery is divided into multiples of this."""
        return SMALLEST_STEP if "weight_tolerance_bp" in self.listing else self.piece_step

    @property
    def order_quantity(self) -> Quantity:
        """How many units of sale to order; 0 if below the minimum.

        A partly filled last case is ordered only if the organizer takes the remainder.
        """
        pieces = max(self.round_up(self.claimed_pieces), self.min_pieces)
        if not self.claimed_pieces or pieces - self.claimed_pieces > self.max_extra_pieces:
            pieces = self.claimed_pieces // self.case_pieces * self.case_pieces
        return decode_decimal(Decimal(pieces) / self.pieces_per_unit) if pieces >= self.min_pieces else 0

    @property
    def missing_pieces(self) -> Quantity:
        """How many more pieces must be requested before the product can be ordered."""
        if self.order_quantity:
            return 0
        return decode_decimal(max(self.piece_step, self.min_pieces - self.max_extra_pieces - self.claimed_pieces))

    def round_up(self, pieces: Quantity) -> Quantity:
        """Round pieces up to full cases."""
        return ceil(Decimal(pieces) / self.case_pieces) * self.case_pieces

    def to_row(self) -> list[Any]:
        """Return the product's row in a record."""
        numbers = (encode_decimal(getattr(self, item.name)) for item in fields(self)[2:-1])
        return [self.sku, self.title, *numbers, encode(self.listing)]


def parse_product(row: Sequence[Any]) -> GroupBuyProduct:
    """Build a product from a validated row. Raises ProtocolError if its listing is invalid."""
    values: list[Any] = [*row[:2], *map(decode_decimal, row[2:-1]), decode_record(SUPPLIER_LISTING, b"-", row[-1])]
    return GroupBuyProduct(*values)


@dataclass(frozen=True, slots=True)
class GroupBuy:
    """A group buy record as published by its organizer. Field names are the record's keys."""

    title: str
    seller: bytes
    """Member ID of the supplier; that of the organizer if there is an outside `supplier`."""
    currency: str
    closes_ms: int
    status: GroupBuyStatus
    products: tuple[GroupBuyProduct, ...] = ()
    """Stored in records of their own."""
    allows_withdrawal: bool = False
    """Whether participants can withdraw or reduce their shares before closing."""
    pickup_location: str = ""
    text: str = ""
    cancel_reason: str = ""
    shares: tuple[bytes, ...] = ()
    """Identifiers of the participants' requests that the group buy includes."""
    supplier: str = ""
    """The name of a supplier who is no member. The remaining fields apply only then."""
    offers_price_list: bool = False
    """Whether a request can add any product of the supplier's price list."""
    max_freight_bp: int = 0
    """What the maximum prices allow for freight and fees."""
    freight_minor: int = 0
    sent_ms: int = 0
    """When the purchase order was sent."""

    @property
    def is_unsent(self) -> bool:
        """Whether it has closed, but the organizer can still change the purchase order."""
        return bool(self.supplier) and self.status is GroupBuyStatus.BUYING and not self.sent_ms

    def to_record(self) -> dict[str, Any]:
        """Return the record value, omitting optional fields that are empty."""
        values = {field.name: getattr(self, field.name) for field in fields(self)}
        values |= {"status": self.status.value, "shares": list(self.shares), "products": ()}
        optional = {field.name for field in fields(self) if field.default is not MISSING}
        return {name: value for name, value in values.items() if value or name not in optional}


def parse_group_buy(value: Mapping[str, Any]) -> GroupBuy:
    """Build a group buy, without products, from its decoded catalog record."""
    values = {field.name: value[field.name] for field in fields(GroupBuy) if field.name in value}
    values |= {"status": GroupBuyStatus(value["status"]), "shares": tuple(value.get("shares", ())), "products": ()}
    return GroupBuy(**values)


def is_group_buy_share(order: OrderState) -> bool:
    """Return whether the order is a participant's share of a group buy, judging only by its first message."""
    first = order.history[0]
    return first.reason is None and GROUP_BUY in first.message.body


def is_fee_owed_by_organizer(order: OrderState) -> bool:
    """Return whether a share's quote names its own seller as the payer of the fee, as for an outside supplier."""
    return (order.quote or {}).get("fee_payer") == get_party_member_id(order.seller)


def is_group_buy_purchase(order: OrderState) -> bool:
    """Return whether this is an organizer's order with the seller for a group buy."""
    first = order.history[0]
    return first.reason is None and FOR_GROUP_BUY in first.message.body


@dataclass(frozen=True, slots=True)
class ProductCost:
    """Pieces of one product and what they cost, including tax and deposits."""

    pieces: Quantity = 0
    goods_minor: int = 0
    shipping_minor: int = 0
    deposit_minor: int = 0
    """The part of `goods_minor` that is a deposit."""


def compute_costs(products: Sequence[GroupBuyProduct], total: OrderTotal) -> dict[str, ProductCost]:
    """Return what a bulk order supplies of each product. Its shipping fee is split by the value of the goods."""
    quantities = sum_by_sku((line.quoted["sku"], line.quantity) for line in total.lines if not line.is_deposit)
    goods = dict.fromkeys(quantities, 0)
    deposits = dict.fromkeys(quantities, 0)
    sku = ""
    for line in total.lines:
        sku = sku if line.is_deposit else line.quoted["sku"]
        goods[sku] += max(0, line.due_minor)
        deposits[sku] += max(0, line.gross_minor) if line.is_deposit else 0
    parts = allocate_by_weight(max(0, total.total_minor - sum(goods.values())), list(goods.values()))
    shipping = dict(zip(goods, parts, strict=True))
    return {
        product.sku: ProductCost(pieces, goods[product.sku], shipping[product.sku], deposits[product.sku])
        for product in products
        if (pieces := decode_decimal(round(Decimal(quantities.get(product.sku, 0)) * product.pieces_per_unit, 3)))
    }


def add_final_weight(product: GroupBuyProduct, requested: Sequence[Quantity]) -> list[Quantity]:
    """Raise requests in the proportion in which a delivery is heavier than ordered, up to the tolerance."""
    expected = max(product.order_quantity * product.pieces_per_unit, sum(requested))
    if not (product.tolerance_bp and 0 < expected < product.bought_pieces):
        return list(requested)
    weights = [int(pieces / SMALLEST_STEP) for pieces in requested]
    parts = allocate_by_weight(int(sum(weights) * product.bought_pieces // expected), weights)
    limits = (weight * (BP_SCALE + product.tolerance_bp) // BP_SCALE for weight in weights)
    return [min(pair) * SMALLEST_STEP for pair in zip(parts, limits, strict=True)]


def divide_product(
    cost: ProductCost, requested: Sequence[Quantity], handed_out: Sequence[Quantity], step: Quantity = 1
) -> list[ProductCost]:
    """Divide a product among the participants, the organizer first, who takes any surplus.

    A shortage is shared in proportion to the requests, but nobody gives back pieces that were already *handed_out*.
    """
    fixed: dict[int, int] = {}
    kept = [int(pieces // step) for pieces in handed_out]
    while True:
        weights = [0 if index in fixed else int(pieces // step) for index, pieces in enumerate(requested)]
        available = max(0, int(cost.pieces // step) - sum(fixed.values()))
        shares = allocate_by_weight(available, weights) if sum(weights) > available else weights
        shares[0] += available - sum(shares)
        shares = [fixed.get(index, pieces) for index, pieces in enumerate(shares)]
        if not (exceeded := {index: pieces for index, pieces in enumerate(kept) if pieces > shares[index]}):
            amounts = (allocate_by_weight(minor, shares) for minor in astuple(cost)[1:])
            return list(map(ProductCost, (decode_decimal(steps * step) for steps in shares), *amounts))
        fixed |= exceeded


def compute_piece_price(cost: ProductCost) -> ExactNumber:
    """Return the unit price with the fewest decimals at which the pieces cost exactly `goods_minor`."""
    pieces = Fraction(cost.pieces)
    prices = (round_to_places(cost.goods_minor / pieces, places) for places in count())
    return next(price for price in prices if round_half_up(Fraction(price) * pieces) == cost.goods_minor)


def get_price_limit_minor(request: RequestBody, pieces: Mapping[str, ExactNumber]) -> int:
    """Return the most that a participant agreed to pay for *pieces* by SKU, given their request."""
    prices = dict(zip((sku for sku, _ in request["items"]), request.get("max_prices", ()), strict=False))
    return sum(ceil(number * prices.get(sku, 0)) + ROUNDING_MINOR for sku, number in pieces.items() if number)


def is_quote_within_limit(request: RequestBody, quote: QuoteBody) -> bool:
    """Return whether the quote for a share is within a request: no other products, more pieces or higher prices."""
    requested = sum_by_sku(request["items"])
    tolerances = dict(zip(requested, request.get("tolerances_bp", ()), strict=False))
    goods = [line for line in quote["lines"] if not is_deposit(line)]
    quoted = sum_by_sku((line["sku"], line["quantity"]) for line in goods)
    if len(quoted) < len(goods) or any(
        quoted[sku] * (BP_SCALE + line.get("weight_tolerance_bp", 0))
        > requested.get(sku, 0) * (BP_SCALE + tolerances.get(sku, 0))
        or line.get("weight_tolerance_bp", 0) > tolerances.get(sku, 0)
        for sku, line in zip(quoted, goods, strict=True)
    ):
        return False
    return compute_quote_total(quote, 0).total_minor <= get_price_limit_minor(request, quoted)
