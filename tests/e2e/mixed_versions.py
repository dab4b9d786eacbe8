"""What node processes that run different versions must be able to do together."""

from __future__ import annotations

from tests.e2e.network_checks import count_votes
from tests.e2e.orders import get_stock_quantity, place_order, wait_for_order_sync
from tests.e2e.shop_process import ShopProcess, count_yes_no, get_proposal_state, wait_until


def hold_vote(proposer: ShopProcess, shops: list[ShopProcess], text: str) -> None:
    """Have everyone vote on a proposal and wait until all tallies match."""
    poll = proposer.cli_json("vote", "propose", text, "--closes", "10m")["id"]
    for shop in shops:
        wait_until(lambda shop=shop: get_proposal_state(shop, poll) == "open", f"{shop.home.name} to see the vote")  # type: ignore[misc]
        shop.cli("vote", "cast", poll, "yes")

    wait_until(lambda: all(count_votes(shop, poll) == [len(shops), 0] for shop in shops), "all ballots to be counted")
    for shop in shops:
        assert count_yes_no(shop.cli_json("vote", "show", poll)["tally"]) == [len(shops), 0]


def search_and_order(buyer: ShopProcess, seller: ShopProcess, expected_stock: int) -> None:
    """Find the seller's product on the buyer's node and order it."""
    member = seller.rpc("status")["member"]
    wait_until(
        lambda: buyer.get(f"/api/v1/listings?q={seller.home.name}")["total"] == 1, "the listing to be searchable"
    )
    wait_for_order_sync(buyer, seller, place_order(buyer, member))
    assert get_stock_quantity(seller) == expected_stock
