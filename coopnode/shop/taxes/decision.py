"""Decide the tax of one order line. Pure, so that a cart on any site agrees with the seller's quote.

The seller's country decides where a line is taxed, their table gives the taxes there, and the customer's exemptions
take some away. Articles are those of Directive 2006/112/EC. See protocol/spec/orders.md, section 9.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct
from msgspec.structs import replace

from coopnode.common.money import format_tax_rate
from coopnode.node.catalog.shipping_terms import normalize_postcode
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.catalog.records import DIGITAL, SERVICE
from coopnode.protocol.decimals import decode_decimal, encode_decimal
from coopnode.protocol.orders.bodies import NamedTaxFields, QuoteLine, RequestBody, select_fields
from coopnode.protocol.orders.totals import is_deposit
from coopnode.shop.invoices.tax_ids import EU_COUNTRIES, get_vat_country
from coopnode.shop.taxes.models import (
    DEPOSIT_CLASS,
    REGIONAL_TAX_COUNTRIES,
    DestinationRate,
    TaxExemption,
    TaxOrigin,
    format_place,
)
from coopnode.shop.taxes.table import TaxTable, build_tax_fields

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
    "AU": ("2899", "6798", "6799"),  # Norfolk, Christmas and Cocos Islands
    "CH": ("7562", "7563"),  # Samnaun
    "GB": ("GY", "JE"),  # Channel Islands
    "NO": ("8099", "917"),  # Jan Mayen, Svalbard
}
"""How the postal codes begin where a country's VAT does not apply. For member states, see Article 6."""
_SHARED_VAT_AREAS = {"IM": "GB", "LI": "CH"}
"""Outside the EU, the countries that levy another's VAT, so that nothing is exported between the two."""
_DIGITAL_VAT_COUNTRIES = EU_COUNTRIES | {"GB", "IM", "MC"}
"""Where a foreign seller owes VAT on consumers' digital goods from the first sale on (Article 58)."""
TAX_FIELDS = ("exemption_reason", "tax_bp", "tax_category", "taxes")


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
    """Set if the seller has recorded that this customer is exempt everywhere."""
    exemptions: tuple[TaxExemption, ...] = ()
    default_bp: int | str | None = None
    """The rate of the listings that state none."""


def follows_eu_rules(origin: TaxOrigin) -> bool:
    """Return whether the VAT directive applies to a seller. One who has named no country keeps their own rates."""
    return origin.country in EU_COUNTRIES or origin.country in ("", "MC")


def get_vat_territory(country: str, postcode: str) -> str:
    """Return the member state whose VAT applies at an address, `NORTHERN_IRELAND`, or "" outside the EU's VAT area."""
    postcode = normalize_postcode(postcode)
    if country == "MC":  # Article 7
        return "FR"
    if country == "GB" and postcode.startswith("BT"):  # for goods only: Windsor Framework, Article 8
        return NORTHERN_IRELAND
    return country if country in EU_COUNTRIES and not is_outside_vat_area(country, postcode) else ""


def is_outside_vat_area(country: str, postcode: str) -> bool:
    """Return whether an address is in a part of its country to which that country's VAT does not apply."""
    return normalize_postcode(postcode).startswith(_EXCLUDED_POSTCODES.get(country, ()))


def decide_tax(situation: TaxSituation, line: QuoteLine, listing: ListingDetails) -> QuoteLine:
    """Return the tax fields for a line that has its listing's own. They are empty if the seller has to be asked."""
    own = select_fields(line, *TAX_FIELDS)
    if "fulfillment" in line and "fulfillment" not in listing:  # an offer's item that is not in the catalog
        listing = listing | {"fulfillment": SERVICE}
    decide = _decide_in_eu if follows_eu_rules(situation.table.origin) else _decide_outside_eu
    fields = decide(situation, own, listing)
    if situation.exemption_reason:  # such as Article 151
        return select_fields(fields, "taxes") | {"tax_category": "E", "exemption_reason": situation.exemption_reason}
    if "tax_category" in own:  # exempt (Articles 132 to 137) or no supply at all (Article 2), for any buyer
        return select_fields(fields, "taxes") | own
    if situation.exemptions and fields.get("tax_bp"):
        valid = [exemption for exemption in situation.exemptions if situation.table.now_ms < exemption.until_ms]
        fields = apply_exemptions(valid, _list_taxes(situation, listing, fields), fields)
    return _decide_for_deposit(situation, listing, fields) if is_deposit(line) and fields.get("tax_bp") else fields


