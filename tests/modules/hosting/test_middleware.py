"""Serving a tenant's pages under its host's address: forwarding, URL rewriting and isolation."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

import pytest

from coopnode.common.environment import Environment
from coopnode.common.errors import NotFoundError
from coopnode.common.session_cookies import get_session_cookie_name
from coopnode.modules.admin_api.rpc_schemas import AddApiToken
from coopnode.modules.hosting import service as tenant_proxy
from coopnode.modules.hosting import tenant_export
from coopnode.modules.hosting.service import HostingService
from coopnode.modules.hosting.supervisor import TenantSupervisor
from coopnode.modules.hosting.tenants import HostedTenant
from coopnode.modules.storefronts.rpc_schemas import SetStorefront
from coopnode.node.inventory.rpc_schemas import ListInventory
from coopnode.node.runtime.archives import archive_encryption
from coopnode.node.server.middleware import rate_limit
from coopnode.node.state import keystore
from coopnode.shop.users import admin_sessions, login_throttle
from tests.support.admin_session import log_in_admin
from tests.support.buyer_browser import BuyerBrowser, enable_email, find_path, take_emails
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node

PUBLIC_PATHS = ("/", "/members", "/votes", "/about", "/policy", "/minutes", "/list", "/rfqs", "/cart", "/nothing")
ADMIN_PATHS = (
    "/admin",
    "/admin/health",
    "/admin/move",
    "/admin/stock",
    "/admin/stock/product",
    "/admin/stock/import",
    "/admin/feeds",
    "/admin/profile",
    "/admin/propose",
)


class FakeSupervisor(TenantSupervisor):
    """A supervisor with one tenant, whose node runs in this process."""

    def set_tenant(self, node: RunningNode, max_disk_mb: int = 1_000) -> None:
        context = node.node.context
        self.seller = HostedTenant("mill", context.data_dir, context.member_id.hex(), max_disk_mb=max_disk_mb)
        self.url = node.url

    def configure_tenant(self, node: RunningNode, host: RunningNode) -> None:
        """Give the tenant's node the settings that the supervisor would pass in its environment."""
        node.node.context.config = replace(node.node.context.config, public_url=f"{host.url}/at/mill")

    @asynccontextmanager
    async def export_tenant(self, name: str, code: bytes) -> AsyncIterator[Path]:
        file = self.seller.data_dir.path / "shop.coopnode"
        file.write_bytes(name.encode() + code)
        yield file

    async def mark_moved(self, name: str) -> None:
        self.removed = name

    passphrase = ""
    """Non-empty while the tenant's keys are locked."""

    def is_locked(self, name: str) -> bool:
        return name == "mill" and bool(self.passphrase)

    async def start_tenant(self, name: str, passphrase: str | None) -> HostedTenant:
        if (passphrase or "") != self.passphrase:
            raise keystore.WrongPassphraseError("No.")
        self.passphrase = ""
        return self.seller

    def locate_tenant(self, name: str) -> tuple[HostedTenant, str]:
        if name != "mill":
            raise NotFoundError("No seller is hosted here.")
        return self.seller, self.url


@pytest.fixture
async def nodes(tmp_path: Path) -> AsyncIterator[tuple[RunningNode, RunningNode, FakeSupervisor]]:
    """The host's node, the tenant's node and the supervisor."""
    coop = LocalCoop(tmp_path)
    host, mill = coop.create("harbour", "mill")
    supervisor = FakeSupervisor(host.context.data_dir, Environment())
    async with running_node(host) as host_node, running_node(mill) as tenant:
        host_node.node.services.get(HostingService).supervisor = supervisor
        supervisor.set_tenant(tenant)
        supervisor.configure_tenant(tenant, host_node)
        yield host_node, tenant, supervisor
    for shop in coop.shops:
        shop.lock.release()


async def log_in(host: RunningNode, tenant: RunningNode) -> tuple[str, str]:
    """Log in to the tenant's admin pages and return the session cookie and CSRF token."""
    token = await tenant.node.write(admin_sessions.create_login_token, tenant.node.context.env)
    response = await host.request("POST", "/at/mill/login", data={"token": token}, headers={"Origin": host.url})
    assert (response.status, response.headers["Location"]) == (303, "/at/mill/admin")
    set_cookie = response.headers["Set-Cookie"]
    assert "Path=/at/mill" in set_cookie
    assert "HttpOnly" in set_cookie
    cookie = set_cookie.partition(";")[0]
    return cookie, admin_sessions.get_csrf_token(cookie.partition("=")[2])


