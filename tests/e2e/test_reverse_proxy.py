"""The nginx and Caddy configurations from examples/proxy in front of a real node.

Only host names, ports and certificates are substituted. The first member is reachable only through the proxy and the
second accepts no connections, so all their traffic passes through it.
"""

from __future__ import annotations

import datetime
import os
import re
import shutil
import socket
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from http.client import HTTPConnection
from ipaddress import ip_address
from pathlib import Path

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from tests.e2e import nginx
from tests.e2e.nginx import LOCALHOST
from tests.e2e.shop_process import ShopProcess, create_coop, wait_until
from tests.support.ports import find_free_port

pytestmark = pytest.mark.e2e
EXAMPLES = Path(__file__).resolve().parents[2] / "examples" / "proxy"
HOSTNAMES = ("shop.example", "bakery.example")
REQUESTS_PER_MINUTE = 12
CADDY_GLOBAL_OPTIONS = """\
{{
	admin off
	skip_install_trust
	default_sni shop.example
	http_port {plain}
	https_port {port}
}}
"""


@dataclass(frozen=True, slots=True)
class ReverseProxy:
    """A running reverse proxy and the two members of its co-op."""

    kind: str
    port: int
    http_port: int
    shops: list[ShopProcess]

    def connect(self, name: str, address: str = LOCALHOST) -> HTTPConnection:
        """Open an HTTPS connection for host `name` to `address`."""
        context = ssl.create_default_context(cafile=os.environ["SSL_CERT_FILE"])
        connection = HTTPConnection(name)
        sock = socket.create_connection((address, self.port), timeout=20)
        connection.sock = context.wrap_socket(sock, server_hostname=name)
        return connection

    def request(
        self,
        path: str,
        name: str = HOSTNAMES[0],
        address: str = LOCALHOST,
        headers: dict[str, str] | None = None,
        body: bytes | None = None,
    ) -> tuple[int, str]:
        """Send an HTTPS request for host `name` to `address`. Return the status and body.

        With an Accept header, only the first line of the body is read.
        """
        with closing(self.connect(name, address)) as connection:
            connection.request("GET" if body is None else "POST", path, body, headers or {})
            with connection.getresponse() as response:
                return response.status, (
                    response.readline() if "Accept" in (headers or {}) else response.read()
                ).decode()


def get_external_address() -> str:
    """Return a non-loopback address of this machine. No packet is sent."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        try:
            sock.connect(("192.0.2.1", 9))
        except OSError:
            pytest.skip("kernel: this machine has no address other than 127.0.0.1")
        return str(sock.getsockname()[0])


def write_certificate(directory: Path) -> Path:
    """Write a self-signed certificate and key for the example host names."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, HOSTNAMES[0])])
    now = datetime.datetime.now(datetime.UTC)
    alt_names = [*map(x509.DNSName, HOSTNAMES), x509.IPAddress(ip_address(LOCALHOST))]
    certificate = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(1)
        .not_valid_before(now - datetime.timedelta(days=1))
        .not_valid_after(now + datetime.timedelta(days=2))
        .add_extension(x509.SubjectAlternativeName(alt_names), critical=False)
        .sign(key, hashes.SHA256())
    )
    no_encryption = serialization.NoEncryption()
    pem = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, no_encryption)
    (directory / "key.pem").write_bytes(pem)
    (directory / "certificate.pem").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    return directory / "certificate.pem"


def start_nginx(directory: Path, port: int, http_port: int, node: str) -> subprocess.Popen[bytes]:
    config = (EXAMPLES / "coopnode.conf").read_text()
    for before, after in (
        ("listen 443 ", f"listen {port} "),
        ("listen 80;", f"listen {http_port};"),
        ("127.0.0.1:8420", node),
        ("snippets/", f"{EXAMPLES}/"),
    ):
        assert before in config
        config = config.replace(before, after)
    config = re.sub(r"\n *listen \[::\]\S+[^;]*;", "", config)  # Not every machine has IPv6.
    config = re.sub(r"/etc/letsencrypt/\S+/fullchain.pem", str(directory / "certificate.pem"), config)
    config = re.sub(r"/etc/letsencrypt/\S+/privkey.pem", str(directory / "key.pem"), config)
    (directory / "coopnode.conf").write_text(config)
    command = nginx.prepare_command(directory)
    assert command is not None
    return subprocess.Popen(command)


def start_caddy(directory: Path, port: int, http_port: int, node: str) -> subprocess.Popen[bytes]:
    config = (EXAMPLES / "Caddyfile").read_text()
    for before, after in (
        ("127.0.0.1:8420", node),
        ("\nshop.example {", f"\nshop.example, {LOCALHOST} {{"),
        ("\timport coopnode\n", f"\ttls {directory}/certificate.pem {directory}/key.pem\n\timport coopnode\n"),
    ):
        assert before in config
        config = config.replace(before, after)
    (directory / "Caddyfile").write_text(CADDY_GLOBAL_OPTIONS.format(port=port, plain=http_port) + config)
    home_variables = {"XDG_DATA_HOME": str(directory), "XDG_CONFIG_HOME": str(directory), "HOME": str(directory)}
    with (directory / "log.txt").open("wb") as log:
        return subprocess.Popen(
            ["caddy", "run", "--config", str(directory / "Caddyfile"), "--adapter", "caddyfile"],
            env=os.environ | home_variables,
            stdout=log,
            stderr=log,
        )


