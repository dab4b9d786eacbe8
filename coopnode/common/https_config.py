"""The settings for HTTPS without a reverse proxy: how they must fit together, and which host is certified."""

from __future__ import annotations

from ipaddress import ip_address
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

from coopnode.common.errors import NodeError

if TYPE_CHECKING:
    from coopnode.common.config import NodeConfig

HTTPS_OFF, HTTPS_AUTO = "off", "auto"


def get_certificate_host(config: NodeConfig) -> str:
    """Return the domain name or IP address to certify, in canonical form, or "" if `https` is off."""
    host = (urlsplit(config.public_url).hostname or "") if config.https == HTTPS_AUTO else ""
    try:
        return str(ip_address(host))
    except ValueError:
        return host.rstrip(".")


def validate_https(config: NodeConfig) -> None:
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
