"""One simulated attempt to reconvene, with the nodes' real rules for waiting, choosing a group and confirming it.

Members crash, the network is partitioned, and the old tellers may still finalize a block. Byzantine members backdate
their calls, show each statement to some members only, announce whatever a member wants to hear and sign for the old
tellers. In some runs they also confirm every group. In *unattended* runs no person calls, so the nodes
have to. Time passes in steps; the first waiting period is `WAIT` of them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from dataclasses import astuple, dataclass, field
from functools import cache
from random import Random
from typing import Any

from msgspec.structs import replace

from coopnode.node.state.consensus.teller_replacement import ReconveneCalls, can_call_unprompted
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.governance import reconvene
from coopnode.protocol.governance.actions.membership_changes import is_equivocation
from coopnode.protocol.governance.reconvene import ReconveneRule
from coopnode.protocol.governance.simplex import max_faulty, quorum_size
from coopnode.protocol.governance.state import ACTIVE, CoopState, MemberEntry, MemberRoster, PolicyEntry, SeatEntry
from coopnode.protocol.governance.statements import ACCEPT, FINAL, HEARTBEAT, RECONVENE, SignedStatement
from tests.faults.consensus.oracle import InvariantViolationError

STEP_MS = 1_000
WAIT = 8
MAJORITY_WAIT = 14
SILENCE = 6
FAULT_STEPS = 26
TOTAL_STEPS = 60
COVERAGE = (
    *("two_thirds", "majority", "half_with_senior", "minority_stopped", "silent_caller_left_out", "late_call_left_out"),
    *(
        "old_tellers_finalized",
        "partitioned_takeover",
        "proved_double_confirmation",
        "unattended_takeover",
        "joined_call",
        "takeover_with_unseated_caller",
    ),
)
"""The paths that a batch of runs must exercise."""


@dataclass(frozen=True, slots=True)
class ReconveneMutation:
    """Each field disables one rule."""

    any_half: bool = False
    unconfirmed: bool = False
    """A group takes over on its calls alone."""
    old_tellers_continue: bool = False
    always_unprompted: bool = False
    """A node that misses the tellers calls by itself in a co-op of any size."""


class _AnyHalfRule(ReconveneRule):
    def get_majority_size(self, *, has_senior: bool) -> int:
        return super().get_majority_size(has_senior=True)


@cache
def _make_state(size: int, seats: int, version: int, unseated_count: int) -> CoopState:
    """Return a co-op whose most senior `unseated_count` members are on standby or have declined, alternately."""
    ids = [bytes([number]) * 20 for number in range(size)]
    members = MemberRoster({key: MemberEntry(key, ACTIVE, b"", b"", 0, None, 0, 0, ready_ms=0) for key in ids})
    policy = {"reconvene_ms": WAIT * STEP_MS, "reconvene_majority_ms": MAJORITY_WAIT * STEP_MS, "teller_seats": seats}
    entries = {name: PolicyEntry(value, 0, 0) for name, value in {**policy, "rules_version": version}.items()}
    unseated = {ids[index]: SeatEntry(index % 2 == 1, index % 2 == 0) for index in range(unseated_count)}
    return CoopState(b"", "", 0, b"parent", 0, 0, members, entries, {}, seats=unseated)


def _sign(kind: str, member_id: bytes, **fields: Any) -> SignedStatement:
    return SignedStatement(SignedObject(b"", b""), b"", kind, member_id, 0, 0, fields)


@dataclass(slots=True)
class _Member:
    """An honest member's view. `held` is a bit set of the run's statements."""

    member_id: bytes
    calls: ReconveneCalls
    call_step: int
    crash_step: int
    held: int = 0
    heard_step: dict[bytes, int] = field(default_factory=dict)
    announced: dict[bytes, tuple[int, bytes]] = field(default_factory=dict)
    """Member -> number of their latest heartbeat, and its group."""
    votes: dict[str, set[bytes]] = field(default_factory=lambda: {ACCEPT: set(), FINAL: set()})

    def get_announced(self, member_id: bytes) -> bytes:
        return self.announced.get(member_id, (0, b""))[1]


class ReconveneRun:
    """All participants of one run. The seed determines everything."""

    def __init__(self, seed: int, mutation: ReconveneMutation) -> None:
        self._rng = rng = Random(seed)
        self._mutation = mutation
        size = rng.randint(2, 10)
        version = rng.choice((1, 2))
        unseated_count = 0 if version == 1 else rng.choice((0, rng.randrange(size)))
        self._state = state = _make_state(size, rng.choice((4, 7, 10)), version, unseated_count)
        self._is_unattended = rng.random() < 0.3
        self._rule = rule = reconvene.get_rule(state)
        if mutation.any_half:
            self._rule = _AnyHalfRule(*astuple(rule))
        ids = rng.sample(state.active, size)
        self._byzantine = ids[: rng.choice((0, max_faulty(len(state.tellers))))]
        self._equivocates = rng.random() < 0.4
        self._is_partitioned = rng.random() < 0.6
        self._hides_tellers = rng.random() < 0.5
        """Whether the partition of an unattended run is the worst one: between the tellers and all others."""
        self._proposal_step = rng.randrange(FAULT_STEPS) if rng.random() < 0.4 else TOTAL_STEPS
        """From when the old tellers have a block to vote on."""
        loss_rate = rng.choice((0, 0, 0.2, 0.5))
        self._members = [
            _Member(
                member_id,
                ReconveneCalls(state, self._rule),
                call_step=rng.randrange(3) if rng.random() < 0.8 else rng.randrange(FAULT_STEPS),
                crash_step=rng.choice((0, rng.randrange(FAULT_STEPS))) if rng.random() < loss_rate else TOTAL_STEPS,
            )
            for member_id in ids[len(self._byzantine) :]
        ]
        self._first_call_step = TOTAL_STEPS
        self._statements: list[SignedStatement] = []
        self._takeovers: dict[frozenset[bytes], tuple[SignedStatement, ...]] = {}
        self._step = 0
        self.coverage: Counter[str] = Counter()

    def run(self) -> None:
        """Simulate the run. Raises InvariantViolationError."""
        rng = self._rng
        sides = [self._members]
        for self._step in range(TOTAL_STEPS):
            if self._step == FAULT_STEPS:
                sides = [self._members]
            elif self._is_partitioned and self._step < FAULT_STEPS and rng.random() < (0.08 if self._step else 0.7):
                shuffled = rng.sample(self._members, len(self._members))
                cut = rng.randint(0, len(self._members))
                sides = [shuffled[:cut], shuffled[cut:]]
            if self._is_unattended and self._is_partitioned and self._step < FAULT_STEPS and self._hides_tellers:
                tellers = [member for member in self._members if member.member_id in self._state.tellers]
                sides = [tellers, [member for member in self._members if member not in tellers]]
            held_before = len(self._statements)
            for side in sides:
                self._run_step([member for member in side if self._step < member.crash_step], len(sides) > 1)
            if self._takeovers and self._step > FAULT_STEPS and len(self._statements) == held_before:
                break
        self._check_safety()
        self._check_liveness()

    def _run_step(self, online: list[_Member], is_partitioned: bool) -> None:
        """Deliver what the members of one partition hold to all of them, then let each act."""
        shared = 0
        for member in online:
            shared |= member.held
        heard = dict.fromkeys([*(member.member_id for member in online), *self._byzantine], self._step)
        for member in online:
            member.heard_step.update(heard)
            unseen = shared & ~member.held
            while unseen:
                self._receive(member, (unseen & -unseen).bit_length() - 1)
                unseen &= unseen - 1
        for member in online:
            self._deceive(member)
            known = len(self._takeovers)
            self._act(member)
            self.coverage["partitioned_takeover"] += is_partitioned and len(self._takeovers) > known

    def _receive(self, member: _Member, number: int) -> None:
        statement = self._statements[number]
        member.held |= 1 << number
        if statement.kind == RECONVENE:
            member.calls.add(statement, self._step * STEP_MS)
        elif statement.kind == HEARTBEAT:
            latest = member.announced.get(statement.member_id, (-1, b""))
            member.announced[statement.member_id] = max(latest, (number, statement.fields["group"]))
        else:
            member.votes[statement.kind].add(statement.member_id)

    def _publish(self, holder: _Member, statement: SignedStatement) -> None:
        self._statements.append(statement)
        self._receive(holder, len(self._statements) - 1)

    def _deceive(self, member: _Member) -> None:
        """Show a member a backdated call or a vote that the Byzantine members have withheld so far."""
        for liar in self._byzantine:
            may_call = bool(member.calls.calls) or not self._is_unattended  # A liar's first call is a person's.
            if may_call and liar not in member.calls.calls and self._rng.random() < 0.1:
                self._publish(member, _sign(RECONVENE, liar, parent=b"parent", updated_at_ms=0, group=b""))
            is_voter = self._step >= self._proposal_step and liar in self._state.tellers
            if is_voter and liar not in member.votes[ACCEPT] and self._rng.random() < 0.1:
                self._publish(member, _sign(ACCEPT, liar))

    def _act(self, member: _Member) -> None:
        """Do what the consensus engine does."""
        own_id = member.member_id
        calls = member.calls
        now_ms = self._step * STEP_MS
        quorum = quorum_size(len(self._state.tellers))
        is_stopped = calls.must_stop(own_id, now_ms) and not self._mutation.old_tellers_continue
        if own_id in self._state.tellers and self._step >= self._proposal_step and not is_stopped:
            for kind in (ACCEPT, FINAL):
                if own_id not in member.votes[kind] and (kind == ACCEPT or len(member.votes[ACCEPT]) >= quorum):
                    self._publish(member, _sign(kind, own_id))
        if len(member.votes[ACCEPT]) >= quorum:
            return  # The calls name an outdated block.

        def is_silent(member_id: bytes) -> bool:
            return self._step - member.heard_step.get(member_id, 0) >= SILENCE

        if own_id not in calls.calls and self._is_call_due(member, is_silent):
            self._first_call_step = min(self._first_call_step, self._step)
            self._publish(member, _sign(RECONVENE, own_id, parent=b"parent", updated_at_ms=now_ms, group=b""))
        group = calls.choose_group(now_ms, is_silent)
        if group is not None and own_id in group and calls.get_confirmed_group(own_id) is None:
            self._negotiate(member, group)
        proof = calls.build_proof(group)
        if group is not None and self._mutation.unconfirmed:
            proof = tuple(calls.calls[caller] for caller in group)
        callers = frozenset(call.member_id for call in proof)
        if own_id in callers and callers not in self._takeovers:
            self._record_takeover(member, callers, proof)

    def _is_call_due(self, member: _Member, is_silent: Callable[[bytes], bool]) -> bool:
        if self._step == member.call_step and not self._is_unattended:
            return True
        join_ms = member.calls.join_ms
        if join_ms is not None and join_ms <= self._step * STEP_MS:
            self.coverage["joined_call"] += 1
            return True
        if self._mutation.always_unprompted:
            tellers = self._state.tellers
            return sum(not is_silent(teller) for teller in tellers) < quorum_size(len(tellers))
        return can_call_unprompted(self._state, is_silent)

    def _negotiate(self, member: _Member, group: frozenset[bytes]) -> None:
        group_id = reconvene.hash_group(b"parent", group)
        calls = member.calls
        signers = [member.member_id, *(liar for liar in self._byzantine if liar in group)]
        for signer in signers:
            if member.get_announced(signer) != group_id:
                self._publish(member, _sign(HEARTBEAT, signer, group=group_id))
        if calls.can_confirm(group, member.get_announced, self._step * STEP_MS):
            for signer in signers:
                has_confirmed = any(self._iter_confirmations(signer))
                if not has_confirmed or (self._equivocates and signer in self._byzantine):
                    call = calls.calls[signer]
                    self._publish(member, replace(call, fields={**call.fields, "group": group_id}))

    def _iter_confirmations(self, member_id: bytes) -> Iterable[SignedStatement]:
        signed = (statement for statement in self._statements if statement.member_id == member_id)
        return (statement for statement in signed if statement.kind == RECONVENE and statement.fields["group"])

    # Invariants

    def _record_takeover(self, member: _Member, callers: frozenset[bytes], proof: tuple[SignedStatement, ...]) -> None:
        """Count a group as having taken over as soon as one honest member would sign for it."""
        size = len(self._state.members)
        count = len(callers)
        if self._mutation == ReconveneMutation():
            try:
                reconvene.check_confirmed(self._state, callers, proof)
            except ProtocolError as error:
                raise InvariantViolationError(f"unproved: {error}") from error
        is_two_of_three = size == 3 and self._state.rules_version > 1
        if self._step < self._first_call_step + (WAIT if 3 * count > 2 * size or is_two_of_three else MAJORITY_WAIT):
            # Since version 2, nobody waits for a group that every member has announced.
            group_id = reconvene.hash_group(b"parent", callers)
            heartbeats = (statement for statement in self._statements if statement.kind == HEARTBEAT)
            announcers = {statement.member_id for statement in heartbeats if statement.fields["group"] == group_id}
            if self._state.rules_version == 1 or len(announcers) < size:
                raise InvariantViolationError(f"early: {count} of {size} took over in step {self._step}")
        self._takeovers[callers] = proof
        self.coverage["unattended_takeover"] += self._is_unattended
        self.coverage["takeover_with_unseated_caller"] += not callers.isdisjoint(self._state.seats)
        self.coverage[
            "two_thirds" if 3 * count > 2 * size else "majority" if 2 * count > size else "half_with_senior"
        ] += 1
        for caller in member.calls.calls.keys() - callers:
            is_silent = self._step - member.heard_step.get(caller, 0) >= SILENCE
            self.coverage["silent_caller_left_out" if is_silent else "late_call_left_out"] += 1

    def _check_safety(self) -> None:
        for member in self._members:
            if len(list(self._iter_confirmations(member.member_id))) > 1:
                raise InvariantViolationError("false accusation: an honest member confirmed twice")
        if len(self._takeovers) > 1:
            witness = ReconveneCalls(self._state, self._rule)
            for proof in list(self._takeovers.values())[:2]:
                for statement in proof:
                    witness.add(statement, 0)
            if not any(is_equivocation(*pair) for pair in witness.list_double_confirmations()):
                raise InvariantViolationError("conflict: two groups took over, and no double signature proves why")
            self.coverage["proved_double_confirmation"] += 1
        tellers = set(self._state.tellers)
        finals = {statement.member_id for statement in self._statements if statement.kind == FINAL}
        if len(tellers & {*finals, *self._byzantine}) < quorum_size(len(tellers)):
            return
        self.coverage["old_tellers_finalized"] += 1
        if self._takeovers:
            shares_honest_teller = len(tellers) == len(self._state.members) and not self._byzantine
            is_guaranteed = shares_honest_teller or self._rule.is_partition_safe or self._is_unattended
            if is_guaranteed or not self._is_partitioned:
                raise InvariantViolationError("conflict: a group took over although the old tellers finalized a block")
            self.coverage["fork_outside_assumptions"] += 1

    def _check_liveness(self) -> None:
        survivors = {member.member_id for member in self._members if member.crash_step == TOTAL_STEPS}
        if self._takeovers or self._byzantine or self._proposal_step < TOTAL_STEPS:
            return
        # A call that was lost with its author, before it reached anyone, obliges nobody.
        is_called = any(member.calls.calls for member in self._members if member.member_id in survivors)
        if self._is_unattended and not is_called:
            has_quorum = len(survivors.intersection(self._state.tellers)) >= quorum_size(len(self._state.tellers))
            is_unprompted = self._rule.is_partition_safe and len(self._state.tellers) <= 3
            if is_unprompted and not has_quorum and 2 * len(survivors) > len(self._state.members):
                raise InvariantViolationError("stuck: most members remain, and no node has called")
        elif not self._rule.is_majority(survivors):
            self.coverage["minority_stopped"] += 1
        elif any(any(self._iter_confirmations(member.member_id)) for member in self._members):
            self.coverage["split_confirmations"] += 1  # A crash or partition in the very step of confirming.
        else:
            raise InvariantViolationError(f"stuck: {len(survivors)} of {len(self._state.members)} remain")


def run_reconvene_batch(
    first_seed: int, runs: int, mutation: ReconveneMutation | None = None
) -> tuple[Counter[str], dict[int, str]]:
    """Simulate consecutive seeds. Return how often each path was taken, and the violations by seed."""
    coverage = Counter[str]()
    violations = {}
    for seed in range(first_seed, first_seed + runs):
        run = ReconveneRun(seed, mutation or ReconveneMutation())
        try:
            run.run()
        except InvariantViolationError as error:
            violations[seed] = str(error)
        coverage += run.coverage
    return coverage, violations
