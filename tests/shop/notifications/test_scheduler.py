"""Vote reminders by webhook: sent once each, without blocking the node."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

import pytest

from coopnode.node.runtime.rpc_schemas import ListFailedJobs
from coopnode.node.state.supervision import cancel_tasks
from coopnode.shop.notifications import scheduler
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.notifications.tasks import run_notifications
from coopnode.shop.webhooks.tables.webhooks import WebhookTable
from tests.shop.notifications.scheduling import let_scheduler_run
from tests.support.members import InMemoryCoop
from tests.support.served_members import MEMBER_NAMES, four_members, serve_member
from tests.support.voting import cast_ballots, open_poll
from tests.support.web_harness import RunningNode, wait_until
from tests.support.webhooks import WebhookInbox, inbox, subscribe_to_notifications

__all__ = ["MEMBER_NAMES", "four_members", "inbox"]
HOUR_MINUTES = 60.0


@asynccontextmanager
async def running_reminders(net: InMemoryCoop, url: str) -> AsyncIterator[RunningNode]:
    """Run Anna's node and its notification scheduler with this webhook URL."""
    subscribe_to_notifications(net, "anna", url)
    async with serve_member(net) as node:
        task = asyncio.create_task(scheduler.run_notification_scheduler(node.node, poll_interval_s=0.01))
        try:
            yield node
        finally:
            task.cancel()
            with suppress(asyncio.CancelledError):
                await task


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
    assert [body["kind"] for body in inbox.notifications] == ["poll_opened", "poll_closing"]
    first = inbox.notifications[0]
    assert (first["proposal"], first["title"], first["coop"]) == (poll, "Set the fee", "North")
    assert f"/votes/{poll}" in first["text"]
    assert inbox.received[0].payload["text"] == first["text"], "chat services display this field"


async def test_scheduler_starts_with_the_first_subscriber(
    four_members: InMemoryCoop, inbox: WebhookInbox, monkeypatch: pytest.MonkeyPatch
) -> None:
    open_poll(four_members, title="Fee", window_ms=3 * 24 * 3_600_000)

    monkeypatch.setattr("coopnode.shop.notifications.tasks.SUBSCRIBER_CHECK_INTERVAL_S", 0)
    async with serve_member(four_members) as node:
        task = node.node.context.tasks.start("notifications", lambda: run_notifications(node.node))
        try:
            await asyncio.sleep(0)
            await wait_until(lambda: node.node.context.tasks._states[task].deadline_s is None)  # it has found nobody
            subscribe_to_notifications(four_members, "anna", inbox.url)
            await wait_until(lambda: len(inbox.received) == 1)
        finally:
            await cancel_tasks(task)


async def test_delivered_reminder_is_not_resent_after_restart(four_members: InMemoryCoop, inbox: WebhookInbox) -> None:
    open_poll(four_members, title="Fee", window_ms=3 * 24 * 3_600_000)
    database = four_members["anna"].context.database
    async with running_reminders(four_members, inbox.url):
        # A node that stops before recording the delivery may legitimately send it again.
        await wait_until(
            lambda: database.read(lambda tx: tx.meta.get(scheduler.SENT_META_KEYS[DeliveryChannel.WEBHOOK])) is not None
        )
        await wait_until(lambda: database.read(lambda tx: tx.table(WebhookTable).count_undelivered("chat")) == (0, 0))
    four_members["anna"].lock.release()
    four_members.start("anna")
    async with running_reminders(four_members, inbox.url) as node:
        await let_scheduler_run(node)
    assert [body["kind"] for body in inbox.notifications] == ["poll_opened"]


async def test_unreachable_webhook_does_not_block_the_node(four_members: InMemoryCoop) -> None:
    open_poll(four_members, title="Fee", window_ms=3_600_000)
    async with running_reminders(four_members, "http://127.0.0.1:1/hook") as node:
        await let_scheduler_run(node)
        assert (await node.json("/api/v1/proposals"))["total"] == 1


async def test_reminder_that_cannot_be_built_is_reported_and_delays_no_other(
    four_members: InMemoryCoop, inbox: WebhookInbox, monkeypatch: pytest.MonkeyPatch
) -> None:
    bad, good = (open_poll(four_members, title=f"Fee {hours}", window_ms=hours * 3_600_000) for hours in (1, 2))
    build = scheduler._build_alert
    broken = {bad}
    monkeypatch.setattr(scheduler, "_build_alert", lambda *args: 1 / 0 if args[-1] in broken else build(*args))
    async with running_reminders(four_members, inbox.url) as node:
        await let_scheduler_run(node)
        (job,) = (await node.node.execute(ListFailedJobs())).jobs
        assert bad in job.key
        broken.clear()
        await let_scheduler_run(node)
        assert (await node.node.execute(ListFailedJobs())).jobs == []
    assert [body["proposal"] for body in inbox.notifications] == [good, bad]
