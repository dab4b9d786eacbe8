"""Pedersen's distributed key generation, with commit-then-reveal and publicly verifiable complaints.

Each trustee keeps one secret seed for the round, from which all of its secrets follow, and publishes four messages.
Each step starts when the messages of the previous one are final for all trustees:

1. `make_trustee_keys`. The keys of those who answered form the `KeyCeremony`.
2. `make_commitment`: a hash of the trustee's polynomial, so that the last dealer cannot bias the election key.
3. `make_dealing`: the polynomial in the exponent, and an encrypted share for every trustee.
4. `make_verification_key`, unless `find_complaint` returns a complaint. Then the round is abandoned.

Lists of messages are in the order of the trustees and complete. A new round needs new seeds. The signatures in
messages 2 to 4 are those of the Belenios `threshold_parameters`; the hash and the share encryption are our own.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from functools import cached_property, lru_cache
from typing import NamedTuple

from msgspec import Struct

from coopnode.protocol.crypto.belenios.group import (
    GENERATOR,
    GROUP_NAME,
    ORDER,
    POINT_BYTES,
    SCALAR_BYTES,
    add_all,
    check_point,
    decode_scalar,
    derive_scalar,
    encode_scalar,
    format_points,
    multiply,
)
from coopnode.protocol.crypto.belenios.proofs import PROOF_BYTES, check_knowledge, proof_to_json, prove_knowledge
from coopnode.protocol.crypto.belenios.serialization import dump_json, split_fields, split_items
from coopnode.protocol.errors import InternalError, ProtocolError, RejectionReason

_HASH_BYTES = 32
COMPLAINT_BYTES = 1 + POINT_BYTES + PROOF_BYTES


class KeyCeremony(Struct, frozen=True, dict=True):
    """One round of key generation among a fixed list of trustees."""

    coop_id: bytes
    poll_id: bytes
    round: int
    trustee_keys: tuple[bytes, ...]
    """Each trustee's first message, which `check_trustee_keys` has accepted."""

    @property
    def size(self) -> int:
        """The number of trustees."""
        return len(self.trustee_keys)

    @property
    def threshold(self) -> int:
        """The number of trustees needed to decrypt: a majority."""
        return self.size // 2 + 1

    @cached_property
    def context(self) -> str:
        """A hash in hex that binds messages to this round."""
        keys = b"".join(self.trustee_keys)
        return hashlib.sha256(self.coop_id + self.poll_id + self.round.to_bytes(8, "big") + keys).hexdigest()


class KeyTranscript(Struct, frozen=True):
    """All messages of a successful round."""

    ceremony: KeyCeremony
    commitments: Sequence[bytes]
    dealings: Sequence[bytes]
    verification_keys: Sequence[bytes]


class _DealingFields(NamedTuple):
    coefficients: bytes
    coefficients_signature: bytes
    certificates_signature: bytes
    ephemeral_key: bytes
    ephemeral_proof: bytes
    shares: bytes


def make_trustee_keys(seed: bytes) -> bytes:
    """Return message 1: the trustee's public signing key and encryption key."""
    return multiply(derive_scalar(seed, "signing")) + multiply(derive_scalar(seed, "encryption"))


def check_trustee_keys(keys: bytes) -> None:
    """Check message 1. Raises ProtocolError."""
    for key in split_fields(keys, "trustee's keys", POINT_BYTES, POINT_BYTES):
        check_point(key)


def make_commitment(ceremony: KeyCeremony, index: int, seed: bytes) -> bytes:
    """Return message 2 of trustee `index`: the hash of its coefficients and the signature of its certificate."""
    coefficients = b"".join(multiply(secret) for secret in _derive_polynomial(ceremony, index, seed))
    return _hash_coefficients(ceremony, index, coefficients) + _sign(seed, _format_certificate(ceremony, index))


def check_commitment(ceremony: KeyCeremony, index: int, commitment: bytes) -> None:
    """Check message 2 of trustee `index`. Raises ProtocolError."""
    _, signature = split_fields(commitment, "commitment", _HASH_BYTES, PROOF_BYTES)
    _check_signature(ceremony, index, _format_certificate(ceremony, index), signature)


