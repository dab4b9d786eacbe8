"""Dial-back proofs, and the rule that combines the outcomes from several members."""

from __future__ import annotations

import pytest

from coopnode.protocol.p2p.dial_back import DialBackOutcome, DialBackVerdict, compute_dial_back_proof, tally_outcomes

pytestmark = pytest.mark.quick


def test_proof_depends_on_secret_channel_and_role() -> None:
    proofs = {
        compute_dial_back_proof(secret, handshake_hash, is_dialer=is_dialer)
        for secret in (b"a" * 16, b"b" * 16)
        for handshake_hash in (b"c" * 32, b"d" * 32)
        for is_dialer in (True, False)
    }
    assert len(proofs) == 8


@pytest.mark.parametrize(
    ("outcomes", "verdict"),
    [
        ("", DialBackVerdict(None, has_quorum=False)),
        ("declined declined", DialBackVerdict(None, has_quorum=False)),
        ("reached declined", DialBackVerdict(True, has_quorum=False)),
        ("failed", DialBackVerdict(False, has_quorum=False)),
        ("reached failed", DialBackVerdict(True, has_quorum=False)),
        ("reached failed reached", DialBackVerdict(True, has_quorum=True)),
        ("reached failed other_address", DialBackVerdict(False, has_quorum=True)),
    ],
)
def test_majority_decides(outcomes: str, verdict: DialBackVerdict) -> None:
    assert tally_outcomes(map(DialBackOutcome, outcomes.split())) == verdict
