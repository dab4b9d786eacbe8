"""Deciding whether a rejected gossip item (a signed object) proves misbehavior by the peer that sent it.

Honest nodes validate items before relaying them, so a violation that every node would detect is the sender's fault.
Most rejections prove nothing because honest nodes can differ in blocks, identities, clocks and versions. In particular,
a signature is checked against the author's log of key changes, and the peer's copy may be longer or shorter than ours.
See protocol/spec/gossip.md.
"""

from __future__ import annotations

from collections.abc import Iterable
from enum import Enum

from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.identity import IdentityStatement
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.errors import ProtocolError, RejectionReason

ENCODING_FAULTS = frozenset(
    {
        RejectionReason.TRUNCATED,  # No protocol version signs a partial value.
        RejectionReason.TRAILING,
        RejectionReason.MALFORMED,
        RejectionReason.FORBIDDEN_TYPE,  # Floats and extensions never occur in signed data.
        RejectionReason.NOT_CANONICAL,  # Signers always use the canonical encoding.
    }
)
"""Encoding violations, which prove misbehavior for every item kind and protocol version.

Excluded because a newer peer may relay what we do not understand: unknown_kind, wrong_version, wrong_shape,
out_of_range, too_large, too_deep, wrong_choice, wrong_method and unknown_effect. Also excluded is every reason that
depends on a node's state or clock.
"""
IDENTITY_FAULTS = ENCODING_FAULTS | {
    RejectionReason.BAD_KEY,  # Key validity is context-free.
    RejectionReason.BAD_SIGNATURE,  # The statement names its own signing key.
    RejectionReason.NOT_SUCCESSOR,  # The predecessor is named by hash, so all nodes use the same one.
    RejectionReason.EPOCH_NOT_FENCED,  # Likewise.
}
"""Rejection reasons that prove misbehavior for signed key changes, which can be checked without other data."""


class PeerVerdict(Enum):
    """What rejected gossip implies about the peer that sent it."""

    EXCUSED = "excused"
    """An honest node could have sent it."""
    SUSPECT = "suspect"
    """Honest only if the peer knows a key change that we lack. Fetch its identities and check again."""
    PROVED = "proved"
    """No honest node could have sent it."""


def classify_bad_signature(
    signed: SignedObject,
    domain: str,
    coop_id: bytes,
    epoch: int,
    log: Iterable[IdentityStatement],
    *,
    has_peer_log: bool,
) -> PeerVerdict:
    """Decide whether a peer misbehaved by relaying an object whose signature we rejected.

    `log` holds the author's key changes that we know, including conflicting ones. The peer is excused if any of those
    keys verifies the signature. Otherwise it is at fault if it cannot know of another key: either `has_peer_log` says
    that `log` includes all that it knows, or the object's `epoch` selects the author's first key. In any other case it
    is only suspect.
    """
    log = list(log)
    for key in {statement.key for statement in log}:
        try:
            signing.verify_object(signed, domain, coop_id, key)
        except ProtocolError:
            continue
        return PeerVerdict.EXCUSED
    is_first_key_epoch = any(statement.seq == 0 and epoch <= statement.epoch for statement in log)
    return PeerVerdict.PROVED if has_peer_log or is_first_key_epoch else PeerVerdict.SUSPECT
