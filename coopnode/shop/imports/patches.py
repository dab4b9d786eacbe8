"""Listing patches: what a row says about a product. `patch_merging` applies them.

In an import's draft, a listing's value is either a patch (a MessagePack array) or a whole listing record (a map).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import cast
from zlib import crc32

import msgspec

from coopnode.common.i18n import Message
from coopnode.common.schemas import Json
from coopnode.node.inventory.html_to_text import truncate_utf8
from coopnode.node.inventory.stock_locations import add_levels, decode_level, encode_level
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import InternalError, ProtocolError
from coopnode.protocol.limits import MAX_SKU_BYTES
from coopnode.shop.imports.models import (
    ALL_FIELDS,
    DESCRIPTIVE_FIELDS,
    BadRow,
    DatedPrice,
    DuplicateRow,
    ImportedListing,
    ImportedStockLevel,
    ReadContext,
    RepeatedRow,
    RowResult,
    SizeProposal,
    SkippedRow,
    WithdrawnRow,
    describe_row_position,
    with_key,
)
from coopnode.shop.imports.sku_index import CompactIndex, normalize_sku

EncodedRecord = tuple[str, bytes, bytes]
"""(collection, key, value) for an import's draft."""
_CHECKSUMS = 2**24
_MAX_CACHED_LEVELS = 10_000
_PLACEMENT_FIELDS = frozenset({"url", "image_urls", "category", "tags"})
"""What differs if a file lists one product in several places."""
_ANY_TITLE = {"title": "-"}
"""Completes a partial listing, so that it can be validated as a record."""


class PatchPrice(msgspec.Struct, array_like=True):
    """A `DatedPrice` as listing fields, with its bounds in ISO 8601 form or empty."""

    price: Json
    valid_from: str
    valid_until: str
    is_sale: bool


class ListingPatch(msgspec.Struct, array_like=True, gc=False):
    """An `ImportedListing` without its stock, or a withdrawal."""

    fields: bytes = b"\x80"
    """An encoded map of valid listing fields."""
    has_title: bool = False
    complete_fields: frozenset[str] = frozenset()
    dated_prices: list[PatchPrice] | None = None
    is_withdrawal: bool = False
    proposal: SizeProposal | None = None


_encode_patch = msgspec.msgpack.Encoder(order="deterministic").encode
_decode_patch = msgspec.msgpack.Decoder(ListingPatch).decode
EMPTY_PATCH = _encode_patch(ListingPatch())
WITHDRAWAL = _encode_patch(ListingPatch(is_withdrawal=True))


def is_patch(value: bytes) -> bool:
    """Return whether a listing's value in a draft is a patch."""
    return value[:1] == EMPTY_PATCH[:1]


def decode_patch(value: bytes) -> ListingPatch:
    """Decode a listing's value in a draft. Raises msgspec.DecodeError."""
    return _decode_patch(value) if is_patch(value) else ListingPatch(value, has_title=True, complete_fields=ALL_FIELDS)


def encode_rows(
    rows: Iterable[RowResult], updated_at_ms: int, context: ReadContext | None = None
) -> Iterator[tuple[RowResult, list[EncodedRecord]]]:
    """Yield each row with its draft records. An invalid row or a repeated SKU becomes a `BadRow` without records.

    With a `context`, similar SKUs are reported to it, and so are invalid descriptive fields, which are left out.
    """
    encoder = _RowEncoder(updated_at_ms, context)
    for row in rows:
        if not isinstance(row, (ImportedListing, WithdrawnRow)):
            yield row, []
            continue
        try:
            yield encoder.encode(row) if isinstance(row, ImportedListing) else (row, _encode_withdrawal(row))
        except ProtocolError as error:
            yield BadRow(row.row, Message("{detail}", detail=error.detail), row.line), []
        except InternalError:  # caused by the input: NDJSON passes unknown fields through unchanged
            cause = Message("contains an unsupported value, such as a fraction or a very large number")
            yield BadRow(row.row, cause, row.line), []


def number_sku(sku: str, number: int) -> str:
    """Return the SKU for a row that is kept although it repeats another, counting the first of them as 1."""
    suffix = f"~{number}"  # No SKU that is derived from a name has a tilde.
    return truncate_utf8(sku, MAX_SKU_BYTES - len(suffix)) + suffix


