"""Node settings: a TOML file in the data directory, with defaults and environment overrides.

Unknown keys and wrong types are errors, except for the settings of a later version that has used the data directory.
"""

from __future__ import annotations

import os
import re
import tomllib
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from datetime import UTC, tzinfo
from difflib import get_close_matches
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from coopnode.common.data_dir import DataDirectory, serialize_writes, write_durably
from coopnode.common.errors import NodeError
from coopnode.common.i18n import LANGUAGES, Message, find_zone
from coopnode.common.logging import LOG_FORMATS, LOG_LEVELS
from coopnode.common.replica_config import parse_region
from coopnode.common.setting_definitions import (
    AfterRecovery,
    SettingEditor,
    SettingSection,
    SettingValue,
    get_definitions,
)
from coopnode.protocol import validation
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.replica_modes import ReplicaMode
from coopnode.protocol.errors import ProtocolError
from coopnode.protocol.limits import MAX_INT, MAX_NAME_BYTES

HTTPS_OFF = "off"
HTTPS_AUTO = "auto"
MAX_PRIVILEGED_PORT = 1023
ENV_PREFIX = "COOPNODE_"
KNOWN_SETTINGS_FILE = "known-settings"
"""Lists the settings of every version that has used a data directory, to tell them from typos after a rollback."""
MAX_REQUESTS_PER_MINUTE = 1_000_000
MAX_WORKERS = 64
DEFAULT_GUEST_CHECKOUTS_PER_HOUR = 2_000
"""Leaves 500 for the buyers of one mobile network while a household takes all that it can."""
MAX_GUEST_CHECKOUTS_PER_HOUR = 100_000
MAX_GUEST_RETENTION_DAYS = 3_650
_FILE_HEADER = "# coopnode settings. See the configuration reference in the documentation.\n\n"
_TENANT_URL_PATTERN = re.compile(r"https?://\*\.[a-z0-9.-]+(?::[0-9]{1,5})?")
_SMART_QUOTES = ("\u201c", "\u201d", "\u201e", "\u2018", "\u2019", "\u00ab")
"""Typographic quotes that word processors substitute for straight ones."""
LIST_SEPARATOR = ";"
"""Separates list items in environment variables. Names and regions may contain commas."""

MAX_PORT = 65_535
MIN_BACKUP_PASSPHRASE_LENGTH = 12
_MAX_COUNT = 1_000_000_000


