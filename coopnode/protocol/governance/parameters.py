"""Policy parameters: the settings that members decide by vote, with their defaults, bounds and voting rules.

Current values are part of the co-op state. A vote may also set names not defined here; they are stored and provable but
have no effect in software. See protocol/spec/consensus.md.
"""

from __future__ import annotations

from collections.abc import Mapping

from msgspec import Struct

from coopnode.protocol.catalog import quota
from coopnode.protocol.durations import DAY_MS, SECOND_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import charter
from coopnode.protocol.governance.charter import CHARTER, NUMBER, ORDINARY, SPENDING

CRITERION_PREFIX = "criterion_"
"""Prefix of the parameters that define a membership criterion as a yes/no question."""
CATEGORY_PREFIX = "category_"
"""Followed by a path joined with "_", the parameter that holds a category's labels, or nothing to remove it."""
SECRECY_PREFIX = "secret_"
"""Followed by a class of decision, the parameter that says whether its ballots are secret."""

FEE = "fee_bp"
SHARE_PRICE = "share_price"
"""The parameter that holds an amount and its currency, such as "250.00 EUR". Any other text means a free share."""
RULES_VERSION = "rules_version"
MAX_RULES_VERSION = 65_535
PolicyValue = int | str


class PolicyParameter(Struct, frozen=True):
    """Definition of one policy parameter."""

    default: PolicyValue
    description: str
    low: int = 0
    high: int = 0
    step: int = 0
    """Maximum change per decision; 0 means unlimited within the bounds."""
    choices: tuple[str, ...] = ()
    """Allowed values of a string parameter; empty if it takes any text."""
    decision: str = CHARTER
    """The class of decision that selects the voting rule for changing this parameter."""
    since: int = 1
    """The rules version that introduced it. Under earlier ones, its name has no meaning."""


def _build_quota_parameters() -> dict[str, PolicyParameter]:
    authors = {quota.QuotaTier.ACTIVE: "member", quota.QuotaTier.APPLICANT: "applicant"}
    limits = {
        "heads_per_minute": "catalog publications per minute",
        "statements_per_minute": "ballots, proposals and other statements per minute",
        "changes_per_minute": "changed catalog records per minute",
        "bytes_per_minute": "bytes published per minute",
        "records": "catalog size in records",
        "bytes": "catalog size in bytes",
    }
    return {
        quota.get_quota_parameter_name(tier, name): PolicyParameter(
            getattr(quota.DEFAULT_QUOTAS[tier], name),
            f"limit per {authors[tier]}: {limits[name]}",
            low,
            high,
            decision=NUMBER,
        )
        for tier in quota.QuotaTier
        for name, (low, high) in quota.QUOTA_BOUNDS.items()
    }


def _build_secrecy_parameters() -> dict[str, PolicyParameter]:
    """Secret ballots are the default for the classes of decision that are about a person."""
    impersonal = (ORDINARY, NUMBER, SPENDING, CHARTER)
    return {
        SECRECY_PREFIX + decision: PolicyParameter(
            "optional" if decision in impersonal else "default",
            f"whether secret ballots are optional, the default or required for '{decision}' decisions",
            choices=("optional", "default", "required"),
        )
        for decision in charter.DEFAULT_RULES
    }


RANKING_PARAMETERS: dict[str, PolicyParameter] = {
    name: PolicyParameter(default, meaning, 0, 100, decision=NUMBER)
    for name, default, meaning in (
        ("rank_title", 60, "search weight of a query word in the title"),
        ("rank_subject", 20, "search score when a query word is the title's subject"),
        ("rank_label", 30, "search weight of a query word in the brand, category or tags"),
        ("rank_text", 10, "search weight of a query word in the description or attributes"),
        ("rank_adjacency", 10, "search score when the query's words are adjacent in the title"),
        ("rank_brevity", 30, "search score for a title of one word; longer titles get less"),
        ("rank_proximity", 20, "search score when the seller is at the requested location"),
        ("rank_criterion", 0, "search score for each criterion the seller is attested for"),
        ("rank_freshness", 10, "search score when the seller has confirmed their catalog within a day"),
    )
}
"""Search ranking weights, applied alongside the buyer's preferences. Ties are broken randomly."""

