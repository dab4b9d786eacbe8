"""Tests for a single teller's Simplex voting and finalization rules.

See tests/faults/consensus for multi-teller runs.
"""

from __future__ import annotations

import itertools

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import InternalError
from coopnode.protocol.governance import simplex
from coopnode.protocol.governance.simplex import (
    BlockProposal,
    ConsensusVote,
    FinalizedChain,
    SimplexConsensus,
    VoteKind,
    max_faulty,
    quorum_size,
    select_witnesses,
)
from coopnode.protocol.limits import MAX_PROPOSALS_PER_SLOT, MAX_SLOT_TIMEOUT_MS, MAX_SLOTS_AHEAD, SLOT_TIMEOUT_MS

TELLERS = "DABC"
"""A leads slot 1, B slot 2, C slot 3 and D slot 4."""
TELLER_IDS = tuple(name.encode() for name in TELLERS)


def make_engine(me: str | None = "A", tellers: str = TELLERS) -> SimplexConsensus:
    return SimplexConsensus([name.encode() for name in tellers], 0, b"coop", None if me is None else me.encode())


def make_proposal(
    block: str, slot: int, parent: str = "coop", tellers: str = TELLERS, *, kind: str = "work"
) -> BlockProposal:
    """Return a block proposal by the slot's leader. `kind` is "work", "empty" or "stop"."""
    leader = tellers[slot % len(tellers)]
    return BlockProposal(block.encode(), slot, parent.encode(), leader.encode(), kind == "empty", kind == "stop")


def parse_votes(text: str) -> list[ConsensusVote]:
    """Parse vote notation: "ABC accept 1 p" is three votes."""
    names, kind, slot, *block = text.split()
    return [
        ConsensusVote(name.encode(), VoteKind(kind), int(slot), block[0].encode() if block else None) for name in names
    ]


def receive_votes(engine: SimplexConsensus, *texts: str) -> None:
    for vote in itertools.chain.from_iterable(map(parse_votes, texts)):
        assert engine.add_vote(vote)


def drain_votes(engine: SimplexConsensus, now_ms: int = 0, *, is_pending: bool = True) -> list[str]:
    """Cast every vote the engine is ready to sign and return them in vote notation."""
    signed = []
    while (vote := engine.next_vote(now_ms, is_pending=is_pending)) is not None:
        assert engine.add_vote(vote)
        signed.append(f"{vote.kind} {vote.slot}" + ("" if vote.block_id is None else f" {vote.block_id.decode()}"))
    return signed


# Quorums


def test_quorum_sizes_match_specification() -> None:
    assert [quorum_size(m) for m in (1, 2, 3, 4, 5, 6, 7, 10, 13)] == [1, 2, 3, 3, 4, 4, 5, 7, 9]
    assert [max_faulty(m) for m in (1, 3, 4, 6, 7, 10, 13)] == [0, 0, 1, 1, 2, 3, 4]


def test_quorums_intersect_and_honest_tellers_form_one() -> None:
    for m in range(1, 500):
        assert 2 * quorum_size(m) - m > max_faulty(m)
        assert quorum_size(m) <= m - max_faulty(m)
        assert quorum_size(m) - max_faulty(m) > max_faulty(m)  # So a proposal with a quorum is always retained.


def test_empty_or_duplicate_teller_list_is_an_error() -> None:
    for tellers in ("", "ABA"):
        with pytest.raises(InternalError):
            make_engine("A", tellers)


# A single block


def test_block_is_accepted_then_finalized() -> None:
    engine = make_engine()
    assert engine.add_proposal(make_proposal("p", 1))
    assert drain_votes(engine) == ["accept 1 p"]
    receive_votes(engine, "B accept 1 p")
    assert (engine.slot, engine.get_parent_id()) == (1, b"coop")
    receive_votes(engine, "C accept 1 p")
    assert (engine.slot, engine.get_parent_id()) == (2, b"p")
    assert drain_votes(engine) == ["final 1 p"]
    receive_votes(engine, "B final 1 p")
    assert engine.get_finalized_chain() is None
    receive_votes(engine, "D final 1 p")
    assert engine.get_finalized_chain() == FinalizedChain(1, (b"p",), (), (b"D", b"A", b"B"), False)
    engine = SimplexConsensus(TELLER_IDS, 1, b"p", b"A")
    assert (engine.slot, engine.get_parent_id(), engine.get_finalized_chain()) == (2, b"p", None)
    assert not engine.add_vote(parse_votes("C final 1 p")[0])


