"""Nodes in separate network namespaces, with real packet loss, partitions and firewalls."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from types import MappingProxyType

import pytest

from tests.e2e.moving_shops import (
    buy,
    create_sheet,
    get_connectivity,
    list_skus,
    lose_disk,
    restore,
    wait_for_backup,
    wait_for_full_mesh,
    wait_for_order,
)
from tests.e2e.namespaces import VirtualBridge, VirtualHost, get_skip_reason
from tests.e2e.network_checks import (
    add_listing,
    assert_full_participation,
    assert_no_misbehavior,
    count_search_results,
    get_connected_peers,
)
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_for_sync, wait_until

pytestmark = pytest.mark.e2e
PORT = 8420
EXAMPLES = Path(__file__).resolve().parents[2] / "examples" / "proxy"
StartOnHosts = Callable[..., tuple[list[ShopProcess], list[VirtualHost]]]


@pytest.fixture
def bridge(request: pytest.FixtureRequest) -> Iterator[VirtualBridge]:
    """The Internet, or a network whose prefix is the parameter."""
    skip_reason = get_skip_reason()
    if skip_reason is not None:
        pytest.skip(skip_reason)
    virtual_bridge = VirtualBridge(request.param) if hasattr(request, "param") else VirtualBridge()
    yield virtual_bridge
    virtual_bridge.close()


@pytest.fixture
def start_on_hosts(bridge: VirtualBridge, tmp_path: Path) -> Iterator[StartOnHosts]:
    """Return a factory that starts each node on its own host. `hidden` maps names to unreachable listen addresses."""
    shops: list[ShopProcess] = []

    def make(
        *names: str, hidden: Mapping[str, str] = MappingProxyType({})
    ) -> tuple[list[ShopProcess], list[VirtualHost]]:
        hosts = [bridge.add_host() for _ in names]
        for name, host in zip(names, hosts, strict=True):
            listen_address = hidden.get(name, host.address)
            shop = ShopProcess.create(tmp_path, name, host=listen_address, port=PORT)
            shop.namespace = host
            shops.append(shop)
        start_all(shops)
        return shops, hosts

    yield make
    for shop in shops:
        shop.kill()


def test_drop_rules_lose_packets(bridge: VirtualBridge) -> None:
    sender = bridge.add_host()
    receiver = bridge.add_host()

    def count_ping_replies(number: int) -> int:
        command = ["ping", "-q", "-c", str(number), "-i", "0.005", "-W", "1", receiver.address]
        words = subprocess.run(
            [*sender.command_prefix, *command], capture_output=True, text=True, check=False
        ).stdout.split()
        return int(words[words.index("received,") - 1])

    if subprocess.run(["which", "ping"], capture_output=True, check=False).returncode != 0:
        pytest.skip("requires 'ping' from the iputils-ping package")
    assert count_ping_replies(20) == 20
    assert receiver.count_dropped() == 0
    receiver.drop_one_in(2)
    received = count_ping_replies(200)
    assert 0 < received < 200
    assert receiver.count_dropped() == 200 - received
    receiver.drop("ip", "saddr", sender.address)
    assert count_ping_replies(5) == 0
    receiver.clear_rules()
    assert count_ping_replies(20) == 20


def test_double_nat_masquerades_outbound_connections(bridge: VirtualBridge) -> None:
    server = bridge.add_host()
    carrier = bridge.add_router("100.64.0")
    client = carrier.add_router().add_host()
    server_script = (
        "import socket; port = socket.create_server(('', 80)); print(flush=True); print(port.accept()[1][0])"
    )
    with subprocess.Popen(
        [*server.command_prefix, sys.executable, "-c", server_script], stdout=subprocess.PIPE, text=True
    ) as listener:
        try:
            assert listener.stdout is not None
            listener.stdout.readline()
            client.run(sys.executable, "-c", f"import socket; socket.create_connection(('{server.address}', 80), 30)")
            assert listener.stdout.readline().strip() == carrier.address
        finally:
            listener.kill()


@pytest.mark.parametrize("defended", [True, False])
def test_nftables_example_limits_connections_per_client(bridge: VirtualBridge, defended: bool) -> None:
    server = bridge.add_host()
    client = bridge.add_host()
    if defended:
        server.run("nft", "-f", str(EXAMPLES / "coopnode.nft"))
    server_script = "import socket; port = socket.create_server(('', 80), backlog=500); print(flush=True); input()"
    client_script = f"""
import socket
held = [socket.create_connection(("{server.address}", 80), 30) for _ in range(200)]
try:
    held.append(socket.create_connection(("{server.address}", 80), {0.1 if defended else 30}))
except TimeoutError:
    pass
