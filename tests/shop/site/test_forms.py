"""Building requests from submitted forms."""

from __future__ import annotations

from typing import Annotated, Literal

import pytest
from msgspec import Struct

from coopnode.common.errors import InvalidInputError
from coopnode.common.inputs import Input
from coopnode.shop.site.admin.forms import FormErrors, format_form, parse_form

pytestmark = pytest.mark.also_hosted


class Sample(Struct):
    name: str
    days: int = 14
    skus: tuple[str, ...] = ()
    is_public: bool = False
    is_checked: bool = True
    size: Literal["", "small"] | None = None


def test_fields_are_read_by_their_type() -> None:
    form = {"name": " a\r\nb ", "days": "3", "skus": "rye\r\n\r\nspelt flour", "is_public": "1"}
    assert parse_form(Sample, form) == Sample("a\nb", 3, ("rye", "spelt flour"), is_public=True)
    assert parse_form(Sample, {"days": " "}) == Sample("")


def test_choice_is_read_or_refused() -> None:
    assert [parse_form(Sample, {"size": text}).size for text in ("small", "")] == ["small", ""]
    with pytest.raises(InvalidInputError) as raised:
        parse_form(Sample, {"size": "huge"})
    assert raised.value.field == "size"


def test_browser_overrides_neither_given_fields_nor_flags_that_are_on() -> None:
    assert parse_form(Sample, {"name": "theirs", "is_checked": ""}, name="ours") == Sample("ours")


@pytest.mark.parametrize("text", ["-1", "1.5", "²", "9" * 10])
def test_bad_number_names_its_field(text: str) -> None:
    with pytest.raises(InvalidInputError) as raised:
        parse_form(Sample, {"days": text})
    assert raised.value.field == "days"


class Terms(Struct):
    fee_minor: Annotated[int, Input("Fee", "amount", "fee")]
    currency: Annotated[str, Input("Currency", "currency")]
    share_bp: Annotated[int, Input("Share", "percentage", "share")] = 0
    weight_g: Annotated[int | None, Input("Weight", "quantity", "kg")] = None
    until_ms: Annotated[int | None, Input("Last day", "date", "until")] = None


def test_inputs_are_converted_in_both_directions() -> None:
    form = {"fee": "4.500", "currency": "KWD", "share": "12.5", "kg": "1.234", "until": "1970-01-02"}
    terms = Terms(4_500, "KWD", 1_250, 1_234, 172_799_999)
    assert parse_form(Terms, form) == terms
    assert format_form(Terms, terms) == form
    assert parse_form(Terms, {"fee": "4,50", "currency": "eur", "kg": "", "share_bp": "7"}) == Terms(450, "EUR")


@pytest.mark.parametrize("bad", [{"fee": "4.5001", "share": "101", "kg": "1,000", "until": "soon"}, {"currency": ""}])
def test_every_bad_input_gets_its_own_error(bad: dict[str, str]) -> None:
    with pytest.raises(InvalidInputError) as raised:
        parse_form(Terms, {"fee": "4", "currency": "EUR"} | bad)
    assert FormErrors.of(raised.value).keys() == {"", *bad}
