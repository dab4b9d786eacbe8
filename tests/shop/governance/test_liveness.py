"""Pages and notices explain why decisions wait, and guide members through reconvening."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp

from coopnode.common import i18n
from coopnode.node.governance.members.rpc_schemas import CallToReconvene
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.runtime.liveness import report as liveness
from coopnode.node.server.control_operations import ControlOperations
from coopnode.node.server.control_socket import ControlServer
from coopnode.node.server.shutdown import ShutdownController
from coopnode.shop.notifications import scheduler
from tests.node.runtime.stalled_decisions import NAMES, get_codes, get_missing, propose, wait_minutes
from tests.support.admin_session import log_in_admin
from tests.support.cli_runner import NodeCli
from tests.support.html_pages import parse_page
from tests.support.liveness import create_coop, create_settled_coop, get_report, get_step, wait_for_connections
from tests.support.members import InMemoryCoop
from tests.support.metrics import parse_unlabeled_metrics
from tests.support.network import LiveNode, run_cluster, wait_until
from tests.support.rpc import rpc
from tests.support.voting import advance_time, get_coop_state
from tests.support.web_harness import RunningNode


def take_notices(net: InMemoryCoop, name: str) -> list[str]:
    """Return the kinds of the notices that are due, and mark them as sent."""
    context = net[name].context
    notices = context.database.read(scheduler.get_due_reminders, context, "http://shop.test")
    for notice in notices:
        context.write(scheduler.mark_reminder_sent, context, notice.notification_id)
    return [notice.body["kind"] for notice in notices]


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
