"""Co-ops keep deciding through holidays, brief returns, declined seats and nodes that run only by day or by night."""

from __future__ import annotations

from dataclasses import replace

import msgspec
import pytest

from coopnode.common.errors import NodeError
from coopnode.node.governance.members.rpc_schemas import CallToReconvene, LeaveCoop, RotateKey
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.p2p import peer_clocks
from coopnode.node.p2p.messaging.addresses_and_relays import list_shareable_urls
from coopnode.node.runtime.liveness import report as liveness_report
from coopnode.node.state.keystore import format_recovery_key
from coopnode.protocol.governance import parameters
from coopnode.protocol.governance.statements import HEARTBEAT, RECONVENE
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.reconvening import NAMES, call_reconvene
from tests.support.rpc import rpc
from tests.support.voting import (
    advance_time,
    assert_chain_consistent,
    cast_ballots,
    get_coop_state,
    get_member_name,
    get_sent_statements,
    get_vote_counts,
    heal_network,
    open_poll,
    partition_network,
    run_poll,
    sync_all,
)

pytestmark = pytest.mark.batch

MINUTE_MS = 60_000
HOUR_MS = 60 * MINUTE_MS
PERIODS = {
    "teller_silence_ms": 4 * MINUTE_MS,
    "member_silence_ms": 8 * MINUTE_MS,
    "reconvene_ms": 8 * MINUTE_MS,
    "reconvene_majority_ms": 16 * MINUTE_MS,
}
"""The default periods, with about two days to the minute."""


@pytest.fixture
def short_periods(monkeypatch: pytest.MonkeyPatch) -> None:
    set_initial_policy(monkeypatch, PERIODS)


def wait_minutes(net: InMemoryCoop, minutes: int) -> None:
    for _ in range(minutes):
        net.clock.tick(1)
        net.run_checks()


def get_tellers(net: InMemoryCoop, name: str = "anna") -> set[str]:
    state = get_coop_state(net, name)
    return {state.names[teller][-1].name for teller in state.tellers}


def run_briefly(net: InMemoryCoop, *names: str) -> None:
    for name in names:
        net.start(name)
    sync_all(net)
    advance_time(net, 20)
    for name in names:
        assert get_coop_state(net).is_active(net[name].member_id)
        net.stop(name)


def assert_decides(net: InMemoryCoop, by: str = "anna") -> None:
    poll_id = run_poll(net, {by: "yes"}, by, window_ms=30_000)
    advance_time(net, 40)
    assert get_coop_state(net, by).outcomes[bytes.fromhex(poll_id)].result == "passed"
    assert_chain_consistent(net)


def set_teller(net: InMemoryCoop, name: str, *, is_willing: bool) -> None:
    net[name].context.config = replace(net[name].context.config, teller=is_willing)
    net.run_checks()


@pytest.mark.parametrize("version", [1, 2])
def test_holiday_needs_nobody_to_act_and_brief_returns_stall_nothing(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, version: int
) -> None:
    set_initial_policy(monkeypatch, {**PERIODS, "rules_version": version})
    net.create_coop(*NAMES[:3])
    net.stop("cora")
    net.stop("anna")
    net.start("anna")
    net.connect("anna")
    wait_minutes(net, 3)
    assert get_sent_statements(net, RECONVENE) == []
    wait_minutes(net, 18 if version == 1 else 10)
    assert get_tellers(net) == {"anna", "bert"}

    for _ in range(3):
        run_briefly(net, "cora")
        assert_decides(net)
        wait_minutes(net, 10)


@pytest.mark.usefixtures("short_periods")
def test_poll_is_counted_through_two_holidays_in_a_row(net: InMemoryCoop) -> None:
    """The first to leave was no teller when the poll closed, and becomes one in place of the second."""
    net.create_coop(*NAMES[:3])
    net.stop("cora")
    wait_minutes(net, 22)
    net.start("cora")
    sync_all(net)
    advance_time(net, 20)
    poll_id = open_poll(net, "anna", window_ms=MINUTE_MS)
    cast_ballots(net, poll_id, anna="yes", cora="yes")
    net.stop("bert")

    wait_minutes(net, 22)

    assert get_tellers(net) == {"anna", "cora"}
    assert get_coop_state(net).outcomes[bytes.fromhex(poll_id)].result == "passed"
    assert_chain_consistent(net)


