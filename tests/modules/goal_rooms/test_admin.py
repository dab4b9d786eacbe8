"""Goal room pages for members and for guests."""

from __future__ import annotations

import io
import re
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from coopnode.modules.goal_rooms import forms as goal_room_forms
from coopnode.modules.goal_rooms.guest_limits import MAX_ROOM_ACTIONS_PER_MINUTE
from coopnode.modules.goal_rooms.rpc_schemas import (
    GetRoom,
    ListRoomGuests,
    ListTestimonials,
    PerformRoomAction,
    WriteTestimonial,
)
from tests.modules.goal_rooms.room_environment import GOAL, RoomEnvironment, create_environment
from tests.support.admin_session import AdminSession, log_in_admin
from tests.support.guest_browser import GuestBrowser, member_ids
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.served_members import serve_member
from tests.support.web_harness import RunningNode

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


async def test_each_tab_shows_its_part_with_few_forms(
    room_coop: RoomEnvironment, room: str, bakery: AdminSession
) -> None:
    room_coop.perform("solar", room, "agree")
    room_coop.perform("solar", room, "add_offer", {"lines": ["Mounting: 2 x 1k EUR + 19%"], "shipping": "5"})
    await submit_action(
        bakery, room, "save_scenario", name="Panels", table="cut = 8 | 10 | 13\r\nenergy = 5.2k - cut * 12"
    )
    await submit_action(bakery, room, "save_task", title="Mount them", assignee="solar", due="2027-03-01")
    await submit_action(bakery, room, "save_commitment", text="Ready before Easter", assignee="bakery")
    await submit_action(bakery, room, "add_reading", value="4,1k")
    await submit_action(bakery, room, "comment", text="It goes well.")
    expected = {
        "overview": ("5,200", "4,100", "Approved by bakery, solar", "1 reading"),
        "scenarios": ("energy 5,080 5,044 … 5,104", "does not reach the goal", "Target: 2,600"),
        "plan": ("Mount them", "Ready before Easter accepted"),
        "offers": ("2 × Mounting €2,380.00", "Total €2,385.00", "Accept offer"),
        "messages": ("It goes well.", "Attach file"),
        "people": ("Buyer's side", "Invite participant"),
    }
    for tab, texts in expected.items():
        response = await bakery.get(f"{ROOMS}/{room}?tab={tab}")
        assert [text for text in texts if text not in parse_page(response).text] == [], tab
        assert response.text.count(f'action="{ROOMS}/{room}') <= 4, tab
        assert ('<path class="goal"' in response.text) == (tab == "scenarios")
    await submit_action(bakery, room, "close", result="partly", reason="winter was long")
    for tab in expected:
        assert "closed" in parse_page(await bakery.get(f"{ROOMS}/{room}?tab={tab}")).text


async def test_attachments_are_downloads_and_bad_uploads_get_a_message(room: str, bakery: AdminSession) -> None:
    location = (await bakery.post_form(f"{ROOMS}/{room}", action="invite", guest="Gil")).headers["Location"]
    link = re.search(r"/room/[\w-]{28}", parse_page(await bakery.get(location)).text)
    assert link
    page = b"<script>alert(1)</script>"
    async with aiohttp.ClientSession(bakery.node.url) as session:
        for name, content, expected in (
            ("page.html", page, "is not an accepted file"),
            ("big.txt", bytes(10 * 2**20 + 1), "larger than 10 MB"),
            *[("notes.txt", page, "notes.txt")] * 2,  # a double click
        ):
            data = aiohttp.FormData({"page_id": "1"})
            data.add_field("file", io.BytesIO(content), filename=name)
            async with session.post(f"{link[0]}/files?tab=messages", data=data) as response:
                assert expected in await response.text()
        cut_off = b'--a\r\nContent-Disposition: form-data; name="file"; filename="a.txt"\r\n\r\nhalf'
        for parameter, body in (("", b"x"), ("; boundary=a", b"x"), ("; boundary=a", cut_off)):
            headers = {"Content-Type": f"multipart/form-data{parameter}"}
            async with session.post(f"{link[0]}/files", data=body, headers=headers) as response:
                assert response.status == 400
    (file,) = (await room_detail(bakery.node, room))["files"]
    for path in (link[0], f"{ROOMS}/{room}"):
        download = await bakery.get(f"{path}/files/{file['key']}")
        assert (download.text, download.headers["Content-Type"]) == (page.decode(), "application/octet-stream")
        assert download.headers["Content-Disposition"] == "attachment; filename*=UTF-8''notes.txt"
        assert download.headers["X-Content-Type-Options"] == "nosniff"
    await submit_action(bakery, room, "remove_participant", participant="Gil")
    for path in ("", "/export", "/plan.ics", f"/files/{file['key']}"):
        assert (await GuestBrowser(bakery.node).get(link[0] + path)).status == 403


