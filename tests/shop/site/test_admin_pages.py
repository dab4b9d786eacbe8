"""The admin pages: authentication, CSRF defenses, and inventory, shipping and voting forms."""

from __future__ import annotations

import asyncio
import re
from collections.abc import AsyncIterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from coopnode.common.data_dir import DataDirectory
from coopnode.node.governance.rpc_schemas import CreateProposal, GetProposal
from coopnode.node.inventory.rpc_schemas import ListInventory
from coopnode.shop.imports import admin as inventory_import
from coopnode.shop.site import csrf
from coopnode.shop.users import admin_sessions
from coopnode.shop.users.tables.sessions import SessionTable
from tests.shop.site.admin_shop import coop, member, node
from tests.support.admin_session import (
    AdminSession,
    log_in_admin,
    new_login_token,
    session_cookie_name,
    session_token,
    submit_login,
)
from tests.support.html_pages import parse_page
from tests.support.rpc import rpc
from tests.support.served_members import wait_until_poll_opens
from tests.support.web_harness import HttpResponse, LocalCoop, RunningNode, listing_record, running_node, stock_record

__all__ = ["coop", "member", "node"]


pytestmark = pytest.mark.also_hosted


async def stock_quantity(node: RunningNode, sku: str) -> Any:
    (item,) = (await node.perform(rpc(ListInventory), text=sku))["listings"]
    return item["quantity"]


# Authentication


async def test_login_link_works_once(node: RunningNode) -> None:
    link = await new_login_token(node)
    assert "Log in on this browser" in parse_page(await node.get(f"/login/{link}")).text
    assert (
        "Log in on this browser" in parse_page(await node.get(f"/login/{link}")).text
    )  # a GET does not consume the link
    response = await submit_login(node, token=link, next="/admin/stock")
    assert (response.status, response.headers["Location"]) == (303, "/admin/stock")
    assert {"HttpOnly", "SameSite=Strict", "Path=/"} <= set(response.headers["Set-Cookie"].split("; "))
    assert "has expired or was already used" in parse_page(await submit_login(node, token=link), 403).text
    assert "has expired or was already used" in parse_page(await node.get(f"/login/{link}")).text


