"""API schemas for carts and the checkout.

An estimate is computed locally from the sellers' published records and is not binding. Checkout sends the orders to the
sellers; anyone with the resulting access token can then act as the buyer.
"""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, field

from coopnode.common.i18n import Message
from coopnode.common.money import format_money
from coopnode.common.schemas import ApiRequest, ApiResponse, Count, LatLonText, MemberId, describe_field
from coopnode.node.catalog.schemas import PriceSchema, SellerAbsenceName, UnitLabel, UnitPriceSchema
from coopnode.protocol.decimals import Quantity
from coopnode.protocol.limits import MAX_ORDER_LINES, MAX_TITLE_BYTES
from coopnode.shop.orders.schemas import (
    BuyerOrderSchema,
    CountryCode,
    CustomerInput,
    OrderItemInput,
    PostalAddress,
    RegionCode,
    TaxSchema,
    WeightTolerance,
)
from coopnode.shop.payments.schemas import (
    JointPaymentOfferSchema,
    JointPaymentSchema,
    PaymentMethodName,
    PaymentOptionSchema,
)
from coopnode.shop.shipping.schemas import DeliveryDaysSchema, ShippingMethodName, ShippingOptionSchema

_ListingText = Annotated[str, Meta(max_length=MAX_TITLE_BYTES)]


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
    unit_label: UnitLabel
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


class GoodsDescription(ApiRequest, frozen=True, kw_only=True, omit_defaults=True):
    """What a SKU stands for, as in its listing."""

    sku: _ListingText
    title: _ListingText
    unit: _ListingText | None = None
    pack_milli: Count | None = None
    fulfillment: _ListingText | None = None
    gtin: _ListingText | None = None
    weight_tolerance_bp: WeightTolerance = None


class UnmetMinimumSchema(ApiResponse, frozen=True, kw_only=True):
    """A shipping method that is left out only because the goods are below its minimum order value."""

    name: str
    minimum: PriceSchema
    missing: Annotated[PriceSchema, describe_field("Deposits, services and digital goods do not count toward it.")]
    tax_included: Annotated[bool, describe_field("Whether both amounts include tax.")]

    def describe(self, seller_name: str) -> Message:
        """Return the sentence that tells a buyer the minimum and what is missing."""
        values = {
            "name": seller_name,
            "method": self.name,
            "minimum": format_money(self.minimum.minor, self.minimum.currency),
            "missing": format_money(self.missing.minor, self.missing.currency),
        }
        if self.tax_included:
            return Message("“{method}” has a minimum order of {minimum}. Add {missing} of goods from {name}.", **values)
        return Message(
            "“{method}” has a minimum order of {minimum} before tax. Add {missing} of goods from {name}.", **values
        )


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
    goods: Annotated[tuple[GoodsDescription, ...], describe_field("To send back at checkout.")] = ()
    shipping_methods: tuple[ShippingOptionSchema, ...]
    selected_method: Annotated[int, describe_field("Index of the selected method in `shipping_methods`.")]
    payment_methods: Annotated[
        tuple[PaymentOptionSchema, ...],
        describe_field("The kind pickup applies only if the buyer collects the goods in person."),
    ]
    offers_shipping: Annotated[bool, describe_field("Whether the seller offers shipping.")]
    needs_location: Annotated[bool, describe_field("Whether local delivery is left out for lack of a location.")]
    unmet_minimums: Annotated[tuple[UnmetMinimumSchema, ...], describe_field("Nearest first.")] = ()
    collector: Annotated[MemberId | None, describe_field("With `consolidate`: the member that collects the goods.")]
    total: PriceSchema | None
    tax: Annotated[PriceSchema | None, describe_field("Tax included in the total.")]
    taxes: tuple[TaxSchema, ...] = ()
    has_unknown_tax: Annotated[
        bool, describe_field("An item has no tax rate for this address. The order may wait, and its total may rise.")
    ] = False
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
    earliest_date: Annotated[str, describe_field("The first day that the stops' pickup days allow, or empty.")] = ""
    delivery_days: Annotated[DeliveryDaysSchema | None, describe_field("Null if the route has no fixed days.")] = None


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
    joint_payment: Annotated[
        JointPaymentOfferSchema | None, describe_field("Null if each seller has to be paid separately.")
    ] = None


class MoneyInput(ApiRequest, frozen=True, kw_only=True):
    """An amount of money."""

    minor: Annotated[int, Meta(ge=0, le=10**15, description="In minor currency units, such as cents.")]
    currency: Annotated[str, Meta(pattern="^[A-Z]{3}$", description="ISO 4217.")]
    text: Annotated[str, describe_field("Ignored, so that an amount from a response can be sent back.")] = ""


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
    goods: Annotated[
        tuple[GoodsDescription, ...],
        Meta(
            max_length=MAX_ORDER_LINES,
            description="As in the cart estimate. If any has changed since, the buyer reviews the quote first.",
        ),
    ] = ()
    shipping_method: ShippingMethodName = ""
    payment_method: PaymentMethodName = ""
    note: Annotated[str, Meta(max_length=500, description="For the seller, who sees it when packing.")] = ""
    discount_key: Annotated[str, Meta(pattern="^([0-9a-f]{64})?$", description="As in the cart estimate.")] = ""
    delivery_date: Annotated[
        str,
        Meta(
            pattern="^([0-9]{4}-[0-9]{2}-[0-9]{2})?$",
            description=(
                "One of the shipping method's `delivery_days`; empty for the earliest. "
                "It is ignored if the method has none: ask for a day in `note`."
            ),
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
    discount_code: Annotated[
        str, Meta(max_length=100, description="For each order whose seller has it, unless it has a `discount_key`.")
    ] = ""
    access_token: Annotated[
        str,
        Meta(
            pattern="^([A-Za-z0-9_-]{28})?$",
            description=(
                "Access token and idempotency key: 21 random bytes in base64url. Repeating it does not "
                "create new orders. It takes the place of the `Idempotency-Key` header."
            ),
        ),
    ] = ""


class CheckoutResponse(ApiResponse, frozen=True, kw_only=True):
    """The current state of a checkout's orders."""

    access_token: str
    status_url: Annotated[str, describe_field("URL of the order status page. Anyone who has it can act as the buyer.")]
    orders: tuple[BuyerOrderSchema, ...]
    joint_payment: JointPaymentSchema | None = None
