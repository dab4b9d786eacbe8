"""Listing patches: what a row says about a product, and how that is merged with the product as it is.

In an import's draft, a listing's value is either a patch (a MessagePack array) or a whole listing record (a map).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, date, datetime, time, tzinfo

import msgspec

from coopnode.common.i18n import Message
from coopnode.common.schemas import Json
from coopnode.inventory.importers.models import (
    ALL_FIELDS,
    BadRow,
    DatedPrice,
    ImportedListing,
    ImportedStockLevel,
    RowResult,
    WithdrawnRow,
    describe_row_position,
)
from coopnode.inventory.importers.sku_index import CompactIndex
from coopnode.inventory.price_schedules import (
    FOREVER_MS,
    PRICE_DEFAULTS,
    PricePeriod,
    PriceSchedule,
    drop_ended,
    get_amount,
    get_basis,
    get_price,
    replace_price,
    select_price,
)
from coopnode.inventory.product_states import ProductState, Visibility
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.encoding import encode, unpack
from coopnode.protocol.errors import InternalError, ProtocolError

EncodedRecord = tuple[str, bytes, bytes]
"""(collection, key, value) for an import's draft."""
_MAX_CACHED_LEVELS = 10_000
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


_encode_patch, _decode_patch = (
    msgspec.msgpack.Encoder(order="deterministic").encode,
    msgspec.msgpack.Decoder(ListingPatch).decode,
)
EMPTY_PATCH, WITHDRAWAL = _encode_patch(ListingPatch()), _encode_patch(ListingPatch(is_withdrawal=True))


def is_patch(value: bytes) -> bool:
    """Return whether a listing's value in a draft is a patch."""
    return value[:1] == EMPTY_PATCH[:1]


def decode_patch(value: bytes) -> ListingPatch:
    """Decode a listing's value in a draft. Raises msgspec.DecodeError."""
    return _decode_patch(value) if is_patch(value) else ListingPatch(value, has_title=True, complete_fields=ALL_FIELDS)


# Encoding


def encode_rows(rows: Iterable[RowResult], updated_at_ms: int) -> Iterator[tuple[RowResult, list[EncodedRecord]]]:
    """Yield each row with its draft records. An invalid row or a repeated SKU becomes a `BadRow` without records."""
    encoder = _RowEncoder(updated_at_ms)
    for row in rows:
        if not isinstance(row, ImportedListing | WithdrawnRow):
            yield row, []
            continue
        try:
            yield encoder.encode(row) if isinstance(row, ImportedListing) else (row, _encode_withdrawal(row))
        except ProtocolError as error:
            yield BadRow(row.row, Message("{detail}", detail=error.detail), row.line), []
        except InternalError:  # caused by the input: NDJSON passes unknown fields through unchanged
            cause = Message("contains an unsupported value, such as a fraction or a very large number")
            yield BadRow(row.row, cause, row.line), []


class _RowEncoder:
    """Validates and encodes the rows of one file."""

    def __init__(self, updated_at_ms: int) -> None:
        self._updated_at_ms = updated_at_ms
        self._rows_by_sku = CompactIndex()
        self._stock_values: dict[str, bytes] = {}

    def encode(self, row: ImportedListing) -> tuple[RowResult, list[EncodedRecord]]:
        key = records.make_listing_key(row.sku)
        is_stock_only = row.stock and not row.listing and not row.complete_fields and row.dated_prices is None
        encoded = [] if is_stock_only else [(LISTING, key, _encode_listing(key, row))]
        for level in row.stock:
            stock_key = records.make_stock_key(row.sku, level.location) if level.location else key + b"\0"
            encoded.append((STOCK, stock_key, self._encode_stock(stock_key, level)))
        # A file of quantities may have one row per location.
        first_row = self._rows_by_sku.add(encoded[0][1], row.row)
        if first_row is None:
            return row, encoded
        cause = Message(
            "SKU '{sku}' in {position} is already used in row {first_row}",
            sku=row.sku,
            position=describe_row_position(row.row, row.line),
            first_row=first_row,
        )
        return BadRow(row.row, cause, row.line), []

    def _encode_stock(self, key: bytes, level: ImportedStockLevel) -> bytes:
        cache_key = repr((level.quantity_milli, level.available))  # as text, because 1 equals 1.0 and True
        value = self._stock_values.get(cache_key)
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
    return _encode_patch(
        ListingPatch(fields if has_title else encode(row.listing), has_title, row.complete_fields, prices)
    )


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


# Merging


