"""Tests for queries forwarded by partial replicas: only verified results are shown."""

from __future__ import annotations

import asyncio
import gzip
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec
import pytest
from aiohttp import web
from msgspec import structs
from msgspec.structs import replace

from coopnode.node.catalog.forwarded_searches import blur_location
from coopnode.node.catalog.models import ListingHit, ListingHits, SearchLocation, SearchQuery
from coopnode.node.catalog.proofs import RecordProver
from coopnode.node.catalog.search_service import SearchService
from coopnode.node.catalog.visibility import CatalogVisibility
from coopnode.node.p2p import query_forwarding
from coopnode.node.p2p.dialer import load_peer_addresses
from coopnode.node.p2p.peer_client import LISTINGS_PATH, SEARCH_PATH, PeerClient, TunnelResponse, TunnelTarget
from coopnode.node.p2p.query_forwarding import ListingKey, QueryForwarder, VerifiedListing
from coopnode.node.runtime.rpc_schemas import GetStatus
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import head as catalog_head
from coopnode.protocol.catalog import proof, proved_records, records, trie
from coopnode.protocol.catalog.head import StreamVersion
from coopnode.protocol.catalog.proved_records import ProvedRecord
from coopnode.protocol.catalog.records import LISTING, STOCK
from coopnode.protocol.crypto import signing
from coopnode.protocol.limits import MAX_PROVED_BYTES
from tests.support.network import LiveCluster, LiveNode, run_canary, run_cluster, wait_until
from tests.support.partial_replicas import NAILS, get, publish, run_shops, wait_until_searchable
from tests.support.rpc import rpc
from tests.support.tunnels import run_tunnel_canary


def without_ages(value: Any) -> Any:
    """Remove the fields in which two nodes' responses may differ."""
    if isinstance(value, dict):
        return {key: without_ages(item) for key, item in value.items() if key not in ("age_s", "coverage", "is_stale")}
    return list(map(without_ages, value)) if isinstance(value, list) else value


async def test_light_node_answers_like_a_full_node_without_storing_listings(tmp_path: Path) -> None:
    async with run_shops(tmp_path) as (_, anna, bert, cleo):
        await publish(anna, "H-3", "Sledge hammer, 3 kg", 4_500)
        await publish(cleo, "H-9", "Sledge Hammer 3000 g", 3_900)
        for live_node, author in ((anna, cleo), (cleo, anna), (bert, anna)):
            await wait_until_searchable(live_node, author)
        _, result = await get(bert, "/api/v1/products", q="sledge hammer")
        (product,) = result["products"]
        assert (product["offer_count"], product["lowest_price"]["minor"], result["note"]) == (2, 3_900, "")
        assert (result["coverage"]["replica"], result["coverage"]["not_replicated"]) == ("light", 2)
        for path in (
            "/api/v1/listings?q=nails",
            "/api/v1/listings?q=hammer&sort=price&price_to=5000",
            "/api/v1/products?q=hammer&facets=1&price_to=5000",
            f"/api/v1/products/{product['id']}",
            f"/api/v1/listings/{anna.context.member_id.hex()}/H-1",
            "/api/v1/suggestions?q=sled",
            "/api/v1/categories",
            "/api/v1/products/5",
        ):
            assert without_ages(list(await get(bert, path))) == without_ages(list(await get(anna, path))), path
        assert await bert.node.read(lambda tx: tx.catalogs.count_records(LISTING)) == 0


async def test_cached_listing_is_dropped_when_its_seller_publishes(tmp_path: Path) -> None:
    async with run_shops(tmp_path) as (_, anna, bert, _):
        path = f"/api/v1/listings/{anna.context.member_id.hex()}/H-1"
        assert [(await get(bert, path))[1]["price"]["minor"] for _ in range(2)] == [4_248, 4_248]
        assert bert.node.forwarder.counts["forwarded"] == 1
        await publish(anna, "H-1", "Claw hammer", 5_000)
        await wait_until_searchable(bert, anna)
        assert (await get(bert, path))[1]["price"]["minor"] == 5_000


