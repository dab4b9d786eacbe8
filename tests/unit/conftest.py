"""Shared fixtures for unit tests."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.members import FakeClock, InMemoryCoop


@pytest.fixture
def clock() -> FakeClock:
    return FakeClock()


@pytest.fixture
def net(tmp_path: Path) -> Iterator[InMemoryCoop]:
    """Yield an in-memory co-op with no members yet."""
    network = InMemoryCoop(tmp_path)
    yield network
    network.close()
