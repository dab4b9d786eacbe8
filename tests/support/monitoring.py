"""A running node, and requests to its monitoring endpoints."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from aiohttp import HttpVersion11, web
from aiohttp.test_utils import make_mocked_request

from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[RunningNode]:
    """A shop with three listings in a two-member co-op."""
    coop = LocalCoop(tmp_path)
    shop, _ = coop.create("Anna", "Ben")
    shop.publish_records([listing_record(f"s{number}", f"Nail {number} mm") for number in range(3)])
    async with running_node(shop) as server:
        yield server
    coop.close()


async def read_metrics(node: RunningNode) -> dict[str, float]:
    """Return metric values keyed by name and labels."""
    response = await node.get("/metrics")
    assert response.status == 200, response.text
    lines = (line.rpartition(" ") for line in response.text.splitlines() if not line.startswith("#"))
    return {name: float(value) for name, _, value in lines}


def request_from(remote: str, *, version: Any = HttpVersion11, **headers: str) -> Any:
    """Return a mock request from a remote address."""
    headers.setdefault("Host", "127.0.0.1:8420")
    return make_mocked_request("GET", "/metrics", headers, version=version, app=web.Application()).clone(remote=remote)
