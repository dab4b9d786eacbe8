"""API schemas for orders."""

from __future__ import annotations

from decimal import Decimal
from typing import Annotated, Any, Literal

from msgspec import Meta, field

from coopnode.common.schemas import ApiRequest, ApiResponse, Count, HexHash, MemberId, TimestampMs, describe_field
from coopnode.node.catalog.schemas import PriceSchema, UnitLabel, UnitPriceSchema
from coopnode.protocol.decimals import Quantity
from coopnode.shop.legal.schemas import LegalTextVersion
from coopnode.shop.payments.schemas import OrderPaymentSchema, PaymentOptionSchema
from coopnode.shop.shipping.schemas import ShippingOptionSchema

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


WeightTolerance = Annotated[
    int | None,
    describe_field("Set for goods billed by final weight: how far it may exceed the quantity, in basis points."),
]
DisplayStatus = Annotated[
    str,
    describe_field(
        "What both sides are shown: `status`, or one of awaiting_approval, awaiting_payment, partly_fulfilled, ready, "
        "delivered, expired, quote_requested and order_pending. A combined delivery adds packed and awaiting_stops."
    ),
]


class OrderItemInput(ApiRequest, frozen=True, kw_only=True):
    """A SKU and quantity."""

    sku: Sku
    quantity: OrderQuantity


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


class TaxSchema(ApiResponse, frozen=True, kw_only=True):
    """One of the taxes in a total."""

    name: Annotated[str, describe_field("Such as GST. Empty if the seller has not named it.")]
    place: Annotated[str, describe_field("ISO 3166 code of the country or state that levies it, if stated.")]
    percent: str
    net: Annotated[PriceSchema, describe_field("The amount that is taxed.")]
    tax: PriceSchema


class RequestedItemSchema(ApiResponse, frozen=True, kw_only=True):
    """An item that the buyer has asked for."""

    sku: str
    title: str
    quantity: Quantity
    unit_label: UnitLabel = ""


class OrderLineSchema(ApiResponse, frozen=True, kw_only=True):
    """An order line with its fulfillment quantities."""

    line: Annotated[int, describe_field("Line number, used in order events.")]
    sku: str
    title: str
    quantity: Annotated[Quantity, describe_field("Quantity currently billable.")]
    unit_price: UnitPriceSchema
    amount: PriceSchema
    unit: Annotated[str, describe_field("Unit of measure for goods not sold by the piece (UN/ECE Recommendation 20).")]
    unit_label: UnitLabel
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
    selected_method: Annotated[
        int | None,
        describe_field(
            "Index of the ordered shipping method, or else of the one that "
            "`place_order` defaults to; null if it is gone."
        ),
    ] = 0
    selected_payment: Annotated[int | None, describe_field("The same for the payment method.")] = None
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
    unit_label: UnitLabel
    previous_quantity: Annotated[Quantity, describe_field("0 for an added line.")]
    quantity: Quantity
    unit_price: UnitPriceSchema
    amount: AmountChangeSchema


class AmendmentSchema(ApiResponse, frozen=True, kw_only=True):
    """The seller's change to an accepted order."""

    id: Annotated[str, describe_field("Send it as `amendment` with accept_amendment or reject_amendment.")]
    reason: str
    needs_consent: bool
    declining_cancels: Annotated[bool, describe_field("If the buyer declines, what has not shipped is canceled.")]
    is_shortage: Annotated[bool, describe_field("It offers a substitute. Declining cancels the missing goods.")]
    lines: tuple[AmendedLineSchema, ...]
    discount: AmountChangeSchema
    shipping_fee: AmountChangeSchema
    total: AmountChangeSchema

    @property
    def only_adds_goods(self) -> bool:
        """Whether a second order could take the amendment's place."""
        return bool(self.lines) and all(line.quantity > line.previous_quantity for line in self.lines)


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


class BuyerInvoiceSchema(ApiResponse, frozen=True, kw_only=True):
    """An invoice or credit note. Download it from `/api/v1/orders/{access_token}/{order}/invoices/{number}`."""

    number: str
    issued_ms: TimestampMs
    due_ms: TimestampMs | None
    total: PriceSchema


