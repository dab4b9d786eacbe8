"""A room follows the deal: its steps, its goals, revised offers, and a prospect's invitation and order."""

from __future__ import annotations

import re
from typing import Any

import pytest

from coopnode.common.errors import InvalidInputError, NotFoundError
from coopnode.common.i18n import translate_message, use_locale
from coopnode.common.permissions import Role
from coopnode.modules.goal_rooms import actions, guests, service, steps
from coopnode.modules.goal_rooms.rpc_schemas import CreateRoom, GetCalendarUrl, GetRoom, ResetGuestLink, ShowGuestLink
from coopnode.modules.goal_rooms.seats import load_guest_token
from coopnode.modules.goal_rooms.tables import GoalRoomTable
from coopnode.protocol.orders.events import OrderEventKind
from coopnode.shop.cart.checkout import submit_buyer_event
from coopnode.shop.orders.rpc_schemas import ListOrders, SubmitOrderAction
from coopnode.shop.users.rpc_schemas import AddUser, RemoveUser, ResetUser, SetUser
from tests.modules.goal_rooms.room_environment import GOAL, RoomEnvironment
from tests.modules.goal_rooms.selling import (
    PROSPECT,
    act_as_ben,
    configure,
    due_notifications,
    get_sale,
    make_offer,
    open_for_prospect,
)
from tests.shop.taxes.sample_shops import place_in_texas
from tests.support.admin_session import log_in_as
from tests.support.guest_browser import hidden_fields
from tests.support.html_pages import HtmlPage, parse_page
from tests.support.rpc import rpc
from tests.support.served_members import serve_member

GIL = {"name": "Gil", "email": "gil@example.org"}


def get_next_steps(view: Any) -> dict[str, list[str]]:
    return {step["kind"]: step["waiting_for"] for step in view["steps"] if step["waiting_for"]}


def list_sales(room_env: RoomEnvironment) -> Any:
    return room_env.net.run_operation("solar", rpc(ListOrders), side="seller")["orders"]


def get_latest_email(room_env: RoomEnvironment, event: str) -> tuple[Any, str]:
    """Return an email to a guest, and the path of its link."""
    email = [email for email in due_notifications(room_env, "solar") if email.body.get("event") == event][-1]
    return email, re.findall(r"https://x(\S+)", email.body["text"])[0]