async def test_filters_that_an_older_node_ignores_are_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    answer = SearchService.answer
    monkeypatch.setattr(
        SearchService, "answer", lambda self, tx, search: answer(self, tx, structs.replace(search, query=None))
    )
    async with run_shops(tmp_path) as (_, _, bert, _):
        assert (await get(bert, "/api/v1/listings?q=hammer&price_to=1"))[0] == 503
        assert (await get(bert, "/api/v1/listings?q=hammer"))[1]["listings"]


def test_forwarded_location_is_rounded() -> None:
    query = SearchQuery(near=SearchLocation(525_163_210, -133_777_040, 5_000))
    assert blur_location(query).near == SearchLocation(525_200_000, -133_800_000, 5_000)


async def test_product_pagination_works_when_forwarded(tmp_path: Path) -> None:
    async with run_shops(tmp_path) as (_, anna, bert, cleo):
        for number in range(5):
            await publish(anna, f"B-{number}", f"Hexagon bolt M8 x {number + 20}0 mm", 100 + number)
        for live_node in (bert, cleo):
            await wait_until_searchable(live_node, anna)
        seen = []
        cursor = ""
        for _ in range(4):
            _, result = await get(bert, "/api/v1/products", q="bolt", limit=2, cursor=cursor)
            seen += [entry["listing"]["sku"] for entry in result["products"]]
            cursor = result["cursor"]
            if not cursor:
                break
        assert sorted(seen) == [f"B-{number}" for number in range(5)]


async def test_light_node_proves_listing_presence_and_absence(tmp_path: Path) -> None:
    async with run_shops(tmp_path) as (_, anna, bert, _):
        path = f"/api/v1/listings/{anna.context.member_id.hex()}/"
        status, result = await get(bert, path, sku=NAILS)
        assert (status, result["title"], result["price"]["minor"]) == (200, "Nails, 50 mm", 250)
        assert (await get(bert, path, sku="unheard-of"))[0] == 404
        status, body = await get(bert, "/api/v1/proved/listing", member=anna.context.member_id.hex(), sku=NAILS)
        assert status == 200
        for row in proved_records.decode_proved_records(body).rows:
            row.verify()
        status, body = await get(bert, "/api/v1/proved/listings", q="nails")
        assert len(proved_records.decode_proved_records(body).rows) == 4


async def test_scoped_node_forwards_only_out_of_scope_queries(tmp_path: Path) -> None:
    settings = {"replica": "scoped", "replica_members": ("anna",)}
    async with run_shops(tmp_path, **settings) as (_, anna, bert, cleo):
        await wait_until(lambda: anna.context.member_id in bert.get_roots(), "for anna's catalog")
        path = f"/api/v1/listings/{anna.context.member_id.hex()}/H-1"
        await wait_until(lambda: bert.context.database.read(_has_listing, anna), "for anna's listings")
        status, result = await get(bert, path)
        assert (status, bert.node.forwarder.counts) == (200, {})
        status, result = await get(bert, f"/api/v1/listings/{cleo.context.member_id.hex()}/S-1")
        assert (status, result["title"], bert.node.forwarder.counts["answered"]) == (200, "Steel nails", 1)
        assert (await get(bert, "/api/v1/listings", q="nails"))[1]["total"] == 2


def _has_listing(tx: Transaction, author: LiveNode) -> bool:
    return tx.catalogs.get(author.context.publisher.stream, LISTING, b"H-1") is not None


