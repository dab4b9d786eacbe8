"""Node settings: a TOML file in the data directory, with defaults and environment overrides.

Unknown keys and wrong types are errors.
"""

from __future__ import annotations

import os
import re
import tomllib
from dataclasses import asdict, dataclass, field, fields, replace
from difflib import get_close_matches
from ipaddress import IPv4Network, IPv6Network, ip_network
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from coopnode.common.data_dir import write_durably
from coopnode.common.errors import NodeError
from coopnode.common.https_config import HTTPS_OFF, validate_https
from coopnode.common.i18n import LANGUAGES
from coopnode.common.logging import LOG_FORMATS, LOG_LEVELS
from coopnode.common.replica_config import parse_region
from coopnode.protocol import validation
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_INT, MAX_NAME_BYTES

MAX_PRIVILEGED_PORT = 1023
ENV_PREFIX = "COOPNODE_"
MAX_REQUESTS_PER_MINUTE = 1_000_000
MAX_WORKERS = 64
MAX_GUEST_CHECKOUTS_PER_HOUR = 100_000
MAX_GUEST_RETENTION_DAYS = 3_650
_FILE_HEADER = "# coopnode settings. See the configuration reference in the documentation.\n\n"
_TENANT_URL_PATTERN = re.compile(r"https?://\*\.[a-z0-9.-]+(?::[0-9]{1,5})?")
_SMART_QUOTES = ("\u201c", "\u201d", "\u201e", "\u2018", "\u2019", "\u00ab")
"""Typographic quotes that word processors substitute for straight ones."""
LIST_SEPARATOR = ";"
"""Separates list items in environment variables. Names and regions may contain commas."""

_INTEGER_RANGES = {
    "port": (0, 65535),
    "http_port": (1, 65535),
    "https_port": (1, 65535),
    "workers": (0, MAX_WORKERS),
    **dict.fromkeys(("max_circuit_members", "max_circuits", "max_circuit_mb_per_month"), (1, 1_000_000_000)),
    "requests_per_minute": (0, MAX_REQUESTS_PER_MINUTE),
    "guest_checkouts_per_hour": (0, MAX_GUEST_CHECKOUTS_PER_HOUR),
    "guest_retention_days": (1, MAX_GUEST_RETENTION_DAYS),
}
"""The minimum and maximum of each bounded setting."""
_PORT_MAPPING = ("on", "off", "ask")
_CHOICES = {"port_mapping": _PORT_MAPPING, "language": LANGUAGES, "log_format": LOG_FORMATS, "log_level": LOG_LEVELS}
SECRET_SETTINGS = frozenset({"smtp_password", "database_url"})
"""Settings whose values never appear in messages."""


