"""Vote reminders by webhook: signed, sent once each, and retried without blocking the node."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web

from coopnode.common import config
from coopnode.common.config import NodeConfig
from coopnode.common.errors import NodeError
from coopnode.node.notifications import scheduler
from coopnode.node.notifications.channels import get_configured_channels
from coopnode.protocol.crypto import signing
from coopnode.protocol.crypto.signing import SignedObject
from coopnode.storage.tables.notifications import DeliveryChannel
from tests.support.members import InMemoryCoop
from tests.support.voting import cast_ballots, open_poll
from tests.unit.web.api.test_governance import MEMBER_NAMES, four_members, serve_member
from tests.unit.web.harness import RunningNode, wait_until

__all__ = ["MEMBER_NAMES", "four_members"]
HOUR_MINUTES = 60.0


@dataclass
class WebhookInbox:
    """A webhook receiver that records requests and returns scripted statuses."""

    url: str = ""
    statuses: list[int] = field(default_factory=list)
    received: list[tuple[dict[str, Any], bytes, str]] = field(default_factory=list)

    async def handle(self, request: web.Request) -> web.Response:
        body = await request.read()
        self.received.append((json.loads(body), body, request.headers["Coopnode-Signature"]))
        status = self.statuses.pop(0) if self.statuses else 204
        return web.Response(status=status, headers={"Location": "/elsewhere"} if status == 302 else {})

    def kinds(self) -> list[str]:
        return [body["kind"] for body, _, _ in self.received]


@pytest.fixture
async def inbox() -> AsyncIterator[WebhookInbox]:
    receiver = WebhookInbox()
    app = web.Application()
    app.router.add_post("/hook", receiver.handle)
    runner = web.AppRunner(app)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    receiver.url = f"http://127.0.0.1:{runner.addresses[0][1]}/hook"
    yield receiver
    await runner.cleanup()


@asynccontextmanager
async def running_reminders(net: InMemoryCoop, url: str) -> AsyncIterator[RunningNode]:
    """Run Anna's node and its notification scheduler with this webhook URL."""
    context = net["anna"].context
    context.config = replace(context.config, webhook_url=url)
    async with serve_member(net) as node:
        task = asyncio.create_task(scheduler.run_notification_scheduler(node.node, poll_interval_s=0.01))
        try:
            yield node
        finally:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task


async def let_scheduler_run(node: RunningNode) -> None:
    """Wait until the scheduler has made a whole new pass over both sources on each channel."""
    send_due, finished = scheduler._send_due, set()

    async def record_pass(*arguments: Any) -> None:
        await send_due(*arguments)
        finished.add(asyncio.current_task())

    task_count = 2 * len(get_configured_channels(node.node.context, node.client))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(scheduler, "_send_due", record_pass)
        await wait_until(lambda: len(finished) == task_count)


async def test_reminders_are_sent_at_open_and_a_day_before_close(
    four_members: InMemoryCoop, inbox: WebhookInbox
) -> None:
    poll = open_poll(four_members, title="Set the fee", window_ms=3 * 24 * 3_600_000)
    voted = open_poll(four_members, title="Done already", window_ms=3 * 24 * 3_600_000)
    cast_ballots(four_members, voted, anna="yes")
    async with running_reminders(four_members, inbox.url) as node:
        await wait_until(lambda: len(inbox.received) == 1)
        await let_scheduler_run(node)
        four_members.clock.tick(minutes=48.1 * HOUR_MINUTES)
        await wait_until(lambda: len(inbox.received) == 2)
        await let_scheduler_run(node)
    assert inbox.kinds() == ["poll_opened", "poll_closing"]
    first, body, signature = inbox.received[0]
    assert (first["proposal"], first["title"], first["coop"]) == (poll, "Set the fee", "North")
    assert f"/votes/{poll}" in first["text"]
    context = four_members["anna"].context
    key = context.keys.identity.current.key
    signing.verify_object(
        SignedObject(bytes.fromhex(signature), body), "reminder", context.require_membership().coop_id, key
    )


async def test_delivered_reminder_is_not_resent_after_restart(four_members: InMemoryCoop, inbox: WebhookInbox) -> None:
    open_poll(four_members, title="Fee", window_ms=3 * 24 * 3_600_000)
    database = four_members["anna"].context.database
    async with running_reminders(four_members, inbox.url):
        # A node that stops before recording the delivery may legitimately send it again.
        await wait_until(
            lambda: database.read(lambda tx: tx.meta.get(scheduler.SENT_META_KEYS[DeliveryChannel.WEBHOOK])) is not None
        )
    four_members["anna"].lock.release()
    four_members.start("anna")
    async with running_reminders(four_members, inbox.url) as node:
        await let_scheduler_run(node)
    assert inbox.kinds() == ["poll_opened"]


async def test_failed_reminder_is_retried_with_backoff(four_members: InMemoryCoop, inbox: WebhookInbox) -> None:
    inbox.statuses = [500, 302, 204]
    open_poll(four_members, title="Fee", window_ms=24 * 3_600_000)
    async with running_reminders(four_members, inbox.url) as node:
        await wait_until(lambda: len(inbox.received) == 1)
        await let_scheduler_run(node)
        assert len(inbox.received) == 1
        four_members.clock.tick(minutes=1.1)
        await wait_until(lambda: len(inbox.received) == 2)
        four_members.clock.tick(minutes=1.1)  # the doubled delay has not elapsed
        await let_scheduler_run(node)
        assert len(inbox.received) == 2
        four_members.clock.tick(minutes=1)
        await wait_until(lambda: len(inbox.received) == 3)
        four_members.clock.tick(minutes=60)
        await let_scheduler_run(node)
    assert len({body["id"] for body, _, _ in inbox.received}) == len(inbox.received) - 2 == 1


async def test_unreachable_webhook_does_not_block_the_node(four_members: InMemoryCoop) -> None:
    open_poll(four_members, title="Fee", window_ms=3_600_000)
    async with running_reminders(four_members, "http://127.0.0.1:1/hook") as node:
        await let_scheduler_run(node)
        assert (await node.json("/api/v1/proposals"))["total"] == 1


async def test_scheduler_exits_without_a_channel(four_members: InMemoryCoop) -> None:
    async with serve_member(four_members) as node:
        await asyncio.wait_for(scheduler.run_notification_scheduler(node.node), 30)


def test_webhook_url_must_be_http(tmp_path: Path) -> None:
    path = tmp_path / "config.toml"
    config.save_config(path, NodeConfig(webhook_url="https://chat.example/hooks/1?key=2"))
    assert config.load_config(path).webhook_url == "https://chat.example/hooks/1?key=2"
    config.save_config(path, NodeConfig(webhook_url="chat.example"))
    with pytest.raises(NodeError, match="must begin with http"):
        config.load_config(path)