@pytest.fixture(scope="module", params=["nginx", "caddy"])
def reverse_proxy(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ReverseProxy]:
    kind: str = request.param
    if shutil.which(kind, path=f"{os.environ['PATH']}:/usr/sbin") is None:
        pytest.skip(f"requires {kind} (Debian package of the same name)")
    directory = tmp_path_factory.mktemp(kind)
    port = find_free_port()
    http_port = find_free_port()
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SSL_CERT_FILE", str(write_certificate(directory)))
        backend = ShopProcess.create(
            directory, "anna", public_url=f"https://{LOCALHOST}:{port}", requests_per_minute=REQUESTS_PER_MINUTE
        )
        shops = [backend, ShopProcess.create(directory, "bert", host="0.0.0.0")]
        proxy: subprocess.Popen[bytes] | None = None
        try:
            for shop in shops:
                shop.start()
            start = start_nginx if kind == "nginx" else start_caddy
            proxy = start(directory, port, http_port, backend.url.removeprefix("http://"))
            wait_until(lambda: is_listening(port) or proxy.poll() is not None, f"{kind} to listen")
            assert proxy.poll() is None, (directory / "log.txt").read_text()
            create_coop(shops)
            yield ReverseProxy(kind, port, http_port, shops)
        finally:
            for started in shops:
                started.kill()
            if proxy is not None:
                proxy.terminate()
                proxy.wait(20)


def is_listening(port: int) -> bool:
    try:
        socket.create_connection((LOCALHOST, port), timeout=1).close()
    except OSError:
        return False
    return True


def test_gossip_passes_through_proxy(reverse_proxy: ReverseProxy) -> None:
    anna, bert = reverse_proxy.shops
    for shop in reverse_proxy.shops:
        shop.rpc("stock.add", sku="A1", listing={"title": f"Bread of {shop.home.name}"}, quantity_milli=1_000)
    for shop in reverse_proxy.shops:
        wait_until(
            lambda shop=shop: shop.rpc("search", text="bread", limit=5)["total"] == 2,  # type: ignore[misc]
            "both nodes to have both listings",
        )
    (peer,) = bert.rpc("peers")["peers"]
    assert str(reverse_proxy.port) in str(peer)
    assert len(anna.rpc("peers")["peers"]) == 1


def test_storefront_is_served_on_its_own_domain(reverse_proxy: ReverseProxy) -> None:
    reverse_proxy.shops[0].cli(
        "storefront", "set", "Corner", "--text", "Everything for bakers", "--domain", HOSTNAMES[1]
    )
    status, storefront_page = reverse_proxy.request("/", HOSTNAMES[1])
    assert (status, "Everything for bakers" in storefront_page) == (200, True)
    status, page = reverse_proxy.request("/")
    assert (status, "Everything for bakers" in page) == (200, False)
    with closing(HTTPConnection(LOCALHOST, reverse_proxy.http_port)) as connection:
        connection.request("GET", "/about", headers={"Host": HOSTNAMES[0]})
        response = connection.getresponse()
        assert response.status in (301, 308)
        assert str(response.headers["Location"]).startswith(f"https://{HOSTNAMES[0]}")


@pytest.mark.parametrize("name", HOSTNAMES)
def test_pages_and_errors_have_hsts(reverse_proxy: ReverseProxy, name: str) -> None:
    for path in ("/healthz", "/admin/orders", "/missing"):
        with closing(reverse_proxy.connect(name)) as connection:
            connection.request("GET", path)
            with connection.getresponse() as response:
                assert response.headers.get_all("Strict-Transport-Security") == ["max-age=15552000"], path


def test_spoofed_forwarded_for_does_not_bypass_rate_limit(reverse_proxy: ReverseProxy) -> None:
    outside = get_external_address()
    statuses = [
        reverse_proxy.request("/api/v1/status", address=outside, headers={"X-Forwarded-For": f"203.0.113.{number}"})[0]
        for number in range(REQUESTS_PER_MINUTE + 2)
    ]
    assert statuses[0] == 200
    assert statuses[-1] == 429
    assert reverse_proxy.request("/api/v1/status")[0] == 200  # A different address has its own limit.


def test_large_uploads_are_allowed_only_for_admin(reverse_proxy: ReverseProxy) -> None:
    large = b"0" * 12 * 1024 * 1024
    response = reverse_proxy.request("/api/v1/checkout", headers={"Content-Type": "application/json"}, body=large)
    assert response[0] in (413, 502)  # From nginx and Caddy respectively.
    assert (
        reverse_proxy.request("/admin/stock/import", LOCALHOST, body=large)[0] == 401
    )  # Reaches the node, which requires a login.


def test_large_uploads_reach_the_admin_api(reverse_proxy: ReverseProxy) -> None:
    large = b"0" * 12 * 1024 * 1024
    headers = {"Content-Type": "application/json"}
    status, _ = reverse_proxy.request("/api/v1/admin/product-images", headers=headers, body=large)
    assert status == 401  # The node asks for a token.


def test_event_stream_is_not_buffered(reverse_proxy: ReverseProxy) -> None:
    status, line = reverse_proxy.request("/api/v1/changes", headers={"Accept": "text/event-stream"})
    assert (status, line[:4]) == (200, "id: ")
