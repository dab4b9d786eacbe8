"""Statement validation, slots and replacement rules."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.protocol.crypto import signing
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import InternalError, RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.statements import SignedStatement
from tests.protocol.builders import COOP, OTHER_COOP, IdentityScenario, MemberSigner, derive_bytes, raises_rejection
from tests.protocol.governance.sample_statements import AUTHOR, EXAMPLE_FIELDS, OTHER

pytestmark = pytest.mark.quick


def make_statement(
    kind: str, signer: MemberSigner = AUTHOR, revision: int = 1, epoch: int = 0, **changes: Any
) -> SignedStatement:
    return signer.sign_statement(kind, revision=revision, epoch=epoch, **{**EXAMPLE_FIELDS[kind], **changes})


def encode_ballot(**changes: Any) -> bytes:
    fields = {
        "v": 1,
        "kind": "ballot",
        "member": AUTHOR.member_id,
        "epoch": 0,
        "revision": 1,
        **EXAMPLE_FIELDS["ballot"],
    }
    body = encode({name: value for name, value in {**fields, **changes}.items() if value is not ...})
    return signing.sign_object("ballot", COOP, body, AUTHOR.seed).to_bytes()


def test_every_kind_has_an_example() -> None:
    assert EXAMPLE_FIELDS.keys() == statements.STATEMENT_SCHEMAS.keys()


@pytest.mark.parametrize("kind", EXAMPLE_FIELDS)
def test_every_kind_round_trips_and_verifies(kind: str) -> None:
    statement = make_statement(kind)
    decoded = statements.decode_statement_as(statement.signed.to_bytes(), kind)
    assert decoded == statement
    assert (decoded.kind, decoded.member_id, decoded.order, decoded.fields) == (
        kind,
        AUTHOR.member_id,
        (0, 1),
        EXAMPLE_FIELDS[kind],
    )
    statements.verify_statement(decoded, COOP, AUTHOR.identity)


@pytest.mark.parametrize("kind", EXAMPLE_FIELDS)
def test_missing_required_field_is_rejected(kind: str) -> None:
    for name in statements.STATEMENT_SCHEMAS[kind].required:
        fields = {field: value for field, value in EXAMPLE_FIELDS[kind].items() if field != name}
        body = {"v": 1, "kind": kind, "member": AUTHOR.member_id, "epoch": 0, "revision": 1, **fields}
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            statements.decode_statement(signing.sign_object(kind, COOP, encode(body), AUTHOR.seed).to_bytes())


@pytest.mark.parametrize("kind", EXAMPLE_FIELDS)
def test_only_contact_allows_unknown_fields(kind: str) -> None:
    if kind == "contact":
        assert make_statement(kind, later="field").fields["later"] == "field"
    else:
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            make_statement(kind, later="field")


@pytest.mark.parametrize("choice", ["yes", 0, -5, 2**53, [], [0, 31], [5] * 32])
def test_ballot_choice_is_string_integer_or_list(choice: Any) -> None:
    assert make_statement("ballot", choice=choice).fields["choice"] == choice


@pytest.mark.parametrize(
    ("choice", "reason"),
    [
        ("x" * 33, RejectionReason.OUT_OF_RANGE),
        (2**53 + 1, RejectionReason.OUT_OF_RANGE),
        ([33], RejectionReason.OUT_OF_RANGE),
        ([0] * 33, RejectionReason.OUT_OF_RANGE),
        (["yes"], RejectionReason.WRONG_SHAPE),
        (True, RejectionReason.WRONG_SHAPE),
        (None, RejectionReason.WRONG_SHAPE),
    ],
)
def test_invalid_ballot_choice_is_rejected(choice: Any, reason: RejectionReason) -> None:
    with raises_rejection(reason):
        make_statement("ballot", choice=choice)


def test_effect_requires_kind_and_allows_unknown_fields() -> None:
    future_effect = {"kind": "plant", "trees": 5}
    assert make_statement("proposal", effect=future_effect).fields["effect"] == future_effect
    invalid_effects: list[Any] = [{}, {"kind": 1}, []]
    for effect in invalid_effects:
        with raises_rejection(RejectionReason.WRONG_SHAPE):
            make_statement("proposal", effect=effect)


def test_ballot_list_rejects_partial_ids() -> None:
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        make_statement("ballot_list", ids=bytes(33))


def test_ballot_reason_is_optional() -> None:
    assert "reason" not in statements.decode_statement(encode_ballot(reason=...)).fields


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"kind": "rumour"}, RejectionReason.UNKNOWN_KIND),
        ({"kind": ...}, RejectionReason.WRONG_SHAPE),
        ({"v": 2}, RejectionReason.WRONG_VERSION),
        ({"v": 256}, RejectionReason.OUT_OF_RANGE),
        ({"member": bytes(21)}, RejectionReason.WRONG_SHAPE),
        ({"epoch": -1}, RejectionReason.OUT_OF_RANGE),
        ({"revision": "1"}, RejectionReason.WRONG_SHAPE),
        ({"choice": ""}, RejectionReason.OUT_OF_RANGE),
        ({"reason": "x" * 2001}, RejectionReason.OUT_OF_RANGE),
        ({"reason": "x" * 17_000}, RejectionReason.TOO_LARGE),
        ({"unknown": 1}, RejectionReason.WRONG_SHAPE),
    ],
)
def test_invalid_statement_is_rejected(changes: dict[str, Any], reason: RejectionReason) -> None:
    assert statements.decode_statement(encode_ballot()).kind == "ballot"
    with raises_rejection(reason):
        statements.decode_statement(encode_ballot(**changes))


def test_statement_body_must_be_a_map() -> None:
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        statements.decode_statement(bytes(64) + encode([1]))


@pytest.mark.parametrize("endpoint", ["ftp://x", "orchard.example", "", "https://" + "x" * 300])
def test_endpoint_must_be_http_url(endpoint: str) -> None:
    with raises_rejection(RejectionReason.OUT_OF_RANGE):
        make_statement("contact", endpoints=[endpoint])
    assert make_statement("contact", endpoints=["http://x"]).fields["endpoints"] == ["http://x"]


def test_unexpected_kind_is_rejected() -> None:
    with raises_rejection(RejectionReason.UNKNOWN_KIND):
        statements.decode_statement_as(encode_ballot(), "block")
    assert statements.decode_statement_as(encode_ballot(), "ballot").kind == "ballot"


def test_signature_is_bound_to_author_coop_and_kind() -> None:
    statement = make_statement("ballot")
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        statements.verify_statement(statement, COOP, OTHER.identity)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        statements.verify_statement(statement, OTHER_COOP, AUTHOR.identity)
    moved = signing.sign_object("final", COOP, statement.signed.body, AUTHOR.seed).to_bytes()
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        statements.verify_statement(statements.decode_statement(moved), COOP, AUTHOR.identity)
    statements.verify_statement(statement, COOP, AUTHOR.identity)


def test_statement_in_new_epoch_requires_new_key() -> None:
    scenario = IdentityScenario("A1 -> A2(e3)")
    identity = scenario.resolve()
    old = MemberSigner(scenario.signing_seed("A1"), b"", identity)
    new = MemberSigner(scenario.signing_seed("A2"), b"", identity)
    statements.verify_statement(make_statement("ballot", old, epoch=2), COOP, identity)
    statements.verify_statement(make_statement("ballot", new, epoch=3), COOP, identity)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        statements.verify_statement(make_statement("ballot", old, epoch=3), COOP, identity)


SAME_SLOT_CASES: list[tuple[str, dict[str, Any]]] = [
    ("contact", {"name": "Moved"}),
    ("ballot", {"choice": "no"}),
    ("ballot_list", {"list_hash": derive_bytes("other")}),
    ("comment", {"text": "Forget it."}),
    ("outcome", {"text": "It works."}),
    ("attestation", {"until_ms": 0}),
    ("leave", {"slot": 7}),
    ("reactivate", {"slot": 7}),
    ("return", {"slot": 7}),
    ("reconvene", {"parent": derive_bytes("other")}),
    ("invitation", {"uses": 2}),
    ("application", {"name": "Renamed"}),
]
DIFFERENT_SLOT_CASES: list[tuple[str, dict[str, Any]]] = [
    ("proposal", {"revision": 2}),
    ("proposal", {"epoch": 1}),
    ("second", {"proposal": derive_bytes("other")}),
    ("ballot", {"proposal": derive_bytes("other")}),
    *[("ballot_list", {name: 1}) for name in ("count_index", "part")],
    *[("exhibit", {name: 1}) for name in ("count_index", "part")],
    ("comment", {"number": 1}),
    ("attestation", {"about": bytes(20)}),
    ("attestation", {"criterion": "fair"}),
    ("invitation", {"nonce": b"1" * 16}),
    ("application", {"invitation": derive_bytes("other")}),
    # Conflicting block proposals and votes are evidence of equivocation, so both must be stored.
    ("block", {"state": derive_bytes("other")}),
    *[(kind, {"block": derive_bytes("other")}) for kind in ("accept", "final")],
    *[(kind, {"slot": 2}) for kind in ("accept", "skip", "final")],
    *[(kind, {"teller_epoch": 1}) for kind in ("accept", "skip", "final")],
]


@pytest.mark.parametrize(("kind", "changes"), SAME_SLOT_CASES)
def test_later_statement_on_same_subject_has_same_slot(kind: str, changes: dict[str, Any]) -> None:
    assert make_statement(kind, revision=9, **changes).slot == make_statement(kind).slot


@pytest.mark.parametrize(("kind", "changes"), DIFFERENT_SLOT_CASES)
def test_statement_on_different_subject_has_different_slot(kind: str, changes: dict[str, Any]) -> None:
    assert make_statement(kind, **changes).slot != make_statement(kind).slot


def test_slots_are_unique_per_kind_and_author() -> None:
    slots = [make_statement(kind, signer).slot for kind in EXAMPLE_FIELDS for signer in (AUTHOR, OTHER)]
    assert len(set(slots)) == len(slots)
    assert {len(slot) for slot in slots} == {32}


def test_changed_proposal_is_detected_as_equivocation() -> None:
    first = make_statement("proposal")
    second = make_statement("proposal", title="Another title")
    assert first.slot == second.slot
    with raises_rejection(RejectionReason.EQUIVOCATION):
        statements.check_statement_supersedes(second, first)


def test_highest_epoch_then_revision_wins() -> None:
    old = make_statement("ballot")
    later = make_statement("ballot", revision=2)
    newest = make_statement("ballot", epoch=1)
    statements.check_statement_supersedes(old, None)
    statements.check_statement_supersedes(later, old)
    statements.check_statement_supersedes(newest, later)
    for new, current in ((old, later), (later, newest), (old, old)):
        with raises_rejection(RejectionReason.SUPERSEDED):
            statements.check_statement_supersedes(new, current)


def test_two_statements_with_same_revision_are_equivocation() -> None:
    with raises_rejection(RejectionReason.EQUIVOCATION):
        statements.check_statement_supersedes(make_statement("ballot", choice="no"), make_statement("ballot"))


def test_signing_validates_statement_like_reading() -> None:
    with raises_rejection(RejectionReason.UNKNOWN_KIND):
        AUTHOR.sign_statement("rumour")
    with pytest.raises(InternalError):
        make_statement("contact", later=0.5)


def test_blocks_are_salted_and_public_statements_are_not() -> None:
    """Outsiders see the hash of a block's statement, and could otherwise test guesses of its actions."""
    assert statements.is_salted("block")
    assert not statements.is_salted("contact")
