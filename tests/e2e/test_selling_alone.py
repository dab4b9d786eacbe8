"""A real node that is started from an old disk image, and sells before it meets a peer."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

from coopnode.common.data_dir import DataDirectory
from tests.e2e.shop_process import ShopProcess, create_coop_with_cli, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]


def sell(shop: ShopProcess, quantity: int) -> str:
    return str(shop.cli_json("order", "create", f"flour={quantity}", "--paid", "--handed-over")["number"])


def get_stock(site: ShopProcess) -> dict[str, str]:
    """Return the quantities that a site shows to buyers, by SKU."""
    listings = site.get("/api/v1/listings")["listings"]
    return {listing["sku"]: listing["stock"][0]["quantity"] for listing in listings}


def test_old_image_sells_alone_and_gets_back_what_it_lost(
    start_shop: Callable[[str], ShopProcess], tmp_path: Path
) -> None:
    anna = start_shop("anna")
    bert = start_shop("bert")
    create_coop_with_cli([bert, anna])
    anna.cli("stock", "add", "flour", "Flour", "--price", "2.50", "--quantity", "50")
    anna.stop()
    shutil.copytree(anna.home, tmp_path / "image")
    ShopProcess(tmp_path / "image").move_data_to_file()
    anna.start()
    anna.cli("stock", "add", "rye", "Rye", "--price", "3", "--quantity", "7")
    first_number = sell(anna, 3)
    wait_until(lambda: get_stock(bert) == {"flour": "47", "rye": "7"}, "the lost branch to reach Bert")
    anna.stop()
    bert.stop()

    anna.move_data_to_file()
    anna.home.rename(tmp_path / "lost")
    (tmp_path / "image").rename(anna.home)
    DataDirectory(anna.home).record_origin()  # a disk image cannot tell that it is a copy
    anna.start()
    anna.cli("stock", "add", "oats", "Oats", "--price", "1", "--quantity", "9")
    assert sell(anna, 4) == first_number
    wait_until(lambda: get_stock(anna) == {"flour": "46", "oats": "9"}, "Anna's own site to show her edits")

    bert.start()
    merged = {"flour": "43", "oats": "9", "rye": "7"}
    wait_until(lambda: get_stock(anna) == get_stock(bert) == merged, "both branches to be merged")
    assert "outdated_copy" in [alert["code"] for alert in anna.get_status()["alerts"]]
    output = anna.cli("recover", "--from", str(tmp_path / "lost"), "--yes")
    assert f"The number {first_number} was used twice" in output
    assert anna.cli_json("order", "list")["total"] == 2
    assert get_stock(anna) == merged