def apply_patch(
    key: bytes, current: ProductState | None, patch: ListingPatch, now_ms: int, get_zone: Callable[[], tzinfo | None]
) -> ProductState | None:
    """Return a product's state after a patch, or None if it does not exist and the patch cannot create it.

    *get_zone* returns the seller's time zone, or None for that of the machine.

    Raises:
        ProtocolError: The merged listing is invalid, for example too large.
    """
    if current is None:
        if not patch.has_title:
            return None
        if not patch.dated_prices:
            return ProductState(patch.fields)
        current = ProductState(patch.fields)
    elif patch.is_withdrawal:
        return ProductState(current.listing, current.periods, current.visibility or Visibility.WITHDRAWN)
    elif patch.fields == current.listing and not (patch.dated_prices or current.periods or current.visibility):
        return current
    regular, fields, complete_fields = unpack(current.listing), unpack(patch.fields), patch.complete_fields
    is_offered = patch.has_title and bool("price_minor" in fields or patch.dated_prices or complete_fields)
    periods = current.periods
    if periods and patch.dated_prices is None and "price_minor" in fields:
        applied = select_price(get_price(regular), periods, now_ms)
        if get_amount(fields) == get_amount(applied) != get_amount(regular):
            # The file repeats the running period's price, as our own export does. It is not the regular price.
            stated = get_price(_merge_fields(replace_price(regular, applied), fields, complete_fields))
            price, _ = PriceSchedule(get_price(regular), periods, applied, now_ms).reconcile(stated)
            fields = replace_price(fields, price)
        else:
            periods = tuple(period for period in periods if period.is_sale or not period.is_running(now_ms))
    listing = _merge_fields(regular, fields, complete_fields)
    if patch.dated_prices is not None:
        periods = drop_ended((_to_period(price, listing, get_zone) for price in patch.dated_prices), now_ms)
    elif periods and _is_repriced(regular, listing):
        periods = _keep_valid_periods(periods, regular, listing)
    is_back = is_offered and current.visibility is Visibility.WITHDRAWN
    return ProductState(
        current.listing if listing == regular else records.encode_record(LISTING, key, listing),
        periods,
        Visibility.ON_SALE if is_back else current.visibility,
    )


def _merge_fields(current: Json, fields: Json, complete_fields: frozenset[str]) -> Json:
    if complete_fields == ALL_FIELDS and "title" in fields:
        return fields
    listing = {name: value for name, value in current.items() if name not in complete_fields or name == "title"}
    # Some fields have no meaning without the one that they were stated with.
    if fields.get("currency", current.get("currency")) != current.get("currency", fields.get("currency")):
        listing.pop("price_tiers", None)
        listing.pop("deposit_minor", None)
    if "unit" in current and fields.get("unit", current["unit"]) != current["unit"]:
        listing.pop("pack_milli", None)
    if "attributes" in listing and "attributes" in fields:
        fields = fields | {"attributes": listing["attributes"] | fields["attributes"]}
    listing |= fields
    if "price_tiers" not in fields and _is_repriced(current, listing) and get_basis(current) != get_basis(listing):
        listing.pop("price_tiers", None)  # a tier per 100 is not one per 1,000, and a net one is not gross
    if (
        "image_alts" in listing
        and "image_alts" not in fields
        and listing.get("image_urls") != current.get("image_urls")
    ):
        listing["image_alts"] = listing["image_alts"][: len(listing.get("images", ()))]
        if not listing["image_alts"]:
            del listing["image_alts"]
    if "price_minor" not in listing:
        listing.pop("currency", None)
        listing.pop("price_tiers", None)
    for name, default in PRICE_DEFAULTS.items():  # stating the default, or no longer stating it, is no change
        if listing.get(name, default) == current.get(name, default):
            listing.pop(name, None)
            listing |= {name: current[name]} if name in current else {}
    return listing


def _is_repriced(before: Json, after: Json) -> bool:
    """Return whether one price replaces another. If the amount stays, new terms only describe it more precisely."""
    return "price_minor" in before and "price_minor" in after and get_amount(before) != get_amount(after)


def _keep_valid_periods(periods: tuple[PricePeriod, ...], before: Json, after: Json) -> tuple[PricePeriod, ...]:
    """Return the dated prices that still mean the same under a new regular price."""
    if (before.get("unit"), before.get("pack_milli", 1_000)) != (after.get("unit"), after.get("pack_milli", 1_000)):
        return ()
    # A sale applies only while it is lower, so it must remain comparable.
    is_comparable = get_basis(before) == get_basis(after)
    return tuple(period for period in periods if is_comparable or not period.is_sale)


def _to_period(dated: PatchPrice, regular: Json, get_zone: Callable[[], tzinfo | None]) -> PricePeriod:
    price = {name: regular[name] for name in PRICE_DEFAULTS if name in regular} | dated.price
    price = {name: value for name, value in price.items() if value != PRICE_DEFAULTS.get(name)}
    from_ms = _to_ms(dated.valid_from, get_zone(), is_end=False) if dated.valid_from else 0
    until_ms = _to_ms(dated.valid_until, get_zone(), is_end=True) if dated.valid_until else FOREVER_MS
    return PricePeriod(price, from_ms, until_ms, dated.is_sale)


def _to_ms(bound: str, zone: tzinfo | None, *, is_end: bool) -> int:
    """Convert a date or a time to milliseconds since the epoch. An end date is included in the period."""
    moment = datetime.fromisoformat(bound)
    if not 1971 <= moment.year < date.max.year:  # placeholders for "always", such as 9999-12-31
        return 0 if moment.year < 1971 else FOREVER_MS
    if is_end and "T" not in bound:
        moment = datetime.combine(date.fromordinal(moment.toordinal() + 1), time())
    return int((moment if moment.tzinfo else moment.replace(tzinfo=zone)).astimezone(UTC).timestamp() * 1_000)
