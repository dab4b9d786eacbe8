"""The NDJSON export and the server-sent change stream."""

from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
import msgspec
import pytest

from coopnode.node.catalog.schemas import ChangeEventSchema, ListingSchema
from coopnode.node.governance.members.rpc_schemas import LeaveCoop
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.inventory.rpc_schemas import RemoveListing, SetStock
from tests.support.rpc import rpc
from tests.support.web_harness import (
    LocalCoop,
    RunningNode,
    listing_record,
    raw_listing_record,
    running_node,
    stock_record,
)

EXPORT = "/api/v1/export/listings.ndjson"
CHANGES = "/api/v1/changes"
MANY = 1_500


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    """Anna and Bert, with more listings than fit into one chunk."""
    coop = LocalCoop(tmp_path)
    anna, bert = coop.create("Anna", "Bert")
    bert.publish_records(
        [listing_record("nail/8", "Nail"), stock_record("nail/8", updated_at_ms=1, quantity_milli=1_000)]
    )
    coop.sync()
    anna.publish_records(
        [
            *(listing_record(f"s{number}", f"Screw {number}") for number in range(MANY)),
            raw_listing_record("bad", {"x": 1}),
        ]
    )
    async with running_node(anna) as server:
        yield server
    coop.close()


async def export_rows(node: RunningNode, query: str = "", **options: Any) -> list[dict[str, Any]]:
    async with node.client.get(f"{node.url}{EXPORT}{query}", **options) as response:
        assert response.status == 200
        return [json.loads(line) for line in (await response.text()).splitlines()]


async def test_export_has_each_listing_once_in_api_format(node: RunningNode) -> None:
    rows = await export_rows(node)
    assert len(rows) == len({(row["member"], row["sku"]) for row in rows}) == MANY + 1
    nail = next(row for row in rows if row["sku"] == "nail/8")
    single = await node.json(f"/api/v1/listings/{nail['member']}/nail%2F8")
    assert nail | {"age_s": 0, "stock": 0} == single | {"age_s": 0, "stock": 0}
    assert nail["stock"][0]["quantity"] == "1"
    msgspec.convert(rows, list[ListingSchema])
    assert {row["sku"] for row in await export_rows(node, f"?member={nail['member']}")} == {"nail/8"}
    plain = {"Accept-Encoding": "identity"}
    assert len(await export_rows(node, headers=plain)) == MANY + 1


async def test_export_resumes_after_a_cursor(node: RunningNode) -> None:
    rows = await export_rows(node)
    for index in (0, 700, MANY - 1, MANY):
        last = rows[index]
        await node.publish(listing_record(f"new{index}", "New"))  # concurrent additions do not shift the cursor
        rest = await export_rows(node, f"?after={last['member']}/{last['sku'].replace('/', '%2F')}")
        assert [row["sku"] for row in rest if not row["sku"].startswith("new")] == [
            row["sku"] for row in rows[index + 1 :]
        ]


async def test_failed_export_does_not_look_complete(node: RunningNode, monkeypatch: Any) -> None:
    def fail(*_: Any) -> None:
        raise RuntimeError("on purpose")

    monkeypatch.setattr("coopnode.node.catalog.queries.CatalogReader.list_listings_after", fail)
    with pytest.raises(aiohttp.ClientError):
        await export_rows(node)
    assert (await node.request("HEAD", EXPORT)).status == 200


@asynccontextmanager
async def subscribe(node: RunningNode, last: str = "") -> AsyncIterator[AsyncIterator[tuple[str, ChangeEventSchema]]]:
    """Subscribe like an EventSource and yield an iterator of (event ID, change)."""
    headers = {"Accept": "text/event-stream"} | ({"Last-Event-ID": last} if last else {})
    async with node.client.get(node.url + CHANGES, headers=headers) as response:
        assert response.content_type == "text/event-stream"

        async def messages() -> AsyncIterator[tuple[str, ChangeEventSchema]]:
            number = ""
            async for line in response.content:
                name, _, value = line.decode().rstrip("\n").partition(": ")
                if name == "id":
                    number = value
                if name == "data":
                    yield number, msgspec.json.decode(value, type=ChangeEventSchema)

        yield messages()


async def test_changes_are_streamed_and_replayed_on_reconnect(node: RunningNode) -> None:
    me = node.node.context.member_id.hex()
    async with asyncio.timeout(20), subscribe(node) as changes:
        await node.publish(listing_record("a", "Axe"))
        first, axe = await anext(changes)
        assert axe == ChangeEventSchema(kind="listing", member=me, sku="a")
        await node.perform(rpc(SetStock), sku="a", quantity_milli=1_000)
        assert (await anext(changes))[1].sku == "a"
    await node.perform(rpc(RemoveListing), sku="a")
    poll = await node.perform(rpc(CreateProposal), title="Van", window_ms=60_000)
    async with asyncio.timeout(20), subscribe(node, first) as changes:
        assert [(await anext(changes))[1].kind for _ in range(2)] == ["listing", "listing"]
        for _ in range(5):
            await node.node.run_action(lambda tx: node.node.context.process_pending(tx))
    assert poll


async def get_event_id(node: RunningNode) -> str:
    """Subscribe, and return the ID at which to resume."""
    async with node.client.get(node.url + CHANGES) as response:
        return (await response.content.readline()).decode().removeprefix("id: ").strip()


async def test_departure_is_a_change_to_the_members_catalog(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    anna, bert = coop.create("Anna", "Bert")
    bert.publish_records([listing_record("nail", "Nail")])
    coop.sync()
    async with running_node(anna) as node:
        last = await get_event_id(node)
        bert.run_operation(rpc(LeaveCoop))
        while await export_rows(node):
            coop.advance_time(1)
        async with asyncio.timeout(10), subscribe(node, last) as changes:
            change = await anext(change async for _, change in changes if change.kind != "block")
    assert change == ChangeEventSchema(kind="catalog", member=bert.context.member_id.hex())
    coop.close()


async def test_stale_event_id_gets_a_missed_event(node: RunningNode) -> None:
    for last in ("another.1", f"{node.node.recent_changes.run_id}.99999", "nonsense"):
        async with asyncio.timeout(20), subscribe(node, last) as changes:
            number, change = await anext(changes)
            assert (change.kind, number) == (
                "missed",
                f"{node.node.recent_changes.run_id}.{node.node.recent_changes.last_number}",
            )


async def test_new_block_announces_the_polls_it_opens(tmp_path: Path) -> None:
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna")
    async with running_node(shop) as node, asyncio.timeout(30), subscribe(node) as changes:
        poll = await node.perform(rpc(CreateProposal), title="Van", window_ms=60_000)
        for _ in range(5):
            await node.node.run_action(lambda tx: node.node.context.process_pending(tx))
        (_, vote), (_, block) = await anext(changes), await anext(changes)
    assert vote == ChangeEventSchema(kind="poll", proposal=poll["id"], title="Van")
    assert (block.kind, block.block) == ("block", 1)
    coop.close()
