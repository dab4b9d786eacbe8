"""The liveness report: since when decisions wait, who is missing and what to do."""

from __future__ import annotations

import pytest

from coopnode.node.governance.members.rpc_schemas import CallToReconvene
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.p2p.join import save_invitation
from coopnode.node.runtime.liveness import report as liveness
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import invitation, statements
from coopnode.protocol.governance.parameters import PolicyValue
from coopnode.protocol.p2p import overlay
from coopnode.protocol.p2p.items import ItemKind
from tests.node.runtime.stalled_decisions import HOUR_MS, NAMES, get_codes, get_missing, propose, wait_minutes
from tests.support.liveness import create_coop, get_report, get_step, publish_urls
from tests.support.members import InMemoryCoop, set_initial_policy, sign_statement
from tests.support.rpc import rpc
from tests.support.voting import advance_time, get_coop_state, get_member_name, open_poll, sync_all


def test_two_of_five_are_told_that_both_must_ask(net: InMemoryCoop) -> None:
    def get_advice(name: str) -> str:
        plan = get_report(net, name).continuation
        assert plan is not None
        return str(plan.text)

    create_coop(net, *NAMES[:5])
    for name in ("dora", "emil"):
        net.stop(name)
    propose(net)
    assert "Once you and 1 more of the members ask" in get_advice("anna")

    net.run_operation("anna", rpc(CallToReconvene))
    wait_minutes(net, 1)

    assert "Get 1 more of the members to run `coopnode coop continue`" in get_advice("anna")
    assert "Once you ask for that, the other nodes join" in get_advice("bert")
    assert "if you agree, ask too" in str(get_report(net, "bert").findings[-1].text)


@pytest.mark.parametrize("version", [1, 2])
def test_members_who_return_late_in_the_wait_are_not_blamed(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, version: int
) -> None:
    periods = {"reconvene_ms": HOUR_MS, "reconvene_majority_ms": HOUR_MS}
    set_initial_policy(monkeypatch, {**periods, "rules_version": version})
    create_coop(net, *NAMES[:4])
    by_seniority = [get_member_name(net, member_id) for member_id in get_coop_state(net).members.seniors]
    for name in by_seniority[2:]:
        net.stop(name)
    net.run_operation(by_seniority[0], rpc(CreateProposal), title="Open on Mondays?", window_ms=HOUR_MS)
    for name in by_seniority[:2]:
        net.run_operation(name, rpc(CallToReconvene))
    net.clock.tick(40)
    net.run_checks()
    for name in by_seniority[2:]:
        net.start(name)
    sync_all(net)
    wait_minutes(net, 1)

    if version == 1:  # Only version 2 lets them end the wait.
        for name in NAMES[:4]:
            (finding,) = get_report(net, name).findings
            assert str(finding.text).startswith("Nobody is missing any more, and decisions resume by")
        wait_minutes(net, 60)

    assert get_coop_state(net).polls
    assert [get_report(net, name).stall for name in NAMES[:4]] == [None] * 4


