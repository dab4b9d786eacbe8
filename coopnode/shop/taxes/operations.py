"""Operations on the member's tax table."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import cast

from msgspec.structs import asdict, replace

from coopnode.common.errors import InvalidInputError, NotFoundError, truncate_input
from coopnode.common.i18n import Message
from coopnode.common.inputs import format_period
from coopnode.common.money import format_tax_rate, parse_tax_rate_input
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.shipping_terms import normalize_postcode
from coopnode.node.state.context import NodeContext
from coopnode.node.state.own_records import sample_own_records
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.catalog.records import LISTING, try_decode_record
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.orders.bodies import QuoteLine, select_fields
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.invoices.operations import set_invoice_settings
from coopnode.shop.invoices.rpc_schemas import SetInvoiceSettings
from coopnode.shop.invoices.settings import load_invoice_settings, load_taxing_terms
from coopnode.shop.taxes import csv_import, editing, places, publishing
from coopnode.shop.taxes import rpc_schemas as schemas
from coopnode.shop.taxes.decision import TAX_FIELDS, TaxSituation, decide_tax, follows_eu_rules
from coopnode.shop.taxes.held_orders import describe_missing_deposit_rate, resume_held_orders
from coopnode.shop.taxes.models import HST_PROVINCES, REGIONAL_TAX_COUNTRIES, DestinationRate, format_place

EXPIRY_NOTICE_MS = 14 * DAY_MS
MAX_CHECKED_PRODUCTS = 2_000
"""Checkouts wait while the table is saved, so only a sample of a larger catalog is checked against it."""


def set_tax_rate(tx: Transaction, context: NodeContext, request: schemas.SetTaxRate) -> schemas.TaxTableStatus:
    """Add a row to the tax table for each of the request's postal codes."""
    rates = load_taxing_terms(tx, context).saved_tax_table.list_all_rates()
    additions = editing.parse_rates(request, context.config.zone, context.env.now_ms())
    if request.replace is None and editing.is_plain([*rates, *additions], additions[0].country):
        status = _save(tx, context, editing.add_rates(rates, additions, can_replace=True))
        notices = [notice for rate in additions for notice in editing.describe_displaced(rates, rate)]
        return replace(status, warnings=notices + status.warnings)
    if request.priority is None:
        additions = [
            replace(rate, priority=editing.choose_priority(rates, rate, can_replace=bool(request.replace)))
            for rate in additions
        ]
    return _save(tx, context, editing.add_rates(rates, additions, can_replace=bool(request.replace)))


def confirm_tax_rates(
    tx: Transaction, context: NodeContext, request: schemas.ConfirmTaxRates
) -> schemas.TaxTableStatus:
    """Save the suggested rates that the seller has checked."""
    terms = load_taxing_terms(tx, context)
    country = terms.tax_origin.country
    rates = terms.saved_tax_table.list_all_rates()
    for rate in request.rates:
        try:
            if rate.destination == country and country not in REGIONAL_TAX_COUNTRIES:
                _set_default_rate(tx, context, rate.percent, can_replace=request.replace)
            else:
                additions = editing.parse_rates(rate, context.config.zone, context.env.now_ms())
                _check_not_entered(rates, additions[0])
                rates = editing.add_rates(rates, additions, can_replace=request.replace)
        except InvalidInputError as error:
            raise InvalidInputError(error.message).for_field(f"{rate.destination}_{error.field or 'percent'}") from None
    return _save(tx, context, rates)


def import_tax_rates(tx: Transaction, context: NodeContext, request: schemas.ImportTaxRates) -> schemas.TaxTableStatus:
    """Add the rows of a file."""
    rates = load_taxing_terms(tx, context).saved_tax_table.list_all_rates()
    try:
        additions = csv_import.read_rates(request, context.config.zone, context.env.now_ms())
        editing.check_local_rates(rates, additions)
        if request.replace:
            editing.check_leftovers(rates, additions, context.env.now_ms())
        return _save(tx, context, editing.add_rates(rates, additions, can_replace=request.replace))
    except InvalidInputError as error:
        raise error.for_field("file") from None


