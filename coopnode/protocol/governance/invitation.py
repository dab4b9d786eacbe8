"""Invitation codes: the co-op ID, a signed invitation, its secret and bootstrap endpoints as one line of text.

The co-op ID is the joining node's trust anchor; everything else is verified against it. Every member sees the signed
invitation, but only the code has the secret. That is a private key, with which the applicant signs their own member ID,
so that seeing one application helps nobody to make another. See protocol/spec/core.md §7.1.
"""

from __future__ import annotations

import base64
import binascii
import hashlib

from msgspec import Struct

from coopnode.protocol import validation
from coopnode.protocol.crypto import identity, keys, signing
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.statements import INVITATION, SignedStatement
from coopnode.protocol.limits import KIB, MAX_ENDPOINT_BYTES, MAX_ENDPOINTS, MAX_SIGNED_BYTES

SCHEME = "coopnode:"
SECRET_BYTES = 16
_NONCE_BYTES = 16
_ROW: tuple[tuple[str, validation.FieldValidator], ...] = (
    ("v", validation.integer(1, 1)),
    ("coop", validation.binary(32)),
    ("invitation", validation.blob(65, MAX_SIGNED_BYTES)),
    ("endpoints", validation.array(validation.text(1, MAX_ENDPOINT_BYTES), 0, MAX_ENDPOINTS)),
)
_ROW_WITH_SECRET = (*_ROW, ("secret", validation.binary(SECRET_BYTES)))


class InvitationCode(Struct, frozen=True):
    """A decoded invitation code. Its validity is checked by the co-op on admission."""

    coop_id: bytes
    statement: SignedStatement
    endpoints: tuple[str, ...]
    secret: bytes = b""
    """Empty in a code from release 0.3, and in one that is kept only for its addresses."""

    def __repr__(self) -> str:
        """Leave out the secret, which must not reach a log."""
        return f"InvitationCode(coop_id={self.coop_id.hex()}, endpoints={self.endpoints})"


def format_invitation(invitation: InvitationCode) -> str:
    """Format an invitation as one line that is safe to send by email or chat."""
    row = [1, invitation.coop_id, invitation.statement.signed.to_bytes(), list(invitation.endpoints)]
    if invitation.secret:
        row.append(invitation.secret)
    return SCHEME + base64.urlsafe_b64encode(encode(row)).decode().rstrip("=")


def parse_invitation(text: str) -> InvitationCode:
    """Parse an invitation code, ignoring whitespace.

    Raises ProtocolError (malformed, not_canonical), or if the contained statement is invalid.
    """
    compact = "".join(text.split())
    if not compact.startswith(SCHEME) or len(compact) > 64 * KIB:
        raise ProtocolError(RejectionReason.MALFORMED, f"an invitation must start with '{SCHEME}'")
    payload = compact[len(SCHEME) :]
    try:
        # Not `altchars`, whose treatment of "+" and "/" depends on the Python version.
        data = base64.b64decode(payload.replace("-", "+").replace("_", "/") + "=" * (-len(payload) % 4), validate=True)
    except (binascii.Error, ValueError) as error:
        raise ProtocolError(
            RejectionReason.MALFORMED, "the invitation is damaged: copy the entire text again"
        ) from error
    if base64.urlsafe_b64encode(data).decode().rstrip("=") != payload:
        # Reject alternative encodings of the same bytes: unused trailing bits, padding or the standard alphabet.
        raise ProtocolError(RejectionReason.NOT_CANONICAL, "the invitation is damaged: copy the entire text again")
    value = decode(data, 48 * KIB)
    has_secret = isinstance(value, list) and len(value) > len(_ROW)
    row = validation.check_row(value, _ROW_WITH_SECRET if has_secret else _ROW)
    statement = statements.decode_statement_as(row[2], INVITATION)
    secret = row[4] if has_secret else b""
    if secret and compute_nonce(secret) != statement.fields["nonce"]:
        raise ProtocolError(RejectionReason.MALFORMED, "the invitation is damaged: copy the entire text again")
    return InvitationCode(row[1], statement, tuple(row[3]), secret)


def compute_nonce(secret: bytes) -> bytes:
    """Return the `nonce` of the invitation that has this secret: a hash of the secret's public key."""
    return _hash_key(keys.derive_public_key(_derive_seed(secret)))


def sign_proof(secret: bytes, coop_id: bytes, applicant_id: bytes) -> bytes:
    """Return the proof that an applicant has an invitation's secret. It goes into their application's `log`.

    The proof has the form of an unrelated identity's first statement, which is the only addition to an application
    that rules version 1 allows. Nodes of release 0.3 therefore relay and record it, although they do not check it.
    """
    seed = _derive_seed(secret)
    key = keys.derive_public_key(seed)
    body = identity.encode_identity_body(
        seq=0,
        prev=None,
        rotation=[key],
        key=key,
        epoch=0,
        next_hash=_hash_applicant(coop_id, applicant_id),
        signer_key=key,
    )
    return signing.sign_object(identity.IDENTITY_DOMAIN, signing.NO_COOP, body, seed).to_bytes()


def has_proof(application: SignedStatement, invitation: SignedStatement, coop_id: bytes) -> bool:
    """Return whether someone with the invitation's secret has signed for this applicant.

    Raises ProtocolError if the application's `log` is invalid.
    """
    applicant_hash = _hash_applicant(coop_id, application.member_id)
    return any(
        entry.next_hash == applicant_hash and _hash_key(entry.signer_key) == invitation.fields["nonce"]
        for entry in map(identity.decode_identity_statement, application.fields["log"])
    )


def _derive_seed(secret: bytes) -> bytes:
    return hashlib.sha256(b"coopnode/invitation-key/v1\0" + secret).digest()


def _hash_key(public_key: bytes) -> bytes:
    return hashlib.sha256(public_key).digest()[:_NONCE_BYTES]


def _hash_applicant(coop_id: bytes, applicant_id: bytes) -> bytes:
    return hashlib.sha256(signing.build_signing_input("invitation-proof", coop_id, applicant_id)).digest()
