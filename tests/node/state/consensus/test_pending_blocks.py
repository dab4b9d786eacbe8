"""Tests that offline, slow, partitioned or restarted tellers keep one chain and lose nothing."""

from __future__ import annotations

import pytest

from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.governance.statements import ACCEPT, BLOCK, FINAL, SKIP
from coopnode.protocol.limits import SLOT_TIMEOUT_MS
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    assert_chain_consistent,
    assert_quiescent,
    cast_ballots,
    get_coop_state,
    get_member_name,
    get_poll,
    get_sent_statements,
    heal_network,
    open_poll,
    partition_network,
    run_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

NAMES = ("anna", "bert", "cora", "dora", "emil", "fine", "gina", "hans")
SLOT_S = SLOT_TIMEOUT_MS // 1_000


def submit_proposal(net: InMemoryCoop, name: str = "anna") -> str:
    """Submit a proposal and return its ID. Its poll opens once it is in a block."""
    proposal_id: str = net.run_operation(name, rpc(CreateProposal), title="Open on Mondays?", window_ms=3_600_000)["id"]
    return proposal_id


def is_open(net: InMemoryCoop, poll: str, name: str = "anna") -> bool:
    return bytes.fromhex(poll) in get_coop_state(net, name).polls


# Offline tellers


@pytest.mark.parametrize(("members", "max_offline"), [(3, 0), (4, 1), (5, 1), (6, 2), (7, 2)])
def test_progress_needs_exactly_a_quorum_of_tellers(net: InMemoryCoop, members: int, max_offline: int) -> None:
    net.create_coop(*NAMES[:members])
    offline = NAMES[members - max_offline - 1 : members]
    net.offline = set(offline)
    poll = submit_proposal(net)
    advance_time(net, 10 * SLOT_S)
    assert not is_open(net, poll), "one teller short of a quorum"
    net.offline.discard(offline[0])
    sync_all(net)
    advance_time(net, 40 * SLOT_S)
    assert is_open(net, poll)
    net.offline = set()
    sync_all(net)
    assert_chain_consistent(net)
    assert_quiescent(net)


def test_non_tellers_may_be_offline(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES)
    tellers = get_coop_state(net).tellers
    assert len(tellers) == 7
    offline = next(name for name in NAMES if net[name].member_id not in tellers)
    net.stop(offline)
    poll = run_poll(net, {name: "yes" for name in NAMES if name != offline})
    net.start(offline)
    sync_all(net)
    assert get_poll(net, poll)["state"] == "enacted"
    assert_quiescent(net)


def test_slot_of_offline_leader_is_skipped(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:5])
    state = get_coop_state(net)
    leader, second = (get_member_name(net, state.get_leader(state.slot + ahead)) for ahead in (1, 2))
    net.offline = {leader}
    poll = submit_proposal(net, second)
    advance_time(net, SLOT_S - 1)
    assert not is_open(net, poll, second)
    advance_time(net, 2)
    assert is_open(net, poll, second)
    assert get_coop_state(net, second).slot == state.slot + 2
    assert len(get_sent_statements(net, SKIP)) == 4
    net.offline = set()
    sync_all(net)
    assert_chain_consistent(net)
    assert_quiescent(net)


def test_actions_of_late_proposal_move_to_later_block(net: InMemoryCoop) -> None:
    """Two leaders propose at once. The first one's proposal arrives only after its slot was skipped."""
    net.create_coop(*NAMES[:5])
    state = get_coop_state(net)
    slow, other = (get_member_name(net, state.get_leader(state.slot + ahead)) for ahead in (1, 2))
    partition_network(net, slow[0], "".join(name[0] for name in NAMES[:5] if name != slow))
    ours = submit_proposal(net, slow)
    theirs = submit_proposal(net, other)
    advance_time(net, SLOT_S + 1)
    assert [is_open(net, poll_id, other) for poll_id in (ours, theirs)] == [False, True]
    heal_network(net)
    advance_time(net, SLOT_S)
    assert all(is_open(net, poll_id, name) for poll_id in (ours, theirs) for name in NAMES[:5])
    assert [proposal.member_id for proposal in get_sent_statements(net, BLOCK)].count(net[slow].member_id) >= 1
    assert_chain_consistent(net)
    assert_quiescent(net)


# Partitions


