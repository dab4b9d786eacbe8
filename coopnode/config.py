"""The node's settings: one TOML file in the data folder, each with a default, overridden by the environment.

Never guesses: an unknown key or a wrong type is an error that names the line of thought to follow.
"""

from __future__ import annotations

import os
import re
import tomllib
from dataclasses import dataclass, field, fields, replace
from difflib import get_close_matches
from ipaddress import IPv4Network, IPv6Network, ip_network
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from coopnode.errors import NodeError
from coopnode.folder import write_durably
from coopnode.logs import FORMATS, LEVELS
from coopnode.scope import read_region
from coopnode.service import LAST_PORT_OF_ROOT
from coopnode.speech import LANGUAGES
from protocol import records, shape
from protocol.errors import Refused
from protocol.limits import MAX_INT, MAX_NAME_BYTES
from protocol.scope import Replica

ENVIRONMENT_PREFIX = "COOPNODE_"
MAX_REQUESTS_A_MINUTE = 1_000_000
MAX_WORKERS = 64
MAX_GUESTS_AN_HOUR = 100_000
MAX_GUEST_DAYS = 3_650
_SELLERS_URL = re.compile(r"https?://\*\.[a-z0-9.-]+(?::[0-9]{1,5})?")
_CURLY = ("\u201c", "\u201d", "\u201e", "\u2018", "\u2019", "\u00ab")
"""Quotes that programs for letters put in the place of straight ones."""
BETWEEN = ";"
"""Stands between the texts of a list in the environment: names and regions have commas in them."""

SECRETS = frozenset({"smtp_password", "store"})
"""Settings that no message quotes."""


@dataclass(frozen=True, slots=True)
class Config:
    """All settings. docs/configuration.md has a row for each; a test compares."""

    name: str = "A member"
    """Name of the business, as other members and buyers see it."""
    host: str = "127.0.0.1"
    """Address to listen on."""
    port: int = 8420
    """Port to listen on; 0 takes a free one."""
    public_url: str = ""
    """Where others reach this node, if that differs from host and port (behind a proxy)."""
    discovery: bool = True
    """Look for other members on the local network (zeroconf)."""
    currency: str = "EUR"
    """Currency of prices that do not name one."""
    replica: str = "full"
    """How much to keep of others' catalogues: "full", "scoped" (what the settings below choose), "light" (nothing)."""
    replica_members: tuple[str, ...] = ()
    """Whose catalogues: names, or the beginnings of member ids."""
    replica_regions: tuple[str, ...] = ()
    """Whose catalogues: members that lie in these countries, or around these points."""
    replica_collections: tuple[str, ...] = ()
    """Which collections of these catalogues."""
    replica_max_records: int = 0
    """No catalogue with more records than this; 0: of any size."""
    webhook_url: str = ""
    """Where the owner is told of open votes and of its orders."""
    email: str = ""
    """Where the owner reads e-mail of this node; buyers get theirs from this address."""
    smtp_server: str = ""
    """Who sends e-mail for the owner: host, or host:port."""
    smtp_user: str = ""
    """By which name that server knows the owner."""
    smtp_password: str = field(default="", repr=False)
    """Its password there. Stands in no log and no message."""
    language: str = "en"
    """In which language the owner is written to."""
    route_server: str = ""
    """Who knows the ways by road for shopping trips: a server that speaks OSRM's HTTP interface."""
    store: str = field(default="", repr=False)
    """Where a large hub has its database: "postgresql://...". Empty: in a file in the data folder."""
    workers: int = 0
    """Processes that answer buyers beside the node's own."""
    pictures: bool = True
    """Show the pictures that sellers name; this node fetches them."""
    most_pictures_mb: int = 256
    """How much disk space others' pictures may take; 0: none is kept."""
    most_own_pictures_mb: int = 0
    """How much disk space own pictures may take; 0: as much as there is."""
    requests_a_minute: int = 3_000
    """How much one caller may ask; 0: as much as it likes."""
    trusted_proxies: tuple[str, ...] = ()
    """Proxies on other machines that may say for whom they ask: addresses, or networks."""
    accept_orders: bool = True
    """Accept an order at once where everything is there; else each waits for the owner's word."""
    guests_an_hour: int = 60
    """How many baskets guests may send from this node's pages in an hour; 0: none, only its member orders here."""
    guest_days: int = 30
    """So many days after a guest's order has ended, this node forgets it."""
    most_listings: int = 0
    """How many articles this member may list here; 0: as many as the co-op lets it."""
    most_disk_mb: int = 0
    """From how much disk space on nothing more is taken in; 0: the machine's."""

    sellers_url: str = ""
    """Where each hosted seller has a web address of its own: "https://*.shops.example". Empty: under /at/ of ours."""
    hosted_by: str = ""
    """Where the node is that hosts this one, if that does not follow from `public_url`."""
    metrics_to: tuple[str, ...] = ()
    """Who may read the numbers of this node beside its own machine: addresses and networks."""
    log_format: str = "text"
    """How the log is written: "text" for people, "json" for programs."""
    log_level: str = "info"
    """What the log tells: "debug", "info", "warning" or "error", and all that is worse."""

    @property
    def host_url(self) -> str:
        """Where the node is that passes requests on to this one; empty where others reach this one itself.

        Members' nodes call each other at a host and a port alone: a path in `public_url` says that somebody hosts us.
        """
        if self.hosted_by:
            return self.hosted_by
        parts = urlsplit(self.public_url)
        return f"{parts.scheme}://{parts.netloc}" if parts.path.strip("/") else ""


