"""Readiness, heartbeats and the replacement of silent tellers."""

from __future__ import annotations

import pytest

from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.state.consensus.heartbeats import HeartbeatMonitor
from coopnode.protocol.governance.state import ACTIVE, DORMANT
from coopnode.protocol.governance.statements import BLOCK, HEARTBEAT, RECONVENE
from tests.support.members import InMemoryCoop
from tests.support.reconvening import NAMES, call_reconvene
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    assert_chain_consistent,
    get_coop_state,
    get_member_name,
    get_sent_statements,
    open_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

FOUR = NAMES[:4]
SHORT_PERIODS = {"teller_silence_ms": 240_000, "member_silence_ms": 480_000}
"""Heartbeats every minute. Silence costs the seat after 4 minutes and the vote after 8; it is proposed 1 later."""


def wait_minutes(net: InMemoryCoop, minutes: int) -> None:
    for _ in range(minutes):
        net.clock.tick(1)
        net.run_checks()


def get_teller_ids(net: InMemoryCoop) -> set[bytes]:
    return set(get_coop_state(net).tellers)


def test_joiner_who_never_starts_blocks_nothing(net: InMemoryCoop) -> None:
    net.create_coop("anna", policy=SHORT_PERIODS)
    bert = net.create_member("bert")
    bert.context.consensus.heartbeats.is_node_running = False
    net.join("bert", net.create_invitation("anna"))
    sync_all(net)
    net.stop("bert")
    net.stop("anna")
    net.start("anna")
    net.create_member("cora")
    net.join("cora", net.create_invitation("anna"))
    sync_all(net)
    assert get_coop_state(net).is_active(bert.member_id)
    assert get_teller_ids(net) == {net["anna"].member_id, net["cora"].member_id}
    wait_minutes(net, 10)
    assert get_coop_state(net).members[bert.member_id].status == DORMANT


def test_idle_coop_replaces_silent_teller_who_returns_unaided(net: InMemoryCoop) -> None:
    net.create_coop(*FOUR, policy=SHORT_PERIODS)
    dora_id = net["dora"].member_id
    slot = get_coop_state(net).slot
    wait_minutes(net, 6)
    assert get_coop_state(net).slot == slot, "heartbeats need no blocks"
    net.stop("dora")
    wait_minutes(net, 4)
    assert dora_id in get_teller_ids(net)
    wait_minutes(net, 2)
    assert (dora_id in get_teller_ids(net), get_coop_state(net).is_active(dora_id)) == (False, True)
    wait_minutes(net, 4)
    assert get_coop_state(net).members[dora_id].status == DORMANT

    net.start("dora")
    net.fetch_blocks("dora", "anna")
    status = net.run_operation("dora", rpc(GetStatus))
    assert (status["membership_status"], status["warnings"]) == ("dormant", []), "she has nothing to do"
    sync_all(net)
    assert (dora_id in get_teller_ids(net), get_coop_state(net).members[dora_id].status) == (True, ACTIVE)
    assert_chain_consistent(net)


def test_leader_cannot_evict_a_member_by_ignoring_heartbeats(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    net.create_coop(*FOUR, policy=SHORT_PERIODS)
    state = get_coop_state(net)
    leader = net[get_member_name(net, state.get_leader(state.slot + 1))]
    victim_id = state.get_leader(state.slot + 2)
    wait_minutes(net, 5)
    forged = [{"kind": "silent", "members": [victim_id], "dormant": False}]
    monitor: HeartbeatMonitor = leader.context.consensus.heartbeats
    monkeypatch.setattr(monitor, "get_silent_actions", lambda *_: forged)
    monkeypatch.setattr(monitor, "can_accept", lambda *_: True)
    advance_time(net, 8)
    assert any(block.fields["actions"] == forged for block in get_sent_statements(net, BLOCK))
    open_poll(net, window_ms=3_600_000)
    # An evicted member would be back by now, so the tellers alone prove nothing. Their epoch must not have changed.
    assert (len(get_coop_state(net).polls), get_coop_state(net).teller_epoch) == (1, state.teller_epoch)


def test_outage_of_all_nodes_evicts_nobody(net: InMemoryCoop) -> None:
    net.create_coop(*FOUR, policy=SHORT_PERIODS)
    slot = get_coop_state(net).slot
    net.clock.tick(60)
    net.offline = {"dora"}
    advance_time(net, 10)
    assert get_sent_statements(net, HEARTBEAT)
    net.offline = set()
    sync_all(net)
    wait_minutes(net, 2)
    assert get_coop_state(net).slot == slot


def test_caller_lost_during_the_wait_is_left_out(net: InMemoryCoop) -> None:
    """As one of three new tellers, the caller would stall the reconvened co-op."""
    net.create_coop(*FOUR, policy=SHORT_PERIODS)
    senior, second, *lost = (get_member_name(net, member_id) for member_id in get_coop_state(net).members.seniors)
    net.stop(lost[0])
    net.offline = {senior, second}
    call_reconvene(net, lost[1])
    call = get_sent_statements(net, RECONVENE)[0]
    net.stop(lost[1])
    net.offline = set()
    net.submit_items(senior, None, net.sent[-1].kind, call.signed.to_bytes())
    call_reconvene(net, senior, second)
    wait_minutes(net, 3)
    assert not any(statement.fields["group"] for statement in get_sent_statements(net, RECONVENE))
    wait_minutes(net, 3)
    assert set(get_coop_state(net, senior).tellers) == {net[senior].member_id, net[second].member_id}