def test_two_tellers_must_both_agree() -> None:
    engine = make_engine("A", "AB")
    engine.add_proposal(make_proposal("p", 1, tellers="AB"))
    receive_votes(engine, "B accept 1 p")
    assert engine.slot == 1
    assert drain_votes(engine) == ["accept 1 p", "final 1 p"]
    assert engine.get_finalized_chain() is None
    receive_votes(engine, "B final 1 p")
    assert engine.get_finalized_chain() is not None


def test_single_teller_finalizes_alone() -> None:
    engine = make_engine("A", "A")
    assert engine.can_propose(0, is_pending=True)
    engine.add_proposal(make_proposal("p", 1, tellers="A"))
    assert drain_votes(engine) == ["accept 1 p", "final 1 p"]
    assert engine.get_finalized_chain() == FinalizedChain(1, (b"p",), (), (b"A",), False)


def test_teller_accepts_one_block_per_slot() -> None:
    engine = make_engine("B")
    engine.add_proposal(make_proposal("p", 1))
    engine.add_proposal(make_proposal("other", 1))
    assert drain_votes(engine) == ["accept 1 p"]


def test_early_block_is_not_accepted_yet() -> None:
    engine = make_engine("B")
    engine.add_proposal(make_proposal("p", 1))
    assert engine.next_vote(0, is_pending=False, can_accept=lambda block_id: block_id != b"p") is None
    assert drain_votes(engine) == ["accept 1 p"]


def test_teller_waits_for_the_others_only_while_it_would_still_accept_the_block() -> None:
    engine = make_engine("B")
    engine.add_proposal(make_proposal("p", 1))
    assert drain_votes(engine) == ["accept 1 p"]
    for now_ms in (0, 10**9):
        assert engine.next_vote(now_ms, is_pending=False, can_accept=lambda _: True) is None
    assert engine.next_vote(10**9, is_pending=False, can_accept=lambda _: False) is None
    vote = engine.next_vote(2 * 10**9, is_pending=False, can_accept=lambda _: False)
    assert vote == ConsensusVote(b"B", VoteKind.SKIP, 1, None)


def test_teller_that_voted_final_accepts_the_block_however_late() -> None:
    """After a restore it may lack its accept vote, and it cannot skip the slot."""
    engine = make_engine("B")
    engine.add_proposal(make_proposal("p", 1))
    receive_votes(engine, "B final 1 p")
    vote = engine.next_vote(0, is_pending=False, can_accept=lambda _: False)
    assert vote == ConsensusVote(b"B", VoteKind.ACCEPT, 1, b"p")


def test_non_teller_follows_without_voting() -> None:
    for me in ("Z", None):
        engine = make_engine(me)
        engine.add_proposal(make_proposal("p", 1))
        receive_votes(engine, "ABC accept 1 p", "ABC final 1 p")
        assert drain_votes(engine, 10**9) == []
        assert not engine.can_propose(0, is_pending=True)
        assert engine.get_finalized_chain() is not None
        assert not engine.add_vote(ConsensusVote(b"Z", VoteKind.SKIP, 2, None))


def test_final_vote_does_not_require_own_accept_vote() -> None:
    """Otherwise Byzantine tellers that accept at once and withhold final votes could end each slot too early."""
    engine = make_engine("C")
    receive_votes(engine, "ABD accept 1 p")
    engine.add_proposal(make_proposal("p", 1))
    assert drain_votes(engine) == ["final 1 p"]


def test_final_vote_is_cast_after_leaving_the_slot() -> None:
    engine = make_engine("C")
    engine.add_proposal(make_proposal("p", 1))
    engine.add_proposal(make_proposal("next", 2, "p"))
    receive_votes(engine, "ABD accept 1 p", "ABD accept 2 next")
    assert engine.slot == 3
    assert drain_votes(engine) == ["final 1 p", "final 2 next"]


# Skipping


