"""Request (RFQ) pages: posting, responding and opening a goal room."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from coopnode.modules.rfqs.rpc_schemas import AddRfq, ListRfqQuotes, ListRfqs
from coopnode.modules.rfqs.tables import RfqResponseRow, RfqResponseTable
from coopnode.protocol.goal_rooms import rfq_response
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import hidden_fields, member_ids
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, running_node


@pytest.fixture
async def bakery(tmp_path: Path) -> AsyncIterator[RunningNode]:
    """A node in a co-op where a mill requests help and an expert offers it."""
    local_coop = LocalCoop(tmp_path)
    _, mill, expert = local_coop.create("Bakery", "Mill", "Expert")
    mill.run_operation(rpc(AddRfq), item="someone who connects our till", kind="help", location="Basel")
    expert.run_operation(rpc(AddRfq), item="connecting tills", kind="offer", days=30)
    local_coop.sync()
    async with running_node(local_coop.shops[0]) as server:
        yield server
    local_coop.close()


async def test_response_to_a_request_leads_to_a_goal_room(bakery: RunningNode) -> None:
    member = await log_in_admin(bakery)
    form = {"purpose": "Halve the bill", "location": "Basel", "budget": "12000 EUR", "kind": "", "days": "9"}
    assert (await member.post_form("/admin/rfqs", item="less energy", **form)).status == 303
    assert (await member.post_form("/admin/rfqs", item="less energy", days="x")).status == 400
    public_text = parse_page(await bakery.get("/rfqs")).text
    for text in ("Halve the bill", "up to €12,000.00", "Help wanted", "Help offered"):
        assert text in public_text
    assert "Send response" not in public_text, "guests cannot respond"
    assert "No responses yet" in parse_page(await member.get("/admin/rfqs")).text

    context = bakery.node.context
    expert = next(response for response in context.require_state().current if response != context.member_id)
    key = context.database.read(lambda tx: rpc(ListRfqs)(tx, context))["rfqs"][0]["key"]
    thread_id = rfq_response.derive_response_thread_id(context.member_id, expert, key)
    member_id = RfqResponseRow(thread_id, context.member_id, expert, key, "goal", "Let us see", "panel 1", 1)
    await bakery.node.write(lambda tx: tx.table(RfqResponseTable).save(member_id))
    assert "Responses to your requests 1" in parse_page(await member.get("/admin")).text
    page = parse_page(await member.get("/admin/rfqs")).text
    assert "Let us see" in page
    assert "Accept response" in page
    room = (await member.post_form("/admin/rfqs/accept", responses=thread_id.hex())).headers["Location"]
    assert room.startswith("/admin/rooms/")
    assert "Open goal room" in parse_page(await member.get("/admin/rfqs")).text


async def test_member_responds_and_requests_help(bakery: RunningNode) -> None:
    member = await log_in_admin(bakery)
    page = parse_page(await member.get("/rfqs"))
    assert "Send response" in page.text
    assert "Request this help" in page.text
    fields = {str(single["name"]): str(single["value"]) for tag, single in page.tags if single.get("type") == "hidden"}
    form = {"member": "Mill", "rfq": "someone", "kind": "help", "text": "On Monday"}
    assert (await member.post_form("/admin/rfqs/respond", **form)).headers["Location"] == "/rfqs?done=response_sent"
    assert "On Monday" in parse_page(await member.get("/admin/rfqs")).text
    field = await member.post_form("/admin/rfqs/help", member=fields["member"], title=fields["title"], goal="A till")
    assert field.headers["Location"].startswith("/admin/rooms/")


async def test_member_asks_chosen_sellers_for_prices(bakery: RunningNode) -> None:
    member = await log_in_admin(bakery)
    form = {"title": "Tills", "items": "2 tills", "days": "7"}
    assert "Choose 1 to 20 sellers" in parse_page(await member.post_form("/admin/rfqs/send", **form), 400).text
    path = (await member.post_form("/admin/rfqs/send", members="Mill\r\nExpert", **form)).headers["Location"]
    assert parse_page(await member.get(path)).text.count("Awaiting quote") == 2
    await member.post_form("/admin/rfqs/close", rfq=path.rpartition("/")[2])
    assert "Closed" in parse_page(await member.get("/admin/rfqs/quotes")).text


async def test_request_form_posted_twice_sends_one_request(bakery: RunningNode) -> None:
    member = await log_in_admin(bakery)
    seller = min(set((await member_ids(bakery)).values()) - {bakery.node.context.member_id.hex()})
    page_id = hidden_fields(parse_page(await member.get("/admin/rfqs/quotes")))["page_id"]
    form = {"page_id": page_id, "title": "Spring", "items": "200 kg rye", "members": seller, "days": "7"}
    for _ in range(2):
        assert (await member.post_form("/admin/rfqs/send", **form)).status == 303
    assert len((await bakery.perform(rpc(ListRfqQuotes)))["sent"]) == 1
