"""Render invoices and credit notes as UN/CEFACT Cross Industry Invoice, in the EN 16931 profile of Factur-X.

Elements are emitted in schema order, and empty ones are left out.
"""

from __future__ import annotations

from decimal import Decimal

from coopnode.common.i18n import get_zone, to_datetime
from coopnode.common.money import to_decimal
from coopnode.common.xml import escape_attribute, escape_text
from coopnode.protocol.orders.totals import TaxCategory
from coopnode.shop.invoices import tax_ids, ubl
from coopnode.shop.invoices.bank_accounts import AccountNumbers
from coopnode.shop.invoices.models import DocumentLine, DocumentParty, DocumentTax, Invoice, TaxBreakdown

_URN = "urn:un:unece:uncefact:data:standard:"
_OPENING = (
    '<?xml version="1.0" encoding="UTF-8"?>\n'
    f'<rsm:CrossIndustryInvoice xmlns:rsm="{_URN}CrossIndustryInvoice:100"'
    f' xmlns:ram="{_URN}ReusableAggregateBusinessInformationEntity:100"'
    f' xmlns:qdt="{_URN}QualifiedDataType:100" xmlns:udt="{_URN}UnqualifiedDataType:100">\n'
)


def render_invoice(invoice: Invoice) -> str:
    """Render an invoice or credit note as XML."""
    context = _value("GuidelineSpecifiedDocumentContextParameter/ID", ubl.EN16931)
    header = (
        _value("ID", invoice.number)
        + _value("TypeCode", invoice.type_code)
        + _date("IssueDateTime", invoice.issued_ms)
        + _value("IncludedNote/Content", invoice.text.strip())
    )
    lines = "".join(_render_line(line, invoice.currency) + "\n" for line in invoice.lines)
    agreement = _group(
        "ApplicableHeaderTradeAgreement",
        _value("BuyerReference", invoice.buyer_reference),
        _render_party("SellerTradeParty", invoice.seller),
        _render_party("BuyerTradeParty", invoice.buyer),
        _value("SellerOrderReferencedDocument/IssuerAssignedID", invoice.order_number),
        _value("BuyerOrderReferencedDocument/IssuerAssignedID", invoice.order_reference),
    )
    delivery = ("" if invoice.deliver_to is None else _render_party("ShipToTradeParty", invoice.deliver_to)) + _date(
        "ActualDeliverySupplyChainEvent/OccurrenceDateTime", invoice.shipped_ms
    )
    return (
        f"{_OPENING}<rsm:ExchangedDocumentContext>{context}</rsm:ExchangedDocumentContext>\n"
        f"<rsm:ExchangedDocument>{header}</rsm:ExchangedDocument>\n"
        f"<rsm:SupplyChainTradeTransaction>\n{lines}{agreement}\n"
        f"<ram:ApplicableHeaderTradeDelivery>{delivery}</ram:ApplicableHeaderTradeDelivery>\n"  # required even if empty
        f"{_render_settlement(invoice)}\n</rsm:SupplyChainTradeTransaction>\n</rsm:CrossIndustryInvoice>\n"
    )