async def test_search_is_forwarded_only_to_full_replicas(tmp_path: Path) -> None:
    async with run_cluster(tmp_path) as cluster:
        light: dict[str, Any] = {"replica": "light"}
        anna, bert, cleo = await cluster.create_coop("anna", "bert", "cleo", settings={"bert": light, "cleo": light})
        await publish(cleo, "S-1", "Steel nails", 999)
        await wait_until(
            lambda: anna.get_frontier() == bert.get_frontier() == cleo.get_frontier(), "for equal frontiers"
        )
        await wait_until_searchable(bert, cleo)
        await cluster.stop("anna")
        _, result = await get(bert, "/api/v1/listings", q="nails")
        assert (result["total"], bool(result["note"])) == (0, True), "cleo is also light and is not queried"
        assert cleo.node.forwarder.counts == {}
        path = f"/api/v1/listings/{cleo.context.member_id.hex()}/S-1"
        _, result = await get(bert, path)
        assert result["title"] == "Steel nails", "every node stores its own catalog"


# Byzantine upstream nodes


@dataclass
class ForgedResponse:
    """A response body built from tampered rows."""

    rows: list[ProvedRecord]

    def encode(self) -> bytes:
        return proved_records.encode_proved_records(len(self.rows), self.rows)


def get_proved_rows(live_node: LiveNode, author: LiveNode, sku: str) -> list[ProvedRecord]:
    rows = live_node.context.database.read(
        lambda tx: RecordProver(tx, CatalogVisibility(None)).prove_listing(author.context.member_id, sku)
    )
    assert rows is not None
    return rows


@asynccontextmanager
async def impersonate(
    cluster: LiveCluster, name: str, handler: Callable[[web.Request], Awaitable[web.StreamResponse]]
) -> AsyncIterator[None]:
    """Stop a node and serve `handler` at its address with its keys, as a malicious member would."""
    context = cluster[name].context
    port = int(cluster[name].node.url.rsplit(":", 1)[1])
    await cluster.stop(name)
    async with run_tunnel_canary(context, handler, port=port):
        yield


def respond_with(body: bytes) -> Callable[[web.Request], Awaitable[web.StreamResponse]]:
    async def handler(_: web.Request) -> web.StreamResponse:
        return web.Response(body=body, content_type="application/msgpack")

    return handler


def accept_unverified(
    _: Transaction, __: Any, data: bytes, requested: list[ListingKey]
) -> tuple[dict[ListingKey, VerifiedListing], list[Any]]:
    """Accept a response without verifying it."""
    rows = proved_records.decode_proved_records(data).rows
    return {requested[0]: VerifiedListing(rows[0], rows[1], is_stale=False)}, []


def respond_to_search(hits: list[ListingKey], body: bytes) -> Callable[[web.Request], Awaitable[web.StreamResponse]]:
    """Return a handler that finds *hits*, and answers each request for listings with *body*."""
    answer = msgspec.msgpack.encode(ListingHits(len(hits), tuple(ListingHit(*key, 1.0) for key in hits)))

    async def handler(request: web.Request) -> web.StreamResponse:
        return await respond_with(answer if request.path == SEARCH_PATH else body)(request)

    return handler


