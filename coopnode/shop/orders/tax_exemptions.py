"""Apply the tax decision to a quote or a cart.
Prices normally include tax, so a tax-free line gets its net price, while one at another rate keeps its price. The
seller must verify the buyer's VAT ID before accepting. See protocol/spec/orders.md.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from coopnode.common.inputs import FOREVER_MS
from coopnode.protocol.catalog.records import DIGITAL
from coopnode.protocol.messaging.messages import get_party_member_id
from coopnode.protocol.orders.bodies import QuotedShipping, QuoteLine, RequestBody, omit_fields
from coopnode.protocol.orders.events import ShippingKind
from coopnode.protocol.orders.group_buys import FOR_GROUP_BUY, GROUP_BUY
from coopnode.protocol.orders.models import OrderState
from coopnode.protocol.orders.totals import (
    compute_total,
    is_deposit,
    is_tax_included,
    list_quoted_lines,
    needs_named_taxes,
)
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices import tax_ids
from coopnode.shop.orders.customer_accounts import CustomerTerms
from coopnode.shop.orders.quotes import QuoteDraft, convert_line
from coopnode.shop.taxes.decision import (
    TAX_FIELDS,
    TaxSituation,
    VatOptions,
    decide_tax,
    find_tax_country,
    follows_eu_rules,
)
from coopnode.shop.taxes.models import TaxExemption, format_place
from coopnode.shop.taxes.table import build_tax_fields

SHARED_ORDER_FIELDS = frozenset({GROUP_BUY, FOR_GROUP_BUY, "stops"})
"""Request fields that mark an order shared by several buyers."""


def get_exemption_reason(account: CustomerTerms | None, request: RequestBody) -> str:
    """Return why a trade account makes a request tax-free, or "". It does not cover goods bought for others."""
    return account.exemption_reason if account and _can_be_exempt(account, request) else ""


def _list_exemptions(
    terms: SellerTerms, account: CustomerTerms | None, request: RequestBody
) -> tuple[TaxExemption, ...]:
    if "exemption" in request and terms.is_for_staff:
        place, tax, certificate = request["exemption"]
        return (TaxExemption(place, tax, certificate, FOREVER_MS),)
    return account.exemptions if account and _can_be_exempt(account, request) else ()


def _can_be_exempt(account: CustomerTerms, request: RequestBody) -> bool:
    return account.is_approved and not request.get("taxable") and not SHARED_ORDER_FIELDS & request.keys()


def has_tax_added(line: QuoteLine) -> bool:
    """Return whether tax comes on top of a quote line's price. A tax-free line is net, but nothing is added to it."""
    is_tax_free = line["tax_bp"] == 0 if "tax_bp" in line else "tax_category" in line
    return not (is_tax_included(line) or is_tax_free)


def is_taxed_at_residence(terms: SellerTerms, skus: Iterable[str], *, is_shipped: bool) -> bool:
    """Return whether the billing address decides an order's tax: it has digital goods, and no parcel goes elsewhere."""
    kinds = {(terms.get_listing(sku) or {}).get("fulfillment") for sku in skus}
    return DIGITAL in kinds and not (is_shipped and None in kinds)


def find_quote_tax_country(terms: SellerTerms, request: RequestBody, vat_id: str) -> str:
    """Return the country whose rates in the seller's table this buyer pays on shipped and digital goods, or ""."""
    vat_id = tax_ids.parse_or_omit(tax_ids.parse_vat_id, vat_id)
    options = _get_vat_options(terms, request)
    return find_tax_country(TaxSituation(options, terms.tax_table, request, is_shipped=True, vat_id=vat_id))


def _get_vat_options(terms: SellerTerms, request: RequestBody) -> VatOptions:
    return VatOptions() if SHARED_ORDER_FIELDS & request.keys() else terms.vat_options


