"""Questions and ballots, mostly from the point of view of a cheating voter."""

from __future__ import annotations

from collections.abc import Collection

import pytest
from msgspec.structs import replace

from coopnode.protocol.crypto.belenios.ballots import check_ballot, get_credential, make_ballot
from coopnode.protocol.crypto.belenios.election import (
    Election,
    Question,
    make_approval_question,
    make_histogram_question,
    make_yes_no_question,
)
from coopnode.protocol.crypto.belenios.group import GENERATOR, IDENTITY, add
from coopnode.protocol.crypto.belenios.serialization import split_items
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_OPTIONS
from tests.support import belenios_attacks as attacks
from tests.support.belenios import cast_ballot, generate_trustees, make_owner, make_seed

pytestmark = pytest.mark.quick


YES_NO = make_yes_no_question()
APPROVAL = make_approval_question(["a", "b"])
OWNER = make_owner(0)


def open_election(question: Question) -> Election:
    return generate_trustees(3).open_election(question)


@pytest.mark.parametrize(
    ("question", "choices", "size"),
    [
        (YES_NO, [None, [0], [1]], 800),
        (APPROVAL, [None, [], [1], [1, 0]], 1120),
        (make_approval_question(["x"] * MAX_OPTIONS), [range(MAX_OPTIONS)], 8800),
        (make_histogram_question(range(31)), [[30]], 6368),
    ],
)
def test_every_choice_is_valid_and_has_the_same_size(
    question: Question, choices: list[Collection[int] | None], size: int
) -> None:
    election = open_election(question)
    for choice in choices:
        ballot = cast_ballot(election, 0, choice)
        check_ballot(election, OWNER, ballot)
        assert len(ballot) == size


def test_number_of_answers_is_limited() -> None:
    with pytest.raises(ProtocolError, match="1 to 31 answers, not 32"):
        make_histogram_question(range(32))
    with pytest.raises(ProtocolError, match="1 to 32 answers, not 0"):
        make_approval_question([])


@pytest.mark.parametrize(
    ("question", "selected"),
    [(YES_NO, []), (YES_NO, [0, 1]), (YES_NO, [2]), (YES_NO, [-1]), (APPROVAL, [0, 0]), (APPROVAL, [0, 2])],
)
def test_invalid_choice_is_refused(question: Question, selected: list[int]) -> None:
    with pytest.raises(ProtocolError, match="wrong_choice"):
        cast_ballot(open_election(question), 0, selected)


@pytest.mark.parametrize(
    ("question", "plaintexts", "failing"),
    [
        (YES_NO, [0, 2, -1], "0 or 1"),
        (YES_NO, [0, 1, 1], "one answer"),
        (YES_NO, [0, 0, 0], "one answer"),
        (YES_NO, [1, 1, 0], "one answer"),
        (APPROVAL, [0, 2, 0], "0 or 1"),
        (APPROVAL, [0, 1, -1], "0 or 1"),
        (APPROVAL, [1, 0, 1], "abstention"),
    ],
)
def test_invalid_plaintexts_cannot_be_proved(question: Question, plaintexts: list[int], failing: str) -> None:
    election = open_election(question)
    with pytest.raises(ProtocolError, match=failing):
        check_ballot(election, OWNER, attacks.forge_ballot(election, plaintexts))


@pytest.mark.parametrize("question", [YES_NO, APPROVAL])
def test_every_field_is_checked_even_if_the_voter_signs_it(question: Question) -> None:
    election = open_election(question)
    ballot = attacks.forge_ballot(election, [0, 1, 0])
    check_ballot(election, OWNER, attacks.reseal_ballot(election, ballot))
    for offset in range(0, len(ballot), 32):
        # Scalar 0 is the one value for which libsodium is not asked to multiply; as a point it has order 4.
        changed = attacks.replace_bytes(ballot, offset, bytes(32))
        if 32 <= offset < len(ballot) - 128:
            changed = attacks.reseal_ballot(election, changed)
        with pytest.raises(ProtocolError):
            check_ballot(election, OWNER, changed)


@pytest.mark.parametrize("offset", range(32, 224, 32))
def test_every_point_must_have_prime_order(offset: int) -> None:
    election = open_election(YES_NO)
    ballot = attacks.forge_ballot(election, [0, 1, 0])
    mixed_order = add(ballot[offset : offset + 32], attacks.ORDER_TWO_POINT)
    off_curve = b"\x02" + bytes(31)
    for point in (IDENTITY, mixed_order, off_curve):
        with pytest.raises(ProtocolError, match="bad_key"):
            check_ballot(election, OWNER, attacks.reseal_ballot(election, attacks.replace_bytes(ballot, offset, point)))


def test_identity_is_no_credential() -> None:
    election = open_election(YES_NO)
    with pytest.raises(ProtocolError, match="bad_key"):
        check_ballot(election, OWNER, IDENTITY + cast_ballot(election, 0, [0])[32:])


def test_ballot_cannot_be_copied() -> None:
    election = open_election(YES_NO)
    ballot = cast_ballot(election, 0, [0])
    for owner in (make_owner(1), replace(OWNER, epoch=2), replace(OWNER, revision=2)):
        with pytest.raises(ProtocolError, match="owner proof"):
            check_ballot(election, owner, ballot)
    with pytest.raises(ProtocolError, match="0 or 1"):
        check_ballot(election, OWNER, attacks.reseal_ballot(election, ballot))


def test_ballot_is_bound_to_its_election() -> None:
    election = open_election(YES_NO)
    ballot = attacks.forge_ballot(election, [0, 1, 0])
    for other in (
        replace(election, coop_id=bytes(32)),
        replace(election, poll_id=bytes(32)),
        replace(election, public_key=GENERATOR),
        replace(election, question=Question(("no", "yes"), is_approval=False)),
    ):
        with pytest.raises(ProtocolError, match="0 or 1"):
            check_ballot(other, OWNER, attacks.reseal_ballot(other, ballot))


def test_reused_seed_repeats_only_the_credential() -> None:
    """Repeated randomness would show whether the vote changed, and a repeated nonce would reveal a secret."""
    election = open_election(APPROVAL)
    ballots = [cast_ballot(election, 0, [0]), cast_ballot(election, 0, [1]), cast_ballot(election, 0, [0], revision=2)]
    fields = [field for ballot in ballots for field in split_items(ballot[32:], 32)]
    assert len(set(fields)) == len(fields)
    assert len(set(map(get_credential, ballots))) == 1
    assert get_credential(make_ballot(election, OWNER, [0], make_seed("fresh"))) != get_credential(ballots[0])
