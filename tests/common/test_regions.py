"""Countries, currencies and languages are resolved or rejected, never cut to the length of a code."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from coopnode.common import regions
from coopnode.common.errors import InvalidInputError

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("parse", "codes", "invalid"),
    [
        (
            regions.parse_country,
            {"Germany": "DE", "Austria": "AT", "Ireland": "IE", " osterreich": "AT", "Suisse": "CH", "ge": "GE"},
            ["Germ", "DEU", "UK", "EU", ""],
        ),
        (regions.parse_currency, {"chf": "CHF", "Euro": "EUR", "Swiss franc": "CHF"}, ["Dollar", "EUO", ""]),
        (regions.parse_language, {"German": "de", "FR": "fr", "de-CH": "de-CH", "gsw": "gsw"}, ["Germ", "xx", ""]),
    ],
)
def test_names_and_codes(parse: Callable[[str], str], codes: dict[str, str], invalid: list[str]) -> None:
    assert {text: parse(text) for text in codes} == codes
    for text in invalid:
        with pytest.raises(InvalidInputError):
            parse(text)
