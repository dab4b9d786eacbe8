"""API schemas for carts, checkout and orders.

An estimate is computed locally from the sellers' published records and is not binding. Checkout sends the orders to the
sellers; anyone with the resulting link can then act as the buyer.
"""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Meta, field

from coopnode.catalog.schemas import PriceSchema
from coopnode.common.schemas import ApiRequest, ApiResponse, Count, HexHash, MemberId, TimestampMs, describe_field
from coopnode.shopping.schemas import LatLonText

Sku = Annotated[str, Meta(min_length=1, max_length=64)]
OrderQuantity = Annotated[int, Meta(ge=1, le=100_000)]
CountryCode = Annotated[str, Meta(pattern="^([A-Z]{2})?$", description="Two letters, ISO 3166-1.")]
OrderId = Annotated[str, Meta(pattern="^[0-9a-f]{32}$", description="Names an order.")]
ShippingMethodName = Annotated[
    str, Meta(max_length=120, description="The name of a way of delivery; empty: the cheapest.")
]
ShippingKindName = Annotated[
    Literal["send", "fetch", "hub"], describe_field("Sent, fetched by the buyer, or brought by another member.")
]


class OrderItemInput(ApiRequest, frozen=True, kw_only=True):
    """A SKU and quantity."""

    sku: Sku
    packs: OrderQuantity


class CartItemInput(OrderItemInput, frozen=True, kw_only=True):
    """A seller, SKU and quantity."""

    member: MemberId


class CartEstimateRequest(ApiRequest, frozen=True, kw_only=True):
    """Cart contents and destination."""

    items: Annotated[tuple[CartItemInput, ...], Meta(min_length=1, max_length=100)]
    ways: Annotated[dict[MemberId, ShippingMethodName], describe_field("The chosen way of delivery, by member.")] = (
        field(default_factory=dict)
    )
    near: LatLonText = ""
    country: CountryCode = ""
    together: Annotated[bool, describe_field("Whether the tour that saves most is chosen.")] = False


class CartLineSchema(ApiResponse, frozen=True, kw_only=True):
    """One line of a cart."""

    sku: str
    title: str
    unit: Annotated[str, describe_field("What is counted, where it is no pack: UN/ECE Recommendation 20.")]
    wanted: int
    packs: Annotated[int, describe_field("How many can be had of it; 0: none.")]
    lacks: Annotated[
        str,
        describe_field(
            "Why it is not as wanted: unknown, no_price, sold_out, fewer, at_least, other_currency. Empty: it is."
        ),
    ]
    each: PriceSchema | None
    amount: PriceSchema | None
    tax_included: Annotated[bool, describe_field("Whether the tax is in these two prices; in a total it always is.")]
    why: Annotated[tuple[str, ...], describe_field("Why it costs less than one pack alone.")]


class CartShippingOptionSchema(ApiResponse, frozen=True, kw_only=True):
    """An available shipping method."""

    name: str
    way: ShippingKindName
    fee: PriceSchema
    total: Annotated[PriceSchema, describe_field("Goods and delivery.")]
    days: Annotated[tuple[int, int] | None, describe_field("At the earliest, at the latest.")] = None
    where: Annotated[str, describe_field("Where they are fetched.")] = ""


class SellerCartSchema(ApiResponse, frozen=True, kw_only=True):
    """One seller's part of a cart, which becomes a separate order."""

    member: MemberId
    member_name: str
    currency: str
    asks_first: Annotated[
        bool, describe_field("This node does not keep the owner's articles: only a quote will say the price.")
    ]
    lines: tuple[CartLineSchema, ...]
    delivery: tuple[CartShippingOptionSchema, ...]
    way: Annotated[int, describe_field("The number of the chosen one in `delivery`.")]
    sends: Annotated[bool, describe_field("Whether the owner sends goods at all.")]
    fetched_by: Annotated[MemberId | None, describe_field("With `together`: the member that fetches it.")]
    total: PriceSchema | None
    tax: Annotated[PriceSchema | None, describe_field("In the total.")]


