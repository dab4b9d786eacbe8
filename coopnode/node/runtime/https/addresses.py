"""A storefront's own domain, and the sites that may embed it."""

from __future__ import annotations

import re
from pathlib import Path
from urllib.parse import urlsplit

import msgspec

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, truncate_input
from coopnode.node.runtime.https.models import DomainStatus

_LABEL = "[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?"
_DOMAIN = re.compile(rf"(?=.{{4,253}}$)(?:{_LABEL}\.)+(?=[a-z]){_LABEL}")
_ORIGIN = re.compile(rf"https?://{_LABEL}(?:\.{_LABEL})*(?::[0-9]{{1,5}})?")
_LOCAL_SUFFIXES = (".local", ".home.arpa", ".internal", ".localhost")
_DEFAULT_PORTS = {"http": 80, "https": 443}
_MAX_NETLOC_CHARS = 253 + len(":65535")


def is_origin(text: str) -> bool:
    """Return whether text is one origin (RFC 6454) in canonical form, and so is safe in a Content-Security-Policy."""
    return _ORIGIN.fullmatch(text) is not None


def get_origin(url: str) -> str:
    """Return the origin of a URL, such as "https://blog.example", or "" if it has none."""
    try:
        parts = urlsplit(url[: 2 * _MAX_NETLOC_CHARS])
        if len(parts.netloc) > _MAX_NETLOC_CHARS:  # Punycode takes quadratic time
            return ""
        port = "" if parts.port in (None, _DEFAULT_PORTS.get(parts.scheme)) else f":{parts.port}"
        origin = f"{parts.scheme}://{(parts.hostname or '').encode('idna').decode()}{port}"
    except ValueError:
        return ""
    return origin if is_origin(origin) else ""


def parse_origin(text: str) -> str:
    """Return the origin of a site's address, which is HTTPS unless it says otherwise. Raises InvalidInputError."""
    origin = get_origin(text.strip() if "://" in text else f"https://{text.strip()}")
    if not origin:
        raise InvalidInputError(
            "'{text}' is not the address of a website. Enter one such as https://blog.example.",
            text=truncate_input(text),
        )
    return origin


def get_host_name(host_header: str) -> str:
    """Return the name in a Host header, in lowercase and without the port or a trailing dot."""
    return host_header.lower().partition(":")[0].removesuffix(".")


def can_serve_domain(domain: str, public_url: str) -> bool:
    """Return whether a name is a public domain name other than the site's own, with or without "www"."""
    host = (urlsplit(public_url).hostname or "").removeprefix("www.")
    return (
        bool(_DOMAIN.fullmatch(domain)) and not domain.endswith(_LOCAL_SUFFIXES) and domain.removeprefix("www.") != host
    )


def parse_domain(text: str, public_url: str) -> str:
    """Return the ASCII domain name in what a user entered. Raises InvalidInputError."""
    domain = urlsplit(get_origin(f"https://{text.strip().rpartition('://')[2]}")).netloc
    if not can_serve_domain(domain, public_url):
        raise InvalidInputError(
            "'{text}' cannot be a storefront's domain. Enter a public domain name that is not this site's own, such "
            "as shop.blog.example.",
            text=truncate_input(text),
        )
    return domain


def get_status_path(data_dir: DataDirectory) -> Path:
    """Return the file in which the node that serves a member's domains, possibly their host, reports on them."""
    return data_dir.path / "domains.json"


def load_domain_status(data_dir: DataDirectory, domain: str) -> DomainStatus | None:
    """Return the last reported status of one of this member's domains, or None if there is none yet."""
    try:
        return msgspec.json.decode(get_status_path(data_dir).read_bytes(), type=dict[str, DomainStatus]).get(domain)
    except (OSError, msgspec.DecodeError):
        return None
