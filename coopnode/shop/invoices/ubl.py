"""Render order documents as UBL 2.1; invoices and credit notes by EN 16931 and Peppol BIS Billing 3.

Invoices and credit notes differ only in the names and positions of a few elements.

Elements are emitted in schema order. Peppol allows fewer elements than the schema does, so each document selects the
party sections that it needs.
"""

from __future__ import annotations

from decimal import Decimal

from msgspec.structs import replace

from coopnode.common.i18n import get_zone, to_datetime
from coopnode.protocol.orders.totals import TaxCategory
from coopnode.shop.invoices import peppol, tax_ids
from coopnode.shop.invoices.bank_accounts import AccountNumbers
from coopnode.shop.invoices.models import (
    DocumentKind,
    DocumentLine,
    DocumentParty,
    DocumentTax,
    Invoice,
    LineAmounts,
    OrderDocument,
    TaxBreakdown,
)
from coopnode.shop.invoices.ubl_elements import (
    aggregate_element,
    amount_element,
    basic_element,
    close_document,
    open_document,
)

EN16931 = "urn:cen.eu:en16931:2017"
ORDERING_PROFILE = "urn:fdc:peppol.eu:poacc:bis:ordering:3"
DESPATCH_PROFILE = "urn:fdc:peppol.eu:poacc:bis:despatch_advice:3"
TRANSACTION_PREFIX = "urn:fdc:peppol.eu:poacc:trns:"
PURCHASE_ORDER_CODE = "220"
"""UNCL 1001 document type code."""

# UNCL 4343 response codes for the whole order.
ACCEPTED = "AP"
CHANGED = "CA"
REJECTED = "RE"

# UNCL 1229 line status codes.
LINE_ACCEPTED = "5"
LINE_CHANGED = "3"
LINE_REJECTED = "7"

NO_ORDER_LINE = "NA"
"""What a despatch advice states instead of an order line that is not known."""
OUTSTANDING_REASON = "To follow in a later shipment."
VAT = "VAT"
FISCAL = "FC"
DISCOUNT_CODE = "95"
"""Reason code of an allowance (UNCL 5189)."""
DELIVERY_CODE = "DL"
"""Reason code of a charge (UNCL 7161)."""
GTIN_SCHEME = "0160"
OBJECT_CODE = "130"
"""The document type of an invoiced object (UNCL 1001)."""
PURCHASE_ORDER_SCHEME = "ON"
"""The qualifier for a buyer's order number (UNCL 1153)."""


def render_invoice(invoice: Invoice) -> str:
    """Render an invoice or credit note as XML."""
    is_credit = invoice.kind is DocumentKind.CREDIT_NOTE
    name = "CreditNote" if is_credit else "Invoice"
    return (
        open_document(name)
        + _render_header(invoice, name)
        + _group(
            "AccountingSupplierParty",
            _render_party(invoice.seller, "name", "address", "vat", "fiscal", "contact"),
        )
        + _group("AccountingCustomerParty", _render_party(invoice.buyer, "name", "address", "vat", "contact"))
        + _render_delivery(invoice.deliver_to, invoice.shipped_ms)
        + _render_payment_means(invoice)
        + _value("PaymentTerms/Note", invoice.payment_terms)
        + _render_adjustments(invoice)
        + _group(
            "TaxTotal",
            amount_element("TaxAmount", invoice.totals.tax_minor, invoice.currency),
            "".join(_render_tax_breakdown(breakdown, invoice.currency) for breakdown in invoice.taxes),
        )
        + _render_totals("LegalMonetaryTotal", invoice)
        + "".join("\n" + _render_line(line, invoice.currency, is_credit) for line in invoice.lines)
        + "\n"
        + close_document(name)
    )


