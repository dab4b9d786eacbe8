"""API schemas for carts, checkout and orders.

An estimate is computed locally from the sellers' published records and is not binding. Checkout sends the orders to the
sellers; anyone with the resulting access token can then act as the buyer.
"""

from __future__ import annotations

from decimal import Decimal
from typing import Annotated, Any, Literal

from msgspec import Meta, field

from coopnode.common.schemas import (
    ApiRequest,
    ApiResponse,
    Count,
    HexHash,
    LatLonText,
    MemberId,
    TimestampMs,
    describe_field,
)
from coopnode.node.catalog.schemas import PriceSchema, SellerAbsenceName, UnitPriceSchema
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.limits import MAX_ORDER_LINES
from coopnode.shop.legal.schemas import LegalTextVersion
from coopnode.shop.payments.schemas import OrderPaymentSchema, PaymentMethodName, PaymentOptionSchema

Sku = Annotated[str, Meta(min_length=1, max_length=64)]
OrderQuantity = Annotated[
    Annotated[int, Meta(ge=1, le=100_000)] | Decimal,
    describe_field('Units of sale. Goods sold by measure take up to three decimals, as in "0.35" or 0.35.'),
]
CountryCode = Annotated[str, Meta(pattern="^([A-Z]{2})?$", description="ISO 3166-1 alpha-2 country code.")]
RegionCode = Annotated[
    str, Meta(max_length=3, description="State or province code, such as NY, where tax depends on it.")
]
OrderId = Annotated[str, Meta(pattern="^[0-9a-f]{32}$", description="Order ID.")]
ShippingMethodName = Annotated[
    str, Meta(max_length=120, description="Shipping method name; empty selects the cheapest.")
]
ShippingKindName = Annotated[
    Literal["ship", "pickup", "hub", "none"],
    describe_field(
        "ship: shipped. pickup: picked up by the buyer. hub: delivered by another member. "
        "none: only services and digital goods."
    ),
]


WeightTolerance = Annotated[
    int | None,
    describe_field("Set for goods billed by final weight: how far it may exceed the quantity, in basis points."),
]
DisplayStatus = Annotated[
    str,
    describe_field(
        "What both sides are shown: `status`, or one of awaiting_approval, awaiting_payment, partly_fulfilled, ready, "
        "delivered and expired."
    ),
]


class OrderItemInput(ApiRequest, frozen=True, kw_only=True):
    """A SKU and quantity."""

    sku: Sku
    quantity: OrderQuantity


class CartItemInput(OrderItemInput, frozen=True, kw_only=True):
    """A seller, SKU and quantity."""

    member: MemberId


class CartEstimateRequest(ApiRequest, frozen=True, kw_only=True):
    """Cart contents and destination."""

    items: Annotated[tuple[CartItemInput, ...], Meta(min_length=1, max_length=MAX_ORDER_LINES)]
    shipping_methods: Annotated[
        dict[MemberId, ShippingMethodName], describe_field("Selected shipping method by seller.")
    ] = field(default_factory=dict)
    near: LatLonText = ""
    country: CountryCode = ""
    region: RegionCode = ""
    postcode: Annotated[str, Meta(max_length=16)] = ""
    vat_id: Annotated[str, Meta(max_length=30, description="Of a business customer.")] = ""
    discount_code: Annotated[str, Meta(max_length=100, description="A code of one of the sellers.")] = ""
    consolidate: Annotated[bool, describe_field("Whether to use the consolidated delivery that saves the most.")] = (
        False
    )


