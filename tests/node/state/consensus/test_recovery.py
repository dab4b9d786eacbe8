"""Tests for reconvening after the loss of tellers."""

from __future__ import annotations

import pytest

from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.state.ingest.statement_rules import CONSENSUS_KINDS
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.state import DORMANT
from coopnode.protocol.governance.statements import FINAL, RECONVENE
from coopnode.protocol.p2p.items import GossipItem, ItemKind
from tests.support.members import InMemoryCoop, sign_statement
from tests.support.reconvening import NAMES, call_reconvene
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    assert_chain_consistent,
    assert_quiescent,
    get_coop_state,
    get_member_name,
    get_sent_statements,
    heal_network,
    open_poll,
    run_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

HOUR_MS = 3_600_000
WAIT_S = 5
"""`reconvene_ms` of the `fast` charter, in seconds."""


def get_dormant_ids(net: InMemoryCoop) -> set[bytes]:
    return {entry.member_id for entry in get_coop_state(net).members.values() if entry.status == DORMANT}


def test_two_of_three_reconvene_and_third_is_reactivated_on_return(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:3])
    net.stop("cora")
    net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?", window_ms=HOUR_MS)
    advance_time(net, 20)
    call_reconvene(net, "anna", "bert")
    advance_time(net, WAIT_S - 1)
    assert get_coop_state(net).polls == {}
    advance_time(net, 3)
    assert len(get_coop_state(net).polls) == 1
    assert len(get_dormant_ids(net)) == 1
    assert_quiescent(net)
    net.start("cora")
    sync_all(net)
    advance_time(net, 2)
    assert get_dormant_ids(net) == set()
    assert_chain_consistent(net)
    assert_quiescent(net)


def test_seven_of_ten_reconvene_without_three_lost_tellers(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES)
    lost = [
        get_member_name(net, teller_id)
        for teller_id in get_coop_state(net).tellers
        if teller_id != net["anna"].member_id
    ][:3]
    for name in lost:
        net.stop(name)
    rest = [name for name in NAMES if name not in lost]
    net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?", window_ms=HOUR_MS)
    call_reconvene(net, *rest)
    advance_time(net, WAIT_S + 5)
    assert len(get_coop_state(net).polls) == 1
    assert (len(get_dormant_ids(net)), len(get_coop_state(net).tellers)) == (3, 7)
    assert_chain_consistent(net)
    assert_quiescent(net)


def test_live_tellers_void_reconvene_calls_with_a_block(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:4])
    slot = get_coop_state(net).slot
    term = get_coop_state(net).teller_epoch
    call_reconvene(net, "anna")
    advance_time(net, 2 * WAIT_S)
    assert len(get_sent_statements(net, RECONVENE)) == 1
    assert (get_coop_state(net).slot, get_coop_state(net).teller_epoch) == (slot + 1, term)
    assert get_dormant_ids(net) == set()
    assert_quiescent(net)


def test_partially_delivered_call_does_not_fork_chain(net: InMemoryCoop) -> None:
    """The third member called and went offline. Only one of the others got the call, so neither confirms."""
    net.create_coop(*NAMES[:3])
    cora = net["cora"].member_id
    net.is_lost = lambda source, target, item: target == "anna" and item.author == cora
    call_reconvene(net, "cora")
    net.offline = {"cora"}
    call_reconvene(net, "anna", "bert")
    net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?", window_ms=HOUR_MS)
    advance_time(net, 4 * WAIT_S)
    assert [call for call in get_sent_statements(net, RECONVENE) if call.fields["group"]] == []
    assert get_coop_state(net).polls == {}
    net.offline = set()
    heal_network(net)
    advance_time(net, 60)
    assert len(get_coop_state(net).polls) == 1
    assert get_dormant_ids(net) == set()
    assert_chain_consistent(net)
    assert_quiescent(net)


def test_calling_twice_does_not_restart_the_wait(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:3])
    net.stop("cora")
    call_reconvene(net, "anna", "bert")
    advance_time(net, WAIT_S - 1)
    call_reconvene(net, "bert")
    advance_time(net, 3)
    assert len(get_dormant_ids(net)) == 1


def test_caller_cannot_void_the_confirmations_by_replacing_their_call(net: InMemoryCoop) -> None:
    """The others have spent their only confirmation on a group that includes the caller."""
    net.create_coop(*NAMES[:5])
    net.stop("emil")
    net.offline = {"anna", "bert", "cora"}
    call_reconvene(net, "dora")
    (call,) = get_sent_statements(net, RECONVENE)
    later = {**call.fields, "updated_at_ms": call.fields["updated_at_ms"] + HOUR_MS}
    replacement = sign_statement(net["dora"], RECONVENE, revision=call.revision + 1, **later)
    net.offline = {"dora"}
    net.is_lost = lambda source, target, item: statements.decode_statement(item.data).kind in CONSENSUS_KINDS
    net.submit_items("anna", None, ItemKind.STATEMENT, call.signed.to_bytes())
    call_reconvene(net, "anna", "bert", "cora")
    advance_time(net, WAIT_S + 1)
    assert sum(bool(statement.fields["group"]) for statement in get_sent_statements(net, RECONVENE)) >= 3

    net.submit_items("anna", None, ItemKind.STATEMENT, replacement)
    heal_network(net)
    advance_time(net, 20)

    assert set(get_coop_state(net).tellers) == {net[name].member_id for name in NAMES[:4]}


def test_late_reconvene_call_is_left_out(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:3])
    net.stop("cora")
    call_reconvene(net, "anna", "bert")
    advance_time(net, WAIT_S - 1)
    net.start("cora")

    def is_lost(source: str, target: str, item: GossipItem) -> bool:
        is_vote = item.kind is ItemKind.STATEMENT and statements.decode_statement(item.data).kind in CONSENSUS_KINDS
        return item.author == net["cora"].member_id and (target == "anna" or is_vote)

    net.is_lost = is_lost
    net.connect("cora", "bert")
    call_reconvene(net, "cora")
    advance_time(net, 3)
    confirmers = {call.member_id for call in get_sent_statements(net, RECONVENE) if call.fields["group"]}
    assert confirmers == {net["anna"].member_id, net["bert"].member_id}
    assert get_coop_state(net).teller_epoch >= 1_000
    heal_network(net)
    advance_time(net, 10)
    assert get_dormant_ids(net) == set()
    open_poll(net)
    assert_chain_consistent(net)


def test_restored_tellers_without_quorum_recover_by_reconvening(net: InMemoryCoop) -> None:
    """Three of seven tellers were restored at once. The others lack a quorum, and one of them is offline."""
    names = list(NAMES[:7])
    net.create_coop(*names)
    for name in names[:3]:
        net.back_up(name, f"backup of {name}")
        net.start(name)
    sync_all(net)
    for name in names[:3]:
        net.publish_listings(name, {"rye": "Rye bread"})
        net.stop(name)
        net.restore(name, f"backup of {name}")
    net.stop(names[6])
    names = names[:6]
    for name in names[:3]:
        net.start(name)
    sync_all(net)
    slot = get_coop_state(net).slot
    advance_time(net, 30)
    assert get_coop_state(net).slot == slot
    call_reconvene(net, *names)
    advance_time(net, 2 * WAIT_S)
    assert get_coop_state(net).slot > slot
    run_poll(net, {"anna": "yes"})
    assert len(get_coop_state(net).outcomes) == 1
    assert {vote.member_id for vote in get_sent_statements(net, FINAL)} == {net[name].member_id for name in names}
    assert_chain_consistent(net)
    assert_quiescent(net)