def _render_header(invoice: Invoice, name: str) -> str:
    return (
        _value("CustomizationID", peppol.CUSTOMIZATION_ID if peppol.is_compliant(invoice) else EN16931)
        + _value("ProfileID", peppol.PROFILE_ID)
        + _value("ID", invoice.number)
        + _render_date("IssueDate", invoice.issued_ms)
        + _render_date("DueDate", invoice.due_ms)
        + _value(f"{name}TypeCode", invoice.type_code)
        + _value("Note", invoice.text.strip())
        + _value("DocumentCurrencyCode", invoice.currency)
        + _value("BuyerReference", invoice.buyer_reference)
        + _group("InvoicePeriod", "".join(map(_render_date, ("StartDate", "EndDate"), invoice.period_ms)))
        + _group("OrderReference", _value("ID", invoice.order_reference), _value("SalesOrderID", invoice.order_number))
        + _group(
            "BillingReference/InvoiceDocumentReference",
            _value("ID", invoice.credited_invoice),
            _render_date("IssueDate", invoice.credited_invoice_ms),
        )
    )


def _render_payment_means(invoice: Invoice) -> str:
    code = _value("PaymentMeansCode", peppol.get_payment_means_code(invoice))
    account = invoice.account
    if account is None:
        return _group("PaymentMeans", code)
    return _group(
        "PaymentMeans",
        code,
        _value("PaymentID", account.reference),
        _group(
            "PayeeFinancialAccount",
            _value("ID", account.iban or account.account_number),
            _value("Name", account.name),
            _value("FinancialInstitutionBranch/ID", AccountNumbers.of(account).clearing_code or account.bic),
        ),
    )


def _render_tax_breakdown(breakdown: TaxBreakdown, currency: str) -> str:
    exemption = _value("TaxExemptionReasonCode", breakdown.exemption_code) + _value(
        "TaxExemptionReason", tax_ids.get_exemption_text(breakdown.tax.category, breakdown.exemption_reason)
    )
    return _group(
        "TaxSubtotal",
        amount_element("TaxableAmount", breakdown.net_minor, currency),
        amount_element("TaxAmount", breakdown.tax_minor, currency),
        _group("TaxCategory", _render_tax_category(breakdown.tax, exemption, is_breakdown=True)),
    )


def _render_line(line: DocumentLine, currency: str, is_credit: bool) -> str:
    assert line.amounts is not None, "invoice lines always have amounts"
    name, quantity = ("CreditNoteLine", "CreditedQuantity") if is_credit else ("InvoiceLine", "InvoicedQuantity")
    return _group(
        name,
        _value("ID", line.id),
        _value("Note", line.note),
        _render_quantity(quantity, line.quantity, line.unit),
        amount_element("LineExtensionAmount", line.amounts.net_minor, currency),
        _value("OrderLineReference/LineID", line.order_line_id),
        _render_purchase_order(line.purchase_order_number) if line.purchase_order_number else "",
        _render_discount(line.amounts, currency),
        _render_item(line, line.amounts.tax),
        _render_price(line.amounts, line.unit, currency),
    )


def _render_purchase_order(number: str) -> str:
    identifier = _value("ID", number, schemeID=PURCHASE_ORDER_SCHEME)
    return _group("DocumentReference", identifier, _value("DocumentTypeCode", OBJECT_CODE))


# Orders, order responses and despatch advices (Peppol BIS 3)


def render_order(document: OrderDocument) -> str:
    """Render the buyer's order as XML."""
    currency = document.currency
    return (
        open_document("Order")
        + _render_order_header(document, "order:3", ORDERING_PROFILE, document.buyer_reference)
        + _value("OrderTypeCode", PURCHASE_ORDER_CODE)
        + _value("Note", document.text)
        + _value("DocumentCurrencyCode", currency)
        + _value("CustomerReference", document.purchase_order_number)
        + _group("BuyerCustomerParty", _render_party(document.buyer, "name", "address", "vat", "contact"))
        + _group("SellerSupplierParty", _render_party(document.seller, "name", "address", "contact"))
        + _render_delivery(document.deliver_to)
        + _render_adjustments(document)
        + _group("TaxTotal", amount_element("TaxAmount", document.totals.tax_minor, currency))
        + _render_totals("AnticipatedMonetaryTotal", document)
        + "".join("\n" + _group("OrderLine", _render_order_line(line, currency)) for line in document.lines)
        + "\n"
        + close_document("Order")
    )


