"""Tests that tellers restored from backup never equivocate, even if they have forgotten votes."""

from __future__ import annotations

from collections.abc import Iterable

import pytest

from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.state.publisher import CatalogPublisher
from coopnode.protocol.errors import ProtocolError, RejectionReason
from coopnode.protocol.governance import block_validation
from coopnode.protocol.governance.simplex import SimplexConsensus
from coopnode.protocol.governance.statements import ACCEPT, BALLOT, BLOCK, FINAL, RETURN, SKIP
from coopnode.protocol.limits import SLOT_TIMEOUT_MS
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    assert_chain_consistent,
    assert_quiescent,
    cast_ballots,
    get_coop_state,
    get_member_name,
    get_sent_statements,
    get_vote_counts,
    open_poll,
    run_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

NAMES = ("anna", "bert", "cora", "dora", "emil", "fine", "gina")
HOUR_MS = 3_600_000


def restore_and_start(net: InMemoryCoop, name: str, backup: str = "backup") -> None:
    """Restore a stopped node from its backup and start it."""
    net.restore(name, backup)
    net.start(name)
    net.clock.tick()


def count_votes(net: InMemoryCoop, name: str) -> int:
    return sum(
        statement.member_id == net[name].member_id for statement in get_sent_statements(net, BLOCK, ACCEPT, SKIP, FINAL)
    )


@pytest.mark.parametrize("members", [2, 3])
def test_up_to_three_tellers_recover_their_votes_from_peers(net: InMemoryCoop, members: int) -> None:
    names = NAMES[:members]
    net.create_coop(*names)
    for name in names:
        net.back_up(name, f"backup of {name}")
        net.start(name)
        sync_all(net)
        other = names[names.index(name) - 1]
        run_poll(net, {other: "yes"}, other)
        # Only the teller about to be restored has accepted this block; its vote is in transit.
        net.offline = set(names) - {name, other}
        net.run_operation(other, rpc(CreateProposal), title="Open on Mondays?", window_ms=HOUR_MS)
        net.stop(name)
        restore_and_start(net, name, f"backup of {name}")
        net.offline = set()
        sync_all(net)
        advance_time(net, 5)
        assert_chain_consistent(net)
    assert len(get_coop_state(net).polls) == members
    assert get_sent_statements(net, RETURN) == []
    assert_quiescent(net)


