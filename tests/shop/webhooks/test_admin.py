"""The admin pages for API tokens and webhooks, and the API reference."""

from __future__ import annotations

import re

import pytest
from msgspec.structs import replace

from coopnode.node.storage.tables.jobs import JobStatus
from tests.shop.site.admin_shop import coop, member, node
from tests.shop.webhooks.deliveries import wait_for_attempts
from tests.support.admin_session import AdminSession
from tests.support.web_harness import RunningNode
from tests.support.webhooks import WebhookInbox, inbox

pytestmark = pytest.mark.also_hosted

__all__ = ["coop", "inbox", "member", "node"]


async def test_token_is_shown_once_and_can_be_revoked(member: AdminSession, node: RunningNode) -> None:
    rejected = await member.post_form("/admin/tokens", name="Till", scopes="stock:read", expires_days="0")
    assert rejected.status == 400
    assert re.search(r'value="Till".*id="expires_days-error".*value="stock:read" checked', rejected.text, re.S)
    assert (await member.post_form("/admin/tokens", name="Till", scopes="users:write")).status == 400
    created = await member.post_form("/admin/tokens", name="Till", scopes="stock:read", expires_days="30")
    (secret,) = re.findall("coopnode_[0-9a-f]{64}", created.text)
    assert created.headers["Cache-Control"] == "no-store"
    headers = {"Authorization": f"Bearer {secret}"}
    assert (await node.get("/api/v1/admin/stock", headers=headers)).status == 200
    assert (await member.get("/api/v1/admin/stock")).status == 401, "a session cookie is not a token"
    page = (await member.get("/admin/tokens")).text
    assert ("Last used" in page, secret in page) == (True, False)
    assert (await member.post_form("/admin/tokens/revoke", name="Till")).status == 303
    assert (await node.get("/api/v1/admin/stock", headers=headers)).status == 401


@pytest.mark.self_hosted  # a hosted member's webhooks may not call the host's machine
async def test_webhook_is_managed_in_the_browser(member: AdminSession, node: RunningNode, inbox: WebhookInbox) -> None:
    async def submit(action: str, **fields: str) -> str:
        response = await member.post_form(f"/admin/webhooks{action}", name="ERP & co", **fields)
        return (await member.get(response.headers["Location"])).text if response.status == 303 else response.text

    assert re.search('value="ftp://x".*id="url-error"', await submit("", url="ftp://x", events="order.*"), re.S)
    assert "whsec_" in await submit("", url="http://127.0.0.1:1/", events="order.*")
    assert 'value="http://127.0.0.1:1/"' in (await member.get("/admin/webhooks?edit=ERP+%26+co")).text
    assert "whsec_" not in await submit("", edit="1", url=inbox.url, events="order.placed\nnotification")
    inbox.statuses = [503]
    inbox.headers = {"Retry-After": "3600"}
    await submit("/test")
    (delivery,) = await wait_for_attempts(node.node, 1)
    assert "Next attempt" in (await member.get("/admin/webhooks")).text
    await node.node.write(
        lambda tx: tx.jobs.save(
            replace(tx.jobs.list_latest(1, kind="webhook")[0], status=JobStatus.FAILED, attempts=10)
        )
    )
    assert "Resend failed events" in (await member.get("/admin/webhooks?failed=1")).text
    await submit("/redeliver")
    await wait_for_attempts(node.node, 1)
    assert re.search("Paused.*Delivered", await submit("/pause"), re.S)
    assert "Resume it first" in await submit("/redeliver", id=delivery.id)
    assert "Paused" not in await submit("/resume")
    assert "whsec_" in await submit("/rotate")
    assert "Delivery log" not in await submit("/remove")
