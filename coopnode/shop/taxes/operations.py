"""Operations on the member's tax table."""

from __future__ import annotations

import re
from contextlib import suppress

from coopnode.common import regions
from coopnode.common.errors import InvalidInputError, NotFoundError, ParseError, parsing_input, truncate_input
from coopnode.common.money import format_tax_rate, parse_tax_rate
from coopnode.node.catalog.publication_status import get_publication_status
from coopnode.node.catalog.rpc_schemas import PublishResult
from coopnode.node.catalog.shipping_terms import normalize_postcode
from coopnode.node.state import own_records
from coopnode.node.state.context import NodeContext
from coopnode.node.state.rpc import mutation, query
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog.records import POLICY
from coopnode.protocol.decimals import ExactNumber
from coopnode.shop.cart.pricing_inputs import SellerTerms
from coopnode.shop.orders import addresses
from coopnode.shop.taxes.rpc_schemas import ListTaxRates, RemoveTaxRate, SetTaxRate, TaxRateList, TaxRateRow
from coopnode.shop.taxes.table import DestinationRate

_POSTCODE = re.compile(r"[A-Za-z0-9][A-Za-z0-9 -]*\*?")
_DESTINATION = re.compile(r"([A-Z]{2})(?:-([A-Z0-9]{1,3}))?")


def set_tax_rate(tx: Transaction, context: NodeContext, request: SetTaxRate) -> PublishResult:
    """Add or replace a row of the tax table."""
    with parsing_input("percent"):
        rate_bp = parse_tax_rate(request.percent)
    rate = _parse_row(request, rate_bp)
    own_records.publish_records(tx, context, [(POLICY, rate.key, rate.to_record())])
    return PublishResult(get_publication_status(tx, context))


def remove_tax_rate(tx: Transaction, context: NodeContext, request: RemoveTaxRate) -> PublishResult:
    """Remove a row of the tax table."""
    key = _parse_row(request, 0).key
    if key not in own_records.get_own_records(tx, context, POLICY):
        raise NotFoundError(
            "You have no such tax rate for {destination}. Check the postal code and the tax class.",
            destination=request.destination,
        )
    own_records.publish_records(tx, context, [(POLICY, key, None)])
    return PublishResult(get_publication_status(tx, context))


def list_tax_rates(tx: Transaction, context: NodeContext, _: ListTaxRates) -> TaxRateList:
    """Return this member's tax table, including unpublished rows."""
    rows = [
        TaxRateRow(
            f"{rate.country}-{rate.region}".rstrip("-"), format_tax_rate(rate.rate_bp), rate.postcode, rate.tax_class
        )
        for rate in SellerTerms(tx, context, context.member_id).tax_table.rates
    ]
    return TaxRateList(get_publication_status(tx, context), rows)


def _parse_row(request: SetTaxRate | RemoveTaxRate, rate_bp: ExactNumber) -> DestinationRate:
    destination = request.destination.strip().upper()
    with suppress(InvalidInputError):
        destination = regions.parse_country(destination)
    match = _DESTINATION.fullmatch(destination)
    if match is None or match[1] not in addresses.list_country_codes():
        raise InvalidInputError(
            "'{text}' is not a destination. Enter a country such as FR, or a state such as US-NY.",
            text=truncate_input(request.destination),
        ).for_field("region" if "-" in destination else "destination")
    if request.postcode.strip() and not _POSTCODE.fullmatch(request.postcode.strip()):
        raise InvalidInputError(
            "'{text}' is not the start of a postal code. Enter one code, using letters and digits.",
            text=truncate_input(request.postcode),
        ).for_field("postcode")
    tax_class = " ".join(request.tax_class.casefold().split())
    with suppress(ParseError):  # "7,0 %" names the same products as "7"
        tax_class = format_tax_rate(parse_tax_rate(tax_class))
    return DestinationRate(match[1], match[2] or "", normalize_postcode(request.postcode), tax_class, rate_bp)


OPERATIONS = (
    mutation(SetTaxRate, set_tax_rate),
    mutation(RemoveTaxRate, remove_tax_rate),
    query(ListTaxRates, list_tax_rates),
)