@dataclass(frozen=True, slots=True)
class NodeConfig:
    """All node settings. These definitions also generate `coopnode config`, the admin pages and the reference."""

    name: str = SettingSection.GENERAL.define(
        "A member",
        Message("Site name"),
        Message("Trading name of the business. It must not be confusable with another member's."),
        editor=SettingEditor.TENANT,
    )
    currency: str = SettingSection.GENERAL.define(
        "EUR",
        Message("Currency"),
        Message("Currency for prices that do not specify one."),
        editor=SettingEditor.TENANT,
        is_live=True,
    )
    country: str = SettingSection.GENERAL.define(
        "",
        Message("Country"),
        Message("Applies until your profile names a country."),
        editor=SettingEditor.TENANT,
        is_live=True,
    )
    eu_features: bool = SettingSection.GENERAL.define(
        False,
        Message("Show EU features outside the EU"),
        editor=SettingEditor.TENANT,
        is_live=True,
    )
    time_zone: str = SettingSection.GENERAL.define(
        "",
        Message("Time zone"),
        Message("In which this site shows times, such as Europe/Berlin. Without one, it uses UTC."),
        editor=SettingEditor.TENANT,
        is_live=True,
    )
    language: str = SettingSection.GENERAL.define(
        "en",
        Message("Language"),
        Message("Language of your notifications, and of invoices unless the buyer chose another."),
        editor=SettingEditor.TENANT,
        is_live=True,
        choices=tuple(LANGUAGES),
    )
    auto_accept_orders: bool = SettingSection.GENERAL.define(
        True,
        Message("Accept orders automatically"),
        Message("Applies when all items are in stock."),
        editor=SettingEditor.TENANT,
        is_live=True,
    )
    guest_checkouts_per_hour: int = SettingSection.GENERAL.define(
        DEFAULT_GUEST_CHECKOUTS_PER_HOUR,
        Message("Guest checkouts per hour"),
        Message("Also limits goal rooms opened by guests; 0 disables both."),
        editor=SettingEditor.TENANT,
        is_live=True,
        bounds=(0, MAX_GUEST_CHECKOUTS_PER_HOUR),
        after_recovery=AfterRecovery.CONFIRM,
    )
    guest_retention_days: int = SettingSection.GENERAL.define(
        30,
        Message("Days to keep guest data"),
        Message("Counted from the completion of a guest's order or goal room."),
        editor=SettingEditor.TENANT,
        is_live=True,
        bounds=(1, MAX_GUEST_RETENTION_DAYS),
        after_recovery=AfterRecovery.CONFIRM,
    )
    images: bool = SettingSection.GENERAL.define(True, Message("Show product images"), editor=SettingEditor.TENANT)

    email: str = SettingSection.EMAIL.define(
        "",
        Message("Email address"),
        Message("Receives your notifications and is the sender of emails to buyers."),
        editor=SettingEditor.TENANT,
        is_live=True,
        after_recovery=AfterRecovery.CONFIRM,
    )
    smtp_server: str = SettingSection.EMAIL.define(
        "",
        Message("SMTP server"),
        Message("As host or host:port. The default port is 587."),
        editor=SettingEditor.TENANT,
        is_live=True,
        after_recovery=AfterRecovery.CONFIRM,
    )
    smtp_user: str = SettingSection.EMAIL.define(
        "",
        Message("SMTP user name"),
        editor=SettingEditor.TENANT,
        is_live=True,
        after_recovery=AfterRecovery.CONFIRM,
    )
    smtp_password: str = SettingSection.EMAIL.define(
        "", Message("SMTP password"), editor=SettingEditor.TENANT, is_live=True, is_secret=True
    )

    public_url: str = SettingSection.ADDRESS.define(
        "",
        Message("Public address"),
        Message("The URL at which buyers and members reach this node, such as https://shop.example."),
        can_lock_out=True,
        after_recovery=AfterRecovery.CONFIRM,
    )
    host: str = SettingSection.ADDRESS.define(
        "127.0.0.1",
        Message("Listen address"),
        Message("127.0.0.1 serves only this computer; 0.0.0.0 serves every network."),
        can_lock_out=True,
    )
    port: int = SettingSection.ADDRESS.define(
        8420, Message("Port"), Message("0 picks a free one."), can_lock_out=True, bounds=(0, MAX_PORT)
    )
    port_mapping: str = SettingSection.ADDRESS.define(
        "ask",
        Message("Open a port on the router"),
        Message(
            'Lets other members connect directly. With "ask", the port stays closed until you agree in a terminal.'
        ),
        choices=("on", "off", "ask"),
    )
    https: str = SettingSection.ADDRESS.define(
        HTTPS_OFF,
        Message("HTTPS"),
        Message('"auto" obtains and renews a certificate for the public address.'),
        can_lock_out=True,
        choices=(HTTPS_OFF, HTTPS_AUTO),
    )

    backup_holders: int = SettingSection.BACKUPS.define(
        3,
        Message("Members who keep your backup"),
        Message("They cannot read it: only your recovery sheet opens it. 0 sends nothing to other members."),
        editor=SettingEditor.TENANT,
        is_live=True,
        bounds=(0, 3),
        after_recovery=AfterRecovery.CONFIRM,
    )
    backup_quota_mb: int = SettingSection.BACKUPS.define(
        2_000,
        Message("Space for each other member's backup, in MB"),
        Message("You keep those of about three members, and at most twelve."),
        is_live=True,
        bounds=(0, 10_000_000),
        after_recovery=AfterRecovery.CONFIRM,
    )
    backup_s3_url: str = SettingSection.BACKUPS.define(
        "",
        Message("S3 storage"),
        Message("Also back up continuously to a bucket: https://KEY:SECRET@host/bucket."),
        is_live=True,
        is_secret=True,
        after_recovery=AfterRecovery.PAUSE,
    )
    backup_files: bool = SettingSection.BACKUPS.define(
        False,
        Message("Also make backup files on a schedule"),
        Message("Only your recovery sheet opens them."),
        editor=SettingEditor.TENANT,
        is_live=True,
    )
    backup_passphrase: str = SettingSection.BACKUPS.define(
        "",
        Message("Backup passphrase"),
        Message("No longer encrypts anything. As in release 0.3, any value turns scheduled backups on."),
        editor=SettingEditor.TERMINAL,
        is_live=True,
        is_secret=True,
        after_recovery=AfterRecovery.PAUSE,
    )
    backup_interval_hours: int = SettingSection.BACKUPS.define(
        24,
        Message("Hours between backups"),
        Message("0 turns scheduled backups off."),
        editor=SettingEditor.TENANT,
        is_live=True,
        bounds=(0, 24 * 366),
        after_recovery=AfterRecovery.CONFIRM,
    )
    backup_keep: int = SettingSection.BACKUPS.define(
        7, Message("Backups to keep"), editor=SettingEditor.TENANT, is_live=True, bounds=(1, 1_000)
    )
    backup_directory: str = SettingSection.BACKUPS.define(
        "",
        Message("Backup directory"),
        Message("An absolute path on another disk, for continuous and scheduled backups."),
        editor=SettingEditor.TERMINAL,
        is_live=True,
        after_recovery=AfterRecovery.PAUSE,
    )

    discovery: bool = SettingSection.NETWORK.define(True, Message("Discover members on the local network"))
    teller: bool = SettingSection.NETWORK.define(
        True,
        Message("Help to record the co-op's decisions"),
        Message("Turn this off if your node is often offline, so that nobody waits for it. You keep your vote."),
        editor=SettingEditor.TENANT,
        is_live=True,
    )
    circuit_relay: bool = SettingSection.NETWORK.define(
        True,
        Message("Relay for other members"),
        Message("While this node is reachable, forward encrypted connections to members behind NAT."),
    )
    max_circuit_members: int = SettingSection.NETWORK.define(
        32, Message("Members to relay for"), is_live=True, bounds=(1, _MAX_COUNT)
    )
    max_circuits: int = SettingSection.NETWORK.define(
        256, Message("Simultaneous relayed connections"), is_live=True, bounds=(1, _MAX_COUNT)
    )
    max_circuit_mb_per_month: int = SettingSection.NETWORK.define(
        50_000, Message("Relayed traffic per month (MB)"), is_live=True, bounds=(1, _MAX_COUNT)
    )
    requests_per_minute: int = SettingSection.NETWORK.define(
        3_000,
        Message("Requests per minute and client"),
        Message("0 for no limit."),
        can_lock_out=True,
        bounds=(0, MAX_REQUESTS_PER_MINUTE),
        after_recovery=AfterRecovery.CONFIRM,
    )
    api_requests_per_minute: int = SettingSection.NETWORK.define(
        600,
        Message("Requests per minute and API token"),
        Message("0 for no limit."),
        bounds=(0, MAX_REQUESTS_PER_MINUTE),
        is_live=True,
    )
    trusted_proxies: tuple[str, ...] = SettingSection.NETWORK.define(
        (),
        Message("Trusted proxies"),
        Message("Addresses or networks of remote proxies whose forwarding headers are trusted."),
        can_lock_out=True,
        after_recovery=AfterRecovery.CONFIRM,
    )
    https_host: str = SettingSection.NETWORK.define(
        "",
        Message("Listen address for automatic HTTPS"),
        Message("Empty for all IPv4 and IPv6 addresses."),
        can_lock_out=True,
    )
    http_port: int = SettingSection.NETWORK.define(
        80,
        Message("HTTP port"),
        Message("With automatic HTTPS, answers ACME challenges and redirects browsers."),
        can_lock_out=True,
        bounds=(1, MAX_PORT),
    )
    https_port: int = SettingSection.NETWORK.define(443, Message("HTTPS port"), can_lock_out=True, bounds=(1, MAX_PORT))
    acme_directory_url: str = SettingSection.NETWORK.define(
        "https://acme-v02.api.letsencrypt.org/directory",
        Message("ACME directory of the certificate authority"),
        editor=SettingEditor.TERMINAL,
        after_recovery=AfterRecovery.CONFIRM,
    )
    acme_accepted_terms: str = SettingSection.NETWORK.define(
        "", Message("Accepted terms of the certificate authority"), editor=SettingEditor.TERMINAL
    )
    tenant_url_pattern: str = SettingSection.NETWORK.define(
        "",
        Message("Address of hosted sellers"),
        Message("Such as https://*.shops.example. If empty, they are served under /at/."),
        can_lock_out=True,
        after_recovery=AfterRecovery.CONFIRM,
    )
    hosted_by: str = SettingSection.NETWORK.define(
        "",
        Message("Hosting node"),
        Message("URL of the node that hosts this one, if it cannot be derived from the public address."),
        editor=SettingEditor.TERMINAL,
        after_recovery=AfterRecovery.CONFIRM,
    )

    replica: str = SettingSection.STORAGE.define(
        "full",
        Message("Other members' catalogs"),
        Message('Store all ("full"), those selected below ("scoped") or none ("light").'),
        choices=tuple(map(str, ReplicaMode)),
    )
    replica_members: tuple[str, ...] = SettingSection.STORAGE.define(
        (), Message("Members to replicate"), Message("By name or member ID prefix.")
    )
    replica_regions: tuple[str, ...] = SettingSection.STORAGE.define(
        (), Message("Regions to replicate"), Message("Members in these countries or around these coordinates.")
    )
    replica_collections: tuple[str, ...] = SettingSection.STORAGE.define(
        (), Message("Collections to replicate"), Message('Record types, such as "listing".')
    )
    replica_max_records: int = SettingSection.STORAGE.define(
        0, Message("Largest catalog to replicate (records)"), Message("0 for no limit.")
    )
    max_listings: int = SettingSection.STORAGE.define(
        0, Message("Maximum number of your products"), Message("0 for the co-op's limit."), is_live=True
    )
    max_disk_mb: int = SettingSection.STORAGE.define(
        0,
        Message("Disk quota (MB)"),
        Message("Usage at which the node stops accepting data; 0 for no limit."),
        after_recovery=AfterRecovery.CONFIRM,
    )
    max_images_mb: int = SettingSection.STORAGE.define(
        256, Message("Disk quota for other members' images (MB)"), Message("0 disables the cache.")
    )
    max_own_images_mb: int = SettingSection.STORAGE.define(
        0, Message("Disk quota for your images (MB)"), Message("0 for no limit.")
    )
    database_url: str = SettingSection.STORAGE.define(
        "",
        Message("PostgreSQL URL"),
        Message("If empty, SQLite in the data directory is used."),
        editor=SettingEditor.TERMINAL,
        is_secret=True,
        after_recovery=AfterRecovery.CONFIRM,
    )

    geocoder_url: str = SettingSection.MAPS.define(
        "",
        Message("Geocoding server"),
        Message(
            "Search URL of a Nominatim or Photon server, such as https://nominatim.openstreetmap.org/search. It "
            "receives the place names that buyers enter, but not their IP addresses."
        ),
        after_recovery=AfterRecovery.PAUSE,
    )
    map_tile_url: str = SettingSection.MAPS.define(
        "",
        Message("Map tile server"),
        Message("URL template of the tiles for street maps. If empty, maps show only markers and distances."),
        after_recovery=AfterRecovery.PAUSE,
    )
    map_attribution: str = SettingSection.MAPS.define(
        "© OpenStreetMap contributors",
        Message("Map credit"),
        Message("Shown below each map, as the license of the tiles requires."),
    )
    routing_server_url: str = SettingSection.MAPS.define(
        "",
        Message("Routing server"),
        Message("URL of an OSRM-compatible server for trip planning."),
        after_recovery=AfterRecovery.PAUSE,
    )

    workers: int = SettingSection.SYSTEM.define(
        0,
        Message("Worker processes"),
        Message("Additional processes that serve buyers behind a load balancer."),
        bounds=(0, MAX_WORKERS),
    )
    worker_port: int = SettingSection.SYSTEM.define(
        8520,
        Message("Port of the first worker"),
        Message("Further workers use the next ports. 0 picks free ones."),
        bounds=(0, 65_535 - MAX_WORKERS),
    )
    metrics_allowed_networks: tuple[str, ...] = SettingSection.SYSTEM.define(
        (),
        Message("Networks that may read the metrics"),
        Message("Addresses or networks besides localhost."),
        is_live=True,
        after_recovery=AfterRecovery.PAUSE,
    )
    log_format: str = SettingSection.SYSTEM.define("text", Message("Log format"), choices=LOG_FORMATS)
    log_level: str = SettingSection.SYSTEM.define("info", Message("Log level"), choices=LOG_LEVELS)

    @property
    def schedules_backups(self) -> bool:
        """Whether the node makes backup files by itself."""
        return bool(self.backup_interval_hours and (self.backup_files or self.backup_passphrase))

    @property
    def uses_port_mapping(self) -> bool:
        """Whether the node asks the router to open `port`. With `public_url`, peers use that address instead."""
        return self.port_mapping == "on" and not self.public_url

    @property
    def zone(self) -> tzinfo:
        """The shop's time zone."""
        return find_zone(self.time_zone) or UTC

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