def apply_tax(
    terms: SellerTerms, request: RequestBody, quote: QuoteDraft, account: CustomerTerms | None, *, is_shipped: bool
) -> QuoteDraft:
    """Return a quote at the listings' own rates with the tax for this buyer, whose `vat_id` is in *request*."""
    options = _get_vat_options(terms, request)
    situation = TaxSituation(
        options,
        terms.tax_table,
        request,
        is_shipped,
        tax_ids.parse_or_omit(tax_ids.parse_vat_id, request.get("vat_id", "")),
        get_exemption_reason(account, request),
        _list_exemptions(terms, account, request),
        terms.get_default_tax({}).get("tax_bp"),
    )
    if request.get("named_taxes"):
        quote = replace(quote, lines=tuple(map(_mark_unshipped, quote.lines)))
    has_exemption = situation.exemption_reason or situation.exemptions
    if follows_eu_rules(terms.tax_table.origin) and not (
        options.vat_country or has_exemption or terms.tax_table.places
    ):
        return quote
    lines = tuple(
        _set_tax(_get_home_line(terms, line), decide_tax(situation, line, terms.get_listing(line["sku"]) or {}))
        for line in quote.lines
    )
    if not any(_is_relieved(old, new) for new, old in zip(lines, quote.lines, strict=True)):
        return replace(quote, lines=lines)
    # Shipping is part of the price of the goods (Directive 2006/112/EC, Article 78(b)), so it becomes net with them.
    basis = list_quoted_lines(quote.lines)
    methods = tuple(
        method | {"fee_minor": compute_total((), method, basis=basis).net_minor, "tax_included": False}
        for method in quote.shipping_methods
    )
    return replace(quote, lines=lines, shipping_methods=methods)


def apply_tax_to_quote(
    terms: SellerTerms, request: RequestBody, quote: QuoteDraft, account: CustomerTerms | None
) -> QuoteDraft:
    """Like `apply_tax`. A quote has one set of lines, so it offers either shipping or pickup if their tax differs."""
    collected, shipped = (apply_tax(terms, request, quote, account, is_shipped=value) for value in (False, True))
    count = sum(method["kind"] == ShippingKind.SHIP for method in quote.shipping_methods)
    is_decided = terms.tax_table.is_complete(request) or all("tax_category" in line for line in shipped.lines)
    if not count or (is_decided and shipped.lines == collected.lines):
        return collected
    if is_decided and request.get("requires_shipping") is not False:
        return replace(shipped, shipping_methods=shipped.shipping_methods[:count])
    return replace(collected, shipping_methods=collected.shipping_methods[count:])


def knows_named_taxes(order: OrderState) -> bool:
    """Return whether the buyer's node is this one, or was newer than version 0.3 when it ordered."""
    is_own_site = get_party_member_id(order.buyer) == get_party_member_id(order.seller)
    return is_own_site or (order.request or {}).get("named_taxes", False)


def is_readable_by_buyer(order: OrderState, lines: Iterable[QuoteLine], methods: Iterable[QuotedShipping]) -> bool:
    """Return whether the buyer's node computes the same totals. Version 0.3 knows only one tax for each line."""
    if knows_named_taxes(order):
        return True
    return not needs_named_taxes(lines, has_shipping_fee=any(method["kind"] == ShippingKind.SHIP for method in methods))


def name_bare_rates(terms: SellerTerms, order: OrderState, lines: Sequence[QuoteLine]) -> list[QuoteLine]:
    """Name the taxes of lines whose rate was entered instead of decided, if the buyer's node can follow."""
    named = [build_tax_fields(terms.tax_table.explain_rate(line.get("tax_bp", 0))) | line for line in lines]
    return named if is_readable_by_buyer(order, named, ()) else list(lines)


def _mark_unshipped(line: QuoteLine) -> QuoteLine:
    return line | {"unshipped": True} if "fulfillment" in line else line


def _get_home_line(terms: SellerTerms, line: QuoteLine) -> QuoteLine:
    """Return a line with the rate that its price includes, which for a deposit need not be that of its goods."""
    origin = terms.tax_table.origin
    rate = terms.tax_table.find_deposit_rate(format_place(origin.country, origin.region)) if is_deposit(line) else None
    return line | {"tax_bp": 0} if rate and not rate.tax_bp and "tax_bp" in line else line


def _is_relieved(own: QuoteLine, decided: QuoteLine) -> bool:
    """Return whether the buyer is freed from some or all of the tax that the listing's price may include."""
    has_certificate = "exemption_reason" in decided and "exemption_reason" not in own
    return has_certificate or decided.get("tax_category") != own.get("tax_category")


def _set_tax(line: QuoteLine, fields: QuoteLine) -> QuoteLine:
    if _is_relieved(line, fields):
        line = convert_line(line, tax_included=False)
    return omit_fields(line, *TAX_FIELDS) | fields