def _render_line(line: DocumentLine, currency: str) -> str:
    amounts = line.amounts
    assert amounts is not None, "invoice lines always have amounts"
    discount = _render_allowance_charge(ubl.DISCOUNT_CODE, amounts.discount_reason, amounts.discount_minor, currency)
    return _group(
        "IncludedSupplyChainTradeLineItem",
        _group(
            "AssociatedDocumentLineDocument",
            _value("LineID", line.id),
            _value("IncludedNote/Content", line.note),
        ),
        _group(
            "SpecifiedTradeProduct",
            _value("GlobalID", line.gtin, schemeID=ubl.GTIN_SCHEME),
            _value("SellerAssignedID", line.sku),
            _value("Name", line.title),
        ),
        _group(
            "SpecifiedLineTradeAgreement",
            _value("BuyerOrderReferencedDocument/LineID", line.order_line_id),
            _group(
                "NetPriceProductTradePrice",
                _amount("ChargeAmount", amounts.net_price_minor, currency),
                _value("BasisQuantity", str(amounts.base_quantity), unitCode=line.unit),
            ),
        ),
        _value("SpecifiedLineTradeDelivery/BilledQuantity", f"{line.quantity:f}", unitCode=line.unit),
        _group(
            "SpecifiedLineTradeSettlement",
            _render_tax("ApplicableTradeTax", amounts.tax),
            discount if amounts.discount_minor else "",
            _amount("SpecifiedTradeSettlementLineMonetarySummation/LineTotalAmount", amounts.net_minor, currency),
            _render_purchase_order(line.purchase_order_number) if line.purchase_order_number else "",
        ),
    )


def _render_purchase_order(number: str) -> str:
    return _group(
        "AdditionalReferencedDocument",
        _value("IssuerAssignedID", number),
        _value("TypeCode", ubl.OBJECT_CODE),
        _value("ReferenceTypeCode", ubl.PURCHASE_ORDER_SCHEME),
    )


def _render_party(name: str, party: DocumentParty) -> str:
    scheme, endpoint = party.electronic_address
    first, second, third = party.address_lines
    contact = _value("TelephoneUniversalCommunication/CompleteNumber", party.phone) + _value(
        "EmailURIUniversalCommunication/URIID", party.email
    )
    return _group(
        name,
        _value("ID", party.member),
        _value("Name", party.name),
        _value("SpecifiedLegalOrganization/ID", party.registration),
        _group("DefinedTradeContact", _value("PersonName", party.name), contact) if contact else "",
        _group(
            "PostalTradeAddress",
            _value("PostcodeCode", party.postcode),
            _value("LineOne", first),
            _value("LineTwo", second),
            _value("LineThree", third),
            _value("CityName", party.city),
            _value("CountryID", party.country),
            _value("CountrySubDivisionName", party.region),
        ),
        _value("URIUniversalCommunication/URIID", endpoint, schemeID=scheme),
        _value("SpecifiedTaxRegistration/ID", party.vat_id, schemeID="VA"),
        _value("SpecifiedTaxRegistration/ID", party.tax_number, schemeID="FC"),
    )


def _render_settlement(invoice: Invoice) -> str:
    currency = invoice.currency
    account = invoice.account
    bank = ""
    if account is not None:
        bank = _group(
            "PayeePartyCreditorFinancialAccount",
            _value("IBANID", account.iban),
            _value("AccountName", account.name),
            _value("ProprietaryID", account.account_number),
        )
        # EN 16931 maps BT-86 to this element even if it is a national code.
        bank += _value(
            "PayeeSpecifiedCreditorFinancialInstitution/BICID", AccountNumbers.of(account).clearing_code or account.bic
        )
    return _group(
        "ApplicableHeaderTradeSettlement",
        _value("PaymentReference", "" if account is None else account.reference),
        _value("InvoiceCurrencyCode", currency),
        _group("SpecifiedTradeSettlementPaymentMeans", _value("TypeCode", invoice.payment_means), bank),
        *(_render_tax_breakdown(breakdown, currency) for breakdown in invoice.taxes),
        _group("BillingSpecifiedPeriod", *map(_date, ("StartDateTime", "EndDateTime"), invoice.period_ms)),
        *(
            _render_allowance_charge(code, share.reason, share.net_minor, currency, share.tax)
            for code, shares in ((ubl.DISCOUNT_CODE, invoice.allowances), (ubl.DELIVERY_CODE, invoice.charges))
            for share in shares
        ),
        _group(
            "SpecifiedTradePaymentTerms",
            _value("Description", invoice.payment_terms),
            _date("DueDateDateTime", invoice.due_ms),
        ),
        _render_totals(invoice),
        _group(
            "InvoiceReferencedDocument",
            _value("IssuerAssignedID", invoice.credited_invoice),
            _date("FormattedIssueDateTime", invoice.credited_invoice_ms, "qdt"),
        ),
    )