class PickupStopSchema(ApiResponse, frozen=True, kw_only=True):
    """A seller visited on a pickup route."""

    member: MemberId
    member_name: str
    grams: int
    share: Annotated[
        PriceSchema, describe_field("Its part of what the tour costs, by the rule that the members have voted.")
    ]


class ConsolidatedDeliverySchema(ApiResponse, frozen=True, kw_only=True):
    """A delivery in which one member collects goods from several sellers."""

    member: MemberId
    member_name: str
    name: Annotated[str, describe_field("What is ordered of that member: 1 of this, by the way of this name.")]
    cost: PriceSchema
    saved: Annotated[PriceSchema, describe_field("Against sending each alone.")]
    metres: Count
    stops: tuple[PickupStopSchema, ...]


class CartEstimateResponse(ApiResponse, frozen=True, kw_only=True):
    """The estimated cost of a cart."""

    parts: tuple[SellerCartSchema, ...]
    tour: Annotated[
        ConsolidatedDeliverySchema | None,
        describe_field("What would save most; null: nothing does, or nobody knows where you are."),
    ]
    totals: Annotated[tuple[PriceSchema, ...], describe_field("All parts together, by currency.")]


class MoneyInput(ApiRequest, frozen=True, kw_only=True):
    """An amount of money."""

    minor: Annotated[int, Meta(ge=0, le=10**15, description="In the smallest unit of the currency, such as cents.")]
    currency: Annotated[str, Meta(pattern="^[A-Z]{3}$", description="ISO 4217.")]


class PickupStopInput(ApiRequest, frozen=True, kw_only=True):
    """A seller to collect goods from."""

    member: MemberId
    grams: Annotated[int, Meta(ge=0, le=10**9)]


class StorefrontRefInput(ApiRequest, frozen=True, kw_only=True):
    """A reference to a storefront."""

    member: MemberId
    storefront: Annotated[str, Meta(min_length=1, max_length=96, description="The end of its address.")]


class SellerOrderInput(ApiRequest, frozen=True, kw_only=True):
    """An order for one seller."""

    member: MemberId
    items: Annotated[tuple[OrderItemInput, ...], Meta(min_length=1, max_length=100)]
    most: Annotated[
        MoneyInput | None,
        describe_field(
            "Ordered at once if goods and delivery cost no more and all is there. Null: the buyer sees the quote first."
        ),
    ] = None
    way: ShippingMethodName = ""
    fetched_by: Annotated[
        str,
        Meta(pattern="^([0-9a-f]{40})?$", description="The member that fetches the goods on a tour; `way` is pick-up."),
    ] = ""
    stops: Annotated[
        tuple[PickupStopInput, ...],
        Meta(max_length=10, description="For the order of a tour itself, from whom goods are fetched. It comes last."),
    ] = ()
    via: Annotated[
        StorefrontRefInput | None,
        describe_field("Where the buyer has found the goods: the owner pays it a commission."),
    ] = None


class CustomerInput(ApiRequest, frozen=True, kw_only=True):
    """Customer details, sent encrypted to the sellers. Pickup orders need no address."""

    name: Annotated[str, Meta(min_length=1, max_length=100)]
    address: Annotated[str, Meta(max_length=300)] = ""
    postcode: Annotated[str, Meta(max_length=16)] = ""
    city: Annotated[str, Meta(max_length=100)] = ""
    country: CountryCode = ""
    email: Annotated[str, Meta(max_length=200)] = ""
    phone: Annotated[str, Meta(max_length=40)] = ""
    vat_id: Annotated[
        str, Meta(max_length=20, description="Of a firm: some shops charge firms in other countries no tax.")
    ] = ""
    peppol: Annotated[str, Meta(max_length=60, description="Where it gets invoices: scheme, ':', identifier.")] = ""


class CheckoutRequest(ApiRequest, frozen=True, kw_only=True):
    """The orders to place and the customer's details."""

    orders: Annotated[tuple[SellerOrderInput, ...], Meta(min_length=1, max_length=20)]
    person: CustomerInput
    near: LatLonText = ""
    country: CountryCode = ""
    link: Annotated[
        str,
        Meta(
            pattern="^([A-Za-z0-9_-]{28})?$",
            description="21 random bytes in base64url. Sent again with the same link, a basket is ordered once.",
        ),
    ] = ""


