"""The live DFC catalog. The expected behavior is that of Open Food Network's source of August 2026."""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path

import pytest

from coopnode.modules.feeds.rpc_schemas import AddFeed, RunFeed
from coopnode.node.runtime.rpc_schemas import EnableFeature
from coopnode.node.state.publisher import HaltReason
from tests.support import interop
from tests.support.shop_setup import priced
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record

pytestmark = pytest.mark.quick


def get_path(farm: RunningNode) -> str:
    return f"/api/dfc/Enterprises/{farm.node.context.member_id.hex()}/SuppliedProducts"


@pytest.fixture
async def farm(tmp_path: Path) -> AsyncIterator[RunningNode]:
    with closing(LocalCoop(tmp_path)) as coop:
        async with running_node(coop.create("Farm")[0]) as node:
            await node.publish(
                priced("eggs/6", "Eggs", 320),
                stock_record("eggs/6", updated_at_ms=1, quantity_milli=12_000),
                priced("kale", "Kale", 200, tax_bp=700, tax_included=False),
                priced("honey", "Honey", 650),
                stock_record("honey", updated_at_ms=1, available=False),
                priced("seeds", "Seeds", 380, base_quantity=100),
                listing_record("cheese", "Cheese", price_minor=900, currency="CHF"),
                listing_record("cow", "Cow"),
            )
            assert (await node.get(get_path(node))).status == 404
            await node.node.execute(EnableFeature("food-hubs"))
            yield node


@pytest.mark.slow
async def test_connector_reads_every_price_and_stock_level(farm: RunningNode) -> None:
    rows = await interop.read_with_dfc_connector(await farm.json(get_path(farm)))
    assert rows == {"eggs/6": [3.2, 12], "kale": [2.14, -1], "honey": [6.5, 0]}


async def test_hub_follows_the_catalog(farm: RunningNode, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.DEBUG)
    path = get_path(farm)
    headers = {"Authorization": "Bearer hub-secret", "Accept": "application/json"}
    response = await farm.get(path, headers=headers)
    ids = [node["@id"] for node in response.json()["@graph"] if node["@type"] == "dfc-b:SuppliedProduct"]
    assert [text.rpartition("/")[0] for text in ids] == [farm.url + path] * 3
    assert (await farm.get(ids[0].removeprefix(farm.url))).headers["Location"] == path
    headers["If-None-Match"] = response.headers["ETag"]
    assert (await farm.get(path, headers=headers)).status == 304
    await farm.publish(stock_record("kale", updated_at_ms=2, quantity_milli=77_000))
    assert '"dfc-b:stockLimitation":77' in (await farm.get(path, headers=headers)).text
    for method in ("GET", "POST"):
        assert (await farm.request(method, path.replace("SuppliedProducts", "Orders"), headers=headers)).status == 501
    assert (await farm.get(f"/api/dfc/Enterprises/{'0' * 40}/SuppliedProducts")).status == 404
    assert "hub-secret" not in caplog.text


async def test_catalog_that_may_be_outdated_is_withheld(farm: RunningNode) -> None:
    await farm.json(get_path(farm))
    await farm.node.write(farm.node.context.publisher.halt, next(iter(HaltReason)))
    assert (await farm.get(get_path(farm))).status == 503


@pytest.mark.slow
async def test_feed_follows_a_dfc_catalog(farm: RunningNode, tmp_path: Path) -> None:
    with closing(LocalCoop(tmp_path / "other")) as coop:
        async with running_node(coop.create("Shop")[0]) as shop:
            await shop.node.transact(AddFeed("farm", farm.url + get_path(farm)))
            for count in (12, 9):
                await farm.publish(stock_record("eggs/6", updated_at_ms=2, quantity_milli=count * 1_000))
                await shop.node.execute(RunFeed("farm"))
                eggs = await shop.json(f"/api/v1/listings/{shop.node.context.member_id.hex()}/eggs/6")
                assert (eggs["price"]["minor"], eggs["stock"][0]["quantity"]) == (320, str(count))
