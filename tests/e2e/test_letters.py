"""Orders between real processes over real HTTP: nodes that are off, killed, or cannot be called from outside."""

from __future__ import annotations

import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from coopnode.errors import NodeError
from tests.e2e.conftest import Open
from tests.e2e.shops import Shop, found_quickly, same_frontiers, until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
PACKS = 20


def stock(shop: Shop) -> None:
    """Put something on the shelf."""
    listing = {"title": f"Flour of {shop.home.name}", "price_minor": 250, "currency": "EUR", "tax_bp": 700}
    shop.op("stock.add", sku="flour", listing=listing, quantity_milli=PACKS * 1_000)


def left(shop: Shop) -> int:
    """How many are on the shelf."""
    return int(shop.op("stock.show", sku="flour")["quantity"])


def buy(buyer: Shop, owner: str, packs: int = 1) -> str:
    """Order from a member by its id; the buyer's node does the rest. Return the thread."""
    agreed = {"most_minor": packs * 250, "currency": "EUR"}
    order = buyer.op("order.buy", member=owner, items=[["flour", packs]], person={"name": "B"}, agreed=agreed)
    return str(order["thread"])


def seen(shop: Shop, order: str) -> Any:
    """An order as one side sees it; {} while it knows nothing of it."""
    try:
        return shop.op("order.show", order=order)
    except NodeError:
        return {}


def with_relays(shops: list[Shop], number: int = 2) -> None:
    """Wait until every node has said who keeps its letters, and all have heard it."""
    until(lambda: all(len(shop.op("mail.list")["relays"]) == number for shop in shops), "all to have relays")
    same_frontiers(shops)


def same_order(buyer: Shop, owner: Shop, order: str, status: str = "accepted") -> None:
    """Wait until both sides have the same letters of an order, and nothing is left to be carried."""

    def agree() -> bool:
        one, other = seen(buyer, order), seen(owner, order)
        if not one or not other or not one["status"] == other["status"] == status:
            return False
        letters = [[entry["letter"] for entry in side["history"]] for side in (one, other)]
        return letters[0] == letters[1] and not one["outgoing"] and not other["outgoing"]

    until(agree, f"both sides to agree on {order[:8]}", 120)


def test_an_order_finds_an_owner_whose_node_was_off_and_a_buyer_who_was_killed(
    open_shop: Callable[[str], Shop],
) -> None:
    """They are never there together until both have got what the relay has kept for them."""
    owner, buyer, _ = shops = [open_shop(name) for name in ("anna", "bert", "cora")]
    found_quickly(shops)
    stock(owner)
    with_relays(shops)
    member = owner.op("status")["member"]
    owner.stop()
    order = buy(buyer, member, packs=3)
    until(lambda: any(one["relayed"] for one in seen(buyer, order)["outgoing"]), "a relay to keep the letter")
    buyer.kill()
    owner.start()
    until(lambda: seen(owner, order).get("status") == "quoted", "the owner to have got it, and answered")
    owner.kill()
    buyer.start()
    owner.start()
    same_order(buyer, owner, order)
    assert left(owner) == PACKS - 3


def test_whoever_is_killed_in_the_middle_nothing_is_lost_or_sold_twice(open_shop: Callable[[str], Shop]) -> None:
    owner, buyer, _ = shops = [open_shop(name) for name in ("anna", "bert", "cora")]
    found_quickly(shops)
    stock(owner)
    with_relays(shops)
    member = owner.op("status")["member"]
    orders = []
    for victim in (owner, buyer, owner, buyer):
        orders += [buy(buyer, member) for _ in range(3)]
        victim.kill()
        victim.start()
    for order in orders:
        same_order(buyer, owner, order)
    assert left(owner) == PACKS - len(orders)
    assert len({seen(owner, order)["number"] for order in orders}) == len(orders)


def test_two_who_cannot_be_called_buy_from_each_other(open_behind: Open) -> None:
    """Each letter lies at a relay, and whoever it is for has a call open there."""
    shops = open_behind("anna", "bert", "cora", hidden=("bert", "cora"))
    found_quickly(shops)
    _, owner, buyer = shops
    stock(owner)
    with_relays([owner, buyer], 1)
    order = buy(buyer, owner.op("status")["member"], packs=2)
    same_order(buyer, owner, order)
    owner.op("order.do", order=order, step="parcel")
    same_order(buyer, owner, order, "sent")
    assert left(owner) == PACKS - 2


@pytest.mark.on_file
def test_a_buyer_whose_disk_is_an_old_copy_gets_its_orders_back(
    open_shop: Callable[[str], Shop], tmp_path: Path
) -> None:
    """It has published nothing since: that something is missing only the others know."""
    owner, buyer, third = shops = [open_shop(name) for name in ("anna", "bert", "cora")]
    found_quickly(shops)
    stock(owner)
    with_relays(shops)
    buyer.stop()
    shutil.copytree(buyer.home, tmp_path / "backup")
    buyer.start()
    order = buy(buyer, owner.op("status")["member"], packs=4)
    same_order(buyer, owner, order)
    until(lambda: buyer.count("SELECT count(*) FROM meta WHERE name = 'letters counted'"), "the letters to count")
    for shop in (owner, third):
        shop.cli("sync")  # what they do every half minute
    buyer.stop()
    shutil.rmtree(buyer.home)
    shutil.copytree(tmp_path / "backup", buyer.home)
    buyer.start()
    same_order(buyer, owner, order)
    assert left(owner) == PACKS - 4
