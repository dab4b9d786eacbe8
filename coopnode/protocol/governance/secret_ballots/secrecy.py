"""Which polls are secret, and the answers that their ballots offer. See protocol/spec/secret-ballots.md."""

from __future__ import annotations

from itertools import count

from msgspec.structs import replace

from coopnode.protocol.durations import DAY_MS, SECOND_MS
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.effect_types import get_parameter_name
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.secret_ballots.progress import MIN_TRUSTEES, SecretProgress
from coopnode.protocol.governance.simplex import quorum_size
from coopnode.protocol.governance.state import CoopState

MIN_SECRET_VOTERS = 5
MAX_SECRET_VALUES = 31
"""Numbers on a secret ballot, which has one ciphertext for each."""
_TIME_UNITS_MS = (DAY_MS, 3_600 * SECOND_MS, 60 * SECOND_MS)


def _get_rule(state: CoopState, decision: str) -> str:
    return parameters.get_choice_parameter(state.policy, parameters.SECRECY_PREFIX + decision)


def is_secrecy_expected(state: CoopState, decision: str, requested: bool | None = None) -> bool:
    """Return whether the charter or a proposal's `secret` field, if it has one, asks for secret ballots."""
    rule = _get_rule(state, decision)
    return rule == "required" or (rule == "default" if requested is None else requested)


def is_large_enough(state: CoopState, voter_count: int) -> bool:
    """Return whether there are enough tellers to share a key, and enough voters for totals to hide anything."""
    return len(state.tellers) >= MIN_TRUSTEES and voter_count >= MIN_SECRET_VOTERS


def has_secret_form(poll: PollState) -> bool:
    """Return whether the poll can be decided from totals alone. Other methods would need a mix-net."""
    return poll.question.method in ("yes_no", "approval") or poll.effect["kind"] == "set_by_median"


def is_secret(poll: PollState, state: CoopState) -> bool:
    """Return whether a poll that opens in `state` is secret.

    Raises ProtocolError (bad_action, wrong_method) if the proposal asks for secret ballots that cannot be had, or
    avoids those that the charter requires.
    """
    if poll.needs_personal_ballots:
        return False
    requested = poll.proposal.fields.get("secret")
    if not is_secrecy_expected(state, poll.decision, requested):
        return False
    if not is_large_enough(state, len(poll.voters)):
        if requested:
            raise ProtocolError(
                RejectionReason.BAD_ACTION,
                f"a secret vote needs at least {MIN_TRUSTEES} tellers and {MIN_SECRET_VOTERS} voters, "
                f"and this one would have {len(state.tellers)} and {len(poll.voters)}",
            )
        return False
    if requested is False:
        raise ProtocolError(
            RejectionReason.BAD_ACTION, f"the charter requires secret ballots for '{poll.decision}' decisions"
        )
    if has_secret_form(poll):
        return True
    if requested or _get_rule(state, poll.decision) == "required":
        raise ProtocolError(
            RejectionReason.WRONG_METHOD,
            f"a secret vote cannot use the method '{poll.question.method}'; "
            "use yes/no, approval or the median of a policy parameter",
        )
    return False


def apply_secrecy(poll: PollState, state: CoopState) -> PollState:
    """Return a new poll unchanged, or about to generate its key if it is secret. Raises as `is_secret` does."""
    if not is_secret(poll, state):
        return poll
    values: tuple[int, ...] = ()
    if poll.question.method == "number":
        name = get_parameter_name(poll.effect)
        current = parameters.get_int_parameter(state.policy, name)
        values = list_ballot_values(poll.low, poll.high, current, is_duration=name.endswith("_ms"))
    # No extension, which needs an interim count: two totals that differ by one ballot reveal it.
    return replace(poll, extension_ms=0, secret=SecretProgress(values, get_step_deadline_ms(state, attempt=0)))


def get_step_deadline_ms(state: CoopState, attempt: int) -> int:
    """Return the deadline of a key generation step that starts now. It grows, so that slow trustees succeed at last."""
    return state.time_ms + (attempt + 1) * parameters.get_int_parameter(state.policy, "trustee_step_ms")


def list_ballot_values(low: int, high: int, current: int, *, is_duration: bool) -> tuple[int, ...]:
    """Return at most 31 evenly spaced numbers from `low` to `high` that include `current`.

    The spacing is the smallest of 1, 2, 5, 10, 20, ... units that fits. The unit is 1, or for a duration the largest of
    a day, an hour and a minute that fits ten times into the range.
    """
    unit = next((unit for unit in _TIME_UNITS_MS if is_duration and 10 * unit <= high - low), 1)
    spacings = (digit * 10**exponent * unit for exponent in count() for digit in (1, 2, 5))
    grids = (range(low + (current - low) % spacing, high + 1, spacing) for spacing in spacings)
    return tuple(next(grid for grid in grids if len(grid) <= MAX_SECRET_VALUES))


def count_required_trustees(state: CoopState) -> int:
    """Return the fewest trustees that a key can have: a quorum, so that the faulty tellers cannot decrypt alone."""
    return max(MIN_TRUSTEES, quorum_size(len(state.tellers)))