def test_timed_out_slot_is_skipped_by_a_quorum() -> None:
    engine = make_engine("B")
    assert drain_votes(engine, 1_000) == []
    assert engine.next_deadline() == 1_000 + SLOT_TIMEOUT_MS
    assert drain_votes(engine, 999 + SLOT_TIMEOUT_MS) == []
    assert drain_votes(engine, 1_000 + SLOT_TIMEOUT_MS) == ["skip 1"]
    assert engine.next_deadline() is None
    receive_votes(engine, "C skip 1")
    assert engine.slot == 1
    receive_votes(engine, "D skip 1")
    assert (engine.slot, engine.get_parent_id()) == (2, b"coop")


def test_slot_timeout_backs_off_until_a_block_is_finalized() -> None:
    engine = make_engine("A")
    deadlines = []
    for slot in range(1, 9):
        drain_votes(engine, 0)
        deadlines.append(engine.next_deadline())
        receive_votes(engine, f"BCD skip {slot}")
    assert deadlines == [SLOT_TIMEOUT_MS << n for n in range(5)] + [MAX_SLOT_TIMEOUT_MS] * 3
    engine = SimplexConsensus(TELLER_IDS, 8, b"p", b"A")
    drain_votes(engine, 0)
    assert engine.next_deadline() == SLOT_TIMEOUT_MS


def test_teller_joins_skip_after_f_plus_one_skip_votes() -> None:
    engine = make_engine("B")
    receive_votes(engine, "C skip 1")
    assert drain_votes(engine, is_pending=False) == []
    receive_votes(engine, "D skip 1")
    assert drain_votes(engine, is_pending=False) == ["skip 1"]


def test_timer_does_not_run_while_idle() -> None:
    engine = make_engine("C")
    assert drain_votes(engine, 0, is_pending=False) == []
    assert engine.next_deadline() is None
    receive_votes(engine, "D skip 1")  # One Byzantine teller cannot start the timer.
    assert drain_votes(engine, 0, is_pending=False) == []
    assert engine.next_deadline() is None
    receive_votes(engine, "A accept 1 unseen")  # Of two voters, at least one is honest.
    assert drain_votes(engine, 0, is_pending=False) == []
    assert engine.next_deadline() == SLOT_TIMEOUT_MS

    engine = make_engine("C")
    drain_votes(engine, 0)
    drain_votes(engine, 2_000, is_pending=False)
    drain_votes(engine, 5_000)
    assert engine.next_deadline() == 5_000 + SLOT_TIMEOUT_MS


def test_proposal_starts_the_timer() -> None:
    engine = make_engine("C")
    engine.add_proposal(make_proposal("p", 1))
    assert engine.next_vote(0, is_pending=False, can_accept=lambda _: False) is None
    assert engine.next_deadline() == SLOT_TIMEOUT_MS


def test_no_accept_after_skip_and_no_skip_after_final() -> None:
    engine = make_engine("C")
    assert drain_votes(engine) + drain_votes(engine, SLOT_TIMEOUT_MS) == ["skip 1"]
    engine.add_proposal(make_proposal("p", 1))
    assert drain_votes(engine, SLOT_TIMEOUT_MS) == []
    receive_votes(engine, "ABD accept 1 p")
    assert drain_votes(engine, SLOT_TIMEOUT_MS) == []

    engine = make_engine("C")
    receive_votes(
        engine, "C final 1 p", "ABD skip 1"
    )  # After a restart, the other tellers' accept votes may be missing for a while.
    assert drain_votes(engine, 10**9) == []
    engine = make_engine("C")
    receive_votes(engine, "C final 1 p", "AB skip 1")
    assert drain_votes(engine, 10**9) == []


@pytest.mark.parametrize("dissent", ["B skip 1", "B accept 1 q"])
def test_skip_vote_follows_accept_vote_only_after_dissent(dissent: str) -> None:
    engine = make_engine("C")
    engine.add_proposal(make_proposal("p", 1))
    receive_votes(engine, "A accept 1 p")
    assert drain_votes(engine) + drain_votes(engine, MAX_SLOT_TIMEOUT_MS) == ["accept 1 p"]
    receive_votes(engine, dissent)
    assert drain_votes(engine, MAX_SLOT_TIMEOUT_MS) == []
    assert drain_votes(engine, MAX_SLOT_TIMEOUT_MS + SLOT_TIMEOUT_MS) == ["skip 1"]


