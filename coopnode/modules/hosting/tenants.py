"""Registry of tenants (sellers hosted on this machine): one data directory and one settings file each.

The settings file decides whether a tenant may run. It is written durably before any action is taken, so a tenant that
has moved is never restarted.
"""

from __future__ import annotations

import json
import re
import shutil
from dataclasses import dataclass, field, replace
from enum import StrEnum
from pathlib import Path

from coopnode.common.data_dir import TENANTS_DIR, DataDirectory, mkdir_durably, write_durably
from coopnode.common.errors import InvalidInputError, NodeError, NotFoundError

TENANT_PATH_PREFIX = "/at"
"""The URL prefix of tenants' pages on the host."""
DEFAULT_MAX_LISTINGS = 10_000
DEFAULT_MAX_DISK_MB = 1_000
"""The default quotas."""
_NAME = re.compile("[a-z0-9](?:[a-z0-9-]{0,38}[a-z0-9])?")


class TenantStatus(StrEnum):
    """Whether a tenant (a hosted seller) may run on this host."""

    ACTIVE = "active"
    STOPPED = "stopped"
    """Stopped by the host, and can be restarted."""
    MOVED = "moved"
    """Exported to another machine. Running both copies would publish conflicting data."""


@dataclass(frozen=True, slots=True)
class HostedTenant:
    """A hosted seller."""

    name: str
    """The name used in the tenant's URL."""
    data_dir: DataDirectory = field(compare=False)
    member: str
    """The member ID in hex."""
    status: TenantStatus = TenantStatus.ACTIVE
    max_listings: int = DEFAULT_MAX_LISTINGS
    max_disk_mb: int = DEFAULT_MAX_DISK_MB
    domains: tuple[str, ...] = field(default=(), compare=False)
    """The domains that the host serves for the tenant's storefronts. Changing them needs no restart."""

    @property
    def url_path(self) -> str:
        """The path of the tenant's pages on the host."""
        return f"{TENANT_PATH_PREFIX}/{self.name}"

    def get_public_url(self, host_url: str, tenant_url_pattern: str) -> str:
        """Return the tenant's own subdomain URL if `tenant_url_pattern` is set, otherwise a path under the host's."""
        return tenant_url_pattern.replace("*", self.name) if tenant_url_pattern else f"{host_url}{self.url_path}"


def parse_tenant_host(host_header: str, tenant_url_pattern: str) -> str:
    """Return the tenant name in a Host header, or "" if there is none."""
    suffix = tenant_url_pattern.partition("*")[2]
    name = host_header.lower().removesuffix(suffix)
    return name if suffix and name != host_header.lower() and _NAME.fullmatch(name) else ""


class TenantRegistry:
    """The tenants of a host."""

    def __init__(self, host: DataDirectory) -> None:
        self._path = host.path / TENANTS_DIR

    def list_names(self) -> list[str]:
        """Return the tenants' names in order, without reading their settings."""
        return [path.stem for path in sorted(self._path.glob("*.json"))]

    def list_all(self) -> list[HostedTenant]:
        """Return all tenants, sorted by name."""
        return [self.get(name) for name in self.list_names()]

    def get(self, name: str) -> HostedTenant:
        """Return a tenant. Raises NotFoundError, or NodeError if its settings are unreadable."""
        path = self._settings_path(name)
        try:
            settings = json.loads(path.read_bytes()) if _NAME.fullmatch(name) else None
        except FileNotFoundError:
            settings = None
        except (OSError, ValueError) as error:
            raise NodeError("Cannot read {path}. Restore it from a backup.", path=path) from error
        if settings is None:
            raise NotFoundError(
                "There is no hosted seller named '{name}'. Run `coopnode host list` to see them all.", name=name
            )
        try:
            return HostedTenant(
                name,
                self.get_data_dir(name),
                str(settings["member"]),
                TenantStatus(settings["status"]),
                int(settings["max_listings"]),
                int(settings["max_disk_mb"]),
                tuple(map(str, settings.get("domains", ()))),
            )
        except (KeyError, ValueError, TypeError) as error:
            raise NodeError("{path} is damaged. Restore it from a backup.", path=path) from error

    def get_unless_moved(self, name: str) -> HostedTenant:
        """Return a tenant that may still run here. Raises NodeError."""
        tenant = self.get(name)
        if tenant.status is TenantStatus.MOVED:
            raise InvalidInputError(
                "'{seller}' has moved, and two nodes for one member would conflict. To host the seller again, remove "
                "them here and import their archive.",
                seller=name,
            )
        return tenant

    def get_data_dir(self, name: str) -> DataDirectory:
        """Return a tenant's data directory, which may not exist."""
        return DataDirectory(self._path / name)

    def check_name_available(self, name: str) -> None:
        """Raise InvalidInputError if `name` is invalid or already in use."""
        if not _NAME.fullmatch(name):
            raise InvalidInputError(
                "'{name}' is not valid in a URL: use 1 to 40 lowercase letters, digits and hyphens, such as 'mill'.",
                name=name,
            )
        if self._settings_path(name).exists() or self.get_data_dir(name).setup_draft.exists():
            raise InvalidInputError(
                "'{name}' is already in use. Choose another name or, if that seller has moved, delete their remaining "
                "data first.",
                name=name,
            )

    def save(self, tenant: HostedTenant) -> None:
        """Write a tenant's settings durably."""
        settings = {
            "member": tenant.member,
            "status": tenant.status.value,
            "max_listings": tenant.max_listings,
            "max_disk_mb": tenant.max_disk_mb,
            "domains": tenant.domains,
        }
        mkdir_durably(self._path, mode=0o700)
        write_durably(self._settings_path(tenant.name), json.dumps(settings, indent=1).encode())

    def set_status(self, name: str, status: TenantStatus) -> HostedTenant:
        """Save a tenant's status and return the updated tenant."""
        tenant = replace(self.get(name), status=status)
        self.save(tenant)
        return tenant

    def delete(self, name: str) -> None:
        """Delete a tenant's data directory, settings and log. Its node must not be running."""
        data_dir = self.get_data_dir(name)
        if data_dir.path.exists():
            data_dir.lock().release()
            shutil.rmtree(data_dir.path)
        if (host_config := data_dir.find_host_config()) is not None:
            host_config.unlink(missing_ok=True)
        self._settings_path(name).unlink(missing_ok=True)
        self.get_log_path(name).unlink(missing_ok=True)

    def get_log_path(self, name: str) -> Path:
        """Return the path of a tenant's log file."""
        return self._path / f"{name}.log"

    def _settings_path(self, name: str) -> Path:
        return self._path / f"{name}.json"
