"""Detection of duplicate nodes that use the same member identity.

A peer reports a duplicate by forwarding its handshake, which is signed with the member's own key and so cannot be
forged. The caller must check that the handshake is not from an earlier run of this node. See protocol/spec/gossip.md.
"""

from __future__ import annotations

from coopnode.protocol import validation
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import MemberIdentity
from coopnode.protocol.encoding import decode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.p2p.message_fields import HASH, MAX_TRANSCRIPT_BYTES, MEMBER, SHORT_ID
from coopnode.protocol.p2p.session import HANDSHAKE_DOMAIN, SessionRole

_SIDE = (("member id", MEMBER), ("instance", SHORT_ID))
_TRANSCRIPT = (
    ("role", validation.one_of(*(role.value for role in SessionRole))),
    (SessionRole.DIALER.value, validation.tuple_of(*_SIDE)),
    (SessionRole.LISTENER.value, validation.tuple_of(*_SIDE)),
    ("handshake hash", HASH),
)


def verify_duplicate_proof(proof: bytes, coop_id: bytes, identity: MemberIdentity) -> bytes:
    """Verify a handshake signed with a member's current key, and return the random ID of the process that sent it.

    Raises ProtocolError (bad_signature, wrong_shape) or for invalid encoding.
    """
    signed = signing.parse_signed_object(proof, MAX_TRANSCRIPT_BYTES)
    signing.verify_object(signed, HANDSHAKE_DOMAIN, coop_id, identity.current.key)
    signer, *sides, _ = validation.check_row(decode(signed.body, MAX_TRANSCRIPT_BYTES), _TRANSCRIPT)
    member_id, instance = sides[signer == SessionRole.LISTENER.value]
    if member_id != identity.member_id:
        raise ProtocolError(RejectionReason.WRONG_SHAPE, "the handshake belongs to a different member")
    return bytes(instance)
