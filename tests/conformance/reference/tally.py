"""Reference for validating questions and choices (protocol/spec/voting.md).

The tally methods are in `tests.protocol.reference_tally`, which is also independent of the product.
"""

from __future__ import annotations

from typing import Any

from tests.conformance.reference.encoding import VectorInput, VectorOutput, require
from tests.protocol import reference_tally

OPTION_LIMITS = {
    "yes_no": (0, 0),
    "number": (0, 0),
    "approval": (1, 32),
    "score": (1, 32),
    "star": (1, 32),
    "ranked": (1, 32),
}


def check_question(question: dict[str, Any]) -> None:
    method = question["method"]
    options = question["options"]
    seats = question["seats"]
    require(method in OPTION_LIMITS, "out_of_range")
    minimum, maximum = OPTION_LIMITS[method]
    require(minimum <= options <= maximum, "out_of_range")
    most_seats = options if question.get("accepted") is None else 32
    require(1 <= seats <= (most_seats if method in ("approval", "score", "ranked") else 1), "out_of_range")
    require(
        set(question["tie_break_order"]) == set(range(options)) and len(question["tie_break_order"]) == options,
        "out_of_range",
    )
    numerator, denominator = question["threshold"]
    require(method != "yes_no" or numerator <= denominator <= 2 * numerator, "out_of_range")
    require(method != "number" or question["low"] <= question["high"], "out_of_range")


def is_valid_choice(question: dict[str, Any], choice: Any) -> bool:
    """Return whether *choice* is valid for the question. List items are already known to be integers."""
    method = question["method"]
    options = range(question["options"])
    if choice == "abstain":
        return True
    if method == "yes_no":
        return choice in ("yes", "no")
    if method == "number":
        return type(choice) is int and question["low"] <= choice <= question["high"]
    if type(choice) is not list:
        return False
    if method in ("score", "star"):
        return len(choice) == len(options) and set(choice) <= set(range(6))
    if question.get("accepted") is not None:
        if choice == ([] if method == "approval" else [len(options)]):
            return True
        if method == "ranked" and choice[-1:] == [len(options)]:
            choice = choice[:-1]
    distinct = set(choice)
    in_order = method == "ranked" or choice == sorted(choice)
    return bool(choice) and distinct <= set(options) and len(distinct) == len(choice) and in_order


def tally_choices(question: dict[str, Any], choices: list[Any]) -> dict[str, Any]:
    check_question(question)
    require(all(is_valid_choice(question, choice) for choice in choices), "wrong_choice")
    return reference_tally.tally(question, choices)


def op_count(inputs: VectorInput) -> VectorOutput:
    return tally_choices(inputs["question"], inputs["choices"])


def op_choice(inputs: VectorInput) -> VectorOutput:
    require(is_valid_choice(inputs["question"], inputs["choice"]), "wrong_choice")
    return {}