class CartLineSchema(ApiResponse, frozen=True, kw_only=True):
    """One line of a cart."""

    sku: str
    title: str
    unit: Annotated[str, describe_field("Unit of measure for goods not sold by the piece (UN/ECE Recommendation 20).")]
    requested_quantity: Quantity
    quantity: Annotated[Quantity, describe_field("Quantity that can be supplied; 0 if none.")]
    unavailable_reason: Annotated[
        str,
        describe_field(
            "Why the line differs from the request: unknown_sku, no_price, sold_out, limited_stock, minimum_quantity, "
            "quantity_step, other_currency, seller_away. Empty if it does not."
        ),
    ]
    unit_price: UnitPriceSchema | None
    amount: PriceSchema | None
    tax_included: Annotated[bool, describe_field("False if tax is added to the line prices. Totals always include it.")]
    discounts: Annotated[tuple[str, ...], describe_field("Names of the applied discounts.")]
    tier_quantity: Annotated[int | None, describe_field("Minimum quantity of the applied price tier.")]
    deposit: Annotated[PriceSchema | None, describe_field("Refundable deposit, in addition to `amount`.")] = None
    weight_tolerance_bp: WeightTolerance = None


class DeliveryDaysSchema(ApiResponse, frozen=True, kw_only=True):
    """The days on which a shipping method is available."""

    dates: Annotated[tuple[str, ...], describe_field("YYYY-MM-DD in the seller's time zone, earliest first.")]
    hours: str
    cutoff_ms: Annotated[TimestampMs | None, describe_field("In a cart: when orders for the first date close.")] = None
    time_zone: Annotated[str, describe_field("In a cart: the seller's IANA time zone.")] = ""


class ShippingOptionSchema(ApiResponse, frozen=True, kw_only=True):
    """An available shipping method."""

    name: str
    kind: ShippingKindName
    fee: PriceSchema
    total: Annotated[PriceSchema, describe_field("Goods plus shipping.")]
    days: Annotated[tuple[int, int] | None, describe_field("Minimum and maximum delivery time in days.")] = None
    location: Annotated[str, describe_field("Pickup location.")] = ""
    delivery_days: Annotated[DeliveryDaysSchema | None, describe_field("Null unless it has fixed days.")] = None


class SellerCartSchema(ApiResponse, frozen=True, kw_only=True):
    """One seller's part of a cart, which becomes a separate order."""

    member: MemberId
    member_name: str
    absence: SellerAbsenceName = ""
    currency: str
    needs_quote: Annotated[
        bool, describe_field("This node does not replicate the seller's listings, so prices require a quote.")
    ]
    lines: tuple[CartLineSchema, ...]
    shipping_methods: tuple[ShippingOptionSchema, ...]
    selected_method: Annotated[int, describe_field("Index of the selected method in `shipping_methods`.")]
    payment_methods: Annotated[
        tuple[PaymentOptionSchema, ...],
        describe_field("The kind pickup applies only if the buyer collects the goods in person."),
    ]
    offers_shipping: Annotated[bool, describe_field("Whether the seller offers shipping.")]
    needs_location: Annotated[bool, describe_field("Whether local delivery is left out for lack of a location.")]
    collector: Annotated[MemberId | None, describe_field("With `consolidate`: the member that collects the goods.")]
    total: PriceSchema | None
    tax: Annotated[PriceSchema | None, describe_field("Tax included in the total.")]
    tax_depends_on: Annotated[
        tuple[str, ...], describe_field("Which of `region` and `postcode` the seller's tax depends on in this country.")
    ] = ()
    exemption_reason: Annotated[str, describe_field("Why a business customer is charged no tax, if so.")] = ""

    discount_code: Annotated[str, describe_field("The discount code that applies, if any.")] = ""
    discount_key: Annotated[str, describe_field("Stands for that code at checkout.")] = ""
    discount: Annotated[PriceSchema | None, describe_field("What the code takes off the total; negative.")] = None
    discount_error: Annotated[str, describe_field("Why this seller's code does not apply.")] = ""


class PickupStopSchema(ApiResponse, frozen=True, kw_only=True):
    """A seller visited on a pickup route."""

    member: MemberId
    member_name: str
    weight_g: int
    share: Annotated[
        PriceSchema, describe_field("This stop's share of the route cost, in proportion to its own shipping fee.")
    ]


class ConsolidatedDeliverySchema(ApiResponse, frozen=True, kw_only=True):
    """A delivery in which one member collects goods from several sellers."""

    member: MemberId
    member_name: str
    name: Annotated[
        str,
        describe_field(
            "To book it, order quantity 1 of this SKU from the member, with the shipping method of the same name."
        ),
    ]
    cost: PriceSchema
    savings: Annotated[PriceSchema, describe_field("Savings compared with separate shipments.")]
    distance_m: Count
    stops: tuple[PickupStopSchema, ...]


