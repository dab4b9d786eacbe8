"""Tests for the doctor's public address, certificate and clock checks."""

from __future__ import annotations

import socket
import ssl
from dataclasses import replace
from unittest.mock import Mock

import pytest

from coopnode.common.config import NodeConfig
from coopnode.node.runtime.doctor import network_checks
from coopnode.node.runtime.doctor.models import CheckStatus
from coopnode.node.runtime.doctor.network_checks import ProbeResult, check_network
from tests.support.members import FakeClock, make_environment

MEMBER_ID = bytes(20)
DAY_MS = 24 * 3600 * 1000
URL = "https://shop.example"
PUBLIC_CONFIG = replace(NodeConfig(name="Mill"), public_url=URL)


def run_checks(
    monkeypatch: pytest.MonkeyPatch,
    clock: FakeClock,
    responses: dict[str, ProbeResult | Exception],
    config: NodeConfig = PUBLIC_CONFIG,
) -> list[tuple[str, CheckStatus, str]]:
    def fake_probe(url: str) -> ProbeResult:
        response = responses[url]
        if isinstance(response, Exception):
            raise response
        return response

    monkeypatch.setattr(network_checks, "probe_node", fake_probe)
    peer_urls = [item for item in responses if item != URL]
    findings = check_network(
        config,
        MEMBER_ID,
        [*filter(None, [config.public_url]), *peer_urls],
        make_environment(clock, "doctor"),
        is_running=True,
    )
    return [(item.component, item.status, item.message) for item in findings]


def test_reachable_node_with_correct_clock_passes(monkeypatch: pytest.MonkeyPatch, clock: FakeClock) -> None:
    now_ms = clock.now_us // 1_000
    responses: dict[str, ProbeResult | Exception] = {
        URL: ProbeResult(MEMBER_ID.hex(), now_ms, now_ms + 60 * DAY_MS),
        "http://bert": ProbeResult("b", now_ms, None),
        "http://off": ConnectionRefusedError(),
    }
    findings = run_checks(monkeypatch, clock, responses)
    assert [(subject, state) for subject, state, _ in findings] == [
        ("address", CheckStatus.OK),
        ("clock", CheckStatus.OK),
    ]
    assert run_checks(monkeypatch, clock, {}, NodeConfig(name="Mill"))[0][1] is CheckStatus.OK


def test_port_in_use_is_reported(clock: FakeClock) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        config = NodeConfig(port=listener.getsockname()[1])
        findings = list(check_network(config, MEMBER_ID, (), make_environment(clock, "doctor"), is_running=False))
    assert [item.component for item in findings] == ["address", "port"]
    assert f"Port {config.port} on 127.0.0.1 is in use" in findings[1].message
    assert [
        item.component
        for item in check_network(config, MEMBER_ID, (), make_environment(clock, "doctor"), is_running=False)
    ] == ["address"]


@pytest.mark.parametrize(
    ("response", "subject", "text"),
    [
        (ConnectionRefusedError(), "address", "No node responds at this node's public address https://shop.example"),
        (ssl.SSLCertVerificationError(1, "expired"), "certificate", "do not trust the certificate"),
        (ProbeResult("another", None, None), "address", "Another member's node responds"),
        (ProbeResult(MEMBER_ID.hex(), None, 1_800_000_000_000 + 3 * DAY_MS), "certificate", "expires in 3 days"),
    ],
)
def test_public_address_problem_is_reported(
    monkeypatch: pytest.MonkeyPatch, clock: FakeClock, response: ProbeResult | Exception, subject: str, text: str
) -> None:
    if isinstance(response, ssl.SSLCertVerificationError):
        response.verify_code = 10
        response.verify_message = "certificate has expired"
    (finding,) = [item for item in run_checks(monkeypatch, clock, {URL: response}) if item[1] is CheckStatus.ERROR]
    assert finding[0] == subject
    assert text in finding[2]


def test_unknown_issuer_and_reported_address(monkeypatch: pytest.MonkeyPatch, clock: FakeClock) -> None:
    untrusted = ssl.SSLCertVerificationError()
    untrusted.verify_code = 20
    untrusted.verify_message = "unable to get local issuer certificate"
    monkeypatch.setattr(network_checks, "probe_node", Mock(side_effect=[untrusted, ConnectionRefusedError()]))
    env = make_environment(clock, "doctor")
    (finding,) = check_network(PUBLIC_CONFIG, MEMBER_ID, (), env, is_running=True)
    assert "SSL_CERT_FILE" in finding.advice
    (finding,) = check_network(PUBLIC_CONFIG, MEMBER_ID, (), env, is_running=True, is_reported=True)
    assert finding.status is CheckStatus.NOTE


def test_clock_skew_is_reported(monkeypatch: pytest.MonkeyPatch, clock: FakeClock) -> None:
    skewed = ProbeResult("b", clock.now_us // 1_000 + 600_000, None)
    findings = run_checks(monkeypatch, clock, {"http://bert": skewed, "http://clara": skewed}, NodeConfig(name="Mill"))
    assert findings[1] == (
        "clock",
        CheckStatus.ERROR,
        "The system clock differs from other members' nodes by 10 minutes.",
    )


def test_unreachable_peers_are_noted(monkeypatch: pytest.MonkeyPatch, clock: FakeClock) -> None:
    findings = run_checks(monkeypatch, clock, {"http://bert": TimeoutError()}, NodeConfig(name="Mill"))
    assert findings[1][:2] == ("peers", CheckStatus.NOTE)


def test_connected_seller_node_need_not_answer_probes(monkeypatch: pytest.MonkeyPatch, clock: FakeClock) -> None:
    monkeypatch.setattr(network_checks, "probe_node", Mock(side_effect=ValueError))
    env = make_environment(clock, "doctor")
    config = NodeConfig(name="Mill")
    findings = check_network(config, MEMBER_ID, ["http://bert"], env, is_running=True, is_connected=True)
    assert [finding.status for finding in findings] == [CheckStatus.OK]