def remove_tax_rate(tx: Transaction, context: NodeContext, request: schemas.RemoveTaxRate) -> schemas.TaxTableStatus:
    """Remove a row of the tax table, or all of a place."""
    table = load_taxing_terms(tx, context).saved_tax_table
    place = request.destination.strip().upper()
    with suppress(InvalidInputError):  # Version 0.3 accepted states that do not exist.
        place = format_place(*places.parse_place(place))
    postcodes = places.parse_postcodes(request.postcode)
    tax_class = editing.parse_tax_class(request.tax_class)

    def is_meant(rate: DestinationRate) -> bool:
        return (
            (rate.postcode, rate.last_postcode) in postcodes
            and rate.tax_class == tax_class
            and request.name in (None, rate.name)
            and request.priority in (None, rate.priority)
            and request.first_day in (None, _build_row(context, rate).first_day)
        )

    removed = {rate for rate in table.list_rates(place) if request.is_all or is_meant(rate)}
    if not removed:
        raise NotFoundError(
            "You have no such tax rate for {destination}. Check the postal code and the tax class.",
            destination=truncate_input(request.destination),
        )
    if len(removed) > len({rate.postcodes for rate in removed}) and not request.is_all:
        raise InvalidInputError("Several rates match. Choose one by its name, priority or first day.")
    return _save(tx, context, [rate for rate in table.list_all_rates() if rate not in removed])


def list_tax_rates(tx: Transaction, context: NodeContext, request: schemas.ListTaxRates) -> schemas.TaxRateList:
    """Return this member's tax table, including unpublished rows."""
    terms = SellerTerms(tx, context, context.member_id)
    text = request.query.strip().casefold()
    rates = [
        rate
        for rate in terms.saved_tax_table.list_all_rates()
        if text in f"{rate.place} {rate.postcodes} {rate.name}".casefold()
        or (rate.postcode and rate.covers_postcode(normalize_postcode(text)))
    ]
    rates.sort(key=lambda rate: (rate.place, rate.postcodes, rate.tax_class, rate.priority, rate.from_ms))
    return schemas.TaxRateList(
        **asdict(_get_status(tx, context, terms)),
        rates=[_build_row(context, rate) for rate in rates],
        country=terms.tax_origin.country,
        region=terms.tax_origin.region,
        is_in_eu=follows_eu_rules(terms.tax_origin),
    )


def _check_not_entered(rates: Sequence[DestinationRate], suggested: DestinationRate) -> None:
    """Refuse to add a tax on top of a row that may be the same tax, or include it."""
    existing = [rate for rate in rates if rate.place == suggested.place and not (rate.postcode or rate.tax_class)]
    if existing and all(rate.priority != suggested.priority for rate in existing):
        raise InvalidInputError(
            "This would be charged on top of {rate}. Remove that rate first.", rate=editing.describe_rate(existing[0])
        )


def _set_default_rate(tx: Transaction, context: NodeContext, text: str, *, can_replace: bool) -> None:
    percent = format_tax_rate(parse_tax_rate_input(text, "percent"))
    current = load_invoice_settings(tx).default_tax_rate
    if current not in ("", percent) and not can_replace:
        raise InvalidInputError("Your default tax rate is {rate} %. Keep it, or replace it (--replace).", rate=current)
    set_invoice_settings(tx, context, SetInvoiceSettings(default_tax_rate=percent))


def _save(tx: Transaction, context: NodeContext, rates: Sequence[DestinationRate]) -> schemas.TaxTableStatus:
    publishing.publish_rates(tx, context, rates)
    resume_held_orders(tx, context)
    return _get_status(tx, context, SellerTerms(tx, context, context.member_id))


def _get_status(tx: Transaction, context: NodeContext, terms: SellerTerms) -> schemas.TaxTableStatus:
    publication = get_publication_status(tx, context)
    if terms.charges_no_tax:
        notice = Message("Your invoice settings say that you charge no tax, so these rates do not apply.")
        return schemas.TaxTableStatus(publication, "", [notice] if terms.saved_tax_table.places else [])
    warnings = list(_iter_expiry_warnings(context, terms))
    home_bp = None
    if not follows_eu_rules(terms.tax_origin):
        default_bp = terms.get_default_tax({}).get("tax_bp")
        line: QuoteLine = {} if default_bp is None else {"tax_bp": default_bp}
        situation = TaxSituation(terms.vat_options, terms.tax_table, {}, is_shipped=False, default_bp=default_bp)
        home_bp = decide_tax(situation, line, {}).get("tax_bp")
        warnings += _iter_home_warnings(terms, default_bp)
        listings = _sample_listings(tx, context)
        if home_bp is not None:
            warnings += _iter_product_warnings(listings, situation)
        if _lacks_deposit_rate(listings, terms, situation):
            warnings.append(describe_missing_deposit_rate(terms))
    home_percent = "" if home_bp is None else format_tax_rate(home_bp)
    return schemas.TaxTableStatus(publication, home_percent, warnings)


