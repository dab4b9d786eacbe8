"""Encrypted ballots (Belenios specification, "Encrypted answers" and "Ballots").

A ballot holds one ciphertext of 0 or 1 for abstention and one for each answer, proofs that they form a valid choice,
and a signature by a credential that every proof hashes. A further proof by the credential names the voter, so that
nobody can cast another's ciphertexts and learn that vote from the totals.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import NamedTuple, TypeVar

from msgspec import Struct

from coopnode.protocol.crypto.belenios.election import Election, Question
from coopnode.protocol.crypto.belenios.group import (
    IDENTITY,
    POINT_BYTES,
    add_all,
    derive_scalar,
    encode_scalar,
    format_points,
    multiply,
)
from coopnode.protocol.crypto.belenios.proofs import (
    PROOF_BYTES,
    Ciphertext,
    Opening,
    check_disjunction,
    check_knowledge,
    ciphertext_to_json,
    encrypt,
    proof_to_json,
    prove_disjunction,
    prove_knowledge,
)
from coopnode.protocol.crypto.belenios.serialization import dump_json, hash_base64, split_fields, split_items
from coopnode.protocol.errors import ProtocolError, RejectionReason

CIPHERTEXT_BYTES = 2 * POINT_BYTES
_Encrypted = TypeVar("_Encrypted", bound=Ciphertext | Opening)


class BallotOwner(Struct, frozen=True):
    """The voter and the position of the signed statement that carries the ballot."""

    member_id: bytes
    epoch: int
    revision: int


class _BallotFields(NamedTuple):
    credential: bytes
    ciphertexts: bytes
    individual_proofs: bytes
    overall_proof: bytes
    blank_proof: bytes
    signature: bytes
    owner_proof: bytes


def get_credential(ballot: bytes) -> bytes:
    """Return the ballot's public credential. Ballots of different voters that share one must not be counted."""
    return ballot[:POINT_BYTES]


def get_ciphertexts(question: Question, ballot: bytes) -> list[Ciphertext]:
    """Return the ballot's ciphertexts: abstention first, then the answers."""
    return decode_ciphertexts(_split_ballot(question, ballot).ciphertexts)


def decode_ciphertexts(data: bytes) -> list[Ciphertext]:
    """Split concatenated ciphertexts without checking their points."""
    return [Ciphertext(item[:POINT_BYTES], item[POINT_BYTES:]) for item in split_items(data, CIPHERTEXT_BYTES)]


def make_ballot(election: Election, owner: BallotOwner, selected: Collection[int] | None, seed: bytes) -> bytes:
    """Encrypt a choice: the indexes of the selected answers, or None to abstain.

    `seed` reveals the content of the ballot, so use a fresh one and forget it. Reusing it is otherwise harmless: the
    voter's ballots then share their credential, but nothing else.

    Raises:
        ProtocolError: The question does not allow this choice (wrong_choice).
    """
    bits = _encode_choice(election.question, selected)
    secret = derive_scalar(seed, f"credential|{election.fingerprint}|{owner.member_id.hex()}")
    ballot_seed = encode_scalar(derive_scalar(seed, f"ballot|{election.fingerprint}|{_format_owner(owner)}|{bits}"))
    openings = [Opening(bit, derive_scalar(ballot_seed, f"randomness|{index}")) for index, bit in enumerate(bits)]
    return seal_ballot(election, owner, secret, _encrypt_choice(election, multiply(secret), openings, ballot_seed))


def seal_ballot(election: Election, owner: BallotOwner, credential_secret: int, body: bytes) -> bytes:
    """Append the signature and the owner proof to the other fields of a ballot. The last step of `make_ballot`."""
    fields = _split_ballot(election.question, body + bytes(2 * PROOF_BYTES))
    digest = hash_base64(dump_json(_unsigned_json(election, fields)))
    signature = prove_knowledge(f"sig|{digest}|", credential_secret)
    return body + signature + prove_knowledge(_owner_prefix(owner, digest), credential_secret)


def check_ballot(election: Election, owner: BallotOwner, ballot: bytes) -> None:
    """Check every point and proof of a ballot, which takes about 1 ms for each answer and releases the GIL.

    Raises:
        ProtocolError: The size (wrong_shape), a scalar (not_canonical), a point (bad_key) or a proof (proof_mismatch)
            is invalid. A ballot of another voter or election has an invalid proof.
    """
    fields = _split_ballot(election.question, ballot)
    ciphertexts = decode_ciphertexts(fields.ciphertexts)
    if fields.credential == IDENTITY or any(IDENTITY in ciphertext for ciphertext in ciphertexts):
        raise ProtocolError(RejectionReason.BAD_KEY, "the ballot contains the identity element")
    digest = hash_base64(dump_json(_unsigned_json(election, fields)))
    check_knowledge("ballot's signature", f"sig|{digest}|", fields.signature, [fields.credential])
    check_knowledge("ballot's owner proof", _owner_prefix(owner, digest), fields.owner_proof, [fields.credential])

    key = election.public_key
    context = _format_context(election, fields.credential)
    for ciphertext, proof in zip(ciphertexts, split_items(fields.individual_proofs, 2 * PROOF_BYTES), strict=True):
        prefix = _interval_prefix(context, ciphertext)
        check_disjunction("proof that an answer is 0 or 1", prefix, proof, key, [(ciphertext, 0), (ciphertext, 1)])

    # The individual proofs have shown that all points are in the group, so they can be added now.
    context += "|" + _format_ciphertexts(ciphertexts)
    if election.question.is_approval:
        overall, blank = _list_approval_claims(ciphertexts[0], add_ciphertexts(ciphertexts[1:]), election.question)
        check_disjunction("proof of the number of approvals", f"bproof1|{context}|", fields.overall_proof, key, overall)
        check_disjunction("proof of abstention", f"bproof0|{context}|", fields.blank_proof, key, blank)
    else:
        total = add_ciphertexts(ciphertexts)
        prefix = _interval_prefix(context, total)
        check_disjunction("proof that one answer is selected", prefix, fields.overall_proof, key, [(total, 1)])