def test_last_of_two_tellers_to_skip_waits_for_the_next_leader() -> None:
    """B leads slot 1 and A slot 2."""
    last = make_engine("B", "AB")
    receive_votes(last, "A skip 1")
    assert drain_votes(last) + drain_votes(last, MAX_SLOT_TIMEOUT_MS) == ["skip 1"]

    first = make_engine("B", "AB")
    receive_votes(first, "BAB skip 1")
    assert drain_votes(first) + drain_votes(first, MAX_SLOT_TIMEOUT_MS) == ["skip 2"]


# Parent selection


def test_parent_is_latest_block_with_a_quorum() -> None:
    engine = make_engine("C")
    engine.add_proposal(make_proposal("p", 1))
    receive_votes(engine, "ABD accept 1 p", "ABD skip 2")
    assert (engine.slot, engine.get_parent_id()) == (3, b"p")
    engine.add_proposal(make_proposal("next", 3, "p"))
    assert drain_votes(engine) == ["final 1 p", "accept 3 next"]


def test_block_may_bypass_only_skipped_slots() -> None:
    engine = make_engine("D")
    engine.add_proposal(make_proposal("p", 1))
    receive_votes(engine, "ABC accept 1 p")
    engine.add_proposal(make_proposal("next", 2))
    assert drain_votes(engine) == ["final 1 p"]
    receive_votes(engine, "ABC skip 1")  # This takes more than one Byzantine teller; it only exercises the rule.
    assert drain_votes(engine) == ["accept 2 next"]


def test_block_is_not_accepted_until_parent_has_a_quorum() -> None:
    engine = make_engine("D")
    engine.add_proposal(make_proposal("p", 1))
    receive_votes(engine, "AB accept 1 p", "ABC skip 1")
    engine.add_proposal(make_proposal("next", 2, "p"))
    engine.add_proposal(make_proposal("orphan", 2, "unknown"))
    engine.add_proposal(make_proposal("backwards", 2, "later"))
    engine.add_proposal(make_proposal("later", 3, "coop"))
    receive_votes(engine, "ABC accept 3 later")
    assert drain_votes(engine) == ["final 3 later"]
    receive_votes(engine, "C accept 1 p")
    assert drain_votes(engine) == ["final 1 p", "accept 2 next"]


def test_finalizing_a_block_finalizes_its_ancestors() -> None:
    engine = make_engine(None)
    receive_votes(engine, "ABC final 3 last")
    engine.add_proposal(make_proposal("last", 3, "p"))
    assert engine.get_finalized_chain() is None
    engine.add_proposal(make_proposal("p", 1))
    assert engine.get_finalized_chain() == FinalizedChain(3, (b"p", b"last"), (), (b"A", b"B", b"C"), False)
    receive_votes(engine, "ABC final 1 p")
    assert engine.get_finalized_chain() == FinalizedChain(3, (b"p", b"last"), (), (b"A", b"B", b"C"), False)
    engine = SimplexConsensus(TELLER_IDS, 1, b"p", None)  # A peer has proved finality only up to this block.
    receive_votes(engine, "ABC final 3 last")
    engine.add_proposal(make_proposal("last", 3, "p"))
    assert engine.get_finalized_chain() == FinalizedChain(3, (b"last",), (), (b"A", b"B", b"C"), False)


def test_replayed_own_votes_still_bind_after_a_finalized_block() -> None:
    engine = SimplexConsensus(TELLER_IDS, 1, b"p", b"A")
    receive_votes(engine, "A final 2 q", "BC skip 2")
    assert drain_votes(engine, 10**9) == []


# Teller changes


def test_only_empty_blocks_follow_a_teller_change() -> None:
    engine = make_engine("C")
    engine.add_proposal(make_proposal("stop", 1, kind="stop"))
    assert not engine.is_teller_change_pending()
    receive_votes(engine, "ABD accept 1 stop")
    assert engine.is_teller_change_pending()
    engine.add_proposal(make_proposal("work", 2, "stop"))
    assert drain_votes(engine) == ["final 1 stop"]
    engine.add_proposal(make_proposal("empty", 2, "stop", kind="empty"))
    assert drain_votes(engine) == ["accept 2 empty"]
    receive_votes(engine, "ABD accept 2 empty")
    assert engine.is_teller_change_pending()
    assert not engine.can_propose(0, is_pending=True)
    receive_votes(engine, "ABD final 2 empty")
    assert engine.get_finalized_chain() == FinalizedChain(1, (b"stop",), (b"empty",), (b"D", b"A", b"B"), True)


