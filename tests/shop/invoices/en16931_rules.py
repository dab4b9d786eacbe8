"""Strict checks of the EN 16931 and Peppol calculation rules on a UBL document.

Written from the text of the standards, independently of the exporter under test.
"""

from __future__ import annotations

from collections import defaultdict
from decimal import ROUND_HALF_UP, Decimal
from xml.etree.ElementTree import Element, fromstring

from coopnode.common.money import currency_exponent

NS = {
    "cac": "urn:oasis:names:specification:ubl:schema:xsd:CommonAggregateComponents-2",
    "cbc": "urn:oasis:names:specification:ubl:schema:xsd:CommonBasicComponents-2",
}
TaxKey = tuple[str, str]


def read_decimal(element: Element | None, path: str) -> Decimal:
    """Return the number at `path`, or 0 if it is absent."""
    assert element is not None
    return Decimal(element.findtext(path, "0", NS))


def find_violations(document: str) -> list[str]:
    """Return the IDs of the rules that an invoice, credit note or order violates."""
    root = fromstring(document)
    kind = root.tag.rpartition("}")[2]
    lines = {
        "Invoice": ("cac:InvoiceLine", "cbc:InvoicedQuantity"),
        "CreditNote": ("cac:CreditNoteLine", "cbc:CreditedQuantity"),
        "Order": ("cac:OrderLine/cac:LineItem", "cbc:Quantity"),
    }[kind]
    totals = root.find("cac:AnticipatedMonetaryTotal" if kind == "Order" else "cac:LegalMonetaryTotal", NS)
    currency = root.findtext("cbc:DocumentCurrencyCode", "", NS)
    unit = Decimal(1).scaleb(-currency_exponent(currency))
    violations: list[str] = []

    def check(rule: str, is_satisfied: bool) -> None:
        if not is_satisfied:
            violations.append(rule)

    def round_amount(value: Decimal) -> Decimal:
        return value.quantize(unit, ROUND_HALF_UP)

    by_tax: defaultdict[TaxKey, Decimal] = defaultdict(Decimal)
    lines_sum = Decimal(0)
    for line in root.iterfind(lines[0], NS):
        net = read_decimal(line, "cbc:LineExtensionAmount")
        price = read_decimal(line, "cac:Price/cbc:PriceAmount")
        allowances = line.findall("cac:AllowanceCharge", NS)
        allowance_total = sum(read_decimal(node, "cbc:Amount") for node in allowances)
        check("R120", round_amount(read_decimal(line, lines[1]) * price) - allowance_total == net)
        check("BR-27", price >= 0 and net >= 0 and allowance_total >= 0)
        check("BR-42", all(node.findtext("cbc:AllowanceChargeReason", "", NS) for node in allowances))
        by_tax[_get_tax_key(line.find("cac:Item/cac:ClassifiedTaxCategory", NS))] += net
        lines_sum += net
    charges = Decimal(0)
    for node in root.iterfind("cac:AllowanceCharge", NS):
        charges += read_decimal(node, "cbc:Amount")
        by_tax[_get_tax_key(node.find("cac:TaxCategory", NS))] += read_decimal(node, "cbc:Amount")
    tax = read_decimal(root, "cac:TaxTotal/cbc:TaxAmount")
    net_total = read_decimal(totals, "cbc:TaxExclusiveAmount")
    gross = read_decimal(totals, "cbc:TaxInclusiveAmount")
    check("BR-CO-10", read_decimal(totals, "cbc:LineExtensionAmount") == lines_sum)
    check("BR-CO-12", read_decimal(totals, "cbc:ChargeTotalAmount") == charges)
    check("BR-CO-13", net_total == lines_sum + charges)
    check("BR-CO-15", gross == net_total + tax)
    payable = gross - read_decimal(totals, "cbc:PrepaidAmount") + read_decimal(totals, "cbc:PayableRoundingAmount")
    check("BR-CO-16", read_decimal(totals, "cbc:PayableAmount") == payable)
    for element in root.iter():
        if "currencyID" in element.attrib:
            check("R051", element.get("currencyID") == currency)
            decimals = -int(Decimal(element.text or "").as_tuple().exponent)
            check("BR-DEC", element.tag.endswith("PriceAmount") or decimals == currency_exponent(currency))
    if kind == "Order":
        return violations
    subtotals = {
        _get_tax_key(node.find("cac:TaxCategory", NS)): node
        for node in root.iterfind("cac:TaxTotal/cac:TaxSubtotal", NS)
    }
    check("BR-S-01", subtotals.keys() == by_tax.keys())
    check("BR-CO-14", sum(read_decimal(node, "cbc:TaxAmount") for node in subtotals.values()) == tax)
    for key, node in subtotals.items():
        net = read_decimal(node, "cbc:TaxableAmount")
        check("BR-S-08", net == by_tax[key])
        check("BR-CO-17", read_decimal(node, "cbc:TaxAmount") == round_amount(net * Decimal(key[1] or 0) / 100))
        exempt = node.findtext("cac:TaxCategory/cbc:TaxExemptionReason", "", NS)
        check("BR-E-10", bool(exempt) == (key[0] not in ("S", "Z")))
        check("BR-S-05", (key[0] == "S") == (Decimal(key[1] or 0) > 0))
        check("BR-O-05", (key[0] == "O") == (key[1] == ""))
    return violations + _find_party_violations(root, {code for code, _ in subtotals})


def _find_party_violations(root: Element, codes: set[str]) -> list[str]:
    """Return violated rules on tax registration and on the delivery details of tax-exempt goods."""

    def get_tax_schemes(side: str) -> list[str]:
        schemes = root.iterfind(f"cac:Accounting{side}Party/cac:Party/cac:PartyTaxScheme", NS)
        return [scheme.findtext("cac:TaxScheme/cbc:ID", "", NS) for scheme in schemes]

    seller = get_tax_schemes("Supplier")
    buyer = get_tax_schemes("Customer")
    violations = list[str]()
    if codes & {"S", "Z", "E"} and not seller:
        violations.append("BR-S-02")
    if "O" in codes and (len(codes) > 1 or "VAT" in seller + buyer):
        violations.append("BR-O-02")
    if codes & {"AE", "K"} and not ("VAT" in seller and "VAT" in buyer):
        violations.append("BR-AE-02")
    place = "cac:Delivery/cac:DeliveryLocation/cac:Address/cac:Country/cbc:IdentificationCode"
    if "K" in codes and not (
        root.findtext("cac:Delivery/cbc:ActualDeliveryDate", "", NS) and root.findtext(place, "", NS)
    ):
        violations.append("BR-IC-11")
    return violations


def _get_tax_key(category: Element | None) -> TaxKey:
    assert category is not None
    code = category.findtext("cbc:ID", "", NS)
    percent = category.findtext("cbc:Percent", "", NS)
    is_breakdown = category.find("cbc:TaxExemptionReasonCode", NS) is not None
    return code, "" if (code, percent, is_breakdown) == ("O", "0", True) else percent  # DE-R-014 wants that rate