PARAMETERS: dict[str, PolicyParameter] = {
    FEE: PolicyParameter(0, "fee on members' sales, in basis points (0.01%)", 0, 2_000, 100, decision=NUMBER),
    "refund_basis": PolicyParameter(
        "none",
        "basis for distributing the annual surplus as patronage refunds",
        choices=("none", "sales", "purchases", "trade", "equal"),
        decision=SPENDING,
    ),
    "reserve_bp": PolicyParameter(
        2_000, "share of the surplus retained in the treasury, in basis points (0.01%)", 0, 10_000, decision=NUMBER
    ),
    "show_sponsors": PolicyParameter(
        "no", "whether web pages name donors to the treasury", choices=("no", "yes"), decision=ORDINARY
    ),
    "branding": PolicyParameter("", "the logo and colors of the co-op's web pages", decision=ORDINARY),
    SHARE_PRICE: PolicyParameter("", "the price of the one share that each member owns"),
    "central_billing": PolicyParameter(
        "no",
        "whether members pay each other through one monthly statement from the co-op",
        choices=("no", "yes"),
        decision=SPENDING,
    ),
    "admission": PolicyParameter(
        "invitation", "whether new members are admitted by invitation or by vote", choices=("invitation", "vote")
    ),
    "publicity": PolicyParameter(
        "members",
        "who sees named ballots, discussion and proposals about a person in later votes",
        choices=("members", "public"),
    ),
    "seconders": PolicyParameter(0, "number of seconders required to bring a proposal to a vote", 0, 20),
    "recuse_payee": PolicyParameter(
        "yes", "whether the payee of a spending proposal is excluded from the vote on it", choices=("yes", "no")
    ),
    "recuse_subject": PolicyParameter(
        "yes",
        "whether a member is excluded from the vote on their own suspension, expulsion or recall",
        choices=("yes", "no"),
    ),
    "hold_ms": PolicyParameter(
        10 * DAY_MS, "how long a steward's hold lasts unless a vote confirms it (0 for no such holds)", 0, 30 * DAY_MS
    ),
    RULES_VERSION: PolicyParameter(1, "the version of the protocol rules", 1, MAX_RULES_VERSION, decision=NUMBER),
    "max_proxies": PolicyParameter(2, "number of proxies that one member can hold (0 for no proxy voting)", 0, 10),
    "attesters": PolicyParameter(0, "how many members must confirm that an applicant meets each criterion", 0, 10),
    "wait_ms": PolicyParameter(30 * DAY_MS, "maximum waiting period before a new member can vote", 0, 366 * DAY_MS),
    "founding_ms": PolicyParameter(
        30 * DAY_MS, "time from the second admission in which an invitation alone leads to a vote", 0, 3_660 * DAY_MS
    ),
    "leave_ms": PolicyParameter(14 * DAY_MS, "notice period before a member's departure takes effect", 0, 366 * DAY_MS),
    "poll_extension_ms": PolicyParameter(
        DAY_MS,
        "a poll is extended once by this period if its result changes within this period before closing",
        0,
        7 * DAY_MS,
    ),
    "dormant_ms": PolicyParameter(
        180 * DAY_MS, "time without voting after which a member becomes dormant (0 for never)", 0, 3_660 * DAY_MS
    ),
    "teller_seats": PolicyParameter(7, "number of tellers with seven or more voting members: 4, 7, 10 or 13", 4, 13),
    "reconvene_ms": PolicyParameter(
        14 * DAY_MS,
        "time that unresponsive tellers have to return after two thirds of the members call to reconvene",
        SECOND_MS,
        90 * DAY_MS,
    ),
    "reconvene_majority_ms": PolicyParameter(
        30 * DAY_MS,
        "time that unresponsive tellers have to return after a majority of the members calls to reconvene",
        SECOND_MS,
        366 * DAY_MS,
    ),
    "teller_silence_ms": PolicyParameter(
        7 * DAY_MS, "how long a node can be offline before its member cannot be a teller", 4 * SECOND_MS, 366 * DAY_MS
    ),
    "member_silence_ms": PolicyParameter(
        30 * DAY_MS, "how long a node can be offline before its member becomes dormant", 4 * SECOND_MS, 3_660 * DAY_MS
    ),
    "ballot_grace_ms": PolicyParameter(
        30 * SECOND_MS, "time after a poll closes for ballots to reach all tellers before they are listed", 0, DAY_MS
    ),
    "trustee_step_ms": PolicyParameter(
        DAY_MS // 4, "time that trustees have for each step of making a secret poll's key", SECOND_MS, 7 * DAY_MS
    ),
    "decryption_ms": PolicyParameter(
        14 * DAY_MS, "time that trustees have to decrypt a secret poll before it is held again", SECOND_MS, 90 * DAY_MS
    ),
    **_build_secrecy_parameters(),
    **RANKING_PARAMETERS,
    **_build_quota_parameters(),
}


