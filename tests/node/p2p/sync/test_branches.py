"""Fetching another branch of a member's own catalog over real connections."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.protocol.catalog.head import StreamVersion
from coopnode.protocol.durations import DAY_MS
from coopnode.protocol.p2p.items import ItemKind
from tests.support.members import FakeClock, MemberNode, sign_head
from tests.support.network import run_cluster, wait_until


async def test_publishing_does_not_wait_for_records_that_no_peer_has(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coopnode.node.state.publisher.MAX_MERGE_WAIT_MS", DAY_MS)
    async with run_cluster(tmp_path) as cluster:
        anna, bert = await cluster.create_coop("anna", "bert")
        await anna.add_listing("flour", "Flour")
        await wait_until(lambda: anna.get_roots() == bert.get_roots())
        version = anna.get_version()
        assert version is not None
        lost_version = StreamVersion(version.epoch, version.rev + 1)
        author = MemberNode(anna.context, anna.lock, FakeClock())
        lost = sign_head(author, lost_version, state_root=b"r" * 32, record_count=1, record_bytes=9)
        await cluster.stop("anna")
        await bert.node.ingest_items([(ItemKind.HEAD, lost.signed.to_bytes())], None)

        anna = await cluster.start("anna")
        await wait_until(lambda: bool(anna.context.publisher.state.branches))
        await anna.add_listing("rye", "Rye")
        await wait_until(lambda: (anna.get_version() or version) > lost_version)
        await wait_until(lambda: anna.get_roots() == bert.get_roots())
