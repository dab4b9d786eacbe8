"""What an import would change: counts, examples, and the changes that are implausible enough to ask about."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Container, Iterator, Mapping
from enum import Enum
from fractions import Fraction
from itertools import islice
from zlib import crc32

import msgspec

from coopnode.common import units
from coopnode.common.i18n import Message
from coopnode.common.money import format_milli
from coopnode.node.inventory.operations import get_listing_price
from coopnode.node.inventory.price_schedules import BEFORE_SALE, get_basis
from coopnode.node.storage.tables.inventory import to_level
from coopnode.protocol.catalog.listings import ListingRecord
from coopnode.protocol.encoding import unpack
from coopnode.shop.imports.models import with_key
from coopnode.shop.imports.rpc_schemas import ImportPreview, ListingChange, ListingChangeKind
from coopnode.shop.imports.sku_index import CompactIndex

MAX_PRICE_FACTOR = 3
"""A single price that rises or falls by this factor or more is implausible."""
PRICE_SHIFT = Fraction(1, 4)
"""It is implausible that most prices fall by this share or more, as they do if cost prices are imported."""
MIN_AFFECTED = 3
"""Fewer products than this never count as "most"."""
MIN_SOLD_OUT = 10
"""Nearly everything selling out is implausible only with this many stock levels; a small bakery does so daily."""

# A quantity that grows by this factor, to this level or more, suggests a wrong unit or decimal separator.
MAX_STOCK_FACTOR = 100
MIN_STOCK_JUMP_MILLI = 1_000_000

MAX_PLAUSIBLE_STOCK_MILLI = 10**10
"""Ten million or more is probably a barcode or a date."""
MIN_PRICE_PER_GRAM_MINOR = 10
"""A price this high for one gram or milliliter suggests that the pack size was read as the stock, or not at all."""
_ALPHANUMERIC = re.compile(r"\w+")
_WORD_START = re.compile(r"\b[^\W\d]{3}")
"""Relates "Oats" to "Oat flakes"."""
_IMPLAUSIBLE_PARTS = b"\xabprice_minor\0", b"\xa3GRM", b"\xa3MLT"
"""A zero price and the tiny units, as they appear in an encoded listing."""


class RecordDiff(msgspec.Struct, frozen=True, gc=False):
    """A record's published value and its value in an import draft. None means absent or deleted."""

    key: bytes
    published: bytes | None
    drafted: bytes | None
    is_in_draft: bool = True


class StockRecord(msgspec.Struct, frozen=True, omit_defaults=True, gc=False):
    """The fields of a stock record."""

    updated_at_ms: int
    quantity_milli: int | None = None
    available: bool | None = None

    def __str__(self) -> str:
        """Format the quantity, or "in" or "out" for untracked stock, as `stock set` accepts it."""
        if self.quantity_milli is not None:
            return format_milli(self.quantity_milli)
        return "in" if self.available else "out"

    @property
    def level(self) -> tuple[int | None, bool | None]:
        """The record without its time."""
        return self.quantity_milli, self.available


decode_stock = msgspec.msgpack.Decoder(StockRecord).decode


class _Finding(Enum):
    """An implausible change, with the warning about it."""

    ZERO_PRICE = Message("A product would be free of charge.")
    SIMILAR_SKU = Message(
        "A SKU in the file is nearly the same as that of an existing product, which would not be updated."
    )
    OTHER_PRODUCT = Message("A product would get another name and price. Is it really the same product?")
    NAMESAKE = Message("A product would change that only its position in the file tells from another of that name.")
    PRICE_JUMP = Message("A price would triple or fall to a third.")
    PRICE_FALL = Message("Most prices would fall by a quarter or more. Are these your cost prices?")
    PRICE_REMOVED = Message("A price would be removed.")
    OTHER_CURRENCY = Message("A price would change its currency.")
    OTHER_TAX_BASIS = Message("A price would keep its amount, but change between net and gross.")
    OTHER_SIZE = Message("The unit or pack size that a price and its stock refer to would change.")
    PRICE_PER_GRAM = Message("A price would be for a single gram or milliliter. Is the pack size missing?")
    STALE_TIERS = Message("A quantity discount would cost more than the new price.")
    TIERS_REMOVED = Message("Quantity discounts would be removed, because the price has a new basis.")
    STOCK_JUMP = Message("A stock quantity would become unusually large.")
    SOLD_AGAIN = Message(
        "Stock would rise despite open or recent orders. If the file still counts their goods, these are sold twice."
    )
    FINAL_WEIGHT = Message(
        "New products sold by weight are billed at the weight that you enter, up to a tenth more than was ordered. "
        "You can change that in the product list."
    )
    ASSUMED_SIZE = Message("The file leaves open whether new products are packs, or what they contain. Check the rows.")
    SOLD_OUT = Message("Nearly all products would be sold out.")


