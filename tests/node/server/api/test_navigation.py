"""A client can follow the links, IDs and cursors in the responses of the public API."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.server.api import endpoints
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record

SPECIAL_SKUS = ("..", "a/b c", "plain")


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna")
    shop.publish_records(
        [listing_record(f"s{number}", f"Nail {number} mm", price_minor=number, currency="EUR") for number in range(130)]
    )
    shop.publish_records(
        [
            *(listing_record(sku, "Hammer") for sku in SPECIAL_SKUS),
            stock_record("plain", updated_at_ms=1, quantity_milli=1_000),
        ]
    )
    async with running_node(shop) as running:
        yield running
    coop.close()


async def read_all_pages(node: RunningNode, collection: str, query: str = "") -> list[Any]:
    rows = []
    url = f"{node.url}/api/v1/{collection}?{query}"
    while True:
        async with node.client.get(url) as response:
            rows += (await response.json())[collection]
            if "next" not in response.links:
                return rows
            url = str(response.links["next"]["url"])


async def test_pagination_returns_every_result_once(node: RunningNode) -> None:
    assert len(await read_all_pages(node, "listings", "q=nail")) == 130
    products = await read_all_pages(node, "products", "q=nail&grouping=none&sort=price&price_from=5&limit=7")
    assert [product["listing"]["price"]["minor"] for product in products] == list(range(5, 130))


async def test_single_resources_are_fetched_by_id(node: RunningNode) -> None:
    product, *_ = await read_all_pages(node, "products", "q=hammer&in_stock=1")
    offers = (await node.json(f"/api/v1/products/{product['id']}?in_stock=1"))["offers"]
    assert [offer["listing"]["sku"] for offer in offers] == ["plain"]

    member_id = (await node.json("/api/v1/status"))["member"]
    assert (await node.json(f"/api/v1/members/{member_id}"))["name"] == "Anna"
    assert [member["name"] for member in await read_all_pages(node, "members")] == ["Anna"]

    poll = await node.perform(rpc(CreateProposal), title="Van", window_ms=60_000)
    assert [proposal["title"] for proposal in await read_all_pages(node, "proposals")] == ["Van"]
    assert (await node.json(f"/api/v1/proposals/{poll['id']}"))["proposer_name"] == "Anna"

    problem = (await node.get(f"/api/v1/listings/{'00' * 20}/x")).json()
    assert (problem["status"], problem["type"]) == (404, "urn:coopnode:problem:not_found")
    assert "Product not found" in problem["detail"]


async def test_change_stream_resumes_after_the_node_closes_it(
    node: RunningNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coopnode.node.server.api.streams.HEARTBEAT_INTERVAL_S", 0.05)
    changes = node.node.recent_changes
    after = f"{changes.run_id}.{changes.last_number}"
    for sku in ("a", "b"):
        await node.publish(listing_record(sku, "New"))
        changes.is_closed = False
        url = f"{node.url}{endpoints.CHANGES.path}?after={after}"
        async with asyncio.timeout(30), node.client.get(url) as response:
            received = await response.content.readuntil(b"data: ")
            changes.is_closed = True
            events = (received + await response.content.read()).decode()
        assert [json.loads(data)["sku"] for data in re.findall("^data: (.*)", events, re.M)] == [sku]
        after = re.findall("^id: (.*)", events, re.M)[-1]
