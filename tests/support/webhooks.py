"""A receiver for outbound webhooks."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from typing import Any

import pytest
from aiohttp import web

from coopnode.shop.webhooks.rpc_schemas import AddWebhook, ListWebhooks
from tests.support.members import InMemoryCoop
from tests.support.rpc import rpc


@dataclass(frozen=True)
class ReceivedWebhook:
    """One request."""

    headers: dict[str, str]
    body: bytes

    @property
    def payload(self) -> Any:
        return json.loads(self.body)


@dataclass
class WebhookInbox:
    """Records requests and returns scripted statuses, then 204."""

    url: str = ""
    statuses: list[int] = field(default_factory=list)
    headers: dict[str, str] = field(default_factory=dict)
    received: list[ReceivedWebhook] = field(default_factory=list)

    async def handle(self, request: web.Request) -> web.Response:
        self.received.append(ReceivedWebhook(dict(request.headers), await request.read()))
        status = self.statuses.pop(0) if self.statuses else 204
        # Like many frameworks' error pages, a failure quotes the request.
        return web.Response(status=status, headers=self.headers, body=self.received[-1].body if status > 204 else None)

    @property
    def notifications(self) -> list[Any]:
        return [request.payload["data"] for request in self.received]


@pytest.fixture
async def inbox() -> AsyncIterator[WebhookInbox]:
    receiver = WebhookInbox()
    app = web.Application()
    app.router.add_route("*", "/hook", receiver.handle)
    runner = web.AppRunner(app)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    receiver.url = f"http://127.0.0.1:{runner.addresses[0][1]}/hook"
    yield receiver
    await runner.cleanup()


def subscribe_to_notifications(net: InMemoryCoop, name: str, url: str) -> None:
    """Add the endpoint "chat" to a member's node, unless it has one."""
    if not net.run_operation(name, rpc(ListWebhooks))["endpoints"]:
        net.run_operation(name, rpc(AddWebhook), name="chat", url=url, events=["notification"])
