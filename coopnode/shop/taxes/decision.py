"""Decide the tax of one order line. Pure, so that a cart on any site agrees with the seller's quote.

Articles are those of Directive 2006/112/EC. See protocol/spec/orders.md, section 9.
"""

from __future__ import annotations

from msgspec import Struct

from coopnode.node.catalog.shipping_terms import normalize_postcode
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.catalog.records import SERVICE
from coopnode.protocol.orders.bodies import QuoteLine, RequestBody, select_fields
from coopnode.shop.invoices.tax_ids import EU_COUNTRIES, get_vat_country
from coopnode.shop.taxes.table import TaxTable

VAT_POLICY_KIND = "vat"
"""The kind and the key of the policy that holds a seller's `VatOptions`."""
NORTHERN_IRELAND = "XI"
_EXCLUDED_POSTCODES = {
    "DE": ("27498", "78266"),  # Heligoland, Büsingen
    "ES": ("35", "38", "51", "52"),  # Canary Islands, Ceuta, Melilla
    "FI": ("22",),  # Åland
    "FR": ("97", "984", "986", "987", "988"),  # overseas
    "GR": ("63086", "63087"),  # Mount Athos
    "IT": ("22061", "23041"),  # Campione d'Italia, Livigno
}
"""How the postal codes begin in the parts of member states to which the directive does not apply (Article 6)."""


class VatOptions(Struct, frozen=True, omit_defaults=True):
    """When a seller with an EU VAT ID sells without tax."""

    vat_country: str = ""
    eu_businesses: str = ""
    """Empty to charge them tax. With "services", only those are tax-free; with "goods", goods are too."""
    exports: bool = False
    tag: str = ""
    """Marks the listings under a domestic reverse charge."""


class TaxSituation(Struct, frozen=True):
    """What the tax depends on, apart from the product."""

    seller: VatOptions
    table: TaxTable
    destination: RequestBody
    is_shipped: bool
    vat_id: str = ""
    """The buyer's, if it is well-formed."""
    exemption_reason: str = ""
    """Set if the seller has recorded that this customer is exempt."""


def get_vat_territory(country: str, postcode: str) -> str:
    """Return the member state whose VAT applies at an address, `NORTHERN_IRELAND`, or "" outside the EU's VAT area."""
    postcode = normalize_postcode(postcode)
    if country == "MC":  # Article 7
        return "FR"
    if country == "GB" and postcode.startswith("BT"):  # for goods only: Windsor Framework, Article 8
        return NORTHERN_IRELAND
    return country if country in EU_COUNTRIES and not postcode.startswith(_EXCLUDED_POSTCODES.get(country, ())) else ""


def decide_tax(situation: TaxSituation, line: QuoteLine, listing: ListingDetails) -> QuoteLine:
    """Return the tax fields for a line that has its listing's own. They are empty if the seller has to be asked."""
    seller = situation.seller
    own = select_fields(line, "tax_bp", "tax_category", "exemption_reason")
    if situation.exemption_reason:  # such as Article 151
        return {"tax_category": "E", "exemption_reason": situation.exemption_reason}
    if "tax_category" in line:  # exempt (Articles 132 to 137) or no supply at all (Article 2), whoever buys it
        return own
    is_service = "fulfillment" in line or "fulfillment" in listing
    fields = (_decide_for_services if is_service else _decide_for_goods)(situation, listing)
    is_domestic_business = get_vat_country(situation.vat_id) == seller.vat_country
    if is_domestic_business and seller.tag in listing.get("tags", ()) and "tax_category" not in (fields or ()):
        return {"tax_category": "AE"}  # Articles 199 and 199a
    return own if fields is None else fields


def find_tax_country(table: TaxTable, destination: RequestBody) -> str:
    """Return the country whose tax the seller's table charges at a destination, or "" if it has no rates for there."""
    if _find_destination_rate(TaxSituation(VatOptions(), table, destination, is_shipped=True), {}) is None:
        return ""
    return get_vat_territory(destination["country"], destination.get("postcode", "")) or destination["country"]


def _decide_for_goods(situation: TaxSituation, listing: ListingDetails) -> QuoteLine | None:
    seller = situation.seller
    destination = situation.destination
    territory = get_vat_territory(country := destination.get("country", ""), destination.get("postcode", ""))
    if seller.exports and country and not territory and situation.is_shipped and destination.get("requires_shipping"):
        return {"tax_category": "G"}  # Article 146(1)(a)
    is_business = _is_foreign_business(situation) or situation.vat_id.startswith(NORTHERN_IRELAND)
    if seller.eu_businesses == "goods" and is_business and (not country or territory not in ("", seller.vat_country)):
        return {"tax_category": "K"}  # Article 138, also if the buyer takes them abroad
    # Where the transport ends (Article 33) if the seller has rates for there, and else at home (Articles 31 and 59c).
    return _find_destination_rate(situation, listing) if situation.is_shipped else None


def _decide_for_services(situation: TaxSituation, listing: ListingDetails) -> QuoteLine | None:
    if situation.seller.eu_businesses and _is_foreign_business(situation):
        return {"tax_category": "AE"}  # Articles 44 and 196
    # A consumer's service is taxed where the seller is (Article 45), but an electronic one where they live (Article
    # 58).
    is_digital = listing.get("fulfillment", SERVICE) != SERVICE
    destination = situation.destination
    if is_digital and (fields := _find_destination_rate(situation, listing)) is not None:
        return fields
    territory = get_vat_territory(country := destination.get("country", ""), destination.get("postcode", ""))
    is_outside = country and territory not in EU_COUNTRIES
    # Outside the EU, it depends on the kind of service (Article 59) and on that country's own law.
    return {} if situation.seller.exports and is_outside else None


def _is_foreign_business(situation: TaxSituation) -> bool:
    return get_vat_country(situation.vat_id) not in ("", situation.seller.vat_country)


def _find_destination_rate(situation: TaxSituation, listing: ListingDetails) -> QuoteLine | None:
    table = situation.table
    destination = situation.destination
    territory = get_vat_territory(country := destination.get("country", ""), destination.get("postcode", ""))
    fields = table.find_tax_fields(listing, destination, needs_postcode=country in EU_COUNTRIES and not territory)
    if fields is None and territory not in ("", country):
        return table.find_tax_fields(listing, destination | {"country": territory})
    return fields
