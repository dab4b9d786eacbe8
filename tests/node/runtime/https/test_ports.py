"""The HTTP and HTTPS ports of a node that has no certificate yet, or cannot open them."""

from __future__ import annotations

import errno
import socket
import ssl
from pathlib import Path

import aiohttp
import pytest

from coopnode.node.p2p.address_policy import AddressKind
from coopnode.node.p2p.secure_socket import CHANNEL_PATH
from coopnode.node.runtime.https.manager import CertificateManager
from coopnode.node.server.middleware import plain_http
from tests.node.runtime.https.listening import listening_node
from tests.support.pebble import LOCALHOST
from tests.support.ports import find_free_port

pytestmark = pytest.mark.quick


async def test_plain_port_serves_no_page_before_the_first_certificate(tmp_path: Path) -> None:
    http_port, https_port = find_free_port(), find_free_port()
    async with (
        listening_node(tmp_path, http_port, https_port),
        aiohttp.request("GET", f"http://{LOCALHOST}:{http_port}/healthz") as response,
    ):
        assert response.status == 503
        assert "Strict-Transport-Security" not in response.headers


async def test_main_port_redirects_only_browsers_on_the_internet(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(CertificateManager, "ssl_context", ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))
    async with listening_node(tmp_path, find_free_port(), find_free_port()) as node:

        async def get_location(path: str) -> str | None:
            async with aiohttp.request("GET", node.url + path, allow_redirects=False) as response:
                return response.headers["Location"] if response.status == 308 else None

        assert await get_location("/login") is None
        monkeypatch.setattr(plain_http, "classify_ip", lambda _: AddressKind.PUBLIC)
        assert await get_location("/login") == "https://shop.test/login"
        for path in ("/healthz", CHANNEL_PATH, f"/circuit/{bytes(20).hex()}{CHANNEL_PATH}"):
            assert await get_location(path) is None


async def test_missing_permission_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    bind = socket.socket.bind

    def deny_privileged_port(sock: socket.socket, address: tuple[str, int]) -> None:  # even for root
        if 0 < address[1] < 1024:
            raise PermissionError(errno.EACCES, "Permission denied")
        bind(sock, address)

    monkeypatch.setattr(socket.socket, "bind", deny_privileged_port)
    async with listening_node(tmp_path, 80, 443) as node:
        status = await node.certificates.renew(force=True)
    assert "no permission to open port 443. Run it as a system service" in str(status.problem)
    assert status.next_attempt_at_ms is None
    assert not node.context.data_dir.tls.exists(), "no request was made"
