"""Storefronts on their own domains, with certificates from Pebble, for a node's member and for hosted members."""

from __future__ import annotations

import socket
import ssl
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.servers import pebble as pebble
from tests.e2e.shop_process import ShopProcess, wait_until
from tests.support.pebble import LOCALHOST, TERMS_URL, PebbleAuthority

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]


def fetch(pebble: PebbleAuthority, domain: str, path: str = "/") -> tuple[int, str]:
    """Request a page over HTTPS, verifying that the certificate is for *domain*."""
    tls = ssl.create_default_context(cafile=pebble.root_pem)
    with closing(HTTPConnection(domain, pebble.https_port)) as connection:
        connection.sock = tls.wrap_socket(
            socket.create_connection((LOCALHOST, pebble.https_port)), server_hostname=domain
        )
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()


def wait_for_state(shop: ShopProcess, key: str, state: str) -> Any:
    def get_status() -> Any:
        return shop.rpc("storefront.show", storefront=key)["domain_status"]

    wait_until(lambda: get_status()["state"] == state, f"the domain of {key} to be {state}")
    return get_status()


def add_tenant(host: ShopProcess, name: str) -> ShopProcess:
    host.cli("host", "add", name)
    tenant = ShopProcess(host.home / "hosted" / name)
    wait_until(lambda: tenant.get_status()["publication"]["state"] == "ready", f"{name} to be admitted")
    return tenant


def test_each_domain_gets_its_certificate_and_storefront(pebble: PebbleAuthority, tmp_path: Path) -> None:
    url = f"https://{LOCALHOST}:{pebble.https_port}"
    host = ShopProcess.create(
        tmp_path, "mill", https="auto", public_url=url, acme_accepted_terms=TERMS_URL, **pebble.node_settings
    )
    host.command_prefix = pebble.command_prefix
    try:
        host.start()
        wait_until(lambda: "Obtained a certificate" in (host.home / "log.txt").read_text(), "the first certificate")
        host.cli("coop", "create", "Test co-op", "--charter", "fast")
        blog = add_tenant(host, "blog")
        rival = add_tenant(host, "another")
        host.cli("storefront", "set", "Mill Lane", "--domain", "lane.test")
        host.cli("storefront", "set", "Blocked", "--domain", "blocked.test")
        rival.cli("storefront", "set", "Copy", "--domain", "bread.test")
        blog.cli("storefront", "set", "Bread School", "--domain", "bread.test")
        host.cli("host", "start", "blog", "--domains", "bread.test")
        wait_for_state(host, "mill-lane", "active")
        wait_for_state(blog, "bread-school", "active")
        assert "does not issue certificates" in str(wait_for_state(host, "blocked", "failed"))
        wait_for_state(rival, "copy", "needs_host_approval")

        host.stop()
        pebble.stop()
        host.start()  # The certificates and the owner of each domain survive a restart.
        for domain, name in (("lane.test", "Mill Lane"), ("bread.test", "Bread School")):
            for path in ("/", "/cart"):
                status, page = fetch(pebble, domain, path)
                assert (status, f"<bdi>{name}</bdi>" in page, 'href="/at/' in page) == (200, True, False)
            assert fetch(pebble, domain, "/login")[0] == 421
        with closing(HTTPConnection(LOCALHOST, pebble.http_port)) as connection:
            connection.request("GET", "/cart", headers={"Host": "bread.test"})
            assert connection.getresponse().headers["Location"] == f"https://bread.test:{pebble.https_port}/cart"
        with pytest.raises(ssl.SSLCertVerificationError):
            fetch(pebble, "unknown.test")
        host.stop()
        assert "Traceback" not in (host.home / "log.txt").read_text()
    finally:
        host.kill()
