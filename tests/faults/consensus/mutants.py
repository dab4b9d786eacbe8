"""Mutants of the consensus rules, which show that the checker can detect violations.

Each mutant is the real implementation with one rule disabled. Its `runs` is several times what detection takes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from typing import Any
from unittest import mock

from coopnode.protocol.governance import ballot_timeliness
from coopnode.protocol.governance.ballot_timeliness import BallotList, BallotRef, BallotSelection
from coopnode.protocol.governance.simplex import (
    BlockProposal,
    ConsensusVote,
    SimplexConsensus,
    VoteKind,
    max_faulty,
    quorum_size,
)
from tests.faults.consensus.cluster import RunConfig
from tests.faults.consensus.member import MemberRules
from tests.faults.consensus.polls import CountingRules
from tests.faults.consensus.simulation import ConsensusRunResult, simulate_run


class SkipsAfterFinal(SimplexConsensus):
    """Joins others in skipping a slot after voting final in it."""

    def next_vote(
        self,
        now_ms: int,
        *,
        is_pending: bool,
        can_accept: Callable[[bytes], bool] | None = None,
        witnesses: Iterable[bytes] = (),
    ) -> ConsensusVote | None:
        vote = super().next_vote(now_ms, is_pending=is_pending, can_accept=can_accept, witnesses=witnesses)
        if vote is None:
            for slot, slot_state in self._slots.items():
                is_mine = slot_state.final_voters & ~slot_state.skip_voters & self._own_bit
                if is_mine and slot_state.skip_voters.bit_count() > self._faulty:
                    return self._make_vote(VoteKind.SKIP, slot, None)
        return vote


class FinalAfterSkip(SimplexConsensus):
    """Votes final in a slot that it has skipped."""

    def next_vote(
        self,
        now_ms: int,
        *,
        is_pending: bool,
        can_accept: Callable[[bytes], bool] | None = None,
        witnesses: Iterable[bytes] = (),
    ) -> ConsensusVote | None:
        for slot, slot_state in self._slots.items():
            if slot_state.notarized is not None and self._own_bit & ~slot_state.final_voters:
                return self._make_vote(VoteKind.FINAL, slot, slot_state.notarized.block_id)
        return super().next_vote(now_ms, is_pending=is_pending, can_accept=can_accept, witnesses=witnesses)


class AcceptsTwice(SimplexConsensus):
    """Accepts every valid block in its slot."""

    def next_vote(
        self,
        now_ms: int,
        *,
        is_pending: bool,
        can_accept: Callable[[bytes], bool] | None = None,
        witnesses: Iterable[bytes] = (),
    ) -> ConsensusVote | None:
        slot_state = self._slots[self._slot]
        if self._own_bit & ~slot_state.skip_voters:
            for draft in slot_state.proposals:
                if not slot_state.accepts.get(draft.block_id, 0) & self._own_bit and self._is_justified(draft):
                    return self._make_vote(VoteKind.ACCEPT, self._slot, draft.block_id)
        return super().next_vote(now_ms, is_pending=is_pending, can_accept=can_accept, witnesses=witnesses)


class IgnoresSlotGaps(SimplexConsensus):
    """Does not check that the slots between a block and its parent were skipped."""

    def _is_justified(self, proposal: BlockProposal) -> bool:
        parent = self._proposals.get(proposal.parent)
        return proposal.parent == self._finalized_id or (parent is not None and self._is_notarized(parent))


class IgnoresTellerChange(SimplexConsensus):
    """Keeps proposing work after a block that changes the tellers."""

    def _follows_teller_change(self, block_id: bytes) -> bool:
        return False


class NeedsOwnAccept(SimplexConsensus):
    """Votes final only for blocks that it accepted itself."""

    def next_vote(
        self,
        now_ms: int,
        *,
        is_pending: bool,
        can_accept: Callable[[bytes], bool] | None = None,
        witnesses: Iterable[bytes] = (),
    ) -> ConsensusVote | None:
        me = self._own_bit
        missed = [
            candidate
            for candidate in self._slots.values()
            if candidate.notarized is not None and me & ~candidate.accept_voters & ~candidate.final_voters
        ]
        for slot_state in missed:
            slot_state.final_voters |= me
        vote = super().next_vote(now_ms, is_pending=is_pending, can_accept=can_accept, witnesses=witnesses)
        for slot_state in missed:
            slot_state.final_voters ^= me
        return vote


def _support_by_revision(ballots: list[BallotRef]) -> dict[bytes, list[bytes]]:
    """Let a ballot support all of its voter's lower revisions, even those it does not reference."""
    return {
        ballot.ballot_id: [other.ballot_id for other in ballots if other.order >= ballot.order] for ballot in ballots
    }


def _support_self_only(ballots: list[BallotRef]) -> dict[bytes, list[bytes]]:
    """Let a ballot support only itself."""
    return {ballot.ballot_id: [ballot.ballot_id] for ballot in ballots}


def _get_weak_quorum(tellers: int) -> int:
    """Return f + 1: more than the tolerated faults, but less than a quorum."""
    return max_faulty(tellers) + 1