SETTINGS = get_definitions(NodeConfig)


def load_config(path: Path, changes: Mapping[str, SettingValue] | None = None) -> NodeConfig:
    """Load and validate the settings, as if `changes` were in the file. Raises NodeError naming the invalid setting."""
    config = _merge_sources(path, changes or {})
    validate_config(path, config)
    # URLs copied from a browser end in a slash, which peers would reject.
    return replace(config, public_url=config.public_url.rstrip("/"))


def record_known_settings(path: Path) -> None:
    """Add this version's settings to the list beside the settings file, if the disk allows it."""
    if not (known := _read_known_settings(path)).issuperset(SETTINGS):
        with suppress(OSError):
            write_durably(path.with_name(KNOWN_SETTINGS_FILE), "\n".join(sorted({*known, *SETTINGS})).encode())


def list_ignored_settings(path: Path) -> list[str]:
    """Return the settings that have a value, but that only another version knows."""
    names = _read_known_settings(path) - SETTINGS.keys()
    return sorted({*(names & _read_toml(path).keys()), *filter(is_set_by_environment, names)}) if names else []


def _read_known_settings(path: Path) -> set[str]:
    try:
        return set(path.with_name(KNOWN_SETTINGS_FILE).read_text("ascii", "ignore").split())
    except OSError:
        return set()


