"""Nodes behind NAT routers that run miniupnpd."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Literal

import pytest

from coopnode.common.config import load_config
from coopnode.protocol.governance import statements
from tests.e2e.namespaces import MINIUPNPD, MINIUPNPD_SKIP_REASON, VirtualBridge, VirtualHost, get_skip_reason
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_until

pytestmark = pytest.mark.e2e
PORT = 8420
TIMEOUT_S = 120
MappingProtocol = Literal["pcp", "nat-pmp", "upnp"]
AddShop = Callable[..., ShopProcess]
STATUS_SCRIPT = """
import http.client, sys
for path in sys.argv[3:]:
    connection = http.client.HTTPConnection(sys.argv[1], int(sys.argv[2]), timeout=30)
    connection.request("GET", path, headers={"Host": "localhost", "X-Forwarded-For": "127.0.0.1"})
    print(connection.getresponse().status)
"""
UPNP_SCRIPT = """
import asyncio
from coopnode.node.p2p.reachability import gateway
from coopnode.node.p2p.reachability import upnp
gateway.RETRANSMIT_TIMEOUTS_S = (0.25,) * 240  # miniupnpd may still be starting
print(asyncio.run(upnp.UpnpClient(gateway.find_gateway_route(), 8420).add_mapping(8420, 600)).url)
"""


@pytest.fixture
def internet() -> Iterator[VirtualBridge]:
    if skip_reason := get_skip_reason():
        pytest.skip(skip_reason)
    bridge = VirtualBridge()
    yield bridge
    bridge.close()


@pytest.fixture
def add_shop(internet: VirtualBridge, tmp_path: Path) -> Iterator[AddShop]:
    shops: list[ShopProcess] = []

    def add(name: str, machine: VirtualHost, **settings: Any) -> ShopProcess:
        shops.append(ShopProcess.create(tmp_path, name, port=PORT, **settings))
        shops[-1].namespace = machine
        return shops[-1]

    yield add
    for shop in shops:
        shop.kill()


def get_advertised_urls(observer: ShopProcess) -> dict[str, list[str]]:
    """Return the endpoints in the contact statements that a node has, by member name."""
    rows = observer.query_rows("SELECT topic, data FROM gossip_items WHERE topic IS NOT NULL")
    contacts = [statements.decode_statement(bytes(data)) for topic, data in rows if bytes(topic) == b"contact"]
    return {contact.fields["name"]: contact.fields["endpoints"] for contact in contacts}


def get_statuses(client: VirtualHost, address: str, *paths: str) -> list[int]:
    return [
        int(status) for status in client.run(sys.executable, "-c", STATUS_SCRIPT, address, str(PORT), *paths).split()
    ]


def wait_for_log(shop: ShopProcess, text: str) -> None:
    wait_until(lambda: text in (shop.home / "log.txt").read_text(), f"{shop.home.name} to log '{text}'", TIMEOUT_S)


@pytest.mark.skipif(MINIUPNPD is None, reason=MINIUPNPD_SKIP_REASON)
@pytest.mark.parametrize(
    "protocols",
    [("nat-pmp", "pcp", "upnp"), ("upnp", "nat-pmp", "pcp")],
    ids="-".join,
)
def test_shops_behind_routers_form_a_coop_and_recover(
    internet: VirtualBridge, add_shop: AddShop, protocols: tuple[MappingProtocol, ...]
) -> None:
    routers = [internet.add_router() for _ in range(4)]
    machines = [router.add_host() for router in routers]
    for router, protocol in zip(routers[:3], protocols, strict=True):
        router.start_miniupnpd(protocol)
    routers[3].start_miniupnpd("pcp", reported_address="11.0.0.99")
    names = ("ash", "birch", "cedar", "deceived")
    shops = [add_shop(name, machine, port_mapping="on") for name, machine in zip(names, machines, strict=True)]

    def wait_for_verified_urls() -> None:
        expected = {name: [f"http://{router.address}:{PORT}"] for name, router in zip(names, routers, strict=True)}
        expected["deceived"] = []
        wait_until(lambda: get_advertised_urls(shops[0]) == expected, "verified addresses", TIMEOUT_S)

    # The founder's invitation has an address that nobody has verified.
    start_all(shops)
    wait_for_log(shops[0], "The router forwards")
    create_coop(shops)
    wait_for_log(shops[3], "Other members cannot reach this node at http://11.0.0.99")
    wait_for_verified_urls()
    for shop, protocol in zip(shops[:3], protocols, strict=True):
        assert f"to this node ({protocol})" in (shop.home / "log.txt").read_text().lower()

    # Neither the Internet nor the LAN gets anything but the channel, which wants a WebSocket.
    outsider = internet.add_host()
    paths = ("/", "/login", "/metrics", "/api/v1/status", "/gossip/v1")
    assert get_statuses(outsider, routers[0].address, *paths) == [403, 403, 403, 403, 400]
    assert get_statuses(routers[0].add_host(), machines[0].address, *paths) == [403, 403, 403, 403, 400]
    assert get_statuses(machines[0], "127.0.0.1", "/", "/login", "/api/v1/status") == [200, 200, 200]

    # The honest routers restart, and all but the first come back with another address.
    for router, protocol in zip(routers[:3], protocols, strict=True):
        router.stop_miniupnpd()
        if router is not routers[0]:
            router.change_address()
        router.start_miniupnpd(protocol)
    wait_until(routers[0].list_mappings, "the mapping to be restored", TIMEOUT_S)
    wait_for_verified_urls()
    for router in routers[:3]:
        assert get_statuses(outsider, router.address, "/gossip/v1") == [400]

    for shop, router in zip(shops, routers, strict=True):
        assert router.list_mappings()
        shop.stop()
        assert router.list_mappings() == []


@pytest.mark.skipif(MINIUPNPD is None, reason=MINIUPNPD_SKIP_REASON)
def test_second_machine_behind_a_upnp_router_gets_another_port(internet: VirtualBridge) -> None:
    router = internet.add_router()
    machines = [router.add_host(), router.add_host()]
    router.start_miniupnpd("upnp")
    urls = [machine.run(sys.executable, "-c", UPNP_SCRIPT).strip() for machine in machines]
    assert urls == [f"http://{router.address}:8420", f"http://{router.address}:8421"]


def test_public_ipv6_address_is_advertised_once_verified(internet: VirtualBridge, add_shop: AddShop) -> None:
    if not Path("/proc/sys/net/ipv6").exists():
        pytest.skip("kernel: IPv6 is disabled")
    machines = [internet.add_host(), internet.add_host()]
    for number, machine in enumerate(machines, 1):
        machine.run("ip", "address", "add", f"2a00::{number}/64", "dev", "eth0", "nodad")
        machine.run("ip", "-6", "route", "add", "default", "dev", "eth0")
    shops = [add_shop("ash", machines[0], port_mapping="on"), add_shop("birch", machines[1], host="::")]
    start_all(shops)
    create_coop(shops)
    expected = {"ash": [f"http://[2a00::1]:{PORT}"], "birch": [f"http://[2a00::2]:{PORT}"]}
    wait_until(lambda: get_advertised_urls(shops[0]) == expected, "verified addresses", TIMEOUT_S)


def test_operator_is_asked_once_and_only_on_a_terminal(internet: VirtualBridge, add_shop: AddShop) -> None:
    machine = internet.add_host()
    shop = add_shop("ash", machine)

    def run_on_terminal(answer: bytes) -> str:
        """Run the node until it is up, and return what it has written to the terminal."""
        terminal, device = os.openpty()
        command = [*machine.command_prefix, "setsid", "--ctty", sys.executable, "-m", "coopnode"]
        with os.fdopen(terminal, "r+b", buffering=0) as screen, os.fdopen(device, "rb") as keyboard:
            screen.write(answer)
            shop.process = subprocess.Popen(
                [*command, "--home", str(shop.home), "run"], stdin=keyboard, stdout=keyboard, stderr=keyboard
            )
            keyboard.close()  # so that reading fails if the node exits
            text = b""
            while b"is running" not in text:
                text += screen.read(4096)
            assert get_statuses(machine, machine.address, "/") == [403]
            shop.kill()
        return text.decode()

    shop.start()
    with pytest.raises(RuntimeError, match="ConnectionRefusedError"):
        get_statuses(machine, machine.address, "/")
    shop.stop()
    assert load_config(shop.home / "config.toml").port_mapping == "ask"
    assert "Ask the router to open a port?" in run_on_terminal(b"y\n")
    assert "Ask the router" not in run_on_terminal(b"n\n")