def make_dealing(ceremony: KeyCeremony, index: int, seed: bytes, commitments: Sequence[bytes]) -> bytes:
    """Return message 3 of trustee `index`. Publish it only when all `commitments` are final."""
    polynomial = _derive_polynomial(ceremony, index, seed)
    coefficients = b"".join(multiply(secret) for secret in polynomial)
    ephemeral_secret = derive_scalar(seed, f"ephemeral|{ceremony.context}")
    ephemeral_key = multiply(ephemeral_secret)
    shares = b""
    for recipient, keys in enumerate(ceremony.trustee_keys):
        share = sum(secret * (recipient + 1) ** power for power, secret in enumerate(polynomial))
        pad = _derive_pad(ceremony, index, recipient, multiply(ephemeral_secret, keys[POINT_BYTES:]))
        shares += encode_scalar(share + pad)
    fields = _DealingFields(
        coefficients,
        _sign(seed, _format_coefficients(coefficients)),
        _sign(seed, _format_certificates(ceremony, commitments, coefficients)),
        ephemeral_key,
        prove_knowledge(_ephemeral_prefix(ceremony, index, ephemeral_key), ephemeral_secret),
        shares,
    )
    return b"".join(fields)


def check_dealing(ceremony: KeyCeremony, index: int, dealing: bytes, commitments: Sequence[bytes]) -> None:
    """Check message 3 of trustee `index`, except for the shares that only recipients can read. Raises ProtocolError."""
    fields = _split_dealing(ceremony, dealing)
    if _hash_coefficients(ceremony, index, fields.coefficients) != commitments[index][:_HASH_BYTES]:
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the dealing does not match the trustee's commitment")
    for point in (*split_items(fields.coefficients, POINT_BYTES), fields.ephemeral_key):
        check_point(point)
    for share in split_items(fields.shares, SCALAR_BYTES):
        decode_scalar(share)
    _check_signature(ceremony, index, _format_coefficients(fields.coefficients), fields.coefficients_signature)
    certificates = _format_certificates(ceremony, commitments, fields.coefficients)
    _check_signature(ceremony, index, certificates, fields.certificates_signature)
    # Without this proof, a dealer could copy another's ephemeral key and have a complaint open the other's share.
    prefix = _ephemeral_prefix(ceremony, index, fields.ephemeral_key)
    check_knowledge("proof of the ephemeral key", prefix, fields.ephemeral_proof, [fields.ephemeral_key])


def find_complaint(ceremony: KeyCeremony, index: int, seed: bytes, dealings: Sequence[bytes]) -> bytes | None:
    """Return a complaint against the first dealer who sent trustee `index` a wrong share, or None if all are right."""
    secret = derive_scalar(seed, "encryption")
    for dealer, dealing in enumerate(dealings):
        fields = _split_dealing(ceremony, dealing)
        shared_key = multiply(secret, fields.ephemeral_key)
        if not _is_share_valid(ceremony, dealer, index, fields, shared_key):
            prefix = _complaint_prefix(ceremony, dealer, index, fields.ephemeral_key, shared_key)
            return bytes([dealer]) + shared_key + prove_knowledge(prefix, secret, [GENERATOR, fields.ephemeral_key])
    return None


def check_complaint(ceremony: KeyCeremony, index: int, complaint: bytes, dealings: Sequence[bytes]) -> int:
    """Return the index of the dealer whom trustee `index` has proved to be cheating.

    Raises:
        ProtocolError: The complaint is malformed, or the share that it opens is right.
    """
    (dealer,), shared_key, proof = split_fields(complaint, "complaint", 1, POINT_BYTES, PROOF_BYTES)
    if dealer >= ceremony.size:
        raise ProtocolError(RejectionReason.OUT_OF_RANGE, f"the complaint names trustee {dealer} of {ceremony.size}")
    fields = _split_dealing(ceremony, dealings[dealer])
    prefix = _complaint_prefix(ceremony, dealer, index, fields.ephemeral_key, shared_key)
    points = [ceremony.trustee_keys[index][POINT_BYTES:], shared_key]
    check_knowledge("complaint's proof", prefix, proof, points, [GENERATOR, fields.ephemeral_key])
    if _is_share_valid(ceremony, dealer, index, fields, shared_key):
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the complaint is about a correct share")
    return dealer