def _render_totals(invoice: Invoice) -> str:
    totals = invoice.totals
    currency = invoice.currency
    return _group(
        "SpecifiedTradeSettlementHeaderMonetarySummation",
        _amount("LineTotalAmount", totals.lines_minor, currency),
        _amount("ChargeTotalAmount", totals.charges_minor, currency) if invoice.charges else "",
        _amount("AllowanceTotalAmount", totals.allowances_minor, currency) if invoice.allowances else "",
        _amount("TaxBasisTotalAmount", totals.net_minor, currency),
        _amount("TaxTotalAmount", totals.tax_minor, currency, currencyID=currency),
        _amount("RoundingAmount", totals.rounding_minor, currency) if totals.rounding_minor else "",
        _amount("GrandTotalAmount", totals.gross_minor, currency),
        _amount("TotalPrepaidAmount", totals.prepaid_minor, currency) if totals.prepaid_minor else "",
        _amount("DuePayableAmount", totals.payable_minor, currency),
    )


def _render_tax_breakdown(breakdown: TaxBreakdown, currency: str) -> str:
    return _group(
        "ApplicableTradeTax",
        _amount("CalculatedAmount", breakdown.tax_minor, currency),
        _value("TypeCode", "VAT"),
        _value("ExemptionReason", tax_ids.get_exemption_text(breakdown.tax.category, breakdown.exemption_reason)),
        _amount("BasisAmount", breakdown.net_minor, currency),
        _value("CategoryCode", breakdown.tax.category),
        _value("ExemptionReasonCode", breakdown.exemption_code),
        _render_rate(breakdown.tax),
    )


def _render_allowance_charge(code: str, reason: str, minor: int, currency: str, tax: DocumentTax | None = None) -> str:
    return _group(
        "SpecifiedTradeAllowanceCharge",
        _group("ChargeIndicator", f"<udt:Indicator>{'true' if code == ubl.DELIVERY_CODE else 'false'}</udt:Indicator>"),
        _amount("ActualAmount", minor, currency),
        _value("ReasonCode", code),
        _value("Reason", reason),
        "" if tax is None else _render_tax("CategoryTradeTax", tax),
    )


def _render_tax(name: str, tax: DocumentTax) -> str:
    return _group(name, _value("TypeCode", "VAT"), _value("CategoryCode", tax.category), _render_rate(tax))


def _render_rate(tax: DocumentTax) -> str:
    return "" if tax.category is TaxCategory.OUT_OF_SCOPE else _value("RateApplicablePercent", f"{tax.percent:f}")


def _value(path: str, text: str, **attributes: str) -> str:
    """Return a text inside the elements of a path such as "IncludedNote/Content", or "" if it is empty."""
    parents, _, name = path.rpartition("/")
    attribute_text = "".join(f' {key}="{escape_attribute(value)}"' for key, value in attributes.items())
    return _group(parents, f"<ram:{name}{attribute_text}>{escape_text(text)}</ram:{name}>") if text else ""


def _group(path: str, *children: str) -> str:
    xml = "".join(children)
    for name in reversed(path.split("/")) if path and xml else ():
        xml = f"<ram:{name}>{xml}</ram:{name}>"
    return xml


def _amount(name: str, minor: int | Decimal, currency: str, **attributes: str) -> str:
    return _value(name, f"{to_decimal(minor, currency):f}", **attributes)


def _date(name: str, time_ms: int, prefix: str = "udt") -> str:
    time = to_datetime(time_ms, get_zone())
    if not time_ms or time is None:
        return ""
    return _group(name, f'<{prefix}:DateTimeString format="102">{time:%Y%m%d}</{prefix}:DateTimeString>')
