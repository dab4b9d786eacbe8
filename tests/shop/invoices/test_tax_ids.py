"""Tests for normalizing and validating VAT IDs, Peppol IDs and exemption codes."""

from __future__ import annotations

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.shop.invoices import tax_ids

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("text", "expected", "country"),
    [
        ("de 136 695 976", "DE136695976", "DE"),
        ("ATU13585627", "ATU13585627", "AT"),
        ("EL094259216", "EL094259216", "GR"),
        ("CHE-107.787.577", "CHE107787577", ""),
    ],
)
def test_vat_id_separators_are_removed(text: str, expected: str, country: str) -> None:
    assert tax_ids.parse_vat_id(text) == expected
    assert tax_ids.get_vat_country(expected) == country


@pytest.mark.parametrize(
    "text", ["", "136695976", "DE13669597", "DE1366959760", "AT12345678", "DE123456789", "ATU12345678", "EU372000041"]
)
def test_invalid_vat_id_is_rejected(text: str) -> None:
    with pytest.raises(InvalidInputError, match="is not a valid VAT ID"):
        tax_ids.parse_vat_id(text)


def test_peppol_id_requires_a_known_scheme() -> None:
    assert tax_ids.parse_peppol_id(" iso6523-actorid-upis::9930:DE136695976 ") == "9930:DE136695976"
    assert tax_ids.parse_peppol_id("0088:4006381333931") == "0088:4006381333931"
    for text in ("DE136695976", "9999:1", "0088:4006381333930", "0088:400638133393", "9930:"):
        with pytest.raises(InvalidInputError, match="is not a valid Peppol ID"):
            tax_ids.parse_peppol_id(text)


def test_exemption_code_must_apply_to_all_sales() -> None:
    assert tax_ids.parse_exemption_code("vatex-fr-franchise") == "VATEX-FR-FRANCHISE"
    assert tax_ids.parse_exemption_code("VATEX-EU-132-1B") == "VATEX-EU-132-1B"
    for text in ("small business", "VATEX-EU-AE", "VATEX-"):
        with pytest.raises(InvalidInputError, match="is not a valid exemption code"):
            tax_ids.parse_exemption_code(text)


def test_french_vat_id_is_checked_by_its_key() -> None:
    assert tax_ids.parse_peppol_id("9957:FR32123456789") == "9957:FR32123456789"
    with pytest.raises(InvalidInputError, match="wrong check digit"):
        tax_ids.parse_vat_id("FR33123456789")


def test_identifiers_get_the_form_that_peppol_requires() -> None:
    assert tax_ids.parse_vat_id("NO 995 525 828") == "NO995525828MVA"
    assert tax_ids.parse_peppol_id("0208:BE0403.019.261") == "0208:0403019261"
    assert tax_ids.parse_registration("123456-7897", "SE") == "1234567897"
    derived = [tax_ids.derive_peppol_id(vat_id) for vat_id in ("DK13585628", "NO995525828MVA", "SE123456789701")]
    assert derived == ["0184:13585628", "0192:995525828", "0007:1234567897"]
