"""Messages of cheating voters and trustees, each of which passes every check but one."""

from __future__ import annotations

from collections.abc import Sequence
from unittest.mock import patch

from coopnode.protocol.crypto.belenios import ballots, key_generation, proofs
from coopnode.protocol.crypto.belenios.election import Election
from coopnode.protocol.crypto.belenios.group import (
    GENERATOR,
    ORDER,
    SCALAR_BYTES,
    add,
    decode_scalar,
    encode_scalar,
    format_points,
    hash_to_scalar,
    multiply,
)
from coopnode.protocol.crypto.belenios.proofs import PROOF_BYTES, Opening
from coopnode.protocol.crypto.belenios.tally import make_partial_decryption
from coopnode.protocol.governance.secret_ballots.progress import SecretStep
from coopnode.protocol.governance.secret_ballots.trustees import TrusteeStep
from tests.support.belenios import TrusteeGroup, make_owner, make_seed

CREDENTIAL_SECRET = 99
ORDER_TWO_POINT = (2**255 - 20).to_bytes(32, "little")


def replace_bytes(data: bytes, offset: int, field: bytes) -> bytes:
    return data[:offset] + field + data[offset + len(field) :]


def add_order_to_scalar(data: bytes, offset: int) -> bytes:
    """Replace a scalar by another encoding of the same value."""
    return replace_bytes(data, offset, (decode_scalar(data[offset : offset + 32]) + ORDER).to_bytes(32, "little"))


def reseal_ballot(election: Election, ballot: bytes) -> bytes:
    """Sign the ciphertexts and proofs of `ballot` as voter 0, with the attacker's credential."""
    body = multiply(CREDENTIAL_SECRET) + ballot[32 : -2 * PROOF_BYTES]
    return ballots.seal_ballot(election, make_owner(0), CREDENTIAL_SECRET, body)


def forge_ballot(election: Election, plaintexts: Sequence[int], randomness: Sequence[int] | None = None) -> bytes:
    """Return voter 0's ballot for any numbers. Its proofs are valid wherever their claim is true."""

    def prove_or_pretend(prefix: str, key: bytes, claims: list[tuple[Opening, int]], seed: bytes) -> bytes:
        if all(opening.plaintext != value for opening, value in claims):
            claims = [(opening._replace(plaintext=value), value) for opening, value in claims]
        return proofs.prove_disjunction(prefix, key, claims, seed)

    openings = list(map(Opening, plaintexts, randomness or range(1000, 1000 + len(plaintexts))))
    with patch.object(ballots, "prove_disjunction", prove_or_pretend):
        body = ballots._encrypt_choice(election, multiply(CREDENTIAL_SECRET), openings, make_seed("attacker"))
    return ballots.seal_ballot(election, make_owner(0), CREDENTIAL_SECRET, body)


def spoil_share(trustees: TrusteeGroup, dealer: int, recipient: int) -> list[bytes]:
    """Return the dealings with one wrong share, which only its recipient can notice."""
    dealings = list(trustees.transcript.dealings)
    offset = len(dealings[dealer]) - 32 * (len(dealings) - recipient)
    dealings[dealer] = replace_bytes(dealings[dealer], offset, encode_scalar(1))
    return dealings


def forge_complaint(trustees: TrusteeGroup, dealer: int, recipient: int) -> bytes:
    """Return a complaint with a valid proof. It is justified only after `spoil_share`."""
    dealings = spoil_share(trustees, dealer, recipient)
    complaint = key_generation.find_complaint(
        trustees.transcript.ceremony, recipient, trustees.seeds[recipient], dealings
    )
    assert complaint is not None
    return complaint


def forge_decryption_factor(election: Election, encrypted_sum: bytes, key_share: bytes) -> bytes:
    """Return a partial decryption whose first factor is wrong, but fits Belenios's proof, which does not hash it."""
    secret = decode_scalar(key_share)
    alpha = encrypted_sum[:32]
    nonce = 12345
    commitments = format_points(multiply(nonce), add(multiply(nonce, alpha), GENERATOR))
    challenge = hash_to_scalar(f"decrypt|{election.fingerprint}|{format_points(multiply(secret))}|{commitments}")
    factor = add(multiply(secret, alpha), multiply(pow(challenge, -1, ORDER)))
    proof = encode_scalar(challenge) + encode_scalar(nonce - secret * challenge)
    partial = replace_bytes(make_partial_decryption(election, encrypted_sum, key_share), 0, factor)
    return replace_bytes(partial, 32 * election.question.ciphertext_count, proof)


def falsify(step: TrusteeStep, own_id: bytes, data: bytes) -> bytes:
    """Return a well-formed but false message.

    A false dealing passes every public check, so only the trustee who gets the wrong share can expose it.
    """
    if step.secret.step is SecretStep.DEAL:
        trustees = step.secret.trustees
        victim = (trustees.index(own_id) + 1) % len(trustees)
        start = len(data) - (len(trustees) - victim) * SCALAR_BYTES
    elif step.secret.step is SecretStep.DECRYPT:
        return data[32:64] + data[:32] + data[64:]  # Swaps two decryption factors.
    else:
        start = len(data) - SCALAR_BYTES
    end = start + SCALAR_BYTES
    return data[:start] + encode_scalar(decode_scalar(data[start:end]) + 1) + data[end:]
