"""Definitions of the policy parameters: defaults, bounds, maximum step and class of decision.

Current values are part of the co-op state. A vote may also set names not defined here; they are stored and provable but
have no effect in software. See protocol/spec/consensus.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from coopnode.protocol import allocation
from coopnode.protocol.catalog import quota
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.charter import CHARTER, DAY_MS, NUMBER, ORDINARY, SECOND_MS, SPENDING

CRITERION_PREFIX = "criterion_"
"""Prefix of the parameters that define a membership criterion as a yes/no question."""

PolicyValue = int | str


@dataclass(frozen=True, slots=True)
class PolicyParameter:
    """Definition of one policy parameter."""

    default: PolicyValue
    description: str
    low: int = 0
    high: int = 0
    step: int = 0
    """Maximum change per decision; 0 means unlimited within the bounds."""
    choices: tuple[str, ...] = ()
    """Allowed values of a string parameter."""
    decision: str = CHARTER
    """Class of decision required to change it."""


def _build_quota_parameters() -> dict[str, PolicyParameter]:
    return {
        quota.get_quota_parameter_name(tier, name): PolicyParameter(
            getattr(quota.DEFAULT_QUOTAS[tier], name),
            f"{name.replace('_', ' ')} of one {tier} author (5.5)",
            low,
            high,
            decision=NUMBER,
        )
        for tier in quota.QuotaTier
        for name, (low, high) in quota.QUOTA_BOUNDS.items()
    }


RANKING_PARAMETERS: dict[str, PolicyParameter] = {
    name: PolicyParameter(default, meaning, 0, 100, decision=NUMBER)
    for name, default, meaning in (
        ("rank_title", 60, "points of a search result whose title has all words that were asked for"),
        ("rank_subject", 40, "points if the last of them is what the title is about"),
        ("rank_label", 30, "points if they are in its brand, category or tags"),
        ("rank_text", 10, "points if they are in its text or attributes"),
        ("rank_together", 20, "points if they stand next to each other in the title"),
        ("rank_brief", 40, "points if the title says nothing else"),
        ("rank_near", 20, "points if the seller is at the place that was asked for"),
        ("rank_criterion", 0, "points for each criterion that members attest the seller"),
        ("rank_fresh", 10, "points if the seller has confirmed its catalogue within a day"),
    )
}
"""Search ranking weights, applied alongside the buyer's preferences. Ties are broken randomly."""

PARAMETERS: dict[str, PolicyParameter] = {
    "fee_bp": PolicyParameter(0, "fee on members' sales, in hundredths of a percent", 0, 2_000, 100, decision=NUMBER),
    "delivery_split": PolicyParameter(
        allocation.PROPORTIONAL,
        "how the cost of a delivery that several owners share falls on each (14.6)",
        choices=(allocation.PROPORTIONAL, allocation.SHAPLEY),
    ),
    "refund_key": PolicyParameter(
        "none",
        "by what a year's surplus goes back to the members (15.4)",
        choices=("none", "sales", "purchases", "trade", "equal"),
        decision=SPENDING,
    ),
    "reserve_bp": PolicyParameter(
        2_000, "share of a surplus that stays in the purse, in hundredths of a percent", 0, 10_000, decision=NUMBER
    ),
    "sponsor_places": PolicyParameter(
        "no", "whether pages name who has given to the purse (15.3)", choices=("no", "yes"), decision=ORDINARY
    ),
    "central_billing": PolicyParameter(
        "no",
        "whether members pay each other through one bill a month from the co-op (15.6)",
        choices=("no", "yes"),
        decision=SPENDING,
    ),
    "admission": PolicyParameter(
        "invitation", "whether one member's invitation admits, or a vote", choices=("invitation", "vote")
    ),
    "seconders": PolicyParameter(0, "members beside its author that a proposal needs to come to a vote", 0, 20),
    "attesters": PolicyParameter(0, "members that must vouch for each criterion of an applicant; 0: none", 0, 10),
    "wait_ms": PolicyParameter(
        30 * DAY_MS, "time from admission until a newcomer has a vote, at most", 0, 366 * DAY_MS
    ),
    "late_ms": PolicyParameter(
        DAY_MS, "a result that turns so shortly before closing extends the poll by as much, once", 0, 7 * DAY_MS
    ),
    "dormant_ms": PolicyParameter(
        180 * DAY_MS, "a member that has missed every poll for so long counts as dormant; 0: never", 0, 3_660 * DAY_MS
    ),
    "teller_seats": PolicyParameter(7, "tellers from seven voting members on: 4, 7, 10 or 13", 4, 13),
    "reconvene_ms": PolicyParameter(
        14 * DAY_MS,
        "time that lost tellers have to come back after two thirds of the members have said so",
        SECOND_MS,
        90 * DAY_MS,
    ),
    "settle_ms": PolicyParameter(
        30 * SECOND_MS, "time after closing for ballots to reach all tellers before they are listed", 0, DAY_MS
    ),
    **RANKING_PARAMETERS,
    **_build_quota_parameters(),
}


def get_int_parameter(policy: Mapping[str, PolicyValue], name: str) -> int:
    """Return a numeric parameter's current value clamped to its bounds, or its default."""
    parameter, value = PARAMETERS[name], policy.get(name)
    if not isinstance(value, int):
        value = parameter.default
    assert isinstance(value, int)
    return min(max(value, parameter.low), parameter.high)


def get_choice_parameter(policy: Mapping[str, PolicyValue], name: str) -> str:
    """Return a string parameter's current value if it is allowed, or its default."""
    parameter, value = PARAMETERS[name], policy.get(name)
    return str(value if value in parameter.choices else parameter.default)


def get_allowed_range(policy: Mapping[str, PolicyValue], name: str) -> tuple[int, int]:
    """Return the range to which one decision may set a parameter.

    Raises ProtocolError (out_of_range) if it is not a numeric parameter.
    """
    parameter = PARAMETERS.get(name)
    if parameter is None or not isinstance(parameter.default, int):
        raise ProtocolError(
            RejectionReason.OUT_OF_RANGE, f"'{name}' is not a number that members can set by their median"
        )
    if not parameter.step:
        return parameter.low, parameter.high
    current = get_int_parameter(policy, name)
    return max(parameter.low, current - parameter.step), min(parameter.high, current + parameter.step)


def check_parameter_value(policy: Mapping[str, PolicyValue], name: str, value: PolicyValue) -> None:
    """Raise ProtocolError (out_of_range) if one decision cannot set the parameter to `value`."""
    parameter = PARAMETERS.get(name)
    if parameter is None:
        return
    if isinstance(parameter.default, int):
        low, high = get_allowed_range(policy, name)
        if not isinstance(value, int) or not low <= value <= high:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' can go from {low} to {high} in one decision")
    elif value not in parameter.choices:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must be one of: {', '.join(parameter.choices)}")


def get_decision_class(name: str) -> str:
    """Return the class of decision required to set a parameter."""
    parameter = PARAMETERS.get(name)
    return CHARTER if parameter is None else parameter.decision


def get_criteria(policy: Mapping[str, PolicyValue]) -> dict[str, str]:
    """Return the questions of all membership criteria by name, omitting those cleared by vote."""
    return {
        name.removeprefix(CRITERION_PREFIX): value
        for name, value in sorted(policy.items())
        if name.startswith(CRITERION_PREFIX) and name != CRITERION_PREFIX and isinstance(value, str) and value
    }
