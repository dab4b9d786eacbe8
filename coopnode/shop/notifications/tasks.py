"""The background task that sends notifications."""

from __future__ import annotations

import asyncio
from importlib import import_module

from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state.wakeups import NodeChange
from coopnode.node.storage import Transaction
from coopnode.shop.webhooks.tables.webhooks import NOTIFICATION_EVENT, WebhookTable

SUBSCRIBER_CHECK_INTERVAL_S = 5.0


async def run_notifications(node: NodeRuntime) -> None:
    """Run the notification scheduler, which loads much code, once it has a recipient or a failed alert to clear."""

    def has_work(tx: Transaction) -> bool:
        return bool(tx.table(WebhookTable).list_subscribers(NOTIFICATION_EVENT) or tx.jobs.count(kind="alert"))

    watcher = node.context.wakeups.watch(NodeChange.DATA)
    while not node.context.config.smtp_server and not await node.read(has_work):
        await watcher.wait(None, min_interval_s=SUBSCRIBER_CHECK_INTERVAL_S)
    scheduler = await asyncio.to_thread(import_module, "coopnode.shop.notifications.scheduler")
    await scheduler.run_notification_scheduler(node)
