"""The reachability test: fetch this node's public address, and ask other members' nodes to dial it."""

from __future__ import annotations

import asyncio
import socket
import ssl
from http.client import HTTPException

from coopnode.common.config import SETTINGS
from coopnode.common.i18n import Message
from coopnode.common.setting_definitions import SettingSection
from coopnode.node.runtime.connectivity import report as connectivity
from coopnode.node.runtime.connectivity.models import ConnectivityFinding, ConnectivityReport
from coopnode.node.runtime.doctor.network_checks import probe_node
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.storage import Transaction

TESTED_URL_KEY = "tested_public_url"
"""Key in `meta`: the address that led to this node in the latest test."""


async def run_address_test(node: NodeRuntime) -> ConnectivityFinding:
    """Test the address and return what this machine saw. What other members saw is in the connectivity report."""
    if any(SETTINGS[name].section is SettingSection.ADDRESS for name in node.settings.list_pending()):
        text = Message("The saved address settings are not in use yet, so nothing was tested.")
        advice = Message("Restart the node, then test again.")
        return ConnectivityFinding("buyer_access", "restart_needed", "error", text, advice)
    url = node.context.config.public_url
    if not url and (access := (await connectivity.get_report(node)).buyer_access) is not None:
        url = access.url or ""
    url = url or node.local_url
    problem = await asyncio.to_thread(_probe, url, node.context.member_id)
    await node.reachability.recheck_urls()
    await node.write(lambda tx: tx.meta.set(TESTED_URL_KEY, url.encode() if problem is None else None))
    if problem is None:
        text = Message("{url} leads to this shop when it is opened from this machine.", url=url)
        advice = Message("A firewall may still block others. To be sure, open it on a phone that is not on your Wi-Fi.")
        return ConnectivityFinding("buyer_access", "test_passed", "ok", text, advice)
    text = Message("{url} does not lead to this shop when it is opened from this machine.", url=url)
    return ConnectivityFinding("buyer_access", "test_failed", "error", text, problem)


def is_publicly_reachable(tx: Transaction, report: ConnectivityReport) -> bool:
    """Return whether the shop has a public address that other members or the latest test have reached."""
    buyers = report.buyer_access
    peers = report.peer_access
    if buyers is None or peers is None or buyers.url is None or buyers.state not in ("https", "http"):
        return False
    return peers.state in ("direct", "hosted") or tx.meta.get(TESTED_URL_KEY) == buyers.url.encode()


def _probe(url: str, member_id: bytes) -> Message | None:
    """Return why `url` does not lead to this member's node, or None if it does."""
    try:
        if probe_node(url).member == member_id.hex():
            return None
    except socket.gaierror:
        return Message("The name does not resolve. Check its spelling and its DNS record.")
    except ssl.SSLError:
        return Message("Its HTTPS certificate is missing or not trusted.")
    except OSError:
        return Message(
            "Nothing answers there. Check the firewall and the router's port forwarding. Some routers do not allow "
            "this test from inside their own network."
        )
    except (HTTPException, ValueError):
        pass
    return Message("Another website answers there. Check the address, its DNS record and the reverse proxy.")
