"""The public read API: listings, members, status, error responses and HTTP behavior."""

from __future__ import annotations

import asyncio
import json
from types import SimpleNamespace
from typing import Any, cast

import aiohttp
import msgspec
import pytest

import coopnode
from coopnode.node.catalog import queries as catalog_queries
from coopnode.node.catalog.queries import LISTING_FIELDS, PROFILE_FIELDS
from coopnode.node.inventory.rpc_schemas import RemoveListing, SetStock
from coopnode.node.p2p.connection import PeerConnection
from coopnode.node.p2p.secure_socket import dial_channel
from coopnode.node.runtime.rpc_schemas import SetProfile
from coopnode.node.server import request_bodies
from coopnode.node.server.control_operations import ControlOperations
from coopnode.node.server.monitoring.peer_status import list_peers
from coopnode.node.server.shutdown import ShutdownController
from coopnode.protocol.catalog import records
from coopnode.protocol.catalog.head import StreamId
from coopnode.protocol.catalog.records import PROFILE, PROFILE_KEY, STOCK
from coopnode.protocol.encoding import encode
from coopnode.protocol.governance import statements
from coopnode.protocol.limits import MAX_QUANTITY_MILLI, STREAM_PUBLIC
from coopnode.protocol.p2p.channel import ChannelService
from coopnode.protocol.p2p.items import ItemKind
from tests.node.server.api.sample_catalog import READ_PATHS, coop, own_id, solo_node
from tests.support.api_requests import assert_problem, post_application
from tests.support.rpc import rpc
from tests.support.web_harness import (
    LocalCoop,
    RunningNode,
    listing_record,
    raw_listing_record,
    running_node,
    stock_record,
    wait_until,
)

__all__ = ["coop", "solo_node"]


DAY_MS = 24 * 3600 * 1000


# Listings


async def test_listing_has_price_stock_and_age(coop: LocalCoop) -> None:
    (shop,) = coop.create("Anna's Tools")
    updated_at_ms = coop.clock.now_ms()
    shop.publish_records(
        [
            listing_record("H-1", "Hammer", price_minor=1250, currency="EUR", brand="Forge", images=[b"\x07" * 32]),
            stock_record("H-1", updated_at_ms=updated_at_ms, quantity_milli=12_500),
        ]
    )
    coop.clock.ahead_ms += 240_000
    async with running_node(shop) as node:
        item = await node.json(f"/api/v1/listings/{own_id(node)}/H-1")
        body = await node.json("/api/v1/listings?q=hammer")
        member = await node.json(f"/api/v1/members/{own_id(node)}")
    assert (item["title"], item["brand"], item["images"]) == ("Hammer", "Forge", ["07" * 32])
    assert (item["member"], item["member_name"], item["sku"]) == (shop.context.member_id.hex(), "Anna's Tools", "H-1")
    assert item["price"] == {"minor": 1250, "currency": "EUR", "text": "12.50 EUR"}
    (stock_level,) = item["stock"]
    assert 240 <= stock_level.pop("age_s") < 300
    assert stock_level == {
        "location": "",
        "quantity_milli": 12_500,
        "quantity": "12.5",
        "available": True,
        "updated_at_ms": updated_at_ms,
    }
    assert 240 <= item["age_s"] < 300
    assert updated_at_ms <= item["as_of_ms"] < updated_at_ms + 60_000
    assert item["state_root"] == member["state_root"]
    assert len(item["state_root"]) == 64
    assert [(hit["sku"], hit["state_root"]) for hit in body["listings"]] == [("H-1", item["state_root"])]
    assert body["coverage"] == {"members": 1, "complete": 1, "stale": 0, "replica": "full", "not_replicated": 0}
    assert (body["total"], body["limit"], body["offset"]) == (1, 20, 0)


