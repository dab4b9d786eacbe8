"""Requests and results for joint payments."""

from __future__ import annotations

from typing import Annotated, Literal

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.shop.payments.rpc_schemas import StripeOrderStatus
from coopnode.shop.payments.schemas import JointPaymentSchema

PAGE_SIZE = 50
MANUAL_METHODS = ("transfer", "cash", "card", "check", "link")
_Day = Annotated[str, Option("When the money moved, such as 2027-01-31. Default: today.")]


class CollectingAccountView(Struct):
    """The license and balance with one other member, in one role and currency."""

    role: Literal["seller", "collector"]
    member: str
    member_name: str
    limit: PriceSchema | None
    """None without a license."""
    advance_only: bool
    is_accepted: bool
    """Whether the collector has agreed."""
    is_paused: bool
    """Whether this member has to confirm or grant the license again, after a recovery."""
    owed: PriceSchema
    """By the collector. Negative if the seller owes them for refunds."""
    unpaid: PriceSchema
    """By buyers, for accepted orders. It counts toward the limit too."""


class JointPaymentSummary(Struct):
    """A joint payment in a list."""

    reference: str
    sellers: str
    total: PriceSchema
    status: str
    created_at_ms: int
    needs_follow_up: bool


class JointPaymentList(Struct):
    """The licenses, and a page of the payments that this member collects."""

    accounts: list[CollectingAccountView]
    payments: list[JointPaymentSummary]
    total: int


class CoveredOrderView(Struct):
    """An order's part in a joint payment."""

    member_name: str
    number: str
    status: str
    amount: PriceSchema
    collected: PriceSchema


class JointPaymentView(Struct):
    """A joint payment as its collector sees it."""

    joint: JointPaymentSchema
    customer: str
    """Empty once it is erased."""
    orders: list[CoveredOrderView]
    is_incomplete: bool
    """Whether a restore has lost an order that its seller has not returned."""
    advances: list[str]
    """A warning for each seller whose refund the collector would pay with their own money."""
    releasable: PriceSchema
    """How much of a refund would pay other orders with `ApplyJointRefund`."""
    follow_up: str
    """What the collector has to look after, or ""."""
    stripe: StripeOrderStatus | None
    version: int


class ListJointPayments(RpcRequest[JointPaymentList], tag="joint_payment.list"):
    """Show who collects for whom and owes how much, and the payments that you collect."""

    permission = Permission.PAYMENTS_READ
    query: Annotated[str, Option("Only payments with this reference or seller.")] = ""
    page: Annotated[int, Option("Which page of payments to show.", limits=(1, None))] = 1


class GrantCollectingLicense(RpcRequest[PublishResult], tag="joint_payment.license"):
    """Let MEMBER collect for orders on their site, until they owe you LIMIT.

    A buyer who pays them has paid you, even if you never get the money.
    """

    permission = Permission.BANK_DETAILS_WRITE
    sensitive_action = Message("Licensed another member to collect payments")
    member: Annotated[str, Input("Member")]
    limit: Annotated[str, Input("Most that they may owe you", "amount")]
    currency: Annotated[str, Option("Default: your currency.", kind="currency"), Input("Currency", "currency")] = ""
    pay_later: Annotated[bool, Option("Also by invoice or in person, so that you may hand over unpaid goods.")] = False


class RevokeCollectingLicense(RpcRequest[PublishResult], tag="joint_payment.revoke"):
    """End MEMBER's license. They still collect for the orders that you have accepted."""

    permission = Permission.PAYMENTS_WRITE
    member: str


class StartCollecting(RpcRequest[PublishResult], tag="joint_payment.accept"):
    """Offer buyers on your site to pay you for MEMBER's orders.

    This can need a payment license, or make you liable for their sales tax. You bear chargebacks and card fees.
    """

    permission = Permission.BANK_DETAILS_WRITE
    member: str


class StopCollecting(RpcRequest[PublishResult], tag="joint_payment.stop"):
    """Stop collecting for MEMBER's new orders."""

    permission = Permission.PAYMENTS_WRITE
    member: str


class GetJointPayment(RpcRequest[JointPaymentView], tag="joint_payment.show"):
    """Show the joint payment with REFERENCE."""

    permission = Permission.PAYMENTS_READ
    reference: str


class RecordJointPayment(RpcRequest[JointPaymentView], tag="joint_payment.record"):
    """Record money that a buyer has paid you. The receipts that this sends to the sellers are final."""

    permission = Permission.PAYMENTS_WRITE
    reference: str
    amount: Annotated[str, Option("Default: all that is due.")] = ""
    method: Annotated[str, Option("Default: as the buyer chose.", choices=MANUAL_METHODS)] = ""
    date: _Day = ""
    expected_version: int | None = None
    """As in `SubmitOrderAction`."""


class RefundJointPayment(RpcRequest[JointPaymentView], tag="joint_payment.refund"):
    """Record money that you have paid back. Without --method, a card payment is refunded through Stripe."""

    permission = Permission.PAYMENTS_WRITE
    reference: str
    amount: Annotated[str, Option("Default: the refund that is due. The buyer owes you any excess again.")] = ""
    currency: Annotated[str, Option("For money that arrived in another currency.", kind="currency")] = ""
    method: Annotated[str, Option("Default: as the buyer chose.", choices=MANUAL_METHODS)] = ""
    date: _Day = ""
    expected_version: int | None = None
    """As in `SubmitOrderAction`."""


class ApplyJointRefund(RpcRequest[JointPaymentView], tag="joint_payment.apply_refund"):
    """Let a refund that you have not sent pay the buyer's other orders. That is final."""

    permission = Permission.PAYMENTS_WRITE
    reference: str
    expected_version: int | None = None
    """As in `SubmitOrderAction`."""


class ConfirmRemittance(RpcRequest[PriceSchema], tag="joint_payment.received"):
    """Confirm that your collector MEMBER has paid you AMOUNT directly. It comes off this month's statement."""

    permission = Permission.PAYMENTS_WRITE
    member: str
    amount: str
    currency: Annotated[str, Option("Default: your currency.", kind="currency")] = ""
    date: _Day = ""
    repayment: Annotated[bool, Option("MEMBER is the seller, and has paid back what you passed on.")] = False
    expected_minor: int | None = None
    """What the collector owed when the form was shown, so that submitting it twice counts once."""
