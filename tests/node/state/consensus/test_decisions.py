"""Tests that decisions on fees, keys, members and tellers take effect at the same block on all nodes."""

from __future__ import annotations

from typing import Any
from unittest.mock import patch

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import LeaveCoop, ReactivateMembership, RotateKey
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.state.consensus import double_votes, mempool
from coopnode.node.state.ingest.pipeline import IngestStatus
from coopnode.node.state.publisher import PublisherPhase
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance import statements
from coopnode.protocol.governance.state import ACTIVE, DORMANT, EXPELLED, LEFT, CoopState
from coopnode.protocol.governance.statements import FINAL
from coopnode.protocol.limits import EPOCHS_PER_KEY
from coopnode.protocol.p2p.items import ItemKind
from tests.node.state.consensus.deciding_coop import (
    FIVE,
    NAMES,
    YES,
    five_members,
    get_parameter_versions,
    get_statuses,
)
from tests.support.members import InMemoryCoop, sign_statement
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
    get_vote_counts,
    open_poll,
    run_poll,
    sync_all,
)

__all__ = ["five_members"]


pytestmark = pytest.mark.batch

HOUR_MS = 3_600_000


# Policy parameters


def test_median_fee_takes_effect_everywhere_after_timelock(five_members: InMemoryCoop) -> None:
    run_poll(
        five_members, YES, effect={"kind": "set_rule", "decision": "number", "rule": [0, 1_000, [0, 1], [1, 2], 10_000]}
    )
    fees = dict(zip(FIVE, (10, 80, 50, 100, 40), strict=True))
    poll = run_poll(five_members, fees, method="number", effect={"kind": "set_by_median", "name": "fee_bp"})
    assert get_poll(five_members, poll)["state"] == "passed"
    assert {value for value, _ in get_parameter_versions(five_members, "fee_bp")} == {0}
    five_members.offline = {"emil"}
    advance_time(five_members, 10)
    five_members.offline = set()
    sync_all(five_members)
    assert get_poll(five_members, poll)["state"] == "enacted"
    assert get_parameter_versions(five_members, "fee_bp") == {(50, get_coop_state(five_members).slot)}
    assert_quiescent(five_members)


# Keys


def test_statements_signed_with_stolen_old_key_are_rejected(five_members: InMemoryCoop) -> None:
    """The thief has a copy of bert's data directory from before his key rotation."""
    poll = open_poll(five_members, window_ms=HOUR_MS)
    cast_ballots(five_members, poll, bert="yes")
    five_members.back_up("bert", "stolen")
    five_members.start("bert")
    sync_all(five_members)
    thief = five_members["bert"].context.keys
    five_members.run_operation("bert", rpc(RotateKey))
    advance_time(five_members, 2)
    cast_ballots(five_members, poll, bert="yes")
    state = get_coop_state(five_members)
    signer = {"member_id": five_members["bert"].member_id, "coop_id": state.coop_id, "seed": thief.signing_seed}
    ballot = {"proposal": bytes.fromhex(poll), "choice": "no"}
    vote = {"teller_epoch": state.teller_epoch, "slot": state.slot + 1}
    for epoch, reason in ((0, RejectionReason.EPOCH_NOT_FENCED), (EPOCHS_PER_KEY, RejectionReason.BAD_SIGNATURE)):
        for kind, fields in ((statements.BALLOT, ballot), (statements.SKIP, vote)):
            forged = statements.sign_statement(
                kind, **signer, epoch=epoch, revision=2**60, fields=fields
            ).signed.to_bytes()
            outcome = five_members.submit_items("anna", None, ItemKind.STATEMENT, forged)[0]
            assert (outcome.status, outcome.reason) == (IngestStatus.REJECTED, reason)
    assert get_vote_counts(five_members, poll) == (1, 0, 0)
    assert_quiescent(five_members)


def test_node_with_old_key_halts(five_members: InMemoryCoop) -> None:
    five_members.back_up("bert", "stolen")
    five_members.start("bert")
    sync_all(five_members)
    five_members.run_operation("bert", rpc(RotateKey))
    advance_time(five_members, 2)
    five_members.stop("bert")
    five_members.restore("bert", "stolen")
    five_members.start("bert")
    sync_all(five_members)
    assert five_members["bert"].phase is PublisherPhase.HALTED
    with pytest.raises(NodeError, match="no longer accepts this node's key"):
        five_members.run_operation("bert", rpc(CreateProposal), title="Mine!")
    run_poll(five_members, {"anna": "yes"})
    assert_chain_consistent(five_members)


