"""Tests of the fault-injecting proxy itself."""

from __future__ import annotations

import gc
import hashlib
import os
import random
import socket
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from tests.e2e.fault_proxy import LinkConditions, PartitionMode, ProxyNetwork, find_connection_owner
from tests.e2e.shop_process import wait_until

pytestmark = pytest.mark.e2e


class EchoServer:
    def __init__(self) -> None:
        self.received = 0
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address: tuple[str, int] = self._listener.getsockname()
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            try:
                sock, _ = self._listener.accept()
            except OSError:
                return
            threading.Thread(target=self._echo, args=(sock,), daemon=True).start()

    def _echo(self, sock: socket.socket) -> None:
        with sock:
            try:
                while data := sock.recv(65_536):
                    self.received += len(data)
                    sock.sendall(data)
            except OSError:
                return

    def close(self) -> None:
        self._listener.close()


@pytest.fixture
def echo() -> Iterator[EchoServer]:
    server = EchoServer()
    yield server
    server.close()


@pytest.fixture
def network() -> Iterator[ProxyNetwork]:
    with ProxyNetwork() as proxy_network:
        proxy_network.register_pid("client", os.getpid())
        yield proxy_network


def connect(url: str) -> socket.socket:
    sock = socket.create_connection(("127.0.0.1", int(url.rpartition(":")[2])), timeout=20)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return sock


def receive_exactly(sock: socket.socket, remaining: int) -> bytes:
    parts = []
    while remaining:
        data = sock.recv(min(remaining, 65_536))
        if not data:
            raise EOFError
        parts.append(data)
        remaining -= len(data)
    return b"".join(parts)


def exchange(sock: socket.socket, data: bytes) -> bytes:
    with ThreadPoolExecutor(1) as pool:
        send_future = pool.submit(sock.sendall, data)
        received = receive_exactly(sock, len(data))
        send_future.result()
    return received


@pytest.mark.parametrize(
    "weather",
    [
        LinkConditions(),
        LinkConditions(delay_s=0.02, loss=0.2, retransmit_s=0.002),
        LinkConditions(bytes_per_s=4e6, loss=0.05, retransmit_s=0.001),
    ],
    ids=["fair", "lossy", "narrow"],
)
def test_all_bytes_arrive_once_and_in_order(network: ProxyNetwork, echo: EchoServer, weather: LinkConditions) -> None:
    network.conditions = weather
    data = random.Random(5).randbytes(600_000)
    with connect(network.add_proxy("echo", lambda: echo.address)) as sock:
        received = exchange(sock, data)
        assert network.list_connections() == [("client", "echo")]
    assert hashlib.sha256(received).digest() == hashlib.sha256(data).digest()
    assert (network.stalls > 0) is (weather.loss > 0)
    wait_until(lambda: not network.list_connections(), "the close to propagate to the other side")


def test_latency_and_bandwidth_limits_apply(network: ProxyNetwork, echo: EchoServer) -> None:
    """Checks lower bounds only, since upper bounds depend on the machine."""
    network.conditions = LinkConditions(delay_s=0.05)
    with connect(network.add_proxy("echo", lambda: echo.address)) as sock:
        started = time.monotonic()
        exchange(sock, b"ping")
        assert time.monotonic() - started >= 0.1
        network.conditions = LinkConditions(bytes_per_s=1e6)
        started = time.monotonic()
        exchange(sock, bytes(200_000))
        assert time.monotonic() - started >= 0.2


@pytest.mark.parametrize("breaks", [0.0, 1.0])
def test_reset_rate_resets_connection(network: ProxyNetwork, echo: EchoServer, breaks: float) -> None:
    network.conditions = LinkConditions(reset_rate=breaks)
    with connect(network.add_proxy("echo", lambda: echo.address)) as sock:
        if not breaks:
            assert exchange(sock, b"ping") == b"ping"
            return
        sock.sendall(b"ping")
        with pytest.raises(ConnectionResetError):
            sock.recv(10)
    assert (network.resets, echo.received) == (1, 0)


def test_refusing_partition_resets_and_rejects_connections(network: ProxyNetwork, echo: EchoServer) -> None:
    url = network.add_proxy("echo", lambda: echo.address)
    with connect(url) as sock:
        exchange(sock, b"ping")
        network.partition(["client"], ["echo"], PartitionMode.REFUSE)
        with pytest.raises(ConnectionResetError):
            sock.recv(10)
    with pytest.raises(ConnectionResetError), connect(url) as sock:
        sock.recv(10)
    network.heal()
    with connect(url) as sock:
        assert exchange(sock, b"pong") == b"pong"


def test_blackhole_delivers_held_data_after_healing(network: ProxyNetwork, echo: EchoServer) -> None:
    url = network.add_proxy("echo", lambda: echo.address)
    with connect(url) as sock:
        exchange(sock, b"ping")
        network.partition(["echo"], ["client"], PartitionMode.BLACKHOLE)
        sock.sendall(b"into the dark")
        with connect(url) as late:
            wait_until(lambda: network.blackholed >= 2, "both connections to be blackholed")
            assert echo.received == 4
            network.heal()
            assert receive_exactly(sock, 13) == b"into the dark"
            assert exchange(late, b"pong") == b"pong"


def test_partition_affects_only_named_nodes(network: ProxyNetwork, echo: EchoServer) -> None:
    far, near = (network.add_proxy(name, lambda: echo.address) for name in ("far", "near"))
    network.partition(["client"], ["far"], PartitionMode.REFUSE)
    with connect(near) as sock:
        assert exchange(sock, b"ping") == b"ping"
    network.heal()
    network.block_inbound(["near"])
    with connect(far) as sock:
        assert exchange(sock, b"ping") == b"ping"
    with pytest.raises(ConnectionResetError), connect(near) as sock:
        sock.recv(10)


def test_connection_to_stopped_node_is_reset(network: ProxyNetwork) -> None:
    with pytest.raises(ConnectionResetError), connect(network.add_proxy("nobody", lambda: None)) as sock:
        sock.recv(10)


def test_connection_owner_is_found_by_ports() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as client:
        ports = client.getsockname()[1], listener.getsockname()[1]
        assert find_connection_owner(*ports, [1, os.getpid()], {}) == os.getpid()
        assert find_connection_owner(*ports, [], {}) is None
        assert find_connection_owner(ports[0], ports[0], [os.getpid()], {}) is None
    assert find_connection_owner(*ports, [os.getpid()], {}) is None


def test_partition_rejects_unidentified_callers(network: ProxyNetwork, echo: EchoServer) -> None:
    url = network.add_proxy("echo", lambda: echo.address)
    network.register_pid("client", 1)
    with connect(url) as sock:
        assert exchange(sock, b"ping") == b"ping"
    network.partition(["client"], ["other"], PartitionMode.REFUSE)
    with pytest.raises(ConnectionResetError), connect(url) as sock:
        sock.recv(10)


def test_stopping_closes_connections_that_were_just_accepted() -> None:
    """A leaked socket raises a ResourceWarning, which the test configuration turns into a failure."""
    release = threading.Event()
    with ProxyNetwork() as network:
        port = int(network.add_proxy("shop", lambda: None).rpartition(":")[2])
        network._loop.call_soon_threadsafe(release.wait)
        client = socket.create_connection(("127.0.0.1", port), timeout=30)
        threading.Timer(0.05, release.set).start()  # the loop then sees the connection and the stop request together
    with client, suppress(ConnectionResetError):
        assert client.recv(1) == b""
    del network
    gc.collect()
