"""Postal addresses by country. The postal codes are those of well-known public buildings."""

from __future__ import annotations

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.shop.orders import addresses
from coopnode.shop.orders.schemas import PostalAddress

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("country", "text", "expected"),
    [
        ("CH", "CH-3003", "3003"),
        ("DE", "D-11011", "11011"),
        ("GB", "sw1a  2aa", "SW1A 2AA"),
        ("NL", "2513 aa", "2513 AA"),
        ("PL", "00902", "00-902"),
        ("PT", "1249 068", "1249-068"),
        ("LV", "1811", "LV-1811"),
        ("US", "20500-0003", "20500-0003"),
        ("US", "205000003", "20500-0003"),
        ("PR", "009012001", "00901-2001"),
        ("AQ", "ANY", "ANY"),
    ],
)
def test_postcode_is_normalized(country: str, text: str, expected: str) -> None:
    assert addresses.parse_postcode(country, text) == expected


@pytest.mark.parametrize(
    ("country", "text"), [("DE", "1101"), ("DE", "١١٠١١"), ("GB", "12345"), ("NL", "2513"), ("../", "")]
)
def test_impossible_postcode_or_country_is_rejected(country: str, text: str) -> None:
    with pytest.raises(InvalidInputError):
        addresses.parse_postcode(country, text)


def test_required_fields_depend_on_the_country() -> None:
    for country, missing in (("IE", []), ("HK", []), ("FR", ["postcode"])):
        assert addresses.list_missing_fields(PostalAddress(name="A", street="B", city="C", country=country)) == missing


def test_state_must_match_the_postcode() -> None:
    addresses.check_region(PostalAddress(country="US", region="dc", postcode="20500"))
    addresses.check_region(PostalAddress(country="DE", postcode="11011"))
    for region, message in (("", "Choose your state"), ("XX", "Choose your state"), ("CA", "not in California")):
        with pytest.raises(InvalidInputError, match=message):
            addresses.check_region(PostalAddress(country="US", region=region, postcode="20500"))


@pytest.mark.parametrize(("postcode", "region"), [("20588", "MD"), ("20598", "VA"), ("72643", "MO"), ("73960", "TX")])
def test_zip_code_with_a_neighboring_states_prefix_is_accepted(postcode: str, region: str) -> None:
    """The states are those in the `zipcodes` package, version 3.0.0."""
    for text in (postcode, f"{postcode}-0001"):
        addresses.check_region(PostalAddress(country="US", region=region, postcode=text))
        assert addresses.find_region("US", text) in ("", region)
    with pytest.raises(InvalidInputError, match="is not in"):
        addresses.check_region(PostalAddress(country="US", region=region, postcode=str(int(postcode) + 1)))
