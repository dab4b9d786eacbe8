"""The homomorphic tally (Belenios specification, "Encrypted tally", "Partial decryptions" and "Election result").

Trustees must decrypt only one sum for each election key: two sums that differ by one ballot reveal that ballot.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping

from msgspec import Struct

from coopnode.protocol.crypto.belenios.ballots import (
    CIPHERTEXT_BYTES,
    add_ciphertexts,
    decode_ciphertexts,
    get_ciphertexts,
)
from coopnode.protocol.crypto.belenios.election import Election, Question
from coopnode.protocol.crypto.belenios.group import (
    GENERATOR,
    IDENTITY,
    ORDER,
    POINT_BYTES,
    add,
    add_all,
    decode_scalar,
    format_points,
    multiply,
    subtract,
)
from coopnode.protocol.crypto.belenios.proofs import (
    PROOF_BYTES,
    Ciphertext,
    check_knowledge,
    proof_to_json,
    prove_knowledge,
)
from coopnode.protocol.crypto.belenios.serialization import split_fields, split_items
from coopnode.protocol.errors import ProtocolError, RejectionReason


class Totals(Struct, frozen=True):
    """The decrypted result."""

    counts: tuple[int, ...]
    """How many ballots selected each of the question's answers."""
    abstentions: int


def sum_ballots(question: Question, ballots: Iterable[bytes]) -> bytes:
    """Return the encrypted sum of checked ballots, in any order: 64 bytes for abstention and for each answer."""
    rows = [get_ciphertexts(question, ballot) for ballot in ballots]
    columns = (add_ciphertexts([row[index] for row in rows]) for index in range(question.ciphertext_count))
    return b"".join(alpha + beta for alpha, beta in columns)


def split_encrypted_sum(question: Question, encrypted_sum: bytes) -> list[Ciphertext]:
    """Return the ciphertexts of a sum. Raises ProtocolError (wrong_shape)."""
    (data,) = split_fields(encrypted_sum, "encrypted sum", question.ciphertext_count * CIPHERTEXT_BYTES)
    return decode_ciphertexts(data)


def make_partial_decryption(election: Election, encrypted_sum: bytes, key_share: bytes) -> bytes:
    """Apply a trustee's key share to a sum that the trustee has computed itself, and prove that it was done right."""
    secret = decode_scalar(key_share)
    key = multiply(secret)
    alphas = [ciphertext.alpha for ciphertext in split_encrypted_sum(election.question, encrypted_sum)]
    factors = [multiply(secret, alpha) for alpha in alphas]
    proofs = [prove_knowledge(_factor_prefix(election, key), secret, [GENERATOR, alpha]) for alpha in alphas]
    binding = prove_knowledge(_binding_prefix(election, key, alphas, factors), secret, [GENERATOR, *alphas])
    return b"".join([*factors, *proofs, binding])


def check_partial_decryption(election: Election, encrypted_sum: bytes, verification_key: bytes, partial: bytes) -> None:
    """Check a trustee's partial decryption. Raises ProtocolError.

    `verification_key` is the trustee's last message of the key generation, or just its first 32 bytes.
    """
    key = verification_key[:POINT_BYTES]
    alphas = [ciphertext.alpha for ciphertext in split_encrypted_sum(election.question, encrypted_sum)]
    factors, proofs, binding = _split_partial(election.question, partial)
    for alpha, factor, proof in zip(alphas, factors, proofs, strict=True):
        check_knowledge("decryption proof", _factor_prefix(election, key), proof, [key, factor], [GENERATOR, alpha])
    # Belenios's proof does not hash the factor, so a trustee can fit a wrong factor to it afterwards and spoil the
    # tally without being identified (Bernhard, Pereira and Warinschi, "How not to prove yourself", 2012).
    prefix = _binding_prefix(election, key, alphas, factors)
    check_knowledge("proof that binds the decryption factors", prefix, binding, [key, *factors], [GENERATOR, *alphas])


def decrypt_totals(
    question: Question, encrypted_sum: bytes, partials: Mapping[int, bytes], ballot_count: int
) -> Totals:
    """Combine the checked partial decryptions of at least the threshold of trustees, keyed by trustee index.

    Raises:
        ProtocolError: There are too few partial decryptions, or a total exceeds `ballot_count` (decryption_failed).
    """
    weights = {index: _lagrange_coefficient(index, partials) for index in partials}
    factors = {index: _split_partial(question, partial)[0] for index, partial in partials.items()}
    logarithms = {}
    point = IDENTITY
    for count in range(ballot_count + 1):
        logarithms[point] = count
        point = add(point, GENERATOR)
    counts = []
    for column, ciphertext in enumerate(split_encrypted_sum(question, encrypted_sum)):
        mask = add_all(multiply(weights[index], factors[index][column]) for index in partials)
        plaintext = subtract(ciphertext.beta, mask)
        if plaintext not in logarithms:
            raise ProtocolError(
                RejectionReason.DECRYPTION_FAILED,
                f"{len(partials)} partial decryptions do not give totals of {ballot_count} ballots",
            )
        counts.append(logarithms[plaintext])
    return Totals(tuple(counts[1:]), abstentions=counts[0])


def partial_decryption_to_json(question: Question, partial: bytes) -> dict[str, object]:
    """Return the Belenios `partial_decryption` structure, which has no place for the binding proof."""
    factors, proofs, _ = _split_partial(question, partial)
    return {
        "decryption_factors": [[format_points(factor) for factor in factors]],
        "decryption_proofs": [[proof_to_json(proof) for proof in proofs]],
    }


def _lagrange_coefficient(index: int, indexes: Collection[int]) -> int:
    """Return the weight of trustee `index` when interpolating at 0. A trustee's position is its index plus 1."""
    return math.prod((other + 1) * pow(other - index, -1, ORDER) for other in indexes if other != index) % ORDER


def _split_partial(question: Question, partial: bytes) -> tuple[list[bytes], list[bytes], bytes]:
    count = question.ciphertext_count
    sizes = count * POINT_BYTES, count * PROOF_BYTES, PROOF_BYTES
    factors, proofs, binding = split_fields(partial, "partial decryption", *sizes)
    return split_items(factors, POINT_BYTES), split_items(proofs, PROOF_BYTES), binding


def _factor_prefix(election: Election, key: bytes) -> str:
    return f"decrypt|{election.fingerprint}|{format_points(key)}|"


def _binding_prefix(election: Election, key: bytes, alphas: list[bytes], factors: list[bytes]) -> str:
    return f"coopnode/decryption/v1|{election.fingerprint}|{format_points(key, *alphas, *factors)}|"