def test_steps_follow_the_deal_and_belong_to_one_goal(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("solar", prospect="Gil", goal=GOAL, template="sales")
    colleague = room_env.invite("solar", room, guest="Care")["seat"]

    def act(seat: int, action: str, **fields: str) -> dict[str, list[str]]:
        return get_next_steps(room_env.perform("solar", room, action, fields, seat))

    assert act(0, "save_task", title="Send an offer", assignee="Gil", due="2030-01-01") == {"goal": ["Gil"]}
    assert act(PROSPECT, "agree") == {"scenario": ["solar"], "offer": ["solar"]}
    assert act(0, "save_scenario", name="Panels") == {"scenario": ["Gil"], "offer": ["solar"]}
    assert act(PROSPECT, "choose_scenario", key="Panels") == {"offer": ["solar"]}
    other, offer = (make_offer(room_env, room, f"Advice: {price} EUR") for price in (100, 90))
    assert act(0, "save_commitment", text="Open the roof", assignee="Gil") == {"order": ["Gil"]}
    assert act(PROSPECT, "accept_offer", **offer, **GIL) == {"handover": ["solar"], "results": ["Gil", "solar"]}
    act(0, "hand_over", participant="Care")
    assert act(colleague, "acknowledge") == {"results": ["Care", "Gil"]}
    act(colleague, "add_reading", value="2000")
    assert [step["is_done"] for step in room_env.view_room("solar", room)["steps"]] == [True] * 6

    act(PROSPECT, "close", result="reached", reason="Halved")
    act(0, "propose", goal="Halve it again", metrics="Energy: 2000 -> 1000")
    assert act(PROSPECT, "agree") == {"scenario": ["solar"], "offer": ["solar"]}
    view = room_env.view_room("solar", room, PROSPECT)
    [earlier] = view["earlier_outcomes"]
    for name in ("tasks", "commitments", "scenarios", "offers", "handovers"):
        assert (view[name], bool(earlier[name])) == ([], True)
    assert (view["metrics"][0]["current"], earlier["metrics"][0]["current"]) == (None, "2000")
    assert (view["pending_actions"], view["due_ms"]) == ([], None)
    with pytest.raises(NotFoundError):
        act(PROSPECT, "accept_offer", **other, **GIL)


def test_steps_open_again_when_an_order_or_offer_ends(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("solar", buyer="bakery", goal=GOAL)
    room_env.perform("bakery", room, "agree")
    room_env.perform("bakery", room, "accept_offer", make_offer(room_env, room, "Advice: 100 EUR"))
    assert room_env.view_room("solar", room)["offers"][0]["order_status"] == "accepted", "without any periodic task"
    further = make_offer(room_env, room, "Training: 50 EUR")
    assert "order" in get_next_steps(room_env.view_room("bakery", room))
    assert "order" not in get_next_steps(room_env.perform("solar", room, "remove_item", {"key": further["key"]}))
    room_env.post.execute("solar", rpc(SubmitOrderAction), order=list_sales(room_env)[0]["id"], action="cancel")
    assert get_next_steps(room_env.view_room("solar", room)) == {"order": ["bakery"]}
    room_env.net.clock.tick(32 * 24 * 60)
    assert get_next_steps(room_env.view_room("solar", room)).keys() == {"scenario", "offer"}


def test_template_tasks_of_an_earlier_release_give_way_to_the_steps(room_env: RoomEnvironment) -> None:
    room = open_for_prospect(room_env)
    with use_locale("de"):
        titles = [*map(translate_message, steps.TITLES.values()), "Kickoff"]
    task = {"type": "upsert", "kind": "task"}
    room_env.write_changes(
        "solar", room, *({**task, "key": bytes([n] * 8), "set": {"title": title}} for n, title in enumerate(titles))
    )
    assert [task["title"] for task in room_env.view_room("solar", room)["tasks"]] == ["Kickoff"]


def test_revision_replaces_an_offer_until_it_is_ordered(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", "heat")
    room_env.post.execute("solar", rpc(AddUser), username="ben", role="manager")
    room_env.invite("solar", room, member="ben")
    first = make_offer(room_env, room, "Advice: 100 EUR")
    with pytest.raises(InvalidInputError, match="only your own"):
        room_env.perform("heat", room, "add_offer", {"key": first["key"], "lines": "Advice: 1 EUR"})
    room_env.net.offline.add("bakery")
    key = act_as_ben(room_env, room, "add_offer", key=first["key"], lines=["Advice: 120 EUR"])["key"]
    room_env.perform("bakery", room, "accept_offer", first)
    room_env.converge(11)
    assert [sale["status"] for sale in list_sales(room_env)] == ["rejected"]
    view = room_env.perform("bakery", room, "accept_offer", {"key": key, "total": "120 EUR"})
    assert [offer["version"] for offer in view["offers"]] == [2]
    with pytest.raises(InvalidInputError, match="already been ordered"):
        make_offer(room_env, room, "Advice: 80 EUR", key=key)


def test_goods_beyond_the_stock_are_offered_with_a_date_at_the_catalog_price(room_env: RoomEnvironment) -> None:
    room_env.add_product("solar", "panel", 40_000)
    room = room_env.open_room("bakery", "solar")
    form = {"lines": [{"item": "panel", "quantity": "120"}]}
    for day, message in (("", "only 100 of panel"), ("2001-01-01", "in the past")):
        with pytest.raises(InvalidInputError, match=message):
            room_env.perform("solar", room, "add_offer", {**form, "delivery_date": day})
    key = room_env.perform("solar", room, "add_offer", {**form, "delivery_date": "2030-03-01"})["key"]
    room_env.perform("bakery", room, "accept_offer", {"key": key, "total": "48000 EUR"})
    sale = get_sale(room_env, room)
    assert (sale["status"], sale["delivery_date"]) == ("accepted", "2030-03-01")


async def test_prospect_is_invited_and_orders_only_through_their_address(room_env: RoomEnvironment) -> None:
    configure(room_env, "solar", smtp_server="mail.example")
    room = open_for_prospect(room_env, email=GIL["email"])
    offer = make_offer(room_env, room, "Advice: 100 EUR")
    invitation, link = get_latest_email(room_env, "email_opt_in")
    assert invitation.subject == "solar invites you: Energy"
    assert GOAL["goal"] in invitation.body["text"]
    async with serve_member(room_env.net, "solar") as node:
        assert "solar has invited you" in parse_page(await node.get(link)).text
        path = (await node.request("POST", link)).headers["Location"]
        manager = await log_in_as(node, Role.MANAGER)
        for page in (f"/admin/rooms/{room}?link=1", f"/admin/rooms?link={room}-1"):
            assert path in (await manager.get(page)).text
        sql = "SELECT actor FROM audit_log WHERE action = 'room.guest.show_link' AND target LIKE ?"
        actors = await node.node.read(lambda tx: list(tx.connection.execute(sql, (f"%{room}%",))))
        assert actors == [("a-manager",)] * 2
        assert 'value="100.00"' in (await manager.get(f"/admin/rooms/{room}?tab=offers&edit={offer['key']}")).text

        async def accept(**fields: str) -> Any:
            form = {"action": "accept_offer", **fields}
            return await node.request("POST", f"{path}?tab=offers", data=form, headers={"Origin": node.url})

        assert (await accept(**offer, name="Gil", email="manager@example.org")).status == 400
        assert (await accept(**offer, **GIL, confirmation="made-up")).status == 400
        assert "Nothing is ordered yet" in (await node.get((await accept(**offer, **GIL)).headers["Location"])).text
        email, link = get_latest_email(room_env, "confirm_order")
        code = hidden_fields(parse_page(await node.get(link)))["confirmation"]
        assert (email.recipient.address, list_sales(room_env)) == (GIL["email"], [])
        assert "Total: €100.00" in email.body["text"]
        for _ in range(2):
            assert (await accept(confirmation=code)).status == 303
        assert [sale["status"] for sale in list_sales(room_env)] == ["accepted"]
        assert "Withdraw" not in parse_page(await manager.get(f"/admin/rooms/{room}?tab=offers")).text


@pytest.mark.parametrize("event", ["expiry", "new link", "edit", "revision"])
def test_confirmation_lapses(room_env: RoomEnvironment, event: str) -> None:
    configure(room_env, "solar", smtp_server="mail.example")
    room = open_for_prospect(room_env)
    offer = make_offer(room_env, room, "Advice: 100 EUR")
    assert room_env.perform("solar", room, "accept_offer", offer | GIL, PROSPECT)["needs_confirmation"]
    code = get_latest_email(room_env, "confirm_order")[1].rpartition("=")[2]
    if event == "expiry":
        room_env.net.clock.tick(4 * 24 * 60)
    elif event == "new link":
        room_env.post.execute("solar", rpc(ResetGuestLink), room=room, guest="Gil")
    elif event == "edit":
        swap_lines(room_env, room, offer["key"])
    else:
        make_offer(room_env, room, "Less advice: 100 EUR", key=offer["key"])
    with pytest.raises((InvalidInputError, NotFoundError)):
        room_env.perform("solar", room, "accept_offer", {"confirmation": code}, PROSPECT)
    assert list_sales(room_env) == []


def swap_lines(room_env: RoomEnvironment, room: str, key: str) -> None:
    other = make_offer(room_env, room, "Less advice: 100 EUR")["key"]
    context = room_env.net["solar"].context
    items = context.database.read(service.resolve_room, context, room).room.items
    change = actions.edit_item(items[bytes.fromhex(key)], quote=items[bytes.fromhex(other)].get("quote"))
    room_env.write_changes("solar", room, change)


def test_edited_offer_must_be_seen_again(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar")
    offer = make_offer(room_env, room, "Advice: 100 EUR")

    def fill_form() -> dict[str, str]:
        return offer | {"fingerprint": room_env.view_room("bakery", room)["offers"][0]["fingerprint"]}

    seen = fill_form()
    swap_lines(room_env, room, offer["key"])
    for form in (seen, offer):
        with pytest.raises(InvalidInputError, match="terms have changed"):
            room_env.perform("bakery", room, "accept_offer", form)
    room_env.perform("bakery", room, "accept_offer", fill_form())
    assert len(list_sales(room_env)) == 1


@pytest.mark.parametrize("channel", ["invited address", "later address", "no address", "no mail server"])
def test_order_says_if_staff_could_have_placed_it(room_env: RoomEnvironment, channel: str) -> None:
    configure(room_env, "solar", smtp_server="" if channel == "no mail server" else "mail.example")
    room = open_for_prospect(room_env, email="" if channel in ("later address", "no address") else GIL["email"])
    if channel == "later address":
        context = room_env.net["solar"].context
        [guest] = context.database.read(lambda tx: tx.table(GoalRoomTable).list_guests(bytes.fromhex(room)))
        context.database.write(guests.set_guest_email, context, guest, GIL["email"])
        room_env.post.execute("solar", rpc(ResetGuestLink), room=room, guest="Gil")
    form = make_offer(room_env, room, "Advice: 100 EUR") | GIL
    if room_env.perform("solar", room, "accept_offer", form, PROSPECT)["needs_confirmation"]:
        code = get_latest_email(room_env, "confirm_order")[1].rpartition("=")[2]
        room_env.perform("solar", room, "accept_offer", {"confirmation": code}, PROSPECT)
    assert ("staff of solar" in get_sale(room_env, room)["note"]) == (channel != "invited address")


@pytest.mark.parametrize(
    ("operation", "change"),
    [(RemoveUser, {}), (ResetUser, {}), (SetUser, {"is_disabled": True}), (SetUser, {"role": "accountant"})],
)
async def test_former_staff_lose_the_links_that_they_saw(
    room_env: RoomEnvironment, operation: Any, change: dict[str, Any]
) -> None:
    rooms = [open_for_prospect(room_env) for _ in range(2)]
    async with serve_member(room_env.net, "solar") as node:
        calendar = (await node.perform(rpc(GetCalendarUrl)))["path"]
        links = [await node.perform(rpc(ShowGuestLink), room_id=room, seat=PROSPECT) for room in rooms]
        accountant = await log_in_as(node, Role.ACCOUNTANT)
        assert calendar not in (await accountant.get("/admin/rooms")).text
        manager = await log_in_as(node, Role.MANAGER)
        assert calendar in (await manager.get(f"/admin/rooms?link={rooms[0]}-1")).text
        await node.perform(rpc(operation), username="a-manager", **change)
        paths = [calendar, *(f"/room/{link['access_token']}" for link in links)]
        assert [(await node.get(path)).status for path in paths] == [404, 404, 200]


@pytest.mark.parametrize("entered_by", [None, "ben", ""])
def test_member_is_told_of_a_guest_who_lost_their_link(room_env: RoomEnvironment, entered_by: str | None) -> None:
    configure(room_env, "solar", smtp_server="mail.example", email="owner@solar.example")
    room_env.post.execute("solar", rpc(AddUser), username="ben", role="manager")
    fields = {} if entered_by is None else {"email": GIL["email"], "user": entered_by}
    room = room_env.post.execute("solar", rpc(CreateRoom), title="Bake", prospect="Gil", **fields)["room"]
    room_env.post.execute("solar", rpc(ShowGuestLink), room_id=room, seat=PROSPECT, user="ben")
    room_env.post.execute("solar", rpc(RemoveUser), username="ben")
    is_told = "Send them the new one" in str(due_notifications(room_env, "solar"))
    assert is_told == (entered_by != "")


@pytest.mark.parametrize("is_reset", [False, True])
async def test_revoked_link_takes_along_those_to_which_it_led(room_env: RoomEnvironment, is_reset: bool) -> None:
    room = open_for_prospect(room_env)
    invited = [room_env.invite("solar", room, guest=f"Guest {seat}", seat=seat) for seat in (0, PROSPECT)]
    view = room_env.perform("solar", room, "accept_offer", make_offer(room_env, room, "Advice: 9 EUR") | GIL, PROSPECT)
    paths = [*(f"/room/{guest['access_token']}" for guest in invited), view["offers"][0]["order_path"]]
    async with serve_member(room_env.net, "solar") as node:
        manager = await log_in_as(node, Role.MANAGER)
        await manager.get(f"/admin/rooms?link={room}-1")
        if is_reset:
            await node.perform(rpc(ResetGuestLink), room=room, guest="Gil")
        await node.perform(rpc(RemoveUser), username="a-manager")
        paths.append((await node.perform(rpc(GetRoom), room=room, seat=PROSPECT))["offers"][0]["order_path"])
        assert [(await node.get(path)).status for path in paths] == [200, 404, 404, 200]


@pytest.mark.parametrize("kind", [OrderEventKind.CANCEL, OrderEventKind.WITHDRAW])
@pytest.mark.parametrize("lines", [[[0, 98]], [[1, 1]]])
def test_offer_is_canceled_only_as_a_whole(
    room_env: RoomEnvironment, kind: OrderEventKind, lines: list[list[int]]
) -> None:
    room = open_for_prospect(room_env)
    form = make_offer(room_env, room, "Advice: 100 x 5 EUR", "Setup: 900 EUR") | GIL
    path = room_env.perform("solar", room, "accept_offer", form, PROSPECT)["offers"][0]["order_path"]
    sale = get_sale(room_env, room)
    event = {"access_token": path.rpartition("/")[2], "thread_id": sale["id"], "kind": kind}
    with pytest.raises(InvalidInputError, match="offered for the whole order"):
        room_env.post.execute("solar", submit_buyer_event, **event, fields={"lines": lines})
    assert get_sale(room_env, room)["total"] == sale["total"]
    room_env.post.execute("solar", submit_buyer_event, **event, fields={"lines": [[0, 100], [1, 1]]})
    assert [order["status"] for order in list_sales(room_env)] == ["canceled"]


async def test_offer_page_uses_the_buyers_words_and_the_shops_country(room_env: RoomEnvironment) -> None:
    place_in_texas(room_env.net, "solar", "bakery")
    room_env.add_product("solar", "juice", 220, deposit_minor=15)
    room = open_for_prospect(room_env)
    make_offer(room_env, room, "juice: 2 x 2 EUR", delivery_date="2030-03-01")
    make_offer(room_env, room, "juice: 6 x 2 EUR", shipping="3")
    async with serve_member(room_env.net, "solar") as node:
        token = await node.node.read(load_guest_token, node.node.context, bytes.fromhex(room), PROSPECT)
        page = HtmlPage((await node.get(f"/room/{token}?tab=offers", headers={"Accept-Language": "de"})).text)
    assert "Pfand: " in page.text
    assert "Abholtag" in page.text
    # A pickup's address is optional, so only the shipped offer has a country.
    selected = [attributes["value"] for tag, attributes in page.tags if tag == "option" and "selected" in attributes]
    assert [country for country in selected if country] == ["US"]
