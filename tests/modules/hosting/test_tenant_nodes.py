"""Tests for a tenant node's quotas and public endpoints."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.modules.feeds.rpc_schemas import AddFeed
from coopnode.modules.feeds.run_log import FeedTrigger
from coopnode.modules.feeds.service import get_scheduler
from coopnode.node.governance.members.rpc_schemas import CreateInvitation
from coopnode.node.inventory.rpc_schemas import AddListing, ListInventory, RemoveListing
from coopnode.node.runtime.node_runtime import NodeRuntime
from coopnode.shop.imports.rpc_schemas import AddImportRows, BeginImport
from tests.support.imports import finish_import
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, MemberNode, listing_record


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[MemberNode]:
    """Return a tenant that has reached its limit of two listings."""
    coop = LocalCoop(tmp_path)
    (mill,) = coop.create("mill")
    mill.context.config = replace(mill.context.config, max_listings=2, public_url="https://harbour.example/at/mill")
    for sku in ("P1", "P2"):
        mill.run_operation(rpc(AddListing), sku=sku, listing={"title": "A jug"})
    yield mill
    coop.close()


def list_skus(shop: MemberNode) -> list[str]:
    return [row["sku"] for row in shop.run_operation(rpc(ListInventory))["listings"]]


def test_exceeding_listing_limit_is_rejected_atomically(shop: MemberNode) -> None:
    with pytest.raises(InvalidInputError, match="This would bring you to 3 products, but your host allows 2"):
        shop.run_operation(rpc(AddListing), sku="P3", listing={"title": "A jug"})
    shop.run_operation(rpc(BeginImport))
    shop.run_operation(rpc(AddImportRows), rows=[listing_record(sku, "A jug") for sku in ("P2", "P3", "P4")])
    with pytest.raises(InvalidInputError, match="This would bring you to 4 products"):
        shop.run_operation(finish_import)
    assert list_skus(shop) == ["P1", "P2"]


def test_listings_can_be_edited_and_replaced_at_limit(shop: MemberNode) -> None:
    shop.run_operation(rpc(AddListing), sku="P2", listing={"title": "A blue jug"})
    shop.run_operation(rpc(RemoveListing), sku="P1")
    shop.run_operation(rpc(AddListing), sku="P3", listing={"title": "A jug"})
    assert list_skus(shop) == ["P2", "P3"]


def test_listings_can_be_edited_above_lowered_limit(shop: MemberNode) -> None:
    shop.context.config = replace(shop.context.config, max_listings=1)
    shop.run_operation(rpc(AddListing), sku="P2", listing={"title": "A blue jug"})
    shop.run_operation(rpc(RemoveListing), sku="P1")
    assert list_skus(shop) == ["P2"]


def test_zero_limit_means_unlimited(shop: MemberNode) -> None:
    shop.context.config = replace(shop.context.config, max_listings=0)
    shop.run_operation(rpc(AddListing), sku="P3", listing={"title": "A jug"})
    assert len(list_skus(shop)) == 3


async def test_peers_connect_through_host(shop: MemberNode) -> None:
    assert shop.run_operation(rpc(CreateInvitation))["endpoints"] == ["https://harbour.example"]
    node = NodeRuntime(shop.context)
    node.url = "http://127.0.0.1:8420"
    assert node.reachability.advertised_urls == []
    shop.context.config = replace(shop.context.config, public_url="https://mill.example/")
    assert node.reachability.advertised_urls == ["https://mill.example/"]
    assert shop.run_operation(rpc(CreateInvitation))["endpoints"] == ["https://mill.example/"]


async def test_disk_quota_applies_to_imports_and_feeds(shop: MemberNode, tmp_path: Path) -> None:
    shop.context.config = replace(shop.context.config, max_listings=0, max_disk_mb=1, public_url="")
    (shop.context.data_dir.path / "ballast").write_bytes(bytes(1_000_000))
    shop.run_operation(rpc(BeginImport))
    with pytest.raises(NodeError, match="used up its storage space"):
        shop.run_operation(rpc(AddImportRows), rows=[listing_record("P3", "A jug")])
    (tmp_path / "stock.csv").write_text("sku,title\nP3,A jug\n", "utf-8")
    shop.run_operation(rpc(AddFeed), name="till", source=str(tmp_path / "stock.csv"))
    run = await get_scheduler(NodeRuntime(shop.context)).run("till", FeedTrigger.MANUAL)
    assert "used up its storage space" in str(run.error_message)
    shop.run_operation(rpc(RemoveListing), sku="P1")
    assert list_skus(shop) == ["P2"]
    shop.context.config = replace(shop.context.config, max_disk_mb=100)  # Control: succeeds with a larger quota.
    shop.run_operation(rpc(AddImportRows), rows=[listing_record("P3", "A jug")])
    assert shop.run_operation(finish_import)["published_records"] == 1
