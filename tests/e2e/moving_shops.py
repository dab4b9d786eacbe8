"""Node processes that change their address, lose their disk and are restored."""

from __future__ import annotations

import os
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.node.state import keystore
from tests.e2e.shop_process import ShopProcess, wait_until

ShopMaker = Callable[..., ShopProcess]
BEHIND_ROUTER = {"public_url": "http://0.0.0.0:8420"}


@pytest.fixture
def make_shop(tmp_path: Path) -> Iterator[ShopMaker]:
    shops: list[ShopProcess] = []

    def make(name: str, **settings: Any) -> ShopProcess:
        shops.append(ShopProcess.create(tmp_path, name, **settings))
        return shops[-1]

    yield make
    for shop in shops:
        shop.kill()


def get_connectivity(shop: ShopProcess) -> Any:
    return shop.get_status()["connectivity"]


def wait_for_full_mesh(shops: list[ShopProcess]) -> None:
    def is_complete() -> bool:
        return all(len(get_connectivity(shop)["members"]["connected"]) == len(shops) - 1 for shop in shops)

    wait_until(is_complete, "every member to be connected to every other")


def create_sheet(shop: ShopProcess) -> str:
    """Give a node that has never run new keys, and return their recovery key."""
    keys, seed = keystore.generate_keys(os.urandom)
    keystore.save_keys(shop.home / "keys.json", keys, None, os.urandom)
    return keystore.format_recovery_key(seed)


def wait_for_backup(shop: ShopProcess, holder_count: int) -> None:
    """Wait until that many members hold everything that the shop has done so far."""
    now_ms = time.time() * 1_000

    def count_current() -> int:
        return sum(copy["current_at_ms"] > now_ms for copy in shop.get_status()["backup"]["copies"])

    wait_until(lambda: count_current() == holder_count, "the holders to have the backup")


def lose_disk(shop: ShopProcess) -> None:
    shop.kill()
    shutil.rmtree(shop.home)


def restore(shop: ShopProcess, sheet: str, *args: str) -> subprocess.CompletedProcess[str]:
    """Run `coopnode restore`, which must succeed, on the shop's machine."""
    result = shop.try_cli("restore", *args, stdin=f"{sheet}\n")
    assert result.returncode == 0, result.stderr
    return result


def list_skus(shop: ShopProcess) -> list[str]:
    return [listing["sku"] for listing in shop.cli_json("stock", "list")["listings"]]


def buy(buyer: ShopProcess, seller: str, sku: str) -> str:
    limit = {"max_total_minor": 1_000, "currency": "EUR"}
    return str(buyer.rpc("order.buy", member=seller, items=[[sku, 1]], price_limit=limit)["id"])


def wait_for_order(shop: ShopProcess, order: str, status: str = "accepted") -> None:
    wait_until(lambda: shop.rpc("order.show", order=order)["status"] == status, f"the order to be {status}")