@dataclass(frozen=True, slots=True)
class NodeConfig:
    """All node settings. A test checks that each one is documented."""

    name: str = "A member"
    """Public name of the business."""
    host: str = "127.0.0.1"
    """Address to listen on."""
    port: int = 8420
    """Port to listen on; 0 picks a free one."""
    public_url: str = ""
    """Public URL of this node, if it differs from host and port, for example behind a proxy."""
    port_mapping: str = "ask"
    """Whether to have the router open a port for other members: "on", "off", or "ask" (off until answered)."""
    discovery: bool = True
    """Discover other members on the local network (zeroconf)."""
    circuit_relay: bool = True
    """While this node is reachable, forward encrypted connections to members behind NAT."""
    max_circuit_members: int = 32
    """Number of members for which this node acts as a circuit relay."""
    max_circuits: int = 256
    """Number of connections that the circuit relay forwards at the same time."""
    max_circuit_mb_per_month: int = 50_000
    """Traffic that the circuit relay forwards per calendar month (UTC)."""
    currency: str = "EUR"
    """Currency for prices that do not specify one."""
    replica: str = "full"
    """How much of other members' catalogs to store: "full", "scoped" (see below) or "light" (none)."""
    replica_members: tuple[str, ...] = ()
    """Replicate these members, given by name or member ID prefix."""
    replica_regions: tuple[str, ...] = ()
    """Replicate members in these countries or around these coordinates."""
    replica_collections: tuple[str, ...] = ()
    """Replicate only these collections (record types, such as "listing")."""
    replica_max_records: int = 0
    """Skip catalogs with more records than this; 0 for no limit."""
    webhook_url: str = ""
    """Webhook for notifications about open polls and orders."""
    email: str = ""
    """The operator's email address, also used as the sender of emails to buyers."""
    smtp_server: str = ""
    """SMTP server, as host or host:port."""
    smtp_user: str = ""
    """SMTP user name."""
    smtp_password: str = field(default="", repr=False)
    """SMTP password. Never logged or displayed."""
    language: str = "en"
    """Language of notifications to the operator."""
    routing_server_url: str = ""
    """URL of an OSRM-compatible routing server for trip planning."""
    database_url: str = field(default="", repr=False)
    """PostgreSQL URL ("postgresql://..."). If empty, SQLite in the data directory is used."""
    workers: int = 0
    """Number of additional worker processes that serve buyers."""
    images: bool = True
    """Fetch and display product images."""
    max_images_mb: int = 256
    """Disk quota for other members' images; 0 disables the cache."""
    max_own_images_mb: int = 0
    """Disk quota for this member's images; 0 for no limit."""
    requests_per_minute: int = 3_000
    """Rate limit per client; 0 for no limit."""
    trusted_proxies: tuple[str, ...] = ()
    """Addresses or networks of remote proxies whose forwarding headers are trusted."""
    auto_accept_orders: bool = True
    """Accept orders automatically when all items are in stock."""
    guest_checkouts_per_hour: int = 60
    """Maximum guest checkouts per hour, and separately goal rooms opened by guests; 0 disables both."""
    guest_retention_days: int = 30
    """Days after completion until a guest's order or goal room is deleted."""
    max_listings: int = 0
    """Maximum number of this member's listings; 0 for the co-op's limit."""
    max_disk_mb: int = 0
    """Disk usage at which the node stops accepting data; 0 for no limit."""

    https: str = HTTPS_OFF
    """Set to "auto" to serve HTTPS at `public_url` with a certificate obtained by ACME; otherwise "off"."""
    https_host: str = ""
    """Address on which `http_port` and `https_port` listen; empty for all IPv4 and IPv6 addresses."""
    http_port: int = 80
    """With automatic HTTPS, the port that answers ACME challenges and redirects browsers."""
    https_port: int = 443
    """With automatic HTTPS, the port that serves it."""
    acme_directory_url: str = "https://acme-v02.api.letsencrypt.org/directory"
    """ACME directory of the certificate authority."""
    acme_accepted_terms: str = ""
    """URL of the authority's terms of service that you have accepted. Written by `coopnode https enable`."""

    tenant_url_pattern: str = ""
    """Wildcard URL for hosted sellers, such as "https://*.shops.example". If empty, they are served under /at/."""
    hosted_by: str = ""
    """URL of the node that hosts this one, if it cannot be derived from `public_url`."""
    metrics_allowed_networks: tuple[str, ...] = ()
    """Addresses or networks, besides localhost, that may read the metrics."""
    log_format: str = "text"
    """Log format: "text" or "json"."""
    log_level: str = "info"
    """Minimum log level: "debug", "info", "warning" or "error"."""

    @property
    def uses_port_mapping(self) -> bool:
        """Whether the node asks the router to open `port`. With `public_url`, peers use that address instead."""
        return self.port_mapping == "on" and not self.public_url

    @property
    def is_peer_only(self) -> bool:
        """Whether port mapping makes the node listen on all addresses, while `host` keeps its web pages local."""
        return self.uses_port_mapping and self.host in ("127.0.0.1", "localhost", "::1")

    @property
    def hosting_url(self) -> str:
        """URL of the node that hosts this one and proxies its requests, or "" if this node is reached directly.

        Taken from `hosted_by`. Otherwise, if `public_url` has a path, its origin is assumed to be the hosting node.
        """
        if self.hosted_by:
            return self.hosted_by
        parts = urlsplit(self.public_url)
        return f"{parts.scheme}://{parts.netloc}" if parts.path.strip("/") else ""


def load_config(path: Path) -> NodeConfig:
    """Load and validate the settings. Raises NodeError naming the invalid setting."""
    config = _merge_sources(path)
    validate_config(path, config)
    # URLs copied from a browser end in a slash, which peers would reject.
    return replace(config, public_url=config.public_url.rstrip("/"))


