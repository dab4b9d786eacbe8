"""UBL fragments shared by several documents: parties, items, taxes, allowances and totals.

Elements are emitted in schema order. Peppol allows fewer elements than the schema does, so each document selects the
party sections that it needs.
"""

from __future__ import annotations

from datetime import UTC, datetime

from coopnode.common.money import format_tax_rate
from coopnode.common.ubl import aggregate_element, amount_element, basic_element
from coopnode.protocol.orders.totals import PricedLine, TaxCategory, TaxRate
from coopnode.sales.invoices import tax_ids
from coopnode.sales.invoices.models import DocumentLine, DocumentParty, OrderDocument

VAT, FISCAL = "VAT", "FC"
EMAIL_SCHEME = "EM"
"""The electronic address scheme (EAS) for email."""
DISCOUNT_CODE, DELIVERY_CODE = "95", "DL"
"""Reason codes for allowances (UNCL 5189) and charges (UNCL 7161)."""
_MAX_DATE_MS = 253_402_300_800_000
"""The year 10000. Messages from other nodes may carry any timestamp."""
NO_TAX_STATED = "No tax is stated."


def render_party(party: DocumentParty, *sections: str) -> str:
    """Render a buyer's or seller's legal entity plus the given sections: name, address, vat, fiscal, contact."""
    return aggregate_element(
        "Party",
        _render_endpoint(party)
        + aggregate_element("PartyIdentification", basic_element("ID", party.member))
        + (aggregate_element("PartyName", basic_element("Name", party.name)) if "name" in sections else "")
        + (aggregate_element("PostalAddress", _render_address(party)) if "address" in sections else "")
        + (_render_tax_registration(party.vat_id, VAT) if "vat" in sections else "")
        + (_render_tax_registration(party.tax_number, FISCAL) if "fiscal" in sections else "")
        + aggregate_element(
            "PartyLegalEntity",
            basic_element("RegistrationName", party.name)
            + (basic_element("CompanyID", party.registration) if "fiscal" in sections else ""),
        )
        + (_render_contact(party) if "contact" in sections else ""),
    )


def render_item(line: DocumentLine, document: OrderDocument | None = None) -> str:
    """Render a line's product as UBL XML, with its tax category if *document* is given."""
    return aggregate_element(
        "Item",
        basic_element("Name", line.title)
        + aggregate_element("SellersItemIdentification", basic_element("ID", line.sku))
        + aggregate_element("StandardItemIdentification", basic_element("ID", line.gtin, schemeID="0160"))
        + (
            ""
            if document is None or line.amounts is None
            else aggregate_element("ClassifiedTaxCategory", render_tax_category(line.amounts.tax, document))
        ),
    )


def _get_category_code(tax: TaxRate, document: OrderDocument) -> str:
    if tax.category in (TaxCategory.UNKNOWN, TaxCategory.ZERO_RATED):
        return document.exemption_category or tax.category.value or tax_ids.EXEMPT
    return tax.category.value


def render_tax_category(tax: TaxRate, document: OrderDocument, exemption: str = "") -> str:
    """Render the contents of a tax category. *exemption* comes from `render_exemption_reason`."""
    rate = (
        ""
        if _get_category_code(tax, document) == tax_ids.OUT_OF_SCOPE
        else basic_element("Percent", format_tax_rate(tax.rate_bp))
    )  # BR-O-05
    return (
        basic_element("ID", _get_category_code(tax, document))
        + rate
        + exemption
        + aggregate_element("TaxScheme", basic_element("ID", VAT))
    )


def render_exemption_reason(tax: TaxRate, document: OrderDocument) -> str:
    """Render the tax exemption reason, if any (BR-E-10, BR-O-10, BR-AE-10, BR-IC-10)."""
    if _get_category_code(tax, document) in (tax_ids.STANDARD, tax_ids.ZERO_RATED):
        return ""
    standard_reason = tax_ids.EXEMPTION_REASONS.get(_get_category_code(tax, document))
    code = document.exemption_code if standard_reason is None else standard_reason.code
    text = NO_TAX_STATED if standard_reason is None else standard_reason.text
    return basic_element("TaxExemptionReasonCode", code) + basic_element(
        "TaxExemptionReason", document.exemption_reason or text
    )