def find_tax_country(situation: TaxSituation) -> str:
    """Return the country whose tax the seller's table charges at a destination, or "" if no rates for there apply."""
    destination = situation.destination
    if _find_destination_rate(situation, {}) is None:
        return ""
    return get_vat_territory(destination["country"], destination.get("postcode", "")) or destination["country"]


def _is_taxed_at_destination(situation: TaxSituation, listing: ListingDetails) -> bool:
    return listing["fulfillment"] != SERVICE if "fulfillment" in listing else situation.is_shipped


def _list_taxes(situation: TaxSituation, listing: ListingDetails, fields: QuoteLine) -> list[NamedTaxFields]:
    """Return the named taxes in *fields*, or else their rate as the tax of the country that levies it."""
    table = situation.table
    country = table.origin.country or situation.seller.vat_country
    if _is_taxed_at_destination(situation, listing):
        country = find_tax_country(situation) or country
    return fields.get("taxes") or [{"place": country, "tax_bp": fields["tax_bp"]}]


def _decide_for_deposit(situation: TaxSituation, listing: ListingDetails, goods: QuoteLine) -> QuoteLine:
    """Tax a deposit like its goods, except where the table has the rate 0 for deposits."""
    due = _list_taxes(situation, listing, goods)
    goods_rates = {goods["tax_bp"], *(tax["tax_bp"] for tax in due)}
    taxes: list[NamedTaxFields] = []
    for tax in due:
        rate = situation.table.find_deposit_rate(tax["place"])
        if rate is None and tax["tax_bp"] and not follows_eu_rules(TaxOrigin(tax["place"][:2])):
            return {}  # California taxes them, for example, and New York and Norway do not.
        if rate and rate.tax_bp and rate.tax_bp not in goods_rates:
            return {}
        taxes.append(tax | {"tax_bp": 0} if rate and not rate.tax_bp else tax)
    fields = goods | {"tax_bp": encode_decimal(sum(decode_decimal(tax["tax_bp"]) for tax in taxes))}
    return fields | {"taxes": taxes} if "taxes" in goods else fields


def apply_exemptions(valid: Sequence[TaxExemption], due: Sequence[NamedTaxFields], fields: QuoteLine) -> QuoteLine:
    """Return a line's tax fields, which stand for the taxes *due*, without those that a certificate covers."""
    taxes: list[NamedTaxFields] = []
    reasons = []
    for tax in due:
        exemption = next((row for row in valid if row.covers(tax["place"], tax.get("name", ""))), None)
        taxes.append(tax | {"tax_bp": 0} if exemption else tax)
        if exemption:
            reasons.append(f"{exemption.tax or exemption.place} exemption certificate {exemption.certificate}")
    if not reasons:
        return fields
    reason = "; ".join(dict.fromkeys(reasons))
    if rate_bp := sum(decode_decimal(tax["tax_bp"]) for tax in taxes):
        return {"tax_bp": encode_decimal(rate_bp), "taxes": taxes, "exemption_reason": reason}
    return select_fields(fields, "taxes") | {"tax_category": "E", "exemption_reason": reason}


# Sellers outside the EU