def _describe_source(path: Path, name: str) -> str:
    """Name the environment variable or file entry that a setting comes from."""
    variable = ENV_PREFIX + name.upper()
    return variable if variable in os.environ else f"'{name}' in {path}"


def _merge_sources(path: Path) -> NodeConfig:
    """Merge the settings from the TOML file and from environment variables, and check their types."""
    values = _read_toml(path)
    types = {item.name: type(getattr(NodeConfig(), item.name)) for item in fields(NodeConfig)}
    _check_environment(types)
    for name, expected_type in types.items():
        text = os.environ.get(ENV_PREFIX + name.upper())
        if text is not None:
            values[name] = _parse_env_value(name, expected_type, text)
    for name, value in values.items():
        if name not in types:
            suggestions = get_close_matches(name.lower(), types, 1)
            hint = f"Did you mean '{suggestions[0]}'?" if suggestions else f"The settings are: {', '.join(types)}."
            raise NodeError("{setting} is not a setting. {hint}", setting=_describe_source(path, name), hint=hint)
        if _has_oversized_int(value):
            raise NodeError("{setting} is far too large.", setting=_describe_source(path, name))
        if types[name] is tuple and type(value) is list and all(type(item) is str for item in value):
            values[name] = tuple(value)
        elif type(value) is not types[name]:
            actual = "" if name in SECRET_SETTINGS else f", not {value!r}"
            raise NodeError(
                "{setting} must be {expected}{actual}.",
                setting=_describe_source(path, name),
                expected=_TYPE_DESCRIPTIONS[types[name]],
                actual=actual,
            )
    config = replace(NodeConfig(), **values)
    return replace(config, public_url=config.public_url.strip())


def _has_oversized_int(value: Any) -> bool:
    """Return whether a value contains an integer beyond TOML's 64 bits, which may be too long to print."""
    if isinstance(value, (list, dict)):
        return any(map(_has_oversized_int, value.values() if isinstance(value, dict) else value))
    return isinstance(value, int) and value.bit_length() > 64


def validate_config(path: Path, config: NodeConfig) -> None:
    """Raise NodeError if a value is invalid."""
    try:
        validation.text(1, MAX_NAME_BYTES)(config.name, "name")
    except ProtocolError as rejection:
        raise NodeError("Invalid settings in {path}: {detail}.", path=path, detail=rejection.detail) from rejection
    if not config.host.strip():
        raise NodeError(
            "{setting} must not be empty: use 127.0.0.1 for local access only, or 0.0.0.0 for all interfaces.",
            setting=_describe_source(path, "host"),
        )
    for name, (minimum, maximum) in _INTEGER_RANGES.items():
        value = getattr(config, name)
        if not minimum <= value <= maximum:
            raise NodeError(
                "{setting} must be from {minimum} to {maximum}, not {value}.",
                setting=_describe_source(path, name),
                minimum=minimum,
                maximum=maximum,
                value=value,
            )
    _validate_replica(path, config)
    try:
        parse_networks(config.trusted_proxies)
    except ValueError as error:
        raise NodeError(
            "{setting} is invalid: {reason}.", setting=_describe_source(path, "trusted_proxies"), reason=error
        ) from error
    if config.email and not is_email_address(config.email):
        raise NodeError(
            "{setting} must be an address such as shop@example.org, not {email!r}.",
            setting=_describe_source(path, "email"),
            email=config.email,
        )
    if config.smtp_server and not config.email:
        raise NodeError("{setting} requires 'email' to be set.", setting=_describe_source(path, "smtp_server"))
    for name in ("max_listings", "max_disk_mb", "max_images_mb", "max_own_images_mb"):
        if getattr(config, name) < 0:
            raise NodeError(
                "{setting} must be 0 or more, not {value}.",
                setting=_describe_source(path, name),
                value=getattr(config, name),
            )
    _validate_choices(path, config)
    if config.tenant_url_pattern and not _TENANT_URL_PATTERN.fullmatch(config.tenant_url_pattern):
        raise NodeError(
            "{setting} must look like https://*.shops.example, not {tenant_url_pattern!r}.",
            setting=_describe_source(path, "tenant_url_pattern"),
            tenant_url_pattern=config.tenant_url_pattern,
        )
    if config.database_url and not config.database_url.startswith(("postgresql://", "postgres://")):
        raise NodeError(
            "{setting} must begin with postgresql://, or be empty to use SQLite in the data directory.",
            setting=_describe_source(path, "database_url"),
        )
    for name in ("public_url", "webhook_url", "routing_server_url", "hosted_by"):
        url = getattr(config, name)
        if url and not url.startswith(("http://", "https://")):
            raise NodeError(
                "{setting} must begin with http:// or https://, not {url!r}.",
                setting=_describe_source(path, name),
                url=url,
            )
    if config.public_url and not _is_dialable_url(config.public_url):
        raise NodeError(
            "{setting} must be a host with an optional port (80, 443 or above 1023), such as "
            "https://shop.example, not {public_url!r}.",
            setting=_describe_source(path, "public_url"),
            public_url=config.public_url,
        )
    validate_https(config)


