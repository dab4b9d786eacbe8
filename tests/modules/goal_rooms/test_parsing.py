"""Tests for parsing user input in goal rooms."""

from __future__ import annotations

from itertools import product
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.common.money import parse_money, parse_price_input, parse_quantity_input
from coopnode.modules.goal_rooms import parsing, what_if_tables

pytestmark = pytest.mark.quick


NOW_MS = 1_798_804_800_000
"""2027-01-01 12:00 UTC."""


def parse_metric(text: str) -> dict[str, Any]:
    (metric,) = parsing.parse_metrics({"metrics": [text]}, NOW_MS, ())
    return metric


@pytest.mark.parametrize(
    ("text", "number"),
    [
        *(("900k", "900000"), ("2M", "2000000"), ("2,5 Mio", "2500000"), ("19 million", "19000000"), ("1,5", "1.5")),
        *(
            ("1.200,50", "1200.5"),
            ("1,200,000", "1200000"),
            ("0.125", "0.125"),
            ("1.1250", "1.125"),
            ("1bn", "1000000000"),
        ),
        *(
            ("1.500", None),
            ("1,500", None),
            ("1.500k", None),
            ("2m", None),
            ("1e3", None),
            ("3 billion", None),
            ("1.2.3", None),
        ),
    ],
)
def test_every_input_reads_a_number_the_same_way_or_rejects_it(text: str, number: str | None) -> None:
    rows = (("alone", text), ("estimate", f"{text} | {text} | {text}"), ("formula", f"0 + {text}"))
    assert [result.likely for result in what_if_tables.evaluate_table(rows)[0]] == [number] * 3
    readers = (
        lambda: parse_metric(f"Revenue [USD]: {text} -> {text}")["baseline"],
        lambda: parsing.parse_decimal(text),
        lambda: f"{parse_money(f'{text} KWD')[0] / 1000:f}".rstrip("0").rstrip("."),
    )
    for read in readers:
        if number is None:
            with pytest.raises(InvalidInputError):
                read()
        else:
            assert read() == number


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("Returns [USD]: 900k -> 2M", {"unit": "USD", "baseline": "900000", "target": "2000000"}),
        ("Returns: 12% -> 3 %", {"unit": "%", "baseline": "12", "target": "3"}),
        ("Returns [m]: 5 m → 2M", {"unit": "m", "baseline": "5", "target": "2000000"}),
        ("Returns [°C]: −18 -> -0", {"unit": "°C", "baseline": "-18", "target": "0"}),
        (
            f"Returns:{' ' * 9999}5'200 by 2027-06-30 (count)",
            {"target": "5200", "due_ms": 1_814_313_600_000, "method": "count"},
        ),
    ],
    ids=range(5),
)
def test_common_metric_notations_are_parsed(text: str, expected: dict[str, Any]) -> None:
    assert parse_metric(text) == {"name": "Returns", **expected}


@pytest.mark.parametrize(
    "text", ["Energy: 5 by 31.12.2027", "Energy: 5 -> 4 -> 3", "Energy: 5 MWh -> 900 kWh", ": 5", "Energy"]
)
def test_ambiguous_metric_is_rejected(text: str) -> None:
    with pytest.raises(InvalidInputError, match="Write it like"):
        parse_metric(text)


@pytest.mark.parametrize("unit", ["M EUR", "kEUR", "Mio €", "EUR million", "k€"])
def test_magnitude_is_not_applied_twice(unit: str) -> None:
    assert parsing.parse_decimal(f"2 {unit}", unit) == "2"
    assert parsing.parse_decimal("2k", "kWh") == "2000"
    with pytest.raises(InvalidInputError, match="without k or M"):
        parsing.parse_decimal("2M", unit)


@pytest.mark.parametrize("parse", [parse_price_input, lambda text, _currency: parse_quantity_input(text)])
def test_magnitude_outside_rooms_is_rejected(parse: Any) -> None:
    for text, currency in product(("900k", "2M", "5 Mio", "9k5", "1e3", "900k EUR"), ("EUR", "SEK", "JPY")):
        with pytest.raises(InvalidInputError):
            parse(text, currency)


def test_currency_may_precede_or_follow_the_amount() -> None:
    texts = ("€ 4500", "4,5k€", "CHF 12.50", "2 Mio eur")
    assert list(map(parse_money, texts)) == [(450_000, "EUR")] * 2 + [(1_250, "CHF"), (200_000_000, "EUR")]
    assert parse_money("1 500,50 $", "CAD") == parse_money("$1500.50", "CAD") == (150_050, "CAD")
    for text in ("12", "$12", "2 Mio", "1.2345 EUR", "-5 EUR", "EUR 5 USD", "5 mil", "12 mio", "900 Tsd", "1.2340 JPY"):
        with pytest.raises(InvalidInputError):
            parse_money(text)


@pytest.mark.parametrize(
    ("text", "is_past", "message"),
    [
        ("2026-12-30", False, "is in the past"),
        ("2207-01-01", False, "Check the year"),
        ("0027-01-01", True, "Check the year"),
        ("2027-01-03", True, "is in the future"),
        ("2027-02-30", False, "Enter the date in the form"),
    ],
)
def test_senseless_date_is_rejected(text: str, is_past: bool, message: str) -> None:
    with pytest.raises(InvalidInputError, match=message):
        parsing.get_date_ms({"day": text}, "day", NOW_MS, is_past=is_past)
    assert parsing.get_date_ms({"day": "2027-01-01"}, "day", NOW_MS, is_past=is_past) == 1_798_761_600_000


def test_unchanged_target_date_may_have_passed() -> None:
    previous = [{"due_ms": 1_767_225_600_000}]
    assert (
        parsing.parse_metrics({"metrics": "Gas: 3 by 2026-01-01"}, NOW_MS, previous)[0]["due_ms"] == 1_767_225_600_000
    )


@pytest.mark.parametrize(
    "fields",
    [
        *(None, ["title"], {"titel": "Roof"}, {"title": ["Roof"]}, {"title": {"text": "Roof"}}, {"title": "\ud800"}),
        *({"rows": [["Roof"]]}, {"metrics": [{"names": "Gas"}]}, {"metrics": [{"name": []}]}, {"title": 10**5000}),
    ],
)
def test_malformed_fields_give_a_short_error(fields: Any) -> None:
    with pytest.raises(InvalidInputError) as error:
        parsing.normalize_input("task", ("title", "rows", "metrics"), fields)
    assert len(str(error.value)) < 200