async def test_tenant_gets_only_the_domains_that_its_host_assigns(
    nodes: tuple[RunningNode, RunningNode, FakeSupervisor],
) -> None:
    host, tenant, supervisor = nodes
    host.node.context.config = replace(host.node.context.config, public_url="https://harbour.example")
    supervisor.tenants.save(supervisor.seller)
    supervisor.tenants.save(replace(supervisor.seller, name="rival", domains=("rival.example",)))
    for name in ("mill", "rival"):
        supervisor.tenants.get_data_dir(name).path.symlink_to(tenant.node.context.data_dir.path)
    await tenant.perform(rpc(SetStorefront), name="Lane", domain="lane.example")
    admin = await log_in_admin(host)

    async def shows_storefront() -> bool:
        await host.node.domains.update()
        return "<bdi>Lane</bdi>" in (await host.get("/", headers={"Host": "Lane.example.:443"})).text

    assert not await shows_storefront()
    for domain, problem in (("rival.example", "is assigned to"), ("www.harbour.example", "cannot be a storefront")):
        refused = await admin.post_form("/admin/hosting/start", name="mill", domains=f"lane.example, {domain}")
        assert (refused.status, problem in refused.text, await shows_storefront()) == (400, True, False)
    for form, is_shown in (({"domains": "lane.example"}, True), ({"listings": "5"}, True), ({"domains": ""}, False)):
        assert (await admin.post_form("/admin/hosting/start", name="mill", **form)).status == 303
        assert await shows_storefront() == is_shown


