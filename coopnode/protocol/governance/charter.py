"""The charter: one voting rule (periods, quorum, majority) for each class of decision, changeable by vote.

A poll copies its rule when it opens, so charter changes do not affect open polls. See protocol/spec/voting.md.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, fields
from typing import Any

from coopnode.protocol import validation
from coopnode.protocol.errors import ProtocolError, RejectionReason

SECOND_MS = 1_000
DAY_MS = 24 * 3_600 * SECOND_MS

ORDINARY, NUMBER, SPENDING = "ordinary", "number", "spending"
ADMISSION, SUSPENSION, EXPULSION, APPEAL = "admission", "suspension", "expulsion", "appeal"
CHARTER, ELECTION, RECALL = "charter", "election", "recall"


@dataclass(frozen=True, slots=True)
class VotingRule:
    """Voting rule for one type of decision."""

    notice_ms: int
    """Notice period between the block that opens a poll and the start of voting."""
    window_ms: int
    """Minimum duration of voting."""
    quorum_bp: int
    """Required turnout including abstentions, in basis points."""
    threshold_bp: int
    """Required share of yes among yes and no votes. 5000 must be exceeded; higher values must be reached."""
    timelock_ms: int
    """Delay between the result and its effect, allowing time to prepare or appeal."""

    def to_row(self) -> list[int]:
        """Encode the rule as [notice_ms, window_ms, quorum_bp, threshold_bp, timelock_ms]."""
        return [self.notice_ms, self.window_ms, self.quorum_bp, self.threshold_bp, self.timelock_ms]


RULE_BOUNDS: dict[str, tuple[int, int]] = {
    "notice_ms": (0, 90 * DAY_MS),
    "window_ms": (SECOND_MS, 90 * DAY_MS),
    "quorum_bp": (0, 10_000),
    "threshold_bp": (5_000, 10_000),  # Below half, a minority could pass a motion.
    "timelock_ms": (0, 366 * DAY_MS),
}
"""Bounds that stop a vote from making decisions impossible or too fast to contest."""

RULE_FIELDS: tuple[tuple[str, validation.FieldValidator], ...] = tuple(
    (field.name, validation.integer(*RULE_BOUNDS[field.name])) for field in fields(VotingRule)
)

DEFAULT_RULES: dict[str, VotingRule] = {
    ORDINARY: VotingRule(3 * DAY_MS, 7 * DAY_MS, 2_500, 5_000, 0),
    NUMBER: VotingRule(7 * DAY_MS, 7 * DAY_MS, 3_333, 5_000, 7 * DAY_MS),
    SPENDING: VotingRule(3 * DAY_MS, 7 * DAY_MS, 3_333, 5_000, 3 * DAY_MS),
    ADMISSION: VotingRule(3 * DAY_MS, 7 * DAY_MS, 2_500, 6_667, 0),
    SUSPENSION: VotingRule(2 * DAY_MS, 5 * DAY_MS, 5_000, 6_667, 0),
    EXPULSION: VotingRule(21 * DAY_MS, 7 * DAY_MS, 5_000, 7_500, 30 * DAY_MS),
    APPEAL: VotingRule(3 * DAY_MS, 11 * DAY_MS, 2_500, 5_000, 0),
    CHARTER: VotingRule(14 * DAY_MS, 7 * DAY_MS, 5_000, 7_500, 14 * DAY_MS),
    ELECTION: VotingRule(14 * DAY_MS, 7 * DAY_MS, 2_500, 5_000, 0),
    RECALL: VotingRule(7 * DAY_MS, 7 * DAY_MS, 5_000, 5_000, 0),
}
"""Default rule for every class of decision, modeled on a worker co-operative."""


def parse_rule(value: Any) -> VotingRule:
    """Parse a voting rule from its encoded list of integers. Raises ProtocolError (wrong_shape, out_of_range)."""
    return VotingRule(*validation.check_row(value, RULE_FIELDS))


def validate_charter(value: Any, name: str) -> None:
    """Validate a charter, which maps each class of decision to its voting rule."""
    if type(value) is not dict:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'{name}' must be a map")
    for decision, row in value.items():
        if decision not in DEFAULT_RULES:
            raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"unknown class of decision '{str(decision)[:40]}'")
        parse_rule(row)


def resolve_rules(charter: Mapping[str, list[int]]) -> dict[str, VotingRule]:
    """Return the voting rule for every class of decision, using defaults where the charter has none."""
    return {name: parse_rule(charter[name]) if name in charter else rule for name, rule in DEFAULT_RULES.items()}
