"""Pebble, Let's Encrypt's test certificate authority, with its DNS server. Challenges are really validated."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import urllib.request
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from tests.e2e.shop_process import wait_until
from tests.support.ports import find_free_port

LOCALHOST = "127.0.0.1"
TERMS_URL = "data:text/plain,Do%20what%20thou%20wilt"
"""The terms of service in Pebble's directory."""
DOWNLOAD_SCRIPT = """
import ssl, sys, urllib.request
print(urllib.request.urlopen(sys.argv[1], context=ssl.create_default_context(cafile=sys.argv[2])).read().decode())
"""


def create_self_signed_pem(address: str = LOCALHOST) -> bytes:
    """Return a key and a self-signed certificate for an IP address."""
    key = ec.generate_private_key(ec.SECP256R1())
    now = datetime.now(UTC)
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "test server")])
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), 1, now - timedelta(days=1), now + timedelta(days=30))
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ip_address(address))]), critical=False)
        .sign(key, hashes.SHA256())
    )
    pem = serialization.Encoding.PEM
    key_pem = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    return key_pem + certificate.public_bytes(pem)


class PebbleAuthority:
    """A certificate authority that resolves every name to 127.0.0.1 and validates challenges on `http_port`.

    With `namespace_prefix` it runs in a network namespace, listens on `address` and validates on port 80.
    """

    def __init__(self, path: Path, address: str, namespace_prefix: Sequence[str]) -> None:
        self._path = path
        self._address = address
        self._namespace_prefix = namespace_prefix
        self._acme_port, self._admin_port, self._dns_port, self._dns_admin_port, self.http_port, self.https_port = [
            find_free_port() for _ in range(6)
        ]
        self.directory_url = f"https://{address}:{self._acme_port}/dir"
        self.server_pem = path / "server.pem"
        """The certificate of the authority's own API."""
        self.root_pem = path / "root.pem"
        """The root of the certificates that it issues."""
        self._processes: list[subprocess.Popen[bytes]] = []

    @property
    def node_settings(self) -> dict[str, Any]:
        """The settings that make a node use this authority once HTTPS is on."""
        return {
            "https_host": LOCALHOST,
            "http_port": self.http_port,
            "https_port": self.https_port,
            "acme_directory_url": self.directory_url,
        }

    @property
    def command_prefix(self) -> list[str]:
        """Makes a node trust the authority's API and the certificates that it issues."""
        return ["env", f"REQUESTS_CA_BUNDLE={self.server_pem}", f"SSL_CERT_FILE={self.root_pem}"]

    def start(self) -> None:
        """Start both servers and download the root certificate."""
        self.server_pem.write_bytes(create_self_signed_pem(self._address))
        config = {
            "listenAddress": f"{self._address}:{self._acme_port}",
            "managementListenAddress": f"{self._address}:{self._admin_port}",
            "certificate": str(self.server_pem),
            "privateKey": str(self.server_pem),
            "httpPort": 80 if self._namespace_prefix else self.http_port,
            "domainBlocklist": ["blocked.test"],
        }
        (self._path / "config.json").write_text(json.dumps({"pebble": config}))
        dns = f"{LOCALHOST}:{self._dns_port}"
        unused = ("-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6=")
        self._launch("pebble-challtestsrv", f"-dns01={dns}", f"-management={LOCALHOST}:{self._dns_admin_port}", *unused)
        self._launch("pebble", "-strict", f"-config={self._path / 'config.json'}", f"-dnsserver={dns}")
        for port in (self._dns_port, self._dns_admin_port, self._acme_port, self._admin_port):
            wait_until(lambda port=port: self._is_listening(port), "Pebble to start")  # type: ignore[misc]
        url = f"https://{self._address}:{self._admin_port}/roots/0"
        command = [*self._namespace_prefix, sys.executable, "-c", DOWNLOAD_SCRIPT, url, str(self.server_pem)]
        self.root_pem.write_bytes(subprocess.check_output(command))

    def stop(self) -> None:
        """Stop both servers."""
        while self._processes:
            process = self._processes.pop()
            process.kill()
            process.wait()

    def set_address(self, host: str, address: str) -> None:
        """Replace the A record of `host`."""
        body = json.dumps({"host": host, "addresses": [address]}).encode()
        for action in ("clear-a", "add-a"):
            urllib.request.urlopen(f"http://{LOCALHOST}:{self._dns_admin_port}/{action}", body).close()

    def _launch(self, *command: str) -> None:
        # By default Pebble delays validations, rejects nonces and reuses authorizations, all at random.
        variables = {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"}
        with (self._path / "log.txt").open("ab") as log:
            arguments = [*self._namespace_prefix, *command]
            self._processes.append(subprocess.Popen(arguments, stdout=log, stderr=log, env=os.environ | variables))

    def _is_listening(self, port: int) -> bool:
        assert all(process.poll() is None for process in self._processes), (self._path / "log.txt").read_text()
        sockets = Path(f"/proc/{self._processes[0].pid}/net/tcp").read_text()  # those of the process's namespace
        return f":{port:04X} 00000000:0000 0A" in sockets


@contextmanager
def running_pebble(
    path: Path, address: str = LOCALHOST, namespace_prefix: Sequence[str] = ()
) -> Iterator[PebbleAuthority]:
    """Run an authority with its files in the new directory `path`. Skips the test if Pebble is not installed."""
    if shutil.which("pebble-challtestsrv") is None:
        pytest.skip("requires Pebble (Debian package pebble)")
    path.mkdir()
    authority = PebbleAuthority(path, address, namespace_prefix)
    try:
        authority.start()
        yield authority
    finally:
        authority.stop()