async def test_invalid_form_shows_error_and_keeps_input(room: str, bakery: AdminSession) -> None:
    note = "a long thought"
    page = parse_page(
        await bakery.post_form(
            f"{ROOMS}/{room}?tab=scenarios", action="save_scenario", name="Heat", table="no line", text=note
        ),
        400,
    )
    assert "is not a valid row" in page.text
    assert note in page.text
    assert "Room 'ffff' not found" in parse_page(await bakery.get(f"{ROOMS}/ffff"), 404).text


async def test_new_room_has_invitees_and_metrics(node: RunningNode, bakery: AdminSession) -> None:
    solar = (await member_ids(node))["solar"]
    fields = {
        "goal": "Warm water",
        "metrics.0.name": "Gas",
        "metrics.0.baseline": "9",
        "metrics.0.target": "3",
        "metrics.0.due": "2027-12-31",
        "invite": solar,
    }
    response = await bakery.post_form(ROOMS, **fields)
    detail = await room_detail(node, response.headers["Location"].rpartition("/")[2])
    assert (detail["title"], [entry["name"] for entry in detail["participants"]]) == ("Warm water", ["bakery", "solar"])
    assert detail["proposals"][0]["metrics"][0]["target"] == "3"
    text = parse_page(await bakery.get(ROOMS)).text
    assert "Warm water" in text
    seller_form = {"side": "seller", "title": "Growth", "prospect": "Gil"}
    lost_metric = await bakery.post_form(ROOMS, **seller_form, **{"metrics.0.name": "Revenue"})
    assert "Enter a goal" in parse_page(lost_metric, 400).text
    location = (await bakery.post_form(ROOMS, **seller_form, **{"metrics.0.name": ""})).headers["Location"]
    assert "Private link for Gil" in parse_page(await bakery.get(location)).text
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


async def test_proposed_change_is_shown_above_the_agreed_goal(
    room_coop: RoomEnvironment, room: str, bakery: AdminSession
) -> None:
    room_coop.perform("solar", room, "agree")
    room_coop.perform("solar", room, "propose", {**GOAL, "budget": "9000 EUR", "metrics": ["Gas: 9 -> 3"]})
    text = parse_page(await bakery.get(f"{ROOMS}/{room}")).text
    changes = text[text.index("solar proposed") : text.index("Goal and metrics")]
    for expected in ("€9,000", "Gas"):
        assert expected in changes
    await submit_action(bakery, room, "decline", reason="Gas is gone")
    assert "bakery declined" in parse_page(await bakery.get(f"{ROOMS}/{room}")).text