def is_set_by_environment(name: str) -> bool:
    """Return whether an environment variable overrides the setting."""
    return ENV_PREFIX + name.upper() in os.environ


class _SettingError(NodeError):
    """An invalid setting. `{setting}` in the message names the environment variable or file entry it comes from."""

    def __init__(self, message: str, path: Path, name: str, /, **values: object) -> None:
        if is_set_by_environment(name):
            source = Message(ENV_PREFIX + name.upper())
        else:
            source = Message("'{name}' in {path}", name=name, path=path)
        super().__init__(Message(message, setting=source, **values))


def _merge_sources(path: Path, changes: Mapping[str, SettingValue]) -> NodeConfig:
    """Merge the settings from the TOML file and from environment variables, and check their types."""
    values = _read_permitted_settings(path)
    if unknown := values.keys() - SETTINGS.keys():
        for name in unknown & _read_known_settings(path):
            del values[name]
    values.update(changes)
    types = {name: type(setting.default) for name, setting in SETTINGS.items()}
    _check_environment(path, types)
    for name, expected_type in types.items():
        text = os.environ.get(ENV_PREFIX + name.upper())
        if text is not None:
            values[name] = _parse_env_value(name, expected_type, text)
    for name, value in values.items():
        if name not in types:
            suggestions = get_close_matches(name.lower(), types, 1)
            hint = f"Did you mean '{suggestions[0]}'?" if suggestions else f"The settings are: {', '.join(types)}."
            raise _SettingError("{setting} is not a setting. {hint}", path, name, hint=hint)
        if _has_oversized_int(value):
            raise _SettingError("{setting} is far too large.", path, name)
        if types[name] is tuple and type(value) is list and all(type(item) is str for item in value):
            values[name] = tuple(value)
        elif type(value) is not types[name]:
            actual = "" if SETTINGS[name].is_secret else f", not {value!r}"
            expected = _TYPE_DESCRIPTIONS[types[name]]
            raise _SettingError("{setting} must be {expected}{actual}.", path, name, expected=expected, actual=actual)
    config = replace(NodeConfig(), **values)
    return replace(config, public_url=config.public_url.strip())


