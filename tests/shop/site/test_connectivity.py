"""The connectivity report in every state: its facts, its findings, and how the pages and metrics show them."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from coopnode.common.i18n import format_datetime
from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.runtime.connectivity import report as connectivity
from coopnode.node.runtime.connectivity.findings import describe_invitation_problem
from coopnode.node.runtime.connectivity.models import ConnectivityReport
from coopnode.protocol.durations import DAY_MS
from tests.support.admin_session import log_in_admin
from tests.support.connectivity import build_scenarios
from tests.support.html_pages import parse_page
from tests.support.members import InMemoryCoop, set_initial_policy
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.voting import advance_time, get_coop_state
from tests.support.web_harness import LocalCoop, MemberNode, running_node

# Scenario -> (peer access, buyer access, errors, a sentence on the Network page)
EXPECTED = {
    "server": ("direct", "https", [], "relays encrypted connections for Ben, Cleo. Traffic this month: 1,200 of"),
    "no-https": ("direct", "http", [], "Run coopnode https enable"),
    "mapped": ("direct", "local", [], "at http://93.184.216.34:8420, through a port that the router opened (UPnP)"),
    "local": ("local", "local", [], "only on this computer, at http://127.0.0.1:8420"),
    "hosted": ("hosted", "https", [], "hosted by the member at https://hub.example"),
    "relayed": ("relayed", "local", [], "through a relay at Ben."),
    "starting": ("unknown", "other_sites", [], "is requesting a certificate"),
    "cut-off": ("unreachable", "other_sites", ["members.cut_off"], "no member relays for it"),
    "cut-off-server": ("unknown", "https", ["members.cut_off"], "not known yet whether other members can reach"),
    "wrong-url": ("relayed", "other_sites", ["peer_access.public_url_broken"], "Check the DNS record."),
    "renewal-failed": ("direct", "https", ["certificate.valid"], "Port 80 is closed. Next attempt:"),
    "no-certificate": ("direct", "other_sites", ["certificate.missing"], "your site does not open"),
    "expired": ("direct", "other_sites", ["certificate.expired"], "expired on"),
    "over-quota": ("direct", "https", ["relay.over_quota"], "Raise 'max_circuit_mb_per_month'"),
}


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    local_coop.create("Anna", "Ben", "Cleo")
    yield local_coop
    local_coop.close()


async def test_every_state_is_reported_on_the_pages_and_in_the_metrics(
    coop: LocalCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    scenarios = build_scenarios(*(shop.context.member_id for shop in coop.shops[1:]))
    assert scenarios.keys() == EXPECTED.keys()
    async with running_node(coop.shops[0]) as site:
        admin = await log_in_admin(site)
        for name, scenario in scenarios.items():
            peers, buyers, errors, sentence = EXPECTED[name]
            with monkeypatch.context() as patch:
                scenario.apply(site.node, patch)
                report = await connectivity.get_report(site.node)
                page = " ".join(parse_page(await admin.get("/admin/health")).text.split())
                dashboard = parse_page(await admin.get("/admin")).text
                metrics = (await site.get("/metrics")).text
            failed = [finding for finding in report.findings if finding.severity == "error"]
            assert [f"{finding.topic}.{finding.code}" for finding in failed] == errors, name
            assert all(finding.advice or "`coopnode coop join`" in str(finding.text) for finding in failed), name
            assert sentence in page, name
            assert "`" not in page, name
            assert "local network" not in page, name
            assert ("Action needed" in page) == ("What to do" in dashboard) == bool(errors), name
            assert f'coopnode_peer_access{{state="{peers}"}} 1.0' in metrics, name
            assert f'coopnode_buyer_access{{state="{buyers}"}} 1.0' in metrics, name
            assert msgspec.msgpack.decode(msgspec.msgpack.encode(report), type=ConnectivityReport) == report
            assert report.peer_access is not None
            warning = str(describe_invitation_problem(report.peer_access, None))
            assert ("Nobody on the internet can use" in warning) == (peers == "unreachable"), name


async def test_dependence_on_one_reachable_member_is_reported(coop: LocalCoop) -> None:
    anna, ben, cleo = coop.shops
    scenarios = build_scenarios(ben.context.member_id, cleo.context.member_id)

    def list_warnings(scenario: str) -> list[str]:
        report = anna.context.database.read(connectivity.build_report, anna.context, scenarios[scenario].snapshot)
        return [str(finding.text) for finding in report.findings if finding.code.endswith("reachable_member")]

    def announce(shop: MemberNode, urls: list[str]) -> None:
        shop.context.write(shop.context.publish_contact, urls)
        coop.sync()

    announce(ben, [])
    announce(cleo, [])
    assert list_warnings("relayed") == ["No member of the co-op is known to be reachable from the internet."]
    assert "depends on Anna" in list_warnings("server")[0]
    announce(ben, ["https://ben.example"])
    announce(cleo, ["http://192.168.1.20:8420"])
    assert "depends on Ben" in list_warnings("relayed")[0]
    assert list_warnings("server") == []

    def summarize(scenario: str, connected: list[bytes]) -> tuple[int, str]:
        snapshot = replace(scenarios[scenario].snapshot, connected=connected)
        report = anna.context.database.read(connectivity.build_report, anna.context, snapshot)
        assert report.reachable_members is not None
        return report.reachable_members.count, " ".join(str(finding.text) for finding in report.findings)

    count, text = summarize("server", [cleo.context.member_id])
    assert (count, "not answering now: Ben. The whole co-op depends on Anna" in text) == (1, True)
    count, text = summarize("cut-off", [])
    assert (count, "not answering now: Ben." in text, "depends on" in text) == (0, True, False)
    count, text = summarize("starting", [])
    assert (count, "not answering" in text) == (2, False)


async def test_departure_of_the_last_reachable_member_is_announced(
    net: InMemoryCoop, monkeypatch: pytest.MonkeyPatch
) -> None:
    def announce(name: str) -> None:
        net.run_operation(name, lambda tx, context: context.publish_contact(tx, [f"https://{name}.example"]))

    def read_status() -> str:
        context = net["farm"].context
        report = context.database.read(connectivity.get_stored_report, context)
        return " ".join(str(finding.text) for finding in report.findings)

    set_initial_policy(monkeypatch, {"leave_ms": 14 * DAY_MS})
    net.create_coop("mill", "bakery", "farm")
    announce("mill")
    assert "will leave" not in read_status()
    net.run_operation("mill", rpc(LeaveCoop))
    advance_time(net, 3)
    (leaves_at_ms,) = get_coop_state(net, "farm").departures.values()
    warning = f"mill will leave the co-op on {format_datetime(leaves_at_ms)}, so make another node reachable"
    assert warning in read_status()
    async with serve_member(net, "bakery") as node:
        admin = await log_in_admin(node)
        assert "mill will leave the co-op on" in parse_page(await admin.get("/admin")).text
        assert "depends on" not in parse_page(await admin.get("/admin/health")).text
    net.stop("bakery")
    announce("farm")
    assert "will leave" not in read_status()
