"""Building requests from submitted forms."""

from __future__ import annotations

import pytest
from msgspec import Struct

from coopnode.common.errors import InvalidInputError
from coopnode.web.admin.forms import parse_form


class Sample(Struct):
    name: str
    days: int = 14
    skus: tuple[str, ...] = ()
    is_public: bool = False
    is_checked: bool = True


def test_fields_are_read_by_their_type() -> None:
    form = {"name": " a\r\nb ", "days": "3", "skus": "rye\r\n\r\nspelt flour", "is_public": "1"}
    assert parse_form(Sample, form) == Sample("a\nb", 3, ("rye", "spelt flour"), is_public=True)
    assert parse_form(Sample, {"days": " "}) == Sample("")


def test_browser_overrides_neither_given_fields_nor_flags_that_are_on() -> None:
    assert parse_form(Sample, {"name": "theirs", "is_checked": ""}, name="ours") == Sample("ours")


@pytest.mark.parametrize("text", ["-1", "1.5", "²", "9" * 10])
def test_bad_number_names_its_field(text: str) -> None:
    with pytest.raises(InvalidInputError) as raised:
        parse_form(Sample, {"days": text})
    assert raised.value.field == "days"