def add_ciphertexts(ciphertexts: Sequence[Ciphertext]) -> Ciphertext:
    """Return the encryption of the sum of the plaintexts."""
    return Ciphertext(add_all(item.alpha for item in ciphertexts), add_all(item.beta for item in ciphertexts))


def ballot_to_json(election: Election, ballot: bytes) -> dict[str, object]:
    """Return the Belenios `ballot` structure, which has no place for the owner proof."""
    fields = _split_ballot(election.question, ballot)
    unsigned = _unsigned_json(election, fields)
    signature = {"hash": hash_base64(dump_json(unsigned)), "proof": proof_to_json(fields.signature)}
    return {**unsigned, "signature": signature}


def _encode_choice(question: Question, selected: Collection[int] | None) -> list[int]:
    if selected is None:
        return [1] + [0] * len(question.answers)
    bits = [int(index in selected) for index in range(len(question.answers))]
    if sum(bits) != len(selected) or not (question.is_approval or len(selected) == 1):
        expected = "distinct answers" if question.is_approval else "exactly one answer"
        raise ProtocolError(RejectionReason.WRONG_CHOICE, f"select {expected} from 0 to {len(bits) - 1}, or abstain")
    return [0, *bits]


def _encrypt_choice(election: Election, credential: bytes, openings: Sequence[Opening], seed: bytes) -> bytes:
    """Return the fields of a ballot up to the signature."""
    key = election.public_key
    context = _format_context(election, credential)
    ciphertexts = [encrypt(key, opening) for opening in openings]
    proofs = [
        prove_disjunction(_interval_prefix(context, ciphertext), key, [(opening, 0), (opening, 1)], seed)
        for ciphertext, opening in zip(ciphertexts, openings, strict=True)
    ]
    context += "|" + _format_ciphertexts(ciphertexts)
    if election.question.is_approval:
        overall, blank = _list_approval_claims(openings[0], _add_openings(openings[1:]), election.question)
        proofs.append(prove_disjunction(f"bproof1|{context}|", key, overall, seed))
        proofs.append(prove_disjunction(f"bproof0|{context}|", key, blank, seed))
    else:
        total = _add_openings(openings)
        proofs.append(prove_disjunction(_interval_prefix(context, encrypt(key, total)), key, [(total, 1)], seed))
    return b"".join([credential, *(alpha + beta for alpha, beta in ciphertexts), *proofs])


def _list_approval_claims(
    abstention: _Encrypted, approvals: _Encrypted, question: Question
) -> tuple[list[tuple[_Encrypted, int]], list[tuple[_Encrypted, int]]]:
    """Return the claims "abstains or approves 0 to n answers" and "does not abstain or approves none"."""
    counts = [(approvals, count) for count in range(len(question.answers) + 1)]
    return [(abstention, 1), *counts], [(abstention, 0), (approvals, 0)]


def _add_openings(openings: Sequence[Opening]) -> Opening:
    return Opening(sum(item.plaintext for item in openings), sum(item.randomness for item in openings))


def _get_field_sizes(question: Question) -> tuple[int, ...]:
    count = question.ciphertext_count
    overall, blank = (count + 1, 2) if question.is_approval else (1, 0)
    proof_counts = (2 * count, overall, blank, 1, 1)
    return (POINT_BYTES, count * CIPHERTEXT_BYTES, *(proofs * PROOF_BYTES for proofs in proof_counts))


def _split_ballot(question: Question, ballot: bytes) -> _BallotFields:
    return _BallotFields(*split_fields(ballot, "secret ballot", *_get_field_sizes(question)))


def _unsigned_json(election: Election, fields: _BallotFields) -> dict[str, object]:
    answer: dict[str, object] = {
        "choices": [ciphertext_to_json(item) for item in decode_ciphertexts(fields.ciphertexts)],
        "individual_proofs": [_proofs_to_json(pair) for pair in split_items(fields.individual_proofs, 2 * PROOF_BYTES)],
        "overall_proof": _proofs_to_json(fields.overall_proof),
    }
    if election.question.is_approval:
        answer["blank_proof"] = _proofs_to_json(fields.blank_proof)
    return {
        "election_uuid": election.uuid,
        "election_hash": election.fingerprint,
        "credential": format_points(fields.credential),
        "answers": [answer],
    }


def _proofs_to_json(proofs: bytes) -> list[dict[str, str]]:
    return [proof_to_json(proof) for proof in split_items(proofs, PROOF_BYTES)]


def _format_context(election: Election, credential: bytes) -> str:
    return f"{election.fingerprint}|{format_points(credential)}"


def _format_ciphertexts(ciphertexts: Sequence[Ciphertext]) -> str:
    return ",".join(format_points(*ciphertext) for ciphertext in ciphertexts)


def _format_owner(owner: BallotOwner) -> str:
    return f"{owner.member_id.hex()}|{owner.epoch}|{owner.revision}"


def _interval_prefix(context: str, ciphertext: Ciphertext) -> str:
    return f"prove|{context}|{format_points(*ciphertext)}|"


def _owner_prefix(owner: BallotOwner, digest: str) -> str:
    return f"coopnode/ballot-owner/v1|{_format_owner(owner)}|{digest}|"
