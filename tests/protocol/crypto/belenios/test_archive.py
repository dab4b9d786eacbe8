"""`belenios-tool` 3 accepts our elections and rejects forged ones."""

from __future__ import annotations

import io
import tarfile
from collections.abc import Collection, Sequence

import pytest

from coopnode.protocol.crypto.belenios.archive import get_archive_name, write_archive
from coopnode.protocol.crypto.belenios.ballots import seal_ballot
from coopnode.protocol.crypto.belenios.election import (
    Election,
    Question,
    make_approval_question,
    make_histogram_question,
    make_yes_no_question,
)
from coopnode.protocol.crypto.belenios.group import multiply
from coopnode.protocol.crypto.belenios.tally import Totals, decrypt_totals, sum_ballots
from tests.support.belenios import (
    assert_belenios_accepts,
    cast_ballot,
    generate_trustees,
    make_owner,
    run_belenios_verify,
)

pytestmark = pytest.mark.quick


SIZE = 7
RESPONDING = (0, 2, 5, 6)


def export(
    election: Election,
    ballots: Sequence[bytes],
    totals: Totals,
    *,
    counted: Sequence[bytes] | None = None,
    responding: Sequence[int] = RESPONDING,
    size: int = SIZE,
) -> bytes:
    trustees = generate_trustees(size)
    encrypted_sum = sum_ballots(election.question, ballots if counted is None else counted)
    partials = trustees.decrypt(election, encrypted_sum, responding)
    return write_archive(
        election,
        trustees.transcript,
        ballots,
        encrypted_sum=encrypted_sum,
        partials=partials,
        totals=totals,
        timestamp_s=1_800_000_000,
    )


@pytest.mark.parametrize(
    ("question", "choices", "totals"),
    [
        (make_yes_no_question(), [[0], [0], [1], None], Totals((2, 1), 1)),
        (make_approval_question(["Zoë", 'A "B"\\', "水"]), [[0, 2], [], None, [0, 1, 2], [2]], Totals((2, 1, 3), 1)),
        (make_approval_question(["only"]), [[], [0], None], Totals((1,), 1)),
        (make_approval_question([str(n) for n in range(32)]), [range(32), [], None], Totals((1,) * 32, 1)),
        (make_histogram_question(range(0, 310, 10)), [[30], [1], [30], None], Totals((0, 1, *[0] * 28, 2), 1)),
    ],
    ids=["yes/no", "approval", "one option", "32 options", "histogram"],
)
def test_accepts_election_with_a_changed_ballot(
    question: Question, choices: list[Collection[int] | None], totals: Totals
) -> None:
    trustees = generate_trustees(SIZE)
    election = trustees.open_election(question)
    replaced = cast_ballot(election, 0, None)
    counted = [cast_ballot(election, voter, choice, revision=2) for voter, choice in enumerate(choices)]

    assert_belenios_accepts(export(election, [replaced, *counted], totals, counted=counted))

    encrypted_sum = sum_ballots(question, counted)
    partials = trustees.decrypt(election, encrypted_sum, RESPONDING)
    assert decrypt_totals(question, encrypted_sum, partials, len(counted)) == totals


@pytest.mark.parametrize(("size", "responding"), [(3, [1, 2]), (4, range(4)), (13, range(6, 13))])
def test_accepts_other_numbers_of_trustees(size: int, responding: Sequence[int]) -> None:
    election = generate_trustees(size).open_election(make_yes_no_question())
    ballots = [cast_ballot(election, 0, [1])]
    assert_belenios_accepts(export(election, ballots, Totals((0, 1), 0), responding=responding, size=size))


@pytest.fixture
def election() -> Election:
    return generate_trustees(SIZE).open_election(make_yes_no_question())


def test_accepts_election_without_ballots(election: Election) -> None:
    assert_belenios_accepts(export(election, [], Totals((0, 0), 0)))


def assert_rejected(archive: bytes, message: str) -> None:
    result = run_belenios_verify(archive)
    assert result.returncode != 0
    assert message in result.stderr


def test_rejects_double_vote(election: Election) -> None:
    ballots = [cast_ballot(election, 0, [0], revision) for revision in (1, 2)] + [cast_ballot(election, 1, [1])]
    assert_rejected(export(election, ballots, Totals((2, 1), 0)), "not the sum of the ballots")


def test_rejects_dropped_ballot(election: Election) -> None:
    ballots = [cast_ballot(election, 0, [0]), cast_ballot(election, 1, [1])]
    assert_rejected(export(election, ballots, Totals((1, 0), 0), counted=ballots[:1]), "not the sum of the ballots")


def test_rejects_copied_ciphertexts(election: Election) -> None:
    original = cast_ballot(election, 0, [0])
    copy = seal_ballot(election, make_owner(1), 99, multiply(99) + original[32:-128])
    assert_rejected(export(election, [original, copy], Totals((2, 0), 0)), "InvalidBallot")


def test_rejects_too_few_trustees(election: Election) -> None:
    ballots = [cast_ballot(election, 0, [0])]
    assert_rejected(export(election, ballots, Totals((1, 0), 0), responding=RESPONDING[1:]), "check_result failed")


def test_rejects_changed_result(election: Election) -> None:
    assert_rejected(export(election, [cast_ballot(election, 0, [0])], Totals((0, 1), 0)), "check_result failed")


def test_archive_is_a_tar_file(election: Election) -> None:
    with tarfile.open(fileobj=io.BytesIO(export(election, [], Totals((0, 0), 0)))) as archive:
        assert archive.getnames()[0] == "BELENIOS"
        assert {member.mtime for member in archive} == {1_800_000_000}
    assert get_archive_name(election) == f"{election.uuid}.bel"