@pytest.mark.usefixtures("short_periods")
def test_return_during_the_wait_ends_it_and_cannot_start_another(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:3])
    net.stop("cora")
    net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?", window_ms=HOUR_MS)
    wait_minutes(net, 10)
    assert (len(get_sent_statements(net, RECONVENE)), get_coop_state(net).polls) == (2, {})

    run_briefly(net, "cora")

    assert len(get_coop_state(net).polls) == 1
    assert get_coop_state(net).teller_epoch < 1_000
    assert_decides(net)


@pytest.mark.usefixtures("short_periods")
def test_returners_cannot_stall_together_and_are_seated_once_they_stay(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:5])
    for name in ("dora", "emil"):
        net.stop(name)
    for name in ("anna", "bert"):
        call_reconvene(net, name)
    wait_minutes(net, 20)
    run_briefly(net, "dora", "emil")
    assert len(get_tellers(net)) == 4
    assert_decides(net)

    for name in ("dora", "emil"):
        net.start(name)
    sync_all(net)
    wait_minutes(net, 13)
    assert_decides(net)
    assert get_tellers(net) == set(NAMES[:5])


@pytest.mark.usefixtures("short_periods")
def test_partition_of_a_small_coop_leaves_one_chain(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:5])
    partition_network(net, "abc", "de")
    for name in ("anna", "bert", "dora", "emil"):
        call_reconvene(net, name)
    wait_minutes(net, 20)
    assert get_tellers(net) == {"anna", "bert", "cora"}
    assert get_tellers(net, "dora") == set(NAMES[:5])
    heal_network(net)
    assert len({get_coop_state(net, name).block_id for name in net.members}) == 1
    assert_chain_consistent(net)


