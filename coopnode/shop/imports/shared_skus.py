"""Give products that share a SKU one each, derived from what tells them apart and not from their order.

Rows that differ only in price or stock are left to `patches.number_sku`, and the import asks before changing them.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from hashlib import sha256
from zlib import crc32

from coopnode.common.i18n import Message
from coopnode.node.inventory.html_to_text import truncate_utf8
from coopnode.protocol.limits import MAX_SKU_BYTES
from coopnode.shop.imports.models import ImportedListing, ReadContext, ReplacedSku, RowResult, WithdrawnRow, with_key

_FIELDS = ("title", "gtin", "mpn", "unit", "pack_milli", "brand", "attributes", "category", "url", "text")
"""The first of these that differs is used."""
_PLACEMENT_FIELDS = ("category", "url")
_Checksums = tuple[int, ...]


def separate_products(
    rows: Iterable[RowResult], lookahead: Iterable[RowResult], context: ReadContext
) -> Iterator[RowResult]:
    """Yield `rows` with a suffix on each shared SKU, and add these SKUs to `context.shared_skus`.

    `lookahead` is another pass over the same rows. The first of a group needs a suffix too, or else the second would
    take its place once it is gone.
    """
    known = set(context.shared_skus)
    groups: dict[str, list[_Checksums]] = defaultdict(list)
    for row in lookahead:
        if isinstance(row, ImportedListing) and "title" in row.listing:
            groups[row.sku].append(_hash_fields(row))
    while groups:
        sku, group = groups.popitem()
        if field := context.shared_skus.get(sku) or _find_difference(group, context):
            context.shared_skus[sku] = field
            for checksums in group:
                groups[_add_suffix(sku, checksums, context.shared_skus)].append(checksums)
    yield from _rename(rows, known, context)


def _rename(rows: Iterable[RowResult], known: set[str], context: ReadContext) -> Iterator[RowResult]:
    new = context.shared_skus.keys() - known
    withdrawn_count = 0
    for row in rows:
        while isinstance(row, ImportedListing) and row.sku in context.shared_skus:
            if row.sku in new:
                new.remove(row.sku)
                yield ReplacedSku(row.row, Message("a shared SKU is replaced by one for each variant"), sku=row.sku)
            row.sku = _add_suffix(row.sku, _hash_fields(row), context.shared_skus)
        if type(row) is WithdrawnRow and row.sku in known:
            withdrawn_count += 1
            doubt = Message(
                "A product that is not for sale shares the SKU '{sku}'. If it is in your shop, withdraw it yourself.",
                sku=row.sku,
            )
            context.doubts["shared_sku"] = with_key(doubt, withdrawn_count)
        yield row


def _hash_fields(row: ImportedListing) -> _Checksums:
    texts = ("".join(str(row.listing.get(field, "")).casefold().split()) for field in _FIELDS)
    return tuple(crc32(text.encode(errors="replace")) for text in texts)


def _find_difference(group: list[_Checksums], context: ReadContext) -> str:
    for field, checksums in zip(_FIELDS, zip(*group, strict=True), strict=True):
        # One product that is listed in two places counts as repeated.
        if len(set(checksums)) > 1 and not (context.skips_repeats and field in _PLACEMENT_FIELDS):
            return field
    return ""


def _add_suffix(sku: str, checksums: _Checksums, fields: Mapping[str, str]) -> str:
    # The digest covers the SKU, whose end may be cut off.
    text = f"{sku} {checksums[_FIELDS.index(fields[sku])]}"
    suffix = f"-{sha256(text.encode(errors='replace')).hexdigest()[:8]}"
    return truncate_utf8(sku, MAX_SKU_BYTES - len(suffix)) + suffix
