"""The admin pages for API tokens, and the API reference."""

from __future__ import annotations

import re

import pytest

from coopnode.modules.admin_api.endpoints import ADMIN_ENDPOINTS
from coopnode.modules.admin_api.rpc_schemas import ListApiTokens
from coopnode.modules.api_docs import reference
from coopnode.node.server.api.endpoints import list_endpoints
from coopnode.shop.webhooks.rpc_schemas import ListWebhooks
from tests.shop.site.admin_shop import coop, member, node
from tests.support.admin_session import AdminSession
from tests.support.web_harness import LocalCoop, RunningNode
from tests.support.webhooks import inbox

__all__ = ["coop", "inbox", "member", "node"]


pytestmark = pytest.mark.also_hosted


async def test_secrets_need_fresh_authentication(member: AdminSession, node: RunningNode, coop: LocalCoop) -> None:
    coop.clock.ahead_ms += 3_600_000
    await member.post_form("/admin/tokens", name="Thief", scopes="orders:read")
    await member.post_form("/admin/webhooks", name="Thief", url="https://evil.example", events="order.*")
    assert (await node.node.execute(ListApiTokens())).tokens == []
    assert (await node.node.execute(ListWebhooks())).endpoints == []


async def test_reference_lists_every_endpoint_without_dead_links(node: RunningNode) -> None:
    page = (await node.get("/api-reference")).text
    anchors = re.findall('<li><a href="/api-reference/([^"]+)"', page)
    entries = "".join(reference._render_html(reference._get_entries()[anchor].to_markdown(2)) for anchor in anchors)
    for endpoint in (*list_endpoints(), *ADMIN_ENDPOINTS):
        assert f"<code>{endpoint.method} {endpoint.openapi_path}</code></h2>" in entries
    assert set(re.findall('href="/api-reference/([^"]+)"', page + entries)) == set(anchors)
    assert "<table" in (await node.get("/api-reference/problemdetails")).text
    assert (await node.get("/api-reference/unknown")).status == 404
    assert not re.search('(src|href)="(https?:)?//', page)


async def test_reference_is_searched_by_summary_and_field(node: RunningNode) -> None:
    for words, anchor in {
        "STRIPE+money+back": "post-apiv1adminordersordercard-refunds",
        "stop_at_zero": "stockbatchinput",
    }.items():
        page = (await node.get(f"/api-reference?q={words}")).text
        assert re.findall('<li><a href="/api-reference/([^"]+)"', page) == [anchor]
    assert "Nothing matches" in (await node.get("/api-reference?q=zebra")).text


async def test_reference_ranks_paths_first_and_explains_an_endpoint_on_its_page(node: RunningNode) -> None:
    page = (await node.get("/api-reference?q=refund")).text
    assert re.findall('<li><a href="/api-reference/([^"]+)"', page)[0] == "post-apiv1adminordersorderrefunds"
    assert "<code>Size:M|Color:Red</code>" in (await node.get("/api-reference/get-apiv1listings")).text
    page = (await node.get("/api-reference/post-apiv1checkout")).text
    for text in ("Idempotency-Key", "billing_address", "status_url", "rejected", ">429<", "ID from /api/v1/members"):
        assert text in page
