"""Goal room pages for members and for guests."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from coopnode.goal_rooms.rpc_schemas import (
    GetRoom,
    ListRoomGuests,
    ListTestimonials,
    PerformRoomAction,
    WriteTestimonial,
)
from coopnode.web.rendering import goal_room_forms
from coopnode.web.services import checkout
from tests.support.rpc import rpc
from tests.unit.goal_rooms.room_environment import GOAL, RoomEnvironment, create_environment
from tests.unit.goal_rooms.test_orders import place_order, set_up_seller
from tests.unit.web.admin.test_admin_pages import AdminSession, log_in_admin
from tests.unit.web.api.test_governance import serve_member
from tests.unit.web.guest_browser import GuestBrowser, member_ids
from tests.unit.web.harness import RunningNode
from tests.unit.web.shop.test_catalog import parse_page

ROOMS = "/admin/rooms"


@pytest.fixture
def room_coop(tmp_path: Path) -> Iterator[RoomEnvironment]:
    scenario = create_environment(tmp_path, "bakery", "solar")
    yield scenario
    scenario.net.close()


@pytest.fixture
def room(room_coop: RoomEnvironment) -> str:
    """The bakery's room; solar has not approved the goal yet."""
    return room_coop.open_room("bakery", "solar", goal=GOAL)


@pytest.fixture
async def node(room_coop: RoomEnvironment, room: str) -> AsyncIterator[RunningNode]:
    async with serve_member(room_coop.net, "bakery") as server:
        yield server


@pytest.fixture
async def bakery(node: RunningNode) -> AdminSession:
    return await log_in_admin(node)


async def submit_action(member: AdminSession, room: str, action: str, **fields: str) -> None:
    response = await member.post_form(f"{ROOMS}/{room}", action=action, **fields)
    assert response.status == 303, parse_page(response, response.status).text


async def room_detail(node: RunningNode, room: str, seat: int = 0) -> Any:
    return await node.perform(rpc(GetRoom), room=room, seat=seat)


async def test_every_action_has_a_form(room_coop: RoomEnvironment, room: str, bakery: AdminSession) -> None:
    room_coop.perform("solar", room, "agree")
    await submit_action(
        bakery, room, "save_scenario", name="Panels", table="price = 8 | 10 | 13\r\nsaving = price * 12"
    )
    await submit_action(bakery, room, "choose_scenario", key="Panels", reason="soonest")
    await submit_action(
        bakery,
        room,
        "save_task",
        title="Mount them",
        assignee="solar",
        due="2027-03-01",
        milestone="1",
        supplies="25 panels",
    )
    await submit_action(bakery, room, "save_commitment", text="Ready before Easter", assignee="bakery")
    await submit_action(bakery, room, "answer_commitment", key="Ready")
    await submit_action(bakery, room, "add_reading", value="4100", date="2027-02-01")
    await submit_action(bakery, room, "save_issue", text="One panel is broken", assignee="solar")
    await submit_action(bakery, room, "log_hours", hours="1.5", text="planning")
    await submit_action(bakery, room, "comment", text="It goes well.")
    page = parse_page(await bakery.get(f"{ROOMS}/{room}"))
    for expected in (
        *("5,200", "4,100", "Approved by bakery, solar", "saving 120 96 … 156", "Mount them", "accepted"),
        *("One panel is broken", "1.5 hours in total", "It goes well.", "1 check-in"),
    ):
        assert expected in page.text, expected
    assert "Withdraw" in page.text
    await submit_action(
        bakery, room, "remove_item", key=(await room_detail(bakery.node, room))["time_entries"][0]["key"]
    )
    assert "1.5 hours in total" not in parse_page(await bakery.get(f"{ROOMS}/{room}")).text
    await submit_action(bakery, room, "close", result="partly", reason="winter was long")
    assert "Goal partly achieved" in parse_page(await bakery.get(f"{ROOMS}/{room}")).text
    await submit_action(bakery, room, "next_goal", title="The other half")
    assert (await room_detail(bakery.node, room))["title"] == "The other half"


