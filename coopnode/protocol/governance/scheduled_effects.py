"""Time-triggered state changes: passed polls take effect; suspensions, terms and attestations end.

They are driven by block time and need no action, so a leader cannot omit them. They are applied before a block's first
action and after each action. See protocol/spec/consensus.md.
"""

from __future__ import annotations

from dataclasses import replace

from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import effects, holds, member_effects, parameters, proxies, seats, versions
from coopnode.protocol.governance.polls import PollResult, PollState
from coopnode.protocol.governance.secret_ballots.progress import MIN_TRUSTEES, SecretStep
from coopnode.protocol.governance.state import ACTIVE, LEFT, NEWCOMER, CoopState


def begin_block(state: CoopState) -> CoopState:
    """Return the co-op state on which a block's first action runs. `state` must have the block's time."""
    for poll in state.polls.values():
        if 0 < _get_lapse_ms(poll, state) <= state.time_ms:
            state = state.with_outcome(poll, PollResult.NO_QUORUM)
    state = seats.end_served_standbys(state)
    return apply_due_effects(holds.remove_expired_holds(_remove_expired_attestations(state)))


def apply_due_effects(state: CoopState) -> CoopState:
    """Apply all time-triggered changes that are due, such as passed polls taking effect, until none remain."""
    while True:
        state = _end_terms(_end_memberships(_restore_voting_rights(state)))
        due_polls = [poll for poll in state.polls.values() if _is_due(poll, state) and not _is_activation(poll)]
        if not due_polls:
            return proxies.update_poll_proxies(state)
        state = _enact_or_void(min(due_polls, key=lambda candidate: (candidate.enact_at_ms, candidate.poll_id)), state)


def end_block(state: CoopState) -> CoopState:
    """Activate a rules version that is due. This comes last, so that older software can execute the whole block."""
    due_polls = [poll for poll in state.polls.values() if _is_due(poll, state)]  # All others have taken effect.
    if not due_polls:
        return state
    after = _enact_or_void(min(due_polls, key=lambda poll: (poll.enact_at_ms, poll.poll_id)), state)
    return after if after.rules_version == state.rules_version else versions.unseat_outdated_members(after)


def anticipate_fee(state: CoopState, now_ms: int) -> CoopState:
    """Return a state whose sales fee is the one in force at `now_ms`, even if the tellers have not recorded it yet.

    Trade does not wait for blocks. Whenever the next one comes, it enacts the same fee with the same date. Read only
    the fee from the result. See protocol/spec/treasury.md, section 1.
    """
    if not any(is_fee_in_force(poll, state, now_ms) for poll in state.polls.values()):
        return state
    return apply_due_effects(replace(state, time_ms=max(now_ms, state.time_ms)))


def get_fee_bp(state: CoopState, now_ms: int) -> int:
    """Return the sales fee in force at `now_ms`, in basis points."""
    return parameters.get_int_parameter(anticipate_fee(state, now_ms).policy, parameters.FEE)


def is_fee_in_force(poll: PollState, state: CoopState, now_ms: int) -> bool:
    """Return whether the poll has passed a fee that applies at `now_ms`, with or without a block."""
    if state.rules_version < 2 or poll.enact_at_ms is None or now_ms < poll.enact_at_ms:
        return False
    return poll.effect["kind"] in ("set_parameter", "set_by_median") and poll.effect["name"] == parameters.FEE


def _is_activation(poll: PollState) -> bool:
    return versions.get_proposed_version(poll.effect) > 0


def next_due_ms(state: CoopState) -> int | None:
    """Return when a time-triggered change, such as the end of a suspension, next requires a block, or None."""
    pending_expulsions = member_effects.get_pending_expulsions(state)
    times = [*map(state.get_voting_start_ms, state.members.newcomers), *state.departures.values()]
    times.extend(
        entry.suspended_until_ms for entry in state.members.suspended if entry.member_id not in pending_expulsions
    )
    times.append(state.elected_until_ms)
    times.extend(until_ms for holders in state.offices.values() for _, until_ms in holders)
    for poll in state.polls.values():
        times.append(_get_lapse_ms(poll, state))
        if poll.enact_at_ms is not None and not member_effects.get_open_appeals(poll, state):
            times.append(poll.enact_at_ms)
    return min(filter(None, times), default=None)


