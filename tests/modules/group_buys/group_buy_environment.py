"""In-memory co-op for group buy tests: bert is the organizer and anna the supplier."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any

from coopnode.modules.group_buys.rpc_schemas import (
    CloseGroupBuy,
    CreateGroupBuy,
    GetGroupBuy,
    GroupBuyProductDraft,
    JoinGroupBuy,
)
from coopnode.node.inventory.rpc_schemas import AddListing
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.shop.orders.rpc_schemas import GetOrder, ListOrders
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from tests.node.p2p.messaging.fake_transport import FakeTransport
from tests.support.members import InMemoryCoop, built_once
from tests.support.rpc import rpc

OIL = {
    "title": "Olive oil, 12 bottles",
    "price_minor": 6_500,
    "price_tiers": [[2, 6_100]],
    "currency": "EUR",
    "tax_bp": 700,
}
GRACE_MINUTES = 11
"""Minutes after its deadline by which a group buy has closed."""


@dataclass
class GroupBuyEnvironment:
    """Anna sells cases of twelve bottles of oil, with a lower price from two cases and 5 EUR shipping."""

    net: InMemoryCoop
    post: FakeTransport

    def execute(self, name: str, action: Any, /, **fields: Any) -> Any:
        return self.post.execute(name, action, **fields)

    def create_group_buy(self, **fields: Any) -> str:
        """Have bert open a group buy for two cases, split into bottles, and return its name."""
        product = {"sku": "oil", "title": "Olive oil, bottle", "min_quantity": 2, "pieces_per_unit": 12}
        product |= {name: fields.pop(name) for name in GroupBuyProductDraft.__struct_fields__ if name in fields}
        arguments = {"member": "anna", "products": [product]} | fields
        return str(self.execute("bert", rpc(CreateGroupBuy), **arguments)["group_buy"]["key"])

    def join(self, group_buy: str, **pieces: int) -> None:
        for name, quantity in pieces.items():
            self.execute(name, rpc(JoinGroupBuy), group_buy=group_buy, pieces={"oil": quantity})

    def view_group_buy(self, name: str, group_buy: str) -> Any:
        return self.net.run_operation(name, rpc(GetGroupBuy), group_buy=group_buy)

    def get_share_order(self, name: str, group_buy: str) -> Any:
        """Return the order for a member's most recent share."""
        rows = self.net.run_operation(name, rpc(ListOrders), side="buyer", limit=5)["orders"]
        return self.net.run_operation(name, rpc(GetOrder), order=rows[0]["id"], side="buyer")

    def advance_time(self, minutes: float) -> None:
        """Advance the clock, run periodic tasks and deliver messages."""
        self.net.clock.tick(minutes)
        for _ in range(2):
            self.post.run_maintenance()
            self.post.deliver_all()

    def close_group_buy(self, group_buy: str) -> None:
        self.execute("bert", rpc(CloseGroupBuy), group_buy=group_buy)


@built_once
def create_environment(directory: Path, *extra_members: str) -> GroupBuyEnvironment:
    """Create the co-op and stock anna's oil."""
    net = InMemoryCoop(directory)
    net.create_coop("anna", "bert", "cora", "dora", *extra_members)
    post = FakeTransport(net)
    post.publish_contacts()
    net.run_operation("anna", rpc(AddListing), sku="oil", listing=OIL, quantity_milli=9_000)
    net.run_operation("anna", rpc(SetShippingMethod), name="parcel", fee_minor=500, currency="EUR")
    for name in ("bert", "cora", "dora"):
        net.run_operation(
            name,
            rpc(SetProfile),
            profile={"name": name, "address": f"{name} street 1", "phone": "041"},
        )
    return GroupBuyEnvironment(net, post)
