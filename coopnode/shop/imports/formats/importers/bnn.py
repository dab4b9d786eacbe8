"""BNN 3, the price list of organic food wholesalers in Germany (BNN3-Schnittstellenbeschreibung, 2024-12-01).

The price is the wholesaler's net price for one shop unit, which is sold in whole cases. Recommended retail prices are
not used. Deposits and special offers are further records, so the file is read twice.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import date
from decimal import Decimal

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number, parse_price
from coopnode.node.inventory import fields
from coopnode.node.inventory.price_schedules import PRICE_FIELDS
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.decimals import encode_decimal
from coopnode.shop.imports import models
from coopnode.shop.imports.formats.importers.price_terms import PricePeriod, build_order_limits, split_periods
from coopnode.shop.imports.formats.readers.record_files import LineRecord, RecordSource, describe_damage
from coopnode.shop.imports.price_tiers import build_pricing
from coopnode.shop.imports.sizes import parse_size
from coopnode.shop.imports.unsupported_formats import describe_unsupported

# Field numbers of the specification, less one.
_SKU = 0
_CHANGE = 1
_GTIN = 4
_NAME = 6
_SECOND_NAME = 7
_ORIGIN = 12
_QUALITY = 13
_MIN_CASES = 20
_CASE_SIZE = 22
_SHOP_UNIT = 23
_PRICE_FACTOR = 24
_DEPOSIT_SKU = 26
_CASE_DEPOSIT_SKU = 27
_WEIGHT_KG = 28
_TAX_CODE = 33
_PRICE = 37
_KIND = 60
_OFFER = 61
_OFFER_FROM = 62
_OFFER_UNTIL = 63
_IS_WEIGHED = 25
_TIERS = range(40, 60, 4)
_RECOMMENDED_PRICES = {34: "VkFestpreis", 35: "EmpfVk", 36: "EmpfVkGH"}
_TAX_RATES_BP = {"DE": {"1": 700, "2": 1_900}, "AT": {"1": 1_000, "2": 2_000}}
_ORDER_FIELDS = frozenset({"pack_milli", "min_quantity", "quantity_step"})


@dataclass(slots=True)
class _PriceList:
    """What the header and the first pass say about all articles."""

    context: models.ReadContext
    currency: str
    valid_from: date | None
    valid_until: date | None
    deposits: dict[str, str] = field(default_factory=dict)
    """SKU of a deposit -> its price."""
    offers: dict[str, LineRecord] = field(default_factory=dict)
    regular_skus: set[str] = field(default_factory=set)
    """Those articles with an offer that also have a regular record."""


def read_listings(source: RecordSource, context: models.ReadContext) -> Iterator[models.RowResult]:
    """Yield the articles. Raises UnreadableFileError for another version or a damaged header."""
    header = next(source.iter_lines("cp850", is_quoted=True))
    if header[1] != "3":
        raise describe_unsupported(source.path, f"BNN {header[1]}")
    try:
        price_list = _PriceList(
            context, header[6].upper() or context.currency, fields.parse_date(header[7]), fields.parse_date(header[8])
        )
    except ParseError as error:
        raise describe_damage(source.path, header.line) from error

    def iter_articles() -> Iterator[LineRecord]:
        records = source.iter_lines("cp1252" if header[2] == "1" else "cp850", is_quoted=True)
        return (record for record in records if record.line > header.line and (record[_SKU] or record[_NAME]))

    for record in iter_articles():
        if record[_KIND] == "P":
            price_list.deposits[record[_SKU]] = record[_PRICE]
        elif _is_offer(record):
            price_list.offers[record[_SKU]] = record
    if price_list.offers:
        regular_skus = (record[_SKU] for record in iter_articles() if not _is_offer(record))
        price_list.regular_skus.update(sku for sku in regular_skus if sku in price_list.offers)
    return models.parse_rows(iter_articles(), lambda record: _parse_article(record, price_list))


def _is_offer(record: LineRecord) -> bool:
    return record[_OFFER] == "A" or bool((record[_OFFER_FROM] + record[_OFFER_UNTIL]).strip("0"))


def _parse_article(record: LineRecord, price_list: _PriceList) -> models.RowResult:
    sku = record[_SKU]
    if not sku:
        raise ParseError("has no SKU")
    if record[_KIND] == "P" or (_is_offer(record) and sku in price_list.regular_skus):
        return record.to_skipped_row(Message("a deposit or special offer that belongs to another row"))
    if record[_CHANGE] in ("X", "V"):
        return record.to_withdrawn_row(sku, Message("marked as deleted in the catalog"))
    if len(record.fields) <= _PRICE + 1:
        raise ParseError("has {actual} columns but the header has {expected}", actual=len(record.fields), expected=69)
    periods = [] if _is_offer(record) else [_parse_period(record, price_list)]
    if sku in price_list.offers:
        periods.append(replace(_parse_period(price_list.offers[sku], price_list), is_sale=bool(periods)))
    if periods[-1].is_sale and not (periods[-1].valid_from or periods[-1].valid_until):
        periods.reverse()  # an offer without dates is the price
    pricing, dated_prices = split_periods(periods)
    listing = _parse_description(record, price_list.context) | pricing | _parse_terms(record, price_list)
    complete_fields = _ORDER_FIELDS | (PRICE_FIELDS if "price_minor" in pricing or not dated_prices else set())
    return record.to_listing(sku, listing, (), dated_prices, complete_fields)


def _parse_description(record: LineRecord, context: models.ReadContext) -> ListingRecord:
    attributes = [("Origin", record[_ORIGIN]), ("Quality", record[_QUALITY])]
    size: ListingRecord = {}
    try:
        size = parse_size(record[_SHOP_UNIT], context)
    except ParseError:
        attributes.append(("Sold by", record[_SHOP_UNIT]))
    listing = size | fields.drop_empty(
        {
            "title": fields.parse_title(record[_NAME]),
            "text": record[_SECOND_NAME],
            "weight_g": fields.parse_weight_g(f"0{record[_WEIGHT_KG]} kg") or None,
            "attributes": fields.build_attributes(attributes),
        }
    )
    fields.apply_barcode(record[_GTIN].lstrip("0") and record[_GTIN], listing)
    for index, name in _RECOMMENDED_PRICES.items():
        if record[index]:
            context.report_unread(name, is_harmless=True)
    return listing


def _parse_period(record: LineRecord, price_list: _PriceList) -> PricePeriod:
    tiers = [(Decimal(1), _parse_decimal(record[_PRICE]))]
    tiers += [(_parse_decimal(record[index]), _parse_decimal(record[index + 1])) for index in _TIERS]
    pricing = build_pricing(
        (tier for tier in tiers if all(tier) and tiers[0][1]),
        price_list.currency,
        base_quantity=_parse_decimal(record[_PRICE_FACTOR]) or Decimal(1),
        tax_included=False,
    )
    start = fields.parse_date(record[_OFFER_FROM])
    end = fields.parse_date(record[_OFFER_UNTIL])
    return PricePeriod(pricing, start or price_list.valid_from, end or price_list.valid_until)


def _parse_terms(record: LineRecord, price_list: _PriceList) -> ListingRecord:
    """Return the tax rate, the deposit and the quantities that can be ordered."""
    context = price_list.context
    case_size = _parse_decimal(record[_CASE_SIZE]) or Decimal(1)
    tax_bp = _TAX_RATES_BP.get(context.country or "DE", {}).get(record[_TAX_CODE])
    min_cases = Decimal(1)
    with suppress(ParseError):  # optional, and some programs put the name of the case here
        min_cases = _parse_decimal(record[_MIN_CASES]) or min_cases
    terms = build_order_limits({}, min_cases * case_size, case_size)
    if case_size % 1:  # such as a cheese of 2.5 kg; orders are rounded up from the minimum to full cases
        terms = build_order_limits({}, min_cases * case_size // 1) | {
            "quantity_step": encode_decimal(round(case_size, 3))
        }
    if record[_IS_WEIGHED] == "J":
        terms["weight_tolerance_bp"] = models.ASSUMED_TOLERANCE_BP
        context.report_doubt("tolerance", models.ASSUMED_TOLERANCE)
    if tax_bp is None:
        doubt = Message(
            "The tax rate of '{sku}' is not known. Its net price is imported without one.", sku=record[_SKU][:64]
        )
        context.report_doubt("tax", doubt)
    else:
        terms["tax_bp"] = tax_bp
    deposit_sku = record[_DEPOSIT_SKU].lstrip("0") and record[_DEPOSIT_SKU]
    if deposit := price_list.deposits.get(deposit_sku):
        terms["deposit_minor"] = parse_price(deposit, price_list.currency, decimal=".,")
    elif deposit_sku:
        doubt = Message("The deposit of '{sku}' is not in the file and will not be charged.", sku=record[_SKU][:64])
        context.report_doubt("deposit", doubt)
    if record[_CASE_DEPOSIT_SKU].strip("0"):
        context.report_unread("PfandNrBestelleinheit", is_harmless=True)
    return terms


def _parse_decimal(text: str) -> Decimal:
    return parse_number(text or "0", decimal=".,")


FORMAT = models.ImportFormat(
    "bnn", Message("BNN price list"), ("BNN;3",), RecordSource, lambda names: "bnn" in names, read_listings
)
