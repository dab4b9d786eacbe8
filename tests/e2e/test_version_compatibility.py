"""Two versions of coopnode in one co-op, followed by an in-place upgrade of the older one.

The older version is this checkout. The newer one is a patched copy of it that simulates the next release.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode import __version__
from tests.e2e.shop_process import (
    ShopProcess,
    count_yes_no,
    create_coop,
    get_proposal_state,
    wait_for_same_roots,
    wait_for_sync,
    wait_until,
)
from tests.e2e.test_order_messaging import (
    INITIAL_STOCK,
    add_stock,
    get_stock_quantity,
    place_order,
    wait_for_order_sync,
    wait_for_relays,
)

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
ROOT = Path(__file__).resolve().parents[2]
FUTURE_COLLECTION = "later"
"""The name under which the future version publishes discounts, so that this version does not know the record type."""
FUTURE_MIGRATION = """

def v900_next(db: Any) -> None:
    _execute_statements(
        db,
        "ALTER TABLE meta RENAME TO old_meta;"
        "CREATE TABLE meta (name TEXT PRIMARY KEY, value BLOB NOT NULL) STRICT;"
        "INSERT INTO meta SELECT name, value FROM old_meta",
    )


MIGRATIONS.append(v900_next)
"""


class VersionedShop(ShopProcess):
    """A node that can run from a different source tree."""

    source_dir: Path | None = None

    def use_source(self, source_dir: Path | None) -> None:
        """Run from `source_dir` from the next start on, or from this checkout if it is None."""
        self.source_dir = source_dir
        self.command_prefix = [] if source_dir is None else ["env", "-C", str(source_dir)]

    def try_cli(self, *args: str) -> subprocess.CompletedProcess[str]:
        """Run a CLI command with this node's version."""
        command = [*self.command_prefix, sys.executable, "-m", "coopnode", "--home", str(self.home), *args]
        return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)


@pytest.fixture(scope="module")
def future_source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A copy of this source tree with a higher version, one more migration and a new record type."""
    directory = tmp_path_factory.mktemp("future")
    package = directory / "coopnode"
    shutil.copytree(ROOT / "coopnode", package)  # Includes the bytecode cache, which speeds up startup.
    for name, old, new in (
        ("__init__.py", __version__, "77.1.0"),
        ("protocol/catalog/discounts.py", "discount", FUTURE_COLLECTION),
        ("protocol/catalog/records.py", "discount", FUTURE_COLLECTION),
    ):
        source = (package / name).read_text()
        assert f'"{old}"' in source, name
        (package / name).write_text(source.replace(f'"{old}"', f'"{new}"'))
    with (package / "storage" / "migrations.py").open("a") as file:
        file.write(FUTURE_MIGRATION)
    return directory


@pytest.fixture
def shops(future_source: Path, tmp_path: Path) -> Iterator[list[ShopProcess]]:
    """Anna and Cora run the future version, and Bert the current one."""
    members: list[ShopProcess] = []
    for name in ("anna", "bert", "cora"):
        shop = VersionedShop(tmp_path / name)
        shop.use_source(None if name == "bert" else future_source)
        members.append(shop)
        shop.cli("init", "--name", name, "--port", "0")
        shop.write_settings(discovery="false")
    for member in members:
        member.start()
    yield members
    for member in members:
        member.kill()


def hold_vote(proposer: ShopProcess, shops: list[ShopProcess], text: str) -> None:
    """Have everyone vote on a proposal and wait until all tallies match."""
    poll = proposer.cli_json("vote", "propose", text, "--closes", "10m")["id"]
    for shop in shops:
        wait_until(lambda shop=shop: get_proposal_state(shop, poll) == "open", f"{shop.home.name} to see the vote")  # type: ignore[misc]
        shop.cli("vote", "cast", poll, "yes")

    def has_all_ballots(shop: ShopProcess) -> bool:
        return count_yes_no(shop.cli_json("vote", "show", poll)["tally"]) == [len(shops), 0]

    for shop in shops:
        wait_until(lambda shop=shop: has_all_ballots(shop), f"{shop.home.name} to count all ballots")  # type: ignore[misc]


def search_and_order(buyer: ShopProcess, seller: ShopProcess, expected_stock: int) -> None:
    """Find the seller's product on the buyer's node and order it."""
    member = seller.rpc("status")["member"]
    wait_until(
        lambda: buyer.get(f"/api/v1/listings?q={seller.home.name}")["total"] == 1, "the listing to be searchable"
    )
    wait_for_order_sync(buyer, seller, place_order(buyer, member))
    assert get_stock_quantity(seller) == expected_stock


def test_mixed_versions_gossip_search_order_and_vote(shops: list[ShopProcess], future_source: Path) -> None:
    anna, bert, cora = shops
    assert isinstance(bert, VersionedShop)
    create_coop(shops)
    for shop in shops:
        add_stock(shop)
    wait_for_relays(shops)
    wait_for_same_roots(shops, 3)
    search_and_order(anna, bert, INITIAL_STOCK - 1)
    search_and_order(bert, anna, INITIAL_STOCK - 1)
    hold_vote(anna, shops, "Open on Sundays?")
    hold_vote(bert, shops, "Close on Mondays?")

    # The old version stores and relays record types that it does not know.
    anna.rpc("discount.set", name="friends", percent="5")
    count_query = f"SELECT count(*) FROM collections WHERE name = '{FUTURE_COLLECTION}'"
    wait_until(lambda: bert.query_count(count_query) == cora.query_count(count_query) == 1, "the discount to arrive")
    wait_for_same_roots(shops, 3)

    bert.stop()
    bert.use_source(future_source)
    bert.start()
    wait_until(lambda: bert.rpc("status")["publication"]["state"] == "ready", "the upgraded node to be ready")
    wait_for_sync(shops)
    search_and_order(anna, bert, INITIAL_STOCK - 2)
    hold_vote(bert, shops, "And on Tuesdays?")


def test_upgrade_can_be_rolled_back(future_source: Path, tmp_path: Path) -> None:
    _, bert = shops = [VersionedShop.create(tmp_path, name) for name in ("anna", "bert")]
    assert isinstance(bert, VersionedShop)
    try:
        for shop in shops:
            shop.start()
        create_coop(shops)
        add_stock(bert)
        wait_for_same_roots(shops, 2)
        bert.stop()

        bert.use_source(future_source)
        bert.start()
        wait_until(lambda: bert.rpc("status")["publication"]["state"] == "ready", "the upgraded node to be ready")
        bert.cli("stock", "set", "flour", "7")
        wait_for_same_roots(shops, 2)
        bert.stop()

        bert.use_source(None)
        result = bert.try_cli("status")
        assert "newer version of coopnode (it requires 77.1.0" in result.stderr
        (backup,) = bert.home.glob("before-upgrade-*.backup")
        assert result.stderr.strip().endswith(f"coopnode restore {backup}")
        bert.cli("restore", str(backup))
        bert.start()
        wait_until(lambda: bert.rpc("status")["publication"]["state"] == "ready", "the rolled-back node to be ready")
        wait_for_same_roots(shops, 2)
        assert get_stock_quantity(bert) == 7, "changes since the backup must be recovered from Anna"
    finally:
        for shop in shops:
            shop.kill()
