"""Running nodes with a small catalog."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from tests.support.web_harness import LocalCoop, RunningNode, running_node

READ_PATHS = (
    "/api/v1/listings",
    "/api/v1/members",
    "/api/v1/proposals",
    "/api/v1/minutes",
    "/api/v1/policy",
    "/api/v1/policy/fee_bp",
    "/api/v1/charter",
    "/api/v1/roster",
    "/api/v1/tellers",
    "/api/v1/status",
)


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    local_coop = LocalCoop(tmp_path)
    yield local_coop
    local_coop.close()


@pytest.fixture
async def solo_node(coop: LocalCoop) -> AsyncIterator[RunningNode]:
    """The running node of a one-member co-op."""
    (shop,) = coop.create("Anna's Tools")
    async with running_node(shop) as node:
        yield node


def own_id(node: RunningNode) -> str:
    return node.node.context.member_id.hex()