class CartEstimateResponse(ApiResponse, frozen=True, kw_only=True):
    """The estimated cost of a cart."""

    seller_carts: tuple[SellerCartSchema, ...]
    consolidated_delivery: Annotated[
        ConsolidatedDeliverySchema | None,
        describe_field(
            "The consolidated delivery that saves the most; null if none saves money or the location is unknown."
        ),
    ]
    totals: Annotated[tuple[PriceSchema, ...], describe_field("Grand totals, one per currency.")]


class MoneyInput(ApiRequest, frozen=True, kw_only=True):
    """An amount of money."""

    minor: Annotated[int, Meta(ge=0, le=10**15, description="In minor currency units, such as cents.")]
    currency: Annotated[str, Meta(pattern="^[A-Z]{3}$", description="ISO 4217.")]


class PickupStopInput(ApiRequest, frozen=True, kw_only=True):
    """A seller to collect goods from on a pickup route."""

    member: MemberId
    weight_g: Annotated[int, Meta(ge=0, le=10**9)]


class StorefrontRefInput(ApiRequest, frozen=True, kw_only=True):
    """Identifies a storefront by its owner and URL slug."""

    member: MemberId
    storefront: Annotated[str, Meta(min_length=1, max_length=96, description="The storefront's URL slug.")]


class SellerOrderInput(ApiRequest, frozen=True, kw_only=True):
    """An order for one seller."""

    member: MemberId
    items: Annotated[tuple[OrderItemInput, ...], Meta(min_length=1, max_length=MAX_ORDER_LINES)]
    max_total: Annotated[
        MoneyInput | None,
        describe_field(
            "Price limit: the order is placed automatically if everything is available and the total with "
            "shipping is within it. Null: the buyer reviews the quote first."
        ),
    ] = None
    shipping_method: ShippingMethodName = ""
    payment_method: PaymentMethodName = ""
    discount_key: Annotated[str, Meta(pattern="^([0-9a-f]{64})?$", description="As in the cart estimate.")] = ""
    delivery_date: Annotated[
        str,
        Meta(
            pattern="^([0-9]{4}-[0-9]{2}-[0-9]{2})?$",
            description="One of the shipping method's `delivery_days`; empty for the earliest.",
        ),
    ] = ""
    collector: Annotated[
        str,
        Meta(
            pattern="^([0-9a-f]{40})?$",
            description=(
                "The member that collects the goods on a pickup route; `shipping_method` must be a pickup method."
            ),
        ),
    ] = ""
    stops: Annotated[
        tuple[PickupStopInput, ...],
        Meta(
            max_length=10,
            description="The sellers to collect from, if this order books a pickup route. That order must come last.",
        ),
    ] = ()
    referrer: Annotated[
        StorefrontRefInput | None, describe_field("The referring storefront, which earns a commission from the seller.")
    ] = None