_ROUTINE_FINDINGS = (_Finding.SOLD_AGAIN, _Finding.FINAL_WEIGHT)


class ImportDiff:
    """Counts what an import does to each product, and keeps examples of each kind. Add listings before stock."""

    def __init__(self, max_examples: int, sold_skus: Container[bytes] = ()) -> None:
        """*sold_skus* were sold lately or are still in the shop, so a file may count them as stock."""
        self._sold_skus = sold_skus
        self._max_examples = max_examples
        self._examples: dict[ListingChangeKind, dict[bytes, ListingChange]] = {
            kind: {} for kind in ("new", "changed", "withdrawn", "missing")
        }
        self._counts = Counter[str]()
        self._products = CompactIndex()
        """SKU -> 1 if the product is counted as unchanged so far, 2 if as changed, 0 if otherwise."""
        self._findings = Counter[_Finding]()
        self._first_findings: dict[_Finding, Message] = {}
        self._checksums = Counter[_Finding]()
        """Identifies the changes behind each finding that needs a decision even in a feed."""
        self._priced = self._stocked = 0
        self.unknown_skus = 0

    def __contains__(self, sku: bytes) -> bool:
        return self._products.get(sku) is not None

    @property
    def has_all_missing_examples(self) -> bool:
        """Whether no more examples of products that are not in the file are needed."""
        return len(self._examples["missing"]) >= self._max_examples

    def add_listing(self, pair: RecordDiff, *, is_changed: bool = False) -> None:
        """Record the change to a listing. *is_changed* says that something besides the record differs."""
        kind: ListingChangeKind
        if not pair.is_in_draft:
            kind = "missing"
        elif pair.published is None or pair.drafted is None:
            kind = "new" if pair.drafted is not None else "withdrawn"
            if pair.drafted is not None:
                self._check_new_listing(pair.key, pair.drafted)
        else:
            self._priced += b"price_minor" in pair.published
            if pair.published == pair.drafted and not is_changed:
                self._counts["unchanged"] += 1
                self._products.add(pair.key, 1)
                return
            kind = "changed"
            before = unpack(pair.published)
            after = unpack(pair.drafted)
            self._check_price(pair.key, *_reveal_regular_prices(before, after))
            self._check_size(pair.key, before, after)
            self._check_identity(pair.key, before, after)
        self._counts[kind] += 1
        self._products.add(pair.key, 2 if kind == "changed" else 0)
        if len(self._examples[kind]) < self._max_examples:
            self._examples[kind][pair.key] = _describe_change(pair, kind)

    def add_stock(self, pair: RecordDiff) -> None:
        """Record a change to a stock level. For a new listing, it is not counted as a separate change."""
        sku = pair.key.partition(b"\0")[0]
        before = None if pair.published is None else decode_stock(pair.published)
        after = None if pair.drafted is None else decode_stock(pair.drafted)
        self._check_stock(sku, before, after)
        is_same = (before and before.level) == (after and after.level)
        if (status := self._products.add(sku, 1)) is None:
            status = 1
            self._counts["unchanged"] += 1
        if status == 1 and not is_same:
            self._products.set(sku, 2)
            self._counts.update(unchanged=-1, changed=1)
            if len(self._examples["changed"]) < self._max_examples:
                self._examples["changed"][sku] = ListingChange(sku.decode(), "changed")
        example = self._examples["new"].get(sku) or (None if is_same else self._examples["changed"].get(sku))
        if example is not None and example.quantity is None:
            example.quantity, example.quantity_before = (str(stock) if stock else None for stock in (after, before))

    def add_new_listings(self, listings: Mapping[bytes, bytes]) -> None:
        """Like `add_listing`, but faster, for encoded listings by key that do not exist yet."""
        self._counts["new"] += len(listings)
        parts = list(filter(b"".join(listings.values()).__contains__, _IMPLAUSIBLE_PARTS))  # usually none
        for key, record in listings.items():
            if parts and any(part in record for part in parts):
                self._check_new_listing(key, record)
            self._products.add(key, 0)
        for key, record in islice(listings.items(), self._max_examples - len(self._examples["new"])):
            self._examples["new"][key] = _describe_change(RecordDiff(key, None, record), "new")

    def needs_first_stock(self, sku: bytes, value: bytes) -> bool:
        """Return whether `add_stock` could make a difference for a record that replaces none. It rarely does."""
        return (
            self._products.get(sku) != 0 or sku in self._examples["new"] or to_level(value) >= MAX_PLAUSIBLE_STOCK_MILLI
        )

    def add_assumed_tolerance(self, sku: bytes) -> None:
        """Record that a new product is billed by final weight although the file does not say so."""
        if self._count_finding(_Finding.FINAL_WEIGHT):
            self._first_findings[_Finding.FINAL_WEIGHT] = Message("{detail}", detail=sku.decode())

    def add_assumed_size(self, sku: bytes) -> None:
        """Record that a new product gets a proposed size that the seller has not seen."""
        if self._count_finding(_Finding.ASSUMED_SIZE):
            self._first_findings[_Finding.ASSUMED_SIZE] = Message("{detail}", detail=sku.decode())

    def add_similar_sku(self, sku: bytes) -> None:
        """Record that the file has another spelling of a product's SKU."""
        self._require_decision(_Finding.SIMILAR_SKU, sku)

    def add_namesake(self, sku: bytes, listing: bytes) -> None:
        """Record the new listing of a product that was kept although its row repeated another."""
        self._require_decision(_Finding.NAMESAKE, sku)
        self._checksums[_Finding.NAMESAKE] += crc32(listing)

    def _require_decision(self, finding: _Finding, sku: bytes, *change: str) -> None:
        self._checksums[finding] += crc32(sku + " ".join(change).encode())
        if self._count_finding(finding):
            example = _describe_example(sku, *change) if change else Message("{detail}", detail=sku.decode())
            self._first_findings[finding] = example

    def iter_examples(self) -> Iterator[ListingChange]:
        """Yield the example changes, sorted by kind of change and SKU."""
        for examples in self._examples.values():
            yield from (examples[sku] for sku in sorted(examples))

    def to_preview(self) -> ImportPreview:
        """Return the counts and examples."""
        return ImportPreview(
            new=self._counts["new"],
            changed=self._counts["changed"],
            withdrawn=self._counts["withdrawn"],
            unchanged=self._counts["unchanged"],
            missing=self._counts["missing"],
            unknown_skus=self.unknown_skus,
            differences=list(self.iter_examples()),
            routine_warning_count=sum(self._findings[finding] > 0 for finding in _ROUTINE_FINDINGS),
        )

    # Plausibility

    def iter_warnings(self, product_count: int) -> Iterator[Message]:
        """Yield the implausible changes. *product_count* is the number of products on sale before the import."""
        counts = self._findings
        for finding in _Finding:
            if (
                not counts[finding]
                or (finding is _Finding.PRICE_FALL and not _is_most(counts[finding], self._priced))
                or (finding is _Finding.SOLD_OUT and counts[finding] < max(MIN_SOLD_OUT, 0.9 * self._stocked))
            ):
                continue
            yield with_key(
                Message(
                    "{problem} Products affected: {count:,}, such as {example}.",
                    problem=finding.value,
                    count=counts[finding],
                    example=self._first_findings[finding],
                ),
                self._get_key(finding),
            )
        if _is_most(withdrawn := self._counts["withdrawn"], product_count):
            yield Message(
                "{count:,} of your {total:,} products would be withdrawn.", count=withdrawn, total=product_count
            )

    def list_feed_warnings(self, *, is_file: bool) -> list[Message]:
        """Return the warnings that hold a feed. A shop's API, unlike a file, states what its own buyers pay."""
        findings = _Finding if is_file else (_Finding.ZERO_PRICE, _Finding.SIMILAR_SKU, _Finding.OTHER_CURRENCY)
        keys = {self._get_key(finding) for finding in findings} - {""}
        return [warning for warning in self.iter_warnings(0) if warning.values.get("key") in keys]

    def _get_key(self, finding: _Finding) -> str:
        return f"{finding.name} {self._checksums[finding]}" if finding in self._checksums else ""

    def _check_price(self, sku: bytes, before: ListingRecord, after: ListingRecord) -> None:
        if after.get("price_minor") == 0 != before.get("price_minor"):
            self._require_decision(_Finding.ZERO_PRICE, sku)
            return
        if "price_minor" not in before:
            return
        findings = []
        if "price_minor" not in after:
            findings.append(_Finding.PRICE_REMOVED)
        elif before["currency"] != after["currency"]:
            findings.append(_Finding.OTHER_CURRENCY)
        else:
            # Cross-multiplied, so that both are prices for the same quantity.
            old = before["price_minor"] * after.get("base_quantity", 1)
            new = after["price_minor"] * before.get("base_quantity", 1)
            if "price_tiers" in before and "price_tiers" not in after and get_basis(before) != get_basis(after):
                findings.append(_Finding.TIERS_REMOVED)
            if old == new and before.get("tax_included", True) != after.get("tax_included", True):
                self._require_decision(_Finding.OTHER_TAX_BASIS, sku)
            if old and not (old < new * MAX_PRICE_FACTOR and new < old * MAX_PRICE_FACTOR):
                findings.append(_Finding.PRICE_JUMP)
            elif new < old and new <= old * (1 - PRICE_SHIFT):
                findings.append(_Finding.PRICE_FALL)
            if old != new and any(tier_minor > after["price_minor"] for _, tier_minor in after.get("price_tiers", ())):
                findings.append(_Finding.STALE_TIERS)
        for finding in findings:
            self._checksums[finding] += crc32(sku + f" {after.get('price_minor')} {after.get('currency')}".encode())
            if self._count_finding(finding):
                old_text, new_text = (
                    price.text if price else "\u2013" for price in map(get_listing_price, (before, after))
                )
                self._first_findings[finding] = _describe_example(sku, old_text, new_text)

    def _check_identity(self, sku: bytes, before: ListingRecord, after: ListingRecord) -> None:
        """Notice a second list that numbers its rows from 1 again, and names that give the same SKU: "+1.5", "-1.5"."""
        if before["title"] == after["title"] or before.get("price_minor") == after.get("price_minor"):
            return
        old = before["title"].casefold()
        new = after["title"].casefold()
        is_unrelated = set(_WORD_START.findall(old)).isdisjoint(_WORD_START.findall(new))
        differs_in_signs = _ALPHANUMERIC.findall(old) == _ALPHANUMERIC.findall(new)
        if old != new and (is_unrelated or differs_in_signs) and self._count_finding(_Finding.OTHER_PRODUCT):
            self._first_findings[_Finding.OTHER_PRODUCT] = _describe_example(sku, before["title"], after["title"])

    def _check_size(self, sku: bytes, before: ListingRecord, after: ListingRecord) -> None:
        old = _get_size(before)
        new = _get_size(after)
        if old and new and old != new and "price_minor" in after:
            self._require_decision(_Finding.OTHER_SIZE, sku, _format_size(before), _format_size(after))

    def _check_new_listing(self, sku: bytes, record: bytes) -> None:
        if b"price_minor\0" in record:
            self._require_decision(_Finding.ZERO_PRICE, sku)
        if b"pack_milli" in record or not (b"GRM" in record or b"MLT" in record):  # faster than decoding
            return
        listing = unpack(record)
        is_high = listing.get("price_minor", 0) >= MIN_PRICE_PER_GRAM_MINOR * listing.get("base_quantity", 1)
        if is_high and listing.get("unit") in ("GRM", "MLT"):
            self._require_decision(_Finding.PRICE_PER_GRAM, sku)

    def _check_stock(self, sku: bytes, before: StockRecord | None, after: StockRecord | None) -> None:
        old_milli = 0 if before is None else before.quantity_milli or 0
        new_milli = 0 if after is None else after.quantity_milli or 0
        was_in_stock = before is not None and bool(old_milli or before.available)
        self._stocked += was_in_stock
        if new_milli >= MAX_PLAUSIBLE_STOCK_MILLI > old_milli or (
            old_milli and new_milli >= max(old_milli * MAX_STOCK_FACTOR, MIN_STOCK_JUMP_MILLI)
        ):
            finding = _Finding.STOCK_JUMP
        elif new_milli > old_milli and sku in self._sold_skus:
            finding = _Finding.SOLD_AGAIN
        elif was_in_stock and not (new_milli or (after is not None and after.available)):
            finding = _Finding.SOLD_OUT
        else:
            return
        if self._count_finding(finding):
            self._first_findings[finding] = _describe_example(sku, str(before or "\u2013"), str(after or "\u2013"))

    def _count_finding(self, finding: _Finding) -> bool:
        """Count a finding, and return whether it is the first of its kind."""
        self._findings[finding] += 1
        return self._findings[finding] == 1


