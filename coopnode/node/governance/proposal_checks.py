"""Checks of a proposer's input that go beyond the protocol's rules.

The protocol stores any parameter name, accepts any option text and clamps the voting period. Members vote on what is
published, so input that would not do what the proposer meant is rejected before it is published. Every check raises
InvalidInputError.
"""

from __future__ import annotations

from collections.abc import Sequence
from difflib import get_close_matches
from typing import Any

from coopnode.common.errors import InvalidInputError
from coopnode.common.features import find_parameter_owner
from coopnode.common.i18n import Message
from coopnode.node.catalog.categories import tree
from coopnode.node.governance import labels, parsing
from coopnode.node.governance.procedure.schedule import format_moment
from coopnode.protocol.catalog.office_records import EDITOR, STEWARD
from coopnode.protocol.durations import SECOND_MS
from coopnode.protocol.governance import effects, holds, member_effects, parameters, versions
from coopnode.protocol.governance.charter import RULE_BOUNDS, RuleRow
from coopnode.protocol.governance.effect_types import Effect, get_parameter_name
from coopnode.protocol.governance.parameters import CATEGORY_PREFIX, CRITERION_PREFIX, PARAMETERS, PolicyValue
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import TELLER_SEATS, CoopState
from coopnode.protocol.treasury.journal import TREASURER_OFFICE

CUSTOM_PREFIX = "custom_"
"""Marks a new parameter that the software does not interpret, which distinguishes it from a misspelled one."""
_NEW_NAME_PREFIXES = (CATEGORY_PREFIX, CRITERION_PREFIX, CUSTOM_PREFIX)
BUILT_IN_OFFICES = (effects.TELLERS_OFFICE, TREASURER_OFFICE, EDITOR, STEWARD)
_MIN_OFFICE_SIMILARITY = 0.87
"""Catches "teller" and "tresurer" but allows "auditor"."""


def check_parameter_name(state: CoopState, name: str) -> None:
    """Reject a policy parameter that does not exist, unless its prefix marks it as new."""
    names = [*PARAMETERS, *state.policy_entries]
    if name in names or any(name.startswith(prefix) and name != prefix for prefix in _NEW_NAME_PREFIXES):
        return
    if find_parameter_owner(name):
        return
    if matches := get_close_matches(name.lower(), [*names, *(known.removesuffix("_bp") for known in names)], n=1):
        raise InvalidInputError(
            "Unknown policy parameter '{name}': did you mean {suggestion}?", name=name, suggestion=matches[0]
        )
    raise InvalidInputError(
        "Unknown policy parameter '{name}'. Run `coopnode policy` to list them, or start the name with {prefix} to "
        "record a value that has no automatic effect.",
        name=name,
        prefix=CUSTOM_PREFIX,
    )


def check_effect(state: CoopState, effect: Effect) -> None:
    """Check the values of an effect in protocol form. Its shape is left to the protocol."""
    match effect["kind"]:
        case "set_parameter":
            _check_parameter_value(state, effect["name"], effect["value"])
        case "set_rule":
            _check_rule(effect["rule"])
        case "elect":
            _check_office(state, effect["office"])
            _check_duration(Message("Term"), effect["term_ms"], SECOND_MS, effects.MAX_TERM_MS)
        case "suspend":
            _check_duration(Message("Duration"), effect["for_ms"], SECOND_MS, member_effects.MAX_SUSPENSION_MS)
        case "hold":
            _check_duration(Message("Duration"), effect["for_ms"], SECOND_MS, holds.MAX_HOLD_MS)


def check_rules_version(state: CoopState, effect: Effect, get_name: labels.NameResolver) -> None:
    """Reject an effect that needs inactive rules, or activates rules that too few support. Names who must upgrade."""
    definitions = (effects.EFFECTS.get(effect["kind"]), PARAMETERS.get(get_parameter_name(effect)))
    proposed = versions.get_proposed_version(effect)
    version = proposed or max(1 if definition is None else definition.since for definition in definitions)
    if version <= state.rules_version or (proposed and versions.has_enough_support(state, version)):
        return
    raise InvalidInputError(
        "This needs rules version {version}. Still to upgrade: {names}. Once two thirds of the voting members have "
        "upgraded, propose to set rules_version to {version}. An upgrade does not count yet while decisions wait.",
        version=version,
        names=", ".join(sorted(map(get_name, versions.list_outdated_members(state, version)))) or Message("none"),
    )


def _check_rule(rule: RuleRow) -> None:
    match rule:
        case [int(notice_ms), int(window_ms), _, _, int(timelock_ms)]:
            _check_duration(Message("Discussion period"), notice_ms, *RULE_BOUNDS["notice_ms"])
            _check_duration(Message("Voting period"), window_ms, *RULE_BOUNDS["window_ms"])
            _check_duration(Message("Delay before taking effect"), timelock_ms, *RULE_BOUNDS["timelock_ms"])


def check_title(title: str) -> None:
    """Reject a blank title."""
    if not title.strip():
        raise InvalidInputError("A proposal needs a title: the question that members vote on.")


def check_options(method: str, options: Sequence[str]) -> None:
    """Reject options that voters could not tell apart, or could not select by typing their text."""
    names = [parsing.normalize_option(option) for option in options]
    for index, option in enumerate(options):
        if names[index] in names[:index]:
            raise InvalidInputError("The option '{option}' is listed twice. List each option once.", option=option)
    for index, option in enumerate(options):
        if not names[index] or not _is_typeable(method, options, index):
            raise InvalidInputError(
                "Voters could not type the option '{option}' on a ballot. Reword it: an option cannot be blank, be "
                "called abstain, or contain the ballot's separators (, ; > = :).",
                option=option,
            )


