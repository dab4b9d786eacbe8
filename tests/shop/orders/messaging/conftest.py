"""Fixtures for messaging tests."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support import order_environment
from tests.support.order_environment import OrderEnvironment


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Return a market in which Anna sells and Bert buys. Messages can be delayed, duplicated or corrupted."""
    scenario = order_environment.create_environment(tmp_path)
    yield scenario
    scenario.net.close()