def test_only_partition_with_quorum_makes_progress(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:5])
    partition_network(net, "ab", "cd", "e")
    polls = [submit_proposal(net, name) for name in ("anna", "cora", "emil")]
    advance_time(net, 20)
    assert not any(is_open(net, poll_id, name) for poll_id in polls for name in NAMES[:5]), (
        "no partition has a quorum of four"
    )
    partition_network(net, "abcd", "e")
    net.offline = {"emil"}
    sync_all(net)
    net.offline = set()
    advance_time(net, 80)
    assert [is_open(net, poll_id, "dora") for poll_id in polls] == [True, True, False]
    heal_network(net)
    advance_time(net, 5)
    assert all(is_open(net, poll_id, name) for poll_id in polls for name in NAMES[:5])
    assert_chain_consistent(net)
    assert_quiescent(net)


# Restarts


@pytest.mark.parametrize("dropped_kind", [BLOCK, ACCEPT, FINAL])
def test_consensus_resumes_after_all_tellers_restart_mid_slot(net: InMemoryCoop, dropped_kind: str) -> None:
    """Statements of `dropped_kind` are lost until all tellers have restarted."""
    net.create_coop(*NAMES[:4])
    net.is_lost = lambda source, target, item: b"\xa4kind" in item.data and _has_kind(item.data, dropped_kind)
    poll = submit_proposal(net)
    for name in NAMES[:4]:
        net.stop(name)
    net.is_lost = lambda source, target, item: False
    for name in NAMES[:4]:
        net.start(name)
    sync_all(net)
    advance_time(net, 2)
    assert all(is_open(net, poll, name) for name in NAMES[:4])
    assert_chain_consistent(net)
    assert_quiescent(net)


def _has_kind(data: bytes, kind: str) -> bool:
    return b"\xa4kind" + bytes([0xA0 | len(kind)]) + kind.encode() in data


def test_failed_transaction_leaves_no_consensus_state(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:4])
    slot = net["anna"].slot
    context = net["anna"].context

    def propose_and_fail(tx: Transaction, context: NodeContext) -> None:
        rpc(CreateProposal)(tx, context, title="Open on Mondays?")
        assert context.consensus.advance(tx).statements or get_sent_statements(net, BLOCK)
        raise OSError("the disk is full")

    for _ in range(2):
        with pytest.raises(OSError, match="disk"):
            context.write(propose_and_fail, context)
    assert (net["anna"].slot, get_coop_state(net).polls) == (slot, {})
    poll = open_poll(net)
    cast_ballots(net, poll, anna="yes")
    advance_time(net)
    assert get_poll(net, poll)["state"] == "enacted"
    assert_chain_consistent(net)
    assert_quiescent(net)


def test_stored_but_unsent_vote_is_sent_after_restart(net: InMemoryCoop) -> None:
    """The node crashes between storing and sending. No one has seen the vote, but it is never retracted."""
    net.create_coop(*NAMES[:4])
    net.offline = {"dora"}
    state = get_coop_state(net)
    leader = get_member_name(net, state.get_leader(state.slot + 1))
    net.offline = {name for name in NAMES[:4] if name != leader}
    context = net[leader].context
    context.write(
        rpc(CreateProposal), context, title="Open on Mondays?", window_ms=3_600_000
    )  # the post-commit work is lost
    net.stop(leader)
    net.offline = set()
    advance_time(net, 1)
    net.start(leader)
    sync_all(net)
    advance_time(net, 2)
    assert len(get_coop_state(net).polls) == 1
    assert {proposal.fields["slot"] for proposal in get_sent_statements(net, BLOCK)} <= set(
        range(1, net["anna"].slot + 1)
    )
    assert_chain_consistent(net)
    assert_quiescent(net)


@pytest.mark.parametrize(("members", "offline_count"), [(4, 1), (6, 2), (7, 2)])
def test_newcomer_is_admitted_while_tellers_are_offline(net: InMemoryCoop, members: int, offline_count: int) -> None:
    net.create_coop(*NAMES[:members])
    net.offline = set(NAMES[members - offline_count : members])
    text = net.create_invitation("anna")
    net.create_member("hans")
    net.join("hans", text)
    advance_time(net, 30 * SLOT_S)
    net.sync_blocks()
    net.connect("hans")
    assert net["hans"].context.is_member
    run_poll(net, {"hans": "yes"}, "hans")
    net.offline = set()
    sync_all(net)
    assert len(get_coop_state(net, NAMES[members - 1]).current) == members + 1
    assert_chain_consistent(net)
    assert_quiescent(net)
