"""Add webhook endpoints and wait for deliveries to them."""

from __future__ import annotations

from datetime import datetime, tzinfo
from typing import Any

import pytest
from standardwebhooks import webhooks as reference_library

from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.shop.webhooks.rpc_schemas import AddWebhook, ListWebhookDeliveries, WebhookDeliveryView
from tests.support.order_environment import OrderEnvironment
from tests.support.rpc import rpc
from tests.support.web_harness import wait_until


@pytest.fixture(autouse=True)
def share_clock(market: OrderEnvironment, monkeypatch: pytest.MonkeyPatch) -> None:
    """The library rejects timestamps that are five minutes off."""

    class NodeDatetime(datetime):
        @classmethod
        def now(cls, tz: tzinfo | None = None) -> NodeDatetime:
            return cls.fromtimestamp(market.net["anna"].context.env.now_ms() / 1_000, tz)

    monkeypatch.setattr(reference_library, "datetime", NodeDatetime)


def add_endpoint(market: OrderEnvironment, url: str, *events: str, name: str = "erp") -> str:
    arguments = {"name": name, "url": url, "events": list(events or ["order.*"])}
    return str(market.net.run_operation("anna", rpc(AddWebhook), **arguments)["secret"])


async def wait_for_attempts(node: NodeRuntime, count: int) -> list[WebhookDeliveryView]:
    """Wait until the log shows this many attempts in all, and return it."""

    def count_attempts(tx: Any) -> int:
        return sum(job.attempts for job in tx.jobs.list_latest(100, kind="webhook"))

    node.jobs.wake()
    await wait_until(lambda: node.context.database.read(count_attempts) == count)
    return (await node.execute(ListWebhookDeliveries())).deliveries