def render_order_response(document: OrderDocument) -> str:
    """Render the seller's full acceptance, partial acceptance or rejection as XML."""
    is_fully_accepted = all(line.quantity == line.ordered for line in document.lines)
    if document.is_rejected:
        code = REJECTED
    elif is_fully_accepted:
        code = ACCEPTED
    else:
        code = CHANGED
    lines = document.lines if code == CHANGED else ()  # Peppol expects no lines for a full acceptance or rejection
    return (
        open_document("OrderResponse")
        + _render_order_header(document, "order_response:3", ORDERING_PROFILE, document.number)
        + _value("OrderResponseCode", code)
        + _value("Note", document.text)
        + _value("DocumentCurrencyCode", document.currency)
        + _value("CustomerReference", document.purchase_order_number)
        + _value("OrderReference/ID", document.buyer_reference)
        + _group("SellerSupplierParty", _render_party(document.seller))
        + _group("BuyerCustomerParty", _render_party(document.buyer))
        + "".join("\n" + _group("OrderLine", _render_response_line(line, document.currency)) for line in lines)
        + "\n"
        + close_document("OrderResponse")
    )


def render_despatch_advice(document: OrderDocument) -> str:
    """Render a shipment's contents as XML."""
    recipient = replace(document.deliver_to or document.buyer, peppol=document.buyer.peppol, email=document.buyer.email)
    return (
        open_document("DespatchAdvice")
        + _render_order_header(
            document, "despatch_advice:3", DESPATCH_PROFILE, f"{document.order_number}-{document.number}"
        )
        + _value("Note", document.text)
        + _value("OrderReference/ID", document.buyer_reference)
        + _group("DespatchSupplierParty", _render_party(document.seller, "address", "contact"))
        + _group("DeliveryCustomerParty", _render_party(recipient, "address"))
        + _group("Shipment", _render_shipment(document))
        + "".join("\n" + _group("DespatchLine", _render_despatch_line(line, document)) for line in document.lines)
        + "\n"
        + close_document("DespatchAdvice")
    )


def _render_order_header(document: OrderDocument, transaction: str, profile: str, number: str) -> str:
    has_sales_number = not transaction.startswith("despatch")
    return (
        _value("CustomizationID", TRANSACTION_PREFIX + transaction)
        + _value("ProfileID", profile)
        + _value("ID", number)
        + (_value("SalesOrderID", document.order_number) if has_sales_number else "")
        + _render_date("IssueDate", document.issued_ms)
        + _render_time("IssueTime", document.issued_ms)
    )


def _render_order_line(line: DocumentLine, currency: str) -> str:
    assert line.amounts is not None, "order lines always have amounts"
    return _group(
        "LineItem",
        _value("ID", line.order_line_id or line.id),
        _render_quantity("Quantity", line.quantity, line.unit),
        amount_element("LineExtensionAmount", line.amounts.net_minor, currency),
        _render_discount(line.amounts, currency),
        _render_price(line.amounts, line.unit, currency),
        _render_item(line, line.amounts.tax),
    )


def _render_response_line(line: DocumentLine, currency: str) -> str:
    if line.quantity == line.ordered:
        status = LINE_ACCEPTED
    elif line.quantity:
        status = LINE_CHANGED
    else:
        status = LINE_REJECTED
    return _group(
        "LineItem",
        _value("ID", line.id),
        _value("LineStatusCode", status),
        _render_quantity("Quantity", line.quantity, line.unit),
        "" if line.amounts is None else _render_price(line.amounts, line.unit, currency),
        _render_item(line),
    ) + _value("OrderLineReference/LineID", line.order_line_id or line.id)


def _render_shipment(document: OrderDocument) -> str:
    carrier = _value("CarrierParty/PartyName/Name", document.carrier)
    despatch = _render_date("Despatch/ActualDespatchDate", document.shipped_ms)
    return (
        _value("ID", document.number)
        + (_group("Consignment", _value("ID", document.number), carrier) if carrier else "")
        + _group("Delivery", _value("TrackingID", document.tracking_number), despatch)
    )