def _decide_outside_eu(situation: TaxSituation, own: QuoteLine, listing: ListingDetails) -> QuoteLine:
    table = situation.table
    origin = table.origin
    if not (own or table.places):  # such as a business that is too small to register
        return own
    destination = situation.destination
    is_abroad = _get_vat_area(destination.get("country") or origin.country) != _get_vat_area(origin.country)
    is_regional = origin.country in REGIONAL_TAX_COUNTRIES
    if listing.get("fulfillment") == SERVICE and is_abroad and (situation.vat_id or not is_regional):
        return {}  # It depends on the kind of service.
    is_known = is_abroad or (destination.get("country") == origin.country and table.is_complete(destination))
    is_at_shop = not (is_known and _is_taxed_at_destination(situation, listing))
    if is_abroad and not is_at_shop:
        return _decide_abroad(situation, own, listing)
    if is_at_shop:
        destination = origin.to_destination()
    elif is_outside_vat_area(origin.country, destination.get("postcode", "")):
        return {"tax_category": "G"}
    if is_regional and is_at_shop and table.places and not table.is_complete(destination):
        return {} if table.list_matching(destination) else own
    if matching := table.list_matching(destination, _get_class(listing)):
        return _decide_by_rates(situation, matching, own, listing, is_at_home=is_at_shop or not is_regional)
    return _decide_without_rates(table, own, destination["region"], is_at_shop=is_at_shop) if is_regional else own


def _decide_abroad(situation: TaxSituation, own: QuoteLine, listing: ListingDetails) -> QuoteLine:
    table = situation.table
    country = situation.destination["country"]
    matching = table.list_matching(situation.destination, _get_class(listing))
    is_digital = listing.get("fulfillment") == DIGITAL
    owes_vat = is_digital and country in _DIGITAL_VAT_COUNTRIES
    if not is_digital:  # A seller who has registered there for digital goods still exports others.
        matching = [rate for rate in matching if rate.tax_class != DIGITAL]
    elif not _get_class(listing) and any(rate.tax_class == DIGITAL for rate in matching):
        listing = listing | {"tax_class": DIGITAL}
    if matching:
        return _decide_by_rates(situation, matching, own, listing, is_at_home=False)
    # Goods from Northern Ireland to the EU are no export, and their tax depends on the seller's turnover.
    is_within_eu = get_vat_territory(table.origin.country, table.origin.postcode) and country in EU_COUNTRIES
    # A business accounts for the VAT itself (Article 196).
    return {} if is_within_eu or (owes_vat and not situation.vat_id) else {"tax_category": "G"}


def _decide_by_rates(
    situation: TaxSituation,
    matching: Sequence[DestinationRate],
    own: QuoteLine,
    listing: ListingDetails,
    *,
    is_at_home: bool,
) -> QuoteLine:
    """Take the rows for the product's class. Its own rate stands in for a class that it lacks."""
    table = situation.table
    tax_class = _get_class(listing)
    own_class = format_tax_rate(own["tax_bp"]) if "tax_bp" in own else ""
    rates = table.select_rates(matching, [tax_class or own_class])
    if own_class and not rates:
        rates = _reconcile_own_rate(situation, matching, own["tax_bp"], tax_class, is_at_home=is_at_home)
    fields = build_tax_fields(rates)
    is_exempt = any(row.until_ms > table.now_ms and row.covers(matching[-1].place, "") for row in situation.exemptions)
    return {} if fields.get("tax_bp") and not is_exempt and table.lacks_local_rate(matching) else fields


def _reconcile_own_rate(
    situation: TaxSituation, matching: Sequence[DestinationRate], own_bp: int | str, tax_class: str, *, is_at_home: bool
) -> list[DestinationRate]:
    """Reconcile the general rows with a product's own rate, which is what it pays at the seller's place."""
    table = situation.table
    general = table.select_rates(matching, [""])
    is_default = own_bp == situation.default_bp
    if not tax_class and build_tax_fields(general).get("tax_bp") == own_bp:
        return general
    if not (own_bp or is_default) and matching[0].country == table.origin.country:
        return [replace(rate, tax_bp=0) for rate in general]
    # GST may have been entered for the province.
    national = [replace(rate, tax_bp=0) if rate.region and rate.name.upper() != "GST" else rate for rate in general]
    is_in_state = is_at_home or situation.destination.get("region") == table.origin.region
    if is_in_state and not (tax_class or is_default) and build_tax_fields(national).get("tax_bp") == own_bp:
        return national  # such as GST without PST. Other provinces exempt other goods.
    is_itemized = table.origin.country in REGIONAL_TAX_COUNTRIES and any(rate.name for rate in general)
    if is_at_home and len(general) == 1 and not is_itemized:
        return _choose_home_rate(general[0], own_bp, is_default=is_default)
    if tax_class or not _is_ordinary_rate(situation, own_bp, is_in_state=is_in_state, is_itemized=is_itemized):
        return []
    return table.select_rates(matching, [format_tax_rate(own_bp), ""])


