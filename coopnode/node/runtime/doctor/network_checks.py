"""Check that the node is reachable at its public URL and that its clock agrees with its peers.

Each URL is probed once with a short timeout. Only the time and the member ID of a response are used.
"""

from __future__ import annotations

import errno
import json
import socket
import ssl
from collections.abc import Iterable, Iterator
from contextlib import suppress
from email.utils import parsedate_to_datetime
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from statistics import median
from urllib.parse import urlsplit

from msgspec import Struct

from coopnode.common.config import HTTPS_AUTO, NodeConfig
from coopnode.common.environment import Environment
from coopnode.node.runtime.doctor.models import CheckResult, error_result, note_result, ok_result
from coopnode.protocol.durations import DAY_MS

TIMEOUT_S = 5.0
MAX_PEERS = 3
MAX_RESPONSE_BYTES = 256 * 1024
CERTIFICATE_WARNING_MS = 14 * DAY_MS
"""A certificate should be renewed at least this long before it expires."""
RENEWAL_ADVICE = "Renew the certificate, usually in the reverse proxy in front of this node."
UNKNOWN_ISSUER_CODES = (18, 19, 20, 21)
"""OpenSSL's verification errors for a chain that does not end at a trusted root."""
UNKNOWN_ISSUER_ADVICE = (
    "Use a public certificate authority and serve the full chain. For a private authority, set SSL_CERT_FILE to a "
    "file that includes its root certificate, for this command and on every member's node."
)
MAX_CLOCK_SKEW_MS = 2 * 60 * 1000
"""The tolerated difference from peers' clocks."""


class ProbeResult(Struct, frozen=True):
    """A node's response to a status probe."""

    member: str
    now_ms: int | None
    """The remote node's time."""
    certificate_expires_ms: int | None
    """When its TLS certificate expires."""


def check_network(
    config: NodeConfig,
    own_id: bytes | None,
    urls: Iterable[str],
    env: Environment,
    *,
    is_running: bool,
    is_confirmed: bool = False,
    is_reported: bool = False,
    is_connected: bool = False,
) -> Iterator[CheckResult]:
    """Probe our public URL (if the node is running) and a few peers.

    `is_confirmed` means that other members have reached this node directly. `is_reported` means that the connectivity
    report already has an error for the public URL, so a failed probe only adds detail. `is_connected` means that
    a member is connected, who may run a seller node and so answer no probe.
    """
    if not config.public_url:
        yield ok_result("address", "No `public_url` is set, so there is none to check.")
    elif is_running:
        yield from _check_public_url(config, own_id, env, is_confirmed=is_confirmed, is_reported=is_reported)
    if not is_running:
        yield from _check_port(config)
    offsets_ms = []
    tried = [url for url in urls if url != config.public_url][:MAX_PEERS]
    for url in tried:
        with suppress(OSError, HTTPException, ValueError):
            if (peer_ms := probe_node(url).now_ms) is not None:
                offsets_ms.append(env.now_ms() - peer_ms)
    if tried and not offsets_ms and not is_connected:
        message = "None of the peers that were tried could be reached."
        yield note_result("peers", message, "If this persists, check this machine's internet connection.")
    elif offsets_ms and abs(median(offsets_ms)) > MAX_CLOCK_SKEW_MS:
        message = (
            f"The system clock differs from other members' nodes by {abs(median(offsets_ms)) / 60_000:,.0f} minutes."
        )
        yield error_result(
            "clock", message, "Set the clock and enable time synchronization: `timedatectl set-ntp true`."
        )
    elif offsets_ms:
        yield ok_result("clock", "The clock agrees with other members' nodes.")


def _check_port(config: NodeConfig) -> Iterator[CheckResult]:
    """Report if the port of a stopped node is already in use."""
    try:
        socket.create_server((config.host, config.port)).close()
    except OSError as error:
        if error.errno == errno.EADDRINUSE:
            message = f"Port {config.port} on {config.host} is in use, but this node is not running."
            advice = "Unless systemd holds it for the node, stop the program that uses it or choose another `port`."
            yield note_result("port", message, advice)


def _check_public_url(
    config: NodeConfig, own_id: bytes | None, env: Environment, *, is_confirmed: bool, is_reported: bool
) -> Iterator[CheckResult]:
    # The connectivity report covers a certificate that the node manages, whose lifetime may be only a few days.
    url = config.public_url
    is_managed = config.https == HTTPS_AUTO
    try:
        probe = probe_node(url)
    except ssl.SSLCertVerificationError as error:
        message = f"Browsers and other nodes do not trust the certificate of {url}: {error.verify_message}."
        advice = "Run `coopnode https renew`." if is_managed else RENEWAL_ADVICE
        yield error_result(
            "certificate", message, UNKNOWN_ISSUER_ADVICE if error.verify_code in UNKNOWN_ISSUER_CODES else advice
        )
    except (OSError, HTTPException, ValueError) as error:
        message = f"No node responds at this node's public address {url}: {_describe_error(error)}."
        if is_reported:
            yield note_result("address", message)
        elif is_confirmed:
            advice = "Other members have reached it recently. Many routers do not allow this from inside their network."
            yield note_result("address", message, advice)
        else:
            advice = "Check the router, firewall and proxy, or correct `public_url` in the settings."
            yield error_result("address", message, advice)
    else:
        if own_id is not None and probe.member != own_id.hex():
            message = f"Another member's node responds at {url}."
            advice = "Correct `public_url` in the settings, or the proxy's upstream address."
            yield (note_result if is_reported else error_result)("address", message, advice)
        else:
            yield ok_result("address", f"This node responds at {url} when called from this machine.")
        expires_ms = None if is_managed else probe.certificate_expires_ms
        if expires_ms is not None and expires_ms - env.now_ms() < CERTIFICATE_WARNING_MS:
            message = f"The certificate of {url} expires in {(expires_ms - env.now_ms()) // DAY_MS} days."
            yield error_result("certificate", message, RENEWAL_ADVICE)


def _describe_error(error: Exception) -> str:
    if isinstance(error, socket.gaierror):
        return "the host name does not resolve"
    if isinstance(error, TimeoutError):
        return "the request timed out"
    if isinstance(error, ConnectionRefusedError):
        return "the connection was refused"
    if isinstance(error, OSError):
        return error.strerror or "the connection was closed"
    return "the response is not from a node"


def probe_node(url: str) -> ProbeResult:
    """Fetch a node's member ID and time. Raises OSError, HTTPException or ValueError."""
    parts = urlsplit(url)
    connection_class = HTTPSConnection if parts.scheme == "https" else HTTPConnection
    connection = connection_class(parts.hostname or "", parts.port, timeout=TIMEOUT_S)
    try:
        connection.request("GET", f"{parts.path.rstrip('/')}/api/v1/status", headers={"User-Agent": "coopnode"})
        expires_ms = None
        if isinstance(connection.sock, ssl.SSLSocket):
            not_after = (connection.sock.getpeercert() or {}).get("notAfter")
            expires_ms = int(ssl.cert_time_to_seconds(not_after) * 1000) if isinstance(not_after, str) else None
        response = connection.getresponse()
        value = json.loads(response.read(MAX_RESPONSE_BYTES))
        date = response.headers.get("Date")
        now_ms = None if date is None else int(parsedate_to_datetime(date).timestamp() * 1000)
        if not isinstance(value, dict):
            raise ValueError("not a node status response")
        return ProbeResult(str(value.get("member", "")), now_ms, expires_ms)
    finally:
        connection.close()
