"""Requests and results of the RPC operations on invoice settings and order documents."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec import Struct, field

from coopnode.common.i18n import Message
from coopnode.common.inputs import Input
from coopnode.common.permissions import Permission
from coopnode.common.rpc import RpcRequest
from coopnode.shop.invoices.bank_accounts import ACCOUNT_FIELDS
from coopnode.shop.orders.rpc_schemas import OrderView
from coopnode.shop.orders.schemas import PostalAddress

NEXT_SHIPMENT = "next"
"""As the number of a packing slip: for what is still to be shipped, or else for the latest shipment."""
PEPPOL_FORMAT = "peppol"
NOT_PEPPOL = "not_peppol"
"""Error code for an invoice that was requested in PEPPOL_FORMAT and follows only EN 16931."""
INCOMPLETE_INVOICE = "incomplete_invoice"
"""The code of the error that names what an invoice lacks."""


class InvoiceIssuer(Struct, frozen=True):
    """The seller's details as printed on invoices; "" if unset."""

    name: str = ""
    """Legal business name."""
    address: str = ""
    postcode: str = ""
    city: str = ""
    country: str = ""
    email: str = ""
    phone: str = ""
    vat_id: str = ""
    tax_number: str = ""
    registration: str = ""
    """Company registration number."""
    peppol: str = ""
    """Peppol participant ID."""
    exemption_reason: str = ""
    """The reason for never charging tax."""
    exemption_code: str = ""
    """The VATEX code for that reason."""
    region: str = ""
    """State or province code. Outside the EU, it defaults to that of the postal code."""


class InvoiceSettings(InvoiceIssuer, frozen=True):
    """A seller's invoice settings. The address, country, email and phone default to the profile's."""

    tax_free_eu_sales: str = ""
    """What is sold tax-free to businesses in other EU countries: "goods", "services" or ""."""
    reverse_charge_tag: str = ""
    """Tag of the listings that are subject to domestic reverse charge."""
    tax_free_exports: bool = False
    """Whether exports from the EU are tax-free."""
    account_holder: str = ""
    """Empty if it is the same as `name`."""
    iban: str = ""
    routing_number: str = ""
    sort_code: str = ""
    transit_number: str = ""
    institution_number: str = ""
    bsb: str = ""
    bank_code: str = ""
    account_number: str = ""
    bic: str = ""
    payment_days: int = 14
    """0 means due on receipt."""
    note: str = ""
    """Printed on every invoice."""
    prefix: str = ""
    """Invoice number prefix, to avoid clashes with other software. Empty for "INV-"."""
    automatic: bool = False
    """Issue an invoice on shipment and a credit note on return."""
    retention_years: int = 10
    """Full calendar years for which issued and received invoices survive the erasure of customer data."""

    default_tax_rate: str = ""
    """In percent, for products without a rate of their own. Empty for none."""
    advance_tax: str = ""
    """When the tax on an advance payment is due: on "payment" or "delivery". Empty for the country's rule."""


class InvoiceSettingsView(InvoiceSettings, frozen=True, kw_only=True):
    """The invoice settings, with the resulting seller details and the required fields that are still missing."""

    issuer: InvoiceIssuer
    """The settings, completed from the profile."""
    missing_fields: list[str]
    """Fields of `issuer` that are empty but that every invoice needs."""


class GetInvoiceSettings(RpcRequest[InvoiceSettingsView], tag="invoice.settings.show"):
    """Show your invoice settings."""

    permission = Permission.INVOICES_READ