# Proposing


def test_leader_proposes_once_and_only_with_pending_actions() -> None:
    engine = make_engine("A")
    assert engine.get_leader(1) == b"A"
    assert not engine.can_propose(0, is_pending=False)
    assert engine.can_propose(0, is_pending=True)
    engine.add_proposal(make_proposal("p", 1))
    assert not engine.can_propose(0, is_pending=True)
    assert not make_engine("B").can_propose(0, is_pending=True)


def test_leader_does_not_propose_after_skipping() -> None:
    engine = make_engine("A")
    receive_votes(engine, "A skip 1")
    assert not engine.can_propose(0, is_pending=True)


def test_leader_proposes_empty_block_when_final_votes_are_missing() -> None:
    engine = make_engine("B")
    engine.add_proposal(make_proposal("p", 1))
    receive_votes(engine, "ACD accept 1 p")
    assert drain_votes(engine, 1_000, is_pending=False) == ["final 1 p"]
    assert engine.next_deadline() == 1_000 + SLOT_TIMEOUT_MS
    assert not engine.can_propose(999 + SLOT_TIMEOUT_MS, is_pending=False)
    assert engine.can_propose(1_000 + SLOT_TIMEOUT_MS, is_pending=False)
    assert drain_votes(engine, 1_000 + SLOT_TIMEOUT_MS, is_pending=False) == []
    assert engine.next_deadline() == 1_000 + 2 * SLOT_TIMEOUT_MS


# Restarts and restores


def test_own_votes_for_distant_slots_are_reloaded_after_restart() -> None:
    far = 4 * MAX_SLOTS_AHEAD + 2
    engine = make_engine("C")
    assert not engine.add_vote(parse_votes(f"B accept {far} p")[0])
    assert not engine.add_proposal(make_proposal("p", far, "coop"))
    receive_votes(engine, f"C accept {far} p")
    for slot in range(1, far):
        receive_votes(engine, f"ABD skip {slot}")
    engine.add_proposal(make_proposal("other", far))
    assert engine.slot == far
    assert drain_votes(engine) == []


def test_observer_follows_without_voting() -> None:
    engine = make_engine(None)
    assert not engine.can_propose(0, is_pending=True)
    engine.add_proposal(make_proposal("p", 1))
    receive_votes(engine, "BCD accept 1 p")
    assert drain_votes(engine, 10**9) == []
    receive_votes(engine, "BCD final 1 p")
    assert engine.get_finalized_chain() is not None


def test_lost_accept_vote_is_recast_if_own_final_vote_is_recovered() -> None:
    """Of three tellers, A was restored from backup. The others got A's final vote but not its accept; B has skipped."""
    engine = make_engine("A", "ABC")
    engine.add_proposal(make_proposal("other", 1, tellers="ABC"))
    engine.add_proposal(make_proposal("p", 1, tellers="ABC"))
    receive_votes(engine, "A final 1 p", "BC accept 1 p", "B skip 1")
    assert drain_votes(engine) == ["accept 1 p"]
    assert engine.slot == 2


# Evidence


@pytest.mark.parametrize(
    ("first", "second"),
    [
        ("B accept 1 p", "B accept 1 q"),
        ("B final 1 p", "B final 1 q"),
        ("B final 1 p", "B skip 1"),
        ("B skip 1", "B final 1 p"),
    ],
)
def test_conflicting_votes_are_evidence(first: str, second: str) -> None:
    engine = make_engine()
    receive_votes(engine, first, second, second, "B accept 2 x", "B accept 2 y")
    assert engine.evidence == ((parse_votes(first)[0], parse_votes(second)[0]),)


def test_honest_vote_combinations_are_not_evidence() -> None:
    engine = make_engine()
    receive_votes(
        engine, "B accept 1 p", "B skip 1", "C accept 1 p", "C final 1 q", "D skip 1", "D skip 1", "D accept 2 p"
    )
    assert engine.evidence == ()


# Bounded memory


