"""Proposal effects: what a proposal changes if it passes, such as a fee or who holds an elected office.

Each effect has its fields, class of decision (which selects the voting rule), validation and state change. A passed
proposal is enacted automatically after a waiting period, the timelock: every node derives both the result and the
effect from the same blocks. See protocol/spec/voting.md.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any, Generic, TypeVar

from coopnode.protocol import limits, validation
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.durations import DAY_MS, SECOND_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import (
    charter,
    effect_types,
    holds,
    member_effects,
    parameters,
    probation,
    seats,
    versions,
)
from coopnode.protocol.governance.blocks import validate_policy_value
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import CoopState, PolicyEntry
from coopnode.protocol.governance.statements import SignedStatement

TELLERS_OFFICE = "tellers"
"""The elected office whose holders validate blocks."""
MAX_TERM_MS = 10 * 366 * DAY_MS
REPLACE_SINCE_VERSION = 2
MOTION = "yes_no"
MEDIAN = "number"
EffectT = TypeVar("EffectT", bound=effect_types.Effect)
_MEMBER = validation.binary(MEMBER_ID_BYTES)


@dataclass(frozen=True)
class EffectDefinition(Generic[EffectT]):
    """Definition of one type of proposal effect."""

    fields: dict[str, validation.FieldValidator]
    decision: str | Callable[[EffectT, CoopState], str]
    """The class of decision, which selects the voting rule, or a function that derives it from the effect's fields."""
    enact: Callable[[EffectT, PollState, CoopState], CoopState]
    check: Callable[[EffectT, SignedStatement, CoopState], None] | None = None
    """Validates the effect against the state, both before the poll opens and before it is enacted."""
    methods: tuple[str, ...] = (MOTION,)
    """Allowed voting methods; empty allows any."""
    optional_fields: dict[str, validation.FieldValidator] | None = None
    since: int = 1
    """The rules version that introduced it."""


def get_effect_definition(proposal: SignedStatement) -> EffectDefinition[Any]:
    """Return the proposal's effect definition. Raises ProtocolError (unknown_effect, wrong_shape, out_of_range)."""
    fields = proposal.effect
    definition = EFFECTS.get(fields["kind"])
    if definition is None:
        raise ProtocolError(RejectionReason.UNKNOWN_EFFECT, f"unknown effect {fields['kind']!a}")
    validation.check_fields(
        fields, {"kind": validation.text(1, 32), **definition.fields}, definition.optional_fields or {}
    )
    return definition


def check_effect(proposal: SignedStatement, state: CoopState) -> str:
    """Check that the proposal could be enacted in this state and return its class of decision.

    Raises ProtocolError (unknown_effect, wrong_method, out_of_range, not_member, not_entitled, bad_action).
    """
    definition = get_effect_definition(proposal)
    fields = proposal.effect
    if definition.since > state.rules_version:
        raise ProtocolError(RejectionReason.UNKNOWN_EFFECT, f"the effect needs rules version {definition.since}")
    if definition.methods and proposal.fields["method"] not in definition.methods:
        raise ProtocolError(
            RejectionReason.WRONG_METHOD, f"the voting method must be one of: {', '.join(definition.methods)}"
        )
    if definition.check is not None:
        definition.check(fields, proposal, state)
    return definition.decision if isinstance(definition.decision, str) else definition.decision(fields, state)


def get_ballot_range(proposal: SignedStatement, state: CoopState) -> tuple[int, int]:
    """Return the lowest and highest number allowed on a ballot, or (0, 0) for non-numeric polls."""
    if proposal.fields["method"] != MEDIAN:
        return 0, 0
    if proposal.effect["kind"] == "set_by_median":
        return parameters.get_allowed_range(state.policy, proposal.effect["name"])
    return -(2**53), 2**53


def enact_poll(poll: PollState, state: CoopState) -> CoopState:
    """Return the co-op state after a passed poll takes effect. Raises ProtocolError if its effect is now invalid."""
    check_effect(poll.proposal, state)
    return get_effect_definition(poll.proposal).enact(poll.effect, poll, state)


# Policy and charter


def _check_set(effect: effect_types.ParameterChange, proposal: SignedStatement, state: CoopState) -> None:
    parameters.check_parameter_value(state.policy, effect["name"], effect["value"])
    if not (version := versions.get_proposed_version(effect)):  # A full policy must not prevent upgrades.
        _check_policy_capacity(effect["name"], state)
    elif not versions.has_enough_support(state, version):
        raise ProtocolError(RejectionReason.BAD_ACTION, f"too few nodes support rules version {version}")