def test_large_coop_waits_for_one_honest_member_and_no_more(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    """To the others, the lost tellers look like a partition in which those go on deciding."""
    set_initial_policy(monkeypatch, {**PERIODS, "teller_seats": 4})
    net.create_coop(*NAMES[:9])
    net.is_lost = lambda source, target, item: item.author != net[source].member_id  # Relaying only costs time here.
    lost = sorted(get_tellers(net))
    rest = [name for name in NAMES[:9] if name not in lost]
    for name in lost:
        net.stop(name)
    call_reconvene(net, rest[0])
    wait_minutes(net, 6)
    assert len(get_sent_statements(net, RECONVENE)) == 1, "one of four tellers may be dishonest"

    call_reconvene(net, rest[1])
    wait_minutes(net, 19)

    assert get_tellers(net, rest[0]) == set(rest)
    assert_decides(net, rest[0])


def restore_sole_teller(net: InMemoryCoop) -> None:
    """Restore anna from a backup that lacks a decision which bert has, and let her propose before they meet."""
    net.create_coop("anna", "bert")
    set_teller(net, "bert", is_willing=False)
    assert get_tellers(net) == {"anna"}
    net.publish_listings("anna", {"rye": "Rye bread"})
    net.back_up("anna", "backup")
    (net.path / "backup" / "high-water.json").unlink()
    net.start("anna")
    sync_all(net)
    assert_decides(net)
    net.stop("anna")
    net.restore("anna", "backup")
    net.offline = {"bert"}
    net.start("anna")
    open_poll(net, title="After the restore", window_ms=3_600_000)
    advance_time(net, 40)
    assert not get_coop_state(net).polls


def test_restored_sole_teller_first_gets_its_lost_decisions_back(net: InMemoryCoop) -> None:
    restore_sole_teller(net)
    net.offline = set()
    sync_all(net)
    advance_time(net, 5)
    assert (len(get_coop_state(net, "bert").outcomes), len(get_coop_state(net, "bert").polls)) == (1, 1)
    assert_chain_consistent(net)


@pytest.mark.parametrize("is_met", [False, True])
def test_sole_teller_on_an_old_disk_image_counts_nothing_alone(net: InMemoryCoop, *, is_met: bool) -> None:
    net.create_coop(*NAMES[:3])
    for name in NAMES[1:3]:
        set_teller(net, name, is_willing=False)
    poll = open_poll(net)
    cast_ballots(net, poll, anna="yes")
    net.back_up("anna", "image")
    net.start("anna")
    sync_all(net)
    cast_ballots(net, poll, bert="no", cora="no")
    net.stop("anna")
    net.restore("anna", "image")
    net.offline = {"bert", "cora"}
    context = net.start("anna").context
    advance_time(net, 40)
    assert not get_coop_state(net).outcomes
    report = context.database.read(liveness_report.build_report, context, [])
    assert str(report.findings[0].text).startswith("Decisions wait for bert, cora, who may have minutes or ballots")
    if is_met:
        net.offline = {"cora"}
        sync_all(net)
    else:
        net.run_operation("anna", rpc(CallToReconvene))
    advance_time(net, 20)
    assert get_vote_counts(net, poll) == ((1, 2, 0) if is_met else (1, 0, 0))


@pytest.mark.parametrize("is_confirmed", [False, True])
def test_sole_teller_whose_clock_has_jumped_closes_no_poll(net: InMemoryCoop, *, is_confirmed: bool) -> None:
    net.create_coop(*NAMES[:2])
    set_teller(net, "bert", is_willing=False)
    poll = open_poll(net)
    cast_ballots(net, poll, anna="yes")
    context = net["anna"].context
    own_base_ms = context.env.now_ms() - context.env.monotonic_ms()
    context.peer_clock_base_ms = own_base_ms - 48 * HOUR_MS
    advance_time(net, 40)
    assert not get_coop_state(net).outcomes
    if is_confirmed:
        context.peer_clock_base_ms = own_base_ms
    else:
        comparison = peer_clocks.ClockComparison({net["bert"].member_id: 48 * 60}, is_outvoted=True, has_peers=True)
        context.write(lambda tx: tx.meta.set("clock_comparison", msgspec.msgpack.encode(comparison)))
        plan = context.database.read(liveness_report.build_report, context, [net["bert"].member_id]).continuation
        assert plan is not None
        assert (plan.step, "clock is ahead of that of bert" in str(plan.text)) == ("call", True)
        net.run_operation("anna", rpc(CallToReconvene))
    advance_time(net, 20)
    assert get_vote_counts(net, poll) == (1, 0, 0)


@pytest.mark.parametrize("has_blocks", [False, True])
def test_sole_teller_is_not_confirmed_by_a_seller_node(net: InMemoryCoop, *, has_blocks: bool) -> None:
    restore_sole_teller(net)
    context = net["anna"].context
    state = context.require_state()
    seller_id = bytes(20)  # admitted after the backup
    context.write(context.record_peer_synced, seller_id, has_blocks=has_blocks)
    catch_up = context.consensus.catch_up
    assert catch_up.is_waiting_alone(state) is not has_blocks
    assert catch_up.await_any([seller_id, *state.current]) is has_blocks
    assert catch_up.await_any([seller_id])


def test_restored_sole_teller_can_go_on_without_the_others(net: InMemoryCoop) -> None:
    restore_sole_teller(net)
    context = net["anna"].context
    report = context.database.read(liveness_report.build_report, context, [])
    assert report.continuation is not None
    assert report.continuation.step == "call"
    assert str(report.findings[0].text).startswith("Decisions wait for bert, who may have minutes")
    net.run_operation("anna", rpc(CallToReconvene))
    advance_time(net, 5)
    assert len(get_coop_state(net).polls) == 1


def test_operator_declines_a_seat_and_keeps_the_vote(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:3])
    set_teller(net, "cora", is_willing=False)
    assert get_tellers(net) == {"anna", "bert"}
    assert_decides(net, "cora")
    net.offline = {"cora"}
    assert_decides(net)
    net.offline = set()
    sync_all(net)
    set_teller(net, "cora", is_willing=True)
    assert get_tellers(net) == {"anna", "bert", "cora"}


