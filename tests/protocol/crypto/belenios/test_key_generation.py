"""Key generation with honest and with cheating trustees."""

from __future__ import annotations

from itertools import combinations

import pytest
from msgspec.structs import replace

from coopnode.protocol.crypto.belenios import key_generation as dkg
from coopnode.protocol.crypto.belenios.group import GENERATOR, IDENTITY, ORDER, add, decode_scalar, multiply
from coopnode.protocol.errors import InternalError, ProtocolError
from tests.support import belenios_attacks as attacks
from tests.support.belenios import generate_trustees

pytestmark = pytest.mark.quick


TRUSTEES = generate_trustees(5)
CEREMONY = TRUSTEES.transcript.ceremony
COMMITMENTS = TRUSTEES.transcript.commitments
DEALINGS = TRUSTEES.transcript.dealings
KEYS = TRUSTEES.transcript.verification_keys


@pytest.mark.parametrize(("size", "threshold", "dealing_size"), [(3, 2, 384), (4, 3, 448), (13, 7, 864)])
def test_honest_round(size: int, threshold: int, dealing_size: int) -> None:
    trustees = generate_trustees(size)
    transcript = trustees.transcript
    ceremony = trustees.transcript.ceremony
    assert (ceremony.threshold, len(transcript.dealings[0])) == (threshold, dealing_size)
    for index, seed in enumerate(trustees.seeds):
        dkg.check_trustee_keys(ceremony.trustee_keys[index])
        dkg.check_commitment(ceremony, index, transcript.commitments[index])
        dkg.check_dealing(ceremony, index, transcript.dealings[index], transcript.commitments)
        assert dkg.find_complaint(ceremony, index, seed, transcript.dealings) is None
        dkg.check_verification_key(ceremony, index, transcript.verification_keys[index], transcript.dealings)


def test_exactly_a_majority_of_shares_determines_the_key() -> None:
    shares = {index + 1: decode_scalar(TRUSTEES.get_key_share(index)) for index in range(5)}
    for count in range(1, 6):
        for positions in combinations(shares, count):
            secret = 0
            for position in positions:
                term = shares[position]
                for other in set(positions) - {position}:
                    term *= other * pow(other - position, -1, ORDER)
                secret += term
            assert (multiply(secret) == dkg.derive_election_key(CEREMONY, DEALINGS)) is (count >= 3)


@pytest.mark.parametrize("keys", [GENERATOR, IDENTITY + GENERATOR, GENERATOR + attacks.ORDER_TWO_POINT])
def test_invalid_trustee_keys(keys: bytes) -> None:
    with pytest.raises(ProtocolError):
        dkg.check_trustee_keys(keys)


def test_messages_of_another_trustee_are_refused() -> None:
    with pytest.raises(ProtocolError, match="signature"):
        dkg.check_commitment(CEREMONY, 0, COMMITMENTS[1])
    copied_hash = [COMMITMENTS[1][:32] + COMMITMENTS[0][32:], *COMMITMENTS[1:]]
    with pytest.raises(ProtocolError, match="commitment"):
        dkg.check_dealing(CEREMONY, 0, DEALINGS[1], copied_hash)
    with pytest.raises(ProtocolError, match="does not follow"):
        dkg.check_verification_key(CEREMONY, 0, KEYS[1], DEALINGS)


def test_dealing_of_another_round_poll_or_coop_is_refused() -> None:
    for other in (
        replace(CEREMONY, round=1),
        replace(CEREMONY, poll_id=b"x" * 32),
        replace(CEREMONY, coop_id=b"x" * 32),
    ):
        with pytest.raises(ProtocolError, match="commitment"):
            dkg.check_dealing(other, 0, DEALINGS[0], COMMITMENTS)


def test_last_dealer_cannot_change_its_polynomial() -> None:
    other = dkg.make_dealing(replace(CEREMONY, round=1), 4, TRUSTEES.seeds[4], COMMITMENTS)
    with pytest.raises(ProtocolError, match="commitment"):
        dkg.check_dealing(CEREMONY, 4, other, COMMITMENTS)


