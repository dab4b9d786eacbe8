"""A shop whose orders trigger webhooks."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.order_environment import OrderEnvironment, create_environment
from tests.support.table_dump import dump_tables


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    """Anna sells 50 flour and 50 salt, and accepts orders by hand."""
    environment = create_environment(tmp_path, auto_accept=False)
    yield environment
    environment.net.close()


def read_database(market: OrderEnvironment) -> str:
    """Return the text of all rows in Anna's database."""
    return repr(dump_tables(market.net["anna"].context.database))