def load(path: Path) -> Config:
    """Read the settings. Raises NodeError that names the key and what to do."""
    config = _settled(path)
    _check(path, config)
    # As it is copied from a browser, with a slash at its end, no other node would call it.
    return replace(config, public_url=config.public_url.rstrip("/"))


def _at(path: Path, name: str) -> str:
    """Say where a setting stands: in the environment, which goes before the file, or there."""
    variable = ENVIRONMENT_PREFIX + name.upper()
    return variable if variable in os.environ else f"'{name}' in {path}"


def _settled(path: Path) -> Config:
    """Return what the file and the environment say, each of its kind."""
    values = _read(path)
    kinds = {one.name: type(getattr(Config(), one.name)) for one in fields(Config)}
    _check_environment(kinds)
    for name, kind in kinds.items():
        text = os.environ.get(ENVIRONMENT_PREFIX + name.upper())
        if text is not None:
            values[name] = _parse(name, kind, text)
    for name, value in values.items():
        if name not in kinds:
            near = get_close_matches(name.lower(), kinds, 1)
            more = f"Did you mean '{near[0]}'?" if near else f"The settings are: {', '.join(kinds)}."
            raise NodeError(f"{_at(path, name)} is not a setting. {more}")
        if _is_huge(value):
            raise NodeError(f"{_at(path, name)} is far too large.")
        if kinds[name] is tuple and type(value) is list and all(type(one) is str for one in value):
            values[name] = tuple(value)
        elif type(value) is not kinds[name]:
            shown = "" if name in SECRETS else f", not {value!r}"
            raise NodeError(f"{_at(path, name)} must be {_KIND_WORDS[kinds[name]]}{shown}.")
    config = replace(Config(), **values)
    return replace(config, public_url=config.public_url.strip())


def _is_huge(value: Any) -> bool:
    """Whether there is a number in it beyond TOML's 64 bits: Python could not even print the longest."""
    if isinstance(value, (list, dict)):
        return any(map(_is_huge, value.values() if isinstance(value, dict) else value))
    return isinstance(value, int) and value.bit_length() > 64