def render_allowance(line: DocumentLine, currency: str) -> str:
    """Render a line discount with its reason."""
    if line.amounts is None or not line.amounts.discount_minor:
        return ""
    return aggregate_element(
        "AllowanceCharge",
        basic_element("ChargeIndicator", "false")
        + basic_element("AllowanceChargeReasonCode", DISCOUNT_CODE)
        + basic_element("AllowanceChargeReason", ", ".join(line.discount_reasons))
        + amount_element("Amount", line.amounts.discount_minor, currency),
    )


def render_shipping_charges(document: OrderDocument) -> str:
    """Render the shipping fee as one charge for each tax rate."""
    return "".join(
        aggregate_element(
            "AllowanceCharge",
            basic_element("ChargeIndicator", "true")
            + basic_element("AllowanceChargeReasonCode", DELIVERY_CODE)
            + basic_element("AllowanceChargeReason", share.reason)
            + amount_element("Amount", share.net_minor, document.currency)
            + aggregate_element("TaxCategory", render_tax_category(share.tax, document)),
        )
        for share in document.totals.shipping
    )


def render_price(amounts: PricedLine, currency: str) -> str:
    """Render the net unit price."""
    return aggregate_element(
        "Price",
        amount_element("PriceAmount", amounts.net_price_minor, currency)
        + (basic_element("BaseQuantity", str(amounts.base_quantity)) if amounts.base_quantity > 1 else ""),
    )


def render_totals(name: str, document: OrderDocument) -> str:
    """Render the monetary totals (EN 16931, BR-CO-10 to BR-CO-16)."""
    totals, currency = document.totals, document.currency
    return aggregate_element(
        name,
        amount_element("LineExtensionAmount", totals.lines_net_minor, currency)
        + amount_element("TaxExclusiveAmount", totals.net_minor, currency)
        + amount_element("TaxInclusiveAmount", totals.gross_minor, currency)
        + (amount_element("ChargeTotalAmount", totals.shipping_net_minor, currency) if totals.shipping else "")
        + (amount_element("PrepaidAmount", document.prepaid_minor, currency) if document.prepaid_minor else "")
        + (amount_element("PayableRoundingAmount", totals.rounding_minor, currency) if totals.rounding_minor else "")
        + amount_element("PayableAmount", document.payable_minor, currency),
    )


def render_date(name: str, time_ms: int) -> str:
    """Render a UTC date element; "" if the timestamp is 0 or out of range."""
    return basic_element(name, f"{_to_datetime(time_ms):%Y-%m-%d}") if 0 < time_ms < _MAX_DATE_MS else ""


def render_time(name: str, time_ms: int) -> str:
    """Render a UTC time element."""
    return basic_element(name, f"{_to_datetime(time_ms):%H:%M:%SZ}") if 0 < time_ms < _MAX_DATE_MS else ""


def _to_datetime(time_ms: int) -> datetime:
    return datetime.fromtimestamp(time_ms / 1000, UTC)


def _render_address(party: DocumentParty) -> str:
    street, additional, *others = (*party.address, "", "")
    return (
        basic_element("StreetName", street)
        + basic_element("AdditionalStreetName", additional)
        + basic_element("CityName", party.city)
        + basic_element("PostalZone", party.postcode)
        + aggregate_element("AddressLine", basic_element("Line", ", ".join(filter(None, others))))
        + aggregate_element("Country", basic_element("IdentificationCode", party.country))
    )


def _render_endpoint(party: DocumentParty) -> str:
    """Render the party's electronic address: its Peppol ID, or else its email address."""
    scheme, _, number = party.peppol.partition(":")
    return (
        basic_element("EndpointID", number, schemeID=scheme)
        if number
        else basic_element("EndpointID", party.email, schemeID=EMAIL_SCHEME)
    )


def _render_tax_registration(number: str, scheme: str) -> str:
    if not number:
        return ""
    return aggregate_element(
        "PartyTaxScheme",
        basic_element("CompanyID", number) + aggregate_element("TaxScheme", basic_element("ID", scheme)),
    )


def _render_contact(party: DocumentParty) -> str:
    details = basic_element("Telephone", party.phone) + basic_element("ElectronicMail", party.email)
    return aggregate_element("Contact", basic_element("Name", party.name) + details) if details else ""
