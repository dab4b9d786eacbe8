"""A shop rings the bell: signed, from the right address, and never more than a reason to look."""

from __future__ import annotations

import asyncio
import hmac
from base64 import b64encode
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from coopnode.feeds import operations, pushing
from coopnode.feeds.feed import Kind
from tests.node.feeds.shops import serving
from tests.node.feeds.woo_shop import KEYS, WooShop, product
from tests.node.server.coops import Coop, Running, running

BODY = b'{"id": 1, "name": "Bread"}'


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[Coop]:
    made = Coop(tmp_path)
    made.found("Anna's Tools")
    yield made
    made.close()


@pytest.fixture
async def node(coop: Coop) -> AsyncIterator[Running]:
    async with running(coop.shops[0]) as found:
        yield found


def signed(secret: str, body: bytes = BODY) -> str:
    return b64encode(hmac.digest(secret.encode(), body, "sha256")).decode()


async def door(node: Running, name: str) -> tuple[str, str]:
    """Return the path that a shop calls, and its secret."""
    said = await node.perform(operations.show_push, name=name)
    return "/push/" + said["address"].partition("/push/")[2], said["secret"] or ""


async def test_a_call_of_the_shop_makes_the_node_look(node: Running) -> None:
    shop = WooShop([product(1)])
    async with serving(shop.answer) as url:
        await node.perform(operations.add, name="shop", address=url, kind="woocommerce", secret=KEYS)
        path, secret = await door(node, "shop")
        for header, status in (("", 401), (signed("guess"), 401), (signed(secret), 204)):
            answer = await node.ask("POST", path, data=BODY, headers={"X-WC-Webhook-Signature": header})
            assert answer.status == status
        assert (await node.ask("POST", path, data=b"webhook_id=7")).status == 204
        long = BODY + b" " * 1_000_000  # a product with many variants
        headers = {"X-WC-Webhook-Signature": signed(secret, long)}
        assert (await node.ask("POST", path, data=long, headers=headers)).status == 204
        async with asyncio.timeout(20):
            while not (runs := await node.node.read(lambda tables: tables.feeds.runs("shop", 1))):  # noqa: ASYNC110
                await asyncio.sleep(0.02)
    assert '"cause": "push"' in runs[0]


async def test_without_a_signature_anybody_who_knows_the_address_can_ring(
    node: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The twin: the signature is what tells the shop from others."""
    monkeypatch.setattr(pushing, "SIGNATURES", {})
    await node.perform(operations.add, name="shop", address="http://127.0.0.1:9", kind="woocommerce", secret=KEYS)
    assert (await node.ask("POST", (await door(node, "shop"))[0], data=BODY)).status == 204


async def test_shopify_signs_by_the_secret_of_its_app(node: Running) -> None:
    address = "http://127.0.0.1:9"
    await node.perform(operations.add, name="app", address=address, kind=Kind.SHOPIFY, secret="id:app secret")
    await node.perform(operations.add, name="old", address=address, kind=Kind.SHOPIFY, secret="shpat_1")
    path, shown = await door(node, "app")
    assert shown == ""  # it is known to the shop already, and not ours to show
    headers = {"X-Shopify-Hmac-Sha256": signed("app secret")}
    assert (await node.ask("POST", path, data=BODY, headers=headers)).status == 204
    headers = {"X-Shopify-Hmac-Sha256": signed("")}
    assert (await node.ask("POST", (await door(node, "old"))[0], data=BODY, headers=headers)).status == 401


async def test_addresses_cannot_be_guessed_and_are_small(node: Running) -> None:
    await node.perform(operations.add, name="till", address="/srv/stock.csv")
    await node.perform(operations.add, name="broken", address="https://x.example", secret="a:b")
    await node.node.write(
        lambda tables: tables.connection.execute("UPDATE feed SET secret = ? WHERE name = 'broken'", (b"\0",)) and None
    )  # what cannot be opened any more stands in nobody else's way
    path, _ = await door(node, "till")
    assert len(path) > 32
    assert (await node.ask("POST", path)).status == 204
    assert (await node.ask("POST", path[:-1] + ("0" if path[-1] != "0" else "1"))).status == 404
    assert (await node.ask("POST", path, data=b"x" * 300_000)).status == 413