def _render_despatch_line(line: DocumentLine, document: OrderDocument) -> str:
    outstanding = _render_quantity("OutstandingQuantity", line.outstanding, line.unit) + _value(
        "OutstandingReason", OUTSTANDING_REASON
    )
    reference = _value("LineID", line.order_line_id or NO_ORDER_LINE) + _value(
        "OrderReference/ID", document.buyer_reference
    )
    return (
        _value("ID", line.id)
        + _render_quantity("DeliveredQuantity", line.quantity, line.unit)
        + (outstanding if line.outstanding else "")
        + _group("OrderLineReference", reference)
        + _render_item(line)
    )


# Fragments shared by several documents: parties, items, taxes, allowances and totals


def _render_party(party: DocumentParty, *sections: str) -> str:
    """Render a buyer's or seller's legal entity plus the given sections: name, address, vat, fiscal, contact."""
    scheme, endpoint = party.electronic_address
    register = peppol.REGISTRATION_SCHEMES.get(party.country)
    registration = _value("CompanyID", party.registration, **({"schemeID": register} if register else {}))
    # DK-R-013 allows only identifiers with a registered scheme. A seller needs some identifier (BR-CO-26).
    member = "" if party.country == "DK" and (party.registration or "fiscal" not in sections) else party.member
    return _group(
        "Party",
        _value("EndpointID", endpoint, schemeID=scheme),
        _value("PartyIdentification/ID", member),
        _value("PartyName/Name", party.name) if "name" in sections else "",
        _group("PostalAddress", _render_address(party)) if "address" in sections else "",
        _render_tax_registration(party.vat_id, VAT) if "vat" in sections else "",
        _render_tax_registration(party.tax_number, FISCAL) if "fiscal" in sections else "",
        _group(
            "PartyLegalEntity", _value("RegistrationName", party.name), registration if "fiscal" in sections else ""
        ),
        _render_contact(party) if "contact" in sections else "",
    )


def _render_address(party: DocumentParty) -> str:
    """Render the contents of an address."""
    street, additional, rest = party.address_lines
    return (
        _value("StreetName", street)
        + _value("AdditionalStreetName", additional)
        + _value("CityName", party.city)
        + _value("PostalZone", party.postcode)
        + _value("CountrySubentity", party.region)
        + _value("AddressLine/Line", rest)
        + _value("Country/IdentificationCode", party.country)
    )


def _render_delivery(recipient: DocumentParty | None, shipped_ms: int = 0) -> str:
    """Render when, where and to whom the goods are delivered (BG-13)."""
    recipient = recipient or DocumentParty("")
    return _group(
        "Delivery",
        _render_date("ActualDeliveryDate", shipped_ms),
        _group("DeliveryLocation/Address", _render_address(recipient)),
        _value("DeliveryParty/PartyName/Name", recipient.name),
    )


def _render_item(line: DocumentLine, tax: DocumentTax | None = None) -> str:
    """Render a line's product, with its tax category if *tax* is given."""
    return _group(
        "Item",
        _value("Name", line.title),
        _value("SellersItemIdentification/ID", line.sku),
        _value("StandardItemIdentification/ID", line.gtin, schemeID=GTIN_SCHEME),
        "" if tax is None else _group("ClassifiedTaxCategory", _render_tax_category(tax)),
    )


def _render_quantity(name: str, quantity: Decimal, unit: str) -> str:
    """Render a quantity element."""
    return _value(name, f"{quantity:f}", unitCode=unit)


def _render_tax_category(tax: DocumentTax, exemption: str = "", *, is_breakdown: bool = False) -> str:
    """Render the contents of a tax category; "" if it is unknown. *exemption* has the exemption reason's elements."""
    if tax.category is TaxCategory.UNKNOWN:
        return ""
    has_rate = is_breakdown or tax.category is not TaxCategory.OUT_OF_SCOPE  # DE-R-014; BR-O-05 to BR-O-07
    rate = _value("Percent", f"{tax.percent:f}") if has_rate else ""
    return _value("ID", tax.category) + rate + exemption + _value("TaxScheme/ID", VAT)


