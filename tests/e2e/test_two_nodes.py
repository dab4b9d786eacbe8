"""Two node processes form a co-op, share a listing, trade and vote."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.e2e.orders import INITIAL_STOCK, add_stock, get_stock_quantity, place_order, wait_for_order_sync
from tests.e2e.shop_process import ShopProcess, count_yes_no, create_coop, get_proposal_state, wait_for_sync, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.quick]


def test_listing_order_and_ballot_reach_the_other_node(start_shop: Callable[[str], ShopProcess]) -> None:
    mill = start_shop("mill")
    cafe = start_shop("cafe")
    shops = [mill, cafe]
    create_coop(shops)

    add_stock(mill)
    wait_for_sync(shops)
    (listing,) = wait_until(lambda: cafe.get("/api/v1/listings?q=flour")["listings"], "the listing to be found")
    assert listing["title"] == "Flour of mill"

    order = place_order(cafe, listing["member"], quantity=3)
    wait_for_order_sync(cafe, mill, order)
    assert get_stock_quantity(mill) == INITIAL_STOCK - 3

    poll = mill.cli_json("vote", "propose", "Open on Sundays?", "--closes", "10m")["id"]
    wait_until(lambda: all(get_proposal_state(shop, poll) == "open" for shop in shops), "the poll to open")
    mill.cli("vote", "cast", poll, "yes")
    cafe.cli("vote", "cast", poll, "no")
    wait_until(lambda: count_yes_no(cafe.cli_json("vote", "show", poll)["tally"]) == [1, 1], "both ballots")