async def test_invalid_form_shows_error_and_keeps_input(room: str, bakery: AdminSession) -> None:
    note = "a long thought"
    page = parse_page(
        await bakery.post_form(f"{ROOMS}/{room}", action="save_scenario", name="Heat", table="no line", text=note), 400
    )
    assert "is not a valid row" in page.text
    assert note in page.text
    assert "Room 'ffff' not found" in parse_page(await bakery.get(f"{ROOMS}/ffff"), 404).text


async def test_new_room_has_invitees_and_metrics(node: RunningNode, bakery: AdminSession) -> None:
    solar = (await member_ids(node))["solar"]
    fields = {
        "goal": "Warm water",
        "name0": "Gas",
        "baseline0": "9",
        "target0": "3",
        "due0": "2027-12-31",
        "invite": solar,
    }
    response = await bakery.post_form(ROOMS, **fields)
    detail = await room_detail(node, response.headers["Location"].rpartition("/")[2])
    assert (detail["title"], [entry["name"] for entry in detail["participants"]]) == ("Warm water", ["bakery", "solar"])
    assert detail["proposals"][0]["metrics"][0]["target"] == "3"
    text = parse_page(await bakery.get(ROOMS)).text
    assert "Warm water" in text
    assert "Enter a short title" in parse_page(await bakery.post_form(ROOMS), 400).text


async def test_dashboard_shows_unread_messages_until_viewed(
    room_coop: RoomEnvironment, room: str, bakery: AdminSession
) -> None:
    room_coop.perform("solar", room, "comment", {"text": "Hello"})
    assert "new messages" in parse_page(await bakery.get("/admin")).text
    assert "new messages" in parse_page(await bakery.get(ROOMS)).text
    room_page = await bakery.get(f"{ROOMS}/{room}")
    assert '<a href="/admin/rooms" aria-current="page">' in room_page.text
    assert "new messages" not in parse_page(await bakery.get("/admin")).text


async def test_goal_change_shows_only_the_differences(
    room_coop: RoomEnvironment, room: str, bakery: AdminSession
) -> None:
    room_coop.perform("solar", room, "agree")
    room_coop.perform("solar", room, "propose", {**GOAL, "budget": "9000 EUR", "metrics": ["Gas: 9 -> 3"]})
    text = parse_page(await bakery.get(f"{ROOMS}/{room}")).text
    changes = text[text.index("Your next steps") : text.index("Goal and metrics")]
    for expected in ("€9,000", "Gas", "Metrics removed: Energy", "All other approved terms stay the same"):
        assert expected in changes
    assert "The oven" not in changes
    await submit_action(bakery, room, "decline", reason="Gas is gone")
    assert "bakery declined" in parse_page(await bakery.get(f"{ROOMS}/{room}")).text


async def test_hostile_content_does_not_break_the_page(
    room_coop: RoomEnvironment, room: str, bakery: AdminSession
) -> None:
    extreme_table = 'much = 10 ^ 99 * 10 ^ 99 * 10 ^ 99 * 10 ^ 10\nless = 0 - much\nnone = 1 / 0\n"><b>x = 1'
    for name in ("Much", "<i>Less</i>"):
        room_coop.perform(
            "solar",
            room,
            "save_scenario",
            {"name": name, "table": extreme_table.replace("0 - much", f"0 - much * {len(name)}")},
        )
    room_coop.perform("solar", room, "add_offer", {"text": "<script>", "skus": "a/b?c\nd"})
    room_coop.perform("solar", room, "propose", {"goal": "=", "metrics": ["a: 1 -> 1 by 9999-12-31", "b: 0"]})
    room_coop.perform("bakery", room, "agree")
    for name in ("a", "b"):
        room_coop.perform(
            "solar", room, "add_reading", {"metric": name, "value": "-999999999999999", "date": "1970-01-02"}
        )
    response = await bakery.get(f"{ROOMS}/{room}")
    assert "Division by zero." in parse_page(response).text
    for bad in ("<b>x", "<i>Less", "<script>"):
        assert bad not in response.text


