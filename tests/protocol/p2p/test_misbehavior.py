"""Tests for separating proven peer misbehavior from differences between honest nodes."""

from __future__ import annotations

import pytest

from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.p2p import misbehavior
from coopnode.protocol.p2p.misbehavior import ENCODING_FAULTS, IDENTITY_FAULTS, PeerVerdict, classify_bad_signature
from tests.protocol.builders import COOP, OTHER_COOP, IdentityScenario, derive_bytes

pytestmark = pytest.mark.quick


EXCUSED = PeerVerdict.EXCUSED
SUSPECT = PeerVerdict.SUSPECT
PROVED = PeerVerdict.PROVED


def classify_signature(
    notation: str, signer: str, epoch: int, *, log_synced: bool = False, coop: bytes = COOP
) -> PeerVerdict:
    """Classify an object signed in `epoch` with the key of statement `signer`, given the log in `notation`."""
    scenario = IdentityScenario(notation)
    signed = signing.sign_object("head", coop, b"body", IdentityScenario.signing_seed(signer))
    return classify_bad_signature(signed, "head", COOP, epoch, scenario.statements.values(), has_peer_log=log_synced)


@pytest.mark.parametrize("log_synced", [False, True])
def test_peer_unaware_of_key_change_is_excused(log_synced: bool) -> None:
    """The old key signed in epoch 1, which looks valid to a peer that knows A1 but not A2."""
    assert classify_signature("A1 -> A2", "A1", 1, log_synced=log_synced) is EXCUSED


@pytest.mark.parametrize("log_synced", [False, True])
def test_peer_on_other_branch_of_fork_is_excused(log_synced: bool) -> None:
    notation = "A1 -> A2(r1), A1 -> A3(paper)"
    scenario = IdentityScenario(notation)
    assert scenario.format_log(scenario.resolve()) == "A1 A3", "the branch of A2 must have lost"
    assert classify_signature(notation, "A2", 1, log_synced=log_synced) is EXCUSED


def test_unknown_key_is_suspect_until_peer_has_sent_its_log() -> None:
    assert classify_signature("A1", "A2", 1) is SUSPECT
    assert classify_signature("A1 -> A2", "A2", 1, log_synced=True) is EXCUSED
    assert classify_signature("A1", "A2", 1, log_synced=True) is PROVED


def test_bad_signature_in_first_epoch_is_proved() -> None:
    assert classify_signature("A1", "A2", 0) is PROVED
    assert classify_signature("A1 -> A3", "A2", 0) is PROVED
    assert classify_signature("A1 -> A3", "A2", 1) is SUSPECT


def test_wrong_coop_wrong_kind_or_garbage_signature_is_proved() -> None:
    assert classify_signature("A1", "A1", 0, coop=OTHER_COOP) is PROVED
    log = IdentityScenario("A1").statements.values()
    ballot = signing.sign_object("ballot", COOP, b"body", IdentityScenario.signing_seed("A1"))
    assert classify_bad_signature(ballot, "head", COOP, 0, log, has_peer_log=False) is PROVED
    assert (
        classify_bad_signature(SignedObject(derive_bytes("x") * 2, b"body"), "head", COOP, 0, log, has_peer_log=False)
        is PROVED
    )


def test_unknown_author_is_only_suspect() -> None:
    signed = signing.sign_object("head", COOP, b"body", IdentityScenario.signing_seed("A1"))
    assert classify_bad_signature(signed, "head", COOP, 0, [], has_peer_log=False) is SUSPECT


def test_state_clock_and_version_dependent_reasons_prove_nothing() -> None:
    state_dependent = {
        *(
            RejectionReason.UNKNOWN_AUTHOR,
            RejectionReason.NOT_MEMBER,
            RejectionReason.IDENTITY_FROZEN,
            RejectionReason.UNKNOWN_PROPOSAL,
            RejectionReason.FUTURE,
        ),
        *(
            RejectionReason.STALE,
            RejectionReason.SUPERSEDED,
            RejectionReason.EQUIVOCATION,
            RejectionReason.QUOTA,
            RejectionReason.NOT_ENTITLED,
        ),
        *(
            RejectionReason.INVITATION_VOID,
            RejectionReason.WRONG_PARENT,
            RejectionReason.WRONG_SLOT,
            RejectionReason.WRONG_LEADER,
        ),
        *(
            RejectionReason.WRONG_STATE,
            RejectionReason.WRONG_TIME,
            RejectionReason.BAD_ACTION,
            RejectionReason.NOT_ENOUGH_FINALS,
        ),
        *(
            RejectionReason.CRITERIA_UNMET,
            RejectionReason.UNKNOWN_CRITERION,
            RejectionReason.POLL_CLOSED,
            RejectionReason.COUNT_IN_PROGRESS,
        ),
        *(RejectionReason.WRONG_COUNT, RejectionReason.NEEDS_VOTE),
    }
    version_dependent = {
        *(
            RejectionReason.UNKNOWN_KIND,
            RejectionReason.WRONG_VERSION,
            RejectionReason.WRONG_SHAPE,
            RejectionReason.OUT_OF_RANGE,
            RejectionReason.WRONG_CHOICE,
        ),
        *(
            RejectionReason.TOO_LARGE,
            RejectionReason.TOO_DEEP,
            RejectionReason.WRONG_METHOD,
            RejectionReason.UNKNOWN_EFFECT,
        ),
    }
    assert not IDENTITY_FAULTS & (state_dependent | version_dependent)
    assert ENCODING_FAULTS < IDENTITY_FAULTS
    assert RejectionReason.BAD_SIGNATURE not in misbehavior.ENCODING_FAULTS, (
        "proving a bad signature requires an identity log"
    )
