"""Tests for the text form of invitations."""

from __future__ import annotations

import base64

import pytest

from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import invitation, statements
from coopnode.protocol.governance.invitation import InvitationCode
from coopnode.protocol.limits import MAX_SIGNED_BYTES
from tests.protocol.builders import make_coop, raises_rejection

pytestmark = pytest.mark.quick


SAMPLE_COOP = make_coop(2)
VALID_INVITATION = InvitationCode(
    SAMPLE_COOP.coop_id, SAMPLE_COOP.make_invitation(), ("https://orchard.example", "http://10.0.0.1:8080")
)
TEXT = invitation.format_invitation(VALID_INVITATION)


def to_invitation_text(data: bytes) -> str:
    return "coopnode:" + base64.urlsafe_b64encode(data).decode().rstrip("=")


def test_invitation_round_trips_as_text() -> None:
    assert invitation.parse_invitation(TEXT) == VALID_INVITATION
    assert TEXT.isascii()
    assert TEXT.split() == [TEXT]
    statements.verify_statement(
        invitation.parse_invitation(TEXT).statement, SAMPLE_COOP.coop_id, SAMPLE_COOP.members[0].identity
    )


def test_whitespace_added_by_email_is_ignored() -> None:
    wrapped = "\r\n ".join(TEXT[start : start + 40] for start in range(0, len(TEXT), 40))
    assert invitation.parse_invitation(f"  {wrapped}\n") == VALID_INVITATION


def test_invitation_without_addresses_round_trips() -> None:
    bare = InvitationCode(SAMPLE_COOP.coop_id, SAMPLE_COOP.make_invitation(), ())
    assert invitation.parse_invitation(invitation.format_invitation(bare)) == bare


@pytest.mark.parametrize(
    "text",
    ["", "hello", "COOPNODE:" + TEXT[9:], TEXT + "!", TEXT + "é", "coopnode:a", TEXT + "A" * 70_000, "coopnode:===="],
)
def test_malformed_text_is_rejected(text: str) -> None:
    with raises_rejection(RejectionReason.MALFORMED):
        invitation.parse_invitation(text)


def test_padding_and_standard_base64_alphabet_are_rejected() -> None:
    data = encode([1, SAMPLE_COOP.coop_id, VALID_INVITATION.statement.signed.to_bytes(), ["http://x/?>>>???"]])
    good = to_invitation_text(data)
    assert invitation.parse_invitation(good).endpoints == ("http://x/?>>>???",)
    other_alphabet = good.replace("-", "+").replace("_", "/")
    padded = good + "=" * (-(len(good) - 9) % 4)
    assert {other_alphabet, padded} != {good}
    for bad in {other_alphabet, padded} - {good}:
        with raises_rejection(RejectionReason.NOT_CANONICAL):
            invitation.parse_invitation(bad)


def test_nonzero_trailing_base64_bits_are_rejected() -> None:
    alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
    noncanonical_count = 0
    for endpoint in ("http://x", "http://xy", "http://xyz"):
        text = invitation.format_invitation(
            InvitationCode(SAMPLE_COOP.coop_id, SAMPLE_COOP.make_invitation(), (endpoint,))
        )
        data = base64.urlsafe_b64decode(text[9:] + "=" * (-len(text[9:]) % 4))
        for char in alphabet.replace(text[-1], ""):
            changed = text[:-1] + char
            if base64.urlsafe_b64decode(changed[9:] + "=" * (-len(changed[9:]) % 4)) == data:
                noncanonical_count += 1
                with raises_rejection(RejectionReason.NOT_CANONICAL):
                    invitation.parse_invitation(changed)
    assert noncanonical_count == 15 + 3


def test_invitation_with_wrong_statement_or_version_is_rejected() -> None:
    statement = VALID_INVITATION.statement.signed.to_bytes()
    assert (
        invitation.parse_invitation(to_invitation_text(encode([1, SAMPLE_COOP.coop_id, statement, []]))).statement
        == VALID_INVITATION.statement
    )
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        invitation.parse_invitation(to_invitation_text(encode([2, SAMPLE_COOP.coop_id, statement, []])))
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        invitation.parse_invitation(to_invitation_text(encode([1, SAMPLE_COOP.coop_id, statement])))
    with raises_rejection(RejectionReason.UNKNOWN_KIND):
        block = SAMPLE_COOP.make_block().statement.signed.to_bytes()
        invitation.parse_invitation(to_invitation_text(encode([1, SAMPLE_COOP.coop_id, block, []])))
    for size, reason in (
        (MAX_SIGNED_BYTES, RejectionReason.TRAILING),
        (MAX_SIGNED_BYTES + 1, RejectionReason.OUT_OF_RANGE),
    ):
        with raises_rejection(reason):
            invitation.parse_invitation(to_invitation_text(encode([1, SAMPLE_COOP.coop_id, bytes(size), []])))


def test_code_carries_its_secret_but_does_not_print_it() -> None:
    secret = b"sixteen bytes..."
    statement = SAMPLE_COOP.make_invitation(nonce=invitation.compute_nonce(secret))
    code = InvitationCode(SAMPLE_COOP.coop_id, statement, (), secret)
    assert invitation.parse_invitation(invitation.format_invitation(code)).secret == secret
    assert "sixteen" not in repr(code)
