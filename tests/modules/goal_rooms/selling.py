"""Helpers for rooms in which solar sells, and for the emails about them."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from coopnode.modules.goal_rooms.rpc_schemas import CreateRoom, PerformRoomAction
from coopnode.modules.goal_rooms.seats import load_guest_token
from coopnode.shop.notifications.tables.notifications import DeliveryChannel
from coopnode.shop.orders.rpc_schemas import GetOrder
from tests.modules.goal_rooms.room_environment import GOAL, RoomEnvironment
from tests.support.buyer_browser import BuyerBrowser
from tests.support.guest_browser import hidden_fields
from tests.support.notifications import get_due_notifications
from tests.support.rpc import rpc

PROSPECT = 1
PURCHASE = {"site": "1", "cost_center": "Kitchen", "purchase_order_number": "K-7"}


def open_for_prospect(room_env: RoomEnvironment, **fields: Any) -> str:
    room = room_env.open_room("solar", prospect="Gil", goal=GOAL, **fields)
    room_env.perform("solar", room, "agree", seat=PROSPECT)
    return room


def make_offer(room_env: RoomEnvironment, room: str, *lines: str, **fields: str) -> dict[str, str]:
    offer = room_env.perform("solar", room, "add_offer", {"lines": lines, **fields})["offers"][-1]
    return {"key": offer["key"], "total": offer["total"]["text"]}


def get_sale(room_env: RoomEnvironment, room: str) -> Any:
    room_env.converge(11)
    number = room_env.view_room("solar", room)["offers"][-1]["order_number"]
    return room_env.net.run_operation("solar", rpc(GetOrder), order=number)


def act_as_ben(room_env: RoomEnvironment, room: str, action: str, **data: Any) -> Any:
    return room_env.post.execute("solar", rpc(PerformRoomAction), room=room, action=action, data=data, user="ben")


def configure(room_env: RoomEnvironment, name: str, **settings: Any) -> None:
    context = room_env.net[name].context
    context.config = replace(context.config, **settings)


def due_notifications(
    room_env: RoomEnvironment, name: str, channel: DeliveryChannel = DeliveryChannel.EMAIL
) -> list[Any]:
    context = room_env.net[name].context
    return context.database.read(get_due_notifications, context, "https://x", channel)


async def open_offer(browser: BuyerBrowser) -> tuple[str, dict[str, str]]:
    """Return the page of a new offer, and the hidden fields of the form that accepts it."""
    node = browser.shop.node
    room = (await node.execute(CreateRoom("Bake", prospect="Gil"))).room
    await node.execute(PerformRoomAction(room, "add_offer", {"lines": ("Oven: 2 x 150 EUR + 19%",), "shipping": "10"}))
    path = f"/room/{await node.read(load_guest_token, node.context, bytes.fromhex(room), PROSPECT)}?tab=offers"
    return path, hidden_fields(await browser.page(path)) | {"action": "accept_offer"}