def _read_permitted_settings(path: Path) -> dict[str, Any]:
    """Read a settings file. A tenant's may come from anywhere, so it counts only for what their own forms allow."""
    values = _read_toml(path)
    host_config = DataDirectory(path.parent).find_host_config()
    if host_config is None:
        return values
    return _read_toml(host_config) | {name: value for name, value in values.items() if not _needs_host(name, value)}


def _needs_host(name: str, value: object) -> bool:
    """Return whether only the host may give a tenant's setting this value."""
    if name == "smtp_server":  # for any other name, the address is checked on connecting
        return is_private_host(str(value)) or is_private_host(str(value).rpartition(":")[0])
    return name in SETTINGS and SETTINGS[name].editor is not SettingEditor.TENANT


def is_private_host(host: str) -> bool:
    """Return whether `host` is localhost or a private IP address."""
    try:
        return ip_address(host).is_private
    except ValueError:
        return host == "localhost"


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
        raise _SettingError(
            "{setting} must not be empty: use 127.0.0.1 for local access only, or 0.0.0.0 for all interfaces.",
            path,
            "host",
        )
    _validate_integers(path, config)
    _validate_backups(path, config)
    _validate_replica(path, config)
    try:
        parse_networks(config.trusted_proxies)
    except ValueError as error:
        raise _SettingError("{setting} is invalid: {reason}.", path, "trusted_proxies", reason=error) from error
    # Fully validated when it is entered and used. Loading the library here would slow down every command.
    if config.email and not re.fullmatch(r"[^@\s]+@[^@\s]+", config.email):
        raise _SettingError(
            "{setting} must be an address such as shop@example.org, not {email!r}.", path, "email", email=config.email
        )
    if config.smtp_server and not config.email:
        raise _SettingError("{setting} requires 'email' to be set.", path, "smtp_server")
    if not re.fullmatch("([A-Z]{2})?", config.country):
        raise _SettingError("{setting} must be a two-letter code such as US.", path, "country")
    _validate_choices(path, config)
    if config.tenant_url_pattern and not _TENANT_URL_PATTERN.fullmatch(config.tenant_url_pattern):
        raise _SettingError(
            "{setting} must look like https://*.shops.example, not {tenant_url_pattern!r}.",
            path,
            "tenant_url_pattern",
            tenant_url_pattern=config.tenant_url_pattern,
        )
    if config.database_url and not config.database_url.startswith(("postgresql://", "postgres://")):
        raise _SettingError(
            "{setting} must begin with postgresql://, or be empty to use SQLite in the data directory.",
            path,
            "database_url",
        )
    for name in ("public_url", "geocoder_url", "map_tile_url", "routing_server_url", "hosted_by"):
        url = getattr(config, name)
        if url and not _is_web_url(url):
            raise _SettingError("{setting} must begin with http:// or https://, not {url!r}.", path, name, url=url)
    if config.map_tile_url and sorted(re.findall(r"\{[^}]*\}", config.map_tile_url)) != ["{x}", "{y}", "{z}"]:
        raise _SettingError(
            "{setting} must look like {example}.",
            path,
            "map_tile_url",
            example="https://tile.openstreetmap.org/{z}/{x}/{y}.png",
        )
    if config.public_url and not _is_dialable_url(config.public_url):
        raise _SettingError(
            "{setting} must be a host with an optional port (80, 443 or above 1023), such as "
            "https://shop.example, not {public_url!r}.",
            path,
            "public_url",
            public_url=config.public_url,
        )
    _validate_https(config)