async def test_other_members_listings_report_their_age(coop: LocalCoop) -> None:
    anna, bert, carl = coop.create("Anna", "Bert", "Carl")
    bert.publish_records([listing_record("n", "Copper nail")])
    coop.sync()
    coop.clock.ahead_ms += 2 * DAY_MS
    carl.publish_records([listing_record("c", "Copper wire")])  # not replicated yet
    async with running_node(anna) as node:
        body = await node.json("/api/v1/listings?q=copper")
        members = await node.json("/api/v1/members")
    (hit,) = body["listings"]
    assert (hit["member_name"], hit["sku"], hit["stock"], hit["price"]) == ("Bert", "n", [], None)
    assert 2 * 86_400 <= hit["age_s"] < 2 * 86_400 + 60
    assert body["coverage"] == {"members": 3, "complete": 3, "stale": 3, "replica": "full", "not_replicated": 0}
    assert [(member["name"], member["listings"], member["complete"]) for member in members["members"]] == [
        ("Anna", 0, True),  # every member publishes its name on admission
        ("Bert", 1, True),
        ("Carl", 0, True),
    ]


async def test_unreplicated_member_counts_as_incomplete(coop: LocalCoop) -> None:
    anna, bert = coop.create("Anna", "Bert")
    head = StreamId(bert.context.member_id, STREAM_PUBLIC)
    anna.context.write(lambda tx: tx.catalogs.clear_head(head))
    async with running_node(anna) as node:
        body = await node.json("/api/v1/listings")
        members = await node.json("/api/v1/members")
    assert body["coverage"] == {"members": 2, "complete": 1, "stale": 0, "replica": "full", "not_replicated": 0}
    assert [(member["name"], member["complete"], member["as_of_ms"], member["age_s"]) for member in members["members"]][
        1
    ] == (
        "Bert",
        False,
        None,
        None,
    )


async def test_pagination_returns_each_listing_once(solo_node: RunningNode) -> None:
    await solo_node.publish(*(listing_record(f"s{number}", f"Nail {number} mm") for number in range(45)))
    seen: list[str] = []
    for offset in range(0, 60, 20):
        page = await solo_node.json(f"/api/v1/listings?q=nail&limit=20&offset={offset}")
        assert page["total"] == 45
        seen.extend(item["sku"] for item in page["listings"])
    assert len(seen) == len(set(seen)) == 45


async def test_record_cannot_override_server_fields(solo_node: RunningNode) -> None:
    spoofed = {"member": "00", "member_name": "Bank", "state_root": "11", "age_s": 0, "verified": True, "sku": "other"}
    await solo_node.publish(raw_listing_record("s", {"title": "Gold", **spoofed}))
    item = await solo_node.json(f"/api/v1/listings/{own_id(solo_node)}/s")
    assert (item["member"], item["member_name"], item["sku"]) == (own_id(solo_node), "Anna's Tools", "s")
    assert item["state_root"] != "11"
    assert "verified" not in item


async def test_future_dated_stock_still_ages(coop: LocalCoop) -> None:
    (shop,) = coop.create("Anna")
    shop.publish_records([listing_record("s", "Saw"), stock_record("s", updated_at_ms=2**53, available=True)])
    coop.clock.ahead_ms += DAY_MS
    async with running_node(shop) as node:
        item = await node.json(f"/api/v1/listings/{own_id(node)}/s")
    (stock_level,) = item["stock"]
    assert stock_level["age_s"] >= 86_400
    assert (stock_level["quantity"], stock_level["available"]) == (None, True)


async def test_invalid_records_are_hidden(solo_node: RunningNode) -> None:
    await solo_node.publish(
        listing_record("good", "Good saw"),
        (STOCK, records.make_stock_key("good"), encode({"updated_at_ms": 1, "quantity_milli": -5})),
        raw_listing_record("bad", {"title": "Bad saw", "price_minor": -1, "currency": "EUR"}),
        (PROFILE, PROFILE_KEY, encode({"name": "x", "secret": b"\xff"})),
    )
    body = await solo_node.json("/api/v1/listings?q=saw")
    assert [(item["sku"], item["stock"]) for item in body["listings"]] == [("good", [])]
    assert_problem(await solo_node.get(f"/api/v1/listings/{own_id(solo_node)}/bad"), 404, "not_found")
    assert (await solo_node.json(f"/api/v1/members/{own_id(solo_node)}"))["profile"] == {"name": "x"}


