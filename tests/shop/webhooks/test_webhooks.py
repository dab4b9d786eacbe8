"""Outbound webhooks. Signatures are checked with the reference library of Standard Webhooks."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from typing import Any

import pytest
from standardwebhooks import Webhook, WebhookVerificationError

from coopnode.common.errors import NodeError
from coopnode.shop.orders.rpc_schemas import EraseCustomerData
from coopnode.shop.webhooks.rpc_schemas import (
    ListWebhooks,
    RedeliverWebhooks,
    RotateWebhookSecret,
    SendTestWebhook,
    SetWebhook,
)
from tests.shop.webhooks.deliveries import add_endpoint, share_clock, wait_for_attempts
from tests.shop.webhooks.shop import read_database
from tests.support.order_environment import OrderEnvironment
from tests.support.served_members import serve_member
from tests.support.web_harness import wait_until
from tests.support.webhooks import ReceivedWebhook, WebhookInbox

__all__ = ["share_clock"]


def verify(secret: str, request: ReceivedWebhook) -> Any:
    return Webhook(secret).verify(request.body, request.headers)


async def test_filters_apply_and_a_hanging_endpoint_delays_no_other(
    market: OrderEnvironment, inbox: WebhookInbox
) -> None:
    connections: list[asyncio.StreamWriter] = []
    async with await asyncio.start_server(lambda _, writer: connections.append(writer), "127.0.0.1", 0) as silent:
        add_endpoint(market, f"http://127.0.0.1:{silent.sockets[0].getsockname()[1]}/", name="a")
        secret = add_endpoint(market, inbox.url, "order.accepted")
        market.send_event("anna", market.buy(), "accept")
        async with serve_member(market.net):
            await wait_until(lambda: bool(inbox.received and connections))
        for writer in connections:
            writer.close()
    assert [verify(secret, request)["type"] for request in inbox.received] == ["order.accepted"]


async def test_retries_back_off_survive_a_restart_and_end(market: OrderEnvironment, inbox: WebhookInbox) -> None:
    inbox.statuses = [500] * 10
    secret = add_endpoint(market, inbox.url)
    market.buy()
    async with serve_member(market.net) as shop:
        (delivery,) = await wait_for_attempts(shop.node, 1)
    market.net["anna"].lock.release()
    market.net.start("anna")
    async with serve_member(market.net) as shop:
        node = shop.node
        delays_s = []
        while delivery.next_attempt_ms is not None:
            delays_s.append((delivery.next_attempt_ms - node.context.env.now_ms()) // 1_000)
            market.net.clock.tick(minutes=delays_s[-1] / 60)
            (delivery,) = await wait_for_attempts(node, len(delays_s) + 1)
            verify(secret, inbox.received[-1])  # signed again
        assert delays_s == [5, 300, 1_800, 7_200, 18_000, 36_000, 50_400, 72_000, 86_400]  # from the specification
        assert (delivery.status, delivery.error) == ("failed", "Status 500.")
        assert (await node.execute(ListWebhooks())).endpoints[0].failed_count == 1
        assert (await node.execute(RedeliverWebhooks("erp"))).count == 1
        assert (await wait_for_attempts(node, 1))[0].status == "delivered"
        market.net.clock.tick(minutes=30 * 24 * 60)
        assert await wait_for_attempts(node, 0) == []
    assert {request.headers["webhook-id"] for request in inbox.received} == {delivery.id}


async def test_redeliver_does_not_wait_for_the_next_retry(market: OrderEnvironment, inbox: WebhookInbox) -> None:
    inbox.statuses = [500]
    add_endpoint(market, inbox.url)
    market.buy()
    async with serve_member(market.net) as shop:
        node = shop.node
        assert (await wait_for_attempts(node, 1))[0].status == "pending"
        assert (await node.execute(RedeliverWebhooks("erp"))).count == 1
        assert (await wait_for_attempts(node, 1))[0].status == "delivered"
        assert (await node.execute(RedeliverWebhooks("erp"))).count == 0


async def test_redirect_is_not_followed_and_gone_pauses(market: OrderEnvironment, inbox: WebhookInbox) -> None:
    inbox.headers = {"Location": inbox.url, "Retry-After": "60"}
    inbox.statuses = [307, 410]
    add_endpoint(market, inbox.url)
    async with serve_member(market.net) as shop:
        node = shop.node
        await node.execute(SendTestWebhook("erp"))
        (delivery,) = await wait_for_attempts(node, 1)
        assert (delivery.error, len(inbox.received)) == ("Status 307. Redirects are not followed.", 1)
        assert delivery.next_attempt_ms == node.context.env.now_ms() + 60_000
        market.net.clock.tick(minutes=1)
        await wait_for_attempts(node, 2)
        with pytest.raises(NodeError, match="is paused"):
            await node.execute(SendTestWebhook("erp"))
        market.net.clock.tick(minutes=5)
        await node.execute(SetWebhook("erp", is_paused=False))
        assert (await wait_for_attempts(node, 3))[0].status == "delivered"


async def test_old_secret_signs_for_a_day_after_rotation(market: OrderEnvironment, inbox: WebhookInbox) -> None:
    old = add_endpoint(market, inbox.url)
    async with serve_member(market.net) as shop:
        node = shop.node
        new = (await node.execute(RotateWebhookSecret("erp"))).secret
        await node.execute(SendTestWebhook("erp"))
        await wait_for_attempts(node, 1)
        assert verify(old, inbox.received[0])["type"] == verify(new, inbox.received[0])["type"] == "test"
        market.net.clock.tick(minutes=24 * 60)
        await node.execute(SendTestWebhook("erp"))
        await wait_for_attempts(node, 2)
    verify(new, inbox.received[1])
    with pytest.raises(WebhookVerificationError):
        verify(old, inbox.received[1])


async def test_erased_customer_is_in_no_queued_or_logged_delivery(
    market: OrderEnvironment, inbox: WebhookInbox
) -> None:
    inbox.statuses = [204, 500]
    add_endpoint(market, inbox.url)
    order = market.buy()
    market.send_event("anna", order, "accept")
    async with serve_member(market.net) as shop:
        node = shop.node
        _queued, logged = await wait_for_attempts(node, 2)
        await node.execute(EraseCustomerData(order, force=True))
        assert "Clara" not in read_database(market)
        market.net.clock.tick(minutes=1)
        await node.execute(RedeliverWebhooks("erp", logged.id))
        await wait_until(lambda: len(inbox.received) == 4)
    assert [b"Clara" in request.body for request in inbox.received] == [True, True, False, False]


def test_urls_are_checked(market: OrderEnvironment) -> None:
    def is_accepted(url: str) -> bool:
        try:
            add_endpoint(market, url, name=f"{bool(context.config.hosted_by)} {url}"[:60])
        except NodeError as error:
            return error.field != "url"
        return True

    context = market.net["anna"].context
    local = ["http://192.168.1.20:8069/hook", "http://localhost:9/", "http://erp.lan/", "https://[fd00::1]/"]
    public = ["https://erp.example/hook?key=1", "https://93.184.216.34/"]
    never = [
        "http://93.184.216.34/",
        "http://169.254.169.254/",
        "https://[::ffff:169.254.169.254]/",
        "https://0.0.0.0/",
    ]
    never += ["file:///etc/passwd", "erp.example", "https://a:b@erp.example/", "https://x:99999/", "https://[", ""]
    assert list(filter(is_accepted, local + public + never)) == local + public
    context.config = replace(context.config, hosted_by="https://host.example")
    assert list(filter(is_accepted, local + public + never)) == public


async def test_hosted_seller_cannot_reach_the_hosts_network(market: OrderEnvironment, inbox: WebhookInbox) -> None:
    add_endpoint(market, inbox.url.replace("http://127.0.0.1", "https://localhost"), name="by name")
    add_endpoint(market, inbox.url, name="by address")
    market.buy()
    context = market.net["anna"].context
    context.config = replace(context.config, hosted_by="https://host.example")
    async with serve_member(market.net) as shop:
        log = await wait_for_attempts(shop.node, 2)
    assert {delivery.error for delivery in log} == {"The address is not allowed. A public address needs https://."}
    assert not inbox.received
