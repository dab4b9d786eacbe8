"""Office records: shared documents, such as guides and brands, published by elected officers.

To edit a document, an officer publishes a newer version in their own catalog. A version is valid if its author was in
office at its timestamp, so it stays valid after their term. See protocol/spec/catalog.md.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.catalog import discounts, records
from coopnode.protocol.catalog.listings import ListingDetails
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS, MAX_KEY_BYTES, MAX_SKU_BYTES, MAX_TEXT_BYTES, MAX_TITLE_BYTES

GUIDE = "guide"
"""Catalog collection of the co-op's public guides."""
HANDBOOK = "handbook"
"""Catalog collection of the guides for members only."""
EDITOR = "editor"
"""The elected office whose holders publish guides."""

# Collections of the co-op's brands and of the licenses to use them.
BRAND = "brand"
BRAND_LICENSE = "brand-license"

STEWARD = "steward"
"""The elected office whose holders publish the co-op's brands and their licenses, and can place interim holds."""
OfficeTerm = tuple[int, int]
"""Start and end of a term of office, in milliseconds."""

_GUIDE_SCHEMA: tuple[dict[str, validation.FieldValidator], dict[str, validation.FieldValidator]] = (
    {"title": validation.text(1, MAX_TITLE_BYTES)},
    {"note": validation.text(1, 500), "text": validation.text(0, MAX_TEXT_BYTES, multiline=True)},
)
_LABEL_TEXT = validation.text(1, 100)
_SCHEMAS = {
    GUIDE: _GUIDE_SCHEMA,
    HANDBOOK: _GUIDE_SCHEMA,
    BRAND: (
        {"name": _LABEL_TEXT},
        {
            "withdrawn": validation.boolean,
            "guide": validation.text(1, MAX_SKU_BYTES),
            "logo_url": validation.text(1, 500),
            "text": validation.text(0, MAX_TEXT_BYTES, multiline=True),
        },
    ),
    BRAND_LICENSE: (
        {},
        {
            "category": validation.array(_LABEL_TEXT, 1, 8),
            "guide": validation.text(1, MAX_KEY_BYTES),
            "withdrawn": validation.boolean,
            "skus": validation.array(validation.text(1, MAX_SKU_BYTES), 1, 128),
            "tag": _LABEL_TEXT,
            "until_ms": validation.integer(0, 2**53),
        },
    ),
}


class OfficeRecord(Struct, frozen=True):
    """One version of a guide, brand or other shared document, published by an elected officer."""

    collection: str
    subject: str
    """Records with the same subject are versions of one document."""
    at_ms: int
    author_id: bytes
    fields: Mapping[str, Any]


def make_office_record_key(subject: str, at_ms: int) -> bytes:
    """Return the catalog key for the version of a shared document, such as a guide, that was written at `at_ms`."""
    return f"{subject}/{at_ms}".encode()


def decode_office_record(author_id: bytes, collection: str, key: bytes, value: bytes) -> OfficeRecord:
    """Decode a version of a shared document, such as a guide, from an elected officer's catalog.

    Raises ProtocolError (record_key, record_value, or an encoding error).
    """
    subject, _, digits = key.decode(errors="replace").rpartition("/")
    if (
        not subject
        or not digits.isascii()
        or not digits.isdigit()
        or make_office_record_key(subject, int(digits)) != key
    ):
        raise ProtocolError(
            RejectionReason.RECORD_KEY, "the key must be a subject and a timestamp separated by a slash"
        )
    fields = records.decode_record(collection, key, value)
    check_office_record(collection, fields)
    return OfficeRecord(collection, subject, int(digits), author_id, fields)


def check_office_record(collection: str, fields: Mapping[str, Any]) -> None:
    """Raise ProtocolError (record_value) if a shared document, such as a guide or brand, violates its schema."""
    records.check_record_fields(dict(fields), *_SCHEMAS[collection])


def group_valid_records(
    office_records: Iterable[OfficeRecord], terms: Mapping[bytes, Sequence[OfficeTerm]], now_ms: int
) -> dict[str, tuple[OfficeRecord, ...]]:
    """Group versions of shared documents, such as guides, by subject, newest first.

    A version counts only if its author held the responsible elected office when writing it. `terms` maps each member to
    the periods in which they held that office.
    """
    by_subject: defaultdict[str, list[OfficeRecord]] = defaultdict(list)
    for record in sorted(
        office_records, key=lambda record: (record.at_ms, record.author_id, record.collection), reverse=True
    ):
        was_in_office = any(
            first_ms <= record.at_ms <= last_ms for first_ms, last_ms in terms.get(record.author_id, ())
        )
        if was_in_office and record.at_ms <= now_ms + MAX_CLOCK_SKEW_MS:
            by_subject[record.subject].append(record)
    return {subject: tuple(versions) for subject, versions in sorted(by_subject.items())}


def can_use_brand(license_record: Mapping[str, Any] | None, sku: str, listing: ListingDetails, now_ms: int) -> bool:
    """Return whether a listing may use a co-op brand under the seller's latest license, if any."""
    if license_record is None or license_record.get("withdrawn") or now_ms > license_record.get("until_ms", now_ms):
        return False
    return discounts.matches_listing(license_record, sku, listing)
