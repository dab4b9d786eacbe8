"""A group buy from a supplier whose tax depends on the organizer's address."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

from coopnode.modules.group_buys.rpc_schemas import JoinGroupBuy
from coopnode.node.inventory.rpc_schemas import AddListing
from tests.modules.group_buys.group_buy_environment import create_environment
from tests.shop.taxes.sample_shops import place_in_texas
from tests.support.rpc import rpc


def test_price_limit_covers_the_tax_at_the_organizers_address(tmp_path: Path) -> None:
    env = create_environment(tmp_path)
    with closing(env.net):
        place_in_texas(env.net, "anna", "bert")
        listing = {"title": "Soap", "price_minor": 10_000, "currency": "EUR", "tax_included": False}
        env.execute("anna", rpc(AddListing), sku="soap", listing=listing)
        key = env.create_group_buy(sku="soap", min_quantity=1, pieces_per_unit=10)
        env.execute("cora", rpc(JoinGroupBuy), group_buy=key, pieces={"soap": 10})
        env.close_group_buy(key)
        share = env.get_share_order("cora", key)
        assert (share["status"], share["total"]["minor"]) == ("accepted", 10_910 + 500)
