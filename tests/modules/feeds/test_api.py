"""Inbound shop webhooks. They need a secret URL and a signature, and only trigger a feed run."""

from __future__ import annotations

import asyncio
import hmac
from base64 import b64encode
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from coopnode.modules.feeds import webhooks
from coopnode.modules.feeds.models import FeedKind
from coopnode.modules.feeds.rpc_schemas import AddFeed, GetFeedWebhook
from coopnode.modules.feeds.tables import FeedTable
from tests.modules.feeds.fake_woocommerce import KEYS, FakeWooCommerce, make_product
from tests.modules.feeds.harness import serve_http
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, running_node

pytestmark = pytest.mark.quick


BODY = b'{"id": 1, "name": "Bread"}'


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    local_coop.create("Anna's Tools")
    yield local_coop
    local_coop.close()


@pytest.fixture
async def node(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    async with running_node(coop.shops[0]) as server:
        yield server


def sign(secret: str, body: bytes = BODY) -> str:
    return b64encode(hmac.digest(secret.encode(), body, "sha256")).decode()


async def webhook_endpoint(node: RunningNode, name: str) -> tuple[str, str]:
    """Return a feed's webhook path and secret."""
    webhook = await node.perform(rpc(GetFeedWebhook), name=name)
    return "/webhooks/" + webhook["url"].partition("/webhooks/")[2], webhook["secret"] or ""


async def test_signed_webhook_triggers_a_feed_run(node: RunningNode) -> None:
    shop = FakeWooCommerce([make_product(1)])
    async with serve_http(shop.handle) as url:
        await node.perform(rpc(AddFeed), name="shop", source=url, kind="woocommerce", secret=KEYS)
        path, secret = await webhook_endpoint(node, "shop")
        for header, status in (("", 401), (sign("guess"), 401), (sign(secret), 204)):
            response = await node.request("POST", path, data=BODY, headers={"X-WC-Webhook-Signature": header})
            assert response.status == status
        assert (await node.request("POST", path, data=b"webhook_id=7")).status == 204
        long = BODY + b" " * 1_000_000  # a product with many variants
        headers = {"X-WC-Webhook-Signature": sign(secret, long)}
        assert (await node.request("POST", path, data=long, headers=headers)).status == 204
        async with asyncio.timeout(20):
            runs: list[str] = []
            while '"trigger":"webhook"' not in "".join(runs):  # a new feed is also due by its schedule
                await asyncio.sleep(0.02)
                runs = await node.node.read(lambda tx: tx.table(FeedTable).list_runs("shop", 5))


async def test_without_signature_check_any_caller_is_accepted(
    node: RunningNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control: only the signature distinguishes the shop from others who know the URL."""
    monkeypatch.setattr(webhooks, "SIGNATURE_HEADERS", {})
    await node.perform(rpc(AddFeed), name="shop", source="http://127.0.0.1:9", kind="woocommerce", secret=KEYS)
    assert (await node.request("POST", (await webhook_endpoint(node, "shop"))[0], data=BODY)).status == 204


async def test_shopify_webhook_is_signed_with_the_app_secret(node: RunningNode) -> None:
    address = "http://127.0.0.1:9"
    await node.perform(rpc(AddFeed), name="app", source=address, kind=FeedKind.SHOPIFY, secret="id:app secret")
    await node.perform(rpc(AddFeed), name="old", source=address, kind=FeedKind.SHOPIFY, secret="shpat_1")
    path, shown_secret = await webhook_endpoint(node, "app")
    assert shown_secret == ""  # the shop already has the secret, so it is not displayed
    headers = {"X-Shopify-Hmac-Sha256": sign("app secret")}
    assert (await node.request("POST", path, data=BODY, headers=headers)).status == 204
    headers = {"X-Shopify-Hmac-Sha256": sign("")}
    assert (
        await node.request("POST", (await webhook_endpoint(node, "old"))[0], data=BODY, headers=headers)
    ).status == 401


async def test_webhook_url_is_unguessable_and_body_is_limited(node: RunningNode) -> None:
    await node.perform(rpc(AddFeed), name="till", source="/srv/stock.csv")
    await node.perform(rpc(AddFeed), name="broken", source="https://x.example", secret="a:b")
    await node.node.write(
        lambda tx: tx.connection.execute("UPDATE feeds SET secret = ? WHERE name = 'broken'", (b"\0",)) and None
    )  # an undecryptable secret must not affect other feeds
    path, _ = await webhook_endpoint(node, "till")
    assert len(path) > 32
    assert (await node.request("POST", path)).status == 204
    assert (await node.request("POST", path[:-1] + ("0" if path[-1] != "0" else "1"))).status == 404
    assert (await node.request("POST", path, data=b"x" * 300_000)).status == 413