def _render_discount(amounts: LineAmounts, currency: str) -> str:
    """Render a line's discount with its reason."""
    if not amounts.discount_minor:
        return ""
    return _render_allowance_charge(DISCOUNT_CODE, amounts.discount_reason, amounts.discount_minor, currency)


def _render_adjustments(document: OrderDocument) -> str:
    """Render the allowances and the shipping charges of the whole document."""
    return "".join(
        _render_allowance_charge(code, share.reason, share.net_minor, document.currency, share.tax)
        for code, shares in ((DISCOUNT_CODE, document.allowances), (DELIVERY_CODE, document.charges))
        for share in shares
    )


def _render_price(amounts: LineAmounts, unit: str, currency: str) -> str:
    """Render the net unit price."""
    base = _render_quantity("BaseQuantity", Decimal(amounts.base_quantity), unit) if amounts.base_quantity > 1 else ""
    return _group("Price", amount_element("PriceAmount", amounts.net_price_minor, currency), base)


def _render_totals(name: str, document: OrderDocument) -> str:
    """Render the monetary totals (BG-22)."""
    totals = document.totals
    amounts = (
        ("LineExtensionAmount", totals.lines_minor, True),
        ("TaxExclusiveAmount", totals.net_minor, True),
        ("TaxInclusiveAmount", totals.gross_minor, True),
        ("AllowanceTotalAmount", totals.allowances_minor, document.allowances),
        ("ChargeTotalAmount", totals.charges_minor, document.charges),
        ("PrepaidAmount", totals.prepaid_minor, totals.prepaid_minor),
        ("PayableRoundingAmount", totals.rounding_minor, totals.rounding_minor),
        ("PayableAmount", totals.payable_minor, True),
    )
    return _group(
        name, "".join(amount_element(tag, minor, document.currency) for tag, minor, is_used in amounts if is_used)
    )


def _render_date(name: str, time_ms: int) -> str:
    """Render a date element in the current zone; "" if the timestamp is 0 or out of range."""
    time = to_datetime(time_ms, get_zone())
    return _value(name, f"{time:%Y-%m-%d}") if time_ms and time else ""


def _render_time(name: str, time_ms: int) -> str:
    """Render a time element in the current zone."""
    time = to_datetime(time_ms, get_zone())
    return _value(name, time.isoformat("T", "seconds")[11:].replace("+00:00", "Z")) if time_ms and time else ""


def _render_allowance_charge(code: str, reason: str, minor: int, currency: str, tax: DocumentTax | None = None) -> str:
    return _group(
        "AllowanceCharge",
        _value("ChargeIndicator", "true" if code == DELIVERY_CODE else "false"),
        _value("AllowanceChargeReasonCode", code),
        _value("AllowanceChargeReason", reason),
        amount_element("Amount", minor, currency),
        "" if tax is None else _group("TaxCategory", _render_tax_category(tax)),
    )


def _render_tax_registration(number: str, scheme: str) -> str:
    if not number:
        return ""
    return _group("PartyTaxScheme", _value("CompanyID", number), _value("TaxScheme/ID", scheme))


def _render_contact(party: DocumentParty) -> str:
    details = _value("Telephone", party.phone) + _value("ElectronicMail", party.email)
    return _group("Contact", _value("Name", party.name), details) if details else ""


def _value(path: str, text: str, **attributes: str) -> str:
    """Return a text inside the elements of a path such as "PartyName/Name", or "" if it is empty."""
    parents, _, name = path.rpartition("/")
    return _group(parents, basic_element(name, text, **attributes))


def _group(path: str, *children: str) -> str:
    xml = "".join(children)
    for name in reversed(path.split("/")) if path and xml else ():
        xml = aggregate_element(name, xml)
    return xml
