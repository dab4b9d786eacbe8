"""A real node that records when heads are accepted and indexed: `python -m benchmarks.instrumented_node`.

It wraps the node's post-commit hooks and changes no behavior. Timestamps are wall-clock seconds, comparable only on one
machine.
"""

from __future__ import annotations

import asyncio
import sys
import time
from pathlib import Path
from typing import Any

from benchmarks.coop_builder import ENV
from benchmarks.worker import get_peak_memory_mb, report_to_parent, serve_while
from coopnode.common.data_dir import DataDirectory
from coopnode.node.catalog.search.index import SearchIndex
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.node.state.context import open_context
from coopnode.node.storage.post_commit import PostCommit
from coopnode.node.storage.tables.catalogs import CatalogTable, StreamState
from coopnode.protocol.catalog import head
from coopnode.protocol.p2p.items import ItemKind

Observation = tuple[str, int, float]
"""(member ID, revision, timestamp)."""


class NodeRecorder:
    """Events recorded at one node."""

    def __init__(self) -> None:
        self.published: list[Observation] = []
        """The node's own heads, once durable."""
        self.accepted: list[Observation] = []
        """Other members' heads, once verified and stored."""
        self.states: dict[int, tuple[str, int]] = {}
        """Change sequence number -> (member ID, revision) of the state stored by that change."""
        self.commits: list[tuple[int, float]] = []
        """(last indexed change, timestamp) for each index commit."""

    def install(self) -> None:
        """Start recording events for all nodes in this process."""
        run_post_commit = NodeRuntime.run_post_commit
        set_head = CatalogTable.set_head
        commit = SearchIndex.commit

        async def recording_post_commit(node: NodeRuntime, post_commit: PostCommit, *args: Any, **kwargs: Any) -> None:
            now = time.time()
            self.published += [
                (item.head.stream.member_id.hex(), item.head.version.rev, now) for item in post_commit.published
            ]
            heads = (head.decode_head(item.data) for item in post_commit.items if item.kind is ItemKind.HEAD)
            self.accepted += [(item.stream.member_id.hex(), item.version.rev, now) for item in heads]
            await run_post_commit(node, post_commit, *args, **kwargs)

        def recording_set_head(catalogs: CatalogTable, stream_state: StreamState, data: bytes) -> int:
            seq = set_head(catalogs, stream_state, data)
            self.states[seq] = (stream_state.stream.member_id.hex(), head.decode_head(data).version.rev)
            return seq

        def recording_commit(index: SearchIndex, change_seq: int) -> None:
            commit(index, change_seq)
            self.commits.append((change_seq, time.time()))

        NodeRuntime.run_post_commit = recording_post_commit  # type: ignore[assignment]
        CatalogTable.set_head = recording_set_head  # type: ignore[assignment]
        SearchIndex.commit = recording_commit  # type: ignore[assignment]

    def get_searchable_times(self) -> list[Observation]:
        """Return when each state became searchable on this node."""
        observations: list[Observation] = []
        changes = sorted(self.states.items())
        position = 0
        for change_seq, timestamp in self.commits:
            while position < len(changes) and changes[position][0] <= change_seq:
                member, rev = changes[position][1]
                observations.append((member, rev, timestamp))
                position += 1
        return observations


def main() -> None:
    """Run a node, report that it has started, and print its observations when a line arrives on stdin."""
    context, lock = open_context(DataDirectory(Path(sys.argv[1])), ENV, None)
    recorder = NodeRecorder()
    recorder.install()

    async def work(_: NodeRuntime) -> None:
        report_to_parent(member=context.member_id.hex())
        await asyncio.to_thread(sys.stdin.readline)
        report_to_parent(
            published=recorder.published,
            accepted=recorder.accepted,
            searchable=recorder.get_searchable_times(),
            memory_mb=get_peak_memory_mb(),
            cpu_seconds=time.process_time(),
        )
        raise asyncio.CancelledError

    asyncio.run(serve_while(context, work))
    lock.release()


if __name__ == "__main__":
    main()
