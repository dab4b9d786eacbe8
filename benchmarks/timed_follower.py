"""Start a node and time how it catches up with one member: `timed_follower.py DIRECTORY MEMBER_ID LISTINGS`.

`benchmarks.transport` also runs this file against an older checkout, so it uses only what both versions have.
"""

from __future__ import annotations

import asyncio
import sys
import time
from pathlib import Path
from unittest.mock import patch

import coopnode
from benchmarks.worker import ENV, report_to_parent, serve_while, wait_until_indexed
from coopnode.common.data_dir import DataDirectory
from coopnode.core.context import NodeContext, open_context
from coopnode.node.runtime import NodeRuntime
from coopnode.protocol.catalog.records import LISTING


async def follow(context: NodeContext, author: bytes, count: int) -> None:
    """Report the seconds from the start until connected, until gossip is in sync, and until all is searchable."""
    caught_up_at: list[float] = []
    record_peer_synced = NodeRuntime.record_peer_synced

    async def record_time(node: NodeRuntime, member_id: bytes) -> None:
        if member_id == author:
            caught_up_at.append(time.perf_counter())
        await record_peer_synced(node, member_id)

    async def work(node: NodeRuntime) -> None:
        started_at = time.perf_counter()
        while (connection := node.gossiper.get_connections().get(author)) is None:
            await asyncio.sleep(0.001)
        connected_at = time.perf_counter()
        while not caught_up_at or await node.read(lambda tx: tx.catalogs.count_records(LISTING)) < count:
            await asyncio.sleep(0.01)
        await wait_until_indexed(node)
        report_to_parent(
            connected_s=connected_at - started_at,
            caught_up_s=caught_up_at[0] - started_at,
            searchable_s=time.perf_counter() - started_at,
            is_relayed=getattr(connection, "is_circuit", False),
            package=coopnode.__file__,
        )
        raise asyncio.CancelledError

    with patch.object(NodeRuntime, "record_peer_synced", record_time):
        await serve_while(context, work)


if __name__ == "__main__":
    node_context, lock = open_context(DataDirectory(Path(sys.argv[1])), ENV, None)
    asyncio.run(follow(node_context, bytes.fromhex(sys.argv[2]), int(sys.argv[3])))
    lock.release()
