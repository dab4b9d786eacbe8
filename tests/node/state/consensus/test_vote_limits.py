"""Tests for the limits on one teller's votes and for recovery after a long disagreement."""

from __future__ import annotations

from typing import Any

import pytest

from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.state.consensus.engine import ConsensusEngine
from coopnode.node.state.ingest.pipeline import IngestStatus
from coopnode.protocol.errors import RejectionReason
from coopnode.protocol.governance.statements import ACCEPT, SKIP
from coopnode.protocol.limits import MAX_PROPOSALS_PER_SLOT, MAX_SLOT_TIMEOUT_MS, MAX_SLOTS_AHEAD
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import InMemoryCoop, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import advance_time, assert_chain_consistent, assert_quiescent, get_coop_state

pytestmark = pytest.mark.batch

FOUR = ("anna", "bert", "cora", "dora")


def test_one_tellers_votes_are_limited_by_slot_and_count(net: InMemoryCoop) -> None:
    net.create_coop(*FOUR)
    state = get_coop_state(net)
    fields: dict[str, Any] = {"teller_epoch": state.teller_epoch}

    def ingest_vote(kind: str, slot: int, **extra: Any) -> tuple[IngestStatus, RejectionReason | None]:
        data = sign_statement(net["dora"], kind, revision=net.clock.now_us, slot=state.slot + slot, **fields, **extra)
        outcome = net["anna"].ingest(ItemKind.STATEMENT, data)[0]
        return outcome.status, outcome.reason

    net.offline = {"dora"}
    assert ingest_vote(SKIP, MAX_SLOTS_AHEAD) == (IngestStatus.ACCEPTED, None)
    assert ingest_vote(SKIP, MAX_SLOTS_AHEAD + 1) == (IngestStatus.REJECTED, RejectionReason.QUOTA)
    for number in range(MAX_PROPOSALS_PER_SLOT):
        assert ingest_vote(ACCEPT, 1, block=bytes([number]) * 32) == (IngestStatus.ACCEPTED, None)
    assert ingest_vote(ACCEPT, 1, block=bytes([99]) * 32) == (IngestStatus.REJECTED, RejectionReason.QUOTA)


def test_consensus_resumes_after_long_disagreement(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    net.create_coop(*FOUR)
    slot = get_coop_state(net).slot
    with monkeypatch.context() as dispute:
        dispute.setattr(ConsensusEngine, "_can_accept", lambda *_: False)
        net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?", window_ms=3_600_000)
        for _ in range(MAX_SLOTS_AHEAD + 10):
            net.clock.tick(MAX_SLOT_TIMEOUT_MS / 60_000)
            net.run_checks()
    advance_time(net, 2 * MAX_SLOT_TIMEOUT_MS // 1_000)
    assert len(get_coop_state(net).polls) == 1
    assert get_coop_state(net).slot > slot + MAX_SLOTS_AHEAD
    assert_chain_consistent(net)
    assert_quiescent(net)