def is_interpreted(policy: Mapping[str, PolicyValue], name: str) -> bool:
    """Return whether the active rules version defines a parameter."""
    return name in PARAMETERS and PARAMETERS[name].since <= get_int_parameter(policy, RULES_VERSION)


def get_int_parameter(policy: Mapping[str, PolicyValue], name: str) -> int:
    """Return a numeric parameter's current value clamped to its bounds, or its default."""
    parameter = PARAMETERS[name]
    value = policy.get(name)
    if not isinstance(value, int) or (parameter.since > 1 and not is_interpreted(policy, name)):
        value = parameter.default
    assert isinstance(value, int)
    return min(max(value, parameter.low), parameter.high)


def get_choice_parameter(policy: Mapping[str, PolicyValue], name: str) -> str:
    """Return a string parameter's current value if it is allowed, or its default."""
    parameter = PARAMETERS[name]
    value = policy.get(name)
    is_valid = value in parameter.choices and (parameter.since == 1 or is_interpreted(policy, name))
    return str(value if is_valid else parameter.default)


def get_allowed_range(policy: Mapping[str, PolicyValue], name: str) -> tuple[int, int]:
    """Return the lowest and highest value to which a single vote may set a policy parameter.

    Raises ProtocolError (out_of_range) if it is not a numeric parameter.
    """
    parameter = PARAMETERS.get(name)
    if parameter is None or not isinstance(parameter.default, int):
        raise ProtocolError(
            RejectionReason.OUT_OF_RANGE, f"'{name}' is not a numeric parameter that can be set by median vote"
        )
    if name == RULES_VERSION:
        return get_int_parameter(policy, name) + 1, parameter.high
    if not parameter.step:
        return parameter.low, parameter.high
    current = get_int_parameter(policy, name)
    return max(parameter.low, current - parameter.step), min(parameter.high, current + parameter.step)


def check_parameter_value(policy: Mapping[str, PolicyValue], name: str, value: PolicyValue) -> None:
    """Raise ProtocolError (out_of_range) if a single vote may not set the policy parameter to `value`."""
    if not is_interpreted(policy, name):
        return
    parameter = PARAMETERS[name]
    if isinstance(parameter.default, int):
        low, high = get_allowed_range(policy, name)
        if not isinstance(value, int) or not low <= value <= high:
            raise ProtocolError(
                RejectionReason.OUT_OF_RANGE, f"one decision can only set '{name}' to a value from {low} to {high}"
            )
    elif not isinstance(value, str) and not parameter.choices:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must be a text")
    elif parameter.choices and value not in parameter.choices:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"'{name}' must be one of: {', '.join(parameter.choices)}")


def get_decision_class(policy: Mapping[str, PolicyValue], name: str) -> str:
    """Return the class of decision that selects the voting rule for changing a policy parameter."""
    if name.startswith(CATEGORY_PREFIX):
        return ORDINARY
    return PARAMETERS[name].decision if is_interpreted(policy, name) else CHARTER


def get_criteria(policy: Mapping[str, PolicyValue]) -> dict[str, str]:
    """Return each membership criterion's question by criterion name, omitting criteria removed by vote."""
    return {
        name.removeprefix(CRITERION_PREFIX): value
        for name, value in sorted(policy.items())
        if name.startswith(CRITERION_PREFIX) and name != CRITERION_PREFIX and isinstance(value, str) and value
    }