class OrderLineSchema(ApiResponse, frozen=True, kw_only=True):
    """An order line with its fulfillment quantities."""

    line: Annotated[int, describe_field("Its number, for steps that name lines.")]
    sku: str
    title: str
    packs: Annotated[int, describe_field("That are paid for as things stand.")]
    each: PriceSchema
    amount: PriceSchema
    accepted: int
    called_off: int
    packed: Annotated[int, describe_field("In parcels.")]
    received: int
    returning: int
    taken_back: int


class QuotedShippingSchema(ApiResponse, frozen=True, kw_only=True):
    """A shipping method offered in a quote."""

    name: str
    way: ShippingKindName
    fee: PriceSchema
    total: PriceSchema


class QuoteSchema(ApiResponse, frozen=True, kw_only=True):
    """The seller's quote."""

    id: HexHash
    until_ms: TimestampMs
    held_ms: Annotated[
        TimestampMs | None, describe_field("So long the goods are kept back for this buyer; null: not at all.")
    ]
    lacks: Annotated[tuple[tuple[str, str], ...], describe_field("(sku, why) of what is not as it was asked for.")]
    delivery: tuple[QuotedShippingSchema, ...]


class ShipmentSchema(ApiResponse, frozen=True, kw_only=True):
    """A shipment."""

    number: int
    state: Literal["ready", "sent", "delivered"]
    received: bool
    lines: Annotated[tuple[tuple[int, int], ...], describe_field("(number of the line, packs)")]
    carrier: str = ""
    track: str = ""
    where: str = ""
    text: str = ""


class OrderEventSchema(ApiResponse, frozen=True, kw_only=True):
    """An entry in the order history."""

    side: Literal["buyer", "seller"]
    step: str | None
    sent_ms: TimestampMs
    text: str | None
    reason: Annotated[str | None, describe_field("Why it has changed nothing.")]


class PendingMessageSchema(ApiResponse, frozen=True, kw_only=True):
    """A message not yet delivered to the seller."""

    since_ms: TimestampMs
    next_ms: Annotated[TimestampMs, describe_field("When it is tried again.")]
    tries: Count


class BuyerOrderSchema(ApiResponse, frozen=True, kw_only=True):
    """The buyer's view of an order."""

    thread: OrderId
    member: MemberId
    member_name: str
    status: Literal["asked", "quoted", "ordered", "accepted", "sent", "received", "completed", "refused", "cancelled"]
    number: Annotated[str, describe_field("By which the owner knows it; empty until it is accepted.")]
    waits_for: Annotated[str, describe_field("What the buyer has to do next, as a step.")]
    may: Annotated[tuple[str, ...], describe_field("What the buyer can say now, as steps.")]
    agreed: Annotated[PriceSchema | None, describe_field("What the buyer had said yes to, while that still counts.")]
    lines: tuple[OrderLineSchema, ...]
    quote: QuoteSchema | None
    total: Annotated[PriceSchema | None, describe_field("Null before there is a quote.")]
    owed: Annotated[PriceSchema | None, describe_field("What is still to be paid; below zero: to be given back.")]
    parcels: tuple[ShipmentSchema, ...]
    history: tuple[OrderEventSchema, ...]
    outgoing: tuple[PendingMessageSchema, ...]


class CheckoutResponse(ApiResponse, frozen=True, kw_only=True):
    """The current state of a checkout's orders."""

    link: str
    page: Annotated[str, describe_field("The same for people. Whoever has this address speaks for the buyer.")]
    orders: tuple[BuyerOrderSchema, ...]


class OrderEventRequest(ApiRequest, frozen=True, kw_only=True):
    """An order event submitted by the buyer."""

    order: OrderId
    step: Literal["order", "cancel", "receive", "return", "dispute", "settle", "pay", "say"]
    said: Annotated[
        dict[str, Any], describe_field("The fields of the step, as section 14.2 of the specification names them.")
    ] = field(default_factory=dict)
