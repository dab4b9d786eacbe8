"""Tests for attaching orders to a room's plan and keeping their status up to date."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.goal_rooms.rpc_schemas import GetRoomShoppingList
from coopnode.inventory.rpc_schemas import AddListing
from coopnode.sales.cart import checkout
from coopnode.sales.cart.checkout import SellerOrderDraft
from coopnode.sales.orders.buyer_automation import PriceLimit
from coopnode.sales.orders.rpc_schemas import (
    BuyItems,
    GetOrder,
    SubmitOrderAction,
)
from coopnode.sales.shipping.rpc_schemas import SetShippingMethod
from coopnode.shopping import models as shopping_models
from tests.support.rpc import rpc
from tests.unit.goal_rooms.room_environment import RoomEnvironment, create_environment

PANEL = {"title": "Solar panel", "price_minor": 20_000, "currency": "EUR"}


@pytest.fixture
def room_env(tmp_path: Path) -> Iterator[RoomEnvironment]:
    """Return a co-op in which solar and heat sell panels."""
    environment = create_environment(tmp_path)
    for name in ("solar", "heat"):
        set_up_seller(environment, name)
    yield environment
    environment.net.close()


def set_up_seller(room_env: RoomEnvironment, name: str) -> None:
    room_env.net.run_operation(name, rpc(AddListing), sku="panel", listing=PANEL, quantity_milli=50_000)
    room_env.net.run_operation(name, rpc(SetShippingMethod), name="parcel", fee_minor=0, currency="EUR")


def place_order(room_env: RoomEnvironment, name: str = "bakery") -> str:
    arguments = {"customer": {"name": "Bea"}, "price_limit": {"max_total_minor": 1_000_000, "currency": "EUR"}}
    solar = room_env.net["solar"].member_id.hex()
    return str(room_env.post.execute(name, rpc(BuyItems), member=solar, items=[["panel", 2]], **arguments)["id"])


def attach_order(room_env: RoomEnvironment, name: str, room: str, order: str, **options: Any) -> Any:
    return room_env.perform(name, room, "link_order", {"order": order, **options})


def ship_order(room_env: RoomEnvironment, order: str) -> None:
    room_env.post.execute("solar", rpc(SubmitOrderAction), order=order, action="shipment", data={"lines": [[0, 2]]})


def test_attached_order_status_updates_automatically(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    room_env.perform("bakery", room, "save_task", {"title": "Mount the panels"})
    order = place_order(room_env)
    number = room_env.net.run_operation("bakery", rpc(GetOrder), order=order)["number"]
    attach_order(room_env, "bakery", room, number, task="Mount")
    (attached,) = room_env.view_room("heat", room)["orders"]
    assert (attached["title"], attached["number"], attached["status"]) == ("Solar panel", number, "accepted")
    assert (attached["assignee"], attached["seller"], attached["total"]["text"]) == ("", "solar", "400.00 EUR")
    assert attached["task"] == room_env.view_room("heat", room)["tasks"][0]["key"]

    ship_order(room_env, order)
    room_env.post.run_maintenance()
    room_env.post.deliver_all()
    assert room_env.view_room("heat", room)["orders"][0]["status"] == "shipped"
    before = room_env.get_entry_ids("heat", room)
    room_env.post.run_maintenance()
    room_env.post.deliver_all()
    assert room_env.get_entry_ids("heat", room) == before, "each status change is written once"


def test_order_reference_overwritten_by_others_is_not_followed(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    order, other = place_order(room_env), place_order(room_env)
    key = attach_order(room_env, "bakery", room, order)["orders"][0]["key"]
    change = {"type": "upsert", "kind": "order", "key": bytes.fromhex(key), "set": {"thread": bytes.fromhex(other)}}
    room_env.write_changes("solar", room, change)
    ship_order(room_env, other)
    before = room_env.get_entry_ids("bakery", room)
    room_env.post.run_maintenance()
    room_env.post.deliver_all()
    assert room_env.get_entry_ids("bakery", room) == before, "a node must not reveal an order that it did not attach"


def test_closed_room_gets_no_order_updates(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    order = place_order(room_env)
    attach_order(room_env, "bakery", room, order)
    room_env.perform("bakery", room, "close", {"result": "reached", "reason": "it shines"})
    before = room_env.get_entry_ids("bakery", room)
    ship_order(room_env, order)
    room_env.post.run_maintenance()
    assert room_env.get_entry_ids("bakery", room) == before


def test_order_is_attached_once_and_can_be_moved(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    order = place_order(room_env)
    attach_order(room_env, "bakery", room, order)
    with pytest.raises(InvalidInputError, match="already"):
        attach_order(room_env, "bakery", room, order)
    room_env.perform("solar", room, "save_task", {"title": "Deliver"})
    assert len(attach_order(room_env, "solar", room, order, task="Deliver")["orders"]) == 1
    assert room_env.view_room("bakery", room)["tasks"][0]["orders"]


def test_seller_cannot_attach_order_of_a_non_participant(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    order = place_order(room_env, "heat")
    with pytest.raises(InvalidInputError, match="buyer is not in this room"):
        attach_order(room_env, "solar", room, order)
    with pytest.raises(NotFoundError):
        attach_order(room_env, "bakery", room, order)


def test_checkout_link_attaches_all_its_orders(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    shares = [
        SellerOrderDraft(room_env.net[name].member_id, (("panel", 1),), PriceLimit(20_000, "EUR"))
        for name in ("solar", "heat")
    ]
    arguments = {"access_token": "L" * 28, "drafts": shares, "customer": {"name": "Bea"}, "destination": {}}
    room_env.post.execute("bakery", checkout.check_out, **arguments, seat=0)
    attach_order(room_env, "bakery", room, f"https://bakery.test/order/{'L' * 28}")
    assert [item["seller"] for item in room_env.view_room("heat", room)["orders"]] == ["solar", "heat"]


def test_guest_can_attach_only_their_own_orders(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    room_env.invite("bakery", room, guest="Gil")
    shares = [SellerOrderDraft(room_env.net["solar"].member_id, (("panel", 1),), PriceLimit(20_000, "EUR"))]
    room_env.post.execute(
        "bakery", checkout.check_out, access_token="G" * 28, drafts=shares, customer={"name": "Gil"}, destination={}
    )
    room_env.perform("bakery", room, "link_order", {"order": "G" * 28}, seat=1)
    assert len(room_env.view_room("solar", room)["orders"]) == 1
    with pytest.raises(NotFoundError):
        room_env.perform("bakery", room, "link_order", {"order": place_order(room_env)}, seat=1)
    with pytest.raises(NotFoundError):
        room_env.perform("bakery", room, "link_order", {"order": "G" * 28})


def test_task_supplies_form_one_shopping_list(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    for title, supplies in (("Mount", "2 panels\n\n20 screws"), ("Paint", "1 l paint"), ("Done", "glue")):
        room_env.perform("bakery", room, "save_task", {"title": title, "supplies": supplies})
    room_env.perform("bakery", room, "save_task", {"key": "Done", "status": "done"})
    result = room_env.net.run_operation("solar", rpc(GetRoomShoppingList), room=room)
    assert result["lines"] == ["2 panels", "20 screws", "1 l paint"]
    assert shopping_models.decode_list_link(result["path"].removeprefix("/list#")).text == result["text"]
    attach_order(room_env, "bakery", room, place_order(room_env), task="Mount")
    assert room_env.net.run_operation("bakery", rpc(GetRoomShoppingList), room=room)["lines"] == ["1 l paint"], (
        "the other supplies are already ordered"
    )
    room_env.perform("bakery", room, "save_task", {"key": "Paint", "status": "canceled"})
    assert room_env.net.run_operation("bakery", rpc(GetRoomShoppingList), room=room)["path"] == ""
