"""Fixtures for feed tests."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.modules.feeds.harness import FeedHarness, make_harness
from tests.support.members import InMemoryCoop


@pytest.fixture
async def member(net: InMemoryCoop, tmp_path: Path) -> AsyncIterator[FeedHarness]:
    harness = make_harness(net, tmp_path / "till")
    yield harness
    await harness.client.close()
