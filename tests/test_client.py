"""Tests for the HTTP client against a running node. The client blocks, so it runs in a thread."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from itertools import islice
from pathlib import Path
from typing import Any, TypeVar

import pytest

from coopnode.client import (
    ApiClient,
    CartEstimateRequest,
    CartItemInput,
    ChangeEventSchema,
    CheckoutRequest,
    CustomerInput,
    ListingSearchRequest,
    MoneyInput,
    OfferFilterRequest,
    OrderEventRequest,
    ProductSearchRequest,
    SellerOrderInput,
    client,
    transport,
)
from coopnode.common.errors import NodeError
from coopnode.node.governance.rpc_schemas import CreateProposal
from coopnode.node.server.api import endpoints
from tests.support.rpc import rpc
from tests.support.web_harness import LocalCoop, RunningNode, listing_record, running_node, stock_record

T = TypeVar("T")
SPECIAL_SKUS = ("..", "a/b c", "plain")


@pytest.fixture
async def node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[RunningNode]:
    monkeypatch.setattr(client, "RETRY_DELAY_S", 0.01)
    coop = LocalCoop(tmp_path)
    (shop,) = coop.create("Anna")
    shop.publish_records(
        [listing_record(f"s{number}", f"Nail {number} mm", price_minor=number, currency="EUR") for number in range(130)]
    )
    shop.publish_records(
        [
            *(listing_record(sku, "Hammer") for sku in SPECIAL_SKUS),
            stock_record("plain", updated_at_ms=1, quantity_milli=1_000),
        ]
    )
    async with running_node(shop) as found:
        yield found
    coop.close()


async def call_client(node: RunningNode, action: Callable[[ApiClient], T]) -> T:
    return await asyncio.to_thread(lambda: action(ApiClient(node.url, timeout_s=20)))


async def test_pagination_returns_every_result_once(node: RunningNode) -> None:
    assert len(await call_client(node, lambda api: list(api.search_listings(ListingSearchRequest(q="nail"))))) == 130
    query = ProductSearchRequest(q="nail", grouping="none", sort="price", price_from=5, limit=7)
    prices = await call_client(
        node, lambda api: [hit.listing.price.minor for hit in api.search_products(query) if hit.listing.price]
    )
    assert prices == sorted(prices) == list(range(5, 130))
    (first,) = await call_client(
        node, lambda api: list(islice(api.search_products(ProductSearchRequest(q="hammer", in_stock=1)), 1))
    )
    offers = await call_client(node, lambda api: api.get_offers(first.id, OfferFilterRequest(in_stock=1)))
    assert [offer.listing.sku for offer in offers.offers] == ["plain"]


async def test_single_resources_are_fetched_by_id(node: RunningNode) -> None:
    status = await call_client(node, lambda api: api.get_status())
    for sku in SPECIAL_SKUS:
        assert (await call_client(node, lambda api, sku=sku: api.get_listing(status.member, sku))).sku == sku  # type: ignore[misc]
    assert (await call_client(node, lambda api: api.get_member(status.member))).name == "Anna"
    assert [member.name for member in await call_client(node, lambda api: list(api.list_members()))] == ["Anna"]
    poll = await node.perform(rpc(CreateProposal), title="Van", window_ms=60_000)
    assert [proposal.title for proposal in await call_client(node, lambda api: list(api.list_proposals()))] == ["Van"]
    assert (await call_client(node, lambda api: api.get_proposal(poll["id"]))).proposer_name == "Anna"


async def test_cart_is_estimated_ordered_and_cancelled(node: RunningNode) -> None:
    member = (await call_client(node, lambda api: api.get_status())).member
    items = (CartItemInput(member=member, sku="s30", quantity=2),)
    (part,) = (await call_client(node, lambda api: api.estimate_cart(CartEstimateRequest(items=items)))).seller_carts
    assert part.total is not None
    order = SellerOrderInput(member=member, items=items, max_total=MoneyInput(minor=part.total.minor, currency="EUR"))
    checkout = CheckoutRequest(orders=(order,), customer=CustomerInput(name="Gil"))
    result = await call_client(node, lambda api: api.check_out(checkout))
    assert result.orders[0].status == "accepted"
    cancel = OrderEventRequest(order=result.orders[0].id, action="cancel")
    await call_client(node, lambda api: api.submit_order_event(result.access_token, cancel))
    assert (await call_client(node, lambda api: api.get_orders(result.access_token))).orders[0].status == "canceled"


async def test_response_cache_is_bounded(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(transport, "MAX_CACHED_RESPONSES", 2)

    def fill_cache(api: ApiClient) -> list[str]:
        for _ in range(2):
            api.get(endpoints.STATUS)
            api.get(endpoints.POLICY)
            api.get(endpoints.CHARTER)
        api.get(endpoints.CHARTER)
        return list(api._cache)

    assert len(await call_client(node, fill_cache)) == 2


async def test_errors_carry_the_servers_problem_details(node: RunningNode) -> None:
    with pytest.raises(NodeError, match="Product not found") as caught:
        await call_client(node, lambda api: api.get_listing("00" * 20, "x"))
    assert (caught.value.status, caught.value.code) == (404, "not_found")
    for url, code in (("http://127.0.0.1:1", "unreachable"), ("file:///etc/passwd", "bad_input")):
        with pytest.raises(NodeError) as caught:
            ApiClient(url).get_status()
        assert caught.value.code == code
    with pytest.raises(NodeError, match="Check that the URL points to a node"):
        await asyncio.to_thread(lambda: ApiClient(node.url + "/nowhere").get_status())


async def test_export_resumes_after_disconnect(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    real_lines = transport.HttpTransport.iter_lines
    connections = 0

    def lines(self: ApiClient, url: str) -> Any:
        nonlocal connections
        connections += 1
        yield from islice(real_lines(self, url), 50)
        if connections < 4:
            raise ConnectionResetError

    monkeypatch.setattr(transport.HttpTransport, "iter_lines", lines)
    skus = await call_client(node, lambda api: [hit.sku for hit in api.export_listings()])
    assert len(skus) == len(set(skus)) == 133


async def test_change_stream_resumes_after_disconnect(node: RunningNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coopnode.node.server.api.streams.HEARTBEAT_INTERVAL_S", 0.05)
    loop = asyncio.get_running_loop()
    received = asyncio.Queue[ChangeEventSchema]()

    def listen() -> None:
        for change in ApiClient(node.url, timeout_s=20).stream_changes(
            f"{node.node.recent_changes.run_id}.{node.node.recent_changes.last_number}"
        ):
            loop.call_soon_threadsafe(received.put_nowait, change)
            if change.sku == "last":
                return

    listening = asyncio.create_task(asyncio.to_thread(listen))
    async with asyncio.timeout(30):
        for sku in ("a", "b", "last"):
            await node.publish(listing_record(sku, "New"))
            assert (await received.get()).sku == sku
            node.node.recent_changes.is_closed = True  # the node closes the stream
            await asyncio.sleep(0.1)
            node.node.recent_changes.is_closed = False
        await listening


async def test_retries_are_limited(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client, "RETRY_DELAY_S", 0)
    with pytest.raises(NodeError, match="Cannot connect to the node"):
        next(ApiClient("http://127.0.0.1:1").stream_changes())
    error = ConnectionResetError("on purpose")
    tries = 0
    while tries < client._MAX_RETRIES:
        tries = client._wait_for_retry(tries, error)
    with pytest.raises(NodeError, match="Lost the connection"):
        client._wait_for_retry(tries, error)
