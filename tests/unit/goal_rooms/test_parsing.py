"""Tests for parsing user input in goal rooms."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.goal_rooms import parsing as room_parsing


def test_metric_parsing_ignores_extra_whitespace() -> None:
    spaces = 10_000 * " "
    (metric,) = room_parsing.parse_metrics(
        [f"Energy{spaces}[kWh] :{spaces}5'200 ->{spaces}2600{spaces}by 2027-06-30{spaces}(off the meter)"]
    )
    by_ms = metric.pop("due_ms")
    assert metric == {"name": "Energy", "unit": "kWh", "baseline": "5200", "target": "2600", "method": "off the meter"}
    assert by_ms == 1_814_313_600_000


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("Returns: 12% -> 3%", {"unit": "%", "baseline": "12", "target": "3"}),
        (
            "Returns: 5 min → 2 min by 2027-01-01",
            {"unit": "min", "baseline": "5", "target": "2", "due_ms": 1_798_761_600_000},
        ),
        ("Returns [°C]: −18 -> -20", {"unit": "°C", "baseline": "-18", "target": "-20"}),
        ("Returns: 7", {"target": "7"}),
    ],
)
def test_common_metric_notations_are_parsed(text: str, expected: dict[str, Any]) -> None:
    assert room_parsing.parse_metrics(text) == [{"name": "Returns", **expected}]


@pytest.mark.parametrize("text", ["Energy: 5 by 31.12.2027", "Energy: 5 -> 4 -> 3", "Energy: five", ": 5", "Energy"])
def test_ambiguous_metric_is_rejected(text: str) -> None:
    with pytest.raises(InvalidInputError, match="Enter a metric in this form"):
        room_parsing.parse_metrics([text])


@pytest.mark.parametrize(
    ("text", "expected"),
    [("€ 4500", "4500 EUR"), ("4500 €", "4500 EUR"), ("CHF 12.50", "12.50 CHF"), ("12 EUR", "12 EUR"), ("12", "12")],
)
def test_currency_may_precede_or_follow_the_amount(text: str, expected: str) -> None:
    assert room_parsing.normalize_money(text) == expected


def test_json_field_values_are_normalized() -> None:
    names = ("title", "milestone", "supplies", "depends_on", "metrics", "due")
    fields = {"title": 7, "milestone": True, "supplies": ["25 panels", "cable"], "depends_on": ["Roof"], "due": None}
    assert room_parsing.normalize_input("task", names, fields) == {
        "title": "7",
        "milestone": "yes",
        "supplies": "25 panels\ncable",
        "depends_on": ["Roof"],
        "due": "",
    }
    assert (
        room_parsing.normalize_input("propose", names, {"metrics": [{"name": "Gas", "target": 3}]})["metrics"][0][
            "target"
        ]
        == "3"
    )


@pytest.mark.parametrize(
    "fields",
    [
        *(None, ["title"], {"titel": "Roof"}, {"title": ["Roof"]}, {"title": {"text": "Roof"}}, {"title": "\ud800"}),
        *(
            {"depends_on": [["Roof"]]},
            {"metrics": [{"names": "Gas"}]},
            {"metrics": [{"name": []}]},
            {"title": 10**5000},
        ),
    ],
)
def test_malformed_fields_give_a_short_error(fields: Any) -> None:
    with pytest.raises(InvalidInputError) as error:
        room_parsing.normalize_input("task", ("title", "depends_on", "metrics"), fields)
    assert str(error.value).endswith(".")
    assert len(str(error.value)) < 200


def test_booleans_accept_only_known_words() -> None:
    assert [room_parsing.get_bool({"response": value}, "response") for value in ("Yes", "1", "no", "", "off")] == [
        True,
        True,
        *[False] * 3,
    ]
    with pytest.raises(InvalidInputError, match="yes or no, not 'nein'"):
        room_parsing.get_bool({"response": "nein"}, "response")


def test_number_may_be_followed_by_its_unit() -> None:
    assert room_parsing.normalize_decimal("11 %", "%") == room_parsing.normalize_decimal("11") == "11"
    with pytest.raises(InvalidInputError):
        room_parsing.normalize_decimal("11 kWh", "%")


def test_long_invalid_metric_is_rejected_quickly() -> None:
    with pytest.raises(InvalidInputError, match="Enter a metric in this form"):
        room_parsing.parse_metrics([f"Energy{10_000 * ' '}x"])