# Members


def test_successful_appeal_voids_pending_expulsion(five_members: InMemoryCoop) -> None:
    run_poll(
        five_members,
        YES,
        effect={"kind": "set_rule", "decision": "expulsion", "rule": [0, 1_000, [0, 1], [3, 4], 20_000]},
    )
    emil = five_members["emil"]
    others = {name: "yes" for name in FIVE if name != "emil"}
    poll = run_poll(five_members, others, effect={"kind": "expel", "member": emil.member_id.hex()})
    assert get_statuses(five_members, "emil") == {ACTIVE}
    assert not get_coop_state(five_members).is_active(emil.member_id), "suspended in the meantime"
    appeal = open_poll(
        five_members, "emil", title="I was ill", window_ms=30_000, effect={"kind": "appeal", "poll": poll}
    )
    cast_ballots(five_members, appeal, **others)
    advance_time(five_members, 25)
    assert get_statuses(five_members, "emil") == {ACTIVE}, "the expulsion is due but waits for the appeal"
    advance_time(five_members, 8)
    assert [get_poll(five_members, poll_id)["state"] for poll_id in (poll, appeal)] == ["void", "enacted"]
    assert get_coop_state(five_members).is_active(emil.member_id)
    assert_quiescent(five_members)


def test_expulsion_follows_failed_appeal_and_can_be_reversed(five_members: InMemoryCoop) -> None:
    run_poll(
        five_members,
        YES,
        effect={"kind": "set_rule", "decision": "expulsion", "rule": [0, 1_000, [0, 1], [3, 4], 20_000]},
    )
    emil = five_members["emil"].member_id.hex()
    others = {name: "yes" for name in FIVE if name != "emil"}
    poll = run_poll(five_members, others, effect={"kind": "expel", "member": emil})
    appeal = open_poll(five_members, "emil", title="I was ill", effect={"kind": "appeal", "poll": poll})
    cast_ballots(five_members, appeal, **dict.fromkeys(others, "no"))
    advance_time(five_members, 20)
    assert [get_poll(five_members, poll_id)["state"] for poll_id in (poll, appeal)] == ["enacted", "rejected"]
    assert get_statuses(five_members, "emil") == {EXPELLED}
    with pytest.raises(NodeError, match="was expelled"):
        five_members.run_operation("emil", rpc(CreateProposal), title="Still here")
    five_members.offline = {"emil"}
    run_poll(five_members, others, effect={"kind": "reinstate", "member": emil})
    five_members.offline = set()
    sync_all(five_members)
    assert get_statuses(five_members, "emil") == {ACTIVE}
    assert get_coop_state(five_members).is_active(bytes.fromhex(emil))
    run_poll(five_members, YES)
    assert_quiescent(five_members)


def test_leaving_takes_effect_in_next_block(five_members: InMemoryCoop) -> None:
    five_members.run_operation("emil", rpc(LeaveCoop), reason="I retire")
    advance_time(five_members, 1)
    assert get_statuses(five_members, "emil") == {LEFT}
    assert len(get_coop_state(five_members).tellers) == 4
    run_poll(five_members, {"anna": "yes"})
    five_members.stop("emil")
    assert_quiescent(five_members)


def test_inactive_member_is_dormant_until_reactivated(five_members: InMemoryCoop) -> None:
    run_poll(five_members, YES, effect={"kind": "set_parameter", "name": "dormant_ms", "value": DAY_MS})
    others = {name: "yes" for name in FIVE if name != "emil"}
    run_poll(five_members, others)
    five_members.clock.tick(24 * 60)
    run_poll(five_members, others)
    assert get_statuses(five_members, "emil") == {DORMANT}
    assert len(get_coop_state(five_members).tellers) == 4
    five_members.run_operation("emil", rpc(ReactivateMembership))
    advance_time(five_members, 2)
    assert get_statuses(five_members, "emil") == {ACTIVE}
    run_poll(five_members, YES)
    assert_quiescent(five_members)


# Tellers