async def build_forgeries(
    cluster: LiveCluster, anna: LiveNode, cleo: LiveNode
) -> dict[str, tuple[bytes, dict[str, Any], str]]:
    """Return case name to (response body, price shown if accepted, rejection reason)."""
    rows = get_proved_rows(cleo, anna, "H-1")
    cheap = records.encode_record(LISTING, b"H-1", {"title": "Claw hammer", "price_minor": 1, "currency": "EUR"})
    theirs = get_proved_rows(cleo, cleo, "S-1")
    # A fabricated catalog under a head that anna did not sign.
    entries = trie.make_entries([(b"H-1", cheap)])
    state = {LISTING: trie.summarize_entries(entries)}
    body = catalog_head.encode_head_body(
        stream=rows[0].head.stream,
        version=StreamVersion(0, rows[0].head.version.rev + 1),
        instance=b"the liar",
        prev=catalog_head.ZERO_HASH,
        state_root=trie.compute_state_root(state),
        record_count=1,
        record_bytes=state[LISTING].size,
    )
    forged = signing.sign_object(
        catalog_head.HEAD_DOMAIN, anna.context.require_coop().coop_id, body, cleo.context.keys.signing_seed
    )
    head = catalog_head.decode_head(forged.to_bytes())
    inclusion = proof.build_record_proof(state, LISTING, b"H-1", lambda _: entries, lambda _: state[LISTING])
    absent = proof.build_record_proof(state, STOCK, b"H-1\0", lambda _: b"", lambda _: trie.EMPTY_SUMMARY)
    fabricated = [
        ProvedRecord(head, LISTING, b"H-1", cheap, inclusion),
        ProvedRecord(head, STOCK, b"H-1\0", None, absent),
    ]
    for row in fabricated:
        row.verify()  # only the signature is invalid
    return {
        "altered price": (
            ForgedResponse([replace(rows[0], value=cheap), rows[1]]).encode(),
            {"minor": 1},
            "proof_mismatch",
        ),
        "other member's record": (ForgedResponse(theirs).encode(), {"minor": 999}, "proof_mismatch"),
        "forged head": (ForgedResponse(fabricated).encode(), {"minor": 1}, "bad_signature"),
        "other member's proof": (
            ForgedResponse([replace(row, head=rows[0].head) for row in theirs]).encode(),
            {"minor": 999},
            "proof_mismatch",
        ),
    }


@pytest.mark.parametrize("checks", [True, False])
@pytest.mark.parametrize("name", ["altered price", "other member's record", "forged head", "other member's proof"])
async def test_forged_response_is_dropped_and_next_node_queried(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, checks: bool
) -> None:
    if not checks:
        monkeypatch.setattr(query_forwarding, "verify_listings", accept_unverified)
    async with run_shops(tmp_path) as (cluster, anna, bert, cleo):
        body, forged_price, reason = (await build_forgeries(cluster, anna, cleo))[name]
        async with impersonate(cluster, "anna", respond_with(body)):
            status, result = await get(bert, f"/api/v1/listings/{anna.context.member_id.hex()}/H-1")
            assert status == 200
            if checks:
                assert result["price"]["minor"] == 4_248
                assert bert.get_rejections()[reason] >= 1
                assert bert.node.forwarder.counts["unusable"] == 1
            else:
                assert result["price"]["minor"] == forged_price["minor"], "without verification the forgery is accepted"


@pytest.mark.parametrize("checks", [True, False])
async def test_stale_response_is_not_treated_as_current(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, checks: bool
) -> None:
    if not checks:
        monkeypatch.setattr(query_forwarding, "verify_listings", accept_unverified)
    async with run_shops(tmp_path) as (cluster, anna, bert, cleo):
        old = {sku: ForgedResponse(get_proved_rows(cleo, anna, sku)).encode() for sku in ("H-1", NAILS)}

        async def replay(request: web.Request) -> web.StreamResponse:
            return await respond_with(old["H-1" if b"H-1" in await request.read() else NAILS])(request)

        await publish(anna, "H-1", "Claw hammer", 5_000)
        for live_node in (bert, cleo):
            await wait_until_searchable(live_node, anna)
        await wait_until(lambda: cleo.get_roots() == anna.get_roots(), "for the new price")
        path = f"/api/v1/listings/{anna.context.member_id.hex()}/H-1"
        async with impersonate(cluster, "anna", replay):
            _, result = await get(bert, path)
            assert result["price"]["minor"] == (5_000 if checks else 4_248)
            if checks:
                assert result["is_stale"] is False
                await cluster.stop("cleo")
                _, result = await get(bert, f"/api/v1/listings/{anna.context.member_id.hex()}/", sku=NAILS)
                assert (result["price"]["minor"], result["is_stale"]) == (250, True), "a flagged fallback"