def derive_key_share(ceremony: KeyCeremony, index: int, seed: bytes, dealings: Sequence[bytes]) -> bytes:
    """Return the 32-byte secret with which trustee `index` decrypts. Call `find_complaint` first.

    The seed and the public dealings reproduce the share, so erasing the share means erasing the seed too.
    """
    secret = derive_scalar(seed, "encryption")
    share = 0
    for dealer, dealing in enumerate(dealings):
        fields = _split_dealing(ceremony, dealing)
        share += _decrypt_share(ceremony, dealer, index, fields, multiply(secret, fields.ephemeral_key))
    return encode_scalar(share)


def make_verification_key(ceremony: KeyCeremony, index: int, seed: bytes, dealings: Sequence[bytes]) -> bytes:
    """Return message 4 of trustee `index`: the public key of its share, a proof of knowledge and a signature."""
    share = decode_scalar(derive_key_share(ceremony, index, seed, dealings))
    key = multiply(share)
    return key + prove_knowledge(_key_prefix(key), share) + _sign(seed, format_points(key))


def check_verification_key(ceremony: KeyCeremony, index: int, message: bytes, dealings: Sequence[bytes]) -> None:
    """Check message 4 of trustee `index`. Raises ProtocolError."""
    key, proof, signature = _split_verification_key(message)
    if key != _evaluate(_add_polynomials(ceremony, tuple(dealings)), index):
        raise ProtocolError(RejectionReason.PROOF_MISMATCH, "the verification key does not follow from the dealings")
    check_knowledge("proof of the verification key", _key_prefix(key), proof, [key])
    _check_signature(ceremony, index, format_points(key), signature)


def derive_election_key(ceremony: KeyCeremony, dealings: Sequence[bytes]) -> bytes:
    """Return the 32-byte public key of the election. Use it only once every trustee has a verification key."""
    return _add_polynomials(ceremony, tuple(dealings))[0]


def transcript_to_json(transcript: KeyTranscript) -> dict[str, object]:
    """Return the Belenios `threshold_parameters` structure."""
    dealings = [_split_dealing(transcript.ceremony, dealing) for dealing in transcript.dealings]
    return {
        "threshold": transcript.ceremony.threshold,
        "certs": _certificates_to_json(transcript.ceremony, transcript.commitments),
        "coefexps": [
            _signed_json(_format_coefficients(fields.coefficients), fields.coefficients_signature)
            for fields in dealings
        ],
        "signatures": [proof_to_json(fields.certificates_signature) for fields in dealings],
        "verification_keys": [
            {"pok": proof_to_json(proof), "public_key": format_points(key), "signature": proof_to_json(signature)}
            for key, proof, signature in map(_split_verification_key, transcript.verification_keys)
        ],
    }


def _derive_polynomial(ceremony: KeyCeremony, index: int, seed: bytes) -> list[int]:
    if make_trustee_keys(seed) != ceremony.trustee_keys[index]:
        raise InternalError(f"this is not the seed of trustee {index}")
    return [derive_scalar(seed, f"coefficient|{ceremony.context}|{power}") for power in range(ceremony.threshold)]


@lru_cache(maxsize=8)  # The same sum is needed for every trustee's verification key.
def _add_polynomials(ceremony: KeyCeremony, dealings: tuple[bytes, ...]) -> tuple[bytes, ...]:
    polynomials = [split_items(_split_dealing(ceremony, dealing).coefficients, POINT_BYTES) for dealing in dealings]
    if len(polynomials) != ceremony.size:
        raise InternalError(f"expected {ceremony.size} dealings, not {len(polynomials)}")
    return tuple(add_all(column) for column in zip(*polynomials, strict=True))


def _evaluate(coefficients: Sequence[bytes], index: int) -> bytes:
    """Evaluate a polynomial in the exponent for trustee `index`, whose position is `index + 1`."""
    return add_all(multiply((index + 1) ** power, point) for power, point in enumerate(coefficients))