def _reveal_regular_prices(before: ListingRecord, after: ListingRecord) -> tuple[ListingRecord, ListingRecord]:
    """Put the regular prices in place of a sale price that stays the same, and would hide their change."""
    if BEFORE_SALE not in before or BEFORE_SALE not in after or before["price_minor"] != after["price_minor"]:
        return before, after
    return _end_sale(before), _end_sale(after)


def _end_sale(listing: ListingRecord) -> ListingRecord:
    (_, regular_minor), *_tiers = listing["before_sale"]
    regular = listing.copy()
    regular["price_minor"] = regular_minor
    regular.pop("before_sale")
    regular.pop("regular_price_minor", None)
    return regular


def _get_size(listing: ListingRecord) -> units.BaseAmount | None:
    """Return how much one unit of sale contains, or None if that is not stated as a measure."""
    unit = units.UNITS_BY_CODE.get(listing.get("unit", ""))
    return None if unit is None else unit.to_base_amount(listing.get("pack_milli", 1_000))


def _format_size(listing: ListingRecord) -> str:
    return f"{format_milli(listing.get('pack_milli', 1_000))} {units.get_unit_symbol(listing['unit'])}".strip()


def _is_most(affected: int, total: int) -> bool:
    return affected >= MIN_AFFECTED and 2 * affected >= total


def _describe_example(sku: bytes, before: str, after: str) -> Message:
    return Message("{sku} (from {before} to {after})", sku=sku.decode(), before=before, after=after)


def _describe_change(pair: RecordDiff, kind: ListingChangeKind) -> ListingChange:
    listings: list[ListingRecord] = [{} if value is None else unpack(value) for value in (pair.published, pair.drafted)]
    before, after = _reveal_regular_prices(*listings)
    change = ListingChange(pair.key.decode(), kind, (after or before)["title"])
    change.price_before = get_listing_price(before)
    change.price = get_listing_price(after)
    if kind == "changed":
        change.fields = sorted(name for name in {*before, *after} if before.get(name) != after.get(name))
        if change.price == change.price_before:
            change.price = change.price_before = None
    return change
