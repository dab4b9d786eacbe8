"""The type of a listing names exactly the fields that the protocol validates."""

from __future__ import annotations

import pytest

from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.listings import ListingRecord

pytestmark = pytest.mark.quick


def test_type_has_the_validated_fields() -> None:
    required, optional = records._SCHEMAS[records.LISTING]
    assert ListingRecord.__annotations__.keys() == required.keys() | optional.keys()


def test_misspelled_field_is_a_type_error() -> None:
    listing = records.decode_listing(b"A", records.encode_record(records.LISTING, b"A", {"title": "Jam"}))
    assert listing["title"] == "Jam"
    listing["tax_inclued"] = True  # type: ignore[typeddict-unknown-key]  # mypy reports an unused ignore
