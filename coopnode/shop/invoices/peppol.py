"""Decide whether an invoice can follow Peppol BIS Billing 3, which adds routing and national rules to EN 16931.

Peppol needs a participant ID of both parties and does not accept an email address (scheme EM) as one. Consumers have
none, and a placeholder would route their invoice to someone else, so their invoices claim only EN 16931.
"""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.common.i18n import Message
from coopnode.protocol.orders.totals import TaxCategory
from coopnode.shop.invoices.models import Invoice, PaymentMeans

CUSTOMIZATION_ID = "urn:cen.eu:en16931:2017#compliant#urn:fdc:peppol.eu:2017:poacc:billing:3.0"
PROFILE_ID = "urn:fdc:peppol.eu:2017:poacc:billing:01:1.0"
REGISTRATION_SCHEMES = {"DK": "0184", "IS": "0196", "NL": "0106"}
"""The company registers that national rules prescribe (DK-R-014, IS-R-002, NL-R-003)."""
_SWEDISH_RATES = (6, 12, 25)
_STANDING_AGREEMENT = "57"


def is_compliant(invoice: Invoice) -> bool:
    """Return whether an invoice meets Peppol's rules."""
    return not list_obstacles(invoice) and not list_missing_settings(invoice)


def list_obstacles(invoice: Invoice) -> list[Message]:
    """Return why an invoice cannot follow Peppol. These reasons never keep it from being issued."""
    return list(_iter_obstacles(invoice))


def list_missing_settings(invoice: Invoice) -> list[str]:
    """Return the empty invoice settings that alone keep an invoice from following Peppol."""
    if list_obstacles(invoice):
        return []
    needed = ["registration"] if invoice.seller.country in ("DK", "IS") else []  # DK-R-002, IS-R-002
    if _is_domestic(invoice, "DE"):
        needed += ["email", "phone"]  # DE-R-006, DE-R-007
    return [name for name in needed if not getattr(invoice.seller, name)]


def get_payment_means_code(invoice: Invoice) -> str:
    """Return BT-81, or a less specific code where a national rule does not allow the exact one."""
    means = invoice.payment_means
    if _is_domestic(invoice, "NL") and means not in (PaymentMeans.TRANSFER, PaymentMeans.SEPA_TRANSFER):  # NL-R-008
        return _STANDING_AGREEMENT
    if _is_domestic(invoice, "DK") and means in (PaymentMeans.TRANSFER, PaymentMeans.ONLINE):  # DK-R-005
        return PaymentMeans.UNDEFINED
    return means


def _iter_obstacles(invoice: Invoice) -> Iterator[Message]:
    seller = invoice.seller
    if not invoice.buyer.peppol:
        yield Message("The customer gave neither a Peppol ID nor a European VAT ID.")
    if not seller.peppol:
        yield Message("The seller's invoice settings had neither a Peppol ID nor a European VAT ID.")
    rates = [part.tax.percent for part in invoice.taxes if part.tax.category is TaxCategory.STANDARD]
    breaks_national_rules = {
        "GR": seller.country == "GR" or seller.vat_id.startswith("EL"),  # GR-R-004: a number from the tax authority
        "IS": _is_domestic(invoice, "IS"),  # IS-R-004: the buyer's kennitala
        "SE": seller.country == "SE"  # SE-R-005, SE-R-006
        and (bool(seller.tax_number and seller.registration) or any(rate not in _SWEDISH_RATES for rate in rates)),
    }
    for country in filter(breaks_national_rules.get, breaks_national_rules):
        yield Message("Peppol's national rules for {country} do not allow this document.", country=country)


def _is_domestic(invoice: Invoice, country: str) -> bool:
    return invoice.seller.country == invoice.buyer.country == country
