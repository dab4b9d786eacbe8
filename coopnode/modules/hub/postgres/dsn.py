"""Parser for PostgreSQL connection URIs (the `database_url` setting).

Follows libpq: values come from the URI, then from the PG* environment variables, then from the password file. Errors
never quote the URI, because it may contain a password.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from getpass import getuser
from pathlib import Path
from urllib.parse import quote, unquote

from msgspec import Struct

ENVIRONMENT_VARIABLES = {
    "host": "PGHOST",
    "port": "PGPORT",
    "dbname": "PGDATABASE",
    "user": "PGUSER",
    "password": "PGPASSWORD",
    "passfile": "PGPASSFILE",
    "options": "PGOPTIONS",
    "application_name": "PGAPPNAME",
    "connect_timeout": "PGCONNECT_TIMEOUT",
    "target_session_attrs": "PGTARGETSESSIONATTRS",
    "sslmode": "PGSSLMODE",
    "sslrootcert": "PGSSLROOTCERT",
    "sslcert": "PGSSLCERT",
    "sslkey": "PGSSLKEY",
}
"""Supported URI parameters and their environment variables."""
SSL_MODES = ("disable", "allow", "prefer", "require", "verify-ca", "verify-full")
TARGET_SESSION_ATTRS = ("any", "read-write", "read-only", "primary", "standby", "prefer-standby")
DEFAULT_PORT = 5432
DEFAULT_CONNECT_TIMEOUT_S = 10
SOCKET_DIRECTORIES = ("/var/run/postgresql", "/tmp")  # noqa: S108 - (PostgreSQL's default socket directories)
"""Directories searched for a Unix socket if no host is given."""
_SCHEME = re.compile(r"postgres(?:ql)?://")
_INVALID_ESCAPE = re.compile(r"%(?![0-9A-Fa-f]{2})")
_HOST = re.compile(r"(\[[0-9A-Fa-f:.]+\]|[^:\[\]]*)(?::([0-9]*))?")


class InvalidDsnError(ValueError):
    """The connection URI is malformed. The message never quotes it."""


class PostgresDsn(Struct, frozen=True):
    """Parsed connection parameters."""

    hosts: tuple[tuple[str, int], ...]
    """(host name or socket directory, port) pairs, tried in order."""
    user: str
    database: str
    options: str
    application_name: str
    connect_timeout_s: int
    target_session_attrs: str
    """The kind of server to connect to; one of `TARGET_SESSION_ATTRS`."""
    ssl_mode: str
    """One of `SSL_MODES`."""
    ssl_root_cert: str
    """Path of the trusted CA certificates, "system" for the system store, or empty."""
    ssl_cert: str
    ssl_key: str
    """Paths of the client certificate and key. May be empty."""
    explicit_password: str
    passfile: Path

    def get_password(self, host: str, port: int) -> str:
        """Return the password for a server, or an empty string if none is known."""
        if self.explicit_password:
            return self.explicit_password
        expected = ("localhost" if host in SOCKET_DIRECTORIES else host, str(port), self.database, self.user)
        for *patterns, password in _read_passfile(self.passfile):
            if all(pattern in ("*", value) for pattern, value in zip(patterns, expected, strict=True)):
                return password
        return ""


def parse_dsn(url: str, environment: Mapping[str, str] = os.environ) -> PostgresDsn:
    """Parse a connection URI. Raises InvalidDsnError."""
    params = {
        name: environment[variable] for name, variable in ENVIRONMENT_VARIABLES.items() if environment.get(variable)
    }
    params |= _parse_uri(url)
    home = Path(environment.get("HOME", "~")).expanduser()
    user = params.get("user") or getuser()
    dsn = PostgresDsn(
        hosts=tuple(_iter_hosts(params.get("host", ""), params.get("port", ""))),
        user=user,
        database=params.get("dbname") or user,
        options=params.get("options", ""),
        application_name=params.get("application_name", "coopnode"),
        connect_timeout_s=_parse_number(params.get("connect_timeout", ""), DEFAULT_CONNECT_TIMEOUT_S)
        or DEFAULT_CONNECT_TIMEOUT_S,
        target_session_attrs=params.get("target_session_attrs", "any"),
        ssl_mode=params.get("sslmode", "prefer"),
        ssl_root_cert=params.get("sslrootcert") or _path_if_exists(home / ".postgresql" / "root.crt"),
        ssl_cert=params.get("sslcert") or _path_if_exists(home / ".postgresql" / "postgresql.crt"),
        ssl_key=params.get("sslkey") or _path_if_exists(home / ".postgresql" / "postgresql.key"),
        explicit_password=params.get("password", ""),
        passfile=Path(params.get("passfile") or home / ".pgpass"),
    )
    if dsn.ssl_mode not in SSL_MODES or dsn.target_session_attrs not in TARGET_SESSION_ATTRS:
        raise InvalidDsnError("invalid sslmode or target_session_attrs")
    return dsn


def build_dsn_from_environment(environment: Mapping[str, str] = os.environ) -> str:
    """Return a URI equivalent to the PG* environment variables, without the password."""
    params = {name: environment.get(variable) for name, variable in ENVIRONMENT_VARIABLES.items() if name != "password"}
    return "postgresql://?" + "&".join(f"{name}={quote(value)}" for name, value in params.items() if value)


def _parse_uri(url: str) -> dict[str, str]:
    """Split a URI into its parameters."""
    scheme = _SCHEME.match(url)
    if scheme is None or _INVALID_ESCAPE.search(url):
        raise InvalidDsnError("not a PostgreSQL URI")
    rest, _, query = url[scheme.end() :].partition("?")
    authority, _, database = rest.partition("/")
    login, _, servers = authority.rpartition("@")
    user, _, password = login.partition(":")
    hosts = [_HOST.fullmatch(server) for server in servers.split(",")]
    if None in hosts:
        raise InvalidDsnError("hosts")
    pairs = [pair.partition("=")[::2] for pair in query.split("&") if pair]
    if not {name for name, _ in pairs} <= ENVIRONMENT_VARIABLES.keys():
        raise InvalidDsnError("names")
    params = {
        "user": user,
        "password": password,
        "dbname": database,
        "host": ",".join(match[1].strip("[]") for match in hosts if match is not None),
        "port": ",".join(match[2] or "" for match in hosts if match is not None),
    } | dict(pairs)
    return {name: unquote(value) for name, value in params.items() if value.strip(",")}


def _iter_hosts(hosts: str, ports: str) -> Iterator[tuple[str, int]]:
    names = hosts.split(",")
    port_texts = ports.split(",")
    if len(port_texts) not in (1, len(names)):
        raise InvalidDsnError("ports")
    for index, name in enumerate(names):
        port = _parse_number(port_texts[index if len(port_texts) > 1 else 0], DEFAULT_PORT)
        socket_directories = (
            directory for directory in SOCKET_DIRECTORIES if Path(directory, f".s.PGSQL.{port}").exists()
        )
        yield name or next(socket_directories, "localhost"), port


def _parse_number(text: str, default: int) -> int:
    if not text:
        return default
    if not text.isascii() or not text.isdigit() or int(text) > 65_535:
        raise InvalidDsnError("a number")
    return int(text)


def _path_if_exists(path: Path) -> str:
    return str(path) if path.is_file() else ""


def _read_passfile(path: Path) -> Iterator[list[str]]:
    """Yield [host, port, database, user, password] per line. The file is ignored if group or others can access it."""
    try:
        if path.stat().st_mode & 0o077:
            return
        lines = path.read_text("utf-8").splitlines()
    except (OSError, UnicodeDecodeError):
        return
    for line in lines:
        parts = [re.sub(r"\\(.)", r"\1", field) for field in re.findall(r"(?:^|:)((?:[^:\\]|\\.)*)", line)]
        if not line.startswith("#") and len(parts) == 5:
            yield parts
