"""Tests for the encoding of the genesis bundle and finality certificates."""

from __future__ import annotations

import hashlib
from typing import Any

import pytest

from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.signing import NO_COOP
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import blocks
from coopnode.protocol.limits import MAX_SIGNED_BYTES
from tests.protocol.builders import (
    COOP,
    GENESIS_MS,
    IdentityScenario,
    derive_bytes,
    make_coop,
    make_genesis,
    make_member,
    raises_rejection,
    to_wire,
)

pytestmark = pytest.mark.quick


MEMBERS = [make_member(number) for number in (1, 2, 3)]
BUNDLE, COOP_ID = make_genesis(MEMBERS)
MIB = 1024 * 1024


@pytest.mark.parametrize("number", [1, 2, 3, 20])
def test_genesis_signed_by_all_founders_is_accepted(number: int) -> None:
    founders = [make_member(index) for index in range(number)]
    bundle, coop_id = make_genesis(founders)
    genesis = blocks.verify_genesis(bundle, coop_id)
    assert {founder.member_id for founder in genesis.founders} == {founder.member_id for founder in founders}
    assert (genesis.name, genesis.time_ms, genesis.coop_id) == ("Test co-op", GENESIS_MS, coop_id)
    assert genesis.policy == {"fee_bp": 100, "motto": "one member, one vote"}
    assert genesis.bundle == bundle


def test_founder_key_is_checked_against_that_founders_signature() -> None:
    genesis = blocks.verify_genesis(BUNDLE, COOP_ID)
    first, second = genesis.founders[:2]
    blocks.verify_founder_key(genesis, second.member_id, second.current.key)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        blocks.verify_founder_key(genesis, second.member_id, first.current.key)


def test_coop_id_is_genesis_hash_regardless_of_founder_order() -> None:
    assert make_genesis(MEMBERS[::-1]) == (BUNDLE, COOP_ID)
    assert hashlib.sha256(decode(BUNDLE, MIB)[0]).digest() == COOP_ID
    assert make_genesis(MEMBERS, name="Other")[1] != COOP_ID


def test_coop_id_can_be_derived_from_bundle() -> None:
    assert blocks.compute_coop_id(BUNDLE) == COOP_ID
    other = make_genesis(MEMBERS, name="Other")[0]
    assert blocks.compute_coop_id(other) != COOP_ID


def test_genesis_of_another_coop_is_rejected() -> None:
    with raises_rejection(RejectionReason.WRONG_COOP):
        blocks.verify_genesis(BUNDLE, COOP)


def make_genesis_fields(**changes: Any) -> dict[str, Any]:
    value: dict[str, Any] = decode(decode(BUNDLE, MIB)[0], MIB)
    return {**value, **changes}


def make_signed_bundle(value: dict[str, Any]) -> tuple[bytes, bytes]:
    body = encode(value)
    _, signatures, log = decode(BUNDLE, MIB)
    ordered = sorted(MEMBERS, key=lambda founder: founder.member_id)
    signatures = [blocks.sign_genesis(body, founder.seed) for founder in ordered]
    return blocks.encode_genesis_bundle(body, signatures, log), hashlib.sha256(body).digest()


