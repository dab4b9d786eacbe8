"""Charter presets for a new co-op, by type of co-op.

The numbers follow common model rules for co-operatives (14 days' notice and a three-quarters majority to amend the
rules; 21 days' notice and a hearing before an expulsion, with an appeal afterwards). Each co-op can change them by
vote. The `fast` preset is for demos and tests: every decision takes seconds.
"""

from __future__ import annotations

from collections.abc import Mapping
from fractions import Fraction

from msgspec import Struct
from msgspec.structs import replace

from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.governance import charter
from coopnode.protocol.governance.charter import DEFAULT_RULES, VotingRule
from coopnode.protocol.governance.parameters import PolicyValue


class CharterPreset(Struct, frozen=True):
    """An initial charter (decision rules) and policy."""

    description: str
    rules: Mapping[str, VotingRule]
    policy: Mapping[str, PolicyValue]


_RETAIL_QUORUMS = {
    charter.ORDINARY: Fraction(1, 10),
    charter.NUMBER: Fraction(3, 20),
    charter.SPENDING: Fraction(3, 20),
    charter.ADMISSION: Fraction(1, 10),
    charter.ELECTION: Fraction(1, 10),
    charter.SUSPENSION: Fraction(1, 4),
    charter.CHARTER: Fraction(1, 4),
    charter.EXPULSION: Fraction(1, 4),
    charter.RECALL: Fraction(1, 4),
}

_BASE_RULES = {
    **DEFAULT_RULES,
    charter.SUSPENSION: replace(DEFAULT_RULES[charter.SUSPENSION], threshold=Fraction(3, 4)),
}
"""The accused has no vote, so at two thirds, two of four members could suspend the others and then decide alone."""

_BASE_POLICY: dict[str, PolicyValue] = {"founding_ms": DAY_MS}
"""The founder alone chooses the voters only while the others have little to lose."""

CHARTER_PRESETS: Mapping[str, CharterPreset] = {
    "worker": CharterPreset(
        "businesses that know each other; every member votes",
        _BASE_RULES,
        {**_BASE_POLICY, "fee_bp": 0, "seconders": 1},
    ),
    # Many members with low turnout: lower quorums, more seconders, earlier dormancy.
    "retail": CharterPreset(
        "retailers and consumer co-ops with hundreds of members or more",
        {name: replace(rule, quorum=_RETAIL_QUORUMS.get(name, rule.quorum)) for name, rule in _BASE_RULES.items()},
        {**_BASE_POLICY, "fee_bp": 100, "seconders": 5, "dormant_ms": 90 * DAY_MS, "teller_seats": 10},
    ),
    # Members attest how and where each other's food is produced.
    "food": CharterPreset(
        "food growers, producers and shops that vouch for each other",
        _BASE_RULES,
        {
            **_BASE_POLICY,
            "fee_bp": 200,
            "seconders": 2,
            "attesters": 2,
            "criterion_local": "Does this member grow, make or process at least half of what they sell within 100 km?",
            "criterion_sustainable": "Would you buy this member's products, knowing how they are made?",
        },
    ),
    # A few large members: admission by vote and higher thresholds for spending.
    "distributors": CharterPreset(
        "wholesalers and importers; new members are admitted by vote",
        {
            **_BASE_RULES,
            charter.SPENDING: VotingRule(7 * DAY_MS, 7 * DAY_MS, Fraction(1, 2), Fraction(2, 3), 7 * DAY_MS),
            charter.NUMBER: VotingRule(14 * DAY_MS, 7 * DAY_MS, Fraction(1, 2), Fraction(1, 2), 30 * DAY_MS),
        },
        {**_BASE_POLICY, "fee_bp": 50, "seconders": 2, "admission": "vote"},
    ),
    # For demos and tests: no notice or waiting periods.
    "fast": CharterPreset(
        "for testing: decisions take seconds; not for real votes",
        {name: VotingRule(0, 1_000, Fraction(0), rule.threshold, 0) for name, rule in DEFAULT_RULES.items()},
        {
            "fee_bp": 0,
            "wait_ms": 0,
            "leave_ms": 0,
            "poll_extension_ms": 0,
            "ballot_grace_ms": 500,
            "trustee_step_ms": 5_000,
            "decryption_ms": 120_000,
            "reconvene_ms": 5_000,
            "reconvene_majority_ms": 10_000,
            # Long enough that a node which is stopped or overloaded during a demo keeps its seat.
            "teller_silence_ms": 3_600_000,
            "member_silence_ms": 4 * 3_600_000,
        },
    ),
}
