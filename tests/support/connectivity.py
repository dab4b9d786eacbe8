"""Snapshots of a node's network components in each state that the connectivity report distinguishes."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any

import pytest
from msgspec import structs

from coopnode.common.i18n import Message
from coopnode.node.p2p.circuits.client import RelayClientStatus
from coopnode.node.p2p.circuits.server import RelayServerStatus
from coopnode.node.p2p.reachability.status import MappingProtocol, ReachabilityStatus
from coopnode.node.runtime.connectivity import report
from coopnode.node.runtime.connectivity.report import NetworkSnapshot
from coopnode.node.runtime.https.models import CertificateState, CertificateStatus
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.protocol.limits import MIB
from coopnode.protocol.p2p.circuits import ReservationStatus

URL = "https://shop.example"
TIME_MS = 1_790_000_000_000


@dataclass(frozen=True)
class ConnectivityScenario:
    """A snapshot and the settings that go with it."""

    snapshot: NetworkSnapshot
    settings: dict[str, str]

    def apply(self, node: NodeRuntime, patch: pytest.MonkeyPatch) -> None:
        """Make a running node report this state."""
        patch.setattr(report, "take_snapshot", lambda _: self.snapshot)
        settings: dict[str, Any] = self.settings
        patch.setattr(node.context, "config", replace(node.context.config, **settings))


def build_scenarios(first: bytes, second: bytes) -> dict[str, ConnectivityScenario]:
    """Return the scenarios by name, for a co-op whose two other members have the given IDs."""
    base = NetworkSnapshot(
        site_url="http://127.0.0.1:8420",
        connected=[first, second],
        cut_off_since_ms=None,
        reachability=ReachabilityStatus(True, (URL,)),
        relay_client=RelayClientStatus(False, (), (), ()),
        relay_server=RelayServerStatus(True, (), 0, 0, 50_000 * MIB),
        certificate=CertificateStatus(CertificateState.OFF),
    )
    valid = CertificateStatus(CertificateState.VALID, "shop.example", TIME_MS, TIME_MS)
    failing = replace(valid, problem=Message("Port 80 is closed."))
    no_address = ReachabilityStatus(False, problem=Message("This node has no public address."))
    relayed = RelayClientStatus(True, (first,), (), ((second, ReservationStatus.FULL),))
    busy_relay = structs.replace(
        base.relay_server, reservations=(first, second), circuit_count=1, bytes_this_month=1_200 * MIB
    )

    def build(public_url: str = URL, hosted_by: str = "", **changes: Any) -> ConnectivityScenario:
        return ConnectivityScenario(
            structs.replace(base, **changes), {"public_url": public_url, "hosted_by": hosted_by}
        )

    return {
        "server": build(certificate=valid, relay_server=busy_relay),
        "no-https": build("http://shop.example", reachability=ReachabilityStatus(True, ("http://shop.example",))),
        "mapped": build(
            "", reachability=ReachabilityStatus(True, ("http://93.184.216.34:8420",), False, True, MappingProtocol.UPNP)
        ),
        "local": build("", reachability=ReachabilityStatus(True, (base.site_url,), is_local=True)),
        "hosted": build("https://hub.example/at/anna", "https://hub.example", reachability=no_address),
        "relayed": build("", reachability=no_address, relay_client=relayed),
        "starting": build(
            connected=[],
            reachability=ReachabilityStatus(None, (URL,)),
            certificate=CertificateStatus(CertificateState.MISSING, "shop.example"),
        ),
        "cut-off": build(
            "", site_url="http://0.0.0.0:8420", connected=[], cut_off_since_ms=TIME_MS, reachability=no_address
        ),
        "cut-off-server": build(connected=[], cut_off_since_ms=TIME_MS),
        "wrong-url": build(
            reachability=ReachabilityStatus(False, (URL,), problem=Message("Check the DNS record.")),
            relay_client=relayed,
        ),
        "renewal-failed": build(certificate=failing),
        "no-certificate": build(certificate=replace(failing, state=CertificateState.MISSING, expires_at_ms=None)),
        "expired": build(certificate=replace(valid, state=CertificateState.EXPIRED)),
        "over-quota": build(relay_server=structs.replace(base.relay_server, bytes_this_month=50_000 * MIB)),
    }
