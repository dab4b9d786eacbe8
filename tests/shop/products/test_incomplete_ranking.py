"""Buyers are told when the ranking is incomplete."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from tests.support.web_harness import LocalCoop, listing_record, running_node

pytestmark = pytest.mark.self_hosted


@pytest.fixture
def coop(tmp_path: Path) -> Iterator[LocalCoop]:
    with closing(LocalCoop(tmp_path)) as coop:
        for shop in coop.create("Mill", "Baker", "Dairy"):
            shop.publish_records([listing_record(str(number), "Flour") for number in range(40)])
        coop.sync()
        yield coop


@pytest.mark.parametrize(("unranked", "status"), [(0, 404), (7, 503)])
async def test_pages_and_api_say_when_ranking_is_incomplete(coop: LocalCoop, unranked: int, status: int) -> None:
    async with running_node(coop.shops[0]) as shop:
        shop.node.catalog_cache.count_unranked = lambda: unranked
        assert (await shop.json("/api/v1/products?q=flour"))["coverage"].get("unranked", 0) == unranked
        assert ("Many new products" in (await shop.get("/?q=flour")).text) is bool(unranked)
        for path in ("/product/12", "/api/v1/products/12"):
            assert (await shop.get(path)).status == status