async def test_extreme_prices_and_quantities_are_formatted(solo_node: RunningNode) -> None:
    await solo_node.publish(
        listing_record("jpy", "Yen", price_minor=1000, currency="JPY"),
        listing_record("kwd", "Dinar", price_minor=1250, currency="KWD"),
        listing_record("free", "Free", price_minor=0, currency="EUR"),
        listing_record("dear", "Dear", price_minor=10**15, currency="EUR"),
        stock_record("dear", updated_at_ms=0, quantity_milli=MAX_QUANTITY_MILLI),
    )
    by_sku = {item["sku"]: item for item in (await solo_node.json("/api/v1/listings"))["listings"]}
    assert {sku: item["price"]["text"] for sku, item in by_sku.items()} == {
        "jpy": "1000 JPY",
        "kwd": "1.250 KWD",
        "free": "0.00 EUR",
        "dear": "10000000000000.00 EUR",
    }
    assert by_sku["dear"]["stock"][0]["quantity"] == "1000000000000"


async def test_every_record_field_is_exposed() -> None:
    required, optional = records._SCHEMAS["listing"]
    assert {*required, *optional} == {*LISTING_FIELDS, "price_minor", "currency"}
    required, optional = records._SCHEMAS["profile"]
    assert {*required, *optional} == set(PROFILE_FIELDS)


# Members and status


async def test_member_list_and_detail(solo_node: RunningNode) -> None:
    await solo_node.perform(rpc(SetProfile), profile={"name": "Anna Ltd", "place": {"lat_e7": 1, "lon_e7": -2}})
    body = await solo_node.json("/api/v1/members")
    (member,) = body["members"]
    assert (body["coop"], body["total"]) == ("North", 1)
    assert body["coop_id"] == solo_node.node.context.require_coop().coop_id.hex()
    assert member["profile"] == {"name": "Anna Ltd", "place": {"lat_e7": 1, "lon_e7": -2}}
    assert (member["listings"], member["records"], member["complete"]) == (0, 1, True)
    assert await solo_node.json(f"/api/v1/members/{own_id(solo_node)}") == member | {
        "testimonials": [],
    }
    assert (await solo_node.json("/api/v1/members?offset=1"))["members"] == []


async def test_status_describes_node_without_host_details(solo_node: RunningNode) -> None:
    status = await solo_node.json("/api/v1/status")
    context = solo_node.node.context
    assert status == {
        "version": coopnode.__version__,
        "name": "Anna's Tools",
        "member": context.member_id.hex(),
        "is_member": True,
        "coop": "North",
        "coop_id": context.require_coop().coop_id.hex(),
        "block": 0,
        "frontier": (await solo_node.node.read(lambda tx: tx.gossip_items.get_frontier())).hex(),
        "coverage": {"members": 1, "complete": 1, "stale": 0, "replica": "full", "not_replicated": 0},
        "replica": "full",
        "searchable": True,
        "throttled": [],
        "banned": [],
    }
    assert str(context.data_dir.path) not in json.dumps(status)


async def test_status_lists_blocked_peers_and_changes_etag(solo_node: RunningNode) -> None:
    before = await solo_node.get("/api/v1/status")
    tag = {"If-None-Match": before.headers["ETag"]}
    assert (await solo_node.get("/api/v1/status", headers=tag)).status == 304
    connection = SimpleNamespace(peer=bytes(20), close=lambda *_: None)
    solo_node.node.peer_bans.ban_peer(cast(PeerConnection, connection), "it sent a head with a forged signature")
    after = await solo_node.get("/api/v1/status", headers=tag)
    assert after.status == 200
    [banned] = after.json()["banned"]
    assert (banned["member"], banned["reason"]) == ("00" * 20, "it sent a head with a forged signature")
    assert banned["text"].endswith("is blocked for another 60 min: it sent a head with a forged signature.")


