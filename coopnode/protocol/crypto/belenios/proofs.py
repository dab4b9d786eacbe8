"""Non-interactive zero-knowledge proofs, with the challenges and responses of the Belenios specification.

A proof is a challenge and a response. The challenge is the hash of a `prefix`, which says what is being proved,
followed by the prover's commitments. Nonces are derived from the secret and everything that is hashed, as in RFC 8032,
so that no nonce is ever used with two challenges.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from coopnode.protocol.crypto.belenios.group import (
    GENERATOR,
    ORDER,
    SCALAR_BYTES,
    add,
    decode_scalar,
    derive_scalar,
    encode_scalar,
    format_points,
    hash_to_scalar,
    multiply,
    subtract,
)
from coopnode.protocol.crypto.belenios.serialization import split_items
from coopnode.protocol.errors import ProtocolError, RejectionReason

PROOF_BYTES = 2 * SCALAR_BYTES


class Ciphertext(NamedTuple):
    """The ElGamal encryption of a number m with randomness r under the key Y: alpha = rG and beta = rY + mG."""

    alpha: bytes
    beta: bytes


class Opening(NamedTuple):
    """What the author of a ciphertext knows about it."""

    plaintext: int
    randomness: int


def prove_knowledge(prefix: str, secret: int, bases: Sequence[bytes] = (GENERATOR,)) -> bytes:
    """Prove knowledge of `secret`, the discrete logarithm of one point for each base.

    With one base this is a Schnorr proof or signature; with more it is a Chaum-Pedersen proof of equality.
    """
    nonce = derive_scalar(encode_scalar(secret), f"nonce|{format_points(*bases)}|{prefix}")
    challenge = hash_to_scalar(prefix + format_points(*(multiply(nonce, base) for base in bases)))
    return _encode_proof(challenge, nonce - secret * challenge)


def check_knowledge(
    name: str, prefix: str, proof: bytes, points: Sequence[bytes], bases: Sequence[bytes] = (GENERATOR,)
) -> None:
    """Check a result of `prove_knowledge`, and that `points` are in the group. `name` is for the error message."""
    challenge, response = _decode_proof(proof)
    commitments = [
        add(multiply(response, base), multiply(challenge, point)) for base, point in zip(bases, points, strict=True)
    ]
    if hash_to_scalar(prefix + format_points(*commitments)) != challenge:
        raise _proof_error(name)


def prove_disjunction(prefix: str, key: bytes, claims: Sequence[tuple[Opening, int]], seed: bytes) -> bytes:
    """Prove that at least one ciphertext encrypts the number paired with it, without showing which.

    Returns one proof for each claim (Cramer, Damgård and Schoenmakers 1994). All but one are simulated. Knowing the
    openings lets us simulate with one slow multiplication instead of three; the distribution is the same.
    `seed` must be secret and specific to the claims.
    """
    true_index = [opening.plaintext == value for opening, value in claims].index(True)
    nonces = [derive_scalar(seed, f"nonce|{index}|{prefix}") for index in range(len(claims))]
    challenges = [derive_scalar(seed, f"challenge|{index}|{prefix}") for index in range(len(claims))]
    commitments: list[bytes] = []
    for (opening, value), nonce, challenge in zip(claims, nonces, challenges, strict=True):
        commitments += encrypt(key, Opening((opening.plaintext - value) * challenge, nonce))
    challenges[true_index] += hash_to_scalar(prefix + format_points(*commitments)) - sum(challenges)
    return b"".join(
        _encode_proof(challenge, nonce - opening.randomness * challenge)
        for (opening, _), nonce, challenge in zip(claims, nonces, challenges, strict=True)
    )


def check_disjunction(
    name: str, prefix: str, proofs: bytes, key: bytes, claims: Sequence[tuple[Ciphertext, int]]
) -> None:
    """Check a result of `prove_disjunction`. Also checks the points of every ciphertext that is paired with 0."""
    commitments = []
    total = 0
    for ((alpha, beta), value), proof in zip(claims, split_items(proofs, PROOF_BYTES), strict=True):
        challenge, response = _decode_proof(proof)
        mask = subtract(beta, _encode_number(value)) if value else beta
        commitments.append(add(multiply(response), multiply(challenge, alpha)))
        commitments.append(add(multiply(response, key), multiply(challenge, mask)))
        total += challenge
    if hash_to_scalar(prefix + format_points(*commitments)) != total % ORDER:
        raise _proof_error(name)


def encrypt(key: bytes, opening: Opening) -> Ciphertext:
    """Return the ciphertext that `opening` describes."""
    # The offset makes the plaintext 0 take as long as any other: it avoids the shortcuts for the identity.
    beta = subtract(add(multiply(opening.randomness, key), multiply(opening.plaintext + 1)), GENERATOR)
    return Ciphertext(multiply(opening.randomness), beta)


def proof_to_json(proof: bytes) -> dict[str, str]:
    """Return the Belenios `proof` structure."""
    challenge, response = _decode_proof(proof)
    return {"challenge": str(challenge), "response": str(response)}


def ciphertext_to_json(ciphertext: Ciphertext) -> dict[str, str]:
    """Return the Belenios `ciphertext` structure."""
    return {"alpha": format_points(ciphertext.alpha), "beta": format_points(ciphertext.beta)}


def _encode_number(value: int) -> bytes:
    return GENERATOR if value == 1 else multiply(value)


def _encode_proof(challenge: int, response: int) -> bytes:
    return encode_scalar(challenge) + encode_scalar(response)


def _decode_proof(proof: bytes) -> tuple[int, int]:
    return decode_scalar(proof[:SCALAR_BYTES]), decode_scalar(proof[SCALAR_BYTES:])


def _proof_error(name: str) -> ProtocolError:
    return ProtocolError(RejectionReason.PROOF_MISMATCH, f"the {name} is invalid")
