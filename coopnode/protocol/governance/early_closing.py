"""Early closing: a poll whose voters all agree need not wait for the end of its notice and voting periods.

Only the voters' own ballots show agreement, never a proxy. The timelock still applies afterward. See
protocol/spec/voting.md, section 12.1.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance.effect_types import list_candidates
from coopnode.protocol.governance.polls import PollState
from coopnode.protocol.governance.state import CoopState
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.governance.tally import ABSTAIN

_EARLY_EFFECTS = frozenset(
    {"resolve", "set_parameter", "set_by_median", "set_rule", "spend", "elect", "admit", "reinstate"}
)
"""The other effects can take something from a member. Their periods give that member time to answer, or to void the
replacement of their key."""


def can_close_early(poll: PollState, state: CoopState) -> bool:
    """Return whether the poll would close now if its voters agreed. Such a poll also takes ballots during notice."""
    # One stolen key must not be enough to decide at once for others, such as members who are dormant.
    has_enough_voters = len(poll.voters) >= 2 or poll.voters == state.current
    return (
        poll.rules_version >= 2
        and poll.due_ms is not None
        and poll.effect["kind"] in _EARLY_EFFECTS
        and has_enough_voters
        and dict(poll.revisions.responses).keys() >= set(list_candidates(poll.effect))
    )


def has_agreement(poll: PollState, ballots: Sequence[SignedStatement]) -> bool:
    """Return whether all voters have made the same choice, or have all declared their ballots final.

    *ballots* must be countable, with at most one per voter.
    """
    if len(ballots) < len(poll.voters):
        return False
    if all(ballot.fields.get("final") for ballot in ballots):
        return True
    choice = ballots[0].fields["choice"]
    return poll.secret is None and choice != ABSTAIN and all(ballot.fields["choice"] == choice for ballot in ballots)


def close_early(
    poll: PollState, voter_count: int, ballots: Sequence[SignedStatement] | None, state: CoopState
) -> PollState:
    """Return the poll with its voting period ending now, ready for its final count.

    *ballots* are those of the count, or None if this node lacks them and trusts the tellers.

    Raises:
        ProtocolError: The poll must run its course (bad_action), or the voters do not all agree (wrong_count).
    """
    if not can_close_early(poll, state):
        raise ProtocolError(RejectionReason.BAD_ACTION, "this poll cannot close early")
    if voter_count < len(poll.voters) or (ballots is not None and not has_agreement(poll, ballots)):
        raise ProtocolError(RejectionReason.WRONG_COUNT, "a poll closes early only if every voter agrees")
    return replace(
        poll,
        opens_at_ms=min(poll.opens_at_ms, state.time_ms),
        closes_at_ms=state.time_ms,
        # Nobody is left who could respond to a late change of the result.
        extension_ms=0,
        last_count=None,
    )
