"""Connects and authenticates to the first suitable PostgreSQL server of a DSN.

A server that is unreachable or of the wrong kind is skipped. One that rejects the node ends the search, since the
others would reject it too. If a certificate is required, the password is sent only after verifying it.
"""

from __future__ import annotations

import socket
import ssl
from collections.abc import Iterator

from pg8000 import native

from coopnode.modules.hub.postgres.driver import PostgresDriver, PostgresError, wrap_server_error
from coopnode.modules.hub.postgres.dsn import PostgresDsn

# TCP keepalive settings that detect a dead server within a minute.
KEEPALIVE_IDLE_S = 30
KEEPALIVE_INTERVAL_S = 5
KEEPALIVE_PROBES = 3

TCP_USER_TIMEOUT_MS = 30_000
"""How long sent data may remain unacknowledged."""

# Error codes for connection failures that have no SQLSTATE.
AUTH_FAILED = "auth"
TLS_UNAVAILABLE = "tls"
UNTRUSTED_CERTIFICATE = "certificate"
WRONG_SERVER_KIND = "server_kind"

_BUSY_SQLSTATE_CLASSES = ("53", "57")
"""SQLSTATE classes of a server that is out of resources, starting or stopping."""
_CODES_BY_MESSAGE = {"refuses SSL": TLS_UNAVAILABLE, "Authentication method": AUTH_FAILED, "other-error": AUTH_FAILED}
"""pg8000 reports these failures only as text. "other-error" indicates illegal characters in the password."""


def connect_to_server(dsn: PostgresDsn) -> PostgresDriver:
    """Connect to the first suitable server. Raises the PostgresError of the last server tried."""
    targets = ("standby", "any") if dsn.target_session_attrs == "prefer-standby" else (dsn.target_session_attrs,)
    failure = PostgresError("no server is configured")
    for target in targets:
        for host, port in dsn.hosts:
            try:
                driver = _connect_and_authenticate(dsn, host, port)
            except PostgresError as error:
                if error.code and not error.code.startswith(_BUSY_SQLSTATE_CLASSES):
                    raise
                failure = error
                continue
            if target == "any" or _matches_target(driver, target):
                return driver
            driver.close()
            failure = PostgresError(f"no server matches target_session_attrs={target}", WRONG_SERVER_KIND)
    raise failure


def _matches_target(driver: PostgresDriver, target: str) -> bool:
    """Return whether a server satisfies `target_session_attrs`."""
    row = driver.execute("SELECT pg_is_in_recovery(), current_setting('transaction_read_only') = 'on'").fetchone()
    assert row is not None, "a SELECT without FROM has one row"
    is_standby, is_read_only = row
    return bool(
        {"primary": not is_standby, "standby": is_standby, "read-only": is_read_only}.get(target, not is_read_only)
    )


def _connect_and_authenticate(dsn: PostgresDsn, host: str, port: int) -> PostgresDriver:
    sock = None
    try:
        sock = _open_socket(dsn, host, port)
        connection = native.Connection(
            dsn.user,
            host,
            dsn.database,
            password=dsn.get_password(host, port),
            ssl_context=False if host.startswith("/") else _build_ssl_context(dsn),
            application_name=dsn.application_name,
            startup_params={"client_encoding": "UTF8", "options": dsn.options},
            sock=sock,
        )
    except BaseException as error:
        if sock is not None:
            sock.close()
        if isinstance(error, Exception):
            raise _classify_error(error) from error
        raise
    if connection.channel_binding is not None:
        sock = connection.channel_binding[1]  # The TLS-wrapped socket.
    sock.settimeout(None)
    return PostgresDriver(connection, sock)


def _classify_error(error: Exception) -> PostgresError:
    """Convert a connection or authentication failure to a `PostgresError`."""
    if isinstance(error, PostgresError):
        return error
    if isinstance(error, ssl.SSLCertVerificationError):
        return PostgresError(f"untrusted server certificate: {error.verify_message}", UNTRUSTED_CERTIFICATE)
    cause: BaseException | None = error
    while cause is not None:  # Closing the socket may have failed after the server's rejection.
        if isinstance(cause, native.DatabaseError):
            return wrap_server_error(cause)
        cause = cause.__context__
    code = next((code for text, code in _CODES_BY_MESSAGE.items() if text in str(error)), "")
    return PostgresError(f"could not connect: {error}", code)


def _open_socket(dsn: PostgresDsn, host: str, port: int) -> socket.socket:
    """Open a Unix or TCP socket to a server. Raises OSError."""
    if host.startswith("/"):
        sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        sock.settimeout(dsn.connect_timeout_s)
        try:
            sock.connect(f"{host}/.s.PGSQL.{port}")
        except BaseException:
            sock.close()
            raise
        return sock
    sock = socket.create_connection((host, port), dsn.connect_timeout_s)
    for level, name, value in _iter_socket_options():
        sock.setsockopt(level, name, value)
    return sock


def _iter_socket_options() -> Iterator[tuple[int, int, int]]:
    """Yield the keepalive and timeout socket options that this platform supports."""
    yield socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1
    yield socket.IPPROTO_TCP, socket.TCP_NODELAY, 1
    for name, value in (
        ("TCP_KEEPIDLE", KEEPALIVE_IDLE_S),
        ("TCP_KEEPINTVL", KEEPALIVE_INTERVAL_S),
        ("TCP_KEEPCNT", KEEPALIVE_PROBES),
        ("TCP_USER_TIMEOUT", TCP_USER_TIMEOUT_MS),
    ):
        if hasattr(socket, name):
            yield socket.IPPROTO_TCP, getattr(socket, name), value


def _build_ssl_context(dsn: PostgresDsn) -> ssl.SSLContext | bool | None:
    """Return the TLS context for the DSN's `sslmode`, following libpq.

    False disables TLS. None uses TLS if available, without verification or a client certificate.
    """
    if dsn.ssl_mode in ("disable", "allow", "prefer"):
        return False if dsn.ssl_mode == "disable" else None
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    should_verify = dsn.ssl_mode.startswith("verify") or (dsn.ssl_mode == "require" and bool(dsn.ssl_root_cert))
    context.check_hostname = dsn.ssl_mode == "verify-full"
    context.verify_mode = ssl.CERT_REQUIRED if should_verify else ssl.CERT_NONE
    if dsn.ssl_root_cert == "system":
        context.load_default_certs()
    elif should_verify:
        if not dsn.ssl_root_cert:
            raise PostgresError("no trusted CA certificates are configured", UNTRUSTED_CERTIFICATE)
        context.load_verify_locations(dsn.ssl_root_cert)
    if dsn.ssl_cert:
        context.load_cert_chain(dsn.ssl_cert, dsn.ssl_key or None)
    return context
