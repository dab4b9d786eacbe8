"""The liveness report: since when decisions wait, who is missing and what to do."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
import pytest

from coopnode.common import i18n
from coopnode.node.governance.members.rpc_schemas import CallToReconvene
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.p2p.join import save_invitation
from coopnode.node.runtime.liveness import report as liveness
from coopnode.node.runtime.liveness.models import LivenessReport
from coopnode.node.server.control_operations import ControlOperations
from coopnode.node.server.control_socket import ControlServer
from coopnode.node.server.shutdown import ShutdownController
from coopnode.node.storage import Transaction
from coopnode.protocol.governance import invitation, statements
from coopnode.protocol.governance.parameters import PolicyValue
from coopnode.protocol.p2p import overlay
from coopnode.protocol.p2p.items import ItemKind
from coopnode.shop.notifications import scheduler
from tests.support.admin_session import log_in_admin
from tests.support.cli_runner import NodeCli
from tests.support.html_pages import parse_page
from tests.support.liveness import (
    create_coop,
    create_settled_coop,
    get_report,
    get_step,
    publish_urls,
    wait_for_connections,
)
from tests.support.members import InMemoryCoop, set_initial_policy, sign_statement
from tests.support.metrics import parse_unlabeled_metrics
from tests.support.network import LiveNode, run_cluster, wait_until
from tests.support.rpc import rpc
from tests.support.voting import advance_time, get_coop_state, get_member_name, open_poll, sync_all
from tests.support.web_harness import RunningNode

pytestmark = pytest.mark.slow

NAMES = ("anna", "bert", "cora", "dora", "emil")
HOUR_MS = 3_600_000


def get_codes(report: LivenessReport) -> list[str]:
    return [finding.code for finding in report.findings]


def get_missing(report: LivenessReport) -> list[str]:
    assert report.tellers is not None
    return [teller.member_name for teller in report.tellers.missing]


def propose(net: InMemoryCoop) -> int:
    """Submit a proposal and return when that was."""
    net.run_operation("anna", rpc(CreateProposal), title="Open on Mondays?", window_ms=HOUR_MS)
    return net.clock.now_us // 1_000


def wait_minutes(net: InMemoryCoop, minutes: int) -> None:
    for _ in range(minutes):
        net.clock.tick(1)
        net.run_checks()


def take_notices(net: InMemoryCoop, name: str) -> list[str]:
    """Return the kinds of the notices that are due, and mark them as sent."""
    context = net[name].context
    notices = context.database.read(scheduler.get_due_reminders, context, "http://shop.test")
    for notice in notices:
        context.write(scheduler.mark_reminder_sent, context, notice.notification_id)
    return [notice.body["kind"] for notice in notices]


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

    net.run_operation("bert", rpc(CallToReconvene))
    wait_minutes(net, 2)
    assert (get_report(net).findings, get_step(get_report(net))) == ([], "none"), "one member cannot raise the alarm"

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


def test_two_of_three_are_guided_through_reconvening(net: InMemoryCoop) -> None:
    create_coop(net, *NAMES[:3])
    assert get_report(net).findings == []
    net.stop("cora")
    assert (get_codes(get_report(net)), get_report(net).stall) == (["no_quorum"], None)
    assert get_report(net).findings[0].severity == "error", "`doctor` fails although nothing is due"

    proposed_ms = propose(net)
    wait_minutes(net, 1)
    report = get_report(net)
    assert report.stall is not None
    assert (report.stall.since_ms, report.stall.remedy, get_missing(report)) == (proposed_ms, "reconvene", ["cora"])
    assert report.continuation is not None
    assert "go on without cora" in str(report.continuation.text)
    assert "resume 5 seconds after enough nodes have asked (2 needed)" in str(report.continuation.text)
    alone = get_report(net, connected=()).stall
    assert alone is not None
    assert (alone.remedy, alone.can_reconvene) == ("connect", False)
    context = net["anna"].context
    stopped = context.database.read(liveness.build_report, context, None)
    assert (stopped.stall, get_codes(stopped)[0]) == (None, "unconfirmed")

    net.stop("anna")
    net.start("anna")
    net.connect("anna")
    assert get_codes(get_report(net)) == ["stalled"]

    assert take_notices(net, "bert") == ["proposal_made"]
    net.run_operation("anna", rpc(CallToReconvene))
    assert take_notices(net, "bert") == ["reconvene_called"]
    net.run_operation("anna", rpc(CallToReconvene))
    assert take_notices(net, "bert") == []
    assert (get_step(get_report(net)), get_step(get_report(net, "bert"))) == ("wait", "call")
    net.run_operation("bert", rpc(CallToReconvene))
    assert take_notices(net, "bert") == take_notices(net, "anna") == ["reconvene_scheduled"]
    report = get_report(net)
    assert report.stall is not None
    assert report.reconvene is not None
    assert (report.stall.remedy, report.reconvene.resumes_at_ms) == ("wait", net.clock.now_us // 1_000 + 5_000)

    advance_time(net, 13)
    assert len(get_coop_state(net).polls) == 1
    assert get_report(net).findings == []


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
    for minutes, expected in zip((0, 1, 24 * 60), codes, strict=True):
        net.clock.tick(minutes)
        assert get_codes(get_report(net, "bert", connected=())) == [expected]


# Running nodes


@asynccontextmanager
async def open_cli(shop: LiveNode, tmp_path: Path) -> AsyncIterator[NodeCli]:
    control = ControlServer(shop.node, lambda: ControlOperations(shop.node, ShutdownController()))
    cli = NodeCli(tmp_path)
    cli.home = shop.data_dir.path
    await control.start(shop.data_dir)
    try:
        yield cli
    finally:
        await control.stop(shop.data_dir)


async def test_loss_of_two_of_five_is_explained_everywhere(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster, aiohttp.ClientSession() as client:
        anna = await create_settled_coop(cluster, *NAMES)
        site = RunningNode(anna.node, anna.node.url, client)
        admin = await log_in_admin(site)
        metrics = parse_unlabeled_metrics((await site.get("/metrics")).text)
        assert (metrics["coopnode_decisions_stalled_seconds"], metrics["coopnode_spare_tellers"]) == (0, 1)

        for name in ("dora", "emil"):
            await cluster.stop(name)
        await wait_for_connections(anna, 2)
        proposal = await anna.node.execute(CreateProposal(title="Open on Mondays?"))
        stall = (await liveness.get_report(anna.node)).stall
        assert stall is not None
        since = i18n.format_datetime(stall.since_ms)

        texts = [parse_page(await admin.get(path)).text for path in ("/admin", f"/votes/{proposal.id}")]
        assert all("What to do" in text and "coopnode coop" not in text for text in texts)
        async with open_cli(anna, tmp_path) as cli:
            for command in ("status", "doctor", f"vote show {proposal.id}"):
                result = await asyncio.to_thread(cli.invoke, *command.split())
                assert result.exit_code == (command == "doctor"), result.output
                texts.append(" ".join(result.stdout.split()))
            details = await asyncio.to_thread(cli.invoke, "coop", "tellers")
            refused = await asyncio.to_thread(cli.invoke, "coop", "continue", stdin="n\n")
        for text in texts:
            assert f"Decisions have been waiting for dora, emil since {since}" in text
            assert ": ask them to go online, or see how to go on without them" in text
            assert "No problems found" not in text
            assert not re.search(r"(?i)\b(teller|trustee|witness|block|epoch)s?\b", text)
        assert "4 of 5 tellers must sign" in details.stdout
        assert (refused.exit_code, "can go on without dora, emil" in refused.stderr) == (1, True)

        public = parse_page(await site.get(f"/votes/{proposal.id}")).text
        assert f"unable to record decisions since {since}" in public
        assert "Waiting to be recorded" in public
        assert "dora" not in public
        metrics = parse_unlabeled_metrics((await site.get("/metrics")).text)
        assert metrics["coopnode_decisions_stalled_seconds"] > 0
        names = ("missing_tellers", "spare_tellers", "reconvene_calls", "reconvene_required_calls")
        assert [metrics[f"coopnode_{name}"] for name in names] == [2, -1, 0, 3]


async def test_one_member_continues_from_the_dashboard(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster, aiohttp.ClientSession() as client:
        anna = await create_settled_coop(cluster, *NAMES[:3])
        site = RunningNode(anna.node, anna.node.url, client)
        admin = await log_in_admin(site)
        assert "/admin/continue" not in parse_page(await admin.get("/admin")).attribute_values("a", "href")
        assert "nothing to do" in parse_page(await admin.get("/admin/continue")).text
        await cluster.stop("cora")
        await wait_for_connections(anna, 1)
        await anna.node.execute(CreateProposal(title="Open on Mondays?"))
        assert "/admin/continue" in parse_page(await admin.get("/admin")).attribute_values("a", "href")
        page = parse_page(await admin.get("/admin/continue"))
        assert "/admin/continue/call" in page.attribute_values("form", "action")
        assert "Contact cora" in page.text
        assert "Found the successor" not in page.text

        assert (await site.request("POST", "/admin/continue/call", data={})).status == 401
        page = parse_page(await admin.get((await admin.post_form("/admin/continue/call")).headers["Location"]))
        assert "/admin/continue/call" not in page.attribute_values("form", "action")
        await wait_until(lambda: anna.context.require_state().polls, "for bert's node to join, and the poll to open")