@pytest.mark.parametrize("point", [IDENTITY, add(GENERATOR, attacks.ORDER_TWO_POINT)])
def test_committed_coefficients_must_have_prime_order(point: bytes) -> None:
    dealing = attacks.replace_bytes(DEALINGS[0], 64, point)
    commitment = dkg._hash_coefficients(CEREMONY, 0, dealing[:96]) + COMMITMENTS[0][32:]
    with pytest.raises(ProtocolError, match="bad_key"):
        dkg.check_dealing(CEREMONY, 0, dealing, [commitment, *COMMITMENTS[1:]])


def test_every_public_field_is_checked() -> None:
    for offset in range(0, len(DEALINGS[0]) - 5 * 32, 32):
        with pytest.raises(ProtocolError):
            dkg.check_dealing(CEREMONY, 0, attacks.replace_bytes(DEALINGS[0], offset, IDENTITY), COMMITMENTS)
    for offset in range(0, len(KEYS[0]), 32):
        with pytest.raises(ProtocolError):
            dkg.check_verification_key(CEREMONY, 0, attacks.replace_bytes(KEYS[0], offset, IDENTITY), DEALINGS)


def test_unreduced_share_is_refused_before_its_recipient_reads_it() -> None:
    with pytest.raises(ProtocolError, match="not_canonical"):
        dkg.check_dealing(CEREMONY, 0, attacks.add_order_to_scalar(DEALINGS[0], len(DEALINGS[0]) - 32), COMMITMENTS)


def test_ephemeral_key_cannot_be_copied() -> None:
    """A complaint about the copy would open the share from the honest dealer."""
    dealing = attacks.replace_bytes(DEALINGS[0], 224, DEALINGS[1][224:320])
    with pytest.raises(ProtocolError, match="ephemeral key"):
        dkg.check_dealing(CEREMONY, 0, dealing, COMMITMENTS)


def test_only_the_recipient_of_a_wrong_share_can_complain() -> None:
    dealings = attacks.spoil_share(TRUSTEES, dealer=3, recipient=1)
    dkg.check_dealing(CEREMONY, 3, dealings[3], COMMITMENTS)
    assert dkg.find_complaint(CEREMONY, 0, TRUSTEES.seeds[0], dealings) is None
    complaint = dkg.find_complaint(CEREMONY, 1, TRUSTEES.seeds[1], dealings)
    assert complaint is not None
    assert dkg.check_complaint(CEREMONY, 1, complaint, dealings) == 3
    with pytest.raises(ProtocolError, match="complaint's proof"):
        dkg.check_complaint(CEREMONY, 0, complaint, dealings)
    with pytest.raises(ProtocolError, match="does not follow"):
        dkg.check_verification_key(
            CEREMONY, 1, dkg.make_verification_key(CEREMONY, 1, TRUSTEES.seeds[1], dealings), dealings
        )


def test_honest_dealer_cannot_be_framed() -> None:
    complaint = attacks.forge_complaint(TRUSTEES, dealer=3, recipient=1)
    for forged, message in (
        (complaint, "correct share"),
        (attacks.replace_bytes(complaint, 1, GENERATOR), "complaint's proof"),
        (attacks.replace_bytes(complaint, 1, IDENTITY), "complaint's proof"),
        (attacks.replace_bytes(complaint, 1, add(complaint[1:33], attacks.ORDER_TWO_POINT)), "bad_key"),
        (b"\x02" + complaint[1:], "complaint's proof"),
        (b"\x05" + complaint[1:], "out_of_range"),
        (b"", "wrong_shape"),
    ):
        with pytest.raises(ProtocolError, match=message):
            dkg.check_complaint(CEREMONY, 1, forged, DEALINGS)


def test_wrong_seed_and_missing_dealing_are_bugs() -> None:
    with pytest.raises(InternalError, match="seed"):
        dkg.make_commitment(CEREMONY, 0, TRUSTEES.seeds[1])
    with pytest.raises(InternalError, match="5 dealings"):
        dkg.derive_election_key(CEREMONY, DEALINGS[1:])