def _check(path: Path, config: Config) -> None:
    """Raise NodeError for a value that no node can work with."""
    try:
        shape.text(1, MAX_NAME_BYTES)(config.name, "name")
    except Refused as refused:
        raise NodeError(f"The settings in {path} cannot be used: {refused.detail}.") from refused
    if not config.host.strip():
        raise NodeError(
            f"{_at(path, 'host')} must not be empty: 127.0.0.1 is reached from this machine only, "
            "0.0.0.0 from everywhere."
        )
    if not 0 <= config.port <= 65535:
        raise NodeError(f"{_at(path, 'port')} must be from 0 to 65535, not {config.port}.")
    _check_replica(path, config)
    if not 0 <= config.workers <= MAX_WORKERS:
        raise NodeError(f"{_at(path, 'workers')} must be from 0 to {MAX_WORKERS}, not {config.workers}.")
    if not 0 <= config.requests_a_minute <= MAX_REQUESTS_A_MINUTE:
        raise NodeError(
            f"{_at(path, 'requests_a_minute')} must be from 1 to {MAX_REQUESTS_A_MINUTE}, or 0 for no limit, "
            f"not {config.requests_a_minute}."
        )
    try:
        networks(config.trusted_proxies)
    except ValueError as error:
        raise NodeError(f"{_at(path, 'trusted_proxies')} cannot be used: {error}.") from error
    if not 0 <= config.guests_an_hour <= MAX_GUESTS_AN_HOUR:
        raise NodeError(
            f"{_at(path, 'guests_an_hour')} must be from 0 to {MAX_GUESTS_AN_HOUR}, not {config.guests_an_hour}."
        )
    if not 1 <= config.guest_days <= MAX_GUEST_DAYS:
        raise NodeError(f"{_at(path, 'guest_days')} must be from 1 to {MAX_GUEST_DAYS}, not {config.guest_days}.")
    if config.language not in LANGUAGES:
        raise NodeError(f"{_at(path, 'language')} must be one of {', '.join(LANGUAGES)}, not {config.language!r}.")
    if config.email and not is_address(config.email):
        raise NodeError(f"{_at(path, 'email')} must be an address such as shop@example.org, not {config.email!r}.")
    if config.smtp_server and not config.email:
        raise NodeError(f"{_at(path, 'smtp_server')} needs your address beside it, in 'email'.")
    for name in ("most_listings", "most_disk_mb", "most_pictures_mb", "most_own_pictures_mb"):
        if getattr(config, name) < 0:
            raise NodeError(f"{_at(path, name)} must be 0 or more, not {getattr(config, name)}.")
    _check_watching(path, config)
    if config.sellers_url and not _SELLERS_URL.fullmatch(config.sellers_url):
        raise NodeError(
            f"{_at(path, 'sellers_url')} must look like https://*.shops.example, not {config.sellers_url!r}."
        )
    if config.store and not config.store.startswith(("postgresql://", "postgres://")):
        raise NodeError(
            f"{_at(path, 'store')} must begin with postgresql://, or be empty for a file in the data folder."
        )
    for name in ("public_url", "webhook_url", "route_server", "hosted_by"):
        url = getattr(config, name)
        if url and not url.startswith(("http://", "https://")):
            raise NodeError(f"{_at(path, name)} must begin with http:// or https://, not {url!r}.")
    if config.public_url and not _is_place(config.public_url):
        raise NodeError(
            f"{_at(path, 'public_url')} must be a host and perhaps a port (80, 443 or above 1023), such as "
            f"https://shop.example, not {config.public_url!r}."
        )


def _read(path: Path) -> dict[str, Any]:
    """Read the file; nothing where there is none. Raises NodeError that says what is wrong in which line."""
    try:
        data = path.read_bytes()
    except FileNotFoundError:
        return {}
    except OSError as error:
        raise NodeError(f"The settings in {path} cannot be read: {error.strerror}.") from error
    lines = data.split(b"\n")
    try:
        return tomllib.loads(data.decode("utf-8-sig").replace("\r\n", "\n"))
    except UnicodeDecodeError as error:
        line = data[: error.start].count(b"\n") + 1
        raise NodeError(
            f"The settings in {path} cannot be read: a letter in line {line} is not UTF-8. Let your editor save the "
            "file as UTF-8."
        ) from error
    except RecursionError as error:
        raise NodeError(f"The settings in {path} cannot be read: too many brackets lie within each other.") from error
    except ValueError as error:
        why = str(error).replace("Cannot overwrite a value", "one of them stands there twice")
        place = re.search(r"at line ([0-9]+)", why)
        value = lines[int(place[1]) - 1].decode().partition("=")[2].strip() if place else ""
        raise NodeError(f"The settings in {path} cannot be read: {why}.{_advice(value)}") from error


def _advice(value: str) -> str:
    """Say how a value is written that TOML does not know. Never quotes it: it may be a password."""
    if value.lower() in ("true", "false", "yes", "no", "on", "off"):
        return " Write true or false, in small letters."
    if value[:1].isalpha() or value[:1] in _CURLY:
        return ' Texts stand in straight quotes, "like this".'
    return ""


def _is_place(url: str) -> bool:
    """Whether other nodes would call this URL of ours. One with a path is that of a host, who is called instead."""
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        return False
    is_plain = not (parts.query or parts.fragment or "@" in parts.netloc or re.search(r"\s", url))
    return bool(parts.hostname) and is_plain and (port in (None, 80, 443) or (port or 0) > LAST_PORT_OF_ROOT)


def networks(texts: tuple[str, ...]) -> tuple[IPv4Network | IPv6Network, ...]:
    """Read addresses and networks. Raises ValueError for what is neither, and for one that everybody is in."""
    found = tuple(ip_network(text, strict=False) for text in texts)
    if any(one.prefixlen == 0 for one in found):
        raise ValueError("everybody could then speak for others; name the proxy's own address")
    return found


def is_address(text: str) -> bool:
    """Whether a text is one e-mail address, and not several or a name beside it."""
    return re.fullmatch(r"[^@\s<>,;:\"()\[\]\\]+@[^@\s<>,;:\"()\[\]\\]+", text) is not None


def save(path: Path, config: Config) -> None:
    """Write all settings, with what each is for."""
    lines = ["# Settings of this coopnode. See docs/configuration.md.", ""]
    for one in fields(Config):
        value = getattr(config, one.name)
        lines.append(f"{one.name} = {written(value)}")
    write_durably(path, ("\n".join(lines) + "\n").encode(), mode=0o644)