class InvoiceFileRequest(ApiRequest, frozen=True, kw_only=True):
    """Which file to download."""

    kind: Literal["invoice", "credit_note"] = "invoice"
    format: Annotated[
        Literal["pdf", "ubl", "cii", "peppol"],
        describe_field("peppol: the UBL file, refused unless it follows Peppol BIS Billing 3."),
    ] = "pdf"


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
    requested_items: Annotated[
        tuple[RequestedItemSchema, ...], describe_field("What was asked for. Show it while there are no `lines`.")
    ] = ()
    lines: Annotated[tuple[OrderLineSchema, ...], describe_field("Empty until the seller has quoted.")]
    discounts: tuple[OrderDiscountSchema, ...]
    quote: QuoteSchema | None
    pending_amendment: Annotated[AmendmentSchema | None, describe_field("A change that needs the buyer's consent.")]
    total: Annotated[PriceSchema | None, describe_field("With the selected shipping, if any. Null until quoted.")]
    balance_due: Annotated[PriceSchema | None, describe_field("Balance due; negative if a refund is due.")]
    payment: OrderPaymentSchema
    delivery_date: Annotated[str, describe_field("The agreed delivery or pickup day as YYYY-MM-DD, or empty.")]
    shipments: tuple[ShipmentSchema, ...]
    invoices: tuple[BuyerInvoiceSchema, ...]
    credit_notes: tuple[BuyerInvoiceSchema, ...]
    legal_texts: Annotated[tuple[LegalTextVersion, ...], describe_field("The seller's texts that apply to the order.")]
    history: tuple[OrderEventSchema, ...]
    version: Annotated[Count, describe_field("Increases with each event that changes the order.")]
    pending_messages: tuple[PendingMessageSchema, ...]
    taxes: tuple[TaxSchema, ...] = ()


EVENT_DATA_EXAMPLES: dict[str, dict[str, Any]] = {
    "place_order": {"quote": "<quote.id>", "shipping_method": 0, "total_minor": 950},
    "cancel": {"lines": [[0, 1]], "reason": "Too many"},
    "accept_amendment": {"amendment": "<pending_amendment.id>"},
    "reject_amendment": {"amendment": "<pending_amendment.id>"},
    "receive": {"shipment": 1},
    "request_return": {"lines": [[0, "0.35"]], "reason": "Damaged"},
    "withdraw": {"lines": [[0, 1]]},
    "dispute": {"text": "The parcel was empty."},
    "close_dispute": {},
    "report_payment": {"amount_minor": 950},
    "request_payment_link": {},
    "comment": {"text": "Please ring twice."},
}
"""By action, for the OpenAPI document and for error messages."""
_EVENT_DATA_PROPERTIES = {
    "lines": {
        "type": "array",
        "items": {"type": "array", "items": {"type": ["integer", "string"]}, "minItems": 2, "maxItems": 2},
        "description": 'Pairs of `line` and quantity, such as [[0, 2], [1, "0.35"]]. Only request_return needs it.',
    },
    "quote": {"type": "string", "description": "`id` of the order's `quote`."},
    "shipping_method": {"type": "integer", "description": "Index into the quote's shipping methods."},
    "payment_method": {"type": "integer", "description": "Index into the quote's payment methods."},
    "delivery_date": {"type": "string", "description": "One of that shipping method's `delivery_days`."},
    "total_minor": {"type": "integer", "description": "The total with that shipping method."},
    "amendment": {"type": "string", "description": "`id` of the order's `pending_amendment`."},
    "shipment": {"type": "integer", "description": "`number` of a shipment."},
    "amount_minor": {"type": "integer", "description": "Default: what is outstanding."},
    "reason": {"type": "string"},
    "text": {"type": "string"},
}
_EventData = Annotated[
    dict[str, Any],
    describe_field("The event's fields, as defined in protocol/spec/orders.md. The operation has examples."),
    Meta(extra_json_schema={"properties": _EVENT_DATA_PROPERTIES}),
]


BuyerAction = Literal[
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


class OrderEventRequest(ApiRequest, frozen=True, kw_only=True):
    """An order event submitted by the buyer."""

    order: OrderId
    action: BuyerAction
    data: _EventData = field(default_factory=dict)
    expected_version: Annotated[Count | None, describe_field("Fail unless the order has this `version`.")] = None
