"""Tests for the consensus engine on real nodes: invitations, admissions and restored tellers."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.governance.members.rpc_schemas import CreateCoop, CreateInvitation
from coopnode.node.state.context import NodeContext
from coopnode.node.state.ingest.pipeline import IngestStatus
from coopnode.node.state.publisher import PublisherPhase
from coopnode.node.storage import Transaction
from coopnode.protocol.encoding import decode, encode
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import blocks as governance_blocks
from coopnode.protocol.governance import invitation, statements
from coopnode.protocol.governance.blocks import parse_block
from coopnode.protocol.p2p.items import ItemKind
from coopnode.protocol.p2p.messages import BlocksRequest, BlocksResponse
from tests.support.members import InMemoryCoop, corrupt_signature, sign_statement
from tests.support.rpc import rpc

pytestmark = pytest.mark.batch

DAY_MINUTES = 24 * 60


def get_state_hashes(net: InMemoryCoop) -> set[bytes]:
    return {member.context.require_state().state_hash for member in net.members.values()}


def count_tellers(net: InMemoryCoop, name: str) -> int:
    return len(net[name].context.require_state().tellers)


def count_members(net: InMemoryCoop) -> int:
    return len(net["anna"].context.require_state().current)


def get_sent_of_kind(net: InMemoryCoop, kind: str) -> list[statements.SignedStatement]:
    decoded = [statements.decode_statement(item.data) for item in net.sent if item.kind is ItemKind.STATEMENT]
    return [statement for statement in decoded if statement.kind == kind]


def assert_one_final_per_slot(net: InMemoryCoop) -> None:
    signed: dict[tuple[bytes, int], bytes] = {}
    for final in get_sent_of_kind(net, statements.FINAL):
        key = (final.member_id, final.fields["slot"])
        assert signed.setdefault(key, final.fields["block"]) == final.fields["block"]


def connect_all(net: InMemoryCoop) -> None:
    """Connect every pair of nodes until they converge."""
    for _ in range(3):
        for name in net.get_online_names():
            net.connect(name)
        net.sync_blocks()


# Founding


def test_node_can_create_only_one_coop(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    coop = net["anna"].context.require_coop()
    assert (coop.state.name, coop.state.slot, coop.state.block_id) == (
        "North",
        0,
        coop.coop_id,
    )
    with pytest.raises(NodeError, match="already belongs to the co-op 'North'"):
        net.run_operation("anna", rpc(CreateCoop), name="South")


def test_coop_requires_a_name(net: InMemoryCoop) -> None:
    net.create_member("anna")
    with pytest.raises(InvalidInputError, match="Cannot create the co-op"):
        net.run_operation("anna", rpc(CreateCoop), name="")
    with pytest.raises(NodeError, match="does not belong to a co-op yet"):
        net.run_operation("anna", rpc(CreateInvitation))
    net.run_operation("anna", rpc(CreateCoop), name="North")
    assert net["anna"].phase is PublisherPhase.READY


# Joining


def test_sequential_joins_produce_the_same_chain(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora", "dora", "emil")
    assert {member.slot for member in net.members.values()} == {8}, "four admissions, and four members who become ready"
    assert len(get_state_hashes(net)) == 1
    connect_all(net)
    assert len({member.frontier for member in net.members.values()}) == 1
    assert_one_final_per_slot(net)
    remaining = net["anna"].context.database.read(
        lambda tx: [item.data for item in tx.gossip_items.list_by_kind(ItemKind.STATEMENT)]
    )
    assert {statements.decode_statement(data).kind for data in remaining} <= {statements.INVITATION, statements.CONTACT}


def test_concurrent_applications_are_all_admitted(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora")
    text = net.create_invitation("anna", uses=3)
    for newcomer, via in (("dora", "anna"), ("emil", "bert"), ("fine", "cora")):
        net.create_member(newcomer)
        net.offline.add(newcomer)
        outcomes = net.join(newcomer, text, via)
        assert [outcome.status for outcome in outcomes] == [IngestStatus.KNOWN, IngestStatus.ACCEPTED]
    net.offline.clear()
    connect_all(net)
    assert [count_tellers(net, name) for name in net.members] == [6] * 6
    assert len(get_state_hashes(net)) == 1
    assert len({member.frontier for member in net.members.values()}) == 1
    assert_one_final_per_slot(net)


def test_single_use_invitation_cannot_be_reused(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    text = net.create_invitation("anna", uses=1)
    net.create_member("bert")
    assert net.join("bert", text)[1].status is IngestStatus.ACCEPTED
    net.sync_blocks()
    net.create_member("cora")
    outcomes = net.join("cora", text)
    # The invitation has been pruned, but a node that does not know this may still submit it.
    assert [outcome.reason for outcome in outcomes] == [RejectionReason.SUPERSEDED, RejectionReason.UNKNOWN_PROPOSAL]
    assert count_tellers(net, "bert") == 2


def test_application_that_loses_invitation_race_is_pruned(net: InMemoryCoop) -> None:
    """Two apply while a teller is offline. One is admitted; the other's application must not linger on any node."""
    net.create_coop("anna", "bert")
    text = net.create_invitation("anna", uses=1)
    net.offline.add("bert")
    for newcomer in ("cora", "dora"):
        net.create_member(newcomer)
        net.offline.add(newcomer)
        assert net.join(newcomer, text, "anna")[1].status is IngestStatus.ACCEPTED
    net.offline.clear()
    for _ in range(3):
        net.connect("anna", "bert")
        for newcomer in ("cora", "dora"):
            net.fetch_blocks(newcomer, "anna")
    admitted = [name for name in ("cora", "dora") if net[name].context.is_member]
    assert len(admitted) == 1
    net.offline.update({"cora", "dora"} - set(admitted))
    connect_all(net)
    assert len({net[name].frontier for name in net.get_online_names()}) == 1