async def test_links_are_rewritten_to_the_tenant_prefix(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    host, tenant, _ = nodes
    await tenant.publish(listing_record("P1", 'A jug, <a href="/x"> href="/y"'))
    cookie, form = await log_in(host, tenant)
    for path in (*PUBLIC_PATHS, *ADMIN_PATHS):
        response = await host.get(f"/at/mill{path}", headers={"Cookie": cookie})
        assert response.status == (404 if path == "/nothing" else 200), path
        links = re.findall(r'\s[\w-]+="(/[^"]*)"', response.text)
        assert links, path
        assert all(link.startswith("/at/mill/") for link in links), (path, links)
    login = await host.get("/at/mill/login")
    assert "coopnode host login mill" in login.text
    assert 'action="/at/mill/' in login.text
    results = await host.get("/at/mill/?q=jug")
    assert "href=&#34;/x&#34;" in results.text, "user content is not rewritten"
    headers = {"Cookie": cookie, "Origin": host.url}
    restarting = await host.request("POST", "/at/mill/admin/settings/restart", data={"form": form}, headers=headers)
    assert "url=/at/mill/admin" in restarting.text


async def test_form_post_reaches_the_tenant(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    host, tenant, _ = nodes
    cookie, form = await log_in(host, tenant)
    fields = {
        "form": form,
        "sku0": "P1",
        "title": "Blue jug",
        "price0": "18.50",
        "currency": "EUR",
        "quantity0": "3",
    }
    headers = {"Cookie": cookie, "Origin": host.url, "Sec-Fetch-Site": "same-origin"}
    foreign = await host.request(
        "POST", "/at/mill/admin/stock/product", data=fields, headers=headers | {"Origin": "http://x"}
    )
    assert foreign.status == 403
    saved = await host.request("POST", "/at/mill/admin/stock/product", data=fields, headers=headers)
    assert saved.status == 303
    assert saved.headers["Location"].startswith("/at/mill/admin/stock")
    inventory = await tenant.node.read(rpc(ListInventory), tenant.node.context)
    assert [item["sku"] for item in inventory["listings"]] == ["P1"]


async def test_admin_api_reaches_the_tenant(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    host, tenant, supervisor = nodes
    hosts, tenants = [
        (await server.node.execute(AddApiToken("till", role="catalog"))).secret for server in (host, tenant)
    ]

    async def call(method: str, token: str, path: str = "products/a%2Fb") -> int:
        headers = {"Authorization": f"Bearer {token}"}
        return (
            await host.request(method, f"/at/mill/api/v1/admin/{path}", json={"title": "Jug"}, headers=headers)
        ).status

    assert await call("PUT", hosts) == 401
    assert [await call(method, tenants) for method in ("PUT", "PATCH", "GET", "DELETE", "GET")] == [200] * 4 + [404]
    supervisor.passphrase = "seven brown loaves"
    assert await call("POST", tenants, "stock") == 503, "a till tries again once the shop is unlocked"


async def test_host_cookies_are_not_forwarded(
    nodes: tuple[RunningNode, RunningNode, FakeSupervisor], monkeypatch: pytest.MonkeyPatch
) -> None:
    host, tenant, _ = nodes
    cookie, _form = await log_in(host, tenant)
    seen = []
    original = tenant_proxy._build_upstream_headers

    def spy(*arguments: object) -> list[tuple[str, str]]:
        headers = original(*arguments)  # type: ignore[arg-type]
        seen.append(dict(headers).get("Cookie", ""))
        return headers

    monkeypatch.setattr(tenant_proxy, "_build_upstream_headers", spy)
    host_cookie = f"{get_session_cookie_name(host.node.context.member_id)}=secret"
    await host.get("/at/mill/admin", headers={"Cookie": f"{host_cookie}; {cookie}; language=de"})
    assert seen == [f"language=de; {cookie}"]


async def test_untrusted_forwarded_for_is_not_passed_on(
    nodes: tuple[RunningNode, RunningNode, FakeSupervisor], monkeypatch: pytest.MonkeyPatch
) -> None:
    host, _, _ = nodes
    monkeypatch.setattr(rate_limit, "is_trusted_proxy", lambda *_: False)  # as if the client were remote
    passed: list[str] = []
    original = tenant_proxy._build_upstream_headers

    def spy(*arguments: object) -> list[tuple[str, str]]:
        headers = original(*arguments)  # type: ignore[arg-type]
        passed.extend(value for name, value in headers if name.lower() == "x-forwarded-for")
        return headers

    monkeypatch.setattr(tenant_proxy, "_build_upstream_headers", spy)
    await host.get("/at/mill/", headers={"x-forwarded-for": "203.0.113.9"})
    assert passed == ["127.0.0.1"]


async def test_each_tenant_has_its_own_cart(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    host, tenant, _ = nodes
    await tenant.publish(listing_record("P1", "Blue jug", price_minor=1_850, currency="EUR"))
    added = {"add": f"{tenant.node.context.member_id.hex()}:1:P1"}
    response = await host.request("POST", "/at/mill/cart", data=added, headers={"Origin": host.url})
    assert (response.status, response.headers["Location"]) == (303, "/at/mill/cart?done=added")
    cookie, _, set_cookie = response.headers["Set-Cookie"].partition(";")
    assert "Path=/at/mill/cart;" in f"{set_cookie};"
    assert "Blue jug" in (await host.get("/at/mill/cart", headers={"Cookie": cookie})).text
    assert "Blue jug" not in (await host.get("/cart", headers={"Cookie": cookie})).text


async def test_buyer_signs_in_to_a_tenant(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    host, tenant, _supervisor = nodes
    enable_email(tenant)
    buyer = BuyerBrowser(host)
    await buyer.post("/at/mill/account/sign-in", {"email": "gil@example.org", "next": "/account/lists"})
    (email,) = await take_emails(tenant)
    response = await buyer.post("/at/mill" + find_path(email, "/account/sign-in/"), {})
    assert response.headers["Location"] == "/at/mill/account/lists"
    assert {path for _name, path in buyer.jar} == {"/at/mill", "/at/mill/account", "/at/mill/cart"}
    assert "gil@example.org" in (await buyer.get("/at/mill/account/lists")).text
    assert not await buyer.is_signed_in(), "the host's site has its own accounts"


async def test_tenant_over_quota_can_still_delete(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    host, tenant, supervisor = nodes
    cookie, form = await log_in(host, tenant)
    await tenant.publish(listing_record("P1", "Blue jug"))
    supervisor.set_tenant(tenant, max_disk_mb=0)
    headers = {"Cookie": cookie, "Origin": host.url}
    fields = {"form": form, "sku": "P2", "title": "Green jug"}
    rejected = await host.request("POST", "/at/mill/admin/stock/product", data=fields, headers=headers)
    assert rejected.status == 507
    for path in ("%73tock/product", "stock/product?x=/remove"):
        disguised = await host.request("POST", f"/at/mill/admin/{path}", data=fields, headers=headers)
        assert disguised.status == 507, "regardless of URL encoding"
    assert "ask your host for more" in rejected.text
    removed = await host.request(
        "POST", "/at/mill/admin/stock/bulk/delete", data={"form": form, "sku": "P1", "confirmed": "1"}, headers=headers
    )
    assert removed.status == 303


async def test_locked_shop_is_unlocked_with_passphrase(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    host, _, supervisor = nodes
    supervisor.passphrase = "seven brown loaves"
    for path in ("/at/mill/", "/at/mill/admin/stock", "/at/mill"):
        locked = await host.get(path)
        assert locked.status == 503
        assert "This shop is locked" in locked.text
        assert 'action="/at/mill/unlock"' in locked.text

    async def try_unlock(passphrase: str, origin: str = host.url) -> int:
        response = await host.request(
            "POST", "/at/mill/unlock", data={"passphrase": passphrase}, headers={"Origin": origin}
        )
        return response.status

    assert await try_unlock("seven brown loaves", "http://elsewhere.example") == 403
    assert await try_unlock("seven") == 403
    assert await try_unlock("seven brown loaves") == 303
    assert (await host.get("/at/mill/")).status == 200


async def test_tenant_subdomain_is_a_separate_site(
    nodes: tuple[RunningNode, RunningNode, FakeSupervisor],
) -> None:
    host, tenant, supervisor = nodes
    host.node.context.config = replace(host.node.context.config, tenant_url_pattern="http://*.shops.example")
    supervisor.tenants.save(supervisor.seller)
    tenant.node.context.config = replace(
        tenant.node.context.config, public_url="http://mill.shops.example", hosted_by=host.url
    )
    moved = await host.get("/at/mill/admin/stock?q=x")
    assert (moved.status, moved.headers["Location"]) == (308, "http://mill.shops.example/admin/stock?q=x")
    site_headers = {"Host": "mill.shops.example", "Origin": "http://mill.shops.example"}
    token = await tenant.node.write(admin_sessions.create_login_token, tenant.node.context.env)
    entered = await host.request("POST", "/login", data={"token": token}, headers=site_headers)
    assert (entered.status, entered.headers["Location"]) == (303, "/admin")
    cookie = entered.headers["Set-Cookie"].partition(";")[0]
    assert "Path=/;" in entered.headers["Set-Cookie"] + ";"
    admin = await host.get("/admin", headers=site_headers | {"Cookie": cookie})
    assert admin.status == 200
    assert "/at/mill" not in admin.text
    assert "coopnode host login mill" in (await host.get("/login", headers=site_headers)).text
    assert (await host.get("/gossip/v1", headers=site_headers)).status == 404
    assert (await host.get("/", headers={"Host": "smith.shops.example"})).status == 404
    assert (await host.get("/", headers={"Host": "shops.example"})).status == 200  # the host's own site
    supervisor.passphrase = "seven brown loaves"
    assert 'action="/unlock"' in (await host.get("/", headers=site_headers)).text
    opened = await host.request("POST", "/unlock", data={"passphrase": supervisor.passphrase}, headers=site_headers)
    assert (opened.status, opened.headers["Location"]) == (303, "/login")


async def test_unlock_attempts_are_throttled(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    host, _, supervisor = nodes
    supervisor.passphrase = "seven brown loaves"
    headers = {"Origin": host.url}
    for _ in range(login_throttle.MAX_FREE_ATTEMPTS):
        assert (await host.request("POST", "/at/mill/unlock", data={"passphrase": "x"}, headers=headers)).status == 403
    right = await host.request("POST", "/at/mill/unlock", data={"passphrase": "seven brown loaves"}, headers=headers)
    assert right.status == 429


async def test_tenant_content_cannot_inject_scripts(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    """All tenants of a host share one origin, so a script or frame on one page would affect every shop."""
    host, tenant, _ = nodes
    payload = '<script src="/x"></script><img src=x onerror=alert(1)>'
    record = listing_record(
        "P1", payload, text=payload, url="https://x.example/?a=<b>", attributes={payload[:50]: payload}
    )
    await tenant.publish(record)
    cookie, _form = await log_in(host, tenant)
    for path in (f"/members/{tenant.node.context.member_id.hex()}", "/admin/stock", "/admin/stock/product?sku=P1"):
        response = await host.get(f"/at/mill{path}", headers={"Cookie": cookie})
        assert response.status == 200, path
        assert "<script src=&#34;/x&#34;>" not in response.text
        assert "<img src=x" not in response.text
        policy = response.headers["Content-Security-Policy"]
        assert "script-src 'self'" in policy
        assert "frame-ancestors 'none'" in policy
        assert "unsafe-inline" not in policy.partition("script-src")[2].partition(";")[0]
        assert response.headers["X-Content-Type-Options"] == "nosniff"


async def test_unknown_and_internal_paths_are_refused(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    host, _, supervisor = nodes
    assert (await host.get("/at/mill?q=x")).headers["Location"] == "/at/mill/?q=x"
    assert (await host.get("/at/smith/")).status == 404
    for path in ("gossip/v1", "%67ossip/v1", "%63oop/v1/genesis"):
        assert (await host.get(f"/at/mill/{path}")).status == 404
    assert (await host.get("/at/mill/coop/v1/genesis")).status == 404
    for path in ("metrics", "%6detrics"):
        assert (await host.get(f"/at/mill/{path}")).status == 403, "proxied requests do not count as local"
    assert (await host.json("/at/mill/api/v1/status"))["coop"] == "North"
    supervisor.url = "http://127.0.0.1:1"
    closed = await host.get("/at/mill/")
    assert closed.status == 503
    assert "temporarily unavailable" in closed.text


async def test_tenant_exports_its_node(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    host, tenant, supervisor = nodes
    cookie, form = await log_in(host, tenant)
    headers = {"Cookie": cookie, "Origin": host.url}
    code = archive_encryption.format_code(bytes(17))
    assert "Export and download" in (await host.get("/at/mill/admin/move", headers=headers)).text
    invalid = await host.request("POST", "/at/mill/admin/move", data={"form": form, "code": "ABCD"}, headers=headers)
    assert "eight groups" in invalid.text
    sent = await host.request("POST", "/at/mill/admin/move", data={"form": form, "code": code}, headers=headers)
    assert (sent.status, sent.text) == (200, "mill" + "\0" * 17)
    assert "attachment" in sent.headers["Content-Disposition"]
    assert tenant_export.HOST_COMMAND_HEADER not in sent.headers

    # The export contains the keys, so it requires fresh authentication, which must work behind the proxy.
    await tenant.node.write(lambda tx: tx.connection.execute("UPDATE sessions SET fresh_until_ms = 0").rowcount)
    prompt = await host.request("POST", "/at/mill/admin/move", data={"form": form, "code": code}, headers=headers)
    assert (prompt.status, 'action="/at/mill/admin/confirm"' in prompt.text) == (401, True)
    fields = dict(re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', prompt.text))
    fields["token"] = await tenant.node.write(admin_sessions.create_login_token, tenant.node.context.env)
    confirmed = await host.request("POST", "/at/mill/admin/confirm", data=fields, headers=headers)
    assert (confirmed.status, confirmed.headers["Location"]) == (307, "/at/mill/admin/move")
    headers["Cookie"] = confirmed.headers["Set-Cookie"].partition(";")[0]
    assert (await host.request("POST", "/at/mill/admin/move", data=fields, headers=headers)).text == sent.text

    closed = await host.request("POST", "/at/mill/admin/move/close", data={"form": form}, headers=headers)
    assert (closed.status, closed.headers["Location"], supervisor.removed) == (303, "/at/mill/", "mill")


async def test_export_is_unavailable_when_not_hosted(nodes: tuple[RunningNode, RunningNode, FakeSupervisor]) -> None:
    host, tenant, _ = nodes
    cookie, _form = await log_in(host, tenant)
    tenant.node.context.config = replace(tenant.node.context.config, public_url="")
    response = await tenant.get("/admin/move", headers={"Cookie": cookie})
    assert response.status == 404
