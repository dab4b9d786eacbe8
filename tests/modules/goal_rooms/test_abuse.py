"""What members, former staff and guests try with valid input: false names, kept access and far addresses."""

from __future__ import annotations

import re
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.permissions import Role
from coopnode.modules.goal_rooms import service
from coopnode.modules.goal_rooms.rpc_schemas import (
    CreateRoom,
    ListRoomGuests,
    PerformRoomAction,
    ResetGuestLink,
    ShowGuestLink,
)
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.protocol.messaging.messages import make_party_id
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.shop.shipping.rpc_schemas import SetShippingMethod
from coopnode.shop.users.rpc_schemas import AddUser, RemoveUser, SetUser
from tests.modules.goal_rooms.room_environment import RoomEnvironment, create_guest_room
from tests.modules.goal_rooms.selling import (
    PROSPECT,
    act_as_ben,
    configure,
    due_notifications,
    get_sale,
    make_offer,
    open_for_prospect,
)
from tests.support.admin_session import log_in_as
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.served_members import serve_member

GIL = {"name": "Gil", "email": "gil@example.org"}


def list_names(view: Any) -> list[str]:
    return [participant["name"] for participant in view["participants"]]


def get_invitation_path(room_env: RoomEnvironment) -> str:
    emails = [email for email in due_notifications(room_env, "solar") if email.body.get("event") == "email_opt_in"]
    return str(re.findall(r"https://x(/email/confirm/\S+)", emails[-1].body["text"])[0])


def test_member_cannot_choose_their_name(room_env: RoomEnvironment) -> None:
    room = room_env.post.execute("heat", rpc(CreateRoom), title="Rye", buyer="bakery", name="solar")["room"]
    room_env.perform("heat", room, "add_offer", {"lines": ["Advice: 9 EUR"]})
    assert room_env.view_room("bakery", room)["offers"][0]["author"] == "heat"


def test_modified_node_cannot_name_members(room_env: RoomEnvironment) -> None:
    fields = {"title": "Rye", "name": "bakery"}
    room_env.post.execute("heat", lambda tx, context: service.create_room(MessageBox(tx, context), fields) and None)
    for member, name in (("solar", "expert"), ("expert", "solar")):
        invitation = {"party": make_party_id(room_env.net[member].member_id), "name": name, "role": "seller"}
        room_env.write_changes("heat", "Rye", {"type": "invite", "history_access": "all", **invitation})
    assert list_names(room_env.view_room("solar", "Rye")) == ["heat", "solar", "expert"]
    assert room_env.perform("solar", "Rye", "save_task", {"title": "Pay", "assignee": "solar"})["tasks"][0]["is_mine"]