async def test_large_room_page_is_truncated(
    room_coop: RoomEnvironment, room: str, bakery: AdminSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(goal_room_forms, "MAX_ITEMS_SHOWN", 2)
    room_coop.perform("solar", room, "save_task", {"title": "Mount the panels", "assignee": "bakery"})
    for number in range(4):
        room_coop.net.clock.tick(1)
        room_coop.perform("solar", room, "save_task", {"title": f"Junk {number}"})
    text = parse_page(await bakery.get(f"{ROOMS}/{room}")).text
    assert "3 more items from this room are only available in" in text
    assert [title in text for title in ("Mount the panels", "Junk 0", "Junk 2", "Junk 3")] == [True, False, False, True]


async def test_guest_link_grants_access_and_can_be_reset(room: str, bakery: AdminSession) -> None:
    node, invite = bakery.node, f"{ROOMS}/{room}/invite"
    location = (await bakery.post_form(invite, guest="Gil", role="expert")).headers["Location"]
    link = re.search(r"/room/[\w-]{28}", parse_page(await bakery.get(location)).text)
    assert link
    assert "already has this name" in parse_page(await bakery.post_form(invite, guest="gil", role="expert"), 400).text
    gil = GuestBrowser(node)
    response = await gil.get(link[0])
    assert (response.headers["Cache-Control"], response.headers["X-Robots-Tag"]) == ("no-store", "noindex")
    assert "Halve the energy bill" in parse_page(response).text
    assert (await gil.post(link[0], {"action": "comment", "text": "Here I am"})).headers[
        "Location"
    ] == f"{link[0]}#messages"
    assert (await room_detail(node, room))["messages"][0]["author"] == "Gil"
    assert (
        "only the buyer"
        in parse_page(await gil.post(link[0], {"action": "close", "result": "reached", "reason": "!"}), 400).text
    )
    assert (await gil.post(link[0], {"action": "comment", "text": "!"}, Origin="http://other.test")).status == 403
    assert "Private link for" not in parse_page(await gil.get(f"{link[0]}?link=1")).text, (
        "the guest already has the link"
    )
    location = (await bakery.post_form(f"{ROOMS}/{room}/link", guest="Gil")).headers["Location"]
    again = re.search(r"/room/[\w-]{28}", parse_page(await bakery.get(location)).text)
    assert again
    assert ((await gil.get(link[0])).status, (await gil.get(again[0])).status) == (404, 200)


async def test_room_can_be_deleted_after_closing(room_coop: RoomEnvironment, room: str, bakery: AdminSession) -> None:
    assert "Leave or close the room" in parse_page(await bakery.post_form(f"{ROOMS}/{room}/remove"), 400).text
    await submit_action(bakery, room, "close", result="reached", reason="it is")
    assert (await bakery.post_form(f"{ROOMS}/{room}/remove")).headers["Location"] == f"{ROOMS}?done=gone"
    assert (await bakery.get(f"{ROOMS}/{room}")).status == 404


async def test_guest_opens_a_goal_room(node: RunningNode, bakery: AdminSession) -> None:
    guest, solar = GuestBrowser(node), (await member_ids(node))["solar"]
    page = await guest.page("/goal")
    assert "bakery stores and sends your messages on your behalf" in page.text
    fields = {"problem": "My shop is cold", "goal": "20 degrees in winter", "name": "Gil", "invite": solar}
    assert "Select between 1 and 8 members" in parse_page(await guest.post("/goal", fields | {"invite": ""}), 400).text
    room_path = (await guest.post("/goal", fields)).headers["Location"]
    text = (await guest.page(room_path)).text
    for expected in (
        "20 degrees in winter",
        "My shop is cold",
        "Bookmark this page",
        "Waiting for approval from solar",
    ):
        assert expected in text
    response = await guest.post(f"{room_path}/invite", {"guest": "Cousin", "role": "partner", "email": "a@b.test"})
    assert "Private link for Cousin" in (await guest.page(response.headers["Location"])).text
    assert "Private link for" not in (await guest.page(f"{room_path}?link=1")).text
    assert (await bakery.get("/goal")).headers["Location"] == ROOMS


async def test_guest_and_operator_erase_rooms(node: RunningNode, bakery: AdminSession) -> None:
    guest, solar = GuestBrowser(node), (await member_ids(node))["solar"]
    form = {"goal": "Warm", "name": "Gil", "invite": solar}
    first, second = [(await guest.post("/goal", form)).headers["Location"] for _ in range(2)]
    assert f"{first}/erase" in (await guest.page(first)).attribute_values("form", "action")
    assert (await guest.post(f"{first}/erase", {})).headers["Location"] == "/cart/erased"
    assert [(await guest.get(path)).status for path in (first, second)] == [404, 200]
    actions = parse_page(await bakery.get(ROOMS)).attribute_values("form", "action")
    (action,) = (path for path in actions if path.endswith("/erase-guest"))
    response = await bakery.post_form(action, guest="Gil")
    assert "data has been deleted" in parse_page(await bakery.get(response.headers["Location"])).text
    assert (await guest.get(second)).status == 404


async def test_operator_resets_a_lost_guest_link(node: RunningNode, bakery: AdminSession) -> None:
    """The node's operator is not a participant in that room."""
    guest, solar = GuestBrowser(node), (await member_ids(node))["solar"]
    room_path = (await guest.post("/goal", {"goal": "Warm", "name": "Gil", "invite": solar})).headers["Location"]
    page = await guest.get(room_path)
    assert "Save your link to this page" in parse_page(page).text
    assert "<svg" in page.text
    assert (
        "not a valid email address"
        in parse_page(await guest.post(room_path, {"action": "set_email", "email": "gil"}), 400).text
    )
    assert (await guest.post(room_path, {"action": "set_email", "email": "gil@a.test"})).headers[
        "Location"
    ] == f"{room_path}#save-link"
    assert "We send no updates to gil@a.test." in (await guest.page(room_path)).text
    assert "Your guests" in parse_page(await bakery.get(ROOMS)).text
    (entry,) = (await node.perform(rpc(ListRoomGuests)))["guests"]
    response = await bakery.post_form(f"{ROOMS}/{entry['room']}/link", source="list", guest="Gil")
    text = parse_page(await bakery.get(response.headers["Location"])).text
    again = re.search(r"/room/[\w-]{28}", text)
    assert again
    assert ((await guest.get(room_path)).status, (await guest.get(again[0])).status) == (404, 200)
    assert "No guest" in parse_page(await bakery.post_form(f"{ROOMS}/{entry['room']}/link", source="list"), 400).text


async def test_task_dependencies_survive_edits_in_a_long_plan(room: str, bakery: AdminSession) -> None:
    for number in range(22):
        await submit_action(bakery, room, "save_task", title=f"Step {number:02}")
    last = [entry["key"] for entry in (await room_detail(bakery.node, room))["tasks"]][-1]
    await submit_action(bakery, room, "save_task", key=last, depends_on="\nStep 00\nStep 01")
    page = (await bakery.get(f"{ROOMS}/{room}")).text
    assert page.count('name="depends_on" value="') < 100, "the page must not list every task under every other"
    form = page[page.index(f'id="save_task{last}"') :]
    previous = re.search(r'name="original-depends_on" value="([^"]*)"', form)
    assert previous
    assert len(previous[1].split()) == 2
    await submit_action(
        bakery,
        room,
        "save_task",
        key=last,
        title="The end",
        **{"original-depends_on": previous[1], "depends_on": f"\n{previous[1]}\n"},
    )
    await submit_action(
        bakery,
        room,
        "save_task",
        key=last,
        **{"original-depends_on": previous[1], "depends_on": f"\n{previous[1]}\nStep 02"},
    )
    task = (await room_detail(bakery.node, room))["tasks"][-1]
    assert (task["title"], [entry["title"] for entry in task["depends_on"]]) == (
        "The end",
        ["Step 00", "Step 01", "Step 02"],
    )


async def test_guest_actions_are_rate_limited(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    guest, solar = GuestBrowser(node), (await member_ids(node))["solar"]
    room_path = (await guest.post("/goal", {"goal": "Warm", "name": "Gil", "invite": solar})).headers["Location"]
    fields = {"action": "comment", "text": "Again!"}
    frozen_env = replace(node.node.context.env, monotonic_ms=lambda: 0)
    monkeypatch.setattr(node.node.context, "env", frozen_env)
    assert {(await guest.post(room_path, fields)).status for _ in range(checkout.MAX_ROOM_ACTIONS_PER_MINUTE)} == {303}
    page = await guest.post(room_path, fields)
    assert "Wait a minute" in parse_page(page, 429).text
    assert page.text.count("Again!") > checkout.MAX_ROOM_ACTIONS_PER_MINUTE, "the input is preserved"


async def test_guest_goals_respect_the_hourly_setting(node: RunningNode) -> None:
    guest, solar = GuestBrowser(node), (await member_ids(node))["solar"]
    fields = {"goal": "Warm", "name": "Gil", "invite": solar}
    context = node.node.context
    context.config = replace(context.config, guest_checkouts_per_hour=1)
    assert (await guest.post("/goal", fields)).status == 303
    assert "Try again later" in parse_page(await guest.post("/goal", fields), 429).text
    context.config = replace(context.config, guest_checkouts_per_hour=0)
    assert "does not accept guest requests" in (await guest.page("/goal")).text
    assert (await guest.post("/goal", fields)).status == 404


async def test_conflicting_edit_is_shown_and_resolved(room_coop: RoomEnvironment, room: str) -> None:
    room_coop.perform("bakery", room, "save_task", {"title": "Roof"})
    (task,) = room_coop.view_room("bakery", room)["tasks"]
    room_coop.net.run_operation(
        "bakery",
        rpc(PerformRoomAction),
        room=room,
        action="save_task",
        data={"key": task["key"], "title": "Flat roof"},
    )
    room_coop.perform("solar", room, "save_task", {"key": task["key"], "title": "Steep roof"})
    (task,) = room_coop.view_room("bakery", room)["tasks"]
    (other,) = task["conflicts"]
    async with serve_member(room_coop.net, "bakery") as node:
        member = await log_in_admin(node)
        assert f"{other['author']} made a conflicting edit" in parse_page(await member.get(f"{ROOMS}/{room}")).text
        fields = {"key": task["key"], "field": "title", "author": other["author"]}
        await submit_action(member, room, "resolve_conflict", **fields)
        (resolved,) = (await room_detail(node, room))["tasks"]
        assert (resolved["title"], resolved["conflicts"]) == (other["value"], [])
        assert (
            "already been resolved"
            in parse_page(await member.post_form(f"{ROOMS}/{room}", action="resolve_conflict", **fields), 400).text
        )


async def test_editing_one_field_keeps_concurrent_changes(room: str, bakery: AdminSession) -> None:
    """Another participant edits the items while the form is open."""
    table = "price = 8\nsaving = 3"
    await submit_action(bakery, room, "save_task", title="Roof", text="The old one")
    await submit_action(bakery, room, "save_scenario", name="Panels", table=table)
    detail = await room_detail(bakery.node, room)
    task, scenario = detail["tasks"][0]["key"], detail["scenarios"][0]["key"]
    page = parse_page(await bakery.get(f"{ROOMS}/{room}"))
    assert ("input", {"type": "hidden", "name": "original-title", "value": "Roof"}) in page.tags
    for action, fields in (
        ("save_task", {"key": task, "title": "Flat roof", "assignee": "solar"}),
        ("save_scenario", {"key": scenario, "rows": ["price = 9"]}),
    ):
        await bakery.node.perform(rpc(PerformRoomAction), room=room, action=action, data=fields)
    task_before = {
        "original-title": "Roof",
        "original-text": "The old one",
        "original-assignee": "",
        "original-status": "open",
        "original-due": "",
    }
    await submit_action(
        bakery,
        room,
        "save_task",
        key=task,
        title="Roof",
        text="The old one",
        assignee="",
        due="",
        status="in_progress",
        **task_before,
    )
    scenario_before = {"original-name": "Panels", "original-table": table, "original-text": ""}
    changed = table.replace("3", "4").replace("\n", "\r\n")
    await submit_action(
        bakery, room, "save_scenario", key=scenario, name="Panels", table=changed, text="", **scenario_before
    )
    detail = await room_detail(bakery.node, room)
    assert [detail["tasks"][0][name] for name in ("title", "assignee", "status")] == [
        "Flat roof",
        "solar",
        "in_progress",
    ]
    assert [row["source"] for row in detail["scenarios"][0]["rows"]] == ["9", "4"]


async def test_expiring_item_can_be_renewed(room: str, bakery: AdminSession) -> None:
    await submit_action(bakery, room, "close", result="reached", reason="it is")
    await submit_action(
        bakery, room, "save_renewal", title="Care of the panels", expires="2027-01-20", notice_days="30"
    )
    assert "expires on" in parse_page(await bakery.get(f"{ROOMS}/{room}")).text
    assert "Decide on renewal" in parse_page(await bakery.get(ROOMS)).text
    key = (await room_detail(bakery.node, room))["renewals"][0]["key"]
    await submit_action(bakery, room, "decide_renewal", key=key, decision="renew", expires="2031-01-20")
    assert "expires on" not in parse_page(await bakery.get(f"{ROOMS}/{room}")).text
    await submit_action(bakery, room, "decide_renewal", key=key, decision="next_goal")
    assert (await room_detail(bakery.node, room))["title"] == "Care of the panels"


async def test_buyer_previews_and_writes_a_testimonial(
    room_coop: RoomEnvironment, room: str, bakery: AdminSession
) -> None:
    room_coop.perform("solar", room, "agree")
    await submit_action(bakery, room, "add_reading", value="2500")
    assert "Testimonials" not in parse_page(await bakery.get(f"{ROOMS}/{room}")).text
    await submit_action(bakery, room, "close", result="reached", reason="it is")
    before = parse_page(await bakery.get(f"{ROOMS}/{room}")).text
    for expected in ("This is how it will look on the profile of solar", "5,200 → 2,500"):
        assert expected in before
    solar = f"{(await member_ids(bakery.node))['solar']}00"
    assert (
        "is not a number"
        in parse_page(
            await bakery.post_form(f"{ROOMS}/{room}", action="write_testimonial", key=solar, hours="x"), 400
        ).text
    )
    await submit_action(bakery, room, "write_testimonial", key=solar, text="They came when it snowed.", hours="2")
    assert "They came when it snowed." in parse_page(await bakery.get(f"{ROOMS}/{room}")).text


async def test_seller_publishes_a_received_testimonial(room_coop: RoomEnvironment, room: str) -> None:
    room_coop.perform("bakery", room, "close", {"result": "partly", "reason": "so it is"})
    room_coop.post.execute(
        "bakery",
        rpc(WriteTestimonial),
        room=room,
        participant="solar",
        text="They came when it snowed.",
    )
    async with serve_member(room_coop.net, "solar") as node:
        member = await log_in_admin(node)
        text = parse_page(await member.get(f"{ROOMS}/{room}")).text
        assert "The buyer's testimonial about you" in text
        (testimonial,) = (await node.perform(rpc(ListTestimonials)))["testimonials"]
        await submit_action(member, room, "publish_testimonial", key=testimonial["key"])
        assert "Published on" in parse_page(await member.get(f"{ROOMS}/{room}")).text
        assert "They came when it snowed." in (await GuestBrowser(node).page(f"/members/{testimonial['member']}")).text


async def test_orders_can_be_linked_to_tasks(room_coop: RoomEnvironment, room: str, bakery: AdminSession) -> None:
    set_up_seller(room_coop, "solar")
    order, other = place_order(room_coop), place_order(room_coop)
    await submit_action(bakery, room, "save_task", title="Mount them", supplies="25 panels")
    await submit_action(bakery, room, "save_task", title="Clean them", supplies="1 brush")
    page = parse_page(await bakery.get(f"{ROOMS}/{room}")).text
    assert "Find products for all tasks" in page
    assert "Select orders" in page
    assert (
        "Enter an order number" in parse_page(await bakery.post_form(f"{ROOMS}/{room}", action="link_order"), 400).text
    )
    task = (await room_detail(bakery.node, room))["tasks"][0]["key"]
    await submit_action(bakery, room, "link_order", order=f"{order}\n{other}", task=task)
    assert [entry["task"] for entry in (await room_detail(bakery.node, room))["orders"]] == [task] * 2
    text = parse_page(await bakery.get(f"{ROOMS}/{room}")).text
    assert "Select orders" not in text
    assert "Ordered:" in text


async def test_room_export_and_calendar_feed(room: str, bakery: AdminSession) -> None:
    await submit_action(bakery, room, "save_task", title="Mount them", due="2031-03-01")
    response = await bakery.get(f"{ROOMS}/{room}/export")
    assert "attachment" in response.headers["Content-Disposition"]
    assert "Mount them" in response.text
    assert "SUMMARY:Mount them" in (await bakery.get(f"{ROOMS}/{room}/plan.ics")).text
    await bakery.post_form("/admin/calendar")
    path = re.search(r"/calendar/[\w-]{28}\.ics", parse_page(await bakery.get(ROOMS)).text)
    assert path
    assert "SUMMARY:Mount them" in (await GuestBrowser(bakery.node).get(path[0])).text
    invited = await bakery.post_form(f"{ROOMS}/{room}/invite", guest="Gil", role="expert")
    link = re.search(r"/room/[\w-]{28}", parse_page(await bakery.get(invited.headers["Location"])).text)
    assert link
    assert "Mount them" in (await GuestBrowser(bakery.node).get(f"{link[0]}/export")).text


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"action": "write_testimonial", "key": ""}, "No participant is named"),
        ({"action": "write_testimonial", "key": "{solar}", "hours": "-1"}, "Enter the number of hours"),
        ({"action": "write_testimonial", "key": "{solar}", "hours": "9" * 20}, "has too many digits"),
        ({"action": "write_testimonial", "key": "{solar}", "hours": "1e400"}, "is not a number"),
        ({"action": "write_testimonial", "key": "{solar}", "text": "x" * 9_000}, "could not be saved"),
        ({"action": "write_testimonial", "key": "{me}"}, "No participant is named"),
        ({"action": "publish_testimonial", "key": ""}, "Testimonial not found"),
        ({"action": "publish_testimonial", "key": "zz\x00"}, "Testimonial not found"),
        ({"action": ""}, "Unknown room action"),
    ],
)
async def test_invalid_action_shows_an_error(
    room: str, bakery: AdminSession, fields: dict[str, str], expected: str
) -> None:
    members = await member_ids(bakery.node)
    await submit_action(bakery, room, "close", result="partly", reason="so it is")
    typed = {
        name: value.format(solar=f"{members['solar']}00", me=f"{members['bakery']}00") for name, value in fields.items()
    }
    assert expected in parse_page(await bakery.post_form(f"{ROOMS}/{room}", **typed), 400).text


async def test_only_guest_links_are_shown(room: str, bakery: AdminSession) -> None:
    for seat in ("0", "1", "255", "256", "-1", "%C2%B2", "x", "1" * 9_000):
        assert "Private link for" not in parse_page(await bakery.get(f"{ROOMS}/{room}?link={seat}")).text


@pytest.mark.parametrize(
    ("goal", "title"),
    [("Warm  water", "Warm water"), ("省エネ" * 40, f"{'省エネ' * 26}省…"), ("word " * 30, f"{'word ' * 15}…")],
)
def test_title_is_derived_from_the_goal(goal: str, title: str) -> None:
    assert goal_room_forms.parse_new_room({"goal": goal})[0] == title