class PostalAddress(ApiRequest, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """A billing or shipping address."""

    name: Annotated[str, Meta(max_length=120, description="Person or company. Default: the customer's name.")] = ""
    street: Annotated[str, Meta(max_length=500, description="Street and number; may have several lines.")] = ""
    postcode: Annotated[str, Meta(max_length=16)] = ""
    city: Annotated[str, Meta(max_length=100)] = ""
    region: RegionCode = ""
    country: CountryCode = ""


class CustomerInput(ApiRequest, frozen=True, kw_only=True, omit_defaults=True):
    """Customer details, sent encrypted to the sellers. Shipping needs an email address or a phone number."""

    name: Annotated[str, Meta(min_length=1, max_length=100)]
    email: Annotated[str, Meta(max_length=200)] = ""
    phone: Annotated[str, Meta(max_length=40)] = ""
    vat_id: Annotated[
        str,
        Meta(
            max_length=20,
            description="For business customers; some sellers do not charge them tax on cross-border sales.",
        ),
    ] = ""
    peppol: Annotated[str, Meta(max_length=60, description="Peppol address for invoices, as scheme:identifier.")] = ""


class CheckoutRequest(ApiRequest, frozen=True, kw_only=True):
    """The orders to place and the customer's details."""

    orders: Annotated[tuple[SellerOrderInput, ...], Meta(min_length=1, max_length=20)]
    customer: CustomerInput
    shipping_address: Annotated[
        PostalAddress | None,
        describe_field("Required unless all orders are picked up. Its country decides shipping rates and tax."),
    ] = None
    billing_address: Annotated[
        PostalAddress | None,
        describe_field("Who invoices are made out to. Default: the customer at the shipping address."),
    ] = None
    near: LatLonText = ""
    country: CountryCode = ""
    access_token: Annotated[
        str,
        Meta(
            pattern="^([A-Za-z0-9_-]{28})?$",
            description=(
                "Access token and idempotency key: 21 random bytes in base64url. Repeating it does not "
                "create new orders."
            ),
        ),
    ] = ""


class OrderLineSchema(ApiResponse, frozen=True, kw_only=True):
    """An order line with its fulfillment quantities."""

    line: Annotated[int, describe_field("Line number, used in order events.")]
    sku: str
    title: str
    quantity: Annotated[Quantity, describe_field("Quantity currently billable.")]
    unit_price: UnitPriceSchema
    amount: PriceSchema
    unit: Annotated[str, describe_field("Unit of measure for goods not sold by the piece (UN/ECE Recommendation 20).")]
    is_deposit: Annotated[bool, describe_field("Whether this is the refundable deposit for the line before it.")]
    weight_tolerance_bp: WeightTolerance
    fulfillment: Annotated[str, describe_field("digital or service; empty for physical goods.")]
    accepted: Quantity
    canceled: Quantity
    fulfilled: Annotated[Quantity, describe_field("Quantity in shipments.")]
    received: Quantity
    returning: Quantity
    returned: Quantity


class QuoteSchema(ApiResponse, frozen=True, kw_only=True):
    """The seller's quote."""

    id: HexHash
    until_ms: TimestampMs
    reserved_until_ms: Annotated[
        TimestampMs | None, describe_field("When the stock reservation expires; null if nothing is reserved.")
    ]
    unavailable: Annotated[
        tuple[tuple[str, str], ...], describe_field("(SKU, reason) for items that cannot be supplied as requested.")
    ]
    shipping_methods: tuple[ShippingOptionSchema, ...]
    payment_methods: tuple[PaymentOptionSchema, ...]
    requested_date: Annotated[str, describe_field("The delivery or pickup day that the buyer asked for.")] = ""
    unavailable_date: Annotated[str, describe_field("The same day, if it can no longer be ordered.")] = ""


class OrderDiscountSchema(ApiResponse, frozen=True, kw_only=True):
    """An amount that the seller has taken off the goods after accepting the order."""

    reason: str
    amount: Annotated[PriceSchema, describe_field("Negative; includes tax.")]


class AmountChangeSchema(ApiResponse, frozen=True, kw_only=True):
    """An amount before and after an amendment."""

    before: PriceSchema
    after: PriceSchema


class AmendedLineSchema(ApiResponse, frozen=True, kw_only=True):
    """A line whose quantity or unit price an amendment changes."""

    sku: str
    title: str
    unit: str
    previous_quantity: Annotated[Quantity, describe_field("0 for an added line.")]
    quantity: Quantity
    unit_price: UnitPriceSchema
    amount: AmountChangeSchema


class AmendmentSchema(ApiResponse, frozen=True, kw_only=True):
    """The seller's change to an accepted order."""

    id: Annotated[str, describe_field("Send it as `amendment` with accept_amendment or reject_amendment.")]
    reason: str
    needs_consent: bool
    lines: tuple[AmendedLineSchema, ...]
    discount: AmountChangeSchema
    shipping_fee: AmountChangeSchema
    total: AmountChangeSchema


class ShipmentSchema(ApiResponse, frozen=True, kw_only=True):
    """A shipment."""

    number: int
    status: Literal["ready", "shipped", "delivered"]
    received: bool
    lines: Annotated[tuple[tuple[int, Quantity], ...], describe_field("(line number, quantity)")]
    eta_ms: Annotated[TimestampMs | None, describe_field("Expected arrival.")] = None
    carrier: str = ""
    tracking_number: str = ""
    location: str = ""
    text: str = ""


class OrderEventSchema(ApiResponse, frozen=True, kw_only=True):
    """An event in an order's history."""

    side: Literal["buyer", "seller"]
    action: str | None
    sent_at_ms: TimestampMs
    text: str
    rejection_reason: Annotated[str | None, describe_field("Why the event was ignored.")]


class PendingMessageSchema(ApiResponse, frozen=True, kw_only=True):
    """A message not yet delivered to the seller."""

    since_ms: TimestampMs
    next_attempt_ms: Annotated[TimestampMs, describe_field("Time of the next attempt.")]
    attempts: Count


class BuyerOrderSchema(ApiResponse, frozen=True, kw_only=True):
    """The buyer's view of an order."""

    id: OrderId
    member: MemberId
    member_name: str
    status: Literal[
        "requested", "quoted", "ordered", "accepted", "shipped", "received", "completed", "rejected", "canceled"
    ]
    display_status: DisplayStatus
    number: Annotated[str, describe_field("The seller's order number; empty until the order is accepted.")]
    next_action: Annotated[str, describe_field("The event expected next from the buyer.")]
    allowed_actions: Annotated[tuple[str, ...], describe_field("The events that the buyer can currently submit.")]
    max_total: Annotated[PriceSchema | None, describe_field("The buyer's price limit, while it applies.")]
    lines: tuple[OrderLineSchema, ...]
    discounts: tuple[OrderDiscountSchema, ...]
    quote: QuoteSchema | None
    pending_amendment: Annotated[AmendmentSchema | None, describe_field("A change that needs the buyer's consent.")]
    total: Annotated[PriceSchema | None, describe_field("Null until there is a quote.")]
    balance_due: Annotated[PriceSchema | None, describe_field("Balance due; negative if a refund is due.")]
    payment: OrderPaymentSchema
    delivery_date: Annotated[str, describe_field("The agreed delivery or pickup day as YYYY-MM-DD, or empty.")]
    shipments: tuple[ShipmentSchema, ...]
    legal_texts: Annotated[tuple[LegalTextVersion, ...], describe_field("The seller's texts that apply to the order.")]
    history: tuple[OrderEventSchema, ...]
    pending_messages: tuple[PendingMessageSchema, ...]


class CheckoutResponse(ApiResponse, frozen=True, kw_only=True):
    """The current state of a checkout's orders."""

    access_token: str
    status_url: Annotated[str, describe_field("URL of the order status page. Anyone who has it can act as the buyer.")]
    orders: tuple[BuyerOrderSchema, ...]


class OrderEventRequest(ApiRequest, frozen=True, kw_only=True):
    """An order event submitted by the buyer."""

    order: OrderId
    action: Literal[
        "place_order",
        "cancel",
        "accept_amendment",
        "reject_amendment",
        "receive",
        "request_return",
        "withdraw",
        "dispute",
        "close_dispute",
        "report_payment",
        "request_payment_link",
        "comment",
    ]
    data: Annotated[dict[str, Any], describe_field("The event's fields, as defined in protocol/spec/orders.md.")] = (
        field(default_factory=dict)
    )


class TransferFileRequest(ApiRequest, frozen=True, kw_only=True):
    """The buyer's account, from which a checkout's bank transfers are paid. It is not stored."""

    account_holder: Annotated[str, Meta(min_length=1, max_length=70)]
    iban: Annotated[str, Meta(min_length=15, max_length=42)]
    bic: Annotated[str, Meta(max_length=11)] = ""
    execution_date: Annotated[str, Meta(max_length=10, description="Such as 2027-01-15; empty for today.")] = ""