async def test_unconsumed_login_link_would_be_reusable(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    """Control for the previous test, with single use disabled."""
    monkeypatch.setattr(SessionTable, "consume_login_link", SessionTable.find_login_link)
    link = await new_login_token(node)
    assert [session_token(await submit_login(node, token=link), node) != "" for _ in range(2)] == [True, True]


async def test_login_links_and_sessions_expire(node: RunningNode, coop: LocalCoop) -> None:
    link = await new_login_token(node)
    coop.clock.ahead_ms += admin_sessions.LOGIN_LINK_TTL_MS + 1
    assert (await submit_login(node, token=link)).status == 403
    member = await log_in_admin(node)
    assert (await member.get("/admin")).status == 200
    coop.clock.ahead_ms += admin_sessions.SESSION_IDLE_TIMEOUT_MS + 1
    assert (await member.get("/admin")).headers["Location"] == "/login?next=%2Fadmin"
    member = await log_in_admin(node)
    for _ in range(admin_sessions.SESSION_MAX_AGE_MS // admin_sessions.SESSION_IDLE_TIMEOUT_MS * 2 + 1):
        coop.clock.ahead_ms += admin_sessions.SESSION_IDLE_TIMEOUT_MS // 2
        last = await member.get("/admin")
    assert last.status == 303  # even an active session has a maximum lifetime


async def test_database_holds_no_usable_tokens(node: RunningNode, member: AdminSession) -> None:
    link = await new_login_token(node)
    directory = node.node.context.data_dir.path
    database_bytes = b"".join(path.read_bytes() for path in directory.glob("node.db*"))
    for secret in (link, member.token):
        assert secret.encode() not in database_bytes
        assert bytes.fromhex(secret) not in database_bytes


async def test_session_fixation_is_prevented(node: RunningNode) -> None:
    planted = "ab" * 32
    cookie = {"Cookie": f"{session_cookie_name(node)}={planted}"}
    response = await submit_login(node, cookie, token=await new_login_token(node))
    assert session_token(response, node) not in ("", planted)
    assert (await node.get("/admin", headers=cookie)).status == 303


async def test_public_url_is_accepted_as_origin(node: RunningNode) -> None:
    node.node.context.config = replace(node.node.context.config, public_url="https://shop.example")
    response = await submit_login(node, {"Origin": "https://shop.example"}, token=await new_login_token(node))
    assert (response.status, "Secure" in response.headers["Set-Cookie"]) == (303, True)
    response = await submit_login(node, token=await new_login_token(node))  # the operator, on the same machine
    assert (response.status, "Secure" in response.headers["Set-Cookie"]) == (303, False)
    assert (
        await submit_login(node, {"Origin": "https://other.example"}, token=await new_login_token(node))
    ).status == 403


async def test_admin_pages_require_login(node: RunningNode) -> None:
    for path in ("/admin", "/admin/stock", "/admin/health", "/admin/account", "/admin/profile", "/admin/propose"):
        response = await node.get(path)
        assert (response.status, response.headers["Cache-Control"]) == (303, "no-store")
    for path in (
        "/admin/stock/quantity",
        "/admin/stock/import",
        "/admin/account/password",
        "/admin/propose",
        "/admin/logout",
    ):
        assert (await node.request("POST", path, data={"sku": "h"})).status == 401
    assert "My shop" not in parse_page(await node.get("/")).text


async def test_open_redirects_are_prevented(node: RunningNode) -> None:
    for to in ("https://elsewhere.example", "//elsewhere.example", "/\\elsewhere.example", "/ownership"):
        assert (await submit_login(node, token=await new_login_token(node), next=to)).headers["Location"] == "/admin"
    assert (await node.get("/language/de?to=//elsewhere.example")).headers["Location"] == "/"


# CSRF defenses, each tested on and off

ATTACKS = {
    "origin on another port": ("check_origin", {"Origin": "http://127.0.0.1:1"}, {}),
    "cross-site request": ("check_origin", {"Sec-Fetch-Site": "cross-site"}, {}),
    "null origin": ("check_origin", {"Origin": "null"}, {}),
    "forged CSRF token": ("check_csrf_token", {}, {"form": "0" * 64}),
    "DNS rebinding": (
        "check_host",
        {"Host": "elsewhere.example", "Origin": "http://elsewhere.example"},
        {},
    ),
}


@pytest.mark.parametrize("attack", ATTACKS)
@pytest.mark.parametrize("defended", [True, False])
async def test_each_defense_stops_its_attack(
    member: AdminSession, attack: str, defended: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    defense, headers, fields = ATTACKS[attack]
    await member.node.publish(listing_record("h", "Hammer"), stock_record("h", updated_at_ms=1, quantity_milli=5_000))
    if not defended:
        monkeypatch.setattr(csrf, defense, lambda *_: None)
    response = await member.post_form("/admin/stock/quantity", headers, **{"sku": "h", "quantity": "0"} | fields)
    assert (response.status in (403, 421), await stock_quantity(member.node, "h")) == (
        (True, "5") if defended else (False, "0")
    )


# Admin forms


async def test_shipping_methods_and_opening_hours_are_public(node: RunningNode, member: AdminSession) -> None:
    shipping_method = {"name": "Cargo bike", "fee": "4.50", "free_from": "40", "within_km": "7,5", "max_days": "2"}
    invalid = parse_page(await member.post_form("/admin/shipping", **shipping_method | {"fee": ""}), 400)
    assert "Enter the shipping rate" in invalid.text
    assert "Cargo bike" in invalid.attribute_values("input", "value")
    assert (
        "Enter a distance"
        in parse_page(await member.post_form("/admin/shipping", **shipping_method | {"within_km": "0"}), 400).text
    )
    assert (
        "as a whole number"
        in parse_page(await member.post_form("/admin/shipping", **shipping_method | {"max_days": "soon"}), 400).text
    )
    assert "location" in parse_page(await member.post_form("/admin/shipping", **shipping_method), 400).text
    await member.post_form("/admin/profile", place="47.05, 8.30")
    assert (await member.post_form("/admin/shipping", **shipping_method)).status == 303
    assert {"4.50", "40.00", "7.5"} <= set(
        parse_page(await member.get("/admin/shipping?name=Cargo+bike")).attribute_values("input", "value")
    )
    for saved_name, status in (("", 400), ("Another method", 400), ("Cargo bike", 303)):
        assert (await member.post_form("/admin/shipping", **shipping_method, saved_name=saved_name)).status == status

    hours = {"name": "Anna's Tools", "opening_hours": "Mon-Fri 8-18, Sa 8-12"}
    assert (await member.post_form("/admin/profile", **hours)).status == 303
    assert (
        "in this form: Mo-Fr"
        in parse_page(await member.post_form("/admin/profile", **hours | {"opening_hours": "ask"}), 400).text
    )
    rendered = parse_page(await node.get(f"/members/{node.node.context.member_id.hex()}")).text
    assert "Mo-Fr 08:00-18:00 Sa 08:00-12:00" in rendered
    assert "€4.50, free on orders of €40.00 or more" in rendered
    assert "within 7.5 km, 2 days" in rendered.replace(" ,", ",")

    assert (await member.post_form("/admin/shipping/remove", name="Cargo bike")).status == 303
    assert "You currently offer pickup only" in parse_page(await member.get("/admin/shipping")).text


async def test_unmatched_list_item_can_become_a_request(node: RunningNode, member: AdminSession) -> None:
    fields = {"text": "3 blue wombats"}
    page = parse_page(await node.request("POST", "/list", data=fields, headers={"Cookie": member.cookie}))
    assert "Request 3 blue wombats" in page.text
    assert "Request 3 blue wombats" not in parse_page(await node.request("POST", "/list", data=fields)).text, (
        "guests cannot post requests"
    )
    assert (await member.post_form("/admin/rfqs", item="3 blue wombats")).headers[
        "Location"
    ] == "/rfqs?done=rfq_published"
    rendered = parse_page(await node.get("/rfqs")).text
    assert "3 pieces blue wombats" in rendered
    assert "Remove" not in rendered
    member_page = parse_page(await member.get("/rfqs"))
    key = next(
        str(field["value"])
        for tag, field in member_page.tags
        if tag == "input" and field.get("type") == "hidden" and field["name"] == "rfq"
    )
    assert (await member.post_form("/admin/rfqs/remove", rfq=key)).status == 303
    assert "No open requests" in parse_page(await node.get("/rfqs")).text


@pytest.fixture
async def node_with_supplier(tmp_path: Path) -> AsyncIterator[RunningNode]:
    """A node that has another member's flour, because members are not offered their own products."""
    local_coop = LocalCoop(tmp_path / "with a mill")
    _, mill = local_coop.create("Anna's Tools", "Mill")
    mill.publish_records([listing_record("r", "Rye flour, 1 kg"), listing_record("w", "Wheat flour, 1 kg")])
    local_coop.sync()
    async with running_node(local_coop.shops[0]) as server:
        yield server
    local_coop.close()


async def test_member_saves_lists_and_selections(node_with_supplier: RunningNode) -> None:
    node = node_with_supplier
    member = await log_in_admin(node)
    page = parse_page(await member.post_form("/list", text="flour"))
    picks = [str(field["value"]) for tag, field in page.tags if tag == "input" and field.get("name") == "pick0"]
    encoded_list = next(
        str(field["value"]) for tag, field in page.tags if tag == "input" and field.get("name") == "list"
    )
    await member.post_form("/list", list=encoded_list, pick0=picks[1])

    again = parse_page(await member.post_form("/list", text="salt\nFLOUR"))
    ticked = [
        field["value"]
        for tag, field in again.tags
        if tag == "input" and field.get("name") == "pick1" and "checked" in field
    ]
    assert ticked == [picks[1]], "a saved selection applies to every list"
    guest = parse_page(await node.request("POST", "/list", data={"text": "flour", "form": member.form}))
    assert [field["value"] for tag, field in guest.tags if tag == "input" and "checked" in field] == [picks[0]], (
        "but not to other users"
    )

    assert (await member.post_form("/admin/shopping-lists", list=encoded_list, name="Saturday")).status == 303
    shown_lists = parse_page(await member.get("/admin/shopping-lists"))
    assert "Saturday" in shown_lists.text
    assert encoded_list in shown_lists.attribute_values("input", "value")
    assert (await node.get("/admin/shopping-lists")).status == 303
    assert (await member.post_form("/admin/shopping-lists/remove", name="Saturday")).status == 303
    assert "No saved lists yet" in parse_page(await member.get("/admin/shopping-lists")).text


def upload_form(member: AdminSession, content: bytes, **fields: str) -> aiohttp.FormData:
    form = aiohttp.FormData({"form": member.form, **fields})
    form.add_field("file", content, filename="../../stock.csv", content_type="text/csv")
    return form


async def test_import_reports_results(node: RunningNode, member: AdminSession, monkeypatch: pytest.MonkeyPatch) -> None:
    headers = {"Cookie": member.cookie, "Origin": node.url}
    rows = b"sku,title,price\n" + b"".join(b"n%d,Nail %d,0.10 EUR\n" % (index, index) for index in range(20_000))
    assert len(rows) > 400_000  # exceeds the normal form size limit
    bad = rows + b"x,,1\n"

    async def send(form: aiohttp.FormData) -> HttpResponse:
        return await node.request("POST", "/admin/stock/import", data=form, headers=headers)

    report = parse_page(await send(upload_form(member, bad))).text
    assert "1 invalid row. No changes were made" in report
    assert "Rows: 1 · has no title" in report
    assert (await node.perform(rpc(ListInventory)))["total"] == 0
    assert "20,000 products imported" in parse_page(await send(upload_form(member, bad, skip_bad_rows="1"))).text
    assert (await node.perform(rpc(ListInventory)))["total"] == 20_000
    twice = await asyncio.gather(*(send(upload_form(member, rows[: rows.index(b"n900,")])) for _ in range(2)))
    assert all("products imported" in parse_page(response).text for response in twice), (
        "a duplicate submission is harmless"
    )
    assert "is a PDF document" in parse_page(await send(upload_form(member, b"%PDF-1.7")), 400).text
    assert (await send(upload_form(AdminSession(node, member.token, "0" * 64), rows))).status == 403
    assert (
        await node.request("POST", "/admin/stock/import", data={"form": member.form}, headers=headers)
    ).status == 400
    monkeypatch.setattr(inventory_import, "_UPLOAD_TIMEOUT_S", 0)
    monkeypatch.setattr(inventory_import, "_receive_upload", lambda *_: asyncio.Event().wait())
    assert "Please upload the file again" in parse_page(await send(upload_form(member, b"x")), 400).text, (
        "the upload times out"
    )


async def test_import_asks_for_column_mapping_and_previews(node: RunningNode, member: AdminSession) -> None:
    async def send(path: str, data: Any) -> HttpResponse:
        headers = {"Cookie": member.cookie, "Origin": node.url}
        return await node.request("POST", f"/admin/stock/import{path}", data=data, headers=headers)

    async def submit(page: HttpResponse, **fields: str) -> HttpResponse:
        hidden = dict(re.findall(r'name="(file|confirmed)" value="([^"]*)"', page.text))
        return await send("/continue", {"form": member.form, **hidden, **fields})

    page = await send("", upload_form(member, b"Nr;Warenbezeichnung;Bem\n1;Brot;</textarea><b>\n2;Salz;grob\n"))
    assert "<b>" not in page.text
    page = await submit(page, complete="1", **{"column-1": "", "column-0": "", "column-2": "brand"})
    assert "One column must be mapped to the product name" in parse_page(page).text
    assert re.search(r'name="complete"[^>]* checked', page.text)
    assert (await submit(page)).status == 400
    await submit(page, **{"column-0": "sku", "column-1": "title", "column-2": ""})
    page = await submit(await member.get("/admin/stock/import"), preview="1")
    assert all(text in parse_page(page).text for text in ("2 new products", "No column is read as the price"))
    assert (await node.perform(rpc(ListInventory)))["total"] == 0
    assert "2 products imported" in parse_page(await submit(page)).text
    assert (await node.perform(rpc(ListInventory)))["total"] == 2
    assert "Please upload the file again" in parse_page(await submit(page), 400).text

    # The mapping is remembered for the next file with these columns.
    again = upload_form(member, b"Nr;Warenbezeichnung;Bem\n2;Meersalz;\n", preview="1")
    rendered = parse_page(await send("", again)).text
    assert "1 changed · 0 withdrawn · 0 unchanged · 1 not in the file" in rendered.replace("\n", " ")


async def test_import_continues_only_with_the_previewed_upload(node: RunningNode, member: AdminSession) -> None:
    headers = {"Cookie": member.cookie, "Origin": node.url}
    uploads = []
    for price in (b"24", b"2"):
        form = upload_form(member, b"sku,title,base_quantity,price\nA,Nail,100," + price, preview="1")
        response = await node.request("POST", "/admin/stock/import", data=form, headers=headers)
        uploads += re.findall(r'name="file" value="([^"]+)"', response.text)
    assert "€2.00 per 100" in parse_page(response).text
    assert (await member.post_form("/admin/stock/import/continue", file=uploads[0])).status == 400
    assert (await node.perform(rpc(ListInventory)))["total"] == 0


async def test_import_asks_for_confirmation_and_can_be_undone(node: RunningNode, member: AdminSession) -> None:
    async def upload(content: bytes) -> HttpResponse:
        headers = {"Cookie": member.cookie, "Origin": node.url}
        return await node.request("POST", "/admin/stock/import", data=upload_form(member, content), headers=headers)

    async def get_price() -> Any:
        return (await node.perform(rpc(ListInventory)))["listings"][0]["price"]["minor"]

    assert "EUR (assumed)" in (await upload(b"sku,title,price\nA,Oats,2.40\n")).text
    assert (await node.perform(rpc(ListInventory)))["total"] == 0
    assert "Columns not read: shelf" in parse_page(await upload(b"sku,title,price,shelf\nA,Oats,2.40 EUR,\n")).text
    question = await upload(b"sku,title,price\nA,Oats,240 EUR\n")
    assert "A (from 2.40 EUR to 240.00 EUR)" in parse_page(question).text
    name = re.findall(r'name="file" value="([^"]+)"', question.text)[0]
    await member.post_form("/admin/stock/import/continue", file=name, confirmed="other questions")
    assert await get_price() == 240
    token = re.findall(r'name="confirmed" value="([\w ]+)"', question.text)[0]
    done = await member.post_form("/admin/stock/import/continue", file=name, confirmed=token)
    assert await get_price() == 24_000
    time_ms = re.findall(r'name="imported_at_ms" value="(\d+)"', done.text)[0]
    assert "was undone" in parse_page(await member.post_form("/admin/stock/import/undo", imported_at_ms=time_ms)).text
    assert await get_price() == 240
    assert (await member.post_form("/admin/stock/import/undo", imported_at_ms=time_ms)).status == 409


async def test_known_formats_need_no_column_mapping(node: RunningNode, member: AdminSession) -> None:
    headers = {"Cookie": member.cookie, "Origin": node.url}
    for name, product_count in (("woocommerce-german.csv", 2), ("bmecat-2005.xml", 1)):
        content = (Path(__file__).parents[3] / "examples" / "formats" / name).read_bytes()
        form = upload_form(member, content, preview="1")
        rendered = parse_page(await node.request("POST", "/admin/stock/import", data=form, headers=headers)).text
        assert f"{product_count} new product" in rendered
        assert "Skip column" not in rendered


async def test_inventory_export(node: RunningNode, member: AdminSession) -> None:
    assert "/admin/stock/export" not in (await member.get("/admin/stock")).text
    await node.publish(
        listing_record("h", "Hammer", price_minor=500, currency="EUR"),
        stock_record("h", updated_at_ms=1, available=True),
    )
    assert "/admin/stock/export" in (await member.get("/admin/stock")).text
    response = await member.get("/admin/stock/export?format=google")
    assert response.headers["Content-Disposition"] == 'attachment; filename="stock.xml"'
    assert "/listing/" in response.text
    assert "h,Hammer,5.00,EUR" in (await member.get("/admin/stock/export")).text
    assert (await member.get("/admin/stock/export?format=pdf")).status == 400
    assert (await node.get("/admin/stock/export")).status == 303


PROPOSAL_FORMS = {
    "question": ({}, ""),
    "options": ({"options": "Tree\nBridge\n", "method": "ranked"}, ""),
    "set_by_median": ({"name": "fee_bp"}, "sets the fee on members' sales to the median"),
    "set_parameter": ({"name": "seconders", "value": "2"}, "to 2"),
    "spend": ({"amount": "500", "currency": "eur", "recipient": "Valley Garage"}, "spends 500.00 EUR"),
    "elect": (
        {"office": "other", "other_office": "board", "candidates": "{me}", "term": "1y", "method": "ranked"},
        "board",
    ),
    "criterion": ({"criterion": "Local!", "requirement": "Is it grown here?"}, "Is it grown here?"),
    "set_rule": ({"decision": "spending", "window": "14d", "quorum": "50"}, "14 days"),
}
"""For each proposal kind: the form fields, and text expected on the vote page."""


@pytest.mark.parametrize("kind", PROPOSAL_FORMS)
async def test_every_proposal_kind_has_a_form(node: RunningNode, member: AdminSession, kind: str) -> None:
    fields, expected = PROPOSAL_FORMS[kind]
    form = parse_page(await member.get(f"/admin/propose?kind={kind}"))
    assert set(fields) <= {
        name for tag in ("input", "select", "textarea") for name in form.attribute_values(tag, "name")
    }
    me = node.node.context.member_id.hex()
    sent = {name: text.replace("{me}", me) for name, text in fields.items()}
    response = await member.post_form("/admin/propose", kind=kind, title="What now?", review="1y", **sent)
    assert response.status == 303, parse_page(response, 400).text
    rendered = parse_page(await member.get(response.headers["Location"])).text
    assert "What now?" in rendered
    assert expected in rendered
    assert "Due for review on" in rendered


async def test_offices_with_powers_are_offered_and_translated(node: RunningNode, member: AdminSession) -> None:
    form = parse_page(await member.get("/admin/propose?kind=elect"))
    assert {"treasurer", "steward", "editor", "tellers"} <= set(form.attribute_values("option", "value"))
    election = {"kind": "elect", "candidates": node.node.context.member_id.hex(), "term": "1y"}
    response = await member.post_form("/admin/propose", title="Books", office="Treasurer", **election)
    path = response.headers["Location"]
    assert "elects: treasurer" in parse_page(await member.get(path)).text
    german = await node.get(path, headers={"Cookie": member.cookie, "Accept-Language": "de"})
    assert "Amt: Kassenwart" in german.text
    election |= {"office": "other", "other_office": "Kassenwart"}
    response = await member.post_form("/admin/propose", title="Books", **election)
    assert "means the office 'treasurer'" in parse_page(response, 400).text


async def test_repair_page_names_a_full_disk(
    node: RunningNode, member: AdminSession, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(DataDirectory, "get_free_bytes", lambda _self: 0)
    monkeypatch.setattr(
        type(node.node.context.database), "write_error", property(lambda _: "full", lambda *_: None), False
    )
    text = parse_page(await member.get("/admin/recover")).text
    assert "This node's disk is full." in text
    assert "stop the node" not in text


async def test_invalid_proposal_shows_error_and_keeps_input(node: RunningNode, member: AdminSession) -> None:
    spend = {"kind": "spend", "title": "A van", "amount": "much", "currency": "EUR", "recipient": "Garage"}
    response = parse_page(await member.post_form("/admin/propose", **spend), 400)
    assert "Enter the amount as a number" in response.text
    assert {"A van", "much", "Garage"} <= set(response.attribute_values("input", "value"))
    rule = {"kind": "set_rule", "title": "Quick", "decision": "ordinary"}
    assert "at least one value" in parse_page(await member.post_form("/admin/propose", **rule), 400).text
    assert (
        "not a valid duration" in parse_page(await member.post_form("/admin/propose", **rule, notice="soon"), 400).text
    )
    offered = parse_page(await member.get("/admin/propose?kind=appeal")).text
    assert "Why I should stay" not in offered, "this member is not being expelled"
    assert "Admit a member" not in offered, "there are no applications"


async def test_proposal_form_changes_nothing_silently(node: RunningNode, member: AdminSession) -> None:
    for fields, message in (
        ({"kind": "set_parameter", "name": "secondrs", "value": "2"}, "did you mean seconders?"),
        ({"kind": "options", "options": "Tree\ntree"}, "'tree' is listed twice"),
        ({"kind": "question", "voting_period": "91d"}, "Voting period: 91 days is out of range"),
        ({"kind": "elect", "office": "editor", "other_office": "board"}, "Select an office from the list"),
        ({"kind": "elect", "office": "other"}, "Select an office from the list"),
        ({"kind": "admit", "application": "Dora"}, "no longer available"),
    ):
        page = parse_page(await member.post_form("/admin/propose", title="What now?", **fields), 400)
        assert message in page.text
        assert "What now?" in page.attribute_values("input", "value")
    assert "What now?" not in parse_page(await node.get("/votes")).text

    fee = {"kind": "set_parameter", "name": "fee_bp", "voting_period": "12h"}
    await member.post_form("/admin/propose", title="High", value="1%", **fee)
    second = await member.post_form("/admin/propose", title="Low", value="0.2%", **fee)
    assert "conflicts with the proposal 'High'" in parse_page(await member.get(second.headers["Location"])).text


async def test_only_members_see_the_balance_on_a_spending_proposal(node: RunningNode, member: AdminSession) -> None:
    spend = {"kind": "spend", "amount": "90000", "currency": "EUR", "recipient": "Garage", "voting_period": "1h"}
    path = (await member.post_form("/admin/propose", title="A van", **spend)).headers["Location"]
    member_text = parse_page(await member.get(path)).text
    guest_text = parse_page(await node.get(path)).text
    for text in ("Treasury balance: 0.00 EUR.", "it is 90000.00 EUR short"):
        assert text in member_text
        assert text not in guest_text


async def test_proposal_form_names_the_majority_only_for_yes_no_votes(member: AdminSession) -> None:
    for kind, has_majority in (("spend", True), ("options", False), ("set_by_median", False), ("elect", False)):
        text = parse_page(await member.get(f"/admin/propose?kind={kind}")).text
        assert "Voting rule" in text
        assert ("yes and no votes" in text) is has_majority, kind


async def test_member_votes_and_comments(node: RunningNode, member: AdminSession) -> None:
    proposed = await member.post_form(
        "/admin/propose", title="A van?", text="For all.", kind="question", voting_period="1h"
    )
    path = proposed.headers["Location"].partition("?")[0]
    await wait_until_poll_opens(node, path)
    rendered = parse_page(await member.get(path))
    assert "You have not voted yet." in rendered.text
    assert "coopnode vote cast" not in rendered.text
    assert "coopnode vote cast" in parse_page(await node.get(path)).text  # for a guest
    admin_path = f"/admin{path}"
    assert (await member.post_form(f"{admin_path}/ballot", choice="yes", reason="We need one")).status == 303
    assert (await member.post_form(f"{admin_path}/comment", text="Which color?")).status == 303
    after = parse_page(await member.get(path)).text
    assert "Your ballot has been received. You can change it until the poll closes." in after
    assert "We need one" in after
    assert "Which color?" in after
    assert "needs your vote" not in parse_page(await member.get("/admin")).text
    assert "Nobody" not in parse_page(await member.get("/admin/propose")).text
    assert (await member.post_form("/admin/propose", title="", kind="question")).status == 400


BALLOTS = {
    "approval": ({"choice": "2"}, [2]),
    "ranked": ({"choice0": "2", "choice2": "1"}, [2, 0]),
    "score": ({"choice0": "5", "choice1": "", "choice2": "3"}, [5, 0, 3]),
    "number": ({"choice": "0,4", "unit": "%"}, 40),
}


@pytest.mark.parametrize("method", BALLOTS)
async def test_every_ballot_type_has_a_form(node: RunningNode, member: AdminSession, method: str) -> None:
    fields, expected = BALLOTS[method]
    arguments: dict[str, Any] = {"options": ["red", "green", "blue"]}
    if method == "number":
        arguments = {"effect": {"kind": "set_by_median", "name": "fee_bp"}}
    poll = await node.perform(rpc(CreateProposal), title="?", method=method, window_ms=3_600_000, **arguments)
    path = f"/votes/{poll['id']}"
    await wait_until_poll_opens(node, path)
    assert (await member.post_form(f"/admin{path}/ballot", **fields)).status == 303
    assert (await node.perform(rpc(GetProposal), proposal=poll["id"]))["own_ballot"]["choice"] == expected
    assert "Change vote" in parse_page(await member.get(path)).text


async def test_dashboard_health_and_profile_pages(node: RunningNode, member: AdminSession) -> None:
    assert "Anna's Tools" in parse_page(await member.get("/admin")).text
    assert "You are the only member" in parse_page(await member.get("/admin/health")).text
    fields = {"name": "Anna's Tools", "text": "Since 1950.", "place": "47.05, 8.3059", "languages": "de, fr"}
    saved = await member.post_form("/admin/profile", **fields)
    assert saved.status == 303
    assert "Since 1950." in parse_page(await member.get(saved.headers["Location"])).text
    assert "47.05000, 8.30590" in parse_page(await member.get("/admin/profile")).attribute_values("input", "value")
    assert (
        "Enter the location as coordinates"
        in parse_page(await member.post_form("/admin/profile", **fields | {"place": "x"}), 400).text
    )


async def test_member_creates_a_storefront(node: RunningNode, member: AdminSession) -> None:
    await node.publish(
        listing_record("h", "Hammer", price_minor=500, currency="EUR", category=["Tools"]),
        listing_record("s", "Soap", price_minor=300, currency="EUR", category=["Household"]),
    )
    opened = await member.post_form("/admin/storefront", name="Anna's Corner", text="Since 1950.")
    path = opened.headers["Location"]
    assert path == "/shop/anna-s-corner"
    await node.wait_for_index()
    page = parse_page(await node.get(path))
    assert "Since 1950." in page.text
    assert "Hammer" in page.text
    assert "/votes" not in page.attribute_values("a", "href"), "a storefront has no co-op navigation"
    assert "Soap" not in parse_page(await node.get(f"{path}?category=Tools")).text
    assert "1 result for “soap”" in parse_page(await node.get(f"{path}?q=soap")).text
    assert "letters or digits" in parse_page(await member.post_form("/admin/storefront", name="!"), 400).text
    assert (await member.post_form("/admin/storefront/remove", storefront="anna-s-corner")).status == 303
    assert "Shop not found" in parse_page(await node.get(path), 404).text
