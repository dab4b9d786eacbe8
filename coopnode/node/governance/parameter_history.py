"""History of a policy parameter, derived from the charter and the passed polls."""

from __future__ import annotations

from collections.abc import Iterator

from coopnode.node.governance import labels
from coopnode.node.governance.procedure.history import load_final_proposals
from coopnode.node.governance.schemas import PolicyHistoryEntrySchema
from coopnode.node.state.local_coop_state import LocalCoopView
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import parameters, scheduled_effects
from coopnode.protocol.governance.parameters import PolicyValue
from coopnode.protocol.governance.polls import PollResult
from coopnode.protocol.governance.state import CoopState


def get_parameter_history(
    tx: Transaction, coop: LocalCoopView, name: str, now_ms: int
) -> tuple[PolicyHistoryEntrySchema, ...]:
    """Return a policy parameter's values since the co-op was founded, oldest first. Empty if never set.

    The sales fee includes changes that are in force at *now_ms*, but that no block has recorded yet.
    """
    initial = coop.genesis.policy.get(name)
    parameter = parameters.PARAMETERS.get(name)
    if initial is None and parameter is not None:
        initial = parameter.default
    history = [] if initial is None else [_build_entry(name, initial, 0, coop.genesis.time_ms, None)]
    decision = parameters.get_decision_class(coop.state.policy, name)
    outcomes = coop.state.outcomes.values()
    passed = [outcome for outcome in outcomes if outcome.result is PollResult.PASSED and outcome.decision == decision]
    for outcome in sorted(passed, key=lambda candidate: (candidate.slot, candidate.time_ms)):
        for proposal in load_final_proposals(tx, outcome):
            effect = proposal.effect
            if effect["kind"] in ("set_parameter", "set_by_median") and effect["name"] == name:
                value = effect["value"] if effect["kind"] == "set_parameter" else outcome.chosen[0]
                history.append(_build_entry(name, value, outcome.slot, outcome.time_ms, outcome.poll_id))
    if name == parameters.FEE:
        history.extend(_iter_unrecorded_fees(coop.state, now_ms))
    return tuple(history)


def _iter_unrecorded_fees(state: CoopState, now_ms: int) -> Iterator[PolicyHistoryEntrySchema]:
    for time_ms in sorted({poll.enact_at_ms for poll in state.polls.values() if poll.enact_at_ms is not None}):
        after = scheduled_effects.anticipate_fee(state, min(time_ms, now_ms))
        fee = after.policy_entries.get(parameters.FEE)
        if fee is not None and fee != state.policy_entries.get(parameters.FEE):
            yield _build_entry(parameters.FEE, fee.value, fee.slot, fee.since_ms, None)
        state = after


def _build_entry(
    name: str, value: PolicyValue, slot: int, since_ms: int, poll_id: bytes | None
) -> PolicyHistoryEntrySchema:
    return PolicyHistoryEntrySchema(
        value=value,
        text=labels.format_policy_value(name, value),
        block=slot,
        since_ms=since_ms,
        proposal=None if poll_id is None else poll_id.hex(),
    )