async def test_routes_respond_without_a_coop(coop: LocalCoop) -> None:
    async with running_node(coop.add_node("Solo")) as node:
        body = await node.json("/api/v1/listings?q=x")
        assert (body["total"], body["listings"]) == (0, [])
        assert body["coverage"] == {
            "members": 0,
            "complete": 0,
            "stale": 0,
            "replica": "full",
            "not_replicated": 0,
        }
        status = await node.json("/api/v1/status")
        assert (status["coop"], status["coop_id"], status["block"], status["is_member"]) == (None, None, None, False)
        assert_problem(await node.get("/api/v1/members"), 409, "no_coop")
        assert_problem(await node.get(f"/api/v1/members/{own_id(node)}"), 409, "no_coop")
        assert_problem(await node.get("/api/v1/proposals"), 409, "no_coop")
        assert_problem(await node.get("/api/v1/proposals/" + "0" * 64), 409, "no_coop")
        assert_problem(await node.get(f"/api/v1/listings/{own_id(node)}/x"), 404, "not_found")
        assert_problem(await node.get("/coop/v1/genesis"), 404, "not_found")
        assert_problem(await node.get("/gossip/v1"), 409, "conflict")


# Invalid input


@pytest.mark.parametrize(
    ("path", "status", "kind"),
    [
        ("/api/v1/nothing", 404, "not_found"),
        ("/api/v2", 404, "not_found"),
        ("/api/v1/listings?limit=0", 400, "bad_input"),
        ("/api/v1/listings?limit=-1", 400, "bad_input"),
        ("/api/v1/listings?limit=101", 400, "bad_input"),
        ("/api/v1/listings?limit=1e1", 400, "bad_input"),
        ("/api/v1/listings?limit=", 400, "bad_input"),
        ("/api/v1/listings?limit=%D9%A1", 400, "bad_input"),
        ("/api/v1/listings?offset=9901", 400, "bad_input"),
        ("/api/v1/listings?offset=-1", 400, "bad_input"),
        ("/api/v1/listings?offset=" + "9" * 5000, 400, "bad_input"),
        ("/api/v1/listings?q=" + "a" * 501, 400, "bad_input"),
        ("/api/v1/listings?q=" + "a" * 100_000, 414, "uri_too_long"),
        ("/api/v1/members?limit=1001", 400, "bad_input"),
        ("/api/v1/proposals?offset=x", 400, "bad_input"),
        ("/api/v1/listings?q=%", 400, "bad_encoding"),
        ("/api/v1/listings?q=%zz", 400, "bad_encoding"),
        ("/api/v1/listings?q=%ff", 400, "bad_encoding"),
        ("/api/v1/listings?q=%ED%A0%80", 400, "bad_encoding"),  # half a surrogate pair
        ("/api/v1/listings?q=%C0%80", 400, "bad_encoding"),  # an overlong zero
        ("/api/v1/listings/%ff/x", 400, "bad_encoding"),
        ("/api/v1/listings/zz/x", 404, "not_found"),
        ("/api/v1/listings/" + "00" * 20 + "/x", 404, "not_found"),
        ("/api/v1/listings/" + "00" * 20 + "/", 404, "not_found"),
        ("/api/v1/members/" + "00" * 20, 404, "not_found"),
        ("/api/v1/members/" + "00" * 21, 404, "not_found"),
        ("/api/v1/members/%00", 404, "not_found"),
        ("/api/v1/proposals/" + "00" * 32, 404, "not_found"),
        ("/api/v1/proposals/ff", 404, "not_found"),
        ("/api/v1/proposals/" + "0%20" * 32, 404, "not_found"),
        ("/coop/v1/roster?after=-1", 400, "bad_input"),
        ("/coop/v1/nothing", 404, "not_found"),
        ("/gossip/v1", 400, "bad_request"),
    ],
)
async def test_invalid_request_returns_problem_details(
    solo_node: RunningNode, path: str, status: int, kind: str
) -> None:
    assert_problem(await solo_node.get(path), status, kind)


@pytest.mark.parametrize(
    "text", ["%00", "a%00b", "%01%1f", "%E2%80%AE", "%F0%9F%94%A8", "AND%20OR%20(%22*:", "+++", ""]
)
async def test_search_accepts_any_text(solo_node: RunningNode, text: str) -> None:
    await solo_node.publish(listing_record("s", "Saw"))
    assert (await solo_node.json(f"/api/v1/listings?q={text}"))["total"] in (0, 1)


