"""Tests for the ingest pipeline: results for heads, statements and identities, and equivocation evidence."""

from __future__ import annotations

import itertools
from typing import Any

import pytest

from coopnode.common.metrics import render_metrics
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.state import keystore
from coopnode.node.state.ingest import pipeline as ingest_pipeline
from coopnode.node.state.ingest.pipeline import (
    IngestResult,
    IngestStatus,
    get_evidence_slot,
    get_head_slot,
    get_object_id,
)
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import head
from coopnode.protocol.catalog.head import SignedHead, StreamVersion
from coopnode.protocol.crypto import identity, signing
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import MAX_CLOCK_SKEW_MS
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import (
    BEGIN_US,
    MINUTE_US,
    InMemoryCoop,
    MemberNode,
    corrupt_signature,
    sign_contact,
    sign_head,
    sign_statement,
)
from tests.support.randomness import seeded_random_bytes
from tests.support.rpc import rpc

pytestmark = pytest.mark.quick


HEAD = ItemKind.HEAD
STATEMENT = ItemKind.STATEMENT
IDENTITY = ItemKind.IDENTITY
START_US = BEGIN_US + MINUTE_US
"""Start time of the tests, after the heads created while founding the co-op."""
NOW = StreamVersion(0, START_US)


@pytest.fixture
def pair(net: InMemoryCoop) -> tuple[MemberNode, MemberNode]:
    """Return two members of a co-op: the author and the receiver."""
    net.create_coop("anna", "bert")
    net.clock.tick(1)
    return net["anna"], net["bert"]


def make_head(author: MemberNode, ahead_us: int = 0, epoch: int = 0, **changes: Any) -> bytes:
    return sign_head(author, StreamVersion(epoch, START_US + ahead_us), **changes).signed.to_bytes()


def ingest_one(receiver: MemberNode, kind: ItemKind, data: bytes) -> tuple[IngestStatus, RejectionReason | None]:
    [outcome] = receiver.ingest(kind, data)
    assert bool(outcome.detail) == (outcome.reason is not None)
    return outcome.status, outcome.reason


def get_stored_head(receiver: MemberNode, author: MemberNode) -> SignedHead | None:
    slot = get_head_slot(sign_head(author, NOW))
    data = receiver.context.database.read(lambda tx: tx.gossip_items.get_by_slot(HEAD, slot))
    return None if data is None else head.decode_head(data)


# Heads


