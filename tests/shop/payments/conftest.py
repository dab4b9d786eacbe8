"""Fixtures for the payment tests."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.order_environment import OrderEnvironment, create_environment


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Anna sells and bert buys. The default order is 3 × 2.50 + 2 × 1.00 = 9.50 EUR."""
    environment = create_environment(tmp_path)
    yield environment
    environment.net.close()
