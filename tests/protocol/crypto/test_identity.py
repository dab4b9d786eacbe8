"""Tests for identity logs. Scenarios use the chain notation of the `builders` module."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from coopnode.protocol.crypto import identity, keys, signing
from coopnode.protocol.crypto.identity import IdentityStatement
from coopnode.protocol.encoding import encode
from coopnode.protocol.errors import RejectionReason
from tests.protocol.builders import COOP, FAST_SETTINGS, IdentityScenario, derive_bytes, make_member, raises_rejection

# Test ID, statements, statement recorded in a block, expected log ("!" means frozen).
SCENARIOS: list[tuple[str, str, str | None, str]] = [
    ("single first statement", "A1", None, "A1"),
    ("chain is followed to its end", "A1 -> A2 -> A3 -> A4", None, "A1 A2 A3 A4"),
    ("higher rotation key wins", "A1 -> A2(r1), A1 -> A3(r0)", None, "A1 A3"),
    ("winning branch is followed", "A1 -> A2(r1) -> A4 -> A5, A1 -> A3(r0) -> A6", None, "A1 A3 A6"),
    ("middle key beats last key", "A1 -> A2(r2), A1 -> A3(r1)", None, "A1 A3"),
    ("recovery key beats every rotation key", "A1 -> A2(r0), A1 -> A3(paper)", None, "A1 A3"),
    ("equal priority freezes", "A1 -> A2(r0), A1 -> A3(r0)", None, "A1 !"),
    ("two recovery key statements freeze", "A1 -> A2(paper), A1 -> A3(paper)", None, "A1 !"),
    ("log freezes at the fork", "A1 -> A2 -> A3(r1), A2 -> A4(r1)", None, "A1 A2 !"),
    (
        "higher key overrides a tie of lower keys",
        "A1 -> A2(r1), A1 -> A3(r1), A1 -> A4",
        None,
        "A1 A4",
    ),
    ("longer branch does not unfreeze", "A1 -> A2 -> A4 -> A5, A1 -> A3", None, "A1 !"),
    ("block resolves fork to first branch", "A1 -> A2, A1 -> A3", "A2", "A1 A2"),
    ("block resolves fork to second branch", "A1 -> A2, A1 -> A3", "A3", "A1 A3"),
    ("recorded descendant resolves earlier fork", "A1 -> A2 -> A4, A1 -> A3", "A4", "A1 A2 A4"),
    ("block overrides priority", "A1 -> A2(r1) -> A4, A1 -> A3(paper)", "A2", "A1 A2 A4"),
    (
        "priority applies after recorded statement",
        "A1 -> A2, A1 -> A3, A2 -> A4(r1), A2 -> A5",
        "A2",
        "A1 A2 A5",
    ),
    ("fork after recorded statement freezes", "A1 -> A2, A1 -> A3, A2 -> A4, A2 -> A5", "A2", "A1 A2 !"),
    ("unknown recorded statement resolves nothing", "A1 -> A2, A1 -> A3", "Z9", "A1 !"),
    ("block authorizes unauthorized key", "A1 -> A2(stranger)", "A2", "A1 A2"),
    ("key authorized by block beats all others", "A1 -> A2(stranger) -> A4, A1 -> A3(paper)", "A2", "A1 A2 A4"),
    ("block overrides sequence number", "A1 -> A2(stranger s7) -> A3(s8)", "A2", "A1 A2 A3"),
    ("block does not override epoch rule", "A1 -> A2(stranger e0)", "A2", "A1"),
    ("unauthorized key is ignored", "A1 -> A2(stranger)", None, "A1"),
    ("unauthorized key cannot freeze", "A1 -> A2(r0), A1 -> A3(stranger)", None, "A1 A2"),
    ("change within same epoch is ignored", "A1 -> A2(e0)", None, "A1"),
    ("change may skip epochs", "A1 -> A2(e7) -> A3(e9)", None, "A1 A2 A3"),
    ("change to earlier epoch is ignored", "A1 -> A2(e7) -> A3(e6)", None, "A1 A2"),
    ("wrong sequence number is ignored", "A1 -> A2(s5)", None, "A1"),
    ("each statement has its own recovery key", "A1 -> A2(paper) -> A3(paper)", None, "A1 A2 A3"),
]


@pytest.mark.parametrize(
    ("notation", "settled", "holds"), [row[1:] for row in SCENARIOS], ids=[row[0] for row in SCENARIOS]
)
def test_statements_reduce_to_expected_log(notation: str, settled: str | None, holds: str) -> None:
    scenario = IdentityScenario(notation)
    assert scenario.format_log(scenario.resolve(settled)) == holds


ALL_FORKS = IdentityScenario("A1 -> A2(r1) -> A4, A1 -> A3(r0) -> A5(r2), A3 -> A6(r2), A5 -> A7, A3 -> A8(stranger)")


@FAST_SETTINGS
@given(st.permutations(list(ALL_FORKS.statements)), st.sampled_from([None, "A2", "A4", "A5", "A7"]))
def test_log_is_independent_of_arrival_order(order: list[str], settled: str | None) -> None:
    assert ALL_FORKS.resolve(settled, order) == ALL_FORKS.resolve(settled)
    assert ALL_FORKS.resolve(settled, [*order, *order]) == ALL_FORKS.resolve(settled)


def test_recorded_statement_selects_the_branch() -> None:
    logs = {settled: ALL_FORKS.format_log(ALL_FORKS.resolve(settled)) for settled in (None, "A2", "A5", "A6")}
    assert logs == {None: "A1 A3 !", "A2": "A1 A2 A4", "A5": "A1 A3 A5 A7", "A6": "A1 A3 A6"}


def test_statements_with_missing_predecessor_are_skipped() -> None:
    chain = IdentityScenario("A1 -> A2 -> A3 -> A4")
    assert chain.format_log(chain.resolve(order=["A4", "A3", "A1"])) == "A1"
    assert chain.format_log(chain.resolve(order=["A4", "A3", "A2", "A1"])) == "A1 A2 A3 A4"


def test_log_without_first_statement_is_rejected() -> None:
    with raises_rejection(RejectionReason.NOT_SUCCESSOR):
        IdentityScenario("A1 -> A2").resolve(order=["A2"])


TWO_FIRSTS = IdentityScenario("A1 -> A2, B1 -> B2, B1 -> B3")


@FAST_SETTINGS
@given(st.permutations(list(TWO_FIRSTS.statements)))
def test_member_id_selects_among_several_first_statements(order: list[str]) -> None:
    shuffled = [TWO_FIRSTS.statements[name] for name in order]
    for name, expected in (("A1", "A1 A2"), ("B1", "B1 !")):
        member_id = TWO_FIRSTS.statements[name].member_id
        reduced = identity.resolve_identity(shuffled, member_id)
        assert TWO_FIRSTS.format_log(reduced) == expected
        assert reduced.member_id == member_id
    settled = TWO_FIRSTS.statements["B3"].statement_id
    assert (
        TWO_FIRSTS.format_log(identity.resolve_identity(shuffled, TWO_FIRSTS.statements["B1"].member_id, settled))
        == "B1 B3"
    )
    with raises_rejection(RejectionReason.NOT_SUCCESSOR):
        identity.resolve_identity(shuffled)
    with raises_rejection(RejectionReason.NOT_SUCCESSOR):
        identity.resolve_identity(shuffled, make_member(1).member_id)


def test_later_statement_cannot_start_a_log() -> None:
    later = TWO_FIRSTS.statements["A2"]
    with raises_rejection(RejectionReason.NOT_SUCCESSOR):
        identity.resolve_identity([later], later.member_id)


def test_first_statement_with_unauthorized_signer_is_rejected() -> None:
    with raises_rejection(RejectionReason.NOT_SUCCESSOR):
        IdentityScenario("A1(stranger)").resolve()
    assert IdentityScenario("A1(r2)").resolve().current.seq == 0


def test_first_statement_check_rejects_later_statement() -> None:
    scenario = IdentityScenario("A1 -> A2")
    with raises_rejection(RejectionReason.NOT_SUCCESSOR):
        identity.check_first_statement(scenario.statements["A2"])
    identity.check_first_statement(scenario.statements["A1"])


def test_member_id_is_derived_from_first_statement() -> None:
    scenario = IdentityScenario("A1 -> A2 -> A3")
    assert scenario.resolve().member_id == scenario.statements["A1"].statement_id[:20]
    assert scenario.resolve().member_id == scenario.statements["A1"].member_id


def sign_head_body(scenario: IdentityScenario, name: str) -> signing.SignedObject:
    return signing.sign_object("head", COOP, b"body", scenario.signing_seed(name))


FENCED = IdentityScenario("A1 -> A2(e5) -> A3(e9)")


@pytest.mark.parametrize(
    ("key", "epoch"),
    [("A1", 0), ("A1", 4), ("A2", 5), ("A2", 8), ("A3", 9), ("A3", 1000)],
)
def test_each_key_is_valid_in_its_own_epochs(key: str, epoch: int) -> None:
    FENCED.resolve().verify(sign_head_body(FENCED, key), "head", COOP, epoch)


@pytest.mark.parametrize(
    ("key", "epoch"), [("A1", 5), ("A1", 9), ("A2", 9), ("A2", 4), ("A3", 8), ("A3", 0), ("A1", 2**48)]
)
def test_key_is_rejected_outside_its_epochs(key: str, epoch: int) -> None:
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        FENCED.resolve().verify(sign_head_body(FENCED, key), "head", COOP, epoch)


def test_epoch_before_first_statement_is_rejected() -> None:
    late = IdentityScenario("A1(e3)")
    with raises_rejection(RejectionReason.EPOCH_NOT_FENCED):
        late.resolve().verify(sign_head_body(late, "A1"), "head", COOP, 2)
    late.resolve().verify(sign_head_body(late, "A1"), "head", COOP, 3)


def test_frozen_identity_cannot_sign_past_fork_until_resolved() -> None:
    frozen = IdentityScenario("A1 -> A2(e2) -> A3(e4), A2 -> A4(e4)")
    frozen.resolve().verify(sign_head_body(frozen, "A2"), "head", COOP, 2)
    for key in ("A2", "A3", "A4"):
        with raises_rejection(RejectionReason.IDENTITY_FROZEN):
            frozen.resolve().verify(sign_head_body(frozen, key), "head", COOP, 4)
    frozen.resolve("A3").verify(sign_head_body(frozen, "A3"), "head", COOP, 4)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        frozen.resolve("A3").verify(sign_head_body(frozen, "A4"), "head", COOP, 4)


@pytest.mark.parametrize(
    ("notation", "reason"),
    [
        ("A1 -> A2(stranger)", RejectionReason.NEEDS_VOTE),
        ("A1 -> A2(s3)", RejectionReason.NEEDS_VOTE),
        ("A1 -> A2(e0)", RejectionReason.EPOCH_NOT_FENCED),
    ],
)
def test_priority_rejects_invalid_successor_with_reason(notation: str, reason: RejectionReason) -> None:
    by_name = IdentityScenario(notation).statements
    with raises_rejection(reason):
        identity.get_signer_priority(by_name["A2"], by_name["A1"])


def test_key_needs_a_vote_from_the_adopted_statement_on() -> None:
    scenario = IdentityScenario("A1 -> A2(r0) -> A3(stranger) -> A4(r0)")
    epochs = [statement.epoch for statement in scenario.statements.values()]
    assert [scenario.resolve("A3").needs_vote_for_epoch(epoch) for epoch in epochs] == [False, False, True, True]
    assert not any(map(scenario.resolve().needs_vote_for_epoch, epochs))


def test_priority_ranks_recovery_key_before_rotation_keys() -> None:
    by_name = IdentityScenario("A1 -> A2(paper), A1 -> A3(r0), A1 -> A4(r1), A1 -> A5(r2)").statements
    assert [identity.get_signer_priority(by_name[name], by_name["A1"]) for name in ("A2", "A3", "A4", "A5")] == [
        0,
        1,
        2,
        3,
    ]


def test_statement_with_other_predecessor_is_not_a_successor() -> None:
    by_name = IdentityScenario("A1 -> A2 -> A3").statements
    with raises_rejection(RejectionReason.NOT_SUCCESSOR):
        identity.get_signer_priority(by_name["A3"], by_name["A1"])


def test_rotation_key_is_authorized_without_pre_rotated_key() -> None:
    founder = make_member(1).identity.current
    assert founder.next_hash is None
    rotation = derive_bytes("rotation 1")
    body = identity.encode_identity_body(
        seq=1,
        prev=founder.statement_id,
        rotation=founder.rotation,
        key=founder.key,
        epoch=1,
        next_hash=None,
        signer_key=keys.derive_public_key(rotation),
    )
    assert identity.get_signer_priority(sign_and_decode(body, rotation), founder) == 1


SEED = derive_bytes("r0")


def encode_statement_body(**changes: Any) -> bytes:
    fields: dict[str, Any] = {
        "v": 1,
        "kind": "identity",
        "seq": 0,
        "prev": None,
        "rotation": [keys.derive_public_key(SEED)],
        "key": keys.derive_public_key(derive_bytes("key")),
        "epoch": 0,
        "next": None,
        "by": keys.derive_public_key(SEED),
        **changes,
    }
    return encode({name: value for name, value in fields.items() if value is not ...})


def sign_and_decode(data: bytes, seed: bytes = SEED) -> IdentityStatement:
    return identity.decode_identity_statement(
        signing.sign_object(identity.IDENTITY_DOMAIN, signing.NO_COOP, data, seed).to_bytes()
    )


LOW_ORDER = (1).to_bytes(32, "little")


def test_valid_statement_is_decoded() -> None:
    statement = sign_and_decode(encode_statement_body(next=bytes(32)))
    assert (statement.seq, statement.prev, statement.epoch, statement.next_hash) == (0, None, 0, bytes(32))
    assert statement.rotation == (keys.derive_public_key(SEED),)
    assert statement.signer_key == keys.derive_public_key(SEED)


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"v": 2}, RejectionReason.WRONG_VERSION),
        ({"v": -1}, RejectionReason.WRONG_VERSION),
        ({"v": 2, "extra": 1, "key": ...}, RejectionReason.WRONG_VERSION),
        ({"v": True}, RejectionReason.WRONG_SHAPE),
        ({"v": ...}, RejectionReason.WRONG_SHAPE),
        ({"kind": "identities"}, RejectionReason.OUT_OF_RANGE),
        ({"rotation": []}, RejectionReason.OUT_OF_RANGE),
        ({"rotation": [keys.derive_public_key(SEED)] * 9}, RejectionReason.OUT_OF_RANGE),
        ({"rotation": [LOW_ORDER]}, RejectionReason.BAD_KEY),
        ({"key": LOW_ORDER}, RejectionReason.BAD_KEY),
        ({"by": LOW_ORDER}, RejectionReason.BAD_KEY),
        ({"by": keys.derive_public_key(derive_bytes("other"))}, RejectionReason.BAD_SIGNATURE),
        ({"seq": 1}, RejectionReason.NOT_SUCCESSOR),
        ({"prev": bytes(32)}, RejectionReason.NOT_SUCCESSOR),
        ({"epoch": 2**48 + 1}, RejectionReason.OUT_OF_RANGE),
        ({"epoch": ...}, RejectionReason.WRONG_SHAPE),
        ({"extra": 1}, RejectionReason.WRONG_SHAPE),
    ],
)
def test_invalid_statement_is_rejected(changes: dict[str, Any], reason: RejectionReason) -> None:
    with raises_rejection(reason):
        sign_and_decode(encode_statement_body(**changes))


def test_statement_must_be_a_map() -> None:
    with raises_rejection(RejectionReason.WRONG_SHAPE):
        sign_and_decode(encode([2]))


def test_signature_is_bound_to_coop() -> None:
    author = make_member(1)
    signed = signing.sign_object("head", COOP, b"body", author.seed)
    author.identity.verify(signed, "head", COOP, 0)
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        author.identity.verify(signed, "head", derive_bytes("elsewhere"), 0)


FORK = IdentityScenario("A1 -> A2 -> A4(e5), A1 -> A3, A1 -> A5(stranger)")


@pytest.mark.parametrize("settled", [None, "A2", "A3"])
@pytest.mark.parametrize(("key", "epoch"), [("A1", 0), ("A1", 9), ("A2", 1), ("A3", 1), ("A4", 5)])
def test_endorsed_signature_is_valid_whichever_branch_wins(key: str, epoch: int, settled: str | None) -> None:
    FORK.resolve(settled).with_any_branch().verify(sign_head_body(FORK, key), "head", COOP, epoch)


@pytest.mark.parametrize(("key", "epoch"), [("A2", 0), ("A4", 4), ("A5", 9)])
def test_endorsed_signature_unauthorized_on_every_branch_is_rejected(key: str, epoch: int) -> None:
    with raises_rejection(RejectionReason.BAD_SIGNATURE):
        FORK.resolve("A2").with_any_branch().verify(sign_head_body(FORK, key), "head", COOP, epoch)
    FORK.resolve("A5").with_any_branch().verify(
        sign_head_body(FORK, "A5"), "head", COOP, 9
    )  # A block has authorized this key.


def test_endorsed_signature_before_first_statement_is_rejected() -> None:
    late = IdentityScenario("A1(e3)")
    with raises_rejection(RejectionReason.EPOCH_NOT_FENCED):
        late.resolve().with_any_branch().verify(sign_head_body(late, "A1"), "head", COOP, 2)
