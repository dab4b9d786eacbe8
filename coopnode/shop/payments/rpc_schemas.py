"""Requests and results of the RPC operations on payment methods and Stripe refunds."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Input
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.shop.invoices.bank_accounts import NationalFields


class PaymentMethodSettings(NationalFields, frozen=True):
    """One of this member's payment methods."""

    kind: str
    """One of pickup, door, invoice, transfer, link, check and stripe."""
    name: Annotated[str, Input("Name (optional)", max_length=100)] = ""
    """Defaults to the kind, which buyers see translated."""
    due_days: Annotated[int | None, Input("Days to pay", max_length=3)] = None
    """Days to pay, counted from the invoice for the kind invoice and otherwise from acceptance."""
    iban: str = ""
    """For transfer and invoice. Defaults to the account in the invoice settings."""
    bic: str = ""
    account_holder: Annotated[str, Input("Account holder", max_length=70)] = ""
    url: Annotated[str, Input("Payment page", "url", max_length=2000)] = ""
    """For link."""
    text: Annotated[str, Input("Instructions for the buyer (optional)", max_length=400)] = ""
    """Instructions for the buyer."""
    currency: Annotated[str, Input("Currency", "currency")] = ""
    """Restricts the method to orders in this currency."""
    members_only: bool = False
    shipping_methods: tuple[str, ...] = ()
    """For door: the shipping methods that it goes with; empty for all."""


class StripeProblem(Struct):
    """Why an order's Stripe payment or refund needs the seller's attention."""

    order: str
    message: Message


class PaymentMethodList(PublishResult):
    """The member's payment methods, in the order in which buyers see them."""

    payment_methods: list[PaymentMethodSettings]
    is_default: bool
    """Whether these are the defaults, because none are set up."""
    webhook_url: str
    """The URL to register with Stripe; empty without Stripe or without a public URL."""
    problems: list[StripeProblem]
    test_methods: list[str]
    """The names of the methods that are in their provider's test mode, and so take no real money."""


class ListPaymentMethods(RpcRequest[PaymentMethodList], tag="payment.list"):
    """List your payment methods, and any problems with card payments."""

    permission = Permission.PAYMENTS_READ


class AddPaymentMethod(RpcRequest[PublishResult], tag="payment.add"):
    """Add a payment method, or replace the one with the same name."""

    permission = Permission.BANK_DETAILS_WRITE
    sensitive_action = Message("Changed a payment method or its bank details")
    method: PaymentMethodSettings
    api_key: str = ""
    """For stripe: a secret or restricted key. Empty keeps the stored one."""
    webhook_secret: str = ""
    """For stripe: the signing secret of the webhook. Empty keeps the stored one."""


class RemovePaymentMethod(RpcRequest[PublishResult], tag="payment.remove"):
    """Stop offering a payment method. Orders that chose it can still be paid."""

    permission = Permission.BANK_DETAILS_WRITE
    sensitive_action = Message("Removed a payment method")
    name: str


class StripeOrderStatus(Struct):
    """The seller's view of an order that is paid through Stripe."""

    refundable: PriceSchema
    pending_refund: PriceSchema | None
    problem: Message | None


class RefundCardPayment(RpcRequest[PriceSchema], tag="payment.refund"):
    """Have Stripe pay money back. The refund is recorded on the order once Stripe confirms it."""

    permission = Permission.PAYMENTS_WRITE
    order: str
    amount_minor: int | None = None
    """By default, what the buyer has overpaid."""
    expected_version: int | None = None
    """As in `SubmitOrderAction`."""


class TransferView(Struct):
    """One transfer in a pain.001 file."""

    order: str
    name: str
    iban: str
    amount: PriceSchema


class TransferFile(Struct):
    """A pain.001 file and what it pays."""

    xml: str
    transfers: list[TransferView]