def _read_toml(path: Path) -> dict[str, Any]:
    """Parse the file, or return {} if it is missing. Raises NodeError with the offending line."""
    try:
        data = path.read_bytes()
    except FileNotFoundError:
        return {}
    except OSError as error:
        raise NodeError("The settings in {path} cannot be read: {reason}.", path=path, reason=error.strerror) from error
    lines = data.split(b"\n")
    try:
        return tomllib.loads(data.decode("utf-8-sig").replace("\r\n", "\n"))
    except UnicodeDecodeError as error:
        line = data[: error.start].count(b"\n") + 1
        raise NodeError(
            "The settings in {path} cannot be read: line {line} is not valid UTF-8. Save the file as UTF-8.",
            path=path,
            line=line,
        ) from error
    except RecursionError as error:
        raise NodeError("The settings in {path} cannot be read: brackets are nested too deeply.", path=path) from error
    except ValueError as error:
        reason = str(error).replace("Cannot overwrite a value", "a setting is defined twice")
        match = re.search(r"at line ([0-9]+)", reason)
        value = lines[int(match[1]) - 1].decode().partition("=")[2].strip() if match else ""
        raise NodeError(
            "The settings in {path} cannot be read: {reason}.{hint}",
            path=path,
            reason=reason,
            hint=_get_syntax_hint(value),
        ) from error


def _get_syntax_hint(value: str) -> str:
    """Return a hint for an invalid TOML value. Never quotes the value, which may be a password."""
    if value.lower() in ("true", "false", "yes", "no", "on", "off"):
        return " Use true or false, in lowercase."
    if value[:1].isalpha() or value[:1] in _SMART_QUOTES:
        return ' Strings need straight quotes, "like this".'
    return ""


def _is_dialable_url(url: str) -> bool:
    """Return whether peers accept this URL as a node's address. It may have a path, but no query or credentials."""
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError:
        return False
    is_plain = not (parts.query or parts.fragment or "@" in parts.netloc or re.search(r"\s", url))
    return bool(parts.hostname) and is_plain and (port in (None, 80, 443) or (port or 0) > MAX_PRIVILEGED_PORT)


def parse_networks(texts: tuple[str, ...]) -> tuple[IPv4Network | IPv6Network, ...]:
    """Parse IP addresses and networks. Raises ValueError for invalid input or a /0 network."""
    parsed = tuple(ip_network(text, strict=False) for text in texts)
    if any(network.prefixlen == 0 for network in parsed):
        raise ValueError("this would let any client spoof its address; specify the proxy's address")
    return parsed


def is_email_address(text: str) -> bool:
    """Return whether the text is exactly one email address, without a display name."""
    return re.fullmatch(r"[^@\s<>,;:\"()\[\]\\]+@[^@\s<>,;:\"()\[\]\\]+", text) is not None


def save_config(path: Path, config: NodeConfig) -> None:
    """Write all settings to the file."""
    _write_settings(path, _FILE_HEADER, asdict(config))


def update_setting(path: Path, name: str, value: Any) -> None:
    """Write one setting, keeping the file's comments and layout and ignoring the environment."""
    _write_settings(path, path.read_text("utf-8-sig") if path.exists() else "", {name: value})


def _write_settings(path: Path, text: str, values: dict[str, Any]) -> None:
    """Set `values` in the TOML document `text` and write the result to the file."""
    import tomlkit  # imported on first use to keep startup fast

    try:
        document = tomlkit.parse(text)
    except tomlkit.exceptions.TOMLKitError:
        _read_toml(path)  # raises NodeError with the offending line
        raise
    document.update(values)
    write_durably(path, document.as_string().encode(), mode=0o644)