async def test_hostile_content_does_not_break_the_page(
    room_coop: RoomEnvironment, room: str, bakery: AdminSession
) -> None:
    room_coop.perform("solar", room, "propose", {"goal": "=", "metrics": ["much: 1 -> 1", "b: 0"]})
    room_coop.perform("bakery", room, "agree")
    rows = {"= much": "10 ^ 99 * 10 ^ 99 * 10 ^ 99 * 10 ^ 10", "= b": "0 - much", "= none": "1 / 0", '= "><b>x': "1"}
    items = (
        ("scenario", {"name": "<i>Less</i>", **rows}),
        ("offer", {"quote": b"\xff"}),
        ("offer", {"quote": b'{"id": "00", "currency": "EUR", "until_ms": 1, "lines": [{"title": "<script>"}]}'}),
        ("reading", {"metric": "b", "value": "-999999999999999", "date_ms": 2**53}),
        ("task", {"title": "<script>", "due_ms": 2**53}),
        ("file", {"name": "<script>", "size": 1, "secret": bytes(32), "parts": [bytes(32)]}),
    )
    for number, (kind, fields) in enumerate(items):
        room_coop.write_changes(
            "solar", room, {"type": "upsert", "kind": kind, "key": bytes([number] * 8), "set": fields}
        )
    for tab in goal_room_forms.TABS:
        response = await bakery.get(f"{ROOMS}/{room}?tab={tab}")
        assert ("Division by zero." in parse_page(response).text) == (tab == "scenarios")
        assert not [bad for bad in ("<b>x", "<i>Less", "<script>") if bad in response.text]


