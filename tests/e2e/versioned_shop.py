"""Node processes that run different versions, and what they must be able to do together."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

from tests.e2e.orders import get_stock_quantity, place_order, wait_for_order_sync
from tests.e2e.shop_process import ShopProcess, count_yes_no, get_proposal_state, wait_until


class VersionedShop(ShopProcess):
    """A node that can run from a different source tree."""

    source_dir: Path | None = None

    def use_source(self, source_dir: Path | None) -> None:
        """Run from `source_dir` from the next start on, or from this checkout if it is None."""
        self.source_dir = source_dir
        self.command_prefix = [] if source_dir is None else ["env", "-C", str(source_dir)]

    def try_cli(self, *args: str) -> subprocess.CompletedProcess[str]:
        """Run a CLI command with this node's version."""
        if self.source_dir is None:
            return super().try_cli(*args)
        command = [*self.command_prefix, sys.executable, "-m", "coopnode", "--home", str(self.home), *args]
        return subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)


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