def test_staff_are_shown_with_their_member(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("heat", buyer="bakery")
    room_env.post.execute("heat", rpc(AddUser), username="solar", role="manager")
    room_env.invite("heat", room, member="solar")
    offer = {"lines": ["Advice: 9 EUR"]}
    room_env.post.execute("heat", rpc(PerformRoomAction), room=room, action="add_offer", data=offer, user="solar")
    assert room_env.view_room("bakery", room)["offers"][0]["author"] == "solar (staff of heat)"


@pytest.mark.parametrize(
    ("host", "name"), [("heat", "bakery"), ("heat", "Gil"), ("solar", "Bakery Ltd"), ("solar", "Gil")]
)
async def test_seller_sees_that_the_buyer_is_a_guest(room_env: RoomEnvironment, host: str, name: str) -> None:
    room = room_env.post.execute(host, create_guest_room, title="Rye", name=name, invite=["solar"])["room"]
    async with serve_member(room_env.net, "solar") as node:
        page = parse_page(await (await log_in_as(node, Role.MANAGER)).get(f"/admin/rooms/{room}?tab=offers"))
    assert f"Buyer: {name} (guest via {host})" in page.text


@pytest.mark.parametrize("how", ["prospect", "colleague", "through the link"])
@pytest.mark.parametrize("is_reset", [False, True])
async def test_former_staff_lose_the_addresses_that_they_entered(
    room_env: RoomEnvironment, how: str, is_reset: bool
) -> None:
    configure(room_env, "solar", smtp_server="mail.example")
    other = open_for_prospect(room_env, email=GIL["email"])
    room = room_env.open_room("solar", prospect="Ben") if how == "through the link" else other
    email = "ben@private.example"
    async with serve_member(room_env.net, "solar") as node:
        manager = await log_in_as(node, Role.MANAGER)
        if how == "prospect":
            await manager.post_form("/admin/rooms", title="Cafe", side="seller", prospect="Ben", email=email)
        elif how == "colleague":
            await manager.post_form(f"/admin/rooms/{room}", action="invite", guest="Ben", email=email)
        else:
            link = await node.perform(rpc(ShowGuestLink), room_id=room, seat=PROSPECT, user="a-manager")
            form = {"action": "set_email", "email": email}
            await node.request("POST", f"/room/{link['access_token']}", data=form, headers={"Origin": node.url})
        [ben] = [guest for guest in (await node.perform(rpc(ListRoomGuests)))["guests"] if guest["email"] == email]
        if is_reset:
            await node.perform(rpc(ResetGuestLink), room=ben["room"], guest="Ben")
        link = await node.perform(rpc(ShowGuestLink), room_id=ben["room"], seat=ben["seat"])
        await node.perform(rpc(RemoveUser), username="a-manager")
        guests = (await node.perform(rpc(ListRoomGuests)))["guests"]
        assert {guest["name"]: guest["email"] for guest in guests} == {"Gil": GIL["email"], "Ben": ""}
        assert (await node.get(f"/room/{link['access_token']}")).status == 404


@pytest.mark.parametrize("change", [{}, {"is_disabled": True}, {"role": "accountant"}])
@pytest.mark.parametrize("is_in_room", [False, True])
def test_open_offers_of_former_staff_are_withdrawn(
    room_env: RoomEnvironment, change: dict[str, Any], is_in_room: bool
) -> None:
    room_env.post.execute("solar", rpc(AddUser), username="ben", role="manager")
    room = room_env.open_room("bakery", "solar")
    if is_in_room:
        room_env.invite("solar", room, member="ben")
    kept = make_offer(room_env, room, "Advice: 100 EUR")
    offer = act_as_ben(room_env, room, "add_offer", lines=["Advice: 0.01 EUR"])["offers"][-1]
    room_env.post.execute("solar", rpc(SetUser if change else RemoveUser), username="ben", **change)
    assert [offer["key"] for offer in room_env.view_room("bakery", room)["offers"]] == [kept["key"]]
    with pytest.raises((InvalidInputError, NotFoundError)):
        room_env.perform("bakery", room, "accept_offer", {"key": offer["key"], "total": offer["total"]["text"]})


def test_canceled_order_does_not_revive_an_offer_of_former_staff(room_env: RoomEnvironment) -> None:
    room_env.post.execute("solar", rpc(AddUser), username="ben", role="manager")
    room = room_env.open_room("bakery", "solar")
    offer = act_as_ben(room_env, room, "add_offer", lines=["Advice: 0.01 EUR"])["offers"][-1]
    form = {"key": offer["key"], "total": offer["total"]["text"]}
    room_env.perform("bakery", room, "accept_offer", form)
    room_env.post.execute("solar", rpc(RemoveUser), username="ben")
    sale = get_sale(room_env, room)
    assert sale["status"] == "accepted"
    room_env.post.execute("solar", rpc(SubmitOrderAction), order=sale["id"], action="cancel")
    room_env.perform("bakery", room, "accept_offer", form)
    sales = room_env.net.run_operation("solar", rpc(ListOrders), side="seller")["orders"]
    assert "accepted" not in [sale["status"] for sale in sales]


@pytest.mark.parametrize("is_opened", [False, True])
async def test_reset_ends_earlier_invitations(room_env: RoomEnvironment, is_opened: bool) -> None:
    configure(room_env, "solar", smtp_server="mail.example")
    room = open_for_prospect(room_env, email=GIL["email"])
    first = get_invitation_path(room_env)
    async with serve_member(room_env.net, "solar") as node:
        if is_opened:
            assert (await node.request("POST", first)).status == 303
        await node.perform(rpc(ResetGuestLink), room=room, guest="Gil")
        assert [(await node.request(method, first)).status for method in ("GET", "POST")] == [404, 404]
        if not is_opened:
            second = get_invitation_path(room_env)
            assert (await node.request("POST", second)).status == 303
            await node.perform(rpc(ResetGuestLink), room=room, guest="Gil")
            assert (await node.request("POST", second)).status == 404


@pytest.mark.parametrize(("country", "postcode", "status"), [("DE", "10115", "accepted"), ("NZ", "1010", "ordered")])
@pytest.mark.parametrize("buyer", ["guest", "member"])
def test_offer_is_not_shipped_beyond_the_sellers_countries_without_review(
    room_env: RoomEnvironment, buyer: str, country: str, postcode: str, status: str
) -> None:
    room_env.post.execute(
        "solar", rpc(SetShippingMethod), name="parcel", fee_minor=500, currency="EUR", countries=["DE"]
    )
    room = open_for_prospect(room_env) if buyer == "guest" else room_env.open_room("bakery", "solar")
    form = make_offer(room_env, room, "Rye: 100 EUR + 0%", shipping="0") | GIL
    form |= {"street": "Queen St 1", "city": "Town", "postcode": postcode, "country": country}
    if buyer == "guest":
        room_env.perform("solar", room, "accept_offer", form, PROSPECT)
    else:
        room_env.perform("bakery", room, "accept_offer", form)
    [sale] = room_env.net.run_operation("solar", rpc(ListOrders), side="seller")["orders"]
    assert sale["status"] == status
