"""Socket activation and the guarded listening socket."""

from __future__ import annotations

import os
import socket
from unittest.mock import Mock

import pytest

from coopnode.common.errors import NodeError
from coopnode.node.server import listener
from coopnode.node.server.listener import PortRole

pytestmark = pytest.mark.quick


ANY_LOCAL_PORT = {PortRole.MAIN: ("127.0.0.1", 0)}


def pass_socket(patch: pytest.MonkeyPatch, sock: socket.socket, name: str = "coopnode.socket", pid: int = 0) -> None:
    """Pass a socket to this process as systemd does."""
    patch.setattr(listener, "LISTEN_FDS_START", sock.detach())
    patch.setenv("LISTEN_PID", str(pid or os.getpid()))
    patch.setenv("LISTEN_FDS", "1")
    patch.setenv("LISTEN_FDNAMES", name)


@pytest.mark.parametrize("name", ["coopnode.socket", PortRole.MAIN.restart_name])
def test_inherited_socket_is_adopted_once(monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    free = socket.create_server(("127.0.0.1", 0))
    port = free.getsockname()[1]
    pass_socket(monkeypatch, free, name)
    ((_, taken),) = listener._get_inherited_sockets(ANY_LOCAL_PORT)[PortRole.MAIN]
    with taken:
        assert taken.getsockname()[1] == port
        assert not taken.get_inheritable()
    assert listener._get_inherited_sockets(ANY_LOCAL_PORT) == {}
    assert "LISTEN_FDS" not in os.environ, "child processes must not inherit the variables"


def test_socket_for_another_process_is_ignored(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        pass_socket(monkeypatch, other.dup(), pid=1)
        assert listener._get_inherited_sockets(ANY_LOCAL_PORT) == {}
        os.close(listener.LISTEN_FDS_START)


def test_socket_is_not_reused_after_address_change(monkeypatch: pytest.MonkeyPatch) -> None:
    for host, port in (("127.0.0.1", 1), ("127.0.0.2", 0), ("no such host", 0)):
        pass_socket(monkeypatch, socket.create_server(("127.0.0.1", 0)), PortRole.MAIN.restart_name)
        assert listener._get_inherited_sockets({PortRole.MAIN: (host, port)}) == {}


def test_socket_named_https_by_systemd_is_used_only_while_https_is_on(monkeypatch: pytest.MonkeyPatch) -> None:
    pass_socket(monkeypatch, socket.create_server(("127.0.0.1", 0)), "https")
    inherited = listener._get_inherited_sockets(ANY_LOCAL_PORT | {PortRole.HTTPS: ("", 443)})
    ((name, sock),) = inherited.pop(PortRole.HTTPS)
    assert (name, inherited) == ("https", {})
    address = sock.getsockname()
    pass_socket(monkeypatch, sock, "https")
    assert listener._get_inherited_sockets(ANY_LOCAL_PORT) == {}
    with pytest.raises(ConnectionRefusedError):  # Its descriptor proves nothing, since any thread may reuse it.
        socket.create_connection(address)


def test_non_tcp_socket_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    pass_socket(monkeypatch, socket.socket(socket.AF_UNIX, socket.SOCK_STREAM))
    with pytest.raises(NodeError, match="Check ListenStream"):
        listener._get_inherited_sockets(ANY_LOCAL_PORT)


def _connect(port: socket.socket) -> socket.socket:
    return socket.create_connection(port.getsockname(), 5)


def test_refused_client_is_closed_before_reading() -> None:
    with socket.create_server(("127.0.0.1", 0)) as plain:
        port = listener.FilteringSocket(fileno=plain.detach())
    checked: list[str] = []

    def admit(address: str) -> bool:
        checked.append(address)
        return len(checked) > 2

    port.admit = admit
    with port, _connect(port) as first, _connect(port) as second, _connect(port) as third:
        port.setblocking(False)
        accepted, address = port.accept()
        with accepted:
            assert address == third.getsockname()
            assert [client.recv(1) for client in (first, second)] == [b"", b""]
        assert checked == ["127.0.0.1"] * 3
        with pytest.raises(BlockingIOError):
            port.accept()


def test_accept_yields_between_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(listener, "MAX_ACCEPTS_PER_TICK", 1)
    with socket.create_server(("127.0.0.1", 0)) as plain:
        port = listener.FilteringSocket(fileno=plain.detach())
    with port, _connect(port), _connect(port):
        port.setblocking(False)
        port.accept()[0].close()
        with pytest.raises(BlockingIOError):
            port.accept()
        port.accept()[0].close()


def test_intercepted_connections_count_toward_a_batch(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(listener, "MAX_ACCEPTS_PER_TICK", 2)
    with socket.create_server(("127.0.0.1", 0)) as plain:
        port = listener.FilteringSocket(fileno=plain.detach())
    port.interceptor = interceptor = Mock(intercept=Mock(side_effect=lambda connection, _: not connection.close()))
    with port, _connect(port), _connect(port), _connect(port):
        port.setblocking(False)
        for count in (2, 3):
            with pytest.raises(BlockingIOError):
                port.accept()
            assert interceptor.intercept.call_count == count