def _validate_integers(path: Path, config: NodeConfig) -> None:
    for name, setting in SETTINGS.items():
        value = getattr(config, name)
        if setting.bounds is not None and not setting.bounds[0] <= value <= setting.bounds[1]:
            raise _SettingError(
                "{setting} must be from {minimum} to {maximum}, not {value}.",
                path,
                name,
                minimum=setting.bounds[0],
                maximum=setting.bounds[1],
                value=value,
            )
        if type(value) is int and value < 0:
            raise _SettingError("{setting} must be 0 or more, not {value}.", path, name, value=value)


def _validate_backups(path: Path, config: NodeConfig) -> None:
    if 0 < len(config.backup_passphrase) < MIN_BACKUP_PASSPHRASE_LENGTH:
        raise _SettingError(
            "{setting} must have at least {minimum} characters.",
            path,
            "backup_passphrase",
            minimum=MIN_BACKUP_PASSPHRASE_LENGTH,
        )
    if config.backup_s3_url and not re.fullmatch(
        r"https?://[^/:@\s]+:[^/@?#\s]+@[\w.-]+(:[0-5]?\d{1,4}|:6[0-4]\d{3})?/[^/\s]\S*", config.backup_s3_url
    ):
        raise _SettingError(
            "{setting} must look like https://KEY:SECRET@host/bucket. Write a slash in the secret as %2F.",
            path,
            "backup_s3_url",
        )
    if config.backup_directory and not Path(config.backup_directory).is_absolute():
        raise _SettingError("{setting} must be an absolute path.", path, "backup_directory")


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


