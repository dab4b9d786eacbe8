"""Requests and results of the RPC operations on trade accounts."""

from __future__ import annotations

from typing import Annotated

from msgspec import Struct

from coopnode.common.i18n import Message
from coopnode.common.inputs import Input, Option
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.node.catalog.schemas import PriceSchema
from coopnode.shop.orders.rpc_schemas import CustomerDetails
from coopnode.shop.orders.schemas import PostalAddress
from coopnode.shop.payments.schemas import ManualMethod


class OpenInvoice(Struct):
    """An invoice that is not fully paid."""

    number: str
    due_ms: int
    amount: PriceSchema
    is_overdue: bool


class ExemptionView(Struct):
    """A customer's exemption certificate. The fields are those of `AddTaxExemption`."""

    place: str
    tax: str
    certificate: str
    last_day: str
    is_expired: bool


class TradeTerms(Struct, kw_only=True):
    """The seller's terms for one customer, and what the customer owes."""

    credit_limit: PriceSchema
    payment_days: int
    monthly_invoice: bool
    exemption_reason: str
    vat_id_verified: bool
    price_list: str
    balance: PriceSchema
    """Unpaid orders on account, whether or not they are invoiced."""
    overdue: PriceSchema
    prepaid: PriceSchema
    available: PriceSchema
    """The credit limit plus prepaid credit, less the balance."""
    invoices: list[OpenInvoice]


class TradeAccountView(Struct, kw_only=True):
    """A trade account as either side sees it."""

    customer: str
    """The customer ID in hex."""
    name: str
    seller: str
    seller_name: str
    home_name: str
    """The member whose node hosts the company; empty for a member, or a company that has closed its account there."""
    is_company: bool
    candidate: str
    """The hex ID of the member to whose site someone has asked to move the account, or empty."""
    candidate_name: str
    status: str
    """`pending`, `approved`, `suspended` or `declined`."""
    note: str
    updated_at_ms: int
    terms: TradeTerms | None
    """None unless the account is approved or suspended."""


class AccountOrder(Struct):
    """An order on account that is not settled."""

    id: str
    number: str
    balance: PriceSchema
    is_held: bool
    """Whether it waits for credit."""
    awaits_invoice: bool


class CreditEntry(Struct):
    """A top-up of prepaid credit, or a repayment (negative)."""

    at_ms: int
    amount: PriceSchema
    reference: str


class CustomerView(TradeAccountView, kw_only=True):
    """A trade account with what only the seller sees."""

    email: str
    phone: str
    vat_id: str
    address: PostalAddress | None
    application_text: str
    orders: list[AccountOrder]
    exemptions: list[ExemptionView]
    credits: list[CreditEntry]
    editable_details: CustomerDetails | None
    """What phone and counter orders start with. None for a member, or a company whose application is not approved."""
    is_opened_by_seller: bool
    similar_customer: str
    """For an application: the ID of an approved customer with the same name or email address, if any."""


class TradeAccountList(Struct):
    """Trade accounts: applications first, then by name."""

    accounts: list[TradeAccountView]


class InvoiceRunResult(Struct):
    """The numbers of the invoices that were issued, and why orders were left out."""

    numbers: list[str]
    problems: list[Message]


class ListCustomers(RpcRequest[TradeAccountList], tag="customer.list"):
    """List applications and customers with their balances."""

    permission = Permission.INVOICES_READ
    status: Annotated[str, Option("Filter.", choices=("pending", "approved", "suspended", "declined", "overdue"))] = ""
    """A status, `overdue`, or empty for all."""
    query: str = ""


class GetCustomer(RpcRequest[CustomerView], tag="customer.show"):
    """Show a customer's application, terms and open invoices."""

    permission = Permission.INVOICES_READ
    customer: str


class SaveCustomer(RpcRequest[CustomerView], tag="customer.save"):
    """Open an account, without credit, for a business that orders by phone or at the counter."""

    permission = Permission.INVOICES_WRITE
    details: CustomerDetails
    customer: str = ""
    """A company's account, to replace its details instead."""


class SetCustomerTerms(RpcRequest[CustomerView], tag="customer.set"):
    """Decide on a trade account and tell the customer. A field that is None stays as it is.

    `customer` can also name a member who has not applied.
    """

    permission = Permission.PAYMENTS_WRITE
    customer: str
    status: str | None = None
    credit_limit: Annotated[str | None, Input("Credit limit", "amount")] = None
    currency: Annotated[str | None, Input("Currency", "currency")] = None
    payment_days: Annotated[int | None, Input("Days to pay", max_length=3)] = None
    monthly_invoice: bool | None = None
    exemption_reason: Annotated[str | None, Input("Tax exemption", max_length=300)] = None
    vat_id_verified: bool | None = None
    price_list: str | None = None
    note: str = ""


class AddTaxExemption(RpcRequest[CustomerView], tag="customer.exempt"):
    """Record or renew a CERTIFICATE that frees a customer from the tax of PLACE, such as US-TX."""

    permission = Permission.PAYMENTS_WRITE
    customer: str
    place: str
    certificate: str
    last_day: Annotated[str, Option("The last day on which it is valid.", "--until")] = ""
    tax: Annotated[str, Option("Only the tax of this name, such as PST.")] = ""


class RemoveTaxExemption(RpcRequest[CustomerView], tag="customer.remove_exemption"):
    """Charge a customer the tax of PLACE again."""

    permission = Permission.PAYMENTS_WRITE
    customer: str
    place: str
    tax: Annotated[str | None, Option("Only the tax of this name, such as PST.")] = None


class DecideCustomerMove(RpcRequest[CustomerView], tag="customer.move"):
    """Confirm or refuse the request to move a company's account to the site of the member `site`."""

    permission = Permission.PAYMENTS_WRITE
    customer: str
    site: str
    is_confirmed: bool = True


class AddPrepaidCredit(RpcRequest[CustomerView], tag="customer.credit"):
    """Record money that a customer has paid in advance, or that was paid back to them."""

    permission = Permission.PAYMENTS_WRITE
    customer: str
    amount: str
    is_repayment: bool = False
    reference: str = ""
    expected_count: int | None = None
    """The number of entries that the user saw. It keeps a form that is sent twice from being recorded twice."""
    date: str = ""
    """When the money moved, as YYYY-MM-DD, if not today."""
    method: ManualMethod = ""
    """How it moved. By default, by bank transfer, or like the top-up that is reversed."""
    is_reversal: bool = False
    """A top-up has bounced or was mistyped. Like a repayment, but orders that have used it become unpaid."""


class IssueMonthlyInvoice(RpcRequest[InvoiceRunResult], tag="customer.invoice"):
    """Issue the monthly invoice now. Otherwise it is issued on the first of the next month."""

    permission = Permission.INVOICES_WRITE
    customer: str


class ListSuppliers(RpcRequest[TradeAccountList], tag="supplier.list"):
    """List your trade accounts with their balances."""

    permission = Permission.PURCHASING_READ


class ApplyToSuppliers(RpcRequest[TradeAccountList], tag="supplier.apply"):
    """Apply to SELLERS with the name, address and VAT ID in your invoice settings."""

    permission = Permission.PURCHASING_WRITE
    sellers: tuple[str, ...]
    text: Annotated[str, Option("A message to the sellers, such as the terms that you ask for.")] = ""