@pytest.mark.parametrize("checks", [True, False])
async def test_search_omits_unverifiable_results(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, checks: bool) -> None:
    if not checks:
        monkeypatch.setattr(ProvedRecord, "verify", lambda _: None)
    async with run_shops(tmp_path) as (cluster, anna, bert, cleo):
        nails = get_proved_rows(cleo, anna, NAILS)
        hammer = get_proved_rows(cleo, anna, "H-1")
        cheap = records.encode_record(LISTING, b"H-1", {"title": "Claw hammer", "price_minor": 1, "currency": "EUR"})
        body = ForgedResponse([*nails, replace(hammer[0], value=cheap), hammer[1]]).encode()
        await cluster.stop("cleo")
        hits = [(anna.context.member_id, sku) for sku in (NAILS, "H-1")]
        async with impersonate(cluster, "anna", respond_to_search(hits, body)):
            _, result = await get(bert, "/api/v1/listings")
            prices = [entry["price"]["minor"] for entry in result["listings"]]
            if checks:
                assert prices == [250]
                assert bert.get_rejections()["proof_mismatch"] == 1
            else:
                assert prices == [250, 1], "without verification the forgery is accepted"


async def test_stock_and_listing_must_come_from_the_same_head(tmp_path: Path) -> None:
    async with run_shops(tmp_path) as (cluster, anna, bert, cleo):
        old = get_proved_rows(cleo, anna, "H-1")
        await publish(anna, "H-1", "Claw hammer", 5_000)
        await wait_until(lambda: cleo.get_roots() == anna.get_roots(), "for the new price")
        new = get_proved_rows(cleo, anna, "H-1")
        nails = get_proved_rows(cleo, anna, NAILS)
        await cluster.stop("cleo")
        hits = [(anna.context.member_id, sku) for sku in (NAILS, "H-1")]
        handler = respond_to_search(hits, ForgedResponse([*nails, new[0], old[1]]).encode())
        async with impersonate(cluster, "anna", handler):
            _, result = await get(bert, "/api/v1/listings")
            assert [entry["sku"] for entry in result["listings"]] == [NAILS]
            status, _ = await get(bert, f"/api/v1/listings/{anna.context.member_id.hex()}/H-1")
            assert status == 503


async def _redirect(request: web.Request) -> web.StreamResponse:
    raise web.HTTPFound(f"http://127.0.0.1:1/{request.path}")


async def _hang(_: web.Request) -> web.StreamResponse:
    await asyncio.sleep(60)
    return web.Response()


async def _send_gzip_bomb(_: web.Request) -> web.StreamResponse:
    return web.Response(body=gzip.compress(bytes(10_000_000)), headers={"Content-Encoding": "gzip"})


@pytest.mark.parametrize(
    "handler",
    [
        respond_with(b"nonsense"),
        respond_with(bytes(MAX_PROVED_BYTES + 1)),
        respond_with(b""),
        _redirect,
        _hang,
        _send_gzip_bomb,
    ],
    ids=["nonsense", "too long", "empty", "elsewhere", "silence", "compressed"],
)
async def test_unusable_response_falls_back_to_next_node(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    handler: Callable[[web.Request], Awaitable[web.StreamResponse]],
) -> None:
    if handler is _hang:
        monkeypatch.setattr(query_forwarding, "REQUEST_TIMEOUT_S", 1.5)
    async with run_shops(tmp_path) as (cluster, anna, bert, _), impersonate(cluster, "anna", handler):
        status, result = await get(bert, f"/api/v1/listings/{anna.context.member_id.hex()}/H-1")
        assert (status, result["title"]) == (200, "Claw hammer")
        assert bert.node.forwarder.counts["unusable"] == 1