def _derive_pad(ceremony: KeyCeremony, dealer: int, recipient: int, shared_key: bytes) -> int:
    return derive_scalar(shared_key, f"coopnode/share/v1|{ceremony.context}|{dealer}|{recipient}")


def _decrypt_share(ceremony: KeyCeremony, dealer: int, index: int, fields: _DealingFields, shared_key: bytes) -> int:
    encrypted = decode_scalar(split_items(fields.shares, SCALAR_BYTES)[index])
    return (encrypted - _derive_pad(ceremony, dealer, index, shared_key)) % ORDER


def _is_share_valid(ceremony: KeyCeremony, dealer: int, index: int, fields: _DealingFields, shared_key: bytes) -> bool:
    share = _decrypt_share(ceremony, dealer, index, fields, shared_key)
    return multiply(share) == _evaluate(split_items(fields.coefficients, POINT_BYTES), index)


def _get_dealing_sizes(ceremony: KeyCeremony) -> tuple[int, ...]:
    coefficients = ceremony.threshold * POINT_BYTES
    shares = ceremony.size * SCALAR_BYTES
    return coefficients, PROOF_BYTES, PROOF_BYTES, POINT_BYTES, PROOF_BYTES, shares


def _split_dealing(ceremony: KeyCeremony, dealing: bytes) -> _DealingFields:
    return _DealingFields(*split_fields(dealing, "dealing", *_get_dealing_sizes(ceremony)))


def _split_verification_key(message: bytes) -> list[bytes]:
    return split_fields(message, "verification key", POINT_BYTES, PROOF_BYTES, PROOF_BYTES)


def _hash_coefficients(ceremony: KeyCeremony, index: int, coefficients: bytes) -> bytes:
    return hashlib.sha256(f"coopnode/commitment/v1|{ceremony.context}|{index}|".encode() + coefficients).digest()


def _sign(seed: bytes, message: str) -> bytes:
    return prove_knowledge(f"sigmsg|{message}|", derive_scalar(seed, "signing"))


def _check_signature(ceremony: KeyCeremony, index: int, message: str, signature: bytes) -> None:
    signing_key = ceremony.trustee_keys[index][:POINT_BYTES]
    check_knowledge("trustee's signature", f"sigmsg|{message}|", signature, [signing_key])


def _signed_json(message: str, signature: bytes) -> dict[str, object]:
    return {"message": message, "signature": proof_to_json(signature)}


def _format_certificate(ceremony: KeyCeremony, index: int) -> str:
    signing_key, encryption_key = _points_to_json(ceremony.trustee_keys[index])
    context = {"group": GROUP_NAME, "size": ceremony.size, "threshold": ceremony.threshold, "index": index + 1}
    return dump_json({"context": context, "verification": signing_key, "encryption": encryption_key})


def _certificates_to_json(ceremony: KeyCeremony, commitments: Sequence[bytes]) -> list[dict[str, object]]:
    return [
        _signed_json(_format_certificate(ceremony, index), commitments[index][_HASH_BYTES:])
        for index in range(ceremony.size)
    ]


def _format_certificates(ceremony: KeyCeremony, commitments: Sequence[bytes], coefficients: bytes) -> str:
    certificates = _certificates_to_json(ceremony, commitments)
    return "certs_sig|" + dump_json({"certs": certificates, "coefexps": _points_to_json(coefficients)})


def _format_coefficients(coefficients: bytes) -> str:
    return dump_json({"coefexps": _points_to_json(coefficients)})


def _points_to_json(points: bytes) -> list[str]:
    return [format_points(point) for point in split_items(points, POINT_BYTES)]


def _key_prefix(key: bytes) -> str:
    return f"pok|{GROUP_NAME}|{format_points(key)}|"


def _ephemeral_prefix(ceremony: KeyCeremony, index: int, ephemeral_key: bytes) -> str:
    return f"coopnode/ephemeral-key/v1|{ceremony.context}|{index}|{format_points(ephemeral_key)}|"


def _complaint_prefix(ceremony: KeyCeremony, dealer: int, index: int, ephemeral_key: bytes, shared_key: bytes) -> str:
    return f"coopnode/complaint/v1|{ceremony.context}|{dealer}|{index}|{format_points(ephemeral_key, shared_key)}|"
