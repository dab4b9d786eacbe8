"""What sellers and the retention job do with a guest's order."""

from __future__ import annotations

from typing import Any

from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.storage import Transaction
from coopnode.shop.buyers.guests import retention
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from tests.support.rpc import rpc
from tests.support.web_harness import RunningNode

MILL = "The Mill"
CORNER = "Corner Shop"


async def list_orders(shop: RunningNode, side: str = "seller") -> list[dict[str, Any]]:
    rows: list[dict[str, Any]] = (await shop.perform(rpc(ListOrders), side=side))["orders"]
    return rows


async def seller_action(shop: RunningNode, action: str, **data: Any) -> None:
    (order,) = await list_orders(shop)
    await shop.perform(
        rpc(SubmitOrderAction), order=order["id"], action=action, side="seller", data=data, ship_unpaid=True
    )


async def run_retention(shop: RunningNode) -> None:
    def apply_retention(tx: Transaction) -> None:
        mailbox = MessageBox(tx, shop.node.context)
        retention.purge_expired_guests(mailbox)

    await shop.node.run_action(apply_retention)
