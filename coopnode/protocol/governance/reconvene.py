"""Reconvening: how members continue without tellers that have been lost. See protocol/spec/consensus.md §10.

Members sign *calls* that name the last block. More than two thirds wait `reconvene_ms`; a majority waits
`reconvene_majority_ms`. After the wait, a majority *confirms* the group of callers that takes over. Any two majorities
share a member, so two groups can take over from one block only if a member confirms both, which is provable.
The wait protects those who have not confirmed, so since rules version 2 there is none if everyone has.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import parameters, seats
from coopnode.protocol.governance.simplex import max_faulty, quorum_size
from coopnode.protocol.governance.state import DORMANT, CoopState
from coopnode.protocol.governance.statements import IdentityLookup, SignedStatement
from coopnode.protocol.limits import RECONVENE_EPOCH_GAP


@dataclass(frozen=True, slots=True)
class ReconveneRule:
    """Who can reconvene after one block, and when."""

    electorate: frozenset[bytes]
    """The members who can call: the teller candidates."""
    senior: bytes
    """The longest-standing of them, whose half counts as a majority."""
    wait_ms: int
    """How long more than two thirds wait."""
    majority_wait_ms: int
    """How long a majority waits. At least `wait_ms`."""
    supermajority_size: int
    """How many members wait only `wait_ms`: more than two thirds, or two of three since rules version 2."""
    teller_count: int
    can_skip_wait: bool
    """Whether the whole electorate takes over as soon as all of them have confirmed."""

    @property
    def is_partition_safe(self) -> bool:
        """Whether every majority contains an honest member of every quorum of tellers.

        A member who has confirmed signs nothing more for the old tellers. These then cannot finalize a block behind
        the callers' backs, however long the network is partitioned.
        """
        shared = quorum_size(self.teller_count) + self.get_majority_size(has_senior=True) - len(self.electorate)
        return shared > max_faulty(self.teller_count)

    @property
    def join_threshold(self) -> int:
        """How many calls a node must hold before it joins them: f + 1, so that an honest member has asked.

        This is the amplification step of Bracha's reliable broadcast (1987).
        """
        return max_faulty(self.teller_count) + 1

    def get_majority_size(self, *, has_senior: bool) -> int:
        """Return the size of the smallest majority with or without the longest-standing member."""
        return (len(self.electorate) + (1 if has_senior else 2)) // 2

    def is_majority(self, members: Collection[bytes]) -> bool:
        """Return whether distinct members of the electorate are more than half, or the half with the senior."""
        return len(members) >= self.get_majority_size(has_senior=self.senior in members)

    def get_start_ms(self, call_times_ms: Mapping[bytes, int]) -> int | None:
        """Return the earliest time at which callers can take over, given when each called; None if they are too few."""
        callers: set[bytes] = set()
        starts = []
        for member_id in sorted(call_times_ms, key=call_times_ms.__getitem__):
            callers.add(member_id)
            if self.is_majority(callers):
                wait_ms = self.wait_ms if len(callers) >= self.supermajority_size else self.majority_wait_ms
                starts.append(call_times_ms[member_id] + wait_ms)
        return min(starts, default=None)


def get_rule(state: CoopState) -> ReconveneRule:
    """Return the rule for reconvening after the block of `state`."""
    wait_ms = parameters.get_int_parameter(state.policy, "reconvene_ms")
    majority_wait_ms = max(wait_ms, parameters.get_int_parameter(state.policy, "reconvene_majority_ms"))
    electorate = state.members.teller_candidates
    # The longer wait guards against a dishonest member, and three tellers tolerate none in any case.
    is_version_2 = state.rules_version >= seats.SINCE_VERSION
    is_two_of_three = len(electorate) == 3 and is_version_2
    supermajority_size = 2 if is_two_of_three else len(electorate) * 2 // 3 + 1
    senior = state.members.seniors[0]
    return ReconveneRule(
        electorate=electorate,
        senior=senior,
        wait_ms=wait_ms,
        majority_wait_ms=majority_wait_ms,
        supermajority_size=supermajority_size,
        teller_count=len(state.tellers),
        can_skip_wait=is_version_2,
    )


def hash_group(parent: bytes, callers: Iterable[bytes]) -> bytes:
    """Return the 32-byte ID of the group of `callers` that takes over after the block `parent`."""
    return hashlib.sha256(encode([parent, sorted(callers)])).digest()


def is_double_confirmation(first: SignedStatement, second: SignedStatement) -> bool:
    """Return whether two `reconvene` statements confirm different groups after the same block."""
    groups = {first.fields["group"], second.fields["group"]} - {b""}
    return first.fields["parent"] == second.fields["parent"] and len(groups) == 2


def build_state(before: CoopState, callers: Collection[bytes]) -> CoopState:
    """Return the state with which `callers` take over. The other teller candidates are dormant until they return."""
    absent = before.members.teller_candidates.difference(callers)
    state = seats.reset_seats(seats.begin_standby(before, absent), callers)
    state = state.with_members(state.members[member_id].without_readiness(state.slot, DORMANT) for member_id in absent)
    return replace(state.with_elected((), 0), teller_epoch=before.teller_epoch + RECONVENE_EPOCH_GAP)


def apply_calls(
    before: CoopState,
    calls: Sequence[SignedStatement],
    time_ms: int,
    get_identity: IdentityLookup,
    finalized: CoopState | None = None,
) -> CoopState:
    """Verify calls and confirmations, and return the state on which a first new block dated `time_ms` builds.

    If the block of `before` is not final, pass the state after the latest one that is as `finalized`.

    Raises ProtocolError (wrong_parent, not_entitled, not_enough_finals, wrong_time), or for an invalid signature.
    """
    rule = get_rule(before)
    call_times_ms: dict[bytes, int] = {}
    for call in calls:
        if call.fields["parent"] != before.block_id:
            raise ProtocolError(RejectionReason.WRONG_PARENT, "a reconvene call names a different block")
        if call.member_id not in rule.electorate:
            raise ProtocolError(RejectionReason.NOT_ENTITLED, "only teller candidates can reconvene the co-op")
        before.verify_statement(call, get_identity)
        # A call cannot be older than the block that it names.
        call_times_ms[call.member_id] = max(
            call.fields["updated_at_ms"], call_times_ms.get(call.member_id, before.time_ms)
        )
    confirmers = check_confirmed(before, call_times_ms, calls)
    # A block that is not final may have declared members silent without anyone's consent.
    everyone = rule.electorate | (finalized or before).members.teller_candidates
    is_unanimous = rule.can_skip_wait and confirmers == everyone
    start_ms = rule.get_start_ms(call_times_ms)
    assert start_ms is not None, "the confirmers are callers"
    if time_ms < start_ms and not is_unanimous:
        raise ProtocolError(RejectionReason.WRONG_TIME, "the waiting period for the old tellers has not ended")
    return build_state(before, call_times_ms)


def check_confirmed(
    before: CoopState, callers: Iterable[bytes], verified: Iterable[SignedStatement]
) -> frozenset[bytes]:
    """Return who confirms `callers` in the `verified` statements.

    Raises ProtocolError (not_enough_finals) unless they are a majority.
    """
    rule = get_rule(before)
    group = hash_group(before.block_id, callers)
    confirmers = rule.electorate & {call.member_id for call in verified if call.fields["group"] == group}
    if not rule.is_majority(confirmers):
        raise ProtocolError(
            RejectionReason.NOT_ENOUGH_FINALS,
            f"{len(confirmers)} of {len(rule.electorate)} members confirmed these callers, which is not a majority",
        )
    return confirmers
