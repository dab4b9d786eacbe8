"""Proofs of identity in an HTTP tunnel. The test vectors cover key changes and malformed proofs."""

from __future__ import annotations

import pytest

from coopnode.protocol.crypto.identity import decode_identity_statement, resolve_identity
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.p2p.tunnel import (
    DIALER_DOMAIN,
    decode_listener_proof,
    sign_dialer_proof,
    sign_listener_proof,
    sign_recovery_proof,
    verify_listener_proof,
)
from tests.conformance.vectors.builders import COOP, make_identity, make_seed
from tests.conformance.vectors.tunnel import HANDSHAKE_HASH, make_proof, make_recovery_proof

pytestmark = pytest.mark.quick


FIRST_STATEMENT = make_identity("anna")
ANNA = resolve_identity([decode_identity_statement(FIRST_STATEMENT)])
PROOF = sign_listener_proof(ANNA, make_seed("anna key 0"), COOP, HANDSHAKE_HASH)


def test_proof_has_the_bytes_of_the_test_vector() -> None:
    assert make_proof([FIRST_STATEMENT], "anna key 0") == PROOF


def test_recovery_proof_has_the_bytes_of_the_test_vector() -> None:
    proof = sign_recovery_proof(ANNA.member_id, make_seed("anna paper"), COOP, HANDSHAKE_HASH)
    assert proof == make_recovery_proof("anna paper")


def test_proof_is_valid_only_in_its_own_channel() -> None:
    proof = decode_listener_proof(PROOF)
    verify_listener_proof(proof, COOP, HANDSHAKE_HASH, ANNA.log, None)
    with pytest.raises(ProtocolError, match="signature"):
        verify_listener_proof(proof, COOP, bytes(32), ANNA.log, None)


def test_dialer_proof_cannot_pass_for_a_listeners() -> None:
    encoded = sign_dialer_proof(ANNA, make_seed("anna key 0"), COOP, HANDSHAKE_HASH)
    assert encoded == make_proof([FIRST_STATEMENT], "anna key 0", context="tunnel-dialer")
    proof = decode_listener_proof(encoded)
    verify_listener_proof(proof, COOP, HANDSHAKE_HASH, ANNA.log, None, DIALER_DOMAIN)
    with pytest.raises(ProtocolError, match="signature"):
        verify_listener_proof(proof, COOP, HANDSHAKE_HASH, ANNA.log, None)
