"""Fixtures for the trade account tests."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.order_environment import OrderEnvironment, create_environment


@pytest.fixture
def env(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Anna sells flour at 2.50 EUR and salt at 1.00 EUR, and bert buys. The default order is 9.50 EUR."""
    environment = create_environment(tmp_path)
    yield environment
    environment.net.close()