def _is_web_url(url: str) -> bool:
    try:
        urlsplit(url)
    except ValueError:  # unbalanced brackets
        return False
    return url.startswith(("http://", "https://"))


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


def save_config(path: Path, config: NodeConfig) -> None:
    """Write all settings to the file."""
    _write_settings(path, _FILE_HEADER, asdict(config))


def update_setting(path: Path, name: str, value: Any) -> None:
    """Write one setting, keeping the file's comments and layout and ignoring the environment."""
    update_settings(path, {name: value})


def update_settings(path: Path, values: Mapping[str, SettingValue]) -> None:
    """Write several settings atomically, keeping the file's comments and layout and ignoring the environment.

    This grants a tenant any value, so check first who is asking.
    """
    host_config = DataDirectory(path.parent).find_host_config()
    with serialize_writes(path.parent):  # the node and a command may write at the same time
        record_known_settings(path)
        if host_config is not None:
            granted = {
                name: value
                for name, value in {**_read_toml(host_config), **values}.items()
                if name not in SETTINGS or _needs_host(name, value)
            }
            _write_settings(host_config, _FILE_HEADER, granted)
        _write_settings(path, path.read_text("utf-8-sig") if path.exists() else _FILE_HEADER, dict(values))


def _write_settings(path: Path, text: str, values: dict[str, Any]) -> None:
    """Set `values` in the TOML document `text` and write the result to the file."""
    import tomlkit  # imported on first use to keep startup fast

    try:
        document = tomlkit.parse(text)
    except tomlkit.exceptions.TOMLKitError:
        _read_toml(path)  # raises NodeError with the offending line
        raise
    document.update(values)
    write_durably(path, document.as_string().encode())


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