def test_waiting_for_members_is_no_stall(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    set_initial_policy(monkeypatch, {"seconders": 1})
    create_coop(net, *NAMES[:4])
    propose(net)
    net.clock.tick(30 * 24 * 60)
    assert get_report(net).findings == []

    # The tellers would answer the call with a block, so only anna gets it.
    parent = get_coop_state(net).block_id
    now_ms = net["bert"].context.env.now_ms()
    call = sign_statement(net["bert"], statements.RECONVENE, parent=parent, updated_at_ms=now_ms, group=b"")
    assert net["anna"].ingest(ItemKind.STATEMENT, call)[0].item is not None
    net.clock.tick(2)
    assert get_report(net).stall is None, "one member cannot raise the alarm"

    net.run_operation("bert", rpc(CallToReconvene))
    wait_minutes(net, 2)
    assert (get_report(net).findings, get_step(get_report(net))) == ([], "none")

    net.stop("dora")
    assert (get_codes(get_report(net))[0], get_missing(get_report(net))) == ("no_spare_teller", ["dora"])


def test_stall_is_not_blamed_on_a_restored_teller_who_is_online(net: InMemoryCoop) -> None:
    create_coop(net, *NAMES[:4])
    high_water = net["cora"].context.data_dir.high_water
    net.stop("dora")
    net.stop("cora")
    high_water.unlink()  # as a restore does
    net.start("cora")
    sync_all(net)
    propose(net)
    wait_minutes(net, 2)
    report = get_report(net)
    assert (get_codes(report), get_missing(report)) == (["stalled", "restored_tellers"], ["dora"])


def test_successor_is_the_plan_only_once_most_members_are_long_gone(net: InMemoryCoop) -> None:
    create_coop(net, *NAMES)
    for name in NAMES[2:]:
        net.stop(name)
    assert get_step(get_report(net)) == "contact"
    wait_minutes(net, 61)
    assert get_step(get_report(net)) == "successor"
    assert get_step(get_report(net, connected=())) == "contact", "this node may be the one that is cut off"


def test_idle_large_coop_names_its_silent_tellers(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    create_coop(net, *NAMES[:4])
    monkeypatch.setattr(overlay, "FULL_MESH_MEMBERS", 2)
    for name in ("cora", "dora"):
        net.stop(name)
    wait_minutes(net, 61)
    report = get_report(net)
    assert (get_codes(report), get_missing(report)) == (["no_quorum"], ["cora", "dora"])


def test_connected_tellers_that_do_not_vote_are_named(net: InMemoryCoop) -> None:
    create_coop(net, *NAMES)
    net.offline |= {"dora", "emil"}
    proposed_ms = propose(net)
    advance_time(net, 4)
    assert get_report(net).stall is None, "a block may still be on its way"
    state = get_coop_state(net)
    far_ahead = sign_statement(net["bert"], statements.SKIP, teller_epoch=state.teller_epoch, slot=state.slot + 3)
    assert net["anna"].ingest(ItemKind.STATEMENT, far_ahead)[0].item is not None
    wait_minutes(net, 1)
    report = get_report(net)
    assert report.stall is not None
    assert (report.stall.since_ms, get_missing(report)) == (proposed_ms, ["dora", "emil"])

    net.offline.clear()
    sync_all(net)
    wait_minutes(net, 2)
    assert get_report(net).findings == []


def test_overdue_count_is_a_stall(net: InMemoryCoop) -> None:
    create_coop(net, *NAMES[:3])
    poll_id = bytes.fromhex(open_poll(net))
    closes_at_ms = get_coop_state(net).polls[poll_id].closes_at_ms
    net.offline.add("cora")
    wait_minutes(net, 2)
    report = get_report(net)
    assert report.stall is not None
    assert (report.stall.since_ms, get_missing(report)) == (closes_at_ms + 500, ["cora"]), "after `ballot_grace_ms`"


def test_without_a_full_mesh_only_missed_turns_count(net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch) -> None:
    create_coop(net, *NAMES[:4])
    monkeypatch.setattr(overlay, "FULL_MESH_MEMBERS", 2)
    assert get_report(net, connected=["bert"]).findings == []
    net.stop("dora")
    for _ in range(4):
        propose(net)
        advance_time(net, 5)
    report = get_report(net, connected=["bert"])
    assert (get_codes(report), get_missing(report)) == (["no_spare_teller"], ["dora"])


def test_members_without_direct_addresses_do_not_miss_each_other(net: InMemoryCoop) -> None:
    create_coop(net, *NAMES[:4])
    for name in ("anna", "cora"):
        publish_urls(net, name, [])
    assert get_missing(get_report(net, connected=["bert"])) == ["dora"]
    assert get_missing(get_report(net, "bert", connected=["anna"])) == ["cora", "dora"]


@pytest.mark.parametrize(
    ("policy", "codes"),
    [
        ({}, ["admission_tellers", "admission_stalled", "admission_invitation"]),
        ({"admission": "vote"}, ["admission_vote"] * 3),
        ({"attesters": 1, "criterion_local": "Near?"}, ["admission_attestations"] * 2 + ["admission_invitation"]),
    ],
)
def test_applicant_is_told_the_obstacle(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch, policy: dict[str, PolicyValue], codes: list[str]
) -> None:
    set_initial_policy(monkeypatch, policy)
    net.create_coop("anna")
    code = invitation.parse_invitation(net.create_invitation("anna", days=1))
    genesis = net["anna"].context.database.read(lambda tx: tx.blocks.get_genesis())
    context = net.create_member("bert").context

    def apply(tx: Transaction) -> None:
        assert genesis is not None
        context.import_genesis(tx, genesis, code.coop_id)
        save_invitation(tx, code)
        tx.meta.set("application", context.create_application(tx, code))

    context.write(apply)
    assert get_codes(context.database.read(liveness.build_report, context, None)) == ["admission_unknown"]
    for minutes, expected in zip((0, 24 * 60 + 1, 90 * 24 * 60), codes, strict=True):
        net.clock.tick(minutes)
        assert get_codes(get_report(net, "bert", connected=())) == [expected]


# Running nodes
