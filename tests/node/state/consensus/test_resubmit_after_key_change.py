"""Tests that a node re-signs its own pending statements after a key rotation, but not a thief's."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import AttestMember, RotateKey
from coopnode.node.governance.rpc_schemas import CreateProposal, GetProposal, ListProposals, SecondProposal
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.statements import ATTESTATION, BALLOT, PROPOSAL, SECOND
from coopnode.protocol.limits import EPOCHS_PER_KEY
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop, set_initial_policy, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    assert_quiescent,
    cast_ballots,
    get_coop_state,
    get_vote_counts,
    open_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

FIVE = ("anna", "bert", "cora", "dora", "emil")


def get_pending_kinds(net: InMemoryCoop, name: str, by: str) -> list[str]:
    """Return the kinds of the statements by member `by` that node `name` stores."""
    items = net[name].context.database.read(
        lambda tx: tx.gossip_items.list_by_kind(ItemKind.STATEMENT, net[by].member_id)
    )
    return sorted(statements.decode_statement(item.data).kind for item in items)


def test_pending_statements_are_resubmitted_with_new_key(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    set_initial_policy(monkeypatch, {"seconders": 2, "criterion_local": "Is it near?"})
    net.create_coop(*FIVE)
    text = net.create_invitation("bert")
    other = net.run_operation("cora", rpc(CreateProposal), title="A stall at the fair?")["id"]
    net.run_operation("bert", rpc(SecondProposal), proposal=other)
    net.run_operation("bert", rpc(CreateProposal), title="Open on Mondays?")
    net.offline = set(FIVE)  # keep it out of any block
    net.run_operation("bert", rpc(AttestMember), member=net["cora"].member_id.hex(), criterion="local", until_ms=2**50)
    net.offline = set()
    net.run_operation("bert", rpc(RotateKey))
    advance_time(net, 3)
    sync_all(net)
    assert get_coop_state(net).members[net["bert"].member_id].epoch == EPOCHS_PER_KEY
    assert get_pending_kinds(net, "emil", "bert") == sorted([PROPOSAL, SECOND])
    assert get_coop_state(net).attested, "the re-signed attestation is in a block"
    assert [proposal["title"] for proposal in net.run_operation("dora", rpc(ListProposals))["proposals"]].count(
        "Open on Mondays?"
    ) == 1
    net.run_operation("dora", rpc(SecondProposal), proposal=other)
    advance_time(net, 3)
    assert net.run_operation("dora", rpc(GetProposal), proposal=other)["state"] != "proposed", "both seconds count"
    net.create_member("fred")
    net.join("fred", text)
    sync_all(net)
    assert not net["fred"].context.is_member, "a copy of the old disk has the earlier invitation's secret"
    net.stop("fred")
    advance_time(net, 9)
    assert_quiescent(net)


def test_own_ballot_is_resubmitted_but_thiefs_is_not(net: InMemoryCoop) -> None:
    net.create_coop(*FIVE)
    own_poll = open_poll(net, window_ms=60_000)
    other = open_poll(net, window_ms=60_000)
    cast_ballots(net, own_poll, bert="no")
    stolen_ballot = sign_statement(net["bert"], BALLOT, revision=2**60, proposal=bytes.fromhex(other), choice="yes")
    net.submit_items("cora", None, ItemKind.STATEMENT, stolen_ballot)
    assert (get_vote_counts(net, own_poll), get_vote_counts(net, other)) == ((0, 1, 0), (1, 0, 0))
    net.run_operation("bert", rpc(RotateKey))
    advance_time(net, 2)
    assert (get_vote_counts(net, own_poll), get_vote_counts(net, other)) == ((0, 1, 0), (0, 0, 0))
    advance_time(net, 130)
    assert_quiescent(net)
    assert ATTESTATION not in get_pending_kinds(net, "anna", "bert")
