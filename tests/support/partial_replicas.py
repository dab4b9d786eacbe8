"""Running nodes of which one forwards the searches that it cannot answer."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any

import aiohttp

from coopnode.node.storage import Transaction
from tests.support.network import LiveCluster, LiveNode, run_cluster, wait_until
from tests.support.web_harness import listing_record, stock_record

NAILS = "nails/50 mm"


async def get(live_node: LiveNode, path: str, **parameters: Any) -> tuple[int, Any]:
    url = live_node.node.url + path
    async with aiohttp.ClientSession() as client, client.get(url, params=parameters) as response:
        body = await response.read()
        return response.status, json.loads(body) if "json" in response.content_type else body


async def publish(live_node: LiveNode, sku: str, title: str, price: int) -> None:
    rows = [
        listing_record(sku, title, price_minor=price, currency="EUR"),
        stock_record(sku, updated_at_ms=5, quantity_milli=7_000),
    ]

    def publish_rows(tx: Transaction) -> Any:
        tx.pending_edits.add(rows)
        live_node.context.publish(tx)

    await live_node.node.run_action(publish_rows)


async def wait_until_searchable(live_node: LiveNode, author: LiveNode) -> None:
    """Wait until `live_node` can search the catalog of `author`."""
    await wait_until(lambda: live_node.get_frontier() == author.get_frontier(), "for equal frontiers")
    await wait_until(lambda: live_node.get_roots() == author.get_roots(), "for equal roots")
    for queried in (live_node, author):  # either may be queried
        last = await queried.node.read(lambda tx: tx.catalogs.get_last_change_seq())
        await wait_until(partial(_is_indexed, queried, last), "for the index")


def _is_indexed(live_node: LiveNode, last: int) -> bool:
    return live_node.node.indexer.searchable_seq >= last


@asynccontextmanager
async def run_shops(path: Path, **settings: Any) -> AsyncIterator[tuple[LiveCluster, LiveNode, LiveNode, LiveNode]]:
    """Run anna (sells nails), bert (a partial replica) and cleo (a full replica)."""
    async with run_cluster(path) as cluster:
        anna, bert, cleo = await cluster.copy_coop(
            "anna", "bert", "cleo", settings={"bert": settings or {"replica": "light"}}
        )
        await publish(anna, NAILS, "Nails, 50 mm", 250)
        await publish(anna, "H-1", "Claw hammer", 4_248)
        await publish(cleo, "S-1", "Steel nails", 999)
        for live_node in (cleo, bert):  # in this order, or bert may agree with anna before she has cleo's listing
            await wait_until_searchable(live_node, anna)
        yield cluster, anna, bert, cleo
