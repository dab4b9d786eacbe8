"""Reverse proxy for tenants (hosted sellers), under `/at/NAME` or on their own subdomain.

A tenant's node assumes it is served from `/`, so this proxy rewrites its links, redirects and cookie paths. That is
safe because all pages come from our templates and user input is escaped, so `="/` in the markup is always a link. A
tenant never receives another tenant's cookies.
"""

from __future__ import annotations

import asyncio
import os
import re
from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from urllib.parse import unquote

import aiohttp
from aiohttp import hdrs, web
from aiohttp.typedefs import Handler
from yarl import URL

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import NodeError, NotFoundError
from coopnode.common.i18n import _
from coopnode.common.session_cookies import get_buyer_cookie_name, get_session_cookie_name
from coopnode.modules.hosting.supervisor import TenantSupervisor
from coopnode.modules.hosting.tenants import TENANT_PATH_PREFIX, HostedTenant, TenantStatus, parse_tenant_host
from coopnode.node.runtime.https import addresses
from coopnode.node.runtime.module_services import ModuleService
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.server.headers import LANGUAGE_COOKIE
from coopnode.node.server.middleware.rate_limit import get_client_address, get_client_key
from coopnode.node.server.middleware.responses import ADMIN_API_PATH
from coopnode.node.server.middleware.reverse_proxy import (
    CHUNK_BYTES,
    PROXY_TIMEOUT,
    REGENERATED_RESPONSE_HEADERS,
    filter_proxy_headers,
    stream_upstream_response,
)
from coopnode.node.server.request_bodies import read_posted_form
from coopnode.node.server.services.container import WebServices
from coopnode.node.state import keystore
from coopnode.shop.site import csrf
from coopnode.shop.site.admin.forms import FormErrors
from coopnode.shop.site.redirects import see_other
from coopnode.shop.users import admin_sessions
from coopnode.shop.users.login_throttle import LoginThrottle

DISK_USAGE_TTL_MS = 60_000
"""How long a tenant's measured disk usage is cached."""
_PEER_PATHS = ("/gossip/", "/circuit/", "/coop/")
_UPLOAD_PATHS = ("/admin/stock", "/admin/feeds")
_ROOT_RELATIVE_LINK = re.compile(
    rb'(\s(?:(?:href|src|action|formaction|data-suggest|data-shared-link-action)="|content="\d+; url=))/(?!/)'
)
_COOKIE_PATH = re.compile(r"(;\s*Path=)(?:/(?=;|$)|(?=/))", re.IGNORECASE)


def create_routes(services: WebServices) -> Iterator[web.RouteDef]:
    """Return the routes that serve hosted sellers under this node's own domain."""

    async def handle_tenant_request(request: web.Request) -> web.StreamResponse:
        """Proxy a request to a hosted seller's node, or redirect to that seller's subdomain."""
        return await services.node.services.get(HostingService).handle_path(request)

    for path in (f"{TENANT_PATH_PREFIX}/{{name}}", f"{TENANT_PATH_PREFIX}/{{name}}/{{path:.*}}"):
        yield web.get(path, handle_tenant_request)
        yield web.post(path, handle_tenant_request)
    for route in (web.put, web.patch, web.delete):
        yield route(f"{TENANT_PATH_PREFIX}/{{name}}{ADMIN_API_PATH}{{path:.*}}", handle_tenant_request)


