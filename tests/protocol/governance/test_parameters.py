"""Tests for the policy parameters that the software acts on."""

from __future__ import annotations

import re

import pytest

from coopnode.protocol.catalog import quota
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.parameters import PARAMETERS
from tests.conformance import spec
from tests.protocol.builders import raises_rejection

pytestmark = pytest.mark.quick


def test_parameters_match_specification() -> None:
    documented = {row[0]: row[1:] for row in spec.read_table("consensus.md", "Policy parameters")}
    assert documented.pop("quota_...") == ["", "[catalog.md](catalog.md)", "", "number", "quotas"]
    for name, default, bounds in re.findall(r"`(\w+)` \| (\d+) \| (.*) \|", spec.read_section("core.md", "State")):
        assert documented[name][:2] == ["core", "core"]
        documented[name][:2] = [default, bounds]
    for name, (default, bounds, step, decision, meaning) in documented.items():
        parameter = PARAMETERS[name]
        assert default == str(parameter.default), name
        allowed = f"{parameter.low} to {parameter.high}" if isinstance(parameter.default, int) else "any text"
        assert bounds.replace("`", "") == (", ".join(parameter.choices) or allowed), name
        assert (step, decision, meaning) == (str(parameter.step or ""), parameter.decision, parameter.description), name
    assert documented.keys() == {name for name in PARAMETERS if not name.startswith("quota_")}


def test_every_default_is_a_valid_value() -> None:
    for name, parameter in PARAMETERS.items():
        if isinstance(parameter.default, int):
            assert parameter.low <= parameter.default <= parameter.high, name
        else:
            assert parameter.default in (parameter.choices or ("",)), name


def test_number_is_clamped_to_bounds() -> None:
    for voted, expected in ((500, 500), (-1, 0), (99_999, 2_000), ("much", 0)):
        assert parameters.get_int_parameter({"fee_bp": voted}, "fee_bp") == expected
    assert parameters.get_int_parameter({}, "poll_extension_ms") == PARAMETERS["poll_extension_ms"].default


def test_unknown_choice_falls_back_to_default() -> None:
    assert parameters.get_choice_parameter({"admission": "vote"}, "admission") == "vote"
    for voted in ("anybody", "", 1):
        assert parameters.get_choice_parameter({"admission": voted}, "admission") == "invitation"


def test_text_parameter_takes_any_text_but_no_number() -> None:
    parameters.check_parameter_value({}, "branding", "anything")
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        parameters.check_parameter_value({}, "branding", 1)


def test_one_decision_moves_number_by_at_most_one_step() -> None:
    assert parameters.get_allowed_range({}, "fee_bp") == (0, 100)
    assert parameters.get_allowed_range({"fee_bp": 450}, "fee_bp") == (350, 550)
    assert parameters.get_allowed_range({"fee_bp": 1_950}, "fee_bp") == (1_850, 2_000)
    assert parameters.get_allowed_range({"seconders": 3}, "seconders") == (0, 20), "this parameter has no step limit"
    for name in ("admission", "motto"):
        with raises_rejection(RejectionReason.OUT_OF_RANGE):
            parameters.get_allowed_range({}, name)


@pytest.mark.parametrize(
    ("name", "good", "bad"),
    [
        ("fee_bp", 200, [201, -1, "200"]),
        ("seconders", 20, [21, -1]),
        ("admission", "vote", ["Vote", 1]),
    ],
)
def test_voted_value_must_be_within_allowed_range(name: str, good: int | str, bad: list[int | str]) -> None:
    policy = {"fee_bp": 100}
    parameters.check_parameter_value(policy, name, good)
    for value in bad:
        with raises_rejection(RejectionReason.OUT_OF_RANGE):
            parameters.check_parameter_value(policy, name, value)


def test_custom_parameters_accept_any_value() -> None:
    parameters.check_parameter_value({}, "motto", "one member, one vote")
    parameters.check_parameter_value({}, "motto", 2**40)
    assert parameters.get_decision_class({}, "motto") == "charter"
    assert parameters.get_decision_class({}, "category_food_cheese") == "ordinary"


def test_quotas_are_number_decisions() -> None:
    name = quota.get_quota_parameter_name(quota.QuotaTier.ACTIVE, "records")
    assert parameters.get_decision_class({}, name) == parameters.get_decision_class({}, "fee_bp") == "number"
    assert parameters.get_allowed_range({}, name) == quota.QUOTA_BOUNDS["records"]


def test_criteria_are_the_non_empty_criterion_texts() -> None:
    policy: dict[str, int | str] = {"criterion_local": "Is it near?", "criterion_fair": "Is it fair?", "fee_bp": 1}
    assert list(parameters.get_criteria(policy).items()) == [("fair", "Is it fair?"), ("local", "Is it near?")]
    no_questions: list[dict[str, int | str]] = [{"criterion_local": ""}, {"criterion_local": 1}, {"criterion_": "Who?"}]
    assert [parameters.get_criteria(candidate) for candidate in no_questions] == [{}, {}, {}]
