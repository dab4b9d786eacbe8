"""Tests for the Cross Industry Invoice importer."""

from __future__ import annotations

from coopnode.inventory.importers.reader import ImportedListing
from tests.unit.inventory.importers.sample_files import read_example


def test_invoice_line_with_sub_cent_price_is_imported() -> None:
    assert read_example("invoice.xml") == [
        ImportedListing(
            "NUT-M8",
            {
                "title": "Hexagon nut M8",
                "text": "Zinc plated.",
                "gtin": "2300000055559",
                "unit": "H87",
                "pack_milli": 10_000,  # 3.5 cents each
                "price_minor": 35,
                "currency": "EUR",
                "tax_bp": 1900,
                "tax_included": False,
                "attributes": {"Thread": "M8"},
            },
        )
    ]
