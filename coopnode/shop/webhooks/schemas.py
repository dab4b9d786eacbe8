"""A sale as other systems see it, and the payload of order webhooks."""

from __future__ import annotations

from datetime import datetime
from typing import Annotated, Literal

from coopnode.common.schemas import ApiResponse, MemberId, TimestampMs, describe_field
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.shop.orders import rpc_schemas
from coopnode.shop.orders import schemas as order_schemas
from coopnode.shop.orders.schemas import TaxSchema
from coopnode.shop.payments.schemas import OrderPaymentSchema
from coopnode.shop.shipping.schemas import ShippingOptionSchema


class AdminOrder(ApiResponse, frozen=True, kw_only=True):
    """One of your sales. Amounts are null until it has a quote."""

    id: order_schemas.OrderId
    number: Annotated[str, describe_field("Empty until the order is accepted.")]
    purchase_order_number: Annotated[str, describe_field("The buyer's own order number.")]
    status: Literal[
        "new", "requested", "quoted", "ordered", "accepted", "shipped", "received", "completed", "rejected", "canceled"
    ]
    display_status: order_schemas.DisplayStatus
    version: Annotated[int, describe_field("Increases with each change other than a comment or an erasure.")]
    created_at_ms: TimestampMs
    updated_at_ms: TimestampMs
    member: Annotated[MemberId, describe_field("The member that bought, or on whose site a guest did.")]
    member_name: str
    for_guest: bool
    customer: rpc_schemas.CustomerDetails
    currency: str
    lines: list[rpc_schemas.OrderLineView]
    discounts: list[order_schemas.OrderDiscountSchema]
    pending_amendment: Annotated[
        order_schemas.AmendmentSchema | None, describe_field("Your change that waits for the buyer's consent.")
    ]
    shipping_method: ShippingOptionSchema | None
    delivery_date: Annotated[str, describe_field("The agreed delivery or pickup day as YYYY-MM-DD, or empty.")]
    note: Annotated[str, describe_field("What the buyer wrote when ordering.")]
    net: PriceSchema | None
    tax_rates: list[rpc_schemas.TaxRateTotal]
    taxes: tuple[TaxSchema, ...]
    tax_exemption: Annotated[str, describe_field("The UNCL 5305 category if the order is wholly or partly tax-free.")]
    total: PriceSchema | None
    paid: PriceSchema | None
    refunded: PriceSchema | None
    balance_due: Annotated[PriceSchema | None, describe_field("Negative if a refund is due.")]
    on_statement: Annotated[bool, describe_field("Whether it is paid through the co-op's monthly statement.")]
    payment: OrderPaymentSchema
    shipments: list[order_schemas.ShipmentSchema]
    invoices: list[rpc_schemas.InvoiceSummary]
    credit_notes: list[rpc_schemas.InvoiceSummary]
    next_action: Annotated[
        str, describe_field("The order event expected from you, or empty. `correct_customer` asks for erasure.")
    ]
    history: list[order_schemas.OrderEventSchema]


class OrderWebhookPayload(ApiResponse, frozen=True, kw_only=True):
    """The body of an `order.*` webhook."""

    type: Annotated[str, describe_field("Event type, such as `order.placed`.")]
    timestamp: Annotated[datetime, describe_field("When the event happened.")]
    data: Annotated[AdminOrder, describe_field("The order at the time of the delivery.")]
