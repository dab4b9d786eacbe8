"""Four members split a case sold by a fifth, while the seller goes offline and the organizer is killed."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.e2e.orders import wait_for_relays
from tests.e2e.shop_process import ShopProcess, create_coop, wait_for_sync, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
OIL = {"title": "Olive oil, 12 bottles", "price_minor": 6_100, "currency": "EUR", "tax_bp": 700}
BOTTLES = {"cora": 4, "dora": 3, "emil": 2}


def get_group_buy_state(shop: ShopProcess) -> str:
    """Return the state of the group buy as seen by this node."""
    return "".join(group_buy["status"] for group_buy in shop.rpc("group_buy.list")["group_buys"])


def test_group_buy_is_ordered_once_full(start_shop: Callable[[str], ShopProcess]) -> None:
    anna, bert, *others = shops = [start_shop(name) for name in ("anna", "bert", *BOTTLES)]
    create_coop(shops)
    for shop in shops:
        name = shop.home.name
        shop.rpc("profile.set", profile={"name": name.title(), "address": f"{name} street 1"})
    anna.rpc("stock.add", sku="oil", listing=OIL, quantity_milli=5_000)
    wait_for_relays(shops, 3)
    wait_for_sync(shops)
    bert.rpc(
        "group_buy.create",
        member=anna.rpc("status")["member"],
        products=[{"sku": "oil", "title": "Bottle", "pieces_per_unit": 12, "max_pieces": 12, "organizer_pieces": 3}],
    )
    wait_until(lambda: all(get_group_buy_state(shop) == "open" for shop in shops), "all members to see the group buy")

    anna.stop()
    for shop in others:
        shop.rpc("group_buy.join", group_buy="bottle", pieces={"oil": BOTTLES[shop.home.name]})
    wait_until(lambda: all(get_group_buy_state(shop) == "buying" for shop in others), "the group buy to be full")
    bert.kill()
    bert.start()
    anna.start()
    wait_until(lambda: all(get_group_buy_state(shop) == "bought" for shop in others), "the case to be bought", 120)
    wait_until(
        lambda: (
            [entry["status"] for entry in bert.rpc("group_buy.show", group_buy="bottle")["shares"]] == ["accepted"] * 3
        ),
        "all shares to be ordered",
    )
    shares = {entry["member_name"]: entry for entry in bert.rpc("group_buy.show", group_buy="bottle")["shares"]}
    assert {name.lower(): entry["pieces"]["oil"] for name, entry in shares.items()} == BOTTLES
    assert sum(entry["total"]["minor"] for entry in shares.values()) == 6_100 * 9 // 12
    assert [entry["status"] for entry in anna.rpc("order.list")["orders"]] == ["accepted"]