def put(path: Path, name: str, value: Any) -> None:
    """Write one setting and leave the others as they stand in the file, whatever the environment says."""
    line = f"{name} = {written(value)}"
    lines = path.read_text("utf-8-sig").splitlines() if path.exists() else []
    kept = [one for one in lines if not re.match(rf"{name}\s*=", one)]
    write_durably(path, ("\n".join([*kept, line]) + "\n").encode(), mode=0o644)


def written(value: Any) -> str:
    """Write a setting's value as TOML."""
    if isinstance(value, tuple):
        return f"[{', '.join(map(_quote, value))}]"
    if isinstance(value, bool):
        return str(value).lower()
    return repr(value) if isinstance(value, int) else _quote(value)


_KIND_WORDS = {
    str: "a text in quotes",
    int: "a whole number",
    bool: "true or false",
    tuple: 'a list of texts in quotes, such as ["one", "two"]',
}
_CHOOSE = ("replica_members", "replica_regions", "replica_collections", "replica_max_records")


_OTHER_VARIABLES = frozenset({"home", "passphrase", "passphrase_file", "feed_credentials"})
"""What else has our prefix in the environment."""
_NEAR = 0.85
"""How like a setting a variable must be to be a slip of the pen. Container engines set names of their own here."""


def _check_environment(kinds: dict[str, type]) -> None:
    """Raise NodeError for a variable that is nearly a setting: nobody would notice that it has no effect."""
    for variable in os.environ:
        name = variable.removeprefix(ENVIRONMENT_PREFIX).lower()
        if not variable.startswith(ENVIRONMENT_PREFIX) or name in kinds or name in _OTHER_VARIABLES:
            continue
        near = get_close_matches(name, kinds, 1, _NEAR)
        if near:
            raise NodeError(f"{variable} is not a setting. Did you mean {ENVIRONMENT_PREFIX}{near[0].upper()}?")


def _check_replica(path: Path, config: Config) -> None:
    """Raise NodeError where what is to be kept cannot be meant so. Whether members exist shows later."""
    if config.replica not in set(Replica):
        raise NodeError(f'{_at(path, "replica")} must be "full", "scoped" or "light", not {config.replica!r}.')
    chosen = [name for name in _CHOOSE if getattr(config, name)]
    if chosen and config.replica != Replica.SCOPED:
        raise NodeError(
            f"{_at(path, chosen[0])} has no effect while 'replica' is \"{config.replica}\": "
            'set replica = "scoped", or empty it.'
        )
    if not 0 <= config.replica_max_records <= MAX_INT:
        raise NodeError(f"{_at(path, 'replica_max_records')} must be 0 or more, not {config.replica_max_records}.")
    try:
        for name in config.replica_collections:
            records.check_collection(name)
        for text in config.replica_regions:
            read_region(text)
    except Refused as refused:
        raise NodeError(f"{_at(path, 'replica_collections')} cannot be used: {refused.detail}.") from refused
    except ValueError as error:
        raise NodeError(f"{_at(path, 'replica_regions')} cannot be used: {error}.") from error


def _check_watching(path: Path, config: Config) -> None:
    """Raise NodeError where it cannot be meant so who watches this node, and how its log is written."""
    for name, known in (("log_format", FORMATS), ("log_level", LEVELS)):
        if getattr(config, name) not in known:
            raise NodeError(f"{_at(path, name)} must be one of {', '.join(known)}, not {getattr(config, name)!r}.")
    for one in config.metrics_to:
        try:
            ip_network(one)
        except ValueError as error:
            raise NodeError(
                f"{_at(path, 'metrics_to')} must be addresses such as 192.0.2.7, "
                f"or networks such as 10.0.0.0/8: {error}."
            ) from error


def _parse(name: str, kind: type, text: str) -> Any:
    if kind is str:
        return text
    if kind is tuple:
        return [one.strip() for one in text.split(BETWEEN) if one.strip()]
    if kind is bool and text.lower() in ("true", "false", "1", "0"):
        return text.lower() in ("true", "1")
    if kind is int and text.isascii() and text.isdigit():
        return int(text)
    raise NodeError(f"{ENVIRONMENT_PREFIX}{name.upper()} must be {_KIND_WORDS[kind]}, not {text!r}.")


def _quote(text: str) -> str:
    escaped = "".join(
        f"\\u{ord(char):04x}" if ord(char) < 32 or ord(char) == 127 else "\\" + char if char in '"\\' else char
        for char in text
    )
    return f'"{escaped}"'