async def test_large_room_page_is_truncated(
    room_coop: RoomEnvironment, room: str, bakery: AdminSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(goal_room_forms, "MAX_ITEMS_SHOWN", 2)
    room_coop.perform("solar", room, "save_task", {"title": "Mount the panels", "assignee": "bakery"})
    for number in range(4):
        room_coop.net.clock.tick(1)
        room_coop.perform("solar", room, "save_task", {"title": f"Junk {number}"})
    text = parse_page(await bakery.get(f"{ROOMS}/{room}?tab=plan")).text
    assert "3 more items from this room are only available in" in text
    assert [title in text for title in ("Mount the panels", "Junk 0", "Junk 2", "Junk 3")] == [True, False, False, True]


async def test_guest_link_grants_access_and_can_be_reset(room: str, bakery: AdminSession) -> None:
    node = bakery.node
    invite = f"{ROOMS}/{room}"
    location = (await bakery.post_form(invite, action="invite", guest="Gil", role="expert")).headers["Location"]
    link = re.search(r"/room/[\w-]{28}", parse_page(await bakery.get(location)).text)
    assert link
    assert (
        "already has this name"
        in parse_page(await bakery.post_form(invite, action="invite", guest="gil", role="expert"), 400).text
    )
    gil = GuestBrowser(node)
    response = await gil.get(link[0])
    assert (response.headers["Cache-Control"], response.headers["X-Robots-Tag"]) == ("no-store", "noindex")
    assert "Halve the energy bill" in parse_page(response).text
    assert (await gil.post(link[0], {"action": "comment", "text": "Here I am"})).headers["Location"] == link[0]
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
    guest = GuestBrowser(node)
    solar = (await member_ids(node))["solar"]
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
    response = await guest.post(
        room_path, {"action": "invite", "guest": "Cousin", "role": "partner", "email": "a@b.test"}
    )
    assert "Private link for Cousin" in (await guest.page(response.headers["Location"])).text
    assert "Private link for" not in (await guest.page(f"{room_path}?link=1")).text
    assert (await bakery.get("/goal")).headers["Location"] == ROOMS


async def test_guest_and_operator_erase_rooms(node: RunningNode, bakery: AdminSession) -> None:
    guest = GuestBrowser(node)
    solar = (await member_ids(node))["solar"]
    form = {"goal": "Warm", "name": "Gil", "invite": solar}
    first, second = [(await guest.post("/goal", form)).headers["Location"] for _ in range(2)]
    assert f"{first}/erase" in (await guest.page(f"{first}?tab=people")).attribute_values("form", "action")
    assert (await guest.post(f"{first}/erase", {})).headers["Location"] == "/cart/erased"
    assert [(await guest.get(path)).status for path in (first, second)] == [404, 200]
    actions = parse_page(await bakery.get(ROOMS)).attribute_values("form", "action")
    (action,) = (path for path in actions if path.endswith("/erase-guest"))
    response = await bakery.post_form(action, guest="Gil")
    assert "data has been deleted" in parse_page(await bakery.get(response.headers["Location"])).text
    assert (await guest.get(second)).status == 404


async def test_operator_resets_a_lost_guest_link(node: RunningNode, bakery: AdminSession) -> None:
    """The node's operator is not a participant in that room."""
    guest = GuestBrowser(node)
    solar = (await member_ids(node))["solar"]
    room_path = (await guest.post("/goal", {"goal": "Warm", "name": "Gil", "invite": solar})).headers["Location"]
    page = await guest.get(f"{room_path}?tab=people")
    assert "Save your link to this page" in parse_page(page).text
    assert "<svg" in page.text
    assert (
        "not a valid email address"
        in parse_page(await guest.post(room_path, {"action": "set_email", "email": "gil"}), 400).text
    )
    assert (await guest.post(room_path, {"action": "set_email", "email": "gil@a.test"})).headers[
        "Location"
    ] == room_path
    assert "We send no updates to gil@a.test." in (await guest.page(f"{room_path}?tab=people")).text
    assert "Your guests" in parse_page(await bakery.get(ROOMS)).text
    (entry,) = (await node.perform(rpc(ListRoomGuests)))["guests"]
    response = await bakery.post_form(f"{ROOMS}/{entry['room']}/link", guest="Gil")
    text = parse_page(await bakery.get(response.headers["Location"])).text
    again = re.search(r"/room/[\w-]{28}", text)
    assert again
    assert ((await guest.get(room_path)).status, (await guest.get(again[0])).status) == (404, 200)
    assert "No guest" in parse_page(await bakery.post_form(f"{ROOMS}/{entry['room']}/link"), 400).text


async def test_guest_actions_are_rate_limited(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    guest = GuestBrowser(node)
    solar = (await member_ids(node))["solar"]
    room_path = (await guest.post("/goal", {"goal": "Warm", "name": "Gil", "invite": solar})).headers["Location"]
    fields = {"action": "comment", "text": "Again!"}
    frozen_env = replace(node.node.context.env, monotonic_ms=lambda: 0)
    monkeypatch.setattr(node.node.context, "env", frozen_env)
    assert {(await guest.post(room_path, fields)).status for _ in range(MAX_ROOM_ACTIONS_PER_MINUTE)} == {303}
    page = await guest.post(f"{room_path}?tab=messages", fields)
    assert "Wait a minute" in parse_page(page, 429).text
    assert page.text.count("Again!") > MAX_ROOM_ACTIONS_PER_MINUTE, "the input is preserved"


async def test_guest_goals_respect_the_hourly_setting(node: RunningNode) -> None:
    guest = GuestBrowser(node)
    solar = (await member_ids(node))["solar"]
    fields = {"goal": "Warm", "name": "Gil", "invite": solar}
    context = node.node.context
    context.config = replace(context.config, guest_checkouts_per_hour=1)
    assert (await guest.post("/goal", fields)).status == 303
    assert "Try again later" in parse_page(await guest.post("/goal", fields), 429).text
    context.config = replace(context.config, guest_checkouts_per_hour=0)
    assert "does not accept guest requests" in (await guest.page("/goal")).text
    assert (await guest.post("/goal", fields)).status == 404


async def test_editing_one_field_keeps_concurrent_changes(room: str, bakery: AdminSession) -> None:
    """Another participant edits the items while the form is open."""
    table = "price = 8\nsaving = 3"
    await submit_action(bakery, room, "save_task", title="Roof", text="The old one")
    await submit_action(bakery, room, "save_scenario", name="Panels", table=table)
    detail = await room_detail(bakery.node, room)
    task = detail["tasks"][0]["key"]
    scenario = detail["scenarios"][0]["key"]
    page = parse_page(await bakery.get(f"{ROOMS}/{room}?tab=plan&edit={task}"))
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
    await submit_action(bakery, room, "write_testimonial", key=solar, text="They came when it snowed.")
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
    invited = await bakery.post_form(f"{ROOMS}/{room}", action="invite", guest="Gil", role="expert")
    link = re.search(r"/room/[\w-]{28}", parse_page(await bakery.get(invited.headers["Location"])).text)
    assert link
    assert "Mount them" in (await GuestBrowser(bakery.node).get(f"{link[0]}/export")).text


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"action": "write_testimonial", "key": ""}, "No participant is named"),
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