def check_schedule(poll: PollState, window_ms: int | None, review_ms: int) -> None:
    """Reject a voting period that the poll would not get, and a review (0 for none) that is due before it closes."""
    if window_ms is not None:
        _check_duration(Message("Voting period"), window_ms, poll.rule.window_ms, RULE_BOUNDS["window_ms"][1])
    if 0 < review_ms < poll.closes_at_ms:
        raise InvalidInputError(
            "The review would be due before voting closes on {time:datetime}. Choose a later one.",
            time=poll.closes_at_ms,
        )


def check_dates(poll: PollState, now_ms: int) -> None:
    """Reject dates for opening and closing that the poll would not get."""
    fields = poll.proposal.fields
    zone = poll.proposal.fields.get("time_zone")

    def format_bounds(requested_ms: int, earliest_ms: int, latest_ms: int) -> dict[str, Any]:
        # Times are shown to the minute, so round up to one that is accepted.
        times = {"requested": requested_ms, "earliest": -(-earliest_ms // 60_000) * 60_000, "latest": latest_ms}
        return {name: format_moment(time_ms, zone) for name, time_ms in times.items()}

    if fields.get("opens_ms", poll.opens_at_ms) != poll.opens_at_ms:
        if poll.effect["kind"] == "appeal":
            raise InvalidInputError("An appeal cannot be postponed. Leave out the opening time.")
        earliest_ms = now_ms + poll.rule.notice_ms
        raise InvalidInputError(
            "Voting cannot open on {requested}: the charter requires {notice} for discussion. Choose a time from "
            "{earliest} to {latest}.",
            notice=labels.format_duration(poll.rule.notice_ms),
            **format_bounds(fields["opens_ms"], earliest_ms, earliest_ms + RULE_BOUNDS["notice_ms"][1]),
        )
    if fields.get("closes_ms", poll.closes_at_ms) != poll.closes_at_ms:
        opens_ms = poll.opens_at_ms
        raise InvalidInputError(
            "Voting cannot close on {requested}: it opens on {opens} and the charter requires at least {window} to "
            "vote. Choose a time from {earliest} to {latest}.",
            opens=format_moment(opens_ms, zone),
            window=labels.format_duration(poll.rule.window_ms),
            **format_bounds(
                fields["closes_ms"], opens_ms + poll.rule.window_ms, opens_ms + RULE_BOUNDS["window_ms"][1]
            ),
        )


def _is_typeable(method: str, options: Sequence[str], index: int) -> bool:
    """Return whether the ballot parser selects exactly this option when given its text."""
    text = options[index]
    expected = [index]
    if method in ("score", "star"):
        text = f"{text}=1"
        expected = [int(other == index) for other in range(len(options))]
    try:
        return parsing.parse_choice(text, method, options) == expected
    except InvalidInputError:
        return False


def _check_duration(name: Message, duration_ms: int, min_ms: int, max_ms: int) -> None:
    if not min_ms <= duration_ms <= max_ms:
        requested, minimum, maximum = map(labels.format_duration, (duration_ms, min_ms, max_ms))
        raise InvalidInputError(
            "{name}: {requested} is out of range. The minimum is {minimum} and the maximum is {maximum}.",
            name=name,
            requested=requested,
            minimum=minimum,
            maximum=maximum,
        )


def _check_office(state: CoopState, office: str) -> None:
    """Reject a misspelled built-in office, whose holder would get none of its rights."""
    if office in BUILT_IN_OFFICES or office in state.offices:
        return
    if matches := get_close_matches(office.strip().lower(), BUILT_IN_OFFICES, n=1, cutoff=_MIN_OFFICE_SIMILARITY):
        raise InvalidInputError(
            "Unknown office '{name}': did you mean {suggestion}?", name=office, suggestion=matches[0]
        )


def _check_parameter_value(state: CoopState, name: str, value: PolicyValue) -> None:
    """Reject a value that one decision may not set, or that would be rounded or ignored."""
    if name.startswith(CRITERION_PREFIX) and value == "" and not state.policy.get(name):
        raise InvalidInputError(
            "There is no criterion '{name}' to remove. To add it, enter its requirement.",
            name=name.removeprefix(CRITERION_PREFIX),
        )
    if name.startswith(CATEGORY_PREFIX):
        tree.check_change(tree.build_tree(state.policy), tree.parse_parameter(name, str(value)))
    if module := find_parameter_owner(name):
        module.load("parameters:check_value")(state, name, value)
    if name == "teller_seats" and value not in TELLER_SEATS:
        raise InvalidInputError(
            "The number of tellers must be one of: {seats}.", seats=", ".join(map(str, TELLER_SEATS))
        )
    parameter = PARAMETERS.get(name)
    if parameter is None or not isinstance(parameter.default, int) or not isinstance(value, int):
        return
    low, high = parameters.get_allowed_range(state.policy, name)
    if not low <= value <= high:
        requested, minimum, maximum = (labels.format_policy_value(name, number) for number in (value, low, high))
        raise InvalidInputError(
            "{requested} is out of range: one decision can set {name} to between {minimum} and {maximum}.",
            requested=requested,
            name=labels.get_parameter_label(name),
            minimum=minimum,
            maximum=maximum,
        )