def _get_lapse_ms(poll: PollState, state: CoopState) -> int:
    """Return when a secret poll ends because the co-op has too few tellers to make its key, or 0 if it has enough.

    It never becomes an open poll, but must not block an appealed expulsion or a new proposal for ever either.
    """
    if poll.secret is None or poll.secret.step is not SecretStep.KEYS or len(state.tellers) >= MIN_TRUSTEES:
        return 0
    return poll.secret.deadline_ms + parameters.get_int_parameter(state.policy, "decryption_ms")


def _restore_voting_rights(state: CoopState) -> CoopState:
    """Activate newcomers whose waiting period is over and end expired suspensions."""
    now_ms = state.time_ms
    pending_expulsions = member_effects.get_pending_expulsions(state)
    starts = ((entry, state.get_voting_start_ms(entry)) for entry in state.members.newcomers)
    eligible = [entry for entry, start_ms in starts if start_ms is not None and start_ms <= now_ms]
    state = state.with_members(replace(entry, status=ACTIVE) for entry in eligible)
    # A member with a pending expulsion stays suspended, because an appeal may delay it.
    expired = (
        entry
        for entry in state.members.suspended
        if entry.suspended_until_ms <= now_ms and entry.member_id not in pending_expulsions
    )
    return state.with_members(replace(entry, suspended_until_ms=0) for entry in expired)


def _end_memberships(state: CoopState) -> CoopState:
    """Apply the notices to leave that are due, and drop the notices and probations that no longer apply."""
    for member_id, time_ms in sorted(state.departures.items()):
        entry = state.members[member_id]
        if time_ms <= state.time_ms or not entry.is_current:
            state = state.with_departure(member_id, None)
            if entry.is_current and not state.is_indispensable(member_id):
                state = state.with_member(replace(entry.without_readiness(state.slot, LEFT), suspended_until_ms=0))
    for member_id in state.probations:
        if state.members[member_id].status != NEWCOMER:
            state = state.with_probation(member_id, None)
    return state


def _end_terms(state: CoopState) -> CoopState:
    """Remove elected officers whose term has ended or who are no longer members.

    When the tellers' term ends, the longest-serving members take over, so there are always tellers.
    """
    if 0 < state.elected_until_ms <= state.time_ms:
        state = state.with_elected((), 0)
    offices = {
        name: tuple(holder for holder in holders if holder[1] > state.time_ms and state.is_member(holder[0]))
        for name, holders in state.offices.items()
    }
    if offices == state.offices:
        return state
    return replace(state, offices={name: holders for name, holders in offices.items() if holders})


def _remove_expired_attestations(state: CoopState) -> CoopState:
    """Remove expired attestations (confirmations that a member meets a membership criterion).

    Called once per block. No block is made just because an attestation has expired.
    """
    if all(attestation.until_ms > state.time_ms for entries in state.attested.values() for attestation in entries):
        return state
    remaining = {
        key: tuple(attestation for attestation in entries if attestation.until_ms > state.time_ms)
        for key, entries in state.attested.items()
    }
    return replace(state, attested={key: entries for key, entries in remaining.items() if entries})


def _is_due(poll: PollState, state: CoopState) -> bool:
    """Return whether a passed poll takes effect now. An open appeal delays it."""
    return (
        poll.enact_at_ms is not None
        and poll.enact_at_ms <= state.time_ms
        and not member_effects.get_open_appeals(poll, state)
    )


def _enact_or_void(poll: PollState, state: CoopState) -> CoopState:
    """Enact a poll, or mark it void if its effect is no longer valid."""
    assert poll.enact_at_ms is not None, "the poll is due"
    dated = replace(state, time_ms=poll.enact_at_ms) if is_fee_in_force(poll, state, state.time_ms) else state
    try:
        after = effects.enact_poll(poll, dated).with_outcome(poll, PollResult.PASSED)
    except ProtocolError:
        return state.with_outcome(poll, PollResult.VOID)
    return replace(after, time_ms=state.time_ms)