@pytest.mark.parametrize("version", [1, 2])
def test_new_member_who_declines_is_never_seated(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, version: int
) -> None:
    set_initial_policy(monkeypatch, {"rules_version": version})
    net.create_coop("anna")
    net.create_member("bert")
    set_teller(net, "bert", is_willing=False)
    net.join("bert", net.create_invitation("anna"))
    sync_all(net)
    assert get_coop_state(net).teller_epoch == 0
    assert_decides(net, "bert")


def test_seller_node_is_neither_awaited_nor_recommended_nor_left_alone(net: InMemoryCoop) -> None:
    net.create_coop("anna", "bert")
    set_teller(net, "bert", is_willing=False)
    bert = net["bert"].context
    bert.write(bert.publish_contact, ["https://bert.example"], {"replica": "light", "relays": []})
    sync_all(net)
    context = net["anna"].context
    assert context.database.read(list_shareable_urls, context) == ["https://bert.example"]

    coop = context.require_coop()
    unready = coop.state.members[bert.member_id].without_readiness(coop.state.slot)
    context.ingest.coop = msgspec.structs.replace(coop, state=coop.state.with_member(unready))
    assert context.database.read(list_shareable_urls, context) == []
    tellers = context.database.read(liveness_report.build_report, context, []).tellers
    assert tellers is not None
    assert (len(tellers.declined), len(tellers.unready)) == (1, 0)
    with pytest.raises(NodeError, match="Only your node can record decisions"):
        net.run_operation("anna", rpc(LeaveCoop))


@pytest.mark.parametrize(
    ("day", "night", "is_hub_a_teller"),
    [
        (["bert"], ["cora"], True),
        (["bert"], ["cora"], False),
        (["cora"], ["bert"], False),
        (["bert", "dora"], ["cora", "emil"], True),
    ],
)
def test_tellers_decide_although_they_are_never_online_together(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, day: list[str], night: list[str], *, is_hub_a_teller: bool
) -> None:
    set_initial_policy(monkeypatch, {"teller_silence_ms": 7 * 24 * HOUR_MS})
    net.create_coop("anna", *day, *night)
    set_teller(net, "anna", is_willing=is_hub_a_teller)
    for name in (*day, *night):
        net.stop(name)

    def run_shifts_until(table: str) -> None:
        for shift in [day, night] * 8:
            for name in shift:
                net.start(name)
            sync_all(net)
            wait_minutes(net, 6)
            for name in shift:
                net.stop(name)
            net.clock.tick(12 * 60 - 6)
            if getattr(get_coop_state(net), table):
                return
        pytest.fail(f"no {table} after eight days")

    proposal = net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?", window_ms=48 * HOUR_MS)
    run_shifts_until("polls")
    cast_ballots(net, proposal["id"], anna="yes")
    run_shifts_until("outcomes")

    assert [outcome.result for outcome in get_coop_state(net).outcomes.values()] == ["passed"]
    assert get_sent_statements(net, RECONVENE) == []
    assert_chain_consistent(net)


@pytest.mark.usefixtures("short_periods")
def test_restarted_nodes_sign_heartbeats_without_a_quorum(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:4])
    for name in NAMES[:4]:
        net.stop(name)
    for name in ("anna", "bert"):
        net.start(name)
    sync_all(net)
    net.sent.clear()
    wait_minutes(net, 2)
    authors = {heartbeat.member_id for heartbeat in get_sent_statements(net, HEARTBEAT)}
    assert authors == {net["anna"].member_id, net["bert"].member_id}


@pytest.mark.usefixtures("short_periods")
def test_member_who_returns_during_the_notice_period_is_heard(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:3])
    net.stop("cora")
    wait_minutes(net, 13)
    poll_id = open_poll(net, "anna", opens="1h")
    net.start("cora")
    sync_all(net)
    advance_time(net, 20)

    cast_ballots(net, poll_id, anna="yes", bert="yes", cora="no")
    advance_time(net, 20)

    poll = get_coop_state(net).polls[bytes.fromhex(poll_id)]
    assert (len(poll.voters), poll.has_closed) == (3, False)