def _choose_home_rate(rate: DestinationRate, own_bp: int | str, *, is_default: bool) -> list[DestinationRate]:
    """Choose between the only row at the seller's place and a product's own rate."""
    if rate.postcode and not rate.tax_bp:
        return [rate]  # A tax-free zone has no reduced rates either.
    if rate.from_ms and not is_default and own_bp != rate.tax_bp:
        return []  # After a change of rate, this may be the old standard rate as well as a reduced one.
    # A local or dated row says more than the default rate does.
    is_outdated = is_default and (rate.postcode or rate.from_ms or not own_bp)
    return [rate if is_outdated else replace(rate, tax_bp=own_bp)]


def _is_ordinary_rate(situation: TaxSituation, own_bp: int | str, *, is_in_state: bool, is_itemized: bool) -> bool:
    """Return whether a product with this rate can be assumed to pay the general rows."""
    table = situation.table
    excess_bp = decode_decimal(own_bp) - decode_decimal(table.find_home_rate() or situation.default_bp or own_bp)
    if own_bp != situation.default_bp:
        # Among several taxes, nothing tells whose the difference is.
        return excess_bp == 0 if is_itemized else excess_bp >= 0
    # A default above the table suggests that a tax is missing from it.
    return not (is_itemized and is_in_state and excess_bp > 0)


def _get_class(listing: ListingDetails) -> str:
    return listing.get("tax_class", "").casefold()


def _decide_without_rates(table: TaxTable, own: QuoteLine, region: str, *, is_at_shop: bool) -> QuoteLine:
    """Decide for an address in the seller's country that no row covers."""
    origin = table.origin
    rates = table.list_rates(format_place(origin.country, region))
    is_collected = any(rate.from_ms <= table.now_ms and rate.tax_class != DEPOSIT_CLASS for rate in rates)
    if not is_at_shop and (is_collected or not origin.region):
        return {}  # The postal code is missing from the table, or this may be the seller's own state.
    if region == origin.region and not own:
        return {}
    if region != origin.region and origin.country == "CA" and own.get("tax_bp"):
        return {}  # Whoever collects GST at home owes it in every province.
    rate_bp = own.get("tax_bp", 0) if region == origin.region else 0
    return build_tax_fields([DestinationRate(origin.country, rate_bp, region)])


def _get_vat_area(country: str) -> str:
    return _SHARED_VAT_AREAS.get(country, country)


# Sellers in the EU


def _decide_in_eu(situation: TaxSituation, own: QuoteLine, listing: ListingDetails) -> QuoteLine:
    seller = situation.seller
    fields = (_decide_for_services if "fulfillment" in listing else _decide_for_goods)(situation, listing)
    is_domestic_business = get_vat_country(situation.vat_id) == seller.vat_country
    if is_domestic_business and seller.tag in listing.get("tags", ()) and "tax_category" not in (fields or ()):
        return {"tax_category": "AE"}  # Articles 199 and 199a
    return own if fields is None else fields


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
    home = situation.seller.vat_country
    if get_vat_country(situation.vat_id) and territory != home and {territory, home} <= EU_COUNTRIES:
        return None  # A sale to a business is no distance sale (Articles 14(4) and 32).
    fields = table.find_tax_fields(listing, destination, needs_postcode=country in EU_COUNTRIES and not territory)
    if fields is None and territory not in ("", country):
        return table.find_tax_fields(listing, destination | {"country": territory})
    if not fields and territory and territory == table.origin.country:
        return None  # A product's own rate is the one at home, whatever rows other goods have there.
    return fields