def test_proposal_from_non_leader_is_ignored() -> None:
    engine = make_engine("B")
    assert not engine.add_proposal(BlockProposal(b"p", 1, b"coop", b"B", False, False))
    assert engine.add_proposal(make_proposal("p", 1))
    assert engine.add_proposal(make_proposal("p", 1))


def flood_with_proposals(engine: SimplexConsensus) -> None:
    """Have A propose more blocks than a teller retains, and D accept all of them."""
    for number in range(3 * MAX_PROPOSALS_PER_SLOT):
        assert engine.add_proposal(make_proposal(f"page{number}", 1)) == (number < MAX_PROPOSALS_PER_SLOT)
    for number in reversed(range(3 * MAX_PROPOSALS_PER_SLOT)):
        engine.add_vote(parse_votes(f"D accept 1 page{number}")[0])


def test_proposal_flood_does_not_stall_honest_teller() -> None:
    engine = make_engine("B")
    flood_with_proposals(engine)
    last = f"page{MAX_PROPOSALS_PER_SLOT}"
    assert not engine.add_vote(parse_votes(f"D accept 1 {last}")[0])
    assert not engine.add_proposal(make_proposal(last, 1))
    receive_votes(engine, f"AC accept 1 {last}")
    assert engine.add_proposal(make_proposal(last, 1))
    assert engine.slot == 1
    receive_votes(engine, f"D accept 1 {last}")  # The resent vote is now recorded.
    assert (engine.slot, engine.get_parent_id()) == (2, last.encode())


def test_proposal_flood_stalls_teller_without_limit_exception(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(
        simplex, "can_store_proposal", lambda retained, accepted_by, m: retained < MAX_PROPOSALS_PER_SLOT
    )
    engine = make_engine("B")
    flood_with_proposals(engine)
    receive_votes(engine, f"AC accept 1 page{MAX_PROPOSALS_PER_SLOT}")
    assert not engine.add_proposal(make_proposal(f"page{MAX_PROPOSALS_PER_SLOT}", 1))


def test_votes_too_far_ahead_are_dropped() -> None:
    engine = make_engine("B")
    assert engine.add_vote(parse_votes(f"C skip {1 + MAX_SLOTS_AHEAD}")[0])
    assert not engine.add_vote(parse_votes(f"C skip {2 + MAX_SLOTS_AHEAD}")[0])


# Order independence

HISTORY: list[BlockProposal | ConsensusVote] = [
    make_proposal("p", 1),
    make_proposal("rival", 1),
    make_proposal("next", 3, "p"),
    make_proposal("last", 4, "next", kind="stop"),
    make_proposal("empty", 5, "last", kind="empty"),
    *itertools.chain.from_iterable(
        map(
            parse_votes,
            (
                "ABD accept 1 p",
                "CD accept 1 rival",
                "C skip 1",
                "ABCD skip 2",
                "ABC accept 3 next",
                "AB final 1 p",
                "ACD accept 4 last",
                "ABCD accept 5 empty",
                "ABC final 5 empty",
                "A final 4 last",
            ),
        )
    ),
]


@given(st.permutations(HISTORY), st.sampled_from("ABCD"))
def test_state_is_independent_of_message_order(order: list[BlockProposal | ConsensusVote], me: str) -> None:
    engine = make_engine(me)
    for message in order:
        assert engine.add_proposal(message) if isinstance(message, BlockProposal) else engine.add_vote(message)
    assert engine.slot == 6
    assert engine.get_parent_id() == b"empty"
    assert engine.get_finalized_chain() == FinalizedChain(
        4, (b"p", b"next", b"last"), (b"empty",), (b"A", b"B", b"C"), True
    )
    assert {first.teller for first, _ in engine.evidence} == {b"D"}
    expected = {
        "A": {"final 3 next"},
        "B": {"final 3 next", "final 4 last"},
        "C": {"final 3 next", "final 4 last"},
        "D": {"final 1 p", "final 3 next", "final 4 last", "final 5 empty"},
    }
    assert set(drain_votes(engine)) == expected[me]


def test_restored_tellers_repeat_votes_only_if_the_others_lack_a_quorum() -> None:
    tellers = [b"a", b"b", b"c", b"d"]
    assert select_witnesses(tellers, [b"a"]) is None
    assert select_witnesses(tellers, [b"a", b"b"]) == frozenset([b"c", b"d"])
