"""The HTTP and HTTPS ports of a node that has no certificate yet, or cannot open them."""

from __future__ import annotations

import errno
import socket
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

import aiohttp
import pytest

from coopnode.common.config import NodeConfig, save_config
from coopnode.common.data_dir import DataDirectory
from coopnode.common.environment import Environment
from coopnode.node.p2p.address_policy import AddressKind
from coopnode.node.p2p.secure_socket import CHANNEL_PATH
from coopnode.node.runtime.https.manager import CertificateManager
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.app import create_runner
from coopnode.node.server.listener import PublicListener
from coopnode.node.server.middleware import plain_http
from coopnode.node.state.context import open_context
from coopnode.shop.notifications import security
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from tests.e2e.shop_process import ShopProcess
from tests.support.pebble import LOCALHOST, find_unused_ports


@asynccontextmanager
async def listening_node(path: Path, http_port: int, https_port: int) -> AsyncIterator[NodeRuntime]:
    data_dir = DataDirectory(ShopProcess.create(path, "anna").home)
    config = NodeConfig(port=0, https="auto", public_url="https://shop.test", https_host=LOCALHOST)
    save_config(data_dir.config, replace(config, http_port=http_port, https_port=https_port))
    context, lock = open_context(data_dir, Environment(now_ms=lambda: 1_800_000_000_000), None)
    node = NodeRuntime(context)
    runner = create_runner(node)
    await runner.setup()
    listener = PublicListener(runner)
    with lock:
        try:
            node.url = await listener.open_from_config(context, node.certificates)
            yield node
        finally:
            await listener.close(keep_sockets=False)
            await runner.cleanup()
            await node.stop()


async def test_plain_port_serves_no_page_before_the_first_certificate(tmp_path: Path) -> None:
    http_port, https_port = find_unused_ports(2)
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
    async with listening_node(tmp_path, *find_unused_ports(2)) as node:

        async def get_location(path: str) -> str | None:
            async with aiohttp.request("GET", node.url + path, allow_redirects=False) as response:
                return response.headers["Location"] if response.status == 308 else None

        assert await get_location("/login") is None
        monkeypatch.setattr(plain_http, "classify_ip", lambda _: AddressKind.PUBLIC)
        assert await get_location("/login") == "https://shop.test/login"
        for path in ("/healthz", CHANNEL_PATH, f"/circuit/{bytes(20).hex()}{CHANNEL_PATH}"):
            assert await get_location(path) is None


async def test_port_in_use_is_reported_once_a_day(tmp_path: Path) -> None:
    with socket.create_server((LOCALHOST, 0)) as other:
        async with listening_node(tmp_path, find_unused_ports(1)[0], other.getsockname()[1]) as node:
            arguments = node.context, "", DeliveryChannel.EMAIL
            (warning,) = await node.read(
                lambda tx: security.get_certificate_warnings(node.certificates, tx, *arguments)
            )
            assert f"probably a web server, is using port {other.getsockname()[1]}" in warning.body["text"]
            await node.write(security.mark_warning_sent, node.context, warning.notification_id, DeliveryChannel.EMAIL)
            assert (
                await node.read(lambda tx: security.get_certificate_warnings(node.certificates, tx, *arguments)) == []
            )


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