def test_invitation_expires(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    text = net.create_invitation("anna", days=1)
    net.clock.tick(DAY_MINUTES + 10)
    net.create_member("bert")
    net.join("bert", text)
    assert count_members(net) == 1, "the block would be dated after the expiry"
    text = net.create_invitation("anna", days=1)
    parsed = invitation.parse_invitation(text)
    application = net["bert"].context.write(lambda tx: net["bert"].context.create_application(tx, parsed))
    net.submit_items("anna", None, ItemKind.STATEMENT, application)
    assert count_members(net) == 2


def test_application_with_foreign_identity_is_rejected(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    text = net.create_invitation("anna", uses=5)
    bert = net.create_member("bert")
    cora = net.create_member("cora")
    net.offline.update(["bert", "cora"])
    parsed = invitation.parse_invitation(text)
    stranger = bert.context.keys
    for member, overrides in ((cora, {"log": list(stranger.identity_log)}), (cora, {"invitation": bytes(32)})):
        fields: dict[str, Any] = {
            "invitation": parsed.statement.slot,
            "name": "X",
            "log": list(member.context.keys.identity_log),
            **overrides,
        }
        data = sign_statement(member, statements.APPLICATION, coop=parsed.coop_id, **fields)
        [outcome] = net.submit_items("anna", None, ItemKind.STATEMENT, data)
        assert outcome.status in (IngestStatus.DEFERRED, IngestStatus.REJECTED)
    assert count_members(net) == 1
    good = sign_statement(
        cora,
        statements.APPLICATION,
        coop=parsed.coop_id,
        invitation=parsed.statement.slot,
        name="Cora",
        log=[*cora.context.keys.identity_log, invitation.sign_proof(parsed.secret, parsed.coop_id, cora.member_id)],
    )
    assert (
        net.submit_items("anna", None, ItemKind.STATEMENT, corrupt_signature(good))[0].reason
        is RejectionReason.BAD_SIGNATURE
    )
    assert net.submit_items("anna", None, ItemKind.STATEMENT, good)[0].status is IngestStatus.ACCEPTED
    assert count_members(net) == 2


# Verification


def get_genesis_and_blocks(net: InMemoryCoop) -> tuple[bytes, BlocksResponse]:
    bundle = net["anna"].context.database.read(lambda tx: tx.blocks.get_genesis())
    blocks = net.request("anna", BlocksRequest(0, 0))
    assert bundle is not None
    assert isinstance(blocks, BlocksResponse)
    return bundle, blocks


def adopt_chain(
    context: NodeContext, bundle: bytes, coop_id: bytes, blocks: list[bytes], log: list[bytes]
) -> ProtocolError | None:
    def begin(tx: Transaction) -> ProtocolError | None:
        context.import_genesis(tx, bundle, coop_id)
        return context.import_blocks(tx, blocks, log)

    return context.write(begin)


def test_joiner_verifies_chain_from_coop_id_alone(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora")
    bundle, blocks = get_genesis_and_blocks(net)
    coop_id = net["anna"].context.require_coop().coop_id
    new = net.create_member("new").context
    assert adopt_chain(new, bundle, coop_id, blocks.certificates, blocks.identities) is None
    assert new.require_coop().state.state_hash == net["anna"].context.require_state().state_hash


def test_invalid_genesis_is_rejected_without_side_effects(net: InMemoryCoop) -> None:
    net.create_coop("anna")
    bundle, _ = get_genesis_and_blocks(net)
    coop_id = net["anna"].context.require_coop().coop_id
    new = net.create_member("new").context
    for wrong, reason in ((bytes(32), RejectionReason.WRONG_COOP), (coop_id[::-1], RejectionReason.WRONG_COOP)):
        with pytest.raises(ProtocolError) as caught:
            adopt_chain(new, bundle, wrong, [], [])
        assert caught.value.reason is reason
    body, [signature], log = decode(bundle, len(bundle))
    with pytest.raises(ProtocolError) as caught:
        adopt_chain(new, encode([body, [corrupt_signature(signature)], log]), coop_id, [], [])
    assert caught.value.reason is RejectionReason.BAD_SIGNATURE
    assert new.coop is None
    assert adopt_chain(new, bundle, coop_id, [], []) is None


def test_forged_blocks_are_rejected_and_earlier_ones_kept(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora")
    bundle, blocks = get_genesis_and_blocks(net)
    coop_id = net["anna"].context.require_coop().coop_id
    *earlier, first, second = blocks.certificates
    certificate = governance_blocks.decode_certificate(second)
    missing = governance_blocks.encode_certificate(certificate.blocks, certificate.finals[:1])
    foreign = governance_blocks.encode_certificate(
        certificate.blocks, governance_blocks.decode_certificate(first).finals
    )
    cases = [
        ([*earlier, first, missing], 3, RejectionReason.NOT_ENOUGH_FINALS),
        ([*earlier, first, foreign], 3, RejectionReason.WRONG_SLOT),
        ([second], 0, RejectionReason.WRONG_SLOT),
        ([*earlier, first[:-1] + bytes([first[-1] ^ 1]), second], 2, None),
    ]
    for number, (data, slot, reason) in enumerate(cases):
        new = net.create_member(f"new {number}").context
        rejection = adopt_chain(new, bundle, coop_id, data, blocks.identities)
        assert rejection is not None
        assert reason is None or rejection.reason is reason
        assert new.require_coop().state.slot == slot
        rejection, post_commit = new.commit(new.import_blocks, blocks.certificates, blocks.identities)
        assert rejection is None
        assert post_commit.roster_changed
        assert new.require_coop().state.slot == 4


# Tellers


def submit_application(net: InMemoryCoop, newcomer: str, via: str) -> None:
    """Submit an application while the applicant's node stays offline."""
    text = net.create_invitation(via)
    net.create_member(newcomer)
    net.offline.add(newcomer)
    net.join(newcomer, text, via)


def test_block_waits_for_offline_teller(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora")
    net.offline.add("cora")
    submit_application(net, "dora", "anna")
    assert {net[name].slot for name in ("anna", "bert")} <= {4}
    net.offline.discard("cora")
    connect_all(net)
    assert {net[name].slot for name in ("anna", "bert", "cora")} == {5}
    assert_one_final_per_slot(net)


def test_restarted_teller_signs_nothing_until_ready(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert", "cora")
    net.stop("bert")
    net.start("bert")
    net.offline.add("bert")
    submit_application(net, "dora", "anna")
    before = len(net.sent)
    items = net["anna"].context.database.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.STATEMENT))
    net["bert"].ingest(ItemKind.STATEMENT, *(item.data for item in items))
    assert net["bert"].phase is PublisherPhase.READY
    assert len(net.sent) == before, "it could propose or vote, but must stay silent"
    net.offline.discard("bert")
    connect_all(net)
    assert net["bert"].slot == 5
    assert_one_final_per_slot(net)


@pytest.mark.parametrize("name", ["anna", "bert", "cora"])
def test_restored_teller_never_signs_two_finals_in_a_slot(net: InMemoryCoop, name: str) -> None:
    """Runs for each teller, including the leader. Its own votes come back from peers before it signs again."""
    net.create_coop("anna", "bert", "cora")
    others = [other for other in ("anna", "bert", "cora") if other != name]
    net.back_up(name, "backup")
    net.start(name)
    connect_all(net)
    net.offline.add(others[1])
    submit_application(net, "dora", others[0])  # all but one have signed
    net.stop(name)
    net.restore(name, "backup")
    net.start(name)
    net.clock.tick()
    net.offline.discard(others[1])
    connect_all(net)
    assert {net[other].slot for other in ("anna", "bert", "cora")} == {5}
    assert_one_final_per_slot(net)
    proposals = {block.fields["slot"]: parse_block(block).block_id for block in get_sent_of_kind(net, statements.BLOCK)}
    assert len({proposal.statement_id for proposal in get_sent_of_kind(net, statements.BLOCK)}) == len(proposals)


def test_teller_honors_own_final_received_from_peers(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    anna = net["anna"]
    bert = net["bert"]
    slot = anna.slot + 1
    rival = b"another page" + bytes(20)
    own = sign_statement(bert, statements.FINAL, revision=net.clock.now_us, teller_epoch=1, slot=slot, block=rival)
    assert bert.ingest(ItemKind.STATEMENT, own)[0].status is IngestStatus.ACCEPTED
    before = len(get_sent_of_kind(net, statements.FINAL))
    submit_application(net, "cora", "anna")
    connect_all(net)
    bert_finals = [
        final for final in get_sent_of_kind(net, statements.FINAL)[before:] if final.member_id == bert.member_id
    ]
    assert {final.fields["block"] for final in bert_finals if final.fields["slot"] == slot} == {rival}


def test_future_dated_block_is_not_signed_early(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    leader = net["anna"].context.require_state().get_leader(3)
    late = "anna" if net["anna"].member_id == leader else "bert"
    on_time = "bert" if late == "anna" else "anna"
    net.stop(late)
    net.start(late, type(net.clock)(net.clock.now_us + 20 * 60_000_000))
    net.connect(late)
    submit_application(net, "cora", on_time)
    assert net[on_time].slot == 2
    net.clock.tick(16)
    net.run_checks(on_time)
    assert net[on_time].slot == 3


def test_finals_without_proposal_are_pruned_with_the_block(net: InMemoryCoop) -> None:
    """A node that received a final vote and then fetched the block by slot must not keep the vote forever."""
    net.create_coop("anna", "bert", "cora")
    bundle, blocks = get_genesis_and_blocks(net)
    new = net.create_member("new").context
    assert (
        adopt_chain(new, bundle, net["anna"].context.require_coop().coop_id, blocks.certificates[:3], blocks.identities)
        is None
    )
    finals = governance_blocks.decode_certificate(blocks.certificates[3]).finals
    items = [(ItemKind.STATEMENT, final.signed.to_bytes()) for final in finals]
    outcomes = new.write(new.ingest_items, items)
    assert [outcome.status for outcome in outcomes] == [IngestStatus.ACCEPTED] * 2
    new.write(new.import_blocks, blocks.certificates[3:], blocks.identities)
    assert new.require_coop().state.slot == 4
    remaining = new.database.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.STATEMENT))
    assert [item for item in remaining if statements.decode_statement(item.data).kind == statements.FINAL] == []