@pytest.mark.parametrize("own_url", ["https://bert.example", "http://127.0.0.1:8420"])
async def test_forwarding_obeys_address_policy(tmp_path: Path, own_url: str) -> None:
    """A contact statement cannot make a public node call its own host. A single-machine co-op may."""
    async with run_shops(tmp_path) as (cluster, anna, bert, _), run_canary() as server:
        anna_id = anna.context.member_id
        await cluster.stop("cleo")
        await anna.run_operation(_announce_url, url=f"http://127.0.0.1:{server.port}")
        await wait_until(lambda: bert.get_frontier() == anna.get_frontier(), "for the new address")
        await cluster.stop("anna")
        await bert.node.write(lambda tx: tx.connection.execute("DELETE FROM peer_addresses").rowcount)
        before = server.calls
        async with PeerClient(bert.context, own_url) as client:
            assert await QueryForwarder(bert.node, client).fetch_listings([(anna_id, "H-1")]) == {}
        assert (server.calls > before) is own_url.startswith("http:")


def _announce_url(tx: Transaction, context: Any, *, url: str) -> Any:
    context.publish_contact(tx, [url])


async def test_pending_forwarded_queries_are_bounded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(query_forwarding, "MAX_PENDING_QUERIES", 2)
    monkeypatch.setattr(query_forwarding, "QUERY_TIMEOUT_S", 1.0)
    async with run_shops(tmp_path) as (cluster, anna, bert, _):
        anna_id = anna.context.member_id
        await cluster.stop("cleo")
        async with impersonate(cluster, "anna", _hang):
            tasks = [asyncio.create_task(bert.node.forwarder.fetch_listings([(anna_id, "H-1")])) for _ in range(5)]
            assert await asyncio.gather(*tasks) == [{}] * 5
            assert bert.node.forwarder.counts == {"forwarded": 2, "too_many": 3, "timed_out": 2, "unanswered": 2}


async def test_full_node_forwards_nothing(tmp_path: Path) -> None:
    async with run_shops(tmp_path) as (_, anna, bert, cleo):
        _, result = await get(cleo, "/api/v1/listings", q="nails")
        assert result["total"] == 2
        status, _ = await get(cleo, f"/api/v1/listings/{anna.context.member_id.hex()}/unheard-of")
        assert status == 404
        assert cleo.node.forwarder.counts == {}
        assert bert.node.context.is_member
        result = cleo.context.database.read(rpc(GetStatus), cleo.context)
        replication = result["replication"]
        assert (replication["mode"], replication["complete_catalogs"], replication["other_members"]) == ("full", 2, 2)


async def test_forwarded_queries_are_validated_and_not_forwarded_again(tmp_path: Path) -> None:
    """Otherwise two partial replicas could pass a query back and forth."""
    async with run_shops(tmp_path) as (_, anna, bert, cleo):

        async def post(live_node: LiveNode, path: str, body: Any) -> TunnelResponse:
            addresses = await cleo.node.read(load_peer_addresses)
            address = next(row for row in addresses if row.member_id == live_node.context.member_id)
            target = TunnelTarget(address, cleo.context.require_coop().coop_id, live_node.context.member_id)
            data = msgspec.msgpack.encode(body)
            return await cleo.node.peer_client.request(target, path, data, max_bytes=MAX_PROVED_BYTES, timeout_s=30)

        response = await post(bert, LISTINGS_PATH, {"listings": [[anna.context.member_id, "H-1"]]})
        assert proved_records.decode_proved_records(response.body).rows == ()
        assert (await post(bert, SEARCH_PATH, {"search": {"kind": "categories"}, "hidden": []})).status == 503
        assert bert.node.forwarder.counts == {}
        hostile_queries: list[dict[str, Any]] = [
            {"limit": -5},
            {"limit": 2**63},
            {"price_from": 2**64 - 1, "price_to": -(2**63)},
            {"near": {"lat_e7": 2**62, "lon_e7": -(2**62), "within_m": -1}, "sort": "distance"},
            {"seller": b"x", "cursor": "?"},
            {"text": "nails " * 30_000},
            {"sort": "cheapest"},
        ]
        for query in hostile_queries:
            search = {"kind": "products", "query": query, "merge_equivalent": True}
            assert (await post(anna, SEARCH_PATH, {"search": search, "hidden": []})).status in (200, 400), query
