"""Requests and results of the RPC operations on invoice settings and order documents."""

from __future__ import annotations

from msgspec import Struct

from coopnode.common.rpc import RpcRequest
from coopnode.sales.orders.rpc_schemas import OrderView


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


class InvoiceSettings(InvoiceIssuer, frozen=True):
    """A seller's invoice settings. The name, address, country, email and phone default to the profile's."""

    tax_free_eu_sales: str = ""
    """What is sold tax-free to businesses in other EU countries: "goods", "services" or ""."""
    reverse_charge_tag: str = ""
    """Tag of the listings that are subject to domestic reverse charge."""
    tax_free_exports: bool = False
    """Whether exports from the EU are tax-free."""
    account_holder: str = ""
    """Empty if it is the same as `name`."""
    iban: str = ""
    bic: str = ""
    payment_days: int = 14
    """0 means due on receipt."""
    note: str = ""
    """Printed on every invoice."""
    prefix: str = ""
    """Invoice number prefix, to avoid clashes with other software."""
    automatic: bool = False
    """Issue an invoice on shipment and a credit note on return."""


class InvoiceSettingsView(InvoiceSettings, frozen=True, kw_only=True):
    """The invoice settings, with the resulting seller details and the required fields that are still missing."""

    issuer: InvoiceIssuer
    """The settings, completed from the profile."""
    missing_fields: list[str]
    """Fields of `issuer` that are empty but that most countries require."""


class GetInvoiceSettings(RpcRequest[InvoiceSettingsView], tag="invoice.settings.show"):
    """Return the invoice settings."""


class SetInvoiceSettings(RpcRequest[InvoiceSettingsView], tag="invoice.settings.set"):
    """Update the settings for future invoices. None leaves a setting unchanged."""

    name: str | None = None
    address: str | None = None
    postcode: str | None = None
    city: str | None = None
    country: str | None = None
    email: str | None = None
    phone: str | None = None
    vat_id: str | None = None
    tax_number: str | None = None
    registration: str | None = None
    peppol: str | None = None
    exemption_reason: str | None = None
    exemption_code: str | None = None
    tax_free_eu_sales: str | None = None
    reverse_charge_tag: str | None = None
    tax_free_exports: bool | None = None
    account_holder: str | None = None
    iban: str | None = None
    bic: str | None = None
    payment_days: int | None = None
    note: str | None = None
    prefix: str | None = None
    automatic: bool | None = None


class OrderDocumentFile(Struct):
    """An order document as UBL 2.1 XML."""

    filename: str
    number: str
    ubl: str


class ExportOrderDocument(RpcRequest[OrderDocumentFile], tag="order.document"):
    """Export one of an order's documents. Without a number, the latest of its kind."""

    order: str
    kind: str
    number: str = ""
    side: str = ""


class VoidInvoice(RpcRequest[OrderView], tag="invoice.void"):
    """Void an invoice with a full credit note so that it can be reissued. Defaults to the order's latest."""

    order: str
    invoice: str = ""
    text: str = ""