@pytest.mark.parametrize("sku", ["%00", "a%00", "%0A", "%20x", "x" * 65, "x" * 5000, "%7F"])
async def test_invalid_sku_is_not_found(solo_node: RunningNode, sku: str) -> None:
    assert_problem(await solo_node.get(f"/api/v1/listings/{own_id(solo_node)}/{sku}"), 404, "not_found")


async def test_other_statement_id_is_not_a_proposal(solo_node: RunningNode) -> None:
    items = await solo_node.node.read(lambda tx: tx.gossip_items.list_by_kind(ItemKind.STATEMENT))
    assert_problem(await solo_node.get(f"/api/v1/proposals/{items[0].item_id.hex()}"), 404, "not_found")


async def test_oversized_or_malformed_body_is_rejected(solo_node: RunningNode) -> None:
    oversized = b"x" * (request_bodies.MAX_BODY_BYTES + 1)
    assert_problem(await post_application(solo_node, oversized, "application/msgpack"), 413, "too_large")
    assert_problem(await post_application(solo_node, b"\xc1", "application/msgpack"), 400, "malformed")


async def test_backdated_application_is_refused_once_its_invitation_has_expired(solo_node: RunningNode) -> None:
    context = solo_node.node.context
    fields = {"nonce": bytes(16), "until_ms": context.env.now_ms() - 1, "uses": 1}
    await solo_node.node.write(lambda tx: context.sign_statement(tx, statements.INVITATION, fields))
    stored = await solo_node.node.read(lambda tx: tx.gossip_items.list_statements(b"invitation"))
    invitation = next(item for item in stored if item.fields["nonce"] == fields["nonce"])
    application = statements.sign_statement(
        statements.APPLICATION,
        member_id=bytes(20),
        epoch=0,
        revision=1,
        coop_id=context.require_coop().coop_id,
        seed=bytes(32),
        fields={"invitation": invitation.slot, "name": "Dairy", "log": context.keys.identity_log},
    )
    body = encode([invitation.signed.to_bytes(), application.signed.to_bytes()])
    response = await post_application(solo_node, body, "application/msgpack")
    assert "no longer valid" in response.text


async def test_applications_reject_cross_site_content_types(solo_node: RunningNode) -> None:
    for kind in ("text/plain", "application/x-www-form-urlencoded", "multipart/form-data; boundary=x"):
        assert_problem(await post_application(solo_node, b"x", kind), 415, "unsupported_type")
    assert (await solo_node.request("OPTIONS", "/coop/v1/applications")).status == 405


# HTTP


async def test_etag_returns_304_until_data_changes(solo_node: RunningNode) -> None:
    await solo_node.publish(listing_record("s", "Saw"))
    paths = (*READ_PATHS, f"/api/v1/members/{own_id(solo_node)}", f"/api/v1/listings/{own_id(solo_node)}/s")
    tags = {path: (await solo_node.get(path)).headers["ETag"] for path in paths}
    for path, tag in tags.items():
        assert tag.startswith('W/"')
        again = await solo_node.get(path, headers={"If-None-Match": f'"other", {tag}'})
        assert (again.status, again.text, again.headers["ETag"]) == (304, "", tag)
    await solo_node.publish(listing_record("t", "Table saw"))
    for path, tag in tags.items():
        again = await solo_node.get(path, headers={"If-None-Match": tag})
        assert again.status == 200, path
        assert again.headers["ETag"] != tag
    assert (await solo_node.get(READ_PATHS[0], headers={"If-None-Match": "nonsense"})).status == 200


async def test_stock_change_is_visible_immediately(solo_node: RunningNode) -> None:
    await solo_node.publish(listing_record("s", "Saw"), stock_record("s", updated_at_ms=1, quantity_milli=1000))
    for quantity in range(5):
        await solo_node.perform(rpc(SetStock), sku="s", quantity_milli=quantity * 1000)
        item = await solo_node.json(f"/api/v1/listings/{own_id(solo_node)}/s")
        assert item["stock"][0]["quantity"] == str(quantity)


async def test_removed_listing_disappears(solo_node: RunningNode) -> None:
    await solo_node.publish(listing_record("s", "Saw"), listing_record("t", "Tin saw"))
    await solo_node.perform(rpc(RemoveListing), sku="s")
    assert_problem(await solo_node.get(f"/api/v1/listings/{own_id(solo_node)}/s"), 404, "not_found")
    await solo_node.wait_for_index()
    assert [item["sku"] for item in (await solo_node.json("/api/v1/listings?q=saw"))["listings"]] == ["t"]