def test_head_is_accepted_once_and_stale_head_returns_newer(pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    new = make_head(anna, 5)
    assert ingest_one(bert, HEAD, new) == (IngestStatus.ACCEPTED, None)
    assert ingest_one(bert, HEAD, new) == (IngestStatus.KNOWN, None)
    [outcome] = bert.ingest(HEAD, make_head(anna, 4))
    assert (outcome.status, outcome.reason, outcome.newer_head) == (IngestStatus.KNOWN, RejectionReason.STALE, new)
    assert ingest_one(bert, HEAD, make_head(anna, 6)) == (IngestStatus.ACCEPTED, None)
    assert ingest_one(bert, HEAD, make_head(anna, 0, epoch=1)) == (IngestStatus.ACCEPTED, None)
    assert bert.get_rejections() == {}


@pytest.mark.parametrize(
    ("broken", "reason"),
    [
        (lambda data: corrupt_signature(data), RejectionReason.BAD_SIGNATURE),
        (lambda data: data[:60], RejectionReason.TRUNCATED),
        (lambda data: data[:-1], RejectionReason.TRUNCATED),
        (lambda data: data + b"\0", RejectionReason.TRAILING),
        (lambda data: data[:64] + b"\xc1" * 90, RejectionReason.MALFORMED),
        (lambda data: data[:64] + b"\x80", RejectionReason.WRONG_SHAPE),
        (lambda data: data + bytes(1_000), RejectionReason.TOO_LARGE),
    ],
)
def test_malformed_head_is_rejected_counted_and_not_stored(
    pair: tuple[MemberNode, MemberNode], broken: object, reason: RejectionReason
) -> None:
    anna, bert = pair
    before = bert.frontier
    assert callable(broken)
    assert ingest_one(bert, HEAD, broken(make_head(anna))) == (IngestStatus.REJECTED, reason)
    assert bert.get_rejections() == {reason.value: 1}
    assert (bert.frontier, bert.context.ingest.deferred_count) == (before, 0)
    assert ingest_one(bert, HEAD, make_head(anna)) == (IngestStatus.ACCEPTED, None)


def test_head_for_other_coop_or_with_wrong_key_is_rejected(pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    before = get_stored_head(bert, anna)
    body = sign_head(anna, NOW).signed.body
    foreign = signing.sign_object(head.HEAD_DOMAIN, bytes(32), body, anna.context.keys.signing_seed).to_bytes()
    assert ingest_one(bert, HEAD, foreign) == (IngestStatus.REJECTED, RejectionReason.BAD_SIGNATURE)
    forged = make_head(anna, seed=bert.context.keys.signing_seed)
    assert ingest_one(bert, HEAD, forged) == (IngestStatus.REJECTED, RejectionReason.BAD_SIGNATURE)
    assert get_stored_head(bert, anna) == before


def test_future_head_is_deferred_until_its_time(net: InMemoryCoop, pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    limit_us = MAX_CLOCK_SKEW_MS * 1_000
    assert ingest_one(bert, HEAD, make_head(anna, limit_us)) == (IngestStatus.ACCEPTED, None)
    later = make_head(anna, limit_us + 2 * MINUTE_US)
    earlier = make_head(anna, limit_us + MINUTE_US)
    assert ingest_one(bert, HEAD, later) == (IngestStatus.DEFERRED, RejectionReason.FUTURE)
    assert ingest_one(bert, HEAD, earlier) == (IngestStatus.DEFERRED, RejectionReason.FUTURE)
    assert bert.context.ingest.deferred_count == 1, "one per stream"
    assert bert.context.commit(bert.context.process_pending)[1].items == []
    net.clock.tick(1.5)
    assert bert.context.commit(bert.context.process_pending)[1].items == []
    net.clock.tick(0.5)
    [item] = bert.context.commit(bert.context.process_pending)[1].items
    assert item.data == later, "the later of the two is kept"
    assert bert.context.ingest.deferred_count == 0


def test_deferred_items_are_fetched_again_after_crash(net: InMemoryCoop, pair: tuple[MemberNode, MemberNode]) -> None:
    """Sync cursors mark deferred items as received, so they must not outlive the in-memory queue."""
    net.stop("anna")
    ahead = net.start("anna", type(net.clock)(net.clock.now_us + 10 * MINUTE_US))
    net.connect("anna")
    net.publish_listings("anna", {"flour": "dated ahead"})
    assert net["bert"].context.ingest.deferred_count == 1
    net.connect("bert")
    net.stop("bert")
    bert = net.start("bert")
    net.clock.tick(10)
    net.connect("bert")
    assert bert.get_titles(ahead) == {"flour": "dated ahead"}


def test_unknown_author_is_deferred_until_admitted(net: InMemoryCoop, pair: tuple[MemberNode, MemberNode]) -> None:
    _, bert = pair
    net.offline.add("bert")
    text = net.create_invitation("anna")
    cora = net.create_member("cora")
    net.join("cora", text)
    frontier_before = bert.frontier
    new = make_head(cora)
    statement = sign_contact(cora, "Cora")
    for kind, data in ((HEAD, new), (STATEMENT, statement), (IDENTITY, cora.context.keys.identity_log[0])):
        assert ingest_one(bert, kind, data) == (IngestStatus.DEFERRED, RejectionReason.UNKNOWN_AUTHOR)
    assert ingest_one(bert, HEAD, corrupt_signature(make_head(cora, 1))) == (
        IngestStatus.DEFERRED,
        RejectionReason.UNKNOWN_AUTHOR,
    ), "the signature cannot be checked yet"
    assert (bert.frontier, bert.context.ingest.deferred_count) == (frontier_before, 4)
    net.offline.clear()
    net.connect("bert")
    net.sync_blocks()
    assert bert.context.require_state().is_member(cora.member_id)
    stored = get_stored_head(bert, cora)
    assert stored is not None
    assert stored.signed.to_bytes() == new, "a forged head must not displace the real one"
    assert bert.context.database.read(lambda tx: tx.gossip_items.contains(get_object_id(statement)))
    assert bert.context.ingest.deferred_count == 0
    assert bert.get_rejections() == {"bad_signature": 1}


def test_deferred_queue_is_bounded_and_evicts_oldest(
    net: InMemoryCoop, pair: tuple[MemberNode, MemberNode], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ingest_pipeline, "MAX_DEFERRED_ITEMS", 3)
    _, bert = pair
    stranger = net.create_member("stranger")
    stranger.context.ingest.coop = bert.context.coop
    payloads = [sign_contact(stranger, f"name {number}", revision=number) for number in range(5)]
    for statement in payloads:
        assert ingest_one(bert, STATEMENT, statement)[0] is IngestStatus.DEFERRED
    assert bert.context.ingest.deferred_count == 3
    assert list(bert.context.ingest.snapshot()[1].values()) == payloads[2:]
    assert ingest_one(bert, STATEMENT, payloads[4])[0] is IngestStatus.DEFERRED
    assert bert.context.ingest.deferred_count == 3, "a duplicate takes no extra space"


def test_deferred_item_is_counted_once(net: InMemoryCoop, pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    ingest_one(bert, HEAD, make_head(anna, MAX_CLOCK_SKEW_MS * 1_000 + 1_000 * MINUTE_US))
    for _ in range(3):
        metrics = render_metrics(bert.context.ingest.stats.collect_metrics())
        assert 'coopnode_ingested_items_total{kind="heads",reason="future",status="deferred"} 1.0\n' in metrics
        net.clock.tick(10)
        bert.context.write(bert.context.process_pending)


def test_deferred_items_are_not_revalidated_on_every_check(
    net: InMemoryCoop, pair: tuple[MemberNode, MemberNode]
) -> None:
    anna, bert = pair
    ingest_one(bert, HEAD, make_head(anna, MAX_CLOCK_SKEW_MS * 1_000 + MINUTE_US))
    validated: list[ItemKind] = []
    original = bert.context.ingest.ingest_uncounted

    def count_validations(tx: Transaction, kind: ItemKind, data: bytes) -> IngestResult:
        validated.append(kind)
        return original(tx, kind, data)

    bert.context.ingest.ingest_uncounted = count_validations  # type: ignore[method-assign]
    bert.context.write(bert.context.process_pending)
    first = len(validated)
    for _ in range(20):
        bert.context.write(bert.context.process_pending)
    assert len(validated) == first
    net.clock.tick(1)  # time has passed, which may unblock the item
    bert.context.write(bert.context.process_pending)
    assert len(validated) == first + 1


def test_failed_transaction_restores_deferred_items(net: InMemoryCoop, pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    ingest_one(bert, HEAD, make_head(anna, MAX_CLOCK_SKEW_MS * 1_000 + MINUTE_US))
    net.clock.tick(2)

    def check_and_fail(tx: Transaction) -> None:
        bert.context.process_pending(tx)
        assert tx.post_commit.items
        raise RuntimeError("the disk is full")

    with pytest.raises(RuntimeError):
        bert.context.write(check_and_fail)
    assert bert.context.ingest.deferred_count == 1
    assert len(bert.context.commit(bert.context.process_pending)[1].items) == 1


# Equivocation


def make_conflicting_heads(author: MemberNode) -> list[bytes]:
    conflicting = [make_head(author, 7, state_root=bytes([number]) * 32) for number in range(3)]
    return sorted(conflicting, key=get_object_id)


def get_stored_heads(receiver: MemberNode, author: MemberNode) -> list[bytes]:
    slot = get_head_slot(sign_head(author, NOW))

    def read_both_slots(tx: Transaction) -> list[bytes]:
        items = tx.gossip_items
        return [data for key in (slot, get_evidence_slot(slot)) if (data := items.get_by_slot(HEAD, key)) is not None]

    return receiver.context.database.read(read_both_slots)


@pytest.mark.parametrize("order", [*itertools.permutations(range(2)), *itertools.permutations(range(3))])
def test_two_lowest_conflicting_heads_are_kept_in_any_order(
    pair: tuple[MemberNode, MemberNode], order: tuple[int, ...]
) -> None:
    anna, bert = pair
    payloads = make_conflicting_heads(anna)
    for number in order:
        bert.ingest(HEAD, payloads[number])
    assert get_stored_heads(bert, anna) == payloads[:2]
    stored = get_stored_head(bert, anna)
    assert stored is not None
    assert stored.signed.to_bytes() == payloads[0], "the lowest ID wins"
    pairs = bert.context.database.read(lambda tx: tx.gossip_items.list_evidence())
    assert pairs
    assert all({*evidence} <= {*payloads} for evidence in pairs)
    for payload in payloads:
        assert bert.ingest(HEAD, payload)[0].status is IngestStatus.KNOWN
    assert get_stored_heads(bert, anna) == payloads[:2]


def test_equivocation_is_relayed_and_resolved_by_later_head(pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    payloads = make_conflicting_heads(anna)
    assert ingest_one(bert, HEAD, payloads[0]) == (IngestStatus.ACCEPTED, None)
    [outcome] = bert.ingest(HEAD, payloads[1])
    assert (outcome.status, outcome.reason) == (IngestStatus.ACCEPTED, RejectionReason.EQUIVOCATION)
    assert outcome.item is not None
    assert outcome.item.data == payloads[1], "the conflicting head is relayed too"
    later = make_head(anna, 8)
    assert ingest_one(bert, HEAD, later) == (IngestStatus.ACCEPTED, None)
    assert get_stored_heads(bert, anna) == [later]
    assert len(bert.context.database.read(lambda tx: tx.gossip_items.list_evidence())) == 1
    for payload in payloads:
        assert bert.ingest(HEAD, payload)[0].reason is RejectionReason.STALE
    assert get_stored_heads(bert, anna) == [later]


def test_equivocation_order_does_not_affect_frontier(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora")
    payloads = make_conflicting_heads(net["anna"])
    for name, order in (("bert", (2, 1, 0)), ("cora", (0, 2, 1))):
        for number in order:
            net[name].ingest(HEAD, payloads[number])
    assert net["bert"].frontier == net["cora"].frontier


# Statements


def test_statement_is_accepted_known_then_superseded(pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    statement = sign_contact(anna, "Anna", revision=2**60)
    assert ingest_one(bert, STATEMENT, statement) == (IngestStatus.ACCEPTED, None)
    assert ingest_one(bert, STATEMENT, statement) == (IngestStatus.KNOWN, None)
    assert ingest_one(bert, STATEMENT, sign_contact(anna, "Old", revision=2**60 - 1)) == (
        IngestStatus.KNOWN,
        RejectionReason.SUPERSEDED,
    )
    assert ingest_one(bert, STATEMENT, sign_contact(anna, "New", revision=2**60 + 1)) == (IngestStatus.ACCEPTED, None)
    assert ingest_one(bert, STATEMENT, sign_contact(anna, "Newest", epoch=1)) == (IngestStatus.ACCEPTED, None)


@pytest.mark.parametrize("order", list(itertools.permutations(range(3))))
def test_two_lowest_conflicting_statements_are_kept_in_any_order(
    pair: tuple[MemberNode, MemberNode], order: tuple[int, ...]
) -> None:
    anna, bert = pair
    payloads = sorted((sign_contact(anna, f"Anna {number}", revision=2**60) for number in range(3)), key=get_object_id)
    for number in order:
        bert.ingest(STATEMENT, payloads[number])
    topic = statements.CONTACT.encode()
    stored_items = bert.context.database.read(lambda tx: [item.data for item in tx.gossip_items.list_by_topic(topic)])
    assert sorted(payload for payload in stored_items if payload in payloads) == sorted(payloads[:2])
    slot = statements.decode_statement(payloads[0]).slot
    assert bert.context.database.read(lambda tx: tx.gossip_items.get_by_slot(STATEMENT, slot)) == payloads[0]
    later = sign_contact(anna, "healed", revision=2**60 + 1)
    assert ingest_one(bert, STATEMENT, later) == (IngestStatus.ACCEPTED, None)
    stored_items = bert.context.database.read(lambda tx: [item.data for item in tx.gossip_items.list_by_topic(topic)])
    assert not set(stored_items) & set(payloads)
    assert later in stored_items


def test_rejected_statements_are_counted_by_reason(pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    state = bert.context.require_state()
    proposal: dict[str, Any] = {
        "title": "T",
        "text": "",
        "method": "yes_no",
        "options": [],
        "seats": 1,
        "window_ms": 0,
        "hidden": False,
        "review_ms": 0,
        "effect": {"kind": "resolve"},
    }
    good = sign_statement(anna, statements.PROPOSAL, **proposal)
    final: dict[str, Any] = {"teller_epoch": state.teller_epoch, "slot": state.slot, "block": bytes(32)}
    cases = [
        (corrupt_signature(sign_contact(anna, "A")), IngestStatus.REJECTED, RejectionReason.BAD_SIGNATURE),
        (
            sign_statement(anna, statements.CONTACT, coop=bytes(32), name="A", endpoints=[], relays=[]),
            IngestStatus.REJECTED,
            None,
        ),
        (
            sign_statement(anna, statements.PROPOSAL, **{**proposal, "effect": {"kind": "x"}}),
            IngestStatus.REJECTED,
            RejectionReason.UNKNOWN_EFFECT,
        ),
        (
            sign_statement(anna, statements.SECOND, proposal=bytes(32)),
            IngestStatus.DEFERRED,
            RejectionReason.UNKNOWN_PROPOSAL,
        ),
        (make_ballot(anna, bytes(32)), IngestStatus.DEFERRED, RejectionReason.UNKNOWN_PROPOSAL),
        (good, IngestStatus.ACCEPTED, None),
        (make_ballot(anna, get_object_id(good)), IngestStatus.DEFERRED, RejectionReason.UNKNOWN_PROPOSAL),
        (sign_statement(anna, statements.FINAL, **final), IngestStatus.KNOWN, RejectionReason.SUPERSEDED),
        (sign_statement(anna, statements.FINAL, **{**final, "slot": state.slot + 1}), IngestStatus.ACCEPTED, None),
        (
            sign_statement(anna, statements.SKIP, teller_epoch=99, slot=3),
            IngestStatus.DEFERRED,
            RejectionReason.UNKNOWN_PROPOSAL,
        ),
        (
            sign_statement(anna, statements.RECONVENE, parent=bytes(32), updated_at_ms=0, group=b""),
            IngestStatus.REJECTED,
            RejectionReason.WRONG_PARENT,
        ),
        (sign_statement(anna, statements.REACTIVATE, slot=state.slot), IngestStatus.KNOWN, RejectionReason.SUPERSEDED),
    ]
    for data, expected, reason in cases:
        result = ingest_one(bert, STATEMENT, data)
        assert result == (expected, reason or result[1]), statements.decode_statement(data)
    assert bert.get_rejections() == {"bad_signature": 2, "unknown_effect": 1, "wrong_parent": 1}


def make_ballot(author: MemberNode, proposal: bytes, choice: str = "yes", revision: int = 1) -> bytes:
    return sign_statement(author, statements.BALLOT, revision=revision, proposal=proposal, choice=choice)


def test_ballot_is_deferred_until_its_proposal_arrives(net: InMemoryCoop, pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    net.offline.add("bert")
    view = net.run_operation("anna", rpc(CreateProposal), title="T")
    early = make_ballot(anna, bytes.fromhex(view["id"]))
    assert ingest_one(bert, STATEMENT, early) == (IngestStatus.DEFERRED, RejectionReason.UNKNOWN_PROPOSAL)
    net.offline.clear()
    net.connect("bert")
    assert bert.context.database.read(lambda tx: tx.gossip_items.contains(get_object_id(early)))


def test_ballot_referencing_non_proposal_is_deferred(pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    own_head = make_head(anna)
    assert ingest_one(bert, HEAD, own_head)[0] is IngestStatus.ACCEPTED
    statement = sign_contact(anna, "Anna")
    assert ingest_one(bert, STATEMENT, statement)[0] is IngestStatus.ACCEPTED
    for other in (get_object_id(own_head), get_object_id(anna.context.keys.identity_log[0]), get_object_id(statement)):
        assert ingest_one(bert, STATEMENT, make_ballot(anna, other)) == (
            IngestStatus.DEFERRED,
            RejectionReason.UNKNOWN_PROPOSAL,
        )


# Identities


def test_key_rotation_invalidates_items_signed_with_wrong_key(
    net: InMemoryCoop, pair: tuple[MemberNode, MemberNode]
) -> None:
    anna, bert = pair
    old = anna.context.keys
    new = keystore.rotate_keys(old, 3, net.fresh_random_bytes)
    good = make_head(anna, 1)
    ahead = make_head(anna, 2, epoch=3)
    assert ingest_one(bert, HEAD, good)[0] is IngestStatus.ACCEPTED
    assert ingest_one(bert, STATEMENT, sign_contact(anna, "of epoch 3", epoch=3))[0] is IngestStatus.ACCEPTED
    assert ingest_one(bert, HEAD, ahead)[0] is IngestStatus.ACCEPTED, (
        "the old key is accepted until the rotation is known"
    )
    [outcome] = bert.ingest(IDENTITY, new.identity_log[-1])
    assert (outcome.status, outcome.identity_changed) == (IngestStatus.ACCEPTED, anna.member_id)
    assert get_stored_head(bert, anna) is None, "a stolen old key cannot sign in its successor's epoch"
    remaining = bert.context.database.read(
        lambda tx: [item.data for item in tx.gossip_items.list_by_kind(STATEMENT, anna.member_id)]
    )
    assert all(statements.decode_statement(payload).epoch < 3 for payload in remaining)
    for data, kind in ((ahead, HEAD), (sign_contact(anna, "again", epoch=3, revision=2), STATEMENT)):
        assert ingest_one(bert, kind, data) == (IngestStatus.REJECTED, RejectionReason.BAD_SIGNATURE)
    early = make_head(anna, 9, epoch=2, seed=new.signing_seed)
    assert ingest_one(bert, HEAD, early) == (IngestStatus.REJECTED, RejectionReason.BAD_SIGNATURE), (
        "the new key cannot sign for past epochs"
    )
    assert ingest_one(bert, HEAD, make_head(anna, 1, epoch=2)) == (IngestStatus.ACCEPTED, None)
    assert ingest_one(bert, HEAD, make_head(anna, 1, epoch=3, seed=new.signing_seed)) == (IngestStatus.ACCEPTED, None)


def test_key_rotation_keeps_earlier_epoch_head_and_rejects_later(
    net: InMemoryCoop, pair: tuple[MemberNode, MemberNode]
) -> None:
    anna, bert = pair
    net.publish_listings("anna", {"flour": "good"})
    assert bert.get_titles(anna) == {"flour": "good"}
    net.offline.add("anna")
    new = keystore.rotate_keys(anna.context.keys, 0 + 1, net.fresh_random_bytes)
    assert bert.ingest(IDENTITY, new.identity_log[-1])[0].status is IngestStatus.ACCEPTED
    stream_state = bert.context.database.read(lambda tx: tx.catalogs.get_stream(anna.stream))
    assert stream_state is not None
    assert stream_state.head is not None, "epoch 0 still belongs to the old key"
    stolen = make_head(anna, 60, epoch=1)
    assert ingest_one(bert, HEAD, stolen) == (IngestStatus.REJECTED, RejectionReason.BAD_SIGNATURE)


def test_identity_statements_are_validated(net: InMemoryCoop, pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    first = anna.context.keys
    second = keystore.rotate_keys(anna.context.keys, 1, net.fresh_random_bytes)
    third = keystore.rotate_keys(second, 2, net.fresh_random_bytes)
    stranger, _ = keystore.generate_keys(net.fresh_random_bytes)
    forged = keystore.rotate_keys(
        keystore.MemberKeys(first.signing_seed, first.rotation_seed, first.identity_log), 1, net.fresh_random_bytes
    )
    body = identity.decode_identity_statement(forged.identity_log[-1]).signed.body
    thief = signing.sign_object(identity.IDENTITY_DOMAIN, signing.NO_COOP, body, stranger.rotation_seed).to_bytes()
    assert ingest_one(bert, IDENTITY, first.identity_log[0]) == (IngestStatus.KNOWN, None)
    assert ingest_one(bert, IDENTITY, third.identity_log[-1]) == (IngestStatus.DEFERRED, RejectionReason.UNKNOWN_AUTHOR)
    assert ingest_one(bert, IDENTITY, thief) == (IngestStatus.REJECTED, RejectionReason.BAD_SIGNATURE)
    assert ingest_one(bert, IDENTITY, stranger.identity_log[0]) == (
        IngestStatus.DEFERRED,
        RejectionReason.UNKNOWN_AUTHOR,
    )
    assert ingest_one(bert, IDENTITY, second.identity_log[-1]) == (IngestStatus.ACCEPTED, None)
    bert.context.write(bert.context.process_pending)
    member_identity = bert.context.require_coop().get_identity(anna.member_id)
    assert member_identity is not None
    assert member_identity.current.statement_id == get_object_id(third.identity_log[-1]), (
        "the deferred statement was applied"
    )


def test_full_identity_log_still_accepts_recovery_key(
    net: InMemoryCoop, pair: tuple[MemberNode, MemberNode], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert = pair
    monkeypatch.setattr(ingest_pipeline, "MAX_IDENTITY_STATEMENTS", 4)
    owner_keys, recovery_key = keystore.generate_keys(seeded_random_bytes("keys of anna"))
    assert owner_keys == anna.context.keys
    stolen = [keystore.rotate_keys(owner_keys, 1, net.fresh_random_bytes).identity_log[-1] for _ in range(4)]
    assert [ingest_one(bert, IDENTITY, payload)[0] for payload in stolen] == [IngestStatus.ACCEPTED] * 3 + [
        IngestStatus.REJECTED
    ]
    saved = keystore.recover_keys(owner_keys, owner_keys.identity, net.fresh_random_bytes, recovery_key, None)
    assert ingest_one(bert, IDENTITY, saved.identity_log[-1]) == (IngestStatus.ACCEPTED, None)
    member_identity = bert.context.require_coop().get_identity(anna.member_id)
    assert member_identity is not None
    assert member_identity.current.statement_id == get_object_id(saved.identity_log[-1])
    reasons = []
    for _recovery in range(8):
        saved = keystore.recover_keys(saved, saved.identity, net.fresh_random_bytes, recovery_key, None)
        reasons.append(ingest_one(bert, IDENTITY, saved.identity_log[-1])[1])
    assert reasons == [*[None] * 7, RejectionReason.QUOTA], "recovery statements are limited too"


def test_conflicting_rotations_freeze_the_identity(net: InMemoryCoop, pair: tuple[MemberNode, MemberNode]) -> None:
    anna, bert = pair
    rivals = [keystore.rotate_keys(anna.context.keys, 1, net.fresh_random_bytes) for _ in range(2)]
    for rival in rivals:
        assert ingest_one(bert, IDENTITY, rival.identity_log[-1])[0] is IngestStatus.ACCEPTED
    member_identity = bert.context.require_coop().get_identity(anna.member_id)
    assert member_identity is not None
    assert member_identity.is_frozen
    late = make_head(anna, 1, epoch=1, seed=rivals[0].signing_seed)
    forged = make_head(anna, 2, epoch=1, seed=bytes(32))
    assert ingest_one(bert, HEAD, forged) == (IngestStatus.DEFERRED, RejectionReason.IDENTITY_FROZEN), (
        "the valid key is not known yet"
    )
    assert ingest_one(bert, HEAD, late) == (IngestStatus.DEFERRED, RejectionReason.IDENTITY_FROZEN)
    assert bert.context.ingest.deferred_count == 2, "the later head must not replace the other"
    assert ingest_one(bert, HEAD, make_head(anna, 1)) == (IngestStatus.ACCEPTED, None)


def test_repeated_seat_and_version_are_not_counted_as_rejections(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    anna = net["anna"]
    bert = net["bert"]
    seat = sign_statement(bert, statements.SEAT, revision=START_US, declined=True, standby=False)
    version = sign_statement(bert, statements.VERSION, revision=START_US, rules=2)
    net.submit_items("anna", None, STATEMENT, seat)
    net.deliver_all()
    net.sync_blocks()
    assert bert.member_id in anna.context.require_state().seats
    for data in (seat, version):
        assert ingest_one(anna, STATEMENT, data) == (IngestStatus.KNOWN, RejectionReason.SUPERSEDED)
    assert not anna.get_rejections()
