"""A running shop for the tests of a guest's cart and checkout."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

import pytest

from coopnode.shop.cart import checkout_service
from tests.support.sample_coop import create_default_coop
from tests.support.web_harness import RunningNode, running_node

MILL = "The Mill"


@pytest.fixture
async def shop(tmp_path: Path) -> AsyncIterator[RunningNode]:
    """The mill's node; the other two nodes are offline."""
    with closing(create_default_coop(tmp_path)) as coop, patch.object(checkout_service, "SELLER_WAIT_MS", 0):
        async with running_node(coop.shops[0]) as node:
            yield node
