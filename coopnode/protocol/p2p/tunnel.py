"""Proofs of identity in an HTTP tunnel. See protocol/spec/core.md section 6.3.

The encrypted channel does not say who is at its other end. The listener therefore signs the channel's handshake hash
and sends the signature with its identity log as the first message. Anyone who terminates the channel in between has a
different hash on each side and cannot pass the proof on. The dialer stays anonymous, unless it asks for
members-only data; it then sends the same kind of proof under another domain. A member who has lost their node signs
with the recovery key instead, which opens only their backup.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.crypto import identity, keys, signing
from coopnode.protocol.crypto.identity import MEMBER_ID_BYTES, IdentityStatement, MemberIdentity
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.encoding import check_value_count, decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.limits import MAX_MESSAGE_BYTES
from coopnode.protocol.p2p.message_fields import IDENTITY_LOG

TUNNEL_DOMAIN = "tunnel"
DIALER_DOMAIN = "tunnel-dialer"
RECOVERY_DOMAIN = "tunnel-recovery"
MAX_DIALER_LOG = 8
"""A dialer sends only its latest key changes, so that the proof fits in an HTTP header."""
_PROOF_ROW: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("member", validation.binary(MEMBER_ID_BYTES)),
    ("log", IDENTITY_LOG),
    ("signature", validation.binary(keys.SIGNATURE_BYTES)),
)
_RECOVERY_PROOF_ROW: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("member", validation.binary(MEMBER_ID_BYTES)),
    ("key", validation.binary(keys.PUBLIC_KEY_BYTES)),
    ("signature", validation.binary(keys.SIGNATURE_BYTES)),
)


class ListenerProof(Struct, frozen=True):
    """A listener's claim to be a member's node. Check it with `verify_listener_proof`."""

    member_id: bytes
    log: tuple[IdentityStatement, ...]
    signature: bytes


def sign_listener_proof(listener: MemberIdentity, seed: bytes, coop_id: bytes, handshake_hash: bytes) -> bytes:
    """Return the first message of a tunnel. *seed* is the listener's current signing key."""
    return _sign_proof(TUNNEL_DOMAIN, listener.member_id, listener.log, seed, coop_id, handshake_hash)


def sign_dialer_proof(dialer: MemberIdentity, seed: bytes, coop_id: bytes, handshake_hash: bytes) -> bytes:
    """Return a dialer's proof of identity. It has the format of a listener's, and is verified with DIALER_DOMAIN."""
    return _sign_proof(DIALER_DOMAIN, dialer.member_id, dialer.log[-MAX_DIALER_LOG:], seed, coop_id, handshake_hash)


def _sign_proof(
    domain: str, member_id: bytes, log: Iterable[IdentityStatement], seed: bytes, coop_id: bytes, handshake_hash: bytes
) -> bytes:
    signed = signing.sign_object(domain, coop_id, encode([member_id, handshake_hash]), seed)
    return encode([member_id, [statement.signed.to_bytes() for statement in log], signed.signature])


def decode_listener_proof(data: bytes) -> ListenerProof:
    """Decode the first message of a tunnel. Raises ProtocolError if it or one of its statements is invalid."""
    check_value_count(data)
    member_id, log, signature = validation.check_row(decode(data, MAX_MESSAGE_BYTES), _PROOF_ROW)
    return ListenerProof(member_id, tuple(map(identity.decode_identity_statement, log)), signature)


def verify_listener_proof(
    proof: ListenerProof,
    coop_id: bytes,
    handshake_hash: bytes,
    known_log: Iterable[IdentityStatement],
    recorded_id: bytes | None,
    domain: str = TUNNEL_DOMAIN,
) -> None:
    """Verify that the holder of the member's latest key is at the other end of the channel with *handshake_hash*.

    *known_log* is what the dialer knows of the member's key changes, so that a thief cannot hide the one that replaced
    a stolen key. *recorded_id* is the latest one that a block records. The caller checks that this is the member it
    meant to reach.

    Raises ProtocolError (not_successor, bad_signature).
    """
    listener = identity.resolve_identity([*known_log, *proof.log], proof.member_id, recorded_id)
    signed = SignedObject(proof.signature, encode([proof.member_id, handshake_hash]))
    signing.verify_object(signed, domain, coop_id, listener.current.key)


def sign_recovery_proof(member_id: bytes, recovery_seed: bytes, coop_id: bytes, handshake_hash: bytes) -> bytes:
    """Return a dialer's proof that they have a member's recovery key. See protocol/spec/backups.md section 5.

    Unlike an identity statement, it changes nothing and is worthless to the node that receives it.
    """
    signed = signing.sign_object(RECOVERY_DOMAIN, coop_id, encode([member_id, handshake_hash]), recovery_seed)
    return encode([member_id, keys.derive_public_key(recovery_seed), signed.signature])


def verify_recovery_proof(
    data: bytes, coop_id: bytes, handshake_hash: bytes, identities: Mapping[bytes, MemberIdentity]
) -> bytes:
    """Return the ID of the member whose current recovery key is at the other end of the channel.

    Raises ProtocolError if the proof is malformed, the member is not in *identities* (unknown_author), or the key or
    the signature is wrong (bad_signature).
    """
    member_id: bytes
    member_id, key, signature = validation.check_row(decode(data, MAX_MESSAGE_BYTES), _RECOVERY_PROOF_ROW)
    if member_id not in identities:
        raise ProtocolError(RejectionReason.UNKNOWN_AUTHOR, "the member is unknown")
    if hashlib.sha256(key).digest() != identities[member_id].current.next_hash:
        raise ProtocolError(RejectionReason.BAD_SIGNATURE, "this is not the member's recovery key")
    signing.verify_object(SignedObject(signature, encode([member_id, handshake_hash])), RECOVERY_DOMAIN, coop_id, key)
    return member_id