def test_elected_tellers_sign_from_next_block(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES)
    assert len(get_coop_state(net).tellers) == 7
    run_poll(net, dict.fromkeys(NAMES, "yes"), effect={"kind": "set_parameter", "name": "teller_seats", "value": 4})
    before = set(get_coop_state(net).tellers)
    assert len(before) == 4
    chosen = [name for name in NAMES if net[name].member_id not in before][:4]
    elect = {
        "kind": "elect",
        "office": "tellers",
        "candidates": [net[name].member_id.hex() for name in chosen],
        "term_ms": DAY_MS,
    }
    run_poll(net, {name: [0, 1, 2, 3] for name in NAMES}, method="approval", seats=4, effect=elect)
    assert {get_member_name(net, teller_id) for teller_id in get_coop_state(net).tellers} == set(chosen)
    count = len(get_sent_statements(net, FINAL))
    for name in NAMES:
        if name not in chosen:
            net.offline.add(name)
    run_poll(net, {chosen[0]: "yes"}, chosen[0])
    assert {get_member_name(net, vote.member_id) for vote in get_sent_statements(net, FINAL)[count:]} == set(chosen)
    net.offline = set()
    sync_all(net)
    assert_chain_consistent(net)
    assert_quiescent(net)


def test_equivocating_teller_is_recorded_and_replaced(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES)
    state = get_coop_state(net)
    offender = get_member_name(net, state.tellers[3])
    fields: dict[str, Any] = {"teller_epoch": state.teller_epoch, "slot": state.slot + 1}
    skip = sign_statement(net[offender], statements.SKIP, revision=net.clock.now_us, **fields)
    final = sign_statement(net[offender], statements.FINAL, revision=net.clock.now_us, **fields, block=bytes(32))
    net.submit_items("anna", None, ItemKind.STATEMENT, skip, final)
    advance_time(net, 10)
    entry = get_coop_state(net).members[net[offender].member_id]
    assert entry.fault_slot == state.slot + 1
    assert net[offender].member_id not in get_coop_state(net).tellers
    assert entry.status == ACTIVE
    run_poll(net, dict.fromkeys(NAMES, "yes"))
    assert_quiescent(net)


def test_double_vote_is_recorded_although_its_slot_is_finalized_without_it(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES)
    state = get_coop_state(net)
    offender = net[get_member_name(net, state.tellers[3])]
    select = mempool.select_actions

    def select_too_early(block: CoopState, *args: Any) -> list[Any]:
        is_finalized = get_coop_state(net).slot > state.slot
        return [action for action in select(block, *args) if action["kind"] != "evidence" or is_finalized]

    fields: dict[str, Any] = {"teller_epoch": state.teller_epoch, "slot": state.slot + 1}
    skip = sign_statement(offender, statements.SKIP, revision=net.clock.now_us, **fields)
    final = sign_statement(offender, statements.FINAL, revision=net.clock.now_us, **fields, block=bytes(32))
    with patch.object(mempool, "select_actions", select_too_early):
        net.submit_items("anna", None, ItemKind.STATEMENT, skip, final)
        run_poll(net, dict.fromkeys(NAMES, "yes"))
    assert get_coop_state(net).members[offender.member_id].fault_slot == state.slot + 1
    assert_quiescent(net)


def test_double_vote_of_a_finalized_slot_survives_a_restart(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES)
    state = get_coop_state(net)
    offender = net[get_member_name(net, state.tellers[3])]
    select = mempool.select_actions
    fields: dict[str, Any] = {"teller_epoch": state.teller_epoch, "slot": state.slot + 1}
    skip = sign_statement(offender, statements.SKIP, revision=net.clock.now_us, **fields)
    final = sign_statement(offender, statements.FINAL, revision=net.clock.now_us, **fields, block=bytes(32))

    def select_without_evidence(*args: Any) -> list[Any]:
        return [action for action in select(*args) if action["kind"] != "evidence"]

    with patch.object(mempool, "select_actions", select_without_evidence):
        net.submit_items("anna", None, ItemKind.STATEMENT, skip, final)
        run_poll(net, dict.fromkeys(NAMES, "yes"))
    assert get_coop_state(net).slot > state.slot
    assert not get_coop_state(net).members[offender.member_id].fault_slot

    for name in NAMES:
        net.stop(name)
        net.start(name)
    for name in NAMES:
        net.connect(name)
    run_poll(net, dict.fromkeys(NAMES, "yes"))
    assert get_coop_state(net).members[offender.member_id].fault_slot == state.slot + 1
    assert not any(net[name].context.database.read(double_votes.load_pairs) for name in NAMES)
    assert_quiescent(net)


# Long absence