class _RowEncoder:
    """Validates and encodes the rows of one file."""

    def __init__(self, updated_at_ms: int, context: ReadContext | None) -> None:
        self._updated_at_ms = updated_at_ms
        self._context = context
        self._rows_by_sku = CompactIndex()
        """Normalized SKU -> its first row and a checksum of its spelling there, so that one lookup finds both."""
        self._similar_checksum = 0
        self._rows_by_offer = CompactIndex()
        self._barcodes = CompactIndex()
        self._repeats: Counter[str] = Counter()
        self._stock_values: dict[object, bytes] = {}
        self._levels = CompactIndex()
        """Stock key -> its level."""
        self._named_totals = CompactIndex()
        """The default location's stock key -> the level of the other locations together."""

    def encode(self, row: ImportedListing, *, may_rename: bool = True) -> tuple[RowResult, list[EncodedRecord]]:
        is_stock_only = row.stock and not row.listing and not row.complete_fields and row.dated_prices is None
        # Encoding a listing validates its key.
        key = records.make_listing_key(row.sku) if is_stock_only else row.sku.encode("utf-8", "surrogatepass")
        try:
            encoded = [] if is_stock_only else [(LISTING, key, _encode_listing(key, row))]
        except ProtocolError:
            self._drop_flaws(records.make_listing_key(row.sku), row)
            encoded = [(LISTING, key, _encode_listing(key, row))]
        may_add_up = bool(is_stock_only)
        for level in row.stock:
            may_add_up |= level.location != ""
            stock_key = records.make_stock_key(row.sku, level.location) if level.location else key + b"\0"
            encoded.append((STOCK, stock_key, self._encode_stock(stock_key, level)))
        # A file of quantities may have one row per location.
        checksum = crc32(key := encoded[0][1]) % _CHECKSUMS
        first = self._rows_by_sku.add(normalize_sku(key), row.row * _CHECKSUMS + checksum)
        if first is not None and first % _CHECKSUMS != checksum:
            self._similar_checksum ^= checksum
            if self._context:
                self._context.doubts["sku"] = with_key(
                    Message(
                        "SKU '{sku}' is nearly the same as the one in {position}. They would be separate products.",
                        sku=row.sku,
                        position=describe_row_position(first // _CHECKSUMS, None),
                    ),
                    self._similar_checksum,
                )
            first = self._rows_by_sku.add(b"\xff" + key, row.row * _CHECKSUMS)
        context = self._context
        if context and not context.has_skus and may_rename and (resolved := self._resolve_name(row, first, context)):
            return resolved
        if first is None:
            return row, self._add_up_locations(row, encoded) if may_add_up else encoded
        if self._context and self._context.keeps_duplicates and may_rename and "title" in row.listing:
            return self._encode_numbered(row)
        cause = Message(
            "SKU '{sku}' in {position} is already used in {first}",
            sku=row.sku,
            position=describe_row_position(row.row, row.line),
            first=describe_row_position(first // _CHECKSUMS, None),
        )
        return DuplicateRow(row.row, cause, row.line), []

    def _add_up_locations(self, row: ImportedListing, encoded: list[EncodedRecord]) -> list[EncodedRecord]:
        """Replace a row's stock records by one, for all of the product's rows so far. In the draft, the last counts."""
        key = row.sku.encode() + b"\0"
        named = self._named_totals.get(key)
        start = -len(row.stock)
        for level, (_, stock_key, _) in zip(row.stock, encoded[start:], strict=True):
            number = encode_level(level.quantity_milli, level.available)
            if self._levels.add(stock_key, number) is None and level.location:
                named = number if named is None else add_levels(named, number)
        if named is None:
            return encoded
        self._named_totals.set(key, named)
        unnamed = self._levels.get(key)
        total = named if unnamed is None else add_levels(named, unnamed)
        if self._context and total != number:
            self._context.report_remark(Message("the stock at several locations is added up"), row.row)
        return [*encoded[:start], (STOCK, key, self._encode_stock(key, ImportedStockLevel("", *decode_level(total))))]

    def _resolve_name(
        self, row: ImportedListing, first: int | None, context: ReadContext
    ) -> tuple[RowResult, list[EncodedRecord]] | None:
        """Decide whether a row with an earlier one's name repeats it or is another product. None if the name is new."""
        offer = [item for item in row.listing.items() if item[0] not in _PLACEMENT_FIELDS]
        original = self._rows_by_offer.add(repr((row.sku, offer, row.stock, row.dated_prices)), row.row)
        has_new_barcode = self._barcodes.add(f"{row.sku}\0{row.listing.get('gtin', '')}", 0) is None
        if first is None:
            return None
        # With a quantity, the same row again may be a second batch.
        if original is not None and not any(level.quantity_milli for level in row.stock):
            if context.skips_repeats:
                return SkippedRow(row.row, Message("a repeated row"), row.line), []
            if context.keeps_duplicates:
                return self._encode_numbered(row)
            cause = Message("repeats the name and price of {first}", first=describe_row_position(original, None))
            return RepeatedRow(row.row, cause, row.line), []
        # A row without a barcode could be any of the products with its name.
        is_distinct = has_new_barcode and self._barcodes.get(f"{row.sku}\0") is None
        if is_distinct:
            context.report_remark(Message("products with the same name and different barcodes are kept apart"), row.row)
        if is_distinct or context.keeps_duplicates:
            return self._encode_numbered(row)
        cause = Message("has the same name as {first}", first=describe_row_position(first // _CHECKSUMS, None))
        return DuplicateRow(row.row, cause, row.line), []

    def _encode_numbered(self, row: ImportedListing) -> tuple[RowResult, list[EncodedRecord]]:
        self._repeats[row.sku] += 1
        row.sku = number_sku(row.sku, self._repeats[row.sku] + 1)
        return self.encode(row, may_rename=False)

    def _drop_flaws(self, key: bytes, row: ImportedListing) -> None:
        if self._context is None or row.complete_fields == ALL_FIELDS:
            return
        listing = cast(Json, row.listing)
        for name in sorted(DESCRIPTIVE_FIELDS.intersection(listing)):
            try:
                records.encode_record(LISTING, key, {name: listing[name]} | _ANY_TITLE)
            except ProtocolError:
                del listing[name]
                self._context.report_flaw(name, row.row)

    def _encode_stock(self, key: bytes, level: ImportedStockLevel) -> bytes:
        cache_key = level, type(level.quantity_milli), type(level.available)  # 1 equals 1.0 and True
        try:
            value = self._stock_values.get(cache_key)
        except TypeError:  # NDJSON can have a list or a map anywhere, which the encoder reports.
            return records.encode_record(STOCK, key, level.to_record_fields(self._updated_at_ms))
        if value is None:
            value = records.encode_record(STOCK, key, level.to_record_fields(self._updated_at_ms))
            if len(self._stock_values) < _MAX_CACHED_LEVELS:
                self._stock_values[cache_key] = value
        return value


def _encode_withdrawal(row: WithdrawnRow) -> list[EncodedRecord]:
    try:
        return [(LISTING, records.make_listing_key(row.sku), WITHDRAWAL)]
    except ProtocolError:
        return []  # no product can have this SKU


def _encode_listing(key: bytes, row: ImportedListing) -> bytes:
    has_title = "title" in row.listing
    fields = records.encode_record(LISTING, key, row.listing if has_title else row.listing | _ANY_TITLE)
    prices = None if row.dated_prices is None else [_to_patch_price(key, price) for price in row.dated_prices]
    stated = fields if has_title else encode(row.listing)
    return _encode_patch(ListingPatch(stated, has_title, row.complete_fields, prices, proposal=row.proposal))


def _to_patch_price(key: bytes, dated: DatedPrice) -> PatchPrice:
    fields = {
        "price_minor": dated.price_minor,
        "currency": dated.currency,
        "tax_included": dated.tax_included,
        "base_quantity": dated.base_quantity,
        "price_tiers": [list(tier) for tier in dated.price_tiers] or None,
    }
    price = {name: value for name, value in fields.items() if value is not None}
    records.encode_record(LISTING, key, price | _ANY_TITLE)
    valid_from, valid_until = (bound.isoformat() if bound else "" for bound in (dated.valid_from, dated.valid_until))
    return PatchPrice(price, valid_from, valid_until, dated.is_sale)
