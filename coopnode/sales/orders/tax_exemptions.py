"""Tax-free quotes for reverse charge, intra-Community supplies and exports.

Prices normally include tax, so an eligible buyer is quoted net prices along with the exemption category. The seller
must verify the buyer's VAT ID before accepting. See protocol/spec/orders.md.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

from coopnode.protocol.decimals import PRICE_PLACES, decode_decimal, encode_decimal, round_to_places
from coopnode.protocol.orders.bodies import QuoteLine, RequestBody, omit_fields
from coopnode.protocol.orders.events import ShippingKind
from coopnode.protocol.orders.group_buys import FOR_GROUP_BUY, GROUP_BUY
from coopnode.protocol.orders.totals import TaxCategory, compute_total, get_tax_rate, is_tax_included, list_quoted_lines
from coopnode.sales.cart.pricing_inputs import SellerTerms
from coopnode.sales.customer_accounts import CustomerTerms
from coopnode.sales.invoices import settings as invoice_settings
from coopnode.sales.invoices import tax_ids
from coopnode.sales.orders.quotes import QuoteDraft
from coopnode.storage import Transaction

CROSS_BORDER_CATEGORIES = {"goods": TaxCategory.INTRA_COMMUNITY.value, "services": TaxCategory.REVERSE_CHARGE.value}
"""Tax category by the seller's cross-border setting."""
SHARED_ORDER_FIELDS = frozenset({GROUP_BUY, FOR_GROUP_BUY, "stops"})
"""Request fields that mark an order shared by several buyers."""


def apply_tax_exemption(
    tx: Transaction, terms: SellerTerms, request: RequestBody, vat_id: str, quote: QuoteDraft
) -> QuoteDraft:
    """Return the quote without any tax that this buyer is exempt from."""
    settings = invoice_settings.load_invoice_settings(tx)
    seller_country = tax_ids.get_vat_country(settings.vat_id)
    if not seller_country or not quote.lines or SHARED_ORDER_FIELDS & request.keys():
        return quote
    buyer_country = tax_ids.get_vat_country(tax_ids.parse_or_omit(tax_ids.parse_vat_id, vat_id))
    country = request.get("country", "")
    shipped_methods = tuple(method for method in quote.shipping_methods if method["kind"] == ShippingKind.SHIP)
    if (
        settings.tax_free_exports
        and country
        and country not in tax_ids.EU_COUNTRIES
        and request.get("requires_shipping")
        and shipped_methods
    ):
        return _remove_tax(replace(quote, shipping_methods=shipped_methods), TaxCategory.EXPORT.value)
    if buyer_country == seller_country and settings.reverse_charge_tag:
        return _apply_domestic_reverse_charge(terms, quote, settings.reverse_charge_tag)
    # Goods that stay in the seller's country are taxed there.
    is_cross_border = settings.tax_free_eu_sales != "goods" or (country or buyer_country) in tax_ids.EU_COUNTRIES - {
        seller_country
    }
    if (
        settings.tax_free_eu_sales in CROSS_BORDER_CATEGORIES
        and buyer_country not in ("", seller_country)
        and is_cross_border
    ):
        return _remove_tax(quote, CROSS_BORDER_CATEGORIES[settings.tax_free_eu_sales])
    return quote


def get_exemption_reason(account: CustomerTerms | None, request: RequestBody) -> str:
    """Return why a trade account makes a request tax-free, or "". It does not cover goods bought for others."""
    if account is None or not account.is_approved or SHARED_ORDER_FIELDS & request.keys():
        return ""
    return account.exemption_reason


def has_tax_added(line: QuoteLine) -> bool:
    """Return whether tax comes on top of a quote line's price. A tax-free line is net, but nothing is added to it."""
    return not is_tax_included(line) and ("tax_bp" in line or "tax_category" not in line)


def exempt_customer(quote: QuoteDraft, reason: str) -> QuoteDraft:
    """Return the quote without tax, for a customer whose exemption the seller has recorded in their trade account."""
    if not quote.lines:
        return quote
    exempt = _remove_tax(quote, TaxCategory.EXEMPT.value)
    # The quote needs no `tax_exemption`, which asks the seller to verify a VAT ID.
    return replace(
        exempt, lines=tuple(line | {"exemption_reason": reason} for line in exempt.lines), exemption_category=""
    )


def _apply_domestic_reverse_charge(terms: SellerTerms, quote: QuoteDraft, tag: str) -> QuoteDraft:
    """Remove the tax from quote lines whose listing has *tag*, because a domestic business buyer owes that tax."""
    skus = {line["sku"] for line in quote.lines if tag in (terms.get_listing(line["sku"]) or {}).get("tags", ())}
    return _remove_tax(quote, TaxCategory.REVERSE_CHARGE.value, skus) if skus else quote


def _remove_tax(quote: QuoteDraft, category: str, skus: Collection[str] | None = None) -> QuoteDraft:
    """Remove the tax from all lines of a quote, or only from *skus*. Shipping fees become net and follow the goods."""
    lines = tuple(
        _remove_line_tax(line, category) if skus is None or line["sku"] in skus else line for line in quote.lines
    )
    taxed_lines = list_quoted_lines(quote.lines)
    methods = tuple(
        method | {"fee_minor": compute_total((), method, basis=taxed_lines).net_minor, "tax_included": False}
        for method in quote.shipping_methods
    )
    return replace(quote, lines=lines, shipping_methods=methods, exemption_category=category)


def _remove_line_tax(line: QuoteLine, category: str) -> QuoteLine:
    """Return the line at its net price, which keeps enough decimals for the amount to be rounded only once."""
    tax = get_tax_rate(line if is_tax_included(line) else {})
    untaxed = omit_fields(line, "exemption_reason", "tax_bp")
    for name in ("unit_price_minor", "list_price_minor"):
        if name in line:
            untaxed[name] = encode_decimal(round_to_places(tax.to_net(decode_decimal(line[name])), PRICE_PLACES))
    return untaxed | {"tax_category": category, "tax_included": False}