FOUNDERS = make_genesis_fields()["founders"]


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"v": 2}, RejectionReason.WRONG_VERSION),
        ({"v": 300, "extra": 1}, RejectionReason.WRONG_VERSION),
        ({"v": "1"}, RejectionReason.WRONG_SHAPE),
        ({"kind": "charter"}, RejectionReason.OUT_OF_RANGE),
        ({"charter": []}, RejectionReason.WRONG_SHAPE),
        ({"charter": {"lottery": [0, 1_000, [0, 1], [1, 2], 0]}}, RejectionReason.OUT_OF_RANGE),
        ({"founders": FOUNDERS[::-1]}, RejectionReason.NOT_CANONICAL),
        ({"founders": [FOUNDERS[0], *FOUNDERS]}, RejectionReason.NOT_CANONICAL),
        ({"founders": FOUNDERS[:2]}, RejectionReason.BAD_SIGNATURE),
        ({"founders": []}, RejectionReason.OUT_OF_RANGE),
        ({"founders": [*FOUNDERS[:2], b"\xff" * 20]}, RejectionReason.UNKNOWN_AUTHOR),
        ({"policy": []}, RejectionReason.WRONG_SHAPE),
        ({"policy": {str(founder): 1 for founder in range(65)}}, RejectionReason.WRONG_SHAPE),
        ({"policy": {"": 1}}, RejectionReason.OUT_OF_RANGE),
        ({"policy": {"fee_bp": None}}, RejectionReason.WRONG_SHAPE),
        ({"policy": {"fee_bp": 2**54}}, RejectionReason.OUT_OF_RANGE),
        ({"policy": {"motto": "x" * 501}}, RejectionReason.OUT_OF_RANGE),
        ({"extra": 1}, RejectionReason.WRONG_SHAPE),
    ],
)
def test_invalid_genesis_is_rejected_even_if_fully_signed(changes: dict[str, Any], reason: RejectionReason) -> None:
    with raises_rejection(reason):
        blocks.verify_genesis(*make_signed_bundle(make_genesis_fields(**changes)))


def test_valid_modified_genesis_is_accepted() -> None:
    assert (
        blocks.verify_genesis(*make_signed_bundle(make_genesis_fields(policy={"motto": "", "fee_bp": -1}))).policy[
            "fee_bp"
        ]
        == -1
    )


def test_every_founder_must_sign_genesis() -> None:
    body, signatures, log = decode(BUNDLE, MIB)
    stranger = blocks.sign_genesis(body, make_member(9).seed)
    for bad in (signatures[::-1], [stranger, *signatures[1:]], signatures[:2], [*signatures, stranger]):
        with raises_rejection(RejectionReason.BAD_SIGNATURE):
            blocks.verify_genesis(blocks.encode_genesis_bundle(body, bad, log), COOP_ID)
    assert blocks.verify_genesis(blocks.encode_genesis_bundle(body, signatures, log), COOP_ID).name == "Test co-op"


def test_founder_without_identity_is_an_unknown_author() -> None:
    body, signatures, log = decode(BUNDLE, MIB)
    with raises_rejection(RejectionReason.UNKNOWN_AUTHOR):
        blocks.verify_genesis(blocks.encode_genesis_bundle(body, signatures, log[:2]), COOP_ID)


def test_identity_statement_order_does_not_matter() -> None:
    body, signatures, log = decode(BUNDLE, MIB)
    decoded = blocks.verify_genesis(blocks.encode_genesis_bundle(body, signatures, log[::-1]), COOP_ID)
    assert decoded.founders == blocks.verify_genesis(BUNDLE, COOP_ID).founders


def test_identities_of_several_members_are_reduced_separately() -> None:
    first = IdentityScenario("A1 -> A2 -> A3")
    other = IdentityScenario("B1 -> B2, B1 -> B3")
    log = [statement.signed.to_bytes() for statement in (*other.statements.values(), *first.statements.values())]
    identities = blocks.resolve_identities(log[::-1] + log)
    assert [
        first.format_log(identities[first.resolve().member_id]),
        other.format_log(identities[other.resolve().member_id]),
    ] == [
        "A1 A2 A3",
        "B1 !",
    ]


def test_identity_without_first_statement_is_rejected() -> None:
    scenario = IdentityScenario("A1 -> A2 -> A3")
    with raises_rejection(RejectionReason.NOT_SUCCESSOR):
        blocks.resolve_identities([scenario.statements[name].signed.to_bytes() for name in ("A2", "A3")])