@pytest.mark.usefixtures("short_periods")
def test_four_members_decide_at_once_if_everyone_is_back_late_in_the_wait(net: InMemoryCoop) -> None:
    net.create_coop(*NAMES[:4])
    senior, second, *absent = (get_member_name(net, member_id) for member_id in get_coop_state(net).members.seniors)
    for name in absent:
        net.stop(name)
    call_reconvene(net, senior, second)
    wait_minutes(net, 13)  # The callers have stopped signing as tellers.
    slot = get_coop_state(net, senior).slot

    for name in absent:
        assert get_coop_state(net, senior).slot == slot
        net.start(name)
        sync_all(net)
        advance_time(net, 5)

    assert get_coop_state(net).teller_epoch >= 1_000
    assert len(get_coop_state(net).active) == 4
    assert_decides(net)


@pytest.mark.usefixtures("short_periods")
@pytest.mark.parametrize("minutes", [1, 3], ids=["while open", "after closing"])
def test_ballot_outlasts_a_new_key_while_the_count_waits(net: InMemoryCoop, minutes: int) -> None:
    net.create_coop(*NAMES[:3])
    poll_id = open_poll(net, window_ms=2 * MINUTE_MS)
    cast_ballots(net, poll_id, anna="no", bert="yes", cora="yes")
    net.stop("anna")
    wait_minutes(net, minutes)
    net.run_operation("cora", rpc(RotateKey))

    wait_minutes(net, 22)

    state = get_coop_state(net, "bert")
    outcome = state.outcomes[bytes.fromhex(poll_id)]
    assert (outcome.result, outcome.voters) == ("passed", 3)
    assert state.members[net["cora"].member_id].epoch > 0


@pytest.mark.usefixtures("short_periods")
@pytest.mark.parametrize("name", NAMES[:3])
@pytest.mark.parametrize("starts_alone", [False, True])
def test_ballot_outlasts_a_move_that_ends_after_the_close(net: InMemoryCoop, name: str, *, starts_alone: bool) -> None:
    net.create_coop(*NAMES[:3])
    poll_id = open_poll(net, window_ms=2 * MINUTE_MS)
    cast_ballots(net, poll_id, anna="no", bert="yes", cora="yes")
    net.stop(name)
    net.offline = {name}
    net.start(name)
    net.run_operation(name, rpc(RotateKey), recovery_key=format_recovery_key(net.recovery_seeds[name]))
    if not starts_alone:
        net.stop(name)
    wait_minutes(net, 3)
    if not starts_alone:
        net.start(name)
    net.offline = set()
    net.connect(name)

    wait_minutes(net, 22)

    state = get_coop_state(net, "bert")
    outcome = state.outcomes[bytes.fromhex(poll_id)]
    assert (outcome.result, outcome.voters) == ("passed", 3)
    assert state.members[net[name].member_id].epoch > 0


def test_application_outlasts_a_holiday_although_the_other_nodes_are_off_at_night(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    defaults = {name: parameters.get_int_parameter({}, name) for name in PERIODS}
    set_initial_policy(monkeypatch, {**defaults, "rules_version": 2})
    net.create_coop(*NAMES[:3])
    net.stop("cora")
    applicant = net.create_member("dora")
    net.join("dora", net.create_invitation("anna", days=14), via="anna")
    net.stop("dora")
    anna_id = net["anna"].member_id
    stalled_since = set()
    for _day in range(24):
        for name in NAMES[:2]:
            net.stop(name)
        net.clock.tick(16 * 60)
        for name in NAMES[:2]:
            net.start(name)
        sync_all(net)
        for _hours in range(2):
            net.clock.tick(4 * 60)
            net.run_checks()
        context = net["bert"].context
        report = context.database.read(liveness_report.build_report, context, [anna_id])
        if report.stall is not None:
            stalled_since.add(report.stall.since_ms)
            assert any("dora cannot join" in str(finding.text) for finding in report.findings)
    assert len(stalled_since) == 1
    assert get_coop_state(net).is_member(applicant.member_id)
