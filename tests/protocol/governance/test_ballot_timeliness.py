"""Which ballots count when a poll closes, and how the tellers' ballot lists are transmitted."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from itertools import permutations
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.errors import InternalError
from coopnode.protocol.governance import ballot_timeliness, statements
from coopnode.protocol.governance.ballot_timeliness import BallotList, BallotRef
from coopnode.protocol.governance.statements import SignedStatement
from coopnode.protocol.limits import BALLOT_LIST_PART_IDS, MAX_BALLOT_LIST_PARTS, MAX_EARLIER_BALLOTS, MAX_INT
from tests.protocol.builders import FAST_SETTINGS, MemberSigner, derive_bytes, make_member

POLL_ID = derive_bytes("poll")
TELLERS = [make_member(number) for number in range(1, 5)]
TELLER_IDS = frozenset(entry.member_id for entry in TELLERS)

# Selecting the ballots that count


def quorum_size(tellers: int) -> int:
    return tellers if tellers <= 3 else (tellers + (tellers - 1) // 3) // 2 + 1


@dataclass(frozen=True)
class VoterHistory:
    """The ballots a voter signed, in order, and which tellers received them."""

    honest: bool
    ballots: tuple[BallotRef, ...]
    timely: int
    """Number of ballots signed before the last honest teller closed the poll."""
    reached: tuple[frozenset[int], ...]
    """For each timely ballot, the honest tellers that received it in time."""


@dataclass(frozen=True)
class ClosedPoll:
    """A poll at its close: a quorum of ballot lists, at most f of them from Byzantine tellers."""

    tellers: int
    honest: int
    votes: tuple[VoterHistory, ...]
    lists: tuple[BallotList, ...]

    @property
    def ballots(self) -> dict[bytes, BallotRef | None]:
        return {entry.ballot_id: entry for vote in self.votes for entry in vote.ballots}


@st.composite
def voter_histories(draw: st.DrawFn, name: str, honest_tellers: int) -> VoterHistory:
    honest = draw(st.booleans())
    ballots: list[BallotRef] = []
    for number in range(draw(st.integers(1, 3))):
        earlier = tuple(entry.ballot_id for entry in reversed(ballots))
        order = (0, number)
        if not honest:
            order = (draw(st.integers(0, 1)), draw(st.integers(0, 1)))
            earlier = tuple(entry for entry in earlier if draw(st.booleans()))
        ballots.append(BallotRef(derive_bytes(f"{name} {number}"), derive_bytes(name)[:20], order, earlier))
    timely = draw(st.integers(0, len(ballots)))
    all_tellers = frozenset(range(honest_tellers))
    subsets = st.frozensets(st.integers(0, honest_tellers - 1))
    reached = tuple(draw(st.just(all_tellers) | subsets) for _ in range(timely))
    return VoterHistory(honest, tuple(ballots), timely, reached)


def listed_ballot_ids(teller: int, vote: VoterHistory) -> list[bytes]:
    """Return what an honest teller lists for one voter: the latest ballot, or all that tie for latest."""
    received = [entry for entry, reached in zip(vote.ballots, vote.reached, strict=False) if teller in reached]
    return [entry.ballot_id for entry in received if entry.order == max(other.order for other in received)]


@st.composite
def closed_polls(draw: st.DrawFn) -> ClosedPoll:
    tellers = draw(st.sampled_from([1, 3, 4, 5, 6, 7, 10, 13]))
    byzantine = (tellers - 1) // 3
    honest = tellers - byzantine
    votes = tuple(draw(voter_histories(name, honest)) for name in ("anna", "bert", "cora")[: draw(st.integers(1, 3))])
    signed = [entry.ballot_id for vote in votes for entry in vote.ballots]
    lists = [
        ballot_timeliness.make_ballot_list(entry for vote in votes for entry in listed_ballot_ids(teller, vote))
        for teller in range(honest)
    ]
    lists += [
        ballot_timeliness.make_ballot_list(entry for entry in signed if draw(st.booleans())) for _ in range(byzantine)
    ]
    return ClosedPoll(tellers, honest, votes, tuple(draw(st.permutations(lists))[: quorum_size(tellers)]))


def assert_count_is_safe(poll: ClosedPoll) -> None:
    """Assert that no late ballot counts and none that all honest tellers received in time is lost."""
    by_voter = {
        entry.voter: entry for entry in ballot_timeliness.select_ballots(poll.lists, poll.ballots, poll.tellers).counted
    }
    for vote in poll.votes:
        counted_ballot = by_voter.get(vote.ballots[0].voter)
        assert counted_ballot not in vote.ballots[vote.timely :]
        for ballot, reached in zip(vote.ballots, vote.reached, strict=False):
            if vote.honest and len(reached) == poll.honest:
                assert counted_ballot is not None
                assert counted_ballot.order >= ballot.order


@FAST_SETTINGS
@given(closed_polls())
def test_timely_ballots_count_and_late_ballots_do_not(poll: ClosedPoll) -> None:
    assert_count_is_safe(poll)


def make_scenario(*lists: str) -> ClosedPoll:
    """Return a closed poll with four tellers, given the lists of two honest tellers and a Byzantine one.

    Ballot 1 reached all honest tellers in time, ballot 5 only the first. Ballot 3 was signed after the close by a
    dishonest voter, with a revision between the other two.
    """
    first = BallotRef(derive_bytes(1), b"voter", (0, 1))
    fifth = BallotRef(derive_bytes(5), b"voter", (0, 5), (derive_bytes(1),))
    late = BallotRef(derive_bytes(3), b"voter", (0, 3))
    timely = [(first, frozenset({0, 1, 2})), (fifth, frozenset({0}))]
    listed = [(entry, reached) for entry, reached in timely if str(entry.order[1]) in "".join(lists)]
    vote = VoterHistory(
        honest="3" not in lists,
        ballots=(*(entry for entry, _ in listed), late),
        timely=len(listed),
        reached=tuple(reached for _, reached in listed),
    )
    return ClosedPoll(
        4,
        3,
        (vote,),
        tuple(ballot_timeliness.make_ballot_list(derive_bytes(int(entry)) for entry in names) for names in lists),
    )


def support_by_revision(ballots: list[BallotRef]) -> dict[bytes, list[bytes]]:
    return {entry.ballot_id: [other.ballot_id for other in ballots if other.order >= entry.order] for entry in ballots}


def support_self_only(ballots: list[BallotRef]) -> dict[bytes, list[bytes]]:
    return {entry.ballot_id: [entry.ballot_id] for entry in ballots}


@pytest.mark.parametrize(
    ("poll", "name", "mutant"),
    [
        pytest.param(make_scenario("", "", "3"), "support_threshold", lambda tellers: 1, id="one list suffices"),
        pytest.param(make_scenario("1", "1", ""), "support_threshold", quorum_size, id="all lists required"),
        pytest.param(
            make_scenario("5", "", "3"),
            "_get_supporting_ballots",
            support_by_revision,
            id="higher revisions support lower ones",
        ),
        pytest.param(
            make_scenario("5", "1", ""), "_get_supporting_ballots", support_self_only, id="ballot supports only itself"
        ),
    ],
)
def test_mutated_rule_admits_late_ballot_or_loses_timely_one(
    monkeypatch: pytest.MonkeyPatch, poll: ClosedPoll, name: str, mutant: Callable[..., Any]
) -> None:
    assert_count_is_safe(poll)
    monkeypatch.setattr(ballot_timeliness, name, mutant)
    with pytest.raises(AssertionError):
        assert_count_is_safe(poll)


@FAST_SETTINGS
@given(closed_polls(), st.randoms(use_true_random=False))
def test_selection_is_order_independent(poll: ClosedPoll, rng: Any) -> None:
    lists = list(poll.lists)
    ballots = list(poll.ballots.items())
    chosen = ballot_timeliness.select_ballots(lists, dict(ballots), poll.tellers)
    rng.shuffle(lists)
    rng.shuffle(ballots)
    assert ballot_timeliness.select_ballots(lists, dict(ballots), poll.tellers) == chosen
    counted = list(chosen.counted)
    rng.shuffle(counted)
    assert ballot_timeliness.hash_ballots(counted) == ballot_timeliness.hash_ballots(chosen.counted)


def make_ballot(name: str, voter: str, revision: int, *earlier: str) -> BallotRef:
    return BallotRef(derive_bytes(name), voter.encode(), (0, revision), tuple(map(derive_bytes, earlier)))


BALLOTS = [
    make_ballot("anna 1", "anna", 1),
    make_ballot("anna 2", "anna", 2, "anna 1"),
    make_ballot("anna 2 again", "anna", 2, "anna 1"),
    make_ballot("bert 1", "bert", 1),
    make_ballot("bert 2", "bert", 2, "anna 2", "bert 3"),
    make_ballot("bert 3", "bert", 3),
]
BALLOTS_BY_ID: dict[bytes, BallotRef | None] = {entry.ballot_id: entry for entry in BALLOTS}


def select_ballots(*descriptions: str) -> tuple[list[bytes], list[bytes]]:
    """Apply lists such as "anna 1, bert 1" with four tellers. Return (counted IDs, equivocating voters)."""
    lists = [
        ballot_timeliness.make_ballot_list(derive_bytes(entry) for entry in names.split(", ") if entry)
        for names in descriptions
    ]
    chosen = ballot_timeliness.select_ballots(lists, BALLOTS_BY_ID, 4)
    return [entry.ballot_id for entry in chosen.counted], list(chosen.equivocators)


def test_two_ballots_with_same_revision_do_not_count() -> None:
    assert select_ballots("anna 2, bert 1", "anna 2", "bert 1") == (
        [derive_bytes("anna 2"), derive_bytes("bert 1")],
        [],
    )
    assert select_ballots("anna 2, bert 1", "anna 2, anna 2 again", "bert 1") == ([derive_bytes("bert 1")], [b"anna"])
    # Neither is provably timely, but the earlier ballot that both reference is.
    assert select_ballots("anna 2", "anna 2 again", "anna 1") == ([derive_bytes("anna 1")], [])


def test_teller_lists_latest_ballot_of_each_voter() -> None:
    assert sorted(ballot_timeliness.select_latest_ballot_ids(reversed(BALLOTS))) == sorted(
        map(derive_bytes, ["anna 2", "anna 2 again", "bert 3"])
    )
    assert ballot_timeliness.select_latest_ballot_ids(BALLOTS[:2]) == [derive_bytes("anna 2")]


def test_ballot_cannot_support_other_voters_or_later_ballots() -> None:
    assert select_ballots("bert 2", "anna 2", "") == ([], [])
    assert select_ballots("bert 2", "bert 3", "") == ([], [])


def test_rejected_ballot_is_skipped() -> None:
    lists = [ballot_timeliness.make_ballot_list([derive_bytes("anna 1"), derive_bytes("anna 2")])] * 3
    assert ballot_timeliness.select_ballots(lists, BALLOTS_BY_ID, 4).counted == (BALLOTS[1],)
    assert ballot_timeliness.select_ballots(lists, {**BALLOTS_BY_ID, derive_bytes("anna 2"): None}, 4).counted == (
        BALLOTS[0],
    )


def test_unavailable_ballot_blocks_the_count() -> None:
    ballot_list = ballot_timeliness.make_ballot_list([derive_bytes("anna 1"), derive_bytes("a rumour")])
    assert ballot_timeliness.find_missing_ballots(ballot_list, BALLOTS_BY_ID) == (derive_bytes("a rumour"),)
    assert ballot_timeliness.find_missing_ballots(ballot_list, {**BALLOTS_BY_ID, derive_bytes("a rumour"): None}) == ()
    with pytest.raises(InternalError):
        ballot_timeliness.select_ballots([ballot_list], BALLOTS_BY_ID, 4)


def test_selection_scales_to_many_ballots_from_one_voter() -> None:
    ballots = [
        BallotRef(derive_bytes(number), b"voter", (0, number), (derive_bytes(number - 1),)) for number in range(20_000)
    ]
    lists = [ballot_timeliness.make_ballot_list(entry.ballot_id for entry in ballots)] * 2
    assert ballot_timeliness.select_ballots(lists, {entry.ballot_id: entry for entry in ballots}, 4).counted == (
        ballots[-1],
    )


def test_ballot_root_hashes_ids_in_voter_order() -> None:
    zoe = make_ballot("a", "zoe", 1)
    abe = make_ballot("z", "abe", 1)
    assert ballot_timeliness.hash_ballots([zoe, abe]) == hashlib.sha256(derive_bytes("z") + derive_bytes("a")).digest()
    assert ballot_timeliness.hash_ballots([]) == hashlib.sha256(b"").digest()


# Ballot statements


def test_ballot_references_earlier_ballots() -> None:
    current: SignedStatement | None = None
    earlier: list[bytes] = []
    for revision in range(1, MAX_EARLIER_BALLOTS + 4):
        fields: dict[str, Any] = {
            "proposal": POLL_ID,
            "choice": "yes",
            "earlier": ballot_timeliness.build_earlier_field(current),
        }
        current = TELLERS[0].sign_statement(statements.BALLOT, revision=revision, **fields)
        view = ballot_timeliness.make_ballot_ref(current)
        assert view == BallotRef(current.statement_id, TELLERS[0].member_id, (0, revision), tuple(earlier))
        earlier = [current.statement_id, *earlier][:MAX_EARLIER_BALLOTS]


def test_earlier_references_are_optional() -> None:
    plain = TELLERS[0].sign_statement(statements.BALLOT, proposal=POLL_ID, choice="yes")
    assert ballot_timeliness.make_ballot_ref(plain).earlier == ()
    assert ballot_timeliness.build_earlier_field(plain) == plain.statement_id


# Transmitting ballot lists


def make_ids(first: int, end: int) -> list[bytes]:
    return [derive_bytes(number) for number in range(first, end)]


def sign_list(
    teller: MemberSigner,
    ballot_ids: Iterable[bytes],
    bases: Iterable[BallotList] = (),
    revision: int = 1,
    **changes: Any,
) -> list[SignedStatement]:
    parts = ballot_timeliness.encode_list_parts(ballot_ids, bases, poll=POLL_ID, count_index=1)
    return [teller.sign_statement(statements.BALLOT_LIST, revision=revision, **{**part, **changes}) for part in parts]


@pytest.mark.parametrize("number", [0, 1, BALLOT_LIST_PART_IDS, BALLOT_LIST_PART_IDS + 1, 2 * BALLOT_LIST_PART_IDS + 1])
def test_list_is_split_into_parts_and_reassembled(number: int) -> None:
    published = sign_list(TELLERS[0], reversed(make_ids(0, number)))
    assert len(published) == max(1, -(-number // BALLOT_LIST_PART_IDS))
    assert ballot_timeliness.assemble_ballot_lists(reversed(published), TELLER_IDS) == {
        TELLERS[0].member_id: ballot_timeliness.make_ballot_list(make_ids(0, number))
    }
    assert not ballot_timeliness.assemble_ballot_lists(published[1:], TELLER_IDS)
    assert not ballot_timeliness.assemble_ballot_lists(published, TELLER_IDS - {TELLERS[0].member_id})


def test_largest_part_fits_in_a_statement() -> None:
    base = ballot_timeliness.make_ballot_list(make_ids(0, BALLOT_LIST_PART_IDS + 1))
    longest: dict[str, Any] = {
        "epoch": 2**48,
        "revision": MAX_INT,
        "parts": MAX_BALLOT_LIST_PARTS,
        "part": MAX_BALLOT_LIST_PARTS - 1,
        "count_index": 15,
    }
    names = [derive_bytes("another"), *base.ids[: BALLOT_LIST_PART_IDS // 2 + 2]]
    (change,) = ballot_timeliness.encode_list_parts(
        [*names, *make_ids(1_000, 1_251)],
        [ballot_timeliness.make_ballot_list([*names, *make_ids(2_000, 2_249)])],
        poll=POLL_ID,
        count_index=1,
    )
    assert len(change["ids"] + change["removed_ids"]) == BALLOT_LIST_PART_IDS * ballot_timeliness.ID_BYTES
    for part in (change, ballot_timeliness.encode_list_parts(base.ids, poll=POLL_ID, count_index=1)[0]):
        TELLERS[0].sign_statement(
            statements.BALLOT_LIST, **{**part, **longest, "count": MAX_BALLOT_LIST_PARTS * BALLOT_LIST_PART_IDS}
        )


def test_long_list_is_sent_as_delta_to_nearest_base() -> None:
    plain = make_ids(0, 700)
    far = make_ids(10, 700)
    near = [*make_ids(3, 700), derive_bytes("another")]
    bases = [ballot_timeliness.make_ballot_list(entry) for entry in (far, near, make_ids(5_000, 5_400))]
    published = [
        sign_list(TELLERS[0], near),
        sign_list(TELLERS[1], plain, bases),
        sign_list(TELLERS[2], make_ids(0, 701), [ballot_timeliness.make_ballot_list(plain)]),
    ]
    assert [len(entry) for entry in published] == [2, 1, 1]
    assert published[1][0].fields["base"] == bases[1].list_hash
    assert published[1][0].fields["removed_ids"] == derive_bytes("another")
    assert len(published[1][0].signed.to_bytes()) < 500
    expected = {
        TELLERS[0].member_id: bases[1],
        TELLERS[1].member_id: ballot_timeliness.make_ballot_list(plain),
        TELLERS[2].member_id: ballot_timeliness.make_ballot_list(make_ids(0, 701)),
    }
    for order in permutations(published):
        assert (
            ballot_timeliness.assemble_ballot_lists([entry for parts in order for entry in parts], TELLER_IDS)
            == expected
        )
    # Lists encoded as deltas cannot be read without their base list.
    assert not ballot_timeliness.assemble_ballot_lists(published[1] + published[2], TELLER_IDS)


def test_list_without_similar_base_is_sent_in_full() -> None:
    published = sign_list(TELLERS[0], make_ids(0, 700), [ballot_timeliness.make_ballot_list(make_ids(1_000, 1_700))])
    assert len(published) == 2
    assert "base" not in published[0].fields


def test_later_list_replaces_earlier_one() -> None:
    long = sign_list(TELLERS[0], make_ids(0, 1_100))
    short = sign_list(TELLERS[0], make_ids(5, 10), revision=2)
    expected = {TELLERS[0].member_id: ballot_timeliness.make_ballot_list(make_ids(5, 10))}
    assert (
        ballot_timeliness.assemble_ballot_lists(long + short, TELLER_IDS)
        == ballot_timeliness.assemble_ballot_lists(short + long, TELLER_IDS)
        == expected
    )
    assert ballot_timeliness.assemble_ballot_lists([*short, *long[1:]], TELLER_IDS) == expected
    latest = sign_list(TELLERS[0], make_ids(0, 1_101), revision=3)
    assert not ballot_timeliness.assemble_ballot_lists([*short, *long[1:], latest[0]], TELLER_IDS)
    assert ballot_timeliness.assemble_ballot_lists(short + long + latest, TELLER_IDS) == {
        TELLERS[0].member_id: ballot_timeliness.make_ballot_list(make_ids(0, 1_101))
    }


def test_conflicting_lists_resolve_deterministically() -> None:
    first = sign_list(TELLERS[0], make_ids(0, 1))
    second = sign_list(TELLERS[0], make_ids(1, 2))
    winner = max(first + second, key=lambda statement: statement.statement_id)
    collected = ballot_timeliness.assemble_ballot_lists(first + second, TELLER_IDS)
    assert collected == ballot_timeliness.assemble_ballot_lists(second + first, TELLER_IDS)
    assert collected[TELLERS[0].member_id].list_hash == winner.fields["list_hash"]


@pytest.mark.parametrize(
    "lie",
    [{"list_hash": bytes(32)}, {"count": 6}, {"parts": 2}, {"part": 1}, {"base": bytes(32)}, {"ids": derive_bytes(1)}],
)
def test_inconsistent_parts_yield_no_list(lie: dict[str, Any]) -> None:
    assert ballot_timeliness.assemble_ballot_lists(sign_list(TELLERS[0], make_ids(0, 5)), TELLER_IDS)
    assert not ballot_timeliness.assemble_ballot_lists(sign_list(TELLERS[0], make_ids(0, 5), **lie), TELLER_IDS)
