"""Tests for converting imported listings to protocol records."""

from __future__ import annotations

import pytest

from coopnode.common.i18n import Message
from coopnode.protocol.catalog import records
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.shop.imports.models import BadRow, ImportedListing, ImportedStockLevel, SkippedRow
from tests.support.imported_listings import encode_records

pytestmark = pytest.mark.quick


def test_listing_yields_listing_and_stock_records() -> None:
    imported = ImportedListing(
        "M8x40",
        {"title": "Bolt", "price_minor": 12, "currency": "EUR"},
        (ImportedStockLevel(quantity_milli=2500), ImportedStockLevel("yard", available=True)),
    )
    encoded = encode_records(imported, 1_700_000_000_000)
    assert [(collection, key) for collection, key, _ in encoded] == [
        ("listing", b"M8x40"),
        ("stock", b"M8x40\0"),
        ("stock", b"M8x40\0yard"),
    ]
    assert [records.decode_record(*record) for record in encoded] == [
        {"title": "Bolt", "price_minor": 12, "currency": "EUR"},
        {"updated_at_ms": 1_700_000_000_000, "quantity_milli": 2500},
        {"updated_at_ms": 1_700_000_000_000, "available": True},
    ]


@pytest.mark.parametrize(
    ("imported", "reason"),
    [
        (ImportedListing("", {"title": "x"}), RejectionReason.RECORD_KEY),
        (ImportedListing(" a", {"title": "x"}), RejectionReason.RECORD_KEY),
        (ImportedListing("a" * 65, {"title": "x"}), RejectionReason.RECORD_KEY),
        (ImportedListing("a", {"title": ""}), RejectionReason.RECORD_VALUE),
        (ImportedListing("a", {"title": "x", "price_minor": 1}), RejectionReason.RECORD_VALUE),
        (ImportedListing("a", {"title": "x"}, (ImportedStockLevel(),)), RejectionReason.RECORD_VALUE),
        (
            ImportedListing("a", {"title": "x"}, (ImportedStockLevel("é" * 16, available=True),)),
            RejectionReason.RECORD_KEY,
        ),
    ],
)
def test_invalid_listing_is_rejected(imported: ImportedListing, reason: RejectionReason) -> None:
    with pytest.raises(ProtocolError) as caught:
        encode_records(imported, 0)
    assert caught.value.reason is reason


def test_row_position_is_displayed_but_ignored_in_equality() -> None:
    assert ImportedListing("a", {"title": "x"}, row=3) == ImportedListing("a", {"title": "x"}, row=4)
    assert str(BadRow(3, Message("has no sku"))) == "row 3: has no sku"
    assert str(SkippedRow(3, Message("hidden"), 9)) == "row 3 (line 9): hidden"
