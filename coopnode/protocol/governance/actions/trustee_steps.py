"""The block action that ends a step of a secret poll's key generation or decryption.

The action names the trustees' messages by ID, which keeps them out of blocks. Applying it needs none of them, and
`secret_ballots.trustees` derives the action from them. See protocol/spec/secret-ballots.md.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import replace

from coopnode.protocol import validation
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.actions import poll_lifecycle
from coopnode.protocol.governance.actions.validation_inputs import BlockContext
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots import elections
from coopnode.protocol.governance.secret_ballots.progress import (
    KEY_GENERATION_STEPS,
    TRUSTEE_STEPS,
    SecretProgress,
    SecretStep,
)
from coopnode.protocol.governance.secret_ballots.secrecy import count_required_trustees, get_step_deadline_ms
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.limits import MAX_COUNT_INDEX, MAX_OPTIONS, MAX_TELLERS

_MEMBER = validation.binary(MEMBER_ID_BYTES)
_HASH = validation.binary(32)
_REQUIRED: dict[str, validation.FieldValidator] = {
    "kind": validation.one_of("trustees"),
    "poll": _HASH,
    "attempt": validation.integer(0, 2**32),
    "step": validation.one_of(*TRUSTEE_STEPS),
    "messages": validation.array(validation.tuple_of(("trustee", _MEMBER), ("message", _HASH)), 0, MAX_TELLERS),
}
_RESULTS: dict[str, validation.FieldValidator] = {
    "faulty": _MEMBER,
    # The election key, then the trustees' verification keys.
    "keys": validation.array(_HASH, 1, MAX_TELLERS + 1),
    "totals": validation.array(validation.integer(0, 2**53), 1, MAX_OPTIONS + 1),
}


def apply_trustee_step(action: dict[str, Any], state: CoopState, block_context: BlockContext) -> CoopState:
    """End the current step of a secret poll: go on to the next, start over, or decide the poll.

    Raises ProtocolError (bad_action) if the step cannot end in this way yet, or (wrong_count) for impossible totals.
    """
    validation.check_fields(action, _REQUIRED, _RESULTS)
    poll = state.polls.get(action["poll"])
    secret = None if poll is None else poll.secret
    if poll is None or secret is None or (secret.attempt, secret.step) != (action["attempt"], action["step"]):
        raise ProtocolError(RejectionReason.BAD_ACTION, "no secret poll is at this step")
    authors = tuple(author for author, _ in action["messages"])
    entitled = state.tellers if secret.step is SecretStep.KEYS else secret.trustees
    _require(authors == tuple(sorted(set(authors).intersection(entitled))), "one message per trustee, in order")
    results = action.keys() & _RESULTS.keys()
    is_overdue = state.time_ms >= secret.deadline_ms
    recorded = replace(secret, message_ids=(*secret.message_ids, tuple(entry[1] for entry in action["messages"])))
    if secret.step is SecretStep.KEYS:
        has_all = set(state.tellers) <= {*authors, *secret.excluded}
        _require(not results and len(authors) >= count_required_trustees(state), "the keys of a quorum of tellers")
        _require(has_all or is_overdue, "the keys of all tellers before the deadline")
        return _begin_next_step(poll, replace(recorded, trustees=authors), state)
    if secret.step is SecretStep.DECRYPT and results == {"totals"}:
        _require(len(authors) == secret.threshold, "as many partial decryptions as the threshold")
        return _decide(poll, recorded, action["totals"], state)
    if secret.step is not SecretStep.DECRYPT and results == {"faulty"}:
        _require(action["faulty"] in secret.trustees and len(authors) == 1, "one message that exposes a trustee")
        return _start_over(poll, secret, (action["faulty"],), state)
    if len(authors) < (secret.threshold if secret.step is SecretStep.DECRYPT else len(secret.trustees)):
        _require(not results and is_overdue, "every trustee's message before the deadline")
        return _start_over(poll, secret, tuple(member for member in secret.trustees if member not in authors), state)
    if secret.step is SecretStep.CONFIRM:
        _require(results == {"keys"} and len(action["keys"]) == len(authors) + 1, "one key more than trustees")
        return _open_voting(poll, recorded, action["keys"], state)
    _require(not results and secret.step is not SecretStep.DECRYPT, "the result of this step and no other")
    return _begin_next_step(poll, recorded, state)


def _require(condition: bool, needed: str) -> None:
    if not condition:
        raise ProtocolError(RejectionReason.BAD_ACTION, f"this step of a secret poll needs {needed}")


def _begin_next_step(poll: PollState, secret: SecretProgress, state: CoopState) -> CoopState:
    step = KEY_GENERATION_STEPS[KEY_GENERATION_STEPS.index(secret.step) + 1]
    deadline_ms = get_step_deadline_ms(state, secret.attempt)
    return state.with_poll(replace(poll, secret=replace(secret, step=step, deadline_ms=deadline_ms)))


def _open_voting(poll: PollState, secret: SecretProgress, keys: list[bytes], state: CoopState) -> CoopState:
    """Pin the election key. If it is late, voting is postponed as a whole."""
    opens_at_ms = max(poll.opens_at_ms, state.time_ms)
    period_ms = poll.closes_at_ms - poll.opens_at_ms
    secret = replace(
        secret,
        step=SecretStep.VOTE,
        deadline_ms=0,
        public_key=keys[0],
        verification_keys=tuple(keys[1:]),
        period_ms=period_ms,
    )
    return state.with_poll(replace(poll, opens_at_ms=opens_at_ms, closes_at_ms=opens_at_ms + period_ms, secret=secret))


def _start_over(poll: PollState, secret: SecretProgress, excluded: tuple[bytes, ...], state: CoopState) -> CoopState:
    """Generate a new key without the `excluded` trustees. Ballots cast under the old key are void."""
    if secret.step is SecretStep.DECRYPT:
        poll = replace(
            poll,
            opens_at_ms=state.time_ms,
            closes_at_ms=state.time_ms + secret.period_ms,
            count_index=(poll.count_index + 1) % MAX_COUNT_INDEX,  # Leaves room for a second count after reopening.
            last_count=None,
            is_reopened=False,
        )
    attempt = secret.attempt + 1
    earlier = (member for member in secret.excluded if member not in excluded)
    fresh = SecretProgress(secret.values, get_step_deadline_ms(state, attempt), attempt, (*earlier, *excluded))
    return state.with_poll(replace(poll, secret=fresh))


def _decide(poll: PollState, secret: SecretProgress, totals: list[int], state: CoopState) -> CoopState:
    result = elections.count_totals(poll, totals)
    voters = poll_lifecycle.decode_voter_bitmap(secret.voted, poll)
    finished = replace(secret, step=SecretStep.DONE, deadline_ms=0, encrypted_sum=b"")
    return poll_lifecycle.conclude_count(replace(poll, secret=finished), result, voters, state)