class SetInvoiceSettings(RpcRequest[InvoiceSettingsView], tag="invoice.settings.set"):
    """Update the settings for future invoices. None leaves a setting unchanged."""

    permission = Permission.INVOICES_WRITE
    name: Annotated[str | None, Input("Legal business name", max_length=100)] = None
    address: str | None = None
    postcode: Annotated[str | None, Input("Postal code", max_length=16)] = None
    city: Annotated[str | None, Input("City", max_length=100)] = None
    country: str | None = None
    email: Annotated[str | None, Input("Email", "email", max_length=200)] = None
    phone: Annotated[str | None, Input("Phone", "tel", max_length=40)] = None
    vat_id: Annotated[str | None, Input("VAT ID", max_length=20)] = None
    tax_number: Annotated[str | None, Input("Tax number", max_length=100)] = None
    registration: Annotated[str | None, Input("Company registration", max_length=100)] = None
    peppol: Annotated[str | None, Input("Peppol ID", max_length=90)] = None
    exemption_reason: Annotated[str | None, Input("Tax exemption note", max_length=500)] = None
    exemption_code: Annotated[str | None, Input("Tax exemption code", max_length=40)] = None
    tax_free_eu_sales: str | None = None
    reverse_charge_tag: Annotated[str | None, Input("Product tag for domestic reverse charge", max_length=60)] = None
    tax_free_exports: bool | None = None
    account_holder: Annotated[str | None, Input("Account holder", max_length=70)] = None
    iban: str | None = None
    routing_number: str | None = None
    sort_code: str | None = None
    transit_number: str | None = None
    institution_number: str | None = None
    bsb: str | None = None
    bank_code: str | None = None
    account_number: str | None = None
    bic: str | None = None
    payment_days: Annotated[int | None, Input("Payment terms (days)", max_length=3)] = None
    note: str | None = None
    prefix: Annotated[str | None, Input("Invoice prefix", max_length=12)] = None
    automatic: bool | None = None
    retention_years: Annotated[int | None, Input("Retention period (years)", max_length=2)] = None

    default_tax_rate: Annotated[str | None, Input("Default tax rate (%)", max_length=10)] = None
    region: Annotated[str | None, Input("State or province", max_length=60)] = None
    advance_tax: Literal["", "payment", "delivery"] | None = None
    tax_status_since: Annotated[str, Input("Exemption began or ended on", "date")] = ""
    """YYYY-MM-DD; today if this request adds or removes the exemption. Earlier purchases keep their input tax."""

    def list_permissions(self) -> list[Permission]:
        """Bank details need a further permission."""
        return [self.permission, Permission.BANK_DETAILS_WRITE] if self.is_sensitive() else [self.permission]

    def is_sensitive(self) -> bool:
        """Return whether bank details are given."""
        return any(getattr(self, name) is not None for name in ("account_holder", *ACCOUNT_FIELDS))


class InvoiceGaps(Struct):
    """What keeps an invoice or credit note from being issued."""

    settings: list[str]
    """Names of missing invoice settings."""
    buyer: list[str]
    """Names of missing fields of the billing address, and `vat_id`."""
    untaxed_skus: list[str]
    """Items with neither a tax rate nor a reason for having none."""
    errors: list[Message]


class BillingDetails(Struct):
    """Who an invoice is made out to. Empty fields keep the value from the order."""

    address: PostalAddress = PostalAddress()
    vat_id: str = ""


class StatedTax(Struct):
    """The tax of an item that was sold without any: a rate, which its price is taken to include, or a reason."""

    sku: str
    tax_bp: int | str | None = None
    """In basis points; a fraction as text, such as "887.5"."""
    exemption_reason: str = ""


class InvoiceCheck(Struct):
    """What an order's next invoice still needs, and who it would be made out to."""

    gaps: InvoiceGaps
    messages: list[Message]
    """The gaps in words; empty if the invoice can be issued."""
    billing: BillingDetails


class CheckInvoice(RpcRequest[InvoiceCheck], tag="invoice.check"):
    """Check whether an order can be invoiced, without drawing a number."""

    permission = Permission.INVOICES_READ
    order: str


class IssueInvoice(RpcRequest[OrderView], tag="invoice.issue"):
    """Issue an invoice, supplying details that the order lacks. Later invoices and credit notes reuse them.

    Without a billing address, a receipt is issued. With one and without `lines`, the order's receipts are replaced.
    """

    permission = Permission.INVOICES_WRITE
    order: str
    data: dict[str, Any] = field(default_factory=dict)
    """Fields of the `invoice` event, such as `lines`; see protocol/spec/orders.md."""
    billing: BillingDetails | None = None
    taxes: list[StatedTax] = field(default_factory=list)


class OrderDocumentFile(Struct):
    """An order document as a file."""

    filename: str
    number: str
    media_type: str
    content: bytes


class ExportOrderDocument(RpcRequest[OrderDocumentFile], tag="order.document"):
    """Export one of an order's documents. Without a number, the latest of its kind."""

    permission = Permission.INVOICES_READ
    order: str
    kind: str
    number: str = ""
    side: str = ""
    format: str = "ubl"
    """One of ubl, pdf, cii and peppol. The last is the UBL file, refused if it does not follow Peppol BIS Billing 3."""


class VoidInvoice(RpcRequest[OrderView], tag="invoice.void"):
    """Void an invoice with a full credit note so that it can be reissued. Defaults to the order's latest."""

    permission = Permission.INVOICES_WRITE
    order: str
    invoice: str = ""
    text: str = ""


class ExemptOrder(RpcRequest[OrderView], tag="invoice.exempt"):
    """Take the tax off a sale whose exemption certificate came late. Its invoices are voided and issued again."""

    permission = Permission.INVOICES_WRITE
    order: str
    certificate: str
    exempt_tax: str = ""
    """The name of the one tax that the certificate covers, such as PST. Empty for all of its state."""
    skus: list[str] | None = None
    """The products that it covers. None for all."""

    def list_permissions(self) -> list[Permission]:
        """Changing what the customer pays needs a further permission."""
        return [self.permission, Permission.CUSTOMER_PRICES_WRITE]
