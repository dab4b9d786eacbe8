"""A node that serves HTTPS itself, against Pebble. tests/browser/test_https.py covers turning it on and ordering."""

from __future__ import annotations

import socket
import ssl
import sys
from collections.abc import Iterator
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from pathlib import Path

import pytest

from tests.e2e.background_load import background_load, wait_for_responses
from tests.e2e.namespaces import MINIUPNPD, MINIUPNPD_SKIP_REASON, VirtualBridge, get_skip_reason
from tests.e2e.servers import MailServer
from tests.e2e.shop_process import ShopProcess, create_coop, start_all, wait_until, write_stock_csv
from tests.support.pebble import DOWNLOAD_SCRIPT, LOCALHOST, TERMS_URL, PebbleAuthority, running_pebble

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]


@pytest.fixture
def shops(tmp_path: Path, pebble: PebbleAuthority, mail: MailServer) -> Iterator[list[ShopProcess]]:
    """Two stopped nodes. One has HTTPS but no domain name. The other advertises no address, and so must dial."""
    anna = ShopProcess.create(
        tmp_path,
        "anna",
        https="auto",
        public_url=f"https://{LOCALHOST}:{pebble.https_port}",
        acme_accepted_terms=TERMS_URL,
        email="anna@shop.test",
        smtp_server=f"{LOCALHOST}:{mail.port}",
        **pebble.node_settings,
    )
    shops = [anna, ShopProcess.create(tmp_path, "bert", host="0.0.0.0")]
    with ExitStack() as stack:
        for shop in shops:
            shop.command_prefix = pebble.command_prefix
            stack.callback(shop.kill)
        yield shops


def get_served_certificate(port: int, tls: ssl.SSLContext) -> bytes | None:
    with (
        socket.create_connection((LOCALHOST, port), 60) as raw,
        tls.wrap_socket(raw, server_hostname=LOCALHOST) as sock,
    ):
        return sock.getpeercert(binary_form=True)


def request_plain(port: int, method: str, path: str) -> tuple[int, str | None]:
    with closing(HTTPConnection(LOCALHOST, port, timeout=60)) as connection:
        connection.request(method, path, headers={"Host": "evil.example"})
        with connection.getresponse() as response:
            return response.status, response.headers["Location"]


def test_https_survives_renewal_restart_and_an_unreachable_authority(
    shops: list[ShopProcess], pebble: PebbleAuthority, mail: MailServer, tmp_path: Path
) -> None:
    anna, bert = shops
    start_all(shops)
    url = f"https://{LOCALHOST}:{pebble.https_port}"
    tls = ssl.create_default_context(cafile=pebble.root_pem)
    wait_until(lambda: "Obtained a certificate" in (anna.home / "log.txt").read_text(), "the first certificate")
    first = get_served_certificate(pebble.https_port, tls)

    # The plain port serves no page and redirects only to the configured address.
    assert request_plain(pebble.http_port, "GET", "/admin?a=%20b") == (308, f"{url}/admin?a=%20b")
    assert request_plain(pebble.http_port, "POST", "/login") == (308, f"{url}/login")
    assert request_plain(pebble.http_port, "GET", "/.well-known/acme-challenge/unknown") == (404, None)

    # A peer joins and replicates over wss.
    create_coop(shops)
    anna.cli("stock", "import", str(write_stock_csv(tmp_path / "stock.csv", 30)))
    wait_until(lambda: bert.get("/api/v1/listings?q=oak")["total"] == 30, "the listings to arrive")
    assert bert.query_rows("SELECT DISTINCT url FROM peer_addresses") == [(url,)]

    with background_load(url, tls) as stats:
        wait_for_responses(stats)
        assert anna.cli_json("https", "renew", "--force")["state"] == "valid"
        second = get_served_certificate(pebble.https_port, tls)
        assert second != first
        wait_for_responses(stats)
        assert not any("certificate" in text for text in mail.texts)

        pebble.stop()
        failed = anna.try_cli("https", "renew", "--force")
        assert (failed.returncode, "does not respond" in failed.stderr) == (1, True), failed.stderr
        anna.cli("restart")
        wait_for_responses(stats)
    assert stats.failures == []
    assert get_served_certificate(pebble.https_port, tls) == second
    warning = wait_until(lambda: [text for text in mail.texts if "certificate" in text], "the warning")[0]
    assert "Check this machine's internet connection" in warning
    assert "The current certificate is valid until" in warning
    anna.stop()
    assert "Traceback" not in (anna.home / "log.txt").read_text()


def test_failed_change_of_address_is_undone(
    shops: list[ShopProcess], pebble: PebbleAuthority, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna = shops[0].start()
    monkeypatch.setenv("REQUESTS_CA_BUNDLE", str(pebble.server_pem))
    tls = ssl.create_default_context(cafile=pebble.root_pem)
    wait_until(lambda: "Obtained a certificate" in (anna.home / "log.txt").read_text(), "the first certificate")
    settings = (anna.home / "config.toml").read_text()
    certificate = get_served_certificate(pebble.https_port, tls)
    failed = anna.try_cli("https", "enable", "127.0.0.5")  # the node does not listen there
    assert (failed.returncode, "previous settings have been restored" in failed.stderr) == (1, True), failed.stderr
    assert (anna.home / "config.toml").read_text() == settings
    assert get_served_certificate(pebble.https_port, tls) == certificate
    anna.cli("https", "disable")
    assert anna.cli_json("status")["connectivity"]["certificate"]["state"] == "off"


@pytest.mark.skipif(MINIUPNPD is None, reason=MINIUPNPD_SKIP_REASON)
def test_router_forwards_the_http_and_https_ports(tmp_path: Path) -> None:
    if skip_reason := get_skip_reason():
        pytest.skip(skip_reason)
    with ExitStack() as stack:
        internet = stack.enter_context(closing(VirtualBridge()))
        outsider = internet.add_host()
        router = internet.add_router()
        pebble = stack.enter_context(running_pebble(tmp_path / "pebble", outsider.address, outsider.command_prefix))
        router.start_miniupnpd("pcp")
        wait_until(lambda: ":5351" in router.run("ss", "--udp", "--all", "--numeric"), "the router to listen")
        shop = ShopProcess.create(
            tmp_path,
            "anna",
            https="auto",
            port_mapping="on",
            public_url=f"https://{router.address}",
            http_port=8080,
            https_port=8443,
            acme_directory_url=pebble.directory_url,
            acme_accepted_terms=TERMS_URL,
        )
        shop.command_prefix = [*router.add_host().command_prefix, *pebble.command_prefix]
        stack.callback(shop.kill)
        shop.start()
        assert shop.rpc("https.renew")["problem"] is None
        # The request is redirected from port 80 to port 443.
        outsider.run(sys.executable, "-c", DOWNLOAD_SCRIPT, f"http://{router.address}/healthz", str(pebble.root_pem))
        assert len(router.list_mappings()) == 2
        shop.stop()
        assert router.list_mappings() == []
