"""The charter: one voting rule (periods, quorum, majority) for each class of decision, changeable by vote.

A poll copies its rule when it opens, so charter changes do not affect open polls. See protocol/spec/voting.md.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from fractions import Fraction
from typing import Any

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.durations import DAY_MS, SECOND_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.tally.majority import HALF

ORDINARY = "ordinary"
NUMBER = "number"
SPENDING = "spending"
ADMISSION = "admission"
SUSPENSION = "suspension"
EXPULSION = "expulsion"
APPEAL = "appeal"
CHARTER = "charter"
ELECTION = "election"
RECALL = "recall"

MAX_DENOMINATOR = 10_000
"""Allows every percentage with two decimals."""

RuleRow = list[int | list[int]]
"""An encoded voting rule. Its quorum and threshold are [numerator, denominator]."""


class VotingRule(Struct, frozen=True):
    """Voting rule for one type of decision."""

    notice_ms: int
    """Notice period between the block that opens a poll and the start of voting."""
    window_ms: int
    """Minimum duration of voting."""
    quorum: Fraction
    """Required share of eligible voters who vote or abstain."""
    threshold: Fraction
    """Required share of yes among yes and no votes. One half must be exceeded; a higher share must be reached."""
    timelock_ms: int
    """Delay between the result and its effect, allowing time to prepare or appeal."""

    def to_row(self) -> RuleRow:
        """Encode the rule as [notice_ms, window_ms, quorum, threshold, timelock_ms]."""
        quorum = list(self.quorum.as_integer_ratio())
        threshold = list(self.threshold.as_integer_ratio())
        return [self.notice_ms, self.window_ms, quorum, threshold, self.timelock_ms]

    def get_window_ms(self, requested_ms: int) -> int:
        """Return the voting period of a poll whose proposal asks for `requested_ms`."""
        return min(max(self.window_ms, requested_ms), RULE_BOUNDS["window_ms"][1])

    def count_quorum(self, eligible_count: int) -> int:
        """Return how many of the eligible voters must vote or abstain; at least one."""
        return max(1, math.ceil(eligible_count * self.quorum))


def _fraction(minimum: Fraction) -> validation.FieldValidator:
    """Return a validator for [numerator, denominator] with a value from `minimum` to 1.

    Lowest terms are required so that a rule has only one encoding in the co-op state.
    """
    terms = (
        ("numerator", validation.integer(0, MAX_DENOMINATOR)),
        ("denominator", validation.integer(1, MAX_DENOMINATOR)),
    )

    def check(value: Any, name: str) -> None:
        numerator, denominator = validation.check_row(value, terms)
        if math.gcd(numerator, denominator) != 1 or not minimum <= Fraction(numerator, denominator) <= 1:
            raise ProtocolError(
                RejectionReason.OUT_OF_RANGE, f"'{name}' must be a fraction from {minimum} to 1, in lowest terms"
            )

    return check


RULE_BOUNDS: dict[str, tuple[int, int]] = {
    "notice_ms": (0, 90 * DAY_MS),
    "window_ms": (SECOND_MS, 90 * DAY_MS),
    "timelock_ms": (0, 366 * DAY_MS),
}
"""Bounds on durations that stop a vote from making decisions impossible or too fast to contest."""

RULE_FIELDS: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("notice_ms", validation.integer(*RULE_BOUNDS["notice_ms"])),
    ("window_ms", validation.integer(*RULE_BOUNDS["window_ms"])),
    ("quorum", _fraction(Fraction(0))),
    ("threshold", _fraction(HALF)),  # Below half, a minority could pass a motion.
    ("timelock_ms", validation.integer(*RULE_BOUNDS["timelock_ms"])),
)

DEFAULT_RULES: dict[str, VotingRule] = {
    ORDINARY: VotingRule(3 * DAY_MS, 7 * DAY_MS, Fraction(1, 4), Fraction(1, 2), 0),
    NUMBER: VotingRule(7 * DAY_MS, 7 * DAY_MS, Fraction(1, 3), Fraction(1, 2), 7 * DAY_MS),
    SPENDING: VotingRule(3 * DAY_MS, 7 * DAY_MS, Fraction(1, 3), Fraction(1, 2), 3 * DAY_MS),
    ADMISSION: VotingRule(3 * DAY_MS, 7 * DAY_MS, Fraction(1, 4), Fraction(2, 3), 0),
    SUSPENSION: VotingRule(2 * DAY_MS, 5 * DAY_MS, Fraction(1, 2), Fraction(2, 3), 0),
    EXPULSION: VotingRule(21 * DAY_MS, 7 * DAY_MS, Fraction(1, 2), Fraction(3, 4), 30 * DAY_MS),
    APPEAL: VotingRule(3 * DAY_MS, 11 * DAY_MS, Fraction(1, 4), Fraction(1, 2), 0),
    CHARTER: VotingRule(14 * DAY_MS, 7 * DAY_MS, Fraction(1, 2), Fraction(3, 4), 14 * DAY_MS),
    ELECTION: VotingRule(14 * DAY_MS, 7 * DAY_MS, Fraction(1, 4), Fraction(1, 2), 0),
    RECALL: VotingRule(7 * DAY_MS, 7 * DAY_MS, Fraction(1, 2), Fraction(1, 2), 0),
}
"""Default rule for every class of decision, modeled on a worker co-operative."""


def parse_rule(value: Any) -> VotingRule:
    """Parse a voting rule from its encoded row. Raises ProtocolError (wrong_shape, out_of_range)."""
    notice_ms, window_ms, quorum, threshold, timelock_ms = validation.check_row(value, RULE_FIELDS)
    return VotingRule(notice_ms, window_ms, Fraction(*quorum), Fraction(*threshold), timelock_ms)


def validate_charter(value: Any, name: str) -> None:
    """Validate a charter, which maps each class of decision to its voting rule."""
    if type(value) is not dict:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' must be a map")
    for decision, row in value.items():
        if decision not in DEFAULT_RULES:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"unknown class of decision '{str(decision)[:40]}'")
        parse_rule(row)


def resolve_rules(charter: Mapping[str, RuleRow]) -> dict[str, VotingRule]:
    """Return the voting rule for every class of decision, using defaults where the charter has none."""
    return {name: parse_rule(charter[name]) if name in charter else rule for name, rule in DEFAULT_RULES.items()}
