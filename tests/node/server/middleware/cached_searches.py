"""A running node that records the searches which reach its index."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record, wait_until


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    coop = LocalCoop(tmp_path)
    (anna,) = coop.create("Anna")
    anna.publish_records([listing_record("a", "Claw hammer"), stock_record("a", updated_at_ms=1, quantity_milli=1_000)])
    async with running_node(anna) as server:
        await wait_until(lambda: len(server.node.indexer.stock) > 0)
        yield server
    coop.close()
