"""Changes through the admin API trigger webhooks that carry the same order."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime
from typing import Any

import pytest
from standardwebhooks import Webhook, WebhookVerificationError

from tests.modules.admin_api.api_shop import serve_shop
from tests.shop.webhooks.deliveries import add_endpoint, share_clock, wait_for_attempts
from tests.support.order_environment import OrderEnvironment
from tests.support.webhooks import ReceivedWebhook, WebhookInbox

__all__ = ["share_clock"]


def verify(secret: str, request: ReceivedWebhook) -> Any:
    return Webhook(secret).verify(request.body, request.headers)


async def test_deliveries_verify_and_carry_the_order(market: OrderEnvironment, inbox: WebhookInbox) -> None:
    earlier = market.buy()
    secret = add_endpoint(market, inbox.url)
    market.buy(price_limit=None)  # only a quote
    order = market.buy()
    market.send_event("bert", earlier, "comment", text="Hello")
    async with serve_shop(market) as shop:
        for action in ("accept", "shipments", "payments", "invoices"):
            latest = await shop.json(f"POST /orders/{order}/{action}", {})
        await wait_for_attempts(shop.server.node, 6)
    payloads = [verify(secret, request) for request in inbox.received]
    assert [(payload["type"], payload["data"]["id"]) for payload in payloads] == [
        ("order.placed", order),
        ("order.updated", earlier),
        *((f"order.{name}", order) for name in ("accepted", "shipment_updated", "payment_recorded", "invoice_issued")),
    ]
    assert payloads[-1]["data"] == latest
    assert datetime.fromisoformat(payloads[-1]["timestamp"]).timestamp() * 1_000 == latest["updated_at_ms"]
    assert len({request.headers["webhook-id"] for request in inbox.received}) == 6
    with pytest.raises(WebhookVerificationError):
        verify(secret, replace(inbox.received[0], body=inbox.received[1].body))
