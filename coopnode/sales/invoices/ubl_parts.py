"""UBL fragments shared by several documents: parties, items, taxes, allowances and totals.

Elements are emitted in schema order. Peppol allows fewer elements than the schema does, so each document selects the
party sections that it needs.
"""

from __future__ import annotations

from decimal import Decimal

from coopnode.common.i18n import get_zone, to_datetime
from coopnode.common.ubl import aggregate_element, amount_element, basic_element
from coopnode.protocol.orders.totals import TaxCategory
from coopnode.sales.invoices import peppol
from coopnode.sales.invoices.models import DocumentLine, DocumentParty, DocumentTax, LineAmounts, OrderDocument

VAT, FISCAL = "VAT", "FC"
DISCOUNT_CODE, DELIVERY_CODE = "95", "DL"
"""Reason codes for allowances (UNCL 5189) and charges (UNCL 7161)."""
GTIN_SCHEME = "0160"
OBJECT_CODE, PURCHASE_ORDER_SCHEME = "130", "ON"
"""The document type of an invoiced object (UNCL 1001), and the qualifier for a buyer's order number (UNCL 1153)."""


def render_party(party: DocumentParty, *sections: str) -> str:
    """Render a buyer's or seller's legal entity plus the given sections: name, address, vat, fiscal, contact."""
    scheme, endpoint = party.electronic_address
    register = peppol.REGISTRATION_SCHEMES.get(party.country)
    registration = basic_element("CompanyID", party.registration, **({"schemeID": register} if register else {}))
    # DK-R-013 allows only identifiers with a registered scheme. A seller needs some identifier (BR-CO-26).
    member = "" if party.country == "DK" and (party.registration or "fiscal" not in sections) else party.member
    return aggregate_element(
        "Party",
        basic_element("EndpointID", endpoint, schemeID=scheme)
        + aggregate_element("PartyIdentification", basic_element("ID", member))
        + (aggregate_element("PartyName", basic_element("Name", party.name)) if "name" in sections else "")
        + (aggregate_element("PostalAddress", render_address(party)) if "address" in sections else "")
        + (_render_tax_registration(party.vat_id, VAT) if "vat" in sections else "")
        + (_render_tax_registration(party.tax_number, FISCAL) if "fiscal" in sections else "")
        + aggregate_element(
            "PartyLegalEntity",
            basic_element("RegistrationName", party.name) + (registration if "fiscal" in sections else ""),
        )
        + (_render_contact(party) if "contact" in sections else ""),
    )


def render_address(party: DocumentParty) -> str:
    """Render the contents of an address."""
    street, additional, rest = party.address_lines
    return (
        basic_element("StreetName", street)
        + basic_element("AdditionalStreetName", additional)
        + basic_element("CityName", party.city)
        + basic_element("PostalZone", party.postcode)
        + basic_element("CountrySubentity", party.region)
        + aggregate_element("AddressLine", basic_element("Line", rest))
        + aggregate_element("Country", basic_element("IdentificationCode", party.country))
    )


def render_delivery(recipient: DocumentParty | None, shipped_ms: int = 0) -> str:
    """Render when, where and to whom the goods are delivered (BG-13)."""
    recipient = recipient or DocumentParty("")
    return aggregate_element(
        "Delivery",
        render_date("ActualDeliveryDate", shipped_ms)
        + aggregate_element("DeliveryLocation", aggregate_element("Address", render_address(recipient)))
        + aggregate_element("DeliveryParty", aggregate_element("PartyName", basic_element("Name", recipient.name))),
    )


def render_item(line: DocumentLine, tax: DocumentTax | None = None) -> str:
    """Render a line's product, with its tax category if *tax* is given."""
    return aggregate_element(
        "Item",
        basic_element("Name", line.title)
        + aggregate_element("SellersItemIdentification", basic_element("ID", line.sku))
        + aggregate_element("StandardItemIdentification", basic_element("ID", line.gtin, schemeID=GTIN_SCHEME))
        + ("" if tax is None else aggregate_element("ClassifiedTaxCategory", render_tax_category(tax))),
    )


def render_quantity(name: str, quantity: Decimal, unit: str) -> str:
    """Render a quantity element."""
    return basic_element(name, f"{quantity:f}", unitCode=unit)


def render_tax_category(tax: DocumentTax, exemption: str = "", *, is_breakdown: bool = False) -> str:
    """Render the contents of a tax category; "" if it is unknown. *exemption* has the exemption reason's elements."""
    if tax.category is TaxCategory.UNKNOWN:
        return ""
    has_rate = is_breakdown or tax.category is not TaxCategory.OUT_OF_SCOPE  # DE-R-014; BR-O-05 to BR-O-07
    rate = basic_element("Percent", f"{tax.percent:f}") if has_rate else ""
    return (
        basic_element("ID", tax.category) + rate + exemption + aggregate_element("TaxScheme", basic_element("ID", VAT))
    )


def render_discount(amounts: LineAmounts, currency: str) -> str:
    """Render a line's discount with its reason."""
    if not amounts.discount_minor:
        return ""
    return _render_allowance_charge(DISCOUNT_CODE, amounts.discount_reason, amounts.discount_minor, currency)


def render_adjustments(document: OrderDocument) -> str:
    """Render the allowances and the shipping charges of the whole document."""
    return "".join(
        _render_allowance_charge(code, share.reason, share.net_minor, document.currency, share.tax)
        for code, shares in ((DISCOUNT_CODE, document.allowances), (DELIVERY_CODE, document.charges))
        for share in shares
    )


def render_price(amounts: LineAmounts, unit: str, currency: str) -> str:
    """Render the net unit price."""
    base = render_quantity("BaseQuantity", Decimal(amounts.base_quantity), unit) if amounts.base_quantity > 1 else ""
    return aggregate_element("Price", amount_element("PriceAmount", amounts.net_price_minor, currency) + base)


def render_totals(name: str, document: OrderDocument) -> str:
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
    return aggregate_element(
        name, "".join(amount_element(tag, minor, document.currency) for tag, minor, is_used in amounts if is_used)
    )


def render_date(name: str, time_ms: int) -> str:
    """Render a date element in the current zone; "" if the timestamp is 0 or out of range."""
    time = to_datetime(time_ms, get_zone())
    return basic_element(name, f"{time:%Y-%m-%d}") if time_ms and time else ""


def render_time(name: str, time_ms: int) -> str:
    """Render a time element in the current zone."""
    time = to_datetime(time_ms, get_zone())
    return basic_element(name, time.isoformat("T", "seconds")[11:].replace("+00:00", "Z")) if time_ms and time else ""


def _render_allowance_charge(code: str, reason: str, minor: int, currency: str, tax: DocumentTax | None = None) -> str:
    return aggregate_element(
        "AllowanceCharge",
        basic_element("ChargeIndicator", "true" if code == DELIVERY_CODE else "false")
        + basic_element("AllowanceChargeReasonCode", code)
        + basic_element("AllowanceChargeReason", reason)
        + amount_element("Amount", minor, currency)
        + ("" if tax is None else aggregate_element("TaxCategory", render_tax_category(tax))),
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
