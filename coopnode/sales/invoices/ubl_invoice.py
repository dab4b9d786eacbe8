"""Render invoices and credit notes as UBL 2.1 (Peppol BIS Billing 3, EN 16931).

The two formats differ only in the names and positions of a few elements.
"""

from __future__ import annotations

from coopnode.common.ubl import aggregate_element, amount_element, basic_element, close_document, open_document
from coopnode.sales.invoices import bank_details, tax_ids, ubl_parts
from coopnode.sales.invoices.models import DocumentKind, DocumentLine, OrderDocument

CUSTOMIZATION = "urn:cen.eu:en16931:2017#compliant#urn:fdc:peppol.eu:2017:poacc:billing:3.0"
PROFILE = "urn:fdc:peppol.eu:2017:poacc:billing:01:1.0"
INVOICE_CODE, CREDIT_NOTE_CODE = "380", "381"
"""UNCL 1001 document type codes."""
SEPA_TRANSFER, TRANSFER = "58", "30"
"""UNCL 4461 payment means codes."""
DUE_ON_RECEIPT_NOTE = "Payable on receipt."
CENTRAL_BILLING_NOTE = "Settled through the co-op's monthly statement. Do not pay separately."
CREDIT_TERMS_NOTE = "Refunded to the buyer or offset against the balance due."


def render_invoice(document: OrderDocument) -> str:
    """Render an invoice or credit note as XML."""
    is_credit = document.kind is DocumentKind.CREDIT_NOTE
    name = "CreditNote" if is_credit else "Invoice"
    vat = () if document.exemption_category == tax_ids.OUT_OF_SCOPE else ("vat",)  # BR-O-02
    return (
        open_document(name)
        + _render_header(document, is_credit)
        + aggregate_element(
            "AccountingSupplierParty",
            ubl_parts.render_party(document.seller, "name", "address", "vat", "fiscal", "contact"),
        )
        + aggregate_element(
            "AccountingCustomerParty", ubl_parts.render_party(document.buyer, "name", "address", *vat, "contact")
        )
        + aggregate_element("Delivery", _render_delivery(document))
        + _render_payment(document, is_credit)
        + ubl_parts.render_shipping_charges(document)
        + _render_tax_total(document)
        + ubl_parts.render_totals("LegalMonetaryTotal", document)
        + "".join("\n" + _render_line(line, document, is_credit) for line in document.lines)
        + "\n"
        + close_document(name)
    )


def _render_header(document: OrderDocument, is_credit: bool) -> str:
    if is_credit:
        kind = basic_element("CreditNoteTypeCode", CREDIT_NOTE_CODE)
    else:
        kind = ubl_parts.render_date("DueDate", document.due_ms) + basic_element("InvoiceTypeCode", INVOICE_CODE)
    return (
        basic_element("CustomizationID", CUSTOMIZATION)
        + basic_element("ProfileID", PROFILE)
        + basic_element("ID", document.number)
        + ubl_parts.render_date("IssueDate", document.issued_ms)
        + kind
        + basic_element("Note", document.text)
        + basic_element("DocumentCurrencyCode", document.currency)
        + basic_element("BuyerReference", document.buyer_reference)
        + aggregate_element(
            "OrderReference",
            basic_element("ID", document.buyer_reference) + basic_element("SalesOrderID", document.order_number),
        )
        + aggregate_element(
            "BillingReference",
            aggregate_element(
                "InvoiceDocumentReference",
                basic_element("ID", document.credited_invoice)
                + ubl_parts.render_date("IssueDate", document.credited_invoice_ms),
            ),
        )
    )


def _render_delivery(document: OrderDocument) -> str:
    """Render the delivery date, plus the destination if the tax exemption depends on it (BR-IC-11, BR-IC-12).

    For such exemptions, goods not yet shipped count as delivered on the invoice date.
    """
    if document.exemption_category not in (tax_ids.INTRA_COMMUNITY, tax_ids.EXPORT):
        return ubl_parts.render_date("ActualDeliveryDate", document.shipped_ms)
    country = document.buyer.country or tax_ids.get_vat_country(document.buyer.vat_id)
    address = aggregate_element("Address", aggregate_element("Country", basic_element("IdentificationCode", country)))
    return ubl_parts.render_date("ActualDeliveryDate", document.shipped_ms or document.issued_ms) + aggregate_element(
        "DeliveryLocation", address
    )


def _render_payment(document: OrderDocument, is_credit: bool) -> str:
    if is_credit:
        return aggregate_element("PaymentTerms", basic_element("Note", CREDIT_TERMS_NOTE))
    means, account = "", document.account
    if account is not None:
        code = SEPA_TRANSFER if bank_details.is_sepa(account.iban, document.currency) else TRANSFER
        means = aggregate_element(
            "PaymentMeans",
            basic_element("PaymentMeansCode", code)
            + basic_element("PaymentID", account.reference)
            + aggregate_element(
                "PayeeFinancialAccount",
                basic_element("ID", account.iban)
                + basic_element("Name", account.name)
                + aggregate_element("FinancialInstitutionBranch", basic_element("ID", account.bic)),
            ),
        )
    return means + (
        ""
        if document.due_ms
        else aggregate_element(
            "PaymentTerms",
            basic_element("Note", CENTRAL_BILLING_NOTE if document.is_centrally_billed else DUE_ON_RECEIPT_NOTE),
        )
    )


def _render_tax_total(document: OrderDocument) -> str:
    """Render the tax breakdown (BR-CO-14, BR-CO-17)."""
    currency = document.currency
    return aggregate_element(
        "TaxTotal",
        amount_element("TaxAmount", document.totals.tax_minor, currency)
        + "".join(
            aggregate_element(
                "TaxSubtotal",
                amount_element("TaxableAmount", subtotal.net_minor, currency)
                + amount_element("TaxAmount", subtotal.tax_minor, currency)
                + aggregate_element(
                    "TaxCategory",
                    ubl_parts.render_tax_category(
                        subtotal.tax, document, ubl_parts.render_exemption_reason(subtotal.tax, document)
                    ),
                ),
            )
            for subtotal in document.totals.subtotals
        ),
    )


def _render_line(line: DocumentLine, document: OrderDocument, is_credit: bool) -> str:
    currency = document.currency
    assert line.amounts is not None, "invoice lines always have amounts"
    name, quantity = ("CreditNoteLine", "CreditedQuantity") if is_credit else ("InvoiceLine", "InvoicedQuantity")
    return aggregate_element(
        name,
        basic_element("ID", str(line.number))
        + basic_element(quantity, str(line.quantity), unitCode=line.unit)
        + amount_element("LineExtensionAmount", line.amounts.net_minor, currency)
        + aggregate_element("OrderLineReference", basic_element("LineID", str(line.number)))
        + ubl_parts.render_allowance(line, currency)
        + ubl_parts.render_item(line, document)
        + ubl_parts.render_price(line.amounts, currency),
    )