def _check_environment(path: Path, types: dict[str, type]) -> None:
    """Raise NodeError for a misspelled setting variable, which would otherwise be silently ignored."""
    for variable in os.environ:
        name = variable.removeprefix(ENV_PREFIX).lower()
        if not variable.startswith(ENV_PREFIX) or name in types or name in _OTHER_VARIABLES:
            continue
        suggestions = get_close_matches(name, types, 1, _TYPO_SIMILARITY)
        if suggestions and name not in _read_known_settings(path):
            raise NodeError(
                "{variable} is not a setting. Did you mean {suggestion}?",
                variable=variable,
                suggestion=ENV_PREFIX + suggestions[0].upper(),
            )


def _validate_replica(path: Path, config: NodeConfig) -> None:
    """Validate the settings that select which catalogs to replicate. Member names are resolved later."""
    if config.replica not in set(ReplicaMode):
        raise _SettingError(
            '{setting} must be "full", "scoped" or "light", not {replica!r}.', path, "replica", replica=config.replica
        )
    active = [name for name in _SCOPE_SETTINGS if getattr(config, name)]
    if active and config.replica != ReplicaMode.SCOPED:
        raise _SettingError(
            '{setting} has no effect while \'replica\' is "{replica}": set replica = "scoped" or clear it.',
            path,
            active[0],
            replica=config.replica,
        )
    if not 0 <= config.replica_max_records <= MAX_INT:
        raise _SettingError(
            "{setting} must be 0 or more, not {replica_max_records}.",
            path,
            "replica_max_records",
            replica_max_records=config.replica_max_records,
        )
    try:
        for name in config.replica_collections:
            records.check_collection(name)
        for text in config.replica_regions:
            parse_region(text)
    except ProtocolError as rejection:
        raise _SettingError(
            "{setting} is invalid: {detail}.", path, "replica_collections", detail=rejection.detail
        ) from rejection
    except ValueError as error:
        raise _SettingError("{setting} is invalid: {reason}.", path, "replica_regions", reason=error) from error


def _validate_choices(path: Path, config: NodeConfig) -> None:
    """Validate the settings that have a fixed set of values, and the metrics settings."""
    for name, setting in SETTINGS.items():
        if setting.choices and getattr(config, name) not in setting.choices:
            raise _SettingError(
                "{setting} must be one of {allowed}, not {value!r}.",
                path,
                name,
                allowed=", ".join(setting.choices),
                value=getattr(config, name),
            )
    for network in config.metrics_allowed_networks:
        try:
            ip_network(network)
        except ValueError as error:
            raise _SettingError(
                "{setting} must be addresses such as 192.0.2.7, or networks such as 10.0.0.0/8: {reason}.",
                path,
                "metrics_allowed_networks",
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


def get_certificate_host(config: NodeConfig) -> str:
    """Return the domain name or IP address to certify, in canonical form, or "" if `https` is off."""
    host = (urlsplit(config.public_url).hostname or "") if config.https == HTTPS_AUTO else ""
    try:
        return str(ip_address(host))
    except ValueError:
        return host.rstrip(".")


def _validate_https(config: NodeConfig) -> None:
    """Raise NodeError if the HTTPS settings contradict each other. `public_url` must already be a valid URL."""
    if not config.acme_directory_url.startswith("https://"):
        raise NodeError("'acme_directory_url' must begin with https://, not {url!r}.", url=config.acme_directory_url)
    if config.https == HTTPS_OFF:
        return
    if not config.public_url.startswith("https://") or not config.public_url.isascii() or config.hosting_url:
        raise NodeError(
            "Automatic HTTPS needs a 'public_url' such as https://shop.example, in ASCII and without a path, not "
            '{url!r}. Correct it, or set https = "off".',
            url=config.public_url,
        )
    if config.tenant_url_pattern:
        raise NodeError(
            "Automatic HTTPS cannot obtain the wildcard certificate that 'tenant_url_pattern' needs. Clear that "
            'setting to serve hosted sellers under /at/, or use a reverse proxy and set https = "off".'
        )
    if len({config.port, config.http_port, config.https_port}) < 3:
        raise NodeError("'port', 'http_port' and 'https_port' must be three different ports. Change 'port' to 8420.")
