"""Tests for the Cross Industry Invoice importer."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.shop.imports.models import BadRow, ImportedListing
from tests.shop.imports.sample_files import EXAMPLES, read_example, write_file
from tests.support.import_files import read_listings

pytestmark = pytest.mark.quick


def test_invoice_line_with_sub_cent_price_is_imported() -> None:
    assert read_example("invoice.xml") == [
        ImportedListing(
            "NUT-M8",
            {
                "title": "Hexagon nut M8",
                "text": "Zinc plated.",
                "gtin": "2300000055559",
                "unit": "H87",
                "base_quantity": 10,  # 3.5 cents each
                "price_minor": 35,
                "currency": "EUR",
                "tax_bp": 1900,
                "tax_included": False,
                "attributes": {"Thread": "M8"},
            },
        )
    ]


def test_zero_base_quantity_is_a_bad_row(tmp_path: Path) -> None:
    content = (EXAMPLES / "invoice.xml").read_text("utf-8")
    modified = content.replace("</ram:ChargeAmount>", "</ram:ChargeAmount><ram:BasisQuantity>0</ram:BasisQuantity>")
    (bad_row,) = read_listings(write_file(tmp_path, "a.xml", modified))
    assert isinstance(bad_row, BadRow)
    assert str(bad_row.cause) == "the price has a base quantity of 0"