class HostingService(ModuleService[NodeRuntime]):
    """Runs the nodes of the sellers that this node hosts (its tenants), and is their reverse proxy."""

    position = -1  # a tenant's domain takes precedence over the host's storefronts

    def __init__(self, node: NodeRuntime) -> None:
        super().__init__(node)
        self.supervisor = TenantSupervisor(node.context.data_dir, node.context.env, node.context.tasks)
        self._tenants_by_domain: dict[str, str] = {}
        self._disk_quota = _TenantDiskQuota()
        self._unlock_throttles: defaultdict[str, LoginThrottle] = defaultdict(LoginThrottle)

    def start(self) -> None:
        """Start the tenants' nodes."""
        config = self.node.context.config
        local_url = self.node.local_url
        self.supervisor.start(config.public_url or local_url, config.tenant_url_pattern, local_url)

    async def stop(self) -> None:
        """Stop the tenants' nodes."""
        await self.supervisor.stop()

    async def list_domains(self) -> dict[str, DataDirectory]:
        """Reload and return the domains that the host has assigned to tenants.

        Naming one in a storefront is not enough, since any name that points to the host, such as an alias of its own
        site, would then go to the first tenant to ask.
        """
        registry = self.supervisor.tenants
        public_url = self.node.context.config.public_url
        self._tenants_by_domain = {
            domain: tenant.name
            for tenant in await asyncio.to_thread(registry.list_all)
            for domain in tenant.domains
            if tenant.status is not TenantStatus.MOVED and addresses.can_serve_domain(domain, public_url)
        }
        return {domain: registry.get_data_dir(name) for domain, name in self._tenants_by_domain.items()}

    def list_hosted_members(self) -> dict[bytes, DataDirectory]:
        """Return the tenants, whose images other nodes fetch from this one."""
        return {bytes.fromhex(tenant.member): tenant.data_dir for tenant in self.supervisor.tenants.list_all()}

    async def handle_path(self, request: web.Request) -> web.StreamResponse:
        """Serve a request under `/at/NAME`."""
        name = request.match_info["name"]
        tenant_url_pattern = self.node.context.config.tenant_url_pattern
        if tenant_url_pattern:  # separate origins isolate tenants from each other in the browser
            rest = request.rel_url.raw_path_qs.removeprefix(f"{TENANT_PATH_PREFIX}/{name}")
            address = self.supervisor.tenants.get(name).get_public_url("", tenant_url_pattern)
            return web.Response(status=308, headers={hdrs.LOCATION: f"{address}/{rest.lstrip('/')}"})
        return await self._forward(request, name, f"{TENANT_PATH_PREFIX}/{name}")

    async def handle(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Serve hosted sellers on their own subdomains and their storefronts' domains."""
        name = parse_tenant_host(request.host, self.node.context.config.tenant_url_pattern)
        if not name and not request.path.startswith(_PEER_PATHS):
            name = self._tenants_by_domain.get(addresses.get_host_name(request.host), "")
        return await (self._forward(request, name, "") if name else handler(request))

    async def _forward(self, request: web.Request, name: str, prefix: str) -> web.StreamResponse:
        """Proxy a request to a hosted seller whose pages are mounted at `prefix`."""
        supervisor = self.supervisor
        if supervisor.is_locked(name):
            if request.path.startswith(prefix + ADMIN_API_PATH):  # a till's POST is not a guess at the passphrase
                raise NodeError("This shop is temporarily unavailable.", status=503, code="closed")
            return await self._unlock(request, supervisor, name, prefix)
        tenant, url = await supervisor.wait_for_tenant(name)
        path = request.rel_url.raw_path_qs.removeprefix(prefix)
        if not path.startswith("/"):
            return web.Response(status=308, headers={hdrs.LOCATION: f"{prefix}/{path}"})
        decoded_path = unquote(path.partition("?")[0])  # a path has several possible encodings
        if decoded_path.startswith(_PEER_PATHS):
            raise NotFoundError("Peers must connect to the host's node, not to a hosted seller.")
        frees_space = decoded_path.endswith(("/remove", "/bulk/delete"))
        if request.method == "POST" and decoded_path.startswith(_UPLOAD_PATHS) and not frees_space:
            await asyncio.to_thread(self._disk_quota.check, tenant, self.node.context.env.monotonic_ms())
        from coopnode.modules.hosting import tenant_export

        try:
            async with (
                aiohttp.ClientSession(cookie_jar=aiohttp.DummyCookieJar(), timeout=PROXY_TIMEOUT) as client,
                client.request(
                    request.method,
                    URL(url + path, encoded=True),
                    headers=_build_upstream_headers(request, tenant),
                    data=request.content if request.body_exists else None,
                    allow_redirects=False,
                ) as upstream,
            ):
                command = upstream.headers.get(tenant_export.HOST_COMMAND_HEADER)
                if command is None:
                    return await _rewrite_response(request, prefix, upstream)
        except (aiohttp.ClientConnectionError, TimeoutError) as error:
            raise NodeError("This shop is temporarily unavailable.", status=503, code="closed") from error

        if command == tenant_export.CLOSE_COMMAND:
            await supervisor.mark_moved(tenant.name)
            return see_other(f"{prefix}/")
        from coopnode.node.runtime.archives import archive_encryption

        code = archive_encryption.parse_code(command.partition(" ")[2])
        async with supervisor.export_tenant(tenant.name, code) as file:
            return await _send_archive(request, file)

    async def _unlock(
        self, request: web.Request, supervisor: TenantSupervisor, name: str, prefix: str
    ) -> web.StreamResponse:
        """Ask for the passphrase of a hosted seller's encrypted keys, or unlock them if it was posted."""
        if request.method != "POST":
            return _render_locked_page(request, prefix, "")
        csrf.check_origin(request, self.node.context.config.public_url)
        now_ms = self.node.context.env.monotonic_ms()
        throttle = self._unlock_throttles[name]
        throttle.begin_attempt(get_client_key(request), now_ms)
        try:
            await supervisor.start_tenant(name, (await read_posted_form(request)).get_text("passphrase"))
        except keystore.WrongPassphraseError:
            return _render_locked_page(request, prefix, _("Incorrect passphrase."))
        throttle.record_success(get_client_key(request), now_ms)
        with suppress(NodeError):
            await supervisor.wait_for_tenant(name)
        return see_other(f"{prefix}/login")


def _render_locked_page(request: web.Request, prefix: str, error_message: str) -> web.Response:
    from coopnode.shop.site import rendering

    values = {"prefix": prefix, "errors": FormErrors.of(error_message)}
    return rendering.render_standalone_page(request, "admin/locked.html", values, status=403 if error_message else 503)


class _TenantDiskQuota:
    """Enforces the disk quotas of hosted sellers from periodically measured usage."""

    def __init__(self) -> None:
        self._usage: dict[str, tuple[int, int]] = {}

    def check(self, tenant: HostedTenant, now_ms: int) -> None:
        """Raise NodeError if the hosted seller has exceeded their disk quota."""
        measured_at_ms, used_bytes = self._usage.get(tenant.name, (-DISK_USAGE_TTL_MS, 0))
        if now_ms - measured_at_ms >= DISK_USAGE_TTL_MS:
            used_bytes = tenant.data_dir.get_used_bytes()
            self._usage[tenant.name] = now_ms, used_bytes
        if used_bytes > tenant.max_disk_mb * 1_000_000:
            raise NodeError(
                "Your shop has reached its storage limit. Delete something or ask your host for more space.",
                status=507,
                code="no_space",
            )


def _build_upstream_headers(request: web.Request, tenant: HostedTenant) -> list[tuple[str, str]]:
    """Return the request headers to forward to a hosted seller's node. Host and Origin stay for CSRF checks."""
    from coopnode.shop.site import rendering

    headers = filter_proxy_headers(request.headers, hdrs.COOKIE, hdrs.ACCEPT_ENCODING)
    headers.append((hdrs.X_FORWARDED_FOR, get_client_address(request)))  # the tenant trusts this proxy only
    member_id = bytes.fromhex(tenant.member)
    allowed_cookies = (
        LANGUAGE_COOKIE,
        get_session_cookie_name(member_id),
        admin_sessions.get_device_cookie_name(member_id),
        rendering.get_cart_cookie_name(member_id),
        rendering.get_orders_cookie_name(member_id),
        get_buyer_cookie_name(member_id),
        rendering.get_return_cookie_name(member_id),
    )
    cookies = "; ".join(f"{name}={request.cookies[name]}" for name in allowed_cookies if name in request.cookies)
    # Request an uncompressed response because it is rewritten here and compressed afterwards. Without `Via`, remote
    # clients would look like localhost, which has more privileges.
    headers += [(hdrs.ACCEPT_ENCODING, "identity"), (hdrs.VIA, "1.1 coopnode")]
    return [*headers, *([(hdrs.COOKIE, cookies)] if cookies else [])]


async def _rewrite_response(request: web.Request, prefix: str, upstream: aiohttp.ClientResponse) -> web.StreamResponse:
    headers = filter_proxy_headers(upstream.headers, *REGENERATED_RESPONSE_HEADERS, hdrs.SET_COOKIE, hdrs.LOCATION)
    for cookie in upstream.headers.getall(hdrs.SET_COOKIE, ()):
        headers.append((hdrs.SET_COOKIE, _COOKIE_PATH.sub(rf"\g<1>{prefix or '/'}", cookie)))
    location = upstream.headers.get(hdrs.LOCATION, "")
    if location:
        is_local = location.startswith("/") and not location.startswith("//")
        headers.append((hdrs.LOCATION, prefix + location if is_local else location))
    if upstream.content_type == "text/html" or upstream.status in (204, 303, 304):
        body = _ROOT_RELATIVE_LINK.sub(rb"\g<1>" + prefix.encode() + b"/", await upstream.read())
        return web.Response(status=upstream.status, headers=headers, body=body or None)
    return await stream_upstream_response(request, upstream, headers)


async def _send_archive(request: web.Request, file: Path) -> web.StreamResponse:
    """Send a hosted seller's export archive as a download."""
    headers = {
        hdrs.CONTENT_TYPE: "application/octet-stream",
        hdrs.CONTENT_DISPOSITION: f'attachment; filename="{file.name}"',
        hdrs.CACHE_CONTROL: "no-store",
    }
    response = web.StreamResponse(headers=headers)
    with file.open("rb") as stream:
        response.content_length = os.fstat(stream.fileno()).st_size
        await response.prepare(request)
        while chunk := await asyncio.to_thread(stream.read, CHUNK_BYTES):
            await response.write(chunk)
    await response.write_eof()
    return response
