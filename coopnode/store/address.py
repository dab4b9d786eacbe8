"""What the setting `store` says: to which servers, as whom, how closely their certificates are looked at.

Never connects, and never quotes an address: there may be a password in it. The thing to understand: it reads the
addresses that all programs for PostgreSQL know, with the same names after the `?`, the same variables in the
environment, and the same file of passwords; the first of these that says something counts.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from getpass import getuser
from pathlib import Path
from urllib.parse import quote, unquote

VARIABLES = {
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
"""What can stand behind the `?`, and where else it may stand."""
MODES = ("disable", "allow", "prefer", "require", "verify-ca", "verify-full")
TARGETS = ("any", "read-write", "read-only", "primary", "standby", "prefer-standby")
PORT, CONNECT_SECONDS = 5432, 10
SOCKETS = ("/var/run/postgresql", "/tmp")  # noqa: S108 (where PostgreSQL itself puts them)
"""Where a server of this machine is looked for when no host is named."""
_SCHEME = re.compile(r"postgres(?:ql)?://")
_BROKEN = re.compile(r"%(?![0-9A-Fa-f]{2})")
_HOST = re.compile(r"(\[[0-9A-Fa-f:.]+\]|[^:\[\]]*)(?::([0-9]*))?")


class UnreadableError(ValueError):
    """The address says nothing that can be meant. The message quotes nothing of it."""


@dataclass(frozen=True, slots=True)
class Address:
    """An address that has been read."""

    hosts: tuple[tuple[str, int], ...]
    """Name or folder of a socket, and port: tried in this order."""
    user: str
    database: str
    options: str
    application_name: str
    connect_seconds: int
    target: str
    """Which of the servers is meant: one of `TARGETS`."""
    mode: str
    """Whether the way is encrypted, and how closely certificates are looked at: one of `MODES`."""
    authorities: str
    """File with the certificates that are trusted; "system" for those of the machine; may be empty."""
    certificate: str
    key: str
    """Files by which this node shows who it is; may be empty."""
    said_password: str
    passfile: Path

    def password(self, host: str, port: int) -> str:
        """Return the password for one of the servers; empty where none is known."""
        if self.said_password:
            return self.said_password
        wanted = ("localhost" if host in SOCKETS else host, str(port), self.database, self.user)
        for *shown, password in _passwords(self.passfile):
            if all(one in ("*", value) for one, value in zip(shown, wanted, strict=True)):
                return password
        return ""


def read(url: str, environment: Mapping[str, str] = os.environ) -> Address:
    """Read an address. Raises UnreadableError."""
    said = {name: environment[variable] for name, variable in VARIABLES.items() if environment.get(variable)}
    said |= _said(url)
    home = Path(environment.get("HOME", "~")).expanduser()
    user = said.get("user") or getuser()
    found = Address(
        hosts=tuple(_hosts(said.get("host", ""), said.get("port", ""))),
        user=user,
        database=said.get("dbname") or user,
        options=said.get("options", ""),
        application_name=said.get("application_name", "coopnode"),
        connect_seconds=_number(said.get("connect_timeout", ""), CONNECT_SECONDS) or CONNECT_SECONDS,
        target=said.get("target_session_attrs", "any"),
        mode=said.get("sslmode", "prefer"),
        authorities=said.get("sslrootcert") or _if_there(home / ".postgresql" / "root.crt"),
        certificate=said.get("sslcert") or _if_there(home / ".postgresql" / "postgresql.crt"),
        key=said.get("sslkey") or _if_there(home / ".postgresql" / "postgresql.key"),
        said_password=said.get("password", ""),
        passfile=Path(said.get("passfile") or home / ".pgpass"),
    )
    if found.mode not in MODES or found.target not in TARGETS:
        raise UnreadableError("sslmode or target_session_attrs")
    return found


def of_environment(environment: Mapping[str, str] = os.environ) -> str:
    """Write down where PostgreSQL's variables lead, for a node that will run without them. Leaves the password out."""
    said = {name: environment.get(variable) for name, variable in VARIABLES.items() if name != "password"}
    return "postgresql://?" + "&".join(f"{name}={quote(value)}" for name, value in said.items() if value)


def _said(url: str) -> dict[str, str]:
    """Take the address apart."""
    scheme = _SCHEME.match(url)
    if scheme is None or _BROKEN.search(url):
        raise UnreadableError("no address")
    rest, _, asked = url[scheme.end() :].partition("?")
    place, _, database = rest.partition("/")
    login, _, servers = place.rpartition("@")
    user, _, password = login.partition(":")
    hosts = [_HOST.fullmatch(one) for one in servers.split(",")]
    if None in hosts:
        raise UnreadableError("hosts")
    pairs = [one.partition("=")[::2] for one in asked.split("&") if one]
    if not {name for name, _ in pairs} <= VARIABLES.keys():
        raise UnreadableError("names")
    said = {
        "user": user,
        "password": password,
        "dbname": database,
        "host": ",".join(one[1].strip("[]") for one in hosts if one is not None),
        "port": ",".join(one[2] or "" for one in hosts if one is not None),
    } | dict(pairs)
    return {name: unquote(value) for name, value in said.items() if value.strip(",")}


def _hosts(hosts: str, ports: str) -> Iterator[tuple[str, int]]:
    names, numbers = hosts.split(","), ports.split(",")
    if len(numbers) not in (1, len(names)):
        raise UnreadableError("ports")
    for place, name in enumerate(names):
        port = _number(numbers[place if len(numbers) > 1 else 0], PORT)
        here = (folder for folder in SOCKETS if Path(folder, f".s.PGSQL.{port}").exists())
        yield name or next(here, "localhost"), port


def _number(text: str, without: int) -> int:
    if not text:
        return without
    if not text.isascii() or not text.isdigit() or int(text) > 65_535:
        raise UnreadableError("a number")
    return int(text)


def _if_there(path: Path) -> str:
    return str(path) if path.is_file() else ""


def _passwords(path: Path) -> Iterator[list[str]]:
    """Yield host, port, database, user and password of each line. What others may read is not believed."""
    try:
        if path.stat().st_mode & 0o077:
            return
        lines = path.read_text("utf-8").splitlines()
    except (OSError, UnicodeDecodeError):
        return
    for line in lines:
        parts = [re.sub(r"\\(.)", r"\1", one) for one in re.findall(r"(?:^|:)((?:[^:\\]|\\.)*)", line)]
        if not line.startswith("#") and len(parts) == 5:
            yield parts