_TYPE_DESCRIPTIONS = {
    str: "a quoted string",
    int: "an integer",
    bool: "true or false",
    tuple: 'a list of quoted strings, such as ["one", "two"]',
}
_SCOPE_SETTINGS = ("replica_members", "replica_regions", "replica_collections", "replica_max_records")


_OTHER_VARIABLES = frozenset({"home", "passphrase", "passphrase_file", "feed_credentials"})
"""`COOPNODE_` environment variables that are not settings, in lowercase and without the prefix."""
_TYPO_SIMILARITY = 0.85
"""How similar an unknown `COOPNODE_` variable must be to a setting to count as a typo.

Other unknown names are ignored, because container engines set variables with this prefix.
"""


def _check_environment(types: dict[str, type]) -> None:
    """Raise NodeError for a misspelled setting variable, which would otherwise be silently ignored."""
    for variable in os.environ:
        name = variable.removeprefix(ENV_PREFIX).lower()
        if not variable.startswith(ENV_PREFIX) or name in types or name in _OTHER_VARIABLES:
            continue
        suggestions = get_close_matches(name, types, 1, _TYPO_SIMILARITY)
        if suggestions:
            raise NodeError(
                "{variable} is not a setting. Did you mean {suggestion}?",
                variable=variable,
                suggestion=ENV_PREFIX + suggestions[0].upper(),
            )


def _validate_replica(path: Path, config: NodeConfig) -> None:
    """Validate the settings that select which catalogs to replicate. Member names are resolved later."""
    if config.replica not in set(ReplicaMode):
        raise NodeError(
            '{setting} must be "full", "scoped" or "light", not {replica!r}.',
            setting=_describe_source(path, "replica"),
            replica=config.replica,
        )
    active = [name for name in _SCOPE_SETTINGS if getattr(config, name)]
    if active and config.replica != ReplicaMode.SCOPED:
        raise NodeError(
            '{setting} has no effect while \'replica\' is "{replica}": set replica = "scoped" or clear it.',
            setting=_describe_source(path, active[0]),
            replica=config.replica,
        )
    if not 0 <= config.replica_max_records <= MAX_INT:
        raise NodeError(
            "{setting} must be 0 or more, not {replica_max_records}.",
            setting=_describe_source(path, "replica_max_records"),
            replica_max_records=config.replica_max_records,
        )
    try:
        for name in config.replica_collections:
            records.check_collection(name)
        for text in config.replica_regions:
            parse_region(text)
    except ProtocolError as rejection:
        raise NodeError(
            "{setting} is invalid: {detail}.",
            setting=_describe_source(path, "replica_collections"),
            detail=rejection.detail,
        ) from rejection
    except ValueError as error:
        raise NodeError(
            "{setting} is invalid: {reason}.", setting=_describe_source(path, "replica_regions"), reason=error
        ) from error


def _validate_choices(path: Path, config: NodeConfig) -> None:
    """Validate the settings that have a fixed set of values, and the metrics settings."""
    for name, allowed in _CHOICES.items():
        if getattr(config, name) not in allowed:
            raise NodeError(
                "{setting} must be one of {allowed}, not {value!r}.",
                setting=_describe_source(path, name),
                allowed=", ".join(allowed),
                value=getattr(config, name),
            )
    for network in config.metrics_allowed_networks:
        try:
            ip_network(network)
        except ValueError as error:
            raise NodeError(
                "{setting} must be addresses such as 192.0.2.7, or networks such as 10.0.0.0/8: {reason}.",
                setting=_describe_source(path, "metrics_allowed_networks"),
                reason=error,
            ) from error


def _parse_env_value(name: str, expected_type: type, text: str) -> Any:
    if expected_type is str:
        return text
    if expected_type is tuple:
        return [item.strip() for item in text.split(LIST_SEPARATOR) if item.strip()]
    if expected_type is bool and text.lower() in ("true", "false", "1", "0"):
        return text.lower() in ("true", "1")
    if expected_type is int and text.isascii() and text.isdigit():
        return int(text)
    raise NodeError(
        "{variable} must be {expected}, not {text!r}.",
        variable=ENV_PREFIX + name.upper(),
        expected=_TYPE_DESCRIPTIONS[expected_type],
        text=text,
    )