def _check_number(effect: effect_types.MedianChange, proposal: SignedStatement, state: CoopState) -> None:
    if effect["name"] == parameters.RULES_VERSION or not parameters.is_interpreted(state.policy, effect["name"]):
        raise ProtocolError(
            RejectionReason.OUT_OF_RANGE,
            f"'{effect['name']}' is not a numeric parameter that can be set by median vote",
        )
    parameters.get_allowed_range(state.policy, effect["name"])
    _check_policy_capacity(effect["name"], state)


def _check_policy_capacity(name: str, state: CoopState) -> None:
    if name not in state.policy_entries and len(state.policy_entries) >= limits.MAX_POLICY_PARAMETERS:
        raise ProtocolError(
            RejectionReason.OUT_OF_RANGE,
            f"the policy already has the maximum of {limits.MAX_POLICY_PARAMETERS} parameters",
        )


def _check_rule(effect: effect_types.RuleChange, proposal: SignedStatement, state: CoopState) -> None:
    charter.validate_charter({effect["decision"]: effect["rule"]}, "rule")


def _set_policy_value(state: CoopState, name: str, value: parameters.PolicyValue) -> CoopState:
    return replace(state, policy_entries={**state.policy_entries, name: PolicyEntry(value, state.slot, state.time_ms)})


def _enact_set(effect: effect_types.ParameterChange, poll: PollState, state: CoopState) -> CoopState:
    return _set_policy_value(state, effect["name"], effect["value"])


def _enact_number(effect: effect_types.MedianChange, poll: PollState, state: CoopState) -> CoopState:
    """Set a policy parameter to the voted number, limited to its maximum change per vote.

    Under rules version 1, the limit applies to the current value, which other polls may have changed since.
    """
    if poll.baseline not in (None, parameters.get_int_parameter(state.policy, effect["name"])):
        # Its supporters were counted against the earlier value, so one member could undo the other decision.
        raise ProtocolError(RejectionReason.BAD_ACTION, "another vote has changed this value since the poll opened")
    low, high = parameters.get_allowed_range(state.policy, effect["name"])
    return _set_policy_value(state, effect["name"], min(max(poll.chosen[0], low), high))


def _enact_rule(effect: effect_types.RuleChange, poll: PollState, state: CoopState) -> CoopState:
    return replace(state, charter={**state.charter, effect["decision"]: charter.parse_rule(effect["rule"])})


# Offices


def _check_elect(effect: effect_types.OfficeElection, proposal: SignedStatement, state: CoopState) -> None:
    if "replace" in effect and state.rules_version < REPLACE_SINCE_VERSION:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, f"'replace' needs rules version {REPLACE_SINCE_VERSION}")
    candidates = effect["candidates"]
    if len(candidates) != len(proposal.fields["options"]) or len(set(candidates)) != len(candidates):
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, "an election needs exactly one distinct candidate per option")
    if not any(map(state.is_active, candidates)):
        raise ProtocolError(RejectionReason.NOT_MEMBER, "none of the candidates is an active member")


def _enact_elect(effect: effect_types.OfficeElection, poll: PollState, state: CoopState) -> CoopState:
    chosen = [effect["candidates"][option] for option in poll.chosen]
    until_ms = state.time_ms + effect["term_ms"]
    if effect["office"] == TELLERS_OFFICE:
        return seats.end_standby(state, chosen).with_elected(chosen, until_ms)
    winners = dict.fromkeys(filter(state.is_active, chosen), until_ms)
    if not effect.get("replace"):
        return _set_office_holders(state, effect["office"], get_office_holders(state, effect["office"]) | winners)
    if not winners:
        raise ProtocolError(RejectionReason.NOT_MEMBER, "no winner is an active member, so the holders stay")
    return _set_office_holders(state, effect["office"], winners)


def replaces_holders(effect: effect_types.OfficeElection) -> bool:
    """Return whether an election ends the terms of all who hold the office when it takes effect."""
    return effect["office"] == TELLERS_OFFICE or effect.get("replace", False)


def _check_recall(effect: effect_types.OfficeRecall, proposal: SignedStatement, state: CoopState) -> None:
    if effect["member"] not in get_office_holders(state, effect["office"]):
        raise ProtocolError(RejectionReason.BAD_ACTION, "the member does not hold this office")


def _enact_recall(effect: effect_types.OfficeRecall, poll: PollState, state: CoopState) -> CoopState:
    return vacate_seat(state, effect["office"], effect["member"])


def get_office_holders(state: CoopState, office: str) -> dict[bytes, int]:
    """Return member ID -> end of term in ms for the elected holders of an office, which can be that of the tellers."""
    if office == TELLERS_OFFICE:
        return dict.fromkeys(state.elected, state.elected_until_ms)
    return dict(state.offices.get(office, ()))