async def test_head_requests_and_cors_headers(solo_node: RunningNode) -> None:
    for path in READ_PATHS:
        full = await solo_node.get(path)
        head = await solo_node.request("HEAD", path)
        assert (head.status, head.text) == (200, "")
        assert head.headers["Content-Type"] == full.headers["Content-Type"] == "application/json; charset=utf-8"
        assert head.headers["Content-Length"] == full.headers["Content-Length"]
        for response in (full, head, await solo_node.get(path + "?limit=x&offset=x")):
            assert response.headers["Access-Control-Allow-Origin"] == "*"
            assert response.headers["X-Content-Type-Options"] == "nosniff"
            assert response.headers["Content-Security-Policy"].startswith("default-src 'none'")
            assert response.headers["Server"] == "coopnode"
        preflight = await solo_node.request(
            "OPTIONS", path, headers={"Access-Control-Request-Headers": "if-none-match"}
        )
        assert preflight.status == 204
        assert preflight.headers["Access-Control-Allow-Headers"] == "If-None-Match"
        assert preflight.headers["Access-Control-Allow-Origin"] == "*"
        assert "Access-Control-Allow-Credentials" not in preflight.headers


async def test_concurrent_requests_get_the_same_result(solo_node: RunningNode) -> None:
    await solo_node.publish(*(listing_record(f"s{number}", f"Saw {number}") for number in range(50)))
    responses = await asyncio.gather(*(solo_node.json("/api/v1/listings?q=saw&limit=50") for _ in range(30)))
    names = [[item["sku"] for item in response["listings"]] for response in responses]
    assert all(skus == names[0] for skus in names)
    assert len(names[0]) == 50


async def test_search_works_with_a_small_record_cache(solo_node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(catalog_queries, "MAX_CACHED_LISTINGS", 3)
    await solo_node.publish(*(listing_record(f"s{number}", f"Saw {number}") for number in range(10)))
    for _ in range(2):
        body = await solo_node.json("/api/v1/listings?q=saw")
        assert sorted(item["sku"] for item in body["listings"]) == sorted(f"s{number}" for number in range(10))


async def test_websocket_authenticates_by_key_not_origin(solo_node: RunningNode) -> None:
    for origin in ("https://elsewhere.example", "null"):
        url = solo_node.url.replace("http", "ws", 1) + "/gossip/v1"
        async with solo_node.client.ws_connect(url, headers={"Origin": origin}) as socket:
            await socket.send_bytes(b"\xc1")
            kinds = [message.type async for message in socket]
        assert set(kinds) <= {aiohttp.WSMsgType.BINARY}
        assert socket.close_code is not None
    assert solo_node.node.gossiper.get_connections() == {}


async def test_failed_peer_connection_closes_only_its_socket(
    solo_node: RunningNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail(*_: Any) -> None:
        raise RuntimeError("on purpose")

    monkeypatch.setitem(solo_node.node.channel_listener.handlers, ChannelService.GOSSIP, fail)
    context = solo_node.node.context
    coop_id = context.require_coop().coop_id
    socket = await dial_channel(solo_node.client, solo_node.url, coop_id, ChannelService.GOSSIP, context.env)
    assert await socket.receive() is None
    await solo_node.json("/api/v1/status")


# Documentation


# Control socket


async def test_control_socket_serves_search(coop: LocalCoop) -> None:
    (shop,) = coop.create("Anna")
    shop.publish_records([listing_record("s", "Saw")])
    async with running_node(shop) as node:
        control = ControlOperations(node.node, ShutdownController())
        body = msgspec.to_builtins(await control.dispatch("search", {"text": "saw"}))
        assert [item["sku"] for item in body["listings"]] == ["s"]
        assert (await list_peers(node.node)).peers == []


async def test_wait_until_times_out() -> None:
    with pytest.raises(AssertionError, match="in time"):
        await wait_until(lambda: False, seconds=0.02)