print(len(held))
"""
    with subprocess.Popen(
        [*server.command_prefix, sys.executable, "-c", server_script], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as listener:
        assert listener.stdout is not None
        listener.stdout.readline()
        assert int(client.run(sys.executable, "-c", client_script)) == (200 if defended else 201)
        listener.communicate(b"\n")


def test_three_hosts_converge_after_packet_loss_and_partition(start_on_hosts: StartOnHosts) -> None:
    shops, hosts = start_on_hosts("ash", "birch", "cedar")
    for host in hosts:
        host.drop_one_in(20)
    create_coop(shops)
    for shop in shops:
        add_listing(shop, "before")
    wait_for_sync(shops)
    # Silently drop all traffic to and from the third host.
    lost = sum(host.count_dropped() for host in hosts)
    assert lost > 0
    for host in hosts[:2]:
        host.drop("ip", "saddr", hosts[2].address)
        hosts[2].drop("ip", "saddr", host.address)
    for shop in shops:
        add_listing(shop, "meanwhile")
    wait_until(
        lambda: [count_search_results(shop, "meanwhile") for shop in shops] == [2, 2, 1],
        "each side to make progress on its own",
    )
    for host in hosts:
        host.clear_rules()
        host.drop_one_in(20)
    wait_for_sync(shops)
    for shop in shops:
        wait_until(lambda shop=shop: count_search_results(shop, "meanwhile") == 3, "all listings")  # type: ignore[misc]
    assert_no_misbehavior(shops, were_cut_off=True)


def test_hosts_behind_nat_participate_fully(start_on_hosts: StartOnHosts) -> None:
    # One listens on all interfaces but advertises no address. The other keeps the default, loopback only.
    shops, hosts = start_on_hosts("ash", "birch", "cedar", hidden={"birch": "0.0.0.0", "cedar": "127.0.0.1"})
    for host in hosts[1:]:
        host.block_inbound_connections()
    create_coop(shops)
    assert_full_participation(shops, shops[1:])
    addressed_members = {address["member"] for address in shops[0].rpc("peers")["addresses"]}
    assert addressed_members.isdisjoint(shop.rpc("status")["member"] for shop in shops[1:])
    wait_until(lambda: all(len(get_connected_peers(shop)) == 2 for shop in shops), "a circuit between the two")


@pytest.mark.parametrize("bridge", ["192.168.1"], indirect=True)
@pytest.mark.on_file  # Members keep no backup of a PostgreSQL database.
def test_member_behind_a_firewall_on_the_same_network_takes_a_relay(start_on_hosts: StartOnHosts) -> None:
    """It advertises its local address and connects to the other member, who cannot connect to it."""
    shops, hosts = start_on_hosts("ash", "birch")
    ash, birch = shops
    hosts[1].block_inbound_connections()
    create_coop(shops)
    birch.rpc("stock.add", sku="1", listing={"title": "Butter", "price_minor": 250, "currency": "EUR"})
    wait_until(lambda: get_connectivity(birch)["peer_access"]["state"] == "relayed", "birch to take a relay")
    assert "Check the firewall" in birch.try_cli("doctor").stdout
    assert get_connectivity(ash)["peer_access"]["state"] == "local"
    wait_for_sync(shops)
    wait_for_order(ash, buy(ash, "birch", "1"))
    wait_for_backup(ash, 1)


@pytest.mark.timeout(300)
@pytest.mark.on_file  # Members keep no backup of a PostgreSQL database.
def test_coop_behind_routers_survives_its_only_reachable_members_accidents(
    bridge: VirtualBridge, tmp_path: Path
) -> None:
    server = bridge.add_host()
    server.run("ip", "route", "add", "default", "dev", "eth0")  # by which the node finds its own address
    hub, birch, cedar = shops = [
        ShopProcess.create(tmp_path, "ash", host="0.0.0.0", port=PORT),
        ShopProcess.create(tmp_path, "birch", port=PORT),
        ShopProcess.create(tmp_path, "cedar", port=PORT),
    ]
    hub.namespace = server
    for shop in (birch, cedar):
        shop.namespace = bridge.add_router().add_host()
    sheet = create_sheet(hub)
    try:
        start_all(shops)
        create_coop(shops)
        wait_for_full_mesh(shops)

        # It loses its disk, and its operator has only the sheet.
        hub.rpc("stock.add", sku="1", listing={"title": "Bread"})
        wait_for_backup(hub, 2)
        lose_disk(hub)
        restore(hub, sheet)
        assert list_skus(hub) == ["1"]
        hub.start()
        wait_for_full_mesh(shops)
        hub.rpc("stock.add", sku="3", listing={"title": "Rolls", "price_minor": 50, "currency": "EUR"})
        wait_for_sync(shops)

        # It is off, and a member behind a router restarts and sells at the counter. Another orders from it.
        hub.stop()
        birch.stop()
        birch.start()
        birch.rpc("stock.add", sku="2", listing={"title": "Butter", "price_minor": 250, "currency": "EUR"})
        sale = birch.cli_json("order", "create", "2=1", "--paid", "--handed-over")
        assert [order["id"] for order in birch.cli_json("order", "list", "--status", "paid")["orders"]] == [sale["id"]]
        waiting = buy(cedar, "ash", "3")

        # It comes back at another address.
        address = bridge.reassign_address(server)
        server.run("ip", "route", "add", "default", "dev", "eth0")
        hub.start()
        link = wait_until(lambda: get_connectivity(hub)["address_change"], "the move to be noticed")["link"]
        assert link == f"http://{address}:{PORT}"
        for shop in (birch, cedar):
            shop.cli("coop", "join", link)
        wait_for_full_mesh(shops)
        assert get_connectivity(hub)["address_change"] is None
        wait_for_sync(shops)

        # Orders and backups find it there, and pass through it.
        wait_for_order(cedar, waiting)
        wait_for_order(cedar, buy(cedar, "birch", "2"))
        for shop in shops:
            wait_for_backup(shop, 2)
    finally:
        for shop in shops:
            shop.kill()