def test_founder_signs_with_first_or_latest_key() -> None:
    scenario = IdentityScenario("A1 -> A2")
    identity = scenario.resolve()
    body = blocks.encode_genesis_body(
        name="One", founders=[identity.member_id], time_ms=1, nonce=derive_bytes("nonce")[:16], policy={}
    )
    coop_id = hashlib.sha256(body).digest()
    log = [statement.signed.to_bytes() for statement in identity.log]

    def make_bundle(key: str) -> bytes:
        return blocks.encode_genesis_bundle(body, [blocks.sign_genesis(body, scenario.signing_seed(key))], log)

    assert blocks.verify_genesis(make_bundle("A1"), coop_id).founders == (identity,)
    assert blocks.verify_genesis(make_bundle("A2"), coop_id).founders == (identity,)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        blocks.verify_genesis(make_bundle("A3"), coop_id)


def test_certificate_round_trips_with_sorted_votes() -> None:
    harness = make_coop(3)
    first = harness.make_block()
    chain_blocks = [first, harness.make_block(parent_state=harness.validate_block(first))]
    finals = [harness.sign_final(chain_blocks[-1], signer) for signer in harness.members]
    calls = [
        harness.sign_statement(signer, "reconvene", parent=harness.coop_id, updated_at_ms=1, group=b"")
        for signer in harness.members
    ]
    data = blocks.encode_certificate(chain_blocks, finals, calls)
    decoded = blocks.decode_certificate(data)
    assert decoded.blocks == tuple(chain_blocks)
    assert (first.slot, first.leader, first.actions) == (1, harness.get_leader(1).member_id, ())
    ordered = sorted(signer.member_id for signer in harness.members)
    assert (
        [statement.member_id for statement in decoded.finals]
        == [statement.member_id for statement in decoded.calls]
        == ordered
    )
    assert blocks.encode_certificate(chain_blocks, finals[::-1], calls[::-1]) == data


def test_certificate_parts_must_have_the_right_kinds() -> None:
    harness = make_coop(2)
    block = harness.make_block()
    final = harness.sign_final(block, harness.members[0])
    call = harness.sign_statement(harness.members[0], "reconvene", parent=harness.coop_id, updated_at_ms=1, group=b"")
    parts = [[to_wire(block.statement)], [to_wire(final)], [to_wire(call)]]
    assert blocks.decode_certificate(encode(parts)).calls == (call,)
    for index in range(3):
        with raises_rejection(RejectionReason.UNKNOWN_KIND):
            blocks.decode_certificate(encode([*parts[:index], parts[index - 1], *parts[index + 1 :]]))
    for empty in ([[], *parts[1:]], [parts[0], [], parts[2]]):
        with raises_rejection(RejectionReason.OUT_OF_RANGE):
            blocks.decode_certificate(encode(empty))
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        blocks.decode_certificate(encode(parts[:2]))


def test_signed_size_limit_covers_body_and_signature() -> None:
    body, signatures, log = decode(BUNDLE, MIB)
    block = to_wire(make_coop(1).make_block().statement)
    for size, reason in (
        (MAX_SIGNED_BYTES, RejectionReason.TRAILING),
        (MAX_SIGNED_BYTES + 1, RejectionReason.OUT_OF_RANGE),
    ):
        with raises_rejection(reason):
            blocks.verify_genesis(blocks.encode_genesis_bundle(body, signatures, [*log, bytes(size)]), COOP_ID)
        for parts in ([[bytes(size)], [block], []], [[block], [bytes(size)], []]):
            with raises_rejection(reason):
                blocks.decode_certificate(encode(parts))


def test_genesis_signature_is_bound_to_kind_and_coop() -> None:
    body, signatures, log = decode(BUNDLE, MIB)
    ordered = sorted(MEMBERS, key=lambda founder: founder.member_id)
    wrong_kind = [signing.sign_object("block", COOP_ID, body, founder.seed).signature for founder in ordered]
    unbound = [signing.sign_object("genesis", NO_COOP, body, founder.seed).signature for founder in ordered]
    for bad in (wrong_kind, unbound):
        with pytest.raises(ProtocolError) as caught:
            blocks.verify_genesis(blocks.encode_genesis_bundle(body, bad, log), COOP_ID)
        assert caught.value.reason is RejectionReason.BAD_SIGNATURE
    assert blocks.verify_genesis(blocks.encode_genesis_bundle(body, signatures, log), COOP_ID)