def _patch_selection(name: str, replacement: Callable[..., object]) -> Callable[..., BallotSelection]:
    """Return the ballot selection function with its helper `name` replaced."""

    def choose(
        lists: Iterable[BallotList], ballots: Mapping[bytes, BallotRef | None], teller_count: int
    ) -> BallotSelection:
        with mock.patch.object(ballot_timeliness, name, replacement):
            return ballot_timeliness.select_ballots(lists, ballots, teller_count)

    return choose


FOUR_TELLERS = RunConfig(4)
NO_POLL = RunConfig(4, poll_rate=0)


@dataclass(frozen=True, slots=True)
class ConsensusMutant:
    """A configuration that must violate an invariant."""

    name: str
    violation: str
    """The prefix of the expected violation message."""
    config: RunConfig
    runs: int


def _make_quorum_mutant(tellers: int, runs: int) -> ConsensusMutant:
    byzantine_count = 2 * quorum_size(tellers) - tellers
    config = RunConfig(tellers, byzantine_count, restore_rate=0, teller_change_rate=0, poll_rate=0, is_split=True)
    return ConsensusMutant(f"{byzantine_count} Byzantine of {tellers}", "conflict", config, runs)


def _make_rule_mutant(
    name: str, violation: str, runs: int, config: RunConfig = NO_POLL, **overrides: Any
) -> ConsensusMutant:
    return ConsensusMutant(name, violation, replace(config, rules=MemberRules(**overrides)), runs)


def _make_counting_mutant(
    name: str, violation: str, runs: int, config: RunConfig = FOUR_TELLERS, **overrides: Any
) -> ConsensusMutant:
    return ConsensusMutant(
        name, violation, replace(config, rules=MemberRules(counting=CountingRules(**overrides))), runs
    )


QUORUM_MUTANTS = (
    _make_quorum_mutant(4, 100),
    _make_quorum_mutant(5, 100),
    _make_quorum_mutant(6, 200),
    _make_quorum_mutant(7, 200),
    _make_quorum_mutant(10, 300),
    _make_quorum_mutant(13, 500),
)
"""The fewest Byzantine tellers that can make up the entire intersection of two quorums."""

RULE_MUTANTS = (
    _make_rule_mutant("skips after final", "conflict", 2_000, agreement=SkipsAfterFinal),
    _make_rule_mutant("final after skip", "conflict", 500, agreement=FinalAfterSkip),
    _make_rule_mutant("accepts twice", "conflict", 2_000, agreement=AcceptsTwice),
    _make_rule_mutant("omits a block", "conflict", 1_000, agreement=IgnoresSlotGaps),
    _make_rule_mutant(
        "continues after a change of tellers",
        "forgotten",
        500,
        replace(NO_POLL, teller_change_rate=1),
        agreement=IgnoresTellerChange,
    ),
    _make_rule_mutant(
        "counts the votes of earlier tellers", "stuck", 500, replace(NO_POLL, teller_change_rate=1), has_epochs=False
    ),
    _make_rule_mutant("loses its votes in a crash", "conflict", 4_000, keeps_votes=False),
    _make_rule_mutant(
        "loses vote justifications in a crash", "stuck", 40_000, replace(NO_POLL, restore_rate=0), keeps_grounds=False
    ),
    _make_rule_mutant(
        "votes immediately after a restore", "conflict", 3_000, replace(NO_POLL, restore_rate=1), is_silent=False
    ),
    _make_rule_mutant("votes final only for blocks it accepted", "stuck", 2_000, agreement=NeedsOwnAccept),
)

COUNTING_MUTANTS = (
    _make_counting_mutant(
        "one list is enough for a ballot",
        "late",
        1_000,
        choose=_patch_selection("support_threshold", lambda tellers: 1),
    ),
    _make_counting_mutant(
        "every list must have a ballot", "lost", 500, choose=_patch_selection("support_threshold", quorum_size)
    ),
    _make_counting_mutant(
        "higher revisions support a ballot",
        "late",
        5_000,
        choose=_patch_selection("_get_supporting_ballots", _support_by_revision),
    ),
    _make_counting_mutant(
        "a ballot supports only itself",
        "lost",
        500,
        choose=_patch_selection("_get_supporting_ballots", _support_self_only),
    ),
    _make_counting_mutant("voters reference no earlier ballots", "lost", 500, names_earlier=False),
    _make_counting_mutant("half of the lists are enough", "lost", 500, lists_needed=_get_weak_quorum),
    _make_counting_mutant("tellers list late ballots", "late", 10_000, is_punctual=False),
    _make_counting_mutant("Byzantine tellers may change their lists forever", "stuck", 10_000, has_patience=True),
    _make_counting_mutant(
        "restored tellers list lost ballots", "stuck", 20_000, RunConfig(3, restore_rate=1), lists_again=False
    ),
)
"""Incorrect ways to close a poll."""

MUTANTS = QUORUM_MUTANTS + RULE_MUTANTS + COUNTING_MUTANTS


def find_violation(mutant: ConsensusMutant) -> ConsensusRunResult | None:
    """Return the first run that shows the mutant's expected violation, or None."""
    for seed in range(mutant.runs):
        result = simulate_run(seed, mutant.config)
        if result.violation.startswith(mutant.violation):
            return result
    return None
