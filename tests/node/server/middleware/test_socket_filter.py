"""The BPF socket filter drops blocked clients in the kernel. Each test has a control without the block."""

from __future__ import annotations

import errno
import socket
import sys

import pytest

from coopnode.node.server.middleware import socket_filter

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="socket filters require Linux")
OTHER_CLIENTS = [
    "192.0.2.1",
    *(f"2001:0db8:0000:{number:04x}" for number in range(2 * socket_filter.MAX_BLOCKED_CLIENTS)),
]
"""More addresses than fit into one filter."""


@pytest.mark.parametrize(
    ("bind_address", "client"), [("127.0.0.1", "127.0.0.1"), ("::1", "0000:0000:0000:0000"), ("::", "127.0.0.1")]
)
@pytest.mark.parametrize("defended", [True, False])
def test_blocked_client_never_reaches_the_backlog(bind_address: str, client: str, defended: bool) -> None:
    try:
        server = socket.create_server(
            (bind_address, 0), family=socket.AF_INET6 if ":" in bind_address else socket.AF_INET
        )
        if bind_address == "::":
            server.close()
            server = socket.create_server((bind_address, 0), family=socket.AF_INET6, dualstack_ipv6=True)
    except OSError:
        pytest.skip("kernel: this machine has no IPv6")
    port_number = server.getsockname()[1]
    target = "127.0.0.1" if bind_address == "::" else bind_address
    with server:
        socket_filter.set_blocked_clients(server, [client, *OTHER_CLIENTS] if defended else OTHER_CLIENTS)
        first = socket.socket(socket.AF_INET6 if ":" in target else socket.AF_INET)
        first.setblocking(not defended)
        first.connect_ex((target, port_number))
        source = first.getsockname()[1]
        first.close()
        socket_filter.set_blocked_clients(server, [])
        with socket.create_connection((target, port_number), 20) as second, server.accept()[0] as accepted:
            assert accepted.getpeername()[1] == (second.getsockname()[1] if defended else source)


class NoMemorySocket(socket.socket):
    """A socket for which the kernel cannot allocate another filter."""

    def setsockopt(self, level: int, name: int, value: int | bytes) -> None:  # type: ignore[override]
        if isinstance(value, bytes):
            raise OSError(errno.ENOMEM, "Cannot allocate memory")
        super().setsockopt(level, name, value)


def test_failed_filter_update_unblocks_all_clients() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server, NoMemorySocket(fileno=server.dup().detach()) as full:
        socket_filter.set_blocked_clients(server, ["127.0.0.1"])
        socket_filter.set_blocked_clients(full, ["192.0.2.1"])
        with socket.create_connection(server.getsockname(), 20) as client, server.accept()[0] as accepted:
            assert accepted.getpeername() == client.getsockname()