def vacate_seat(state: CoopState, office: str, member_id: bytes) -> CoopState:
    """Return the state with an office holder's term ended."""
    if office == TELLERS_OFFICE:
        return state.without_elected(member_id)
    holders = get_office_holders(state, office)
    del holders[member_id]
    return _set_office_holders(state, office, holders)


def _set_office_holders(state: CoopState, office: str, holders: dict[bytes, int]) -> CoopState:
    offices = {**state.offices, office: tuple(sorted(holders.items()))}
    if not holders:
        del offices[office]
    return replace(state, offices=offices)


def _enact_resolution(
    effect: effect_types.Resolution | effect_types.Spending, poll: PollState, state: CoopState
) -> CoopState:
    """Leave the co-op state unchanged: a resolution only records the members' decision."""
    return state


_OFFICE = validation.text(1, limits.MAX_NAME_BYTES)
_SIGNED = validation.blob(65, limits.MAX_SIGNED_BYTES)
EFFECTS: dict[str, EffectDefinition[Any]] = {
    "resolve": EffectDefinition[effect_types.Resolution]({}, charter.ORDINARY, _enact_resolution, methods=()),
    "set_parameter": EffectDefinition[effect_types.ParameterChange](
        {"name": validation.text(1, 64), "value": validate_policy_value},
        lambda effect, state: parameters.get_decision_class(state.policy, effect["name"]),
        _enact_set,
        _check_set,
    ),
    "set_by_median": EffectDefinition[effect_types.MedianChange](
        {"name": validation.text(1, 64)},
        lambda effect, state: parameters.get_decision_class(state.policy, effect["name"]),
        _enact_number,
        _check_number,
        (MEDIAN,),
    ),
    "set_rule": EffectDefinition[effect_types.RuleChange](
        {"decision": validation.one_of(*charter.DEFAULT_RULES), "rule": validation.tuple_of(*charter.RULE_FIELDS)},
        charter.CHARTER,
        _enact_rule,
        _check_rule,
    ),
    "elect": EffectDefinition[effect_types.OfficeElection](
        {
            "office": _OFFICE,
            "candidates": validation.array(_MEMBER, 1, limits.MAX_OPTIONS),
            "term_ms": validation.integer(SECOND_MS, MAX_TERM_MS),
        },
        charter.ELECTION,
        _enact_elect,
        _check_elect,
        ("ranked", "approval", "score", "star"),
        optional_fields={"replace": validation.boolean},
    ),
    "recall": EffectDefinition[effect_types.OfficeRecall](
        {"office": _OFFICE, "member": _MEMBER}, charter.RECALL, _enact_recall, _check_recall
    ),
    "spend": EffectDefinition[effect_types.Spending](
        {
            "amount_minor": validation.integer(1, limits.MAX_PRICE_MINOR),
            "currency": validation.text(3, 3),
            "to": validation.text(1, limits.MAX_NAME_BYTES),
        },
        charter.SPENDING,
        _enact_resolution,
        optional_fields={"payee": _MEMBER},
    ),
    "admit": EffectDefinition[effect_types.Admission](
        {"application": _SIGNED}, charter.ADMISSION, member_effects.enact_admit, member_effects.check_admit
    ),
    "suspend": EffectDefinition[effect_types.Suspension](
        {"member": _MEMBER, "for_ms": validation.integer(1, member_effects.MAX_SUSPENSION_MS)},
        charter.SUSPENSION,
        member_effects.enact_suspend,
        member_effects.check_not_last_voter,
    ),
    "hold": EffectDefinition[effect_types.ListingHold](
        holds.HOLD_FIELDS,
        charter.SUSPENSION,
        holds.enact_hold,
        holds.check_hold,
        optional_fields=holds.OPTIONAL_HOLD_FIELDS,
    ),
    "expel": EffectDefinition[effect_types.Expulsion](
        {"member": _MEMBER}, charter.EXPULSION, member_effects.enact_expel, member_effects.check_not_last_voter
    ),
    "appeal": EffectDefinition[effect_types.Appeal](
        {"poll": validation.binary(32)}, charter.APPEAL, member_effects.enact_appeal, member_effects.check_appeal
    ),
    "reinstate": EffectDefinition[effect_types.Reinstatement](
        {"member": _MEMBER}, charter.ADMISSION, member_effects.enact_reinstate, member_effects.check_reinstate
    ),
    "grant_vote": EffectDefinition[effect_types.VoteGrant](
        {"member": _MEMBER}, charter.ADMISSION, probation.enact_grant, probation.check_grant
    ),
    "rekey": EffectDefinition[effect_types.KeyReplacement](
        {"member": _MEMBER, "statement": _SIGNED},
        charter.ADMISSION,
        member_effects.enact_rekey,
        member_effects.check_rekey,
    ),
}
