"""Threshold decryption with honest and with cheating trustees."""

from __future__ import annotations

from itertools import combinations

import pytest
from msgspec.structs import replace

from coopnode.protocol.crypto.belenios import tally
from coopnode.protocol.crypto.belenios.election import make_approval_question
from coopnode.protocol.crypto.belenios.group import IDENTITY, add
from coopnode.protocol.errors import ProtocolError
from tests.support import belenios_attacks as attacks
from tests.support.belenios import cast_ballot, generate_trustees

pytestmark = pytest.mark.quick


TRUSTEES = generate_trustees(5)
KEYS = TRUSTEES.transcript.verification_keys
QUESTION = make_approval_question(["a", "b"])
ELECTION = TRUSTEES.open_election(QUESTION)
BALLOTS = [cast_ballot(ELECTION, voter, choice) for voter, choice in enumerate([[0], [0, 1], [], None, [0]])]
SUM = tally.sum_ballots(QUESTION, BALLOTS)
PARTIALS = TRUSTEES.decrypt(ELECTION, SUM, range(5))


def test_honest_partial_decryptions_are_valid() -> None:
    for index, partial in PARTIALS.items():
        tally.check_partial_decryption(ELECTION, SUM, KEYS[index], partial)
        assert len(partial) == 352


def test_sum_does_not_depend_on_order() -> None:
    assert tally.sum_ballots(QUESTION, reversed(BALLOTS)) == SUM


@pytest.mark.parametrize("count", [3, 4, 5])
def test_any_majority_decrypts(count: int) -> None:
    for partials in combinations(PARTIALS.items(), count):
        assert tally.decrypt_totals(QUESTION, SUM, dict(partials), 5) == tally.Totals((3, 1), abstentions=1)


@pytest.mark.parametrize("count", [0, 1, 2])
def test_no_minority_decrypts(count: int) -> None:
    for partials in combinations(PARTIALS.items(), count):
        with pytest.raises(ProtocolError, match="decryption_failed"):
            tally.decrypt_totals(QUESTION, SUM, dict(partials), 5)


def test_total_cannot_exceed_the_number_of_ballots() -> None:
    assert tally.decrypt_totals(QUESTION, SUM, PARTIALS, 3).counts == (3, 1)
    with pytest.raises(ProtocolError, match="decryption_failed"):
        tally.decrypt_totals(QUESTION, SUM, PARTIALS, 2)


def test_voters_whose_randomness_cancels_do_not_block_the_tally() -> None:
    ballots = [attacks.forge_ballot(ELECTION, [0, 1, 0], [sign, 2 * sign, 3 * sign]) for sign in (1, -1)]
    encrypted_sum = tally.sum_ballots(QUESTION, ballots)
    assert encrypted_sum.startswith(IDENTITY * 3)
    partials = TRUSTEES.decrypt(ELECTION, encrypted_sum, range(3))
    tally.check_partial_decryption(ELECTION, encrypted_sum, KEYS[0], partials[0])
    assert tally.decrypt_totals(QUESTION, encrypted_sum, partials, 2) == tally.Totals((2, 0), abstentions=0)


def test_partial_decryption_is_bound_to_trustee_sum_and_election() -> None:
    for election, encrypted_sum, key in (
        (ELECTION, SUM, KEYS[1]),
        (ELECTION, tally.sum_ballots(QUESTION, BALLOTS[1:]), KEYS[0]),
        (replace(ELECTION, poll_id=bytes(32)), SUM, KEYS[0]),
    ):
        with pytest.raises(ProtocolError, match="proof_mismatch"):
            tally.check_partial_decryption(election, encrypted_sum, key, PARTIALS[0])


def test_every_field_is_checked() -> None:
    partial = PARTIALS[0]
    changed = [attacks.replace_bytes(partial, offset, IDENTITY) for offset in range(0, len(partial), 32)]
    for forged in (*changed, add(partial[:32], attacks.ORDER_TWO_POINT) + partial[32:], partial[:-1]):
        with pytest.raises(ProtocolError):
            tally.check_partial_decryption(ELECTION, SUM, KEYS[0], forged)


def test_factor_fitted_to_the_belenios_proof_is_refused() -> None:
    forged = attacks.forge_decryption_factor(ELECTION, SUM, TRUSTEES.get_key_share(0))
    with pytest.raises(ProtocolError, match="binds the decryption factors"):
        tally.check_partial_decryption(ELECTION, SUM, KEYS[0], forged)
