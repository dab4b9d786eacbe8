"""The UN/EDIFACT price catalog message PRICAT, as GS1 EANCOM uses it.

Only calculation prices are published: AAA (after discounts), or else AAB (before them). Both exclude tax. Information
prices, such as recommended retail prices, are not. pydifact needs the whole file in memory.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from datetime import date
from decimal import Decimal

from msgspec import Struct

from coopnode.common.errors import ParseError
from coopnode.common.i18n import Message
from coopnode.common.money import parse_number
from coopnode.node.inventory import fields
from coopnode.node.inventory.html_to_text import html_to_text, truncate_utf8
from coopnode.node.inventory.price_schedules import PRICE_FIELDS
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.shop.imports.formats.importers.line_items import parse_tax
from coopnode.shop.imports.formats.importers.price_terms import (
    PricePeriod,
    build_order_limits,
    describe_unread_terms,
    split_periods,
)
from coopnode.shop.imports.formats.readers.record_files import RecordSource, describe_damage
from coopnode.shop.imports.models import BadRow, ImportedListing, ImportFormat, ReadContext, RowResult, WithdrawnRow
from coopnode.shop.imports.price_tiers import build_pricing
from coopnode.shop.imports.unsupported_formats import describe_unsupported

_PRICE_QUALIFIERS = ("AAA", "AAB")
_RETAIL_PRICE_TYPES = ("SRP", "RTP")
_START_DATES = ("194", "157", "7")
_END_DATES = ("206", "36")
_CHARACTERISTICS = {"35": "Color", "98": "Size"}
_ENCODINGS = {"UNOD": "iso8859-2", "UNOE": "iso8859-5", "UNOF": "iso8859-7"}
_DEFAULT_UNA = "UNA:+.? '"
_DELETED = "2"
_MIN_ORDER_QUANTITY = "53"


class _Segment(Struct, frozen=True):
    number: int
    tag: str
    elements: list[list[str]]

    def get(self, element: int, component: int = 0) -> str:
        """Return a component, counting from 0 after the tag, or "" if it is omitted."""
        components = self.elements[element] if element < len(self.elements) else []
        return components[component].strip() if component < len(components) else ""


@dataclass(slots=True)
class _Terms:
    """What a message, a line or a price says about prices. Each level starts with the terms of the one above."""

    currency: str
    valid_from: date | None = None
    valid_until: date | None = None
    min_quantity: Decimal = Decimal(1)
    tax: ListingRecord = field(default_factory=ListingRecord)

    def apply(self, segment: _Segment) -> None:
        if segment.tag == "CUX" and segment.get(0, 1):
            self.currency = segment.get(0, 1).upper()
        elif segment.tag == "DTM" and segment.get(0) in _START_DATES:
            self.valid_from = fields.parse_date(segment.get(0, 1)[:8])
        elif segment.tag == "DTM" and segment.get(0) in _END_DATES:
            self.valid_until = fields.parse_date(segment.get(0, 1)[:8])
        elif segment.tag == "DTM" and segment.get(0, 2) == "718":  # a period
            days = segment.get(0, 1).replace("-", "")
            self.valid_from, self.valid_until = map(fields.parse_date, (days[:8], days[8:]))
        elif segment.tag == "RNG":
            self.min_quantity = _parse_decimal(segment.get(1, 1))
        elif segment.tag == "TAX" and segment.get(1) in ("VAT", "GST"):
            self.tax = parse_tax(segment.get(4, 3), segment.get(5))


def read_listings(source: RecordSource, context: ReadContext) -> Iterator[RowResult]:
    """Yield a listing for each line item. Raises UnreadableFileError for other messages and for truncated files."""
    segments = _read_segments(source)
    for segment in segments:
        if segment.tag == "UNH" and segment.get(1) != "PRICAT":
            raise describe_unsupported(source.path, f"EDIFACT {segment.get(1)}")
    tags = [segment.tag for segment in segments]
    if not 0 < tags.count("UNH") == tags.count("UNT"):
        raise describe_damage(source.path, len(segments))
    return _iter_listings(segments, context)


def _read_segments(source: RecordSource) -> list[_Segment]:
    from pydifact.control.characters import Characters  # imported on first use
    from pydifact.exceptions import EDISyntaxError
    from pydifact.parser import Parser
    from pydifact.tokenizer import Tokenizer

    content = source.path.read_bytes()
    encoding = next((name for syntax, name in _ENCODINGS.items() if syntax.encode() in content[:40]), "latin-1")
    text = content.decode("utf-8-sig" if source.is_utf8 else encoding, "replace").strip("\x1a \r\n")
    text = text.replace("\r", "").replace("\n", "")  # some programs wrap lines in the middle of a segment
    characters = Characters.from_str(text[:9] if text.startswith("UNA") else _DEFAULT_UNA)
    segments: list[_Segment] = []
    try:
        # Raw segments, because real messages rarely pass pydifact's validation against one directory.
        tokens = Tokenizer().get_tokens(text[9:] if text.startswith("UNA") else text, characters)
        for tag, *elements in Parser().convert_tokens_to_raw_segments(tokens):
            components = [element if isinstance(element, list) else [element or ""] for element in elements]
            segments.append(_Segment(len(segments) + 1, str(tag).strip(), components))
    except (EDISyntaxError, RuntimeError) as error:
        raise describe_damage(source.path, len(segments) + 1) from error
    return segments


def _iter_listings(segments: list[_Segment], context: ReadContext) -> Iterator[RowResult]:
    terms = _Terms(context.currency)
    is_deletion = False
    line: list[_Segment] = []
    for segment in segments:
        try:
            if line and segment.tag in ("LIN", "PGI", "UNS", "UNT"):
                completed = line
                line = []
                yield _try_line(completed, terms, context, is_deletion=is_deletion)
            if segment.tag == "ALC":
                context.report_doubt("ALC", describe_unread_terms("ALC"))
            if line or segment.tag == "LIN":
                line.append(segment)
            elif segment.tag == "UNH":
                terms = _Terms(context.currency)
            elif segment.tag == "BGM":
                is_deletion = segment.get(2) == "3"
            else:
                terms.apply(segment)
        except ParseError as error:  # the terms of all following lines are unknown
            yield BadRow(segment.number, error.message)
            return


def _try_line(line: list[_Segment], terms: _Terms, context: ReadContext, *, is_deletion: bool) -> RowResult:
    first = line[0]
    numbers = {first.get(2, 1): first.get(2)}
    for segment in reversed([segment for segment in line if segment.tag == "PIA"]):
        numbers |= {segment.get(index, 1): segment.get(index) for index in range(1, len(segment.elements))}
    gtin = numbers.get("SRV") or numbers.get("EN") or numbers.get("UP") or ""
    sku = numbers.get("SA") or first.get(2) or gtin
    if not sku:
        return BadRow(first.number, Message("has no SKU"))
    if is_deletion or first.get(1) == _DELETED:
        return WithdrawnRow(first.number, Message("marked as deleted in the catalog"), sku=sku)
    try:
        pricing, periods = _parse_prices(line, replace(terms), context)
        listing = _parse_description(line) | fields.drop_empty({"mpn": numbers.get("MF")})
        fields.apply_barcode(gtin, listing)
        regular, dated_prices = split_periods(periods)
        quantities = {segment.get(0): segment.get(0, 1) for segment in line if segment.tag == "QTY"}
        limits = build_order_limits(regular, _parse_decimal(quantities.get(_MIN_ORDER_QUANTITY, "")))
    except ParseError as error:
        return BadRow(first.number, error.message)
    complete_fields = PRICE_FIELDS if "price_minor" in regular else frozenset[str]()
    listing |= pricing | regular | limits
    return ImportedListing(sku, listing, (), first.number, None, dated_prices if periods else None, complete_fields)


def _parse_description(line: list[_Segment]) -> ListingRecord:
    """The first description that names no characteristic is the title, and further ones are the text."""
    texts = []
    attributes = []
    brand = ""
    for segment in line:
        text = f"{segment.get(2, 3)} {segment.get(2, 4)}".strip()
        if segment.tag != "IMD":
            continue
        if segment.get(1) == "BRN":
            brand = truncate_utf8(text, 100)
        elif segment.get(1) in _CHARACTERISTICS:
            attributes.append((_CHARACTERISTICS[segment.get(1)], text or segment.get(2)))
        elif text and segment.get(0) != "C":
            texts.append(text)
    return fields.drop_empty(
        {
            "title": fields.parse_title(texts[0]) if texts else "",
            "text": html_to_text("\n".join(texts[1:])),
            "brand": brand,
            "attributes": fields.build_attributes(attributes),
        }
    )


def _parse_prices(line: list[_Segment], terms: _Terms, context: ReadContext) -> tuple[ListingRecord, list[PricePeriod]]:
    """Return the tax and unit fields, and the prices by period. The segments after a PRI qualify that price."""
    prices: list[tuple[_Segment, _Terms]] = []
    for segment in line:
        if segment.tag == "PRI":
            prices.append((segment, replace(terms)))
        else:
            (prices[-1][1] if prices and segment.tag != "TAX" else terms).apply(segment)
    usable = []
    for price, price_terms in prices:
        if price.get(0) not in _PRICE_QUALIFIERS or price.get(0, 3) in _RETAIL_PRICE_TYPES:
            context.report_unread(f"PRI {price.get(0)[:3]} {price.get(0, 3)[:3]}".strip(), is_harmless=True)
        elif _parse_decimal(price.get(0, 1) or "0"):
            usable.append((price, price_terms))
    if not usable:
        return terms.tax, []
    best, best_terms = min(usable, key=lambda pair: (pair[1].currency != context.currency, pair[0].get(0)))
    tiers: dict[tuple[date | None, date | None], list[tuple[Decimal, Decimal]]] = {}
    for price, price_terms in usable:
        if price_terms.currency == best_terms.currency and all(price.get(0, n) == best.get(0, n) for n in (0, 4, 5)):
            tier = price_terms.min_quantity, _parse_decimal(price.get(0, 1))
            tiers.setdefault((price_terms.valid_from, price_terms.valid_until), []).append(tier)
    base_quantity = _parse_decimal(best.get(0, 4))
    periods = [
        PricePeriod(
            build_pricing(amounts, best_terms.currency, base_quantity=base_quantity, tax_included=False), *dates
        )
        for dates, amounts in tiers.items()
    ]
    return terms.tax | ({"unit": fields.parse_document_unit(best.get(0, 5))} if best.get(0, 5) else {}), periods


def _parse_decimal(text: str) -> Decimal:
    return parse_number(text or "1", decimal=".,")


FORMAT = ImportFormat(
    "pricat",
    Message("EDIFACT price catalog (PRICAT)"),
    ("UNH", "LIN", "PRI"),
    RecordSource,
    lambda names: "edifact" in names,
    read_listings,
)
