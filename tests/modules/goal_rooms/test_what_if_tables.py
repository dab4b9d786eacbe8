"""Tests for scenario tables: their ranges, and their comparison with the goal."""

from __future__ import annotations

import random
from itertools import product

import pytest

from coopnode.common.errors import InvalidInputError
from coopnode.modules.goal_rooms.what_if_tables import RowResult, evaluate_table
from tests.modules.goal_rooms.room_environment import RoomEnvironment

pytestmark = pytest.mark.quick


ESTIMATES = (("x", "-2 | 1 | 3"), ("price", "10 | 20 | 90"), ("y", "1 | 2 | 4"), ("demand", "1000 - 10 * price"))


def evaluate(formula: str) -> RowResult:
    return evaluate_table((*ESTIMATES, ("result", formula)))[0][-1]


@pytest.mark.parametrize(
    ("formula", "low", "high"),
    [
        ("price - y", 6, 89),
        ("price / y", 2.5, 90),
        ("price - price", 0, 0),
        ("100 - 20", 80, 80),
        ("x * x", 0, 9),
        ("x ^ 2 - x", -0.25, 6),
        ("price * demand", 9_000, 25_000),  # The vertex of the parabola is at a price of 50.
        ("(price - y) * demand", 5_400, 24_502.5),  # (99 / 2)² × 10
        ("abs(x - 0.5)", 0, 2.5),
        ("min(price, 100 - price)", 10, 50),
        ("1 / (x * x + 1)", 0.1, 1),
        ("y + 4 / y", 4, 5),
        ("(1 + 10%) ^ y", 1.1, 1.4641),
        ("round(y / 3) + (y - 1) ^ 0.5", 0, 1 + 3**0.5),
    ],
)
def test_range_is_the_true_range(formula: str, low: float, high: float) -> None:
    result = evaluate(formula)
    assert (float(result.low or "nan"), float(result.high or "nan")) == pytest.approx((low, high), rel=1e-5, abs=1e-6)
    assert not result.is_outer_bound


def test_range_that_is_only_an_outer_bound_says_so() -> None:
    result = evaluate("round(price) - round(price)")  # Always 0.
    assert (result.low, result.high, result.is_outer_bound) == ("-1", "1", True)


def test_range_of_a_random_formula_contains_every_value_on_a_grid() -> None:
    rng = random.Random(1)

    def make_formula(depth: int) -> str:
        if not depth:
            return rng.choice(("x", "y", "2"))
        pattern = rng.choice(
            ("({} + {})", "({} - {})", "({} * {})", "min({}, {})", "max({}, {})", "({} / (abs({}) + 1))")
        )
        return pattern.format(make_formula(depth - 1), make_formula(depth - 1))

    for formula in (make_formula(3) for _ in range(25)):
        code = compile(formula, "", "eval")
        result = evaluate(formula)
        values = [eval(code, {"x": x / 4, "y": y / 4}) for x, y in product(range(-8, 13), range(4, 17))]
        assert result.low is not None, formula
        assert result.high is not None
        assert float(result.low) - 1e-3 <= min(values) <= max(values) <= float(result.high) + 1e-3, formula


@pytest.mark.parametrize(
    ("formula", "message"),
    [
        *(
            (text, "Invalid formula")
            for text in ("'a' * 9999", "1; 2", "a = 1", "x.real", "round(1, -99999)", "_0", "x # y")
        ),
        ("1 / x", "undefined for some of the estimates"),
        ("1 / 0", "Division by zero"),
        ("9 ^ 9 ^ 9", "too large"),
        ("result + 1", "Circular reference"),
        ("min(1,5)", "Write decimals with a point"),
        ("1 | 3 | 2", "three values in order"),
        ("10k-20k", "three values in order"),
        ("10 | 20 | 30M", "after each of the three"),
        ("cost", "no row named"),
    ],
)
def test_invalid_row_says_why(formula: str, message: str) -> None:
    assert message in str(evaluate(formula).error)


def test_scenarios_are_compared_with_the_goal(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", goal={"goal": "Grow", "metrics": ["Revenue: 31M -> 50M", "Churn: 9% -> 5%"]})
    for table, verdicts in (
        ("Revenue = 32000000 | 33000000 | 34000000", ["missed", "unknown"]),
        ("revenue = 40M | 45M | 50M\nchurn = 3 | 4 | 6", ["possible", "likely"]),
        ("Revenue = 50M\nChurn = 6 | 7 | 8", ["certain", "missed"]),
        ("Revenue = 49999999.6\nChurn = 6% | 7% | 8%", ["missed", "missed"]),
        ("Revenue = 500k | 900k | 1M\nChurn = 8 / 100", ["missed", "unknown"]),
    ):
        view = room_env.perform("bakery", room, "save_scenario", {"name": "Plan", "table": table})
        assert [comparison["verdict"] for comparison in view["scenarios"][-1]["comparisons"]] == verdicts
    with pytest.raises(InvalidInputError, match=r"Row “price”: .* is ambiguous"):
        room_env.perform("bakery", room, "save_scenario", {"name": "Typo", "table": "price = 1.500"})
