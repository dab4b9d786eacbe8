"""What the change stream tells a client about listings that this site hides."""

from __future__ import annotations

import asyncio
import json
from pathlib import Path

import pytest

from coopnode.shop.moderation.rpc_schemas import HideTarget, UnhideTarget
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node

CHANGES = "/api/v1/changes"


async def read_first_event(node: RunningNode, last_id: str) -> tuple[str, object]:
    """Resume the stream, and return the ID and data of its first event."""
    async with asyncio.timeout(10), node.client.get(node.url + CHANGES, headers={"Last-Event-ID": last_id}) as response:
        await response.content.readuntil(b"\n\n")  # the retry interval
        event = await response.content.readuntil(b"\n\n")
    fields = dict(line.split(": ", 1) for line in event.decode().strip().splitlines())
    return fields["id"], json.loads(fields["data"])


@pytest.mark.parametrize("sku", ["nail", ""], ids=["listing", "member"])
async def test_hiding_and_unhiding_are_replayed_on_reconnect(tmp_path: Path, sku: str) -> None:
    coop = LocalCoop(tmp_path)
    anna, bert = coop.create("Anna", "Bert")
    bert.publish_records([listing_record("nail", "Nail")])
    coop.sync()
    member = bert.context.member_id.hex()
    async with running_node(anna) as node:
        async with node.client.get(node.url + CHANGES) as response:
            last_id = (await response.content.readline()).decode().removeprefix("id: ").strip()
        for operation, arguments in ((HideTarget, {"reason": "Recalled"}), (UnhideTarget, {})):
            await node.perform(rpc(operation), member=member, sku=sku, **arguments)
            last_id, change = await read_first_event(node, last_id)
            assert change == {"kind": "catalog", "member": member}
    coop.close()
