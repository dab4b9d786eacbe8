"""CSRF and DNS rebinding protection for authenticated requests.

Each defense is a separate function so that a test can disable it and confirm that the attack succeeds. Public read-only
routes need none of them.

- Cross-site form submission: `check_origin`, and the SameSite=Strict cookie.
- A form on another port of this host (the same site to a browser): `check_origin` and `check_csrf_token`.
- DNS rebinding: `check_host`.
- Session fixation: every login creates a new session token.
"""

from __future__ import annotations

from collections.abc import Mapping
from urllib.parse import urlsplit

from aiohttp import web

from coopnode.common.errors import NodeError
from coopnode.node.p2p.address_policy import parse_ip
from coopnode.shop.users import admin_sessions

CSRF_FIELD = "form"
LOCAL_HOSTNAMES = ("localhost",)
LOCAL_DOMAINS = (".local", ".home.arpa", ".internal", ".localhost")
"""Reserved for local networks (RFC 6762, RFC 8375, ICANN, RFC 6761), so nobody on the internet can rebind them."""


def check_host(request: web.Request, public_url: str) -> None:
    """Reject a Host header that is not an IP address, a local name or the host of `public_url`."""
    hostname = _get_hostname(f"//{request.host}")
    if (
        is_ip_or_localhost(request)
        or hostname.removesuffix(".").endswith(LOCAL_DOMAINS)
        or hostname == _get_hostname(public_url)
    ):
        return
    url = f"{request.scheme}://{request.host}"
    raise NodeError(
        "The dashboard is not available at '{name}'. Open it by this computer's IP address, or by its name followed "
        "by .local. If this hostname is yours, you can then make it the public address in the settings: "
        "public_url = {url}.",
        name=hostname,
        url=url,
        status=421,
        code="wrong_host",
    )


def is_ip_or_localhost(request: web.Request) -> bool:
    """Return whether the Host header is an IP address or `localhost`, which DNS rebinding cannot produce."""
    hostname = _get_hostname(f"//{request.host}")
    return hostname in LOCAL_HOSTNAMES or parse_ip(hostname) is not None


def check_origin(request: web.Request, public_url: str) -> None:
    """Reject a request whose Origin is neither the requested host nor `public_url`, or that is cross-site."""
    site = request.headers.get("Sec-Fetch-Site", "same-origin")
    origin = request.headers.get("Origin")
    # Compare only host and port: behind a proxy the scheme differs from what the browser sees.
    if site not in ("same-origin", "none") or (
        origin is not None and origin.partition("://")[2] not in (request.host, urlsplit(public_url).netloc or None)
    ):
        raise _csrf_error()


def check_csrf_token(session_token: str, form: Mapping[str, object]) -> None:
    """Reject a form whose CSRF token does not belong to this session."""
    if not admin_sessions.is_valid_csrf_token(session_token, str(form.get(CSRF_FIELD, ""))):
        raise _csrf_error()


def is_https(request: web.Request, public_url: str) -> bool:
    """Return whether the browser uses HTTPS, in which case cookies are marked Secure."""
    if request.secure:
        return True
    if not public_url.startswith("https://"):
        return False
    # Form posts carry an Origin header. Otherwise rely on the Host header or the presence of a proxy.
    origin = request.headers.get("Origin") or f"https://{request.host}"
    return origin.partition("://")[2] == urlsplit(public_url).netloc or "X-Forwarded-For" in request.headers


def _csrf_error() -> NodeError:
    return NodeError(
        "This form has expired or was sent from another site. Nothing was changed. Go back, reload the page "
        "and try again.",
        status=403,
        code="csrf_failed",
    )


def _get_hostname(url: str) -> str:
    try:
        return urlsplit(url).hostname or ""
    except ValueError:
        return ""
