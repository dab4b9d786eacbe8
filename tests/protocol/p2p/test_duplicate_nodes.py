"""Evidence that a second node is running with the same member identity."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.crypto import signing
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.p2p import duplicate_nodes
from coopnode.protocol.p2p.session import HANDSHAKE_DOMAIN, LocalPeer, PeerSession, SessionRole
from tests.protocol.builders import COOP, OTHER_COOP, make_member, raises_rejection

pytestmark = pytest.mark.quick


ALICE = make_member(1)
BOB = make_member(2)
TRANSCRIPT_TAIL = [[ALICE.member_id, b"instance"], [BOB.member_id, b"of a two"], bytes(32)]
"""Both sides and the handshake hash."""


def sign_body(body: Any, kind: str = HANDSHAKE_DOMAIN, coop: bytes = COOP, seed: bytes = ALICE.seed) -> bytes:
    return signing.sign_object(kind, coop, encode(body), seed).to_bytes()


@pytest.mark.parametrize("role", SessionRole)
def test_handshake_proof_reveals_signers_instance(role: SessionRole) -> None:
    duplicate = PeerSession(LocalPeer(COOP, ALICE.identity, ALICE.seed, b"instance"), role, bytes(32), 0)
    (peer_role,) = (candidate for candidate in SessionRole if candidate is not role)
    peer = PeerSession(LocalPeer(COOP, BOB.identity, BOB.seed, b"of a two"), peer_role, bytes(32), 0)
    assert peer.handshake_proof == b""
    for _ in range(3):
        for source, target in ((duplicate, peer), (peer, duplicate)):
            for data in source.data_to_send():
                target.receive(data, 0)
    assert duplicate_nodes.verify_duplicate_proof(peer.handshake_proof, COOP, ALICE.identity) == b"instance"
    assert duplicate_nodes.verify_duplicate_proof(duplicate.handshake_proof, COOP, BOB.identity) == b"of a two"
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        duplicate_nodes.verify_duplicate_proof(duplicate.handshake_proof, COOP, ALICE.identity)


@pytest.mark.parametrize(
    ("proof", "reason"),
    [
        (b"", RejectionReason.TRUNCATED),
        (bytes(321), RejectionReason.TOO_LARGE),
        (sign_body(["dialer", *TRANSCRIPT_TAIL], kind="head"), RejectionReason.BAD_SIGNATURE),
        (sign_body(["dialer", *TRANSCRIPT_TAIL], coop=OTHER_COOP), RejectionReason.BAD_SIGNATURE),
        (sign_body(["dialer", *TRANSCRIPT_TAIL], seed=BOB.seed), RejectionReason.BAD_SIGNATURE),
        (sign_body(["dialer", *TRANSCRIPT_TAIL, 1]), RejectionReason.WRONG_SHAPE),
        (sign_body(["peer", *TRANSCRIPT_TAIL]), RejectionReason.OUT_OF_RANGE),
        (sign_body(["listener", *TRANSCRIPT_TAIL]), RejectionReason.WRONG_SHAPE),
    ],
)
def test_invalid_evidence_is_rejected(proof: bytes, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        duplicate_nodes.verify_duplicate_proof(proof, COOP, ALICE.identity)