@pytest.mark.parametrize("members", [4, 7])
def test_restored_teller_votes_again_after_return_is_recorded(net: InMemoryCoop, members: int) -> None:
    net.create_coop(*NAMES[:members])
    state = get_coop_state(net)
    name = get_member_name(net, state.get_leader(state.slot + 2))
    others = [other for other in NAMES[:members] if other != name]
    net.back_up(name, "backup")
    net.start(name)
    sync_all(net)
    run_poll(net, {name: "yes"}, name)
    net.publish_listings(name, {"rye": "Rye bread"})
    net.stop(name)
    restore_and_start(net, name)
    before = count_votes(net, name)
    net.connect(name, *others[:2])
    assert count_votes(net, name) == before, "too few peers have responded"
    sync_all(net)
    advance_time(net, 2)
    [return_statement] = get_sent_statements(net, RETURN)
    assert return_statement.member_id == net[name].member_id
    assert get_coop_state(net).members[net[name].member_id].since_slot > state.slot
    assert count_votes(net, name) == before, "it does not vote on the block that records its return"
    open_poll(net, window_ms=HOUR_MS)
    advance_time(net, SLOT_TIMEOUT_MS // 1_000)
    assert count_votes(net, name) > before
    assert_chain_consistent(net)
    assert_quiescent(net)


def test_unknown_own_vote_from_peer_suspends_voting(net: InMemoryCoop) -> None:
    """The database was restored, and this vote is the only sign of it."""
    net.create_coop(*NAMES[:4])
    state = get_coop_state(net)
    name = get_member_name(net, state.get_leader(state.slot + 3))
    forgotten = sign_statement(net[name], SKIP, revision=5, teller_epoch=state.teller_epoch, slot=state.slot + 2)
    net.submit_items(name, None, ItemKind.STATEMENT, forgotten)
    assert len(get_sent_statements(net, RETURN)) == 1
    assert get_coop_state(net).members[net[name].member_id].since_slot > state.slot
    run_poll(net, {"anna": "yes"})
    assert_chain_consistent(net)
    assert_quiescent(net)


def test_restored_node_continues_after_its_highest_revision(net: InMemoryCoop) -> None:
    """Otherwise its next statement would look older and be ignored."""
    net.create_coop(*NAMES[:4])
    poll = open_poll(net, window_ms=HOUR_MS)
    ahead = sign_statement(net["bert"], BALLOT, revision=2**60, proposal=bytes.fromhex(poll), choice="no")
    net.submit_items("bert", None, ItemKind.STATEMENT, ahead)
    cast_ballots(net, poll, bert="yes")
    assert get_vote_counts(net, poll) == (1, 0, 0)


def test_node_keeps_syncing_when_block_proposal_fails(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    net.create_coop(*NAMES[:4])
    poll = open_poll(net, window_ms=HOUR_MS)

    def reject(*_: object) -> None:
        raise ProtocolError(RejectionReason.BAD_ACTION, "for a test")

    with monkeypatch.context() as broken:
        broken.setattr(block_validation, "build_block", reject)
        net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?", window_ms=HOUR_MS)
        advance_time(net, 5)
        cast_ballots(net, poll, anna="yes")
        net.publish_listings("bert", {"rye": "Rye bread"})
        assert net["cora"].get_titles(net["bert"]) == {"rye": "Rye bread"}
    advance_time(net, 60)
    assert len(get_coop_state(net).polls) == 2
    assert_quiescent(net)


def test_tellers_restored_in_small_coop_can_vote_after_it_grows(net: InMemoryCoop) -> None:
    """If all three still abstained once there are four tellers, no quorum could record their return."""
    names = NAMES[:3]
    net.create_coop(*names)
    for name in names:
        net.back_up(name, f"backup of {name}")
        net.start(name)
        sync_all(net)
        net.publish_listings(name, {"rye": "Rye bread"})
        net.stop(name)
        restore_and_start(net, name, f"backup of {name}")
        sync_all(net)
    net.create_member("dora")
    net.join("dora", net.create_invitation("anna"))
    net.sync_blocks()
    net.connect("dora")
    run_poll(net, {"anna": "yes"})
    assert len(get_coop_state(net).outcomes) == 1
    assert get_sent_statements(net, RETURN) == []
    assert_chain_consistent(net)
    assert_quiescent(net)


def test_all_tellers_restored_at_once_recover(net: InMemoryCoop) -> None:
    """A machine that hosts several nodes was restored to last night's state."""
    net.create_coop(*NAMES[:4])
    for name in NAMES[:4]:
        net.back_up(name, f"backup of {name}")
    for name in NAMES[:4]:
        net.start(name)
    sync_all(net)
    run_poll(net, {"anna": "yes"})
    for name in NAMES[:4]:
        net.publish_listings(name, {"rye": "Rye bread"})
    for name in NAMES[:4]:
        net.stop(name)
        net.restore(name, f"backup of {name}")
    for name in NAMES[:4]:
        net.start(name)
    sync_all(net)
    advance_time(net, 30)
    open_poll(net, window_ms=HOUR_MS)
    advance_time(net, 30)
    assert len(get_coop_state(net).polls) == 1
    assert_quiescent(net)


def test_witnesses_give_up_a_block_that_restored_tellers_find_too_old(net: InMemoryCoop) -> None:
    """Restored tellers only repeat the others' votes, so those must not wait for them to skip."""
    net.create_coop(*NAMES[:5])
    state = get_coop_state(net)
    rounds = SimplexConsensus(state.tellers, state.slot, state.block_id, None)
    leaders = [get_member_name(net, rounds.get_leader(state.slot + step)) for step in range(1, 6)]
    witnesses = leaders[:2]
    restored = leaders[2:]
    for name in restored:
        net.publish_listings(name, {"rye": "Rye bread"})
        net.stop(name)
    net.run_operation(witnesses[0], rpc(CreateProposal), title="Open on Mondays?", window_ms=HOUR_MS)
    advance_time(net, 1)
    net.clock.tick(3 * 24 * 60)
    for name in restored:
        (net.path / name / "high-water.json").unlink()
        net.start(name)
    sync_all(net)
    advance_time(net, 30)
    assert len(get_coop_state(net).polls) == 1
    assert_chain_consistent(net)


def report_false_rollback(net: InMemoryCoop, names: Iterable[str], when: str) -> None:
    """Falsely tell each teller that its database was restored."""
    for name in names:
        if when != "while running":
            net.stop(name)
            net.start(name)
        context = net[name].context
        reporter = next(member for other, member in net.members.items() if other != name)
        context.write(context.publisher.report_data_loss, reporter.member_id, b"invented")
        if when == "at startup, then restart":
            net.stop(name)
            net.start(name)
    sync_all(net)
    advance_time(net, 2)


WHEN = ["while running", "at startup", "at startup, then restart"]


@pytest.mark.parametrize("when", WHEN)
def test_false_rollback_report_cannot_silence_tellers(net: InMemoryCoop, when: str) -> None:
    """Any peer can make this claim. If all tellers stopped voting, no one could record their return."""
    net.create_coop(*NAMES[:4])
    report_false_rollback(net, NAMES[:4], when)
    assert get_sent_statements(net, RETURN) == []
    run_poll(net, {"anna": "yes"})
    assert get_coop_state(net).outcomes
    assert_chain_consistent(net)


def test_false_report_silences_tellers_if_it_counts_as_proof(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control for the test above."""
    monkeypatch.setattr(CatalogPublisher, "report_data_loss", lambda self, tx, *_: self._resume_after_restore(tx))
    net.create_coop(*NAMES[:4])
    report_false_rollback(net, NAMES[:4], WHEN[1])
    assert get_sent_statements(net, RETURN)