def _iter_expiry_warnings(context: NodeContext, terms: SellerTerms) -> Iterator[Message]:
    if rate := editing.find_lapsing_rate(terms.tax_table.list_all_rates(), terms.now_ms, EXPIRY_NOTICE_MS):
        yield Message(
            "{rate} is valid only until {day}. Add the next rate, or remove this one afterward.",
            rate=editing.describe_rate(rate),
            day=_build_row(context, rate).last_day,
        )


def _iter_home_warnings(terms: SellerTerms, default_bp: int | str | None) -> Iterator[Message]:
    table = terms.tax_table
    if table.origin.country in REGIONAL_TAX_COUNTRIES and not table.is_complete(table.origin.to_destination()):
        yield Message("Enter your shop's state and postal code in the invoice settings.")
    elif (home_bp := table.find_home_rate()) is not None and default_bp not in (None, home_bp):
        yield Message(
            "Your default tax rate differs from the {rate} % that this table gives at your shop. Correct one of them.",
            rate=format_tax_rate(home_bp),
        )
    if incomplete := [place for place in table.places if table.has_local_gaps(place)]:
        yield Message(
            "In {places}, orders for postal codes without a row must wait. Add a local rate for all others, even 0.",
            places=", ".join(incomplete),
        )
    if table.origin.country == "CA" and default_bp and "CA" not in table.places:
        yield Message("GST is due in every province. Add a rate for Canada as a whole, and HST where it applies.")
    if "CA" in table.places and (missing := [place for place in HST_PROVINCES if place not in table.places]):
        yield Message(
            "If you ship to {places}, add their HST. Until then, only GST is charged.", places=", ".join(missing)
        )


def _sample_listings(tx: Transaction, context: NodeContext) -> list[ListingRecord]:
    records = sample_own_records(tx, context, LISTING, MAX_CHECKED_PRODUCTS)
    return [cast("ListingRecord", try_decode_record(LISTING, key, value) or {}) for key, value in records.items()]


def _lacks_deposit_rate(listings: Sequence[ListingRecord], terms: SellerTerms, situation: TaxSituation) -> bool:
    """Return whether a product could be sold at the shop if only the tax on its deposit were known."""
    for listing in listings:
        if listing.get("deposit_minor"):
            line = cast("QuoteLine", select_fields(listing, *TAX_FIELDS) | terms.get_default_tax(listing))
            if decide_tax(situation, line, listing) and not decide_tax(situation, line | {"deposit": True}, listing):
                return True
    return False


def _iter_product_warnings(listings: Sequence[ListingRecord], situation: TaxSituation) -> Iterator[Message]:
    """Name each tax class or own rate whose products cannot be sold at the shop."""
    examples: dict[tuple[str, object], ListingRecord] = {}
    for listing in listings:
        if listing.keys() & {"tax_class", "tax_bp"} and "tax_category" not in listing:
            examples.setdefault((listing.get("tax_class", ""), listing.get("tax_bp")), listing)
    for listing in examples.values():
        line: QuoteLine = {"tax_bp": listing["tax_bp"]} if "tax_bp" in listing else {}
        if not decide_tax(situation, line, listing):
            yield Message(
                "Products such as '{title}' cannot be sold yet. Add each tax for the class '{name}', even at 0 %.",
                title=listing["title"],
                name=listing.get("tax_class") or format_tax_rate(listing.get("tax_bp", 0)),
            )


def _build_row(context: NodeContext, rate: DestinationRate) -> schemas.TaxRateRow:
    first_day, last_day = format_period(rate.from_ms, rate.until_ms, context.config.zone)
    return schemas.TaxRateRow(
        destination=rate.place,
        percent=format_tax_rate(rate.tax_bp),
        postcode=rate.postcodes,
        tax_class=rate.tax_class,
        name=rate.name,
        priority=rate.priority,
        first_day=first_day,
        last_day=last_day,
        exempts_shipping=rate.exempts_shipping,
        by_origin=rate.by_origin,
        registration=rate.registration,
    )


OPERATIONS = (
    mutation(schemas.SetTaxRate, set_tax_rate),
    mutation(schemas.ConfirmTaxRates, confirm_tax_rates),
    mutation(schemas.ImportTaxRates, import_tax_rates),
    mutation(schemas.RemoveTaxRate, remove_tax_rate),
    query(schemas.ListTaxRates, list_tax_rates),
)
