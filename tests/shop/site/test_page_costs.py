"""What a page costs must not grow with the co-op or with the shop's past orders."""

from __future__ import annotations

import gzip
import re
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from contextvars import ContextVar
from dataclasses import dataclass, field
from html import unescape
from itertools import permutations
from pathlib import Path
from typing import Any
from unittest.mock import Mock, patch

import jinja2
import pytest
from aiohttp import web
from msgspec import structs

from benchmarks.coop_builder import store_catalog
from coopnode.common.features import get_modules
from coopnode.node.catalog.product_identity import compute_product_id
from coopnode.node.catalog.queries import CatalogCache
from coopnode.node.server.app import create_app
from coopnode.node.state import keystore, local_coop_state
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction, database
from coopnode.protocol.durations import HOUR_MS
from coopnode.shop.orders.tables.orders import OrderFilter, OrderRow, OrderTable
from coopnode.shop.site import warm_up
from coopnode.shop.site.template_cache import TemplateCache
from tests.support.admin_session import log_in_admin
from tests.support.guest_browser import GuestBrowser
from tests.support.sample_coop import product_records, profile_record
from tests.support.web_harness import LocalCoop, MemberNode, RunningNode, running_node, wait_until

pytestmark = [pytest.mark.on_file, pytest.mark.self_hosted]

MAX_STATEMENTS = 150
MAX_PAGE_BYTES = 100_000
STEPS_PER_CALLBACK = 100
GTIN = "4006381333931"
PRODUCT_PATH = f"/product/{compute_product_id('', None, GTIN)}"
VERIFIER_PATH = "/verify"
"""A program that buyers save and can read, so it is not minified. It fits the limit as it is sent, compressed."""


@dataclass
class RequestCost:
    statements: list[str] = field(default_factory=list)
    steps: int = 0
    """Instructions of SQLite's virtual machine."""


@pytest.fixture
def costs(monkeypatch: pytest.MonkeyPatch) -> list[RequestCost]:
    """Record the database work of each request, without that of background tasks."""
    costs: list[RequestCost] = []
    current = ContextVar[RequestCost]("cost")
    connect = database._connect
    handle = web.Application._handle

    def count_steps() -> None:
        current.get(RequestCost()).steps += STEPS_PER_CALLBACK

    def connect_traced(*args: Any, **kwargs: Any) -> sqlite3.Connection:
        connection = connect(*args, **kwargs)
        connection.set_trace_callback(lambda sql: current.get(RequestCost()).statements.append(sql))
        connection.set_progress_handler(count_steps, STEPS_PER_CALLBACK)
        return connection

    async def handle_traced(app: web.Application, request: web.Request) -> web.StreamResponse:
        costs.append(RequestCost())
        current.set(costs[-1])
        return await handle(app, request)

    monkeypatch.setattr(database, "_connect", connect_traced)
    monkeypatch.setattr(web.Application, "_handle", handle_traced)
    # Each reader has its own caches, so counts would depend on which one answers.
    monkeypatch.setattr("coopnode.node.runtime.node_runtime.READER_THREADS", 1)
    return costs


@pytest.fixture
def shop(tmp_path: Path, costs: list[RequestCost]) -> Iterator[MemberNode]:
    with closing(LocalCoop(tmp_path)) as coop:
        (shop,) = coop.create("Mill")
        shop.publish_records(product_records("pen", "Yellow pen", 199, gtin=GTIN))
        shop.context.write(lambda tx: list(map(tx.modules.enable, get_modules().values())))
        yield shop


def add_members(
    tx: Transaction, context: NodeContext, count: int, pen: str = "Yellow pen", without_gtin: int = 0
) -> None:
    """Add founders beyond the charter's limit. Each has a place, a product of their own and one that all sell."""
    coop = context.require_coop()
    all_keys = [keystore.generate_keys(context.env.random_bytes)[0] for _ in range(count)]
    founders = (*coop.genesis.founders, *(keys.identity for keys in all_keys))
    names = {founder.member_id: f"Village Shop {number}" for number, founder in enumerate(founders)}
    genesis = structs.replace(coop.genesis, founders=founders, founder_names=names)
    context.ingest.coop = local_coop_state.coop_from_genesis(genesis)
    for number, keys in enumerate(all_keys):
        deltas: dict[str, dict[bytes, bytes]] = {}
        code: dict[str, Any] = {"gtin": GTIN} if number < count - without_gtin else {}
        for collection, key, value in (
            profile_record(names[keys.identity.member_id], 470_000_000 + 10_000 * number),
            *product_records("pen", pen, 200 + number, **code),
            *product_records("flour", f"Wheat flour {number + 100} g", 300, category=["Flour"]),
        ):
            deltas.setdefault(collection, {})[key] = value
        store_catalog(tx, context, keys, coop.coop_id, deltas)


def list_fixed_paths(node: RunningNode) -> list[str]:
    """Return every path without parameters."""
    routes = create_app(node.node).router.routes()
    patterns = {route.resource.canonical for route in routes if route.resource and route.method == "GET"}
    return sorted(path for path in patterns if "{" not in path and not path.startswith("/api/"))


def list_detail_paths(node: RunningNode) -> list[str]:
    member = node.node.context.member_id.hex()
    return [
        "/?q=flour",
        "/?q=flour&near=47.1,8.3",
        "/?q=flour&near=Village",
        "/category/food",
        PRODUCT_PATH,
        f"/listing/{member}/pen",
        f"/members/{member}",
        f"/members/{member}/terms",
    ]


@pytest.mark.parametrize("member_count", [10, 1_000])
async def test_no_page_grows_with_the_coop(shop: MemberNode, costs: list[RequestCost], member_count: int) -> None:
    shop.context.write(add_members, shop.context, member_count - 1)
    statements = {}
    sizes = {}
    async with running_node(shop, index_timeout_s=120) as node:
        session = await log_in_admin(node)
        await wait_until(lambda: not node.node.indexer.index.unranked_count)
        guest = GuestBrowser(node)
        line = shop.context.member_id.hex(), "pen", 1
        guest_paths = [await guest.buy(line), "/cart", "/cart/checkout", "/goal"]
        await guest.add_to_cart(line)
        (sale,) = await node.node.read(lambda tx: tx.table(OrderTable).search(OrderFilter("seller")))
        required = [*guest_paths, *list_detail_paths(node), f"/admin/orders/{sale.thread_id.hex()}"]
        for path in dict.fromkeys([*list_fixed_paths(node), *required]):
            # As after a new block, nothing that was read about members is valid any more.
            node.node.catalog_cache = CatalogCache()
            await node.node.write(lambda tx: tx.meta.set_int("requests", len(costs)))
            response = await (guest if path in guest_paths else session).get(path)
            assert response.status < 500, path
            if response.status == 200 and response.headers["Content-Type"].startswith("text/html"):
                statements[path] = len(costs[-1].statements)
                body = response.text.encode()
                sizes[path] = len(gzip.compress(body, 1) if path == VERIFIER_PATH else body)
    assert len(statements) > 80
    assert [path for path in required if not statements.get(path)] == []
    assert {path: count for path, count in statements.items() if count > MAX_STATEMENTS} == {}
    assert {path: size for path, size in sizes.items() if size > MAX_PAGE_BYTES} == {}


def add_orders(tx: Transaction, context: NodeContext, ages: range) -> None:
    """Add a sale for every hour of age. The latest 30 are open, and those of the last week still have a guest."""
    for age in ages:
        time_ms = context.env.now_ms() - age * HOUR_MS
        is_open = age < 30
        sale = OrderRow(
            thread_id=age.to_bytes(16),
            side="seller",
            member_id=context.member_id,
            status="accepted" if is_open else "completed",
            number=str(age),
            title="Flour",
            total_minor=300,
            currency="EUR",
            next_action="shipment" if is_open else "",
            created_at_ms=time_ms,
            updated_at_ms=time_ms,
        )
        tx.table(OrderTable).save(sale)
        if age < 7 * 24:
            tx.table(OrderTable).save(structs.replace(sale, side="guest", cart_id=sale.thread_id, next_action=""))


async def test_past_orders_do_not_slow_down_the_admin(shop: MemberNode, costs: list[RequestCost]) -> None:
    lists = ("", "?status=needs_action", "?status=open", "?status=closed", "?sort=-total", "?days=7", "?page=2")
    steps: dict[str, list[int]] = {path: [] for path in ("/admin", *(f"/admin/orders{query}" for query in lists))}
    async with running_node(shop) as node:
        session = await log_in_admin(node)
        for ages in (range(5_000), range(5_000, 50_000)):
            await node.node.write(add_orders, shop.context, ages)
            for path, counts in steps.items():
                assert (await session.get(path)).status == 200
                counts.append(costs[-1].steps)
        last_counted = (await session.get("/admin/orders?page=20")).text
    assert {path: counts for path, counts in steps.items() if not 0 < counts[1] <= 2 * counts[0]} == {}
    assert "1,950+" in last_counted
    assert 'rel="next"' in last_counted


def test_search_for_expired_guests_skips_recent_orders(shop: MemberNode) -> None:
    def count_steps(tx: Transaction, ages: range) -> int:
        add_orders(tx, shop.context, ages)
        step = Mock(return_value=0)
        tx.connection.set_progress_handler(step, 1)
        assert tx.table(OrderTable).list_expired_guest_orders(1, 1, shop.context.env.now_ms()) == []
        tx.connection.set_progress_handler(None, 1)
        return step.call_count

    few = shop.context.write(count_steps, range(10))
    assert 0 < shop.context.write(count_steps, range(10, 200)) <= 2 * few


async def test_searches_of_each_page(shop: MemberNode) -> None:
    shop.context.write(add_members, shop.context, 2)
    listing_path = f"/listing/{shop.context.member_id.hex()}/pen"
    async with running_node(shop) as node:
        index = node.node.indexer.index
        for path, texts in (("/", [""]), (listing_path, []), (PRODUCT_PATH, ["Yellow pen"])):
            with patch.object(index, "search_products", wraps=index.search_products) as search:
                assert (await node.get(path)).status == 200
            assert [call.args[0].text for call in search.call_args_list] == texts


async def test_category_without_a_featured_product_has_a_picture(
    shop: MemberNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coopnode.shop.products.pages.catalog.HOME_FEATURED", 1)
    for sku, title in (("pen", "Yellow pen"), ("flour", "Wheat flour")):
        shop.publish_records(product_records(sku, title, 199, images=[bytes(32)]))
    async with running_node(shop) as node:
        (tiles,) = re.findall('class="category-tiles".*?</ul>', (await node.get("/market")).text)
    assert tiles.count("<img") == 2


async def test_listing_page_finds_equal_offers_with_and_without_a_gtin(shop: MemberNode) -> None:
    shop.context.write(add_members, shop.context, 1)
    shop.publish_records(product_records("flour", "Wheat flour 100 g", 300, gtin="4000417025005"))
    paths = [f"/listing/{member_id.hex()}/flour" for member_id in shop.context.require_state().current]
    async with running_node(shop) as node:
        for path, other in permutations(paths):
            assert f'href="{other}"' in (await node.get(path)).text


async def test_pages_of_offers_start_with_the_cheapest_and_miss_none(shop: MemberNode) -> None:
    shop.context.write(add_members, shop.context, 14)
    async with running_node(shop) as node:
        first = (await node.get(PRODUCT_PATH)).text
        (next_path,) = re.findall('rel="next" href="([^"]+)"', first)
        second = (await node.get(unescape(next_path))).text
    assert set(re.findall(r"€2\.(\d\d)", first)) == {f"{cents:02}" for cents in range(9)}  # and our own for 1.99
    assert set(re.findall(r"€2\.(\d\d)", second)) == {f"{cents:02}" for cents in range(9, 14)}
    assert 'rel="next"' not in second


async def test_first_page_has_the_cheapest_offers_although_some_lack_the_gtin(shop: MemberNode) -> None:
    title = "Yellow fineliner drawing pen"  # A shorter one identifies no product.
    shop.publish_records(product_records("pen", title, 199, gtin=GTIN))
    shop.context.write(add_members, shop.context, 14, pen=title, without_gtin=5)
    async with running_node(shop) as node:
        page = (await node.get(PRODUCT_PATH)).text
    assert 'rel="next"' in page
    assert set(re.findall(r"€2\.(\d\d)", page)) >= {"00", "01", "02", "03"}


async def test_members_of_a_large_coop_are_chosen_by_name(shop: MemberNode) -> None:
    shop.context.write(add_members, shop.context, 101)
    names = "Village Shop 7\r\n\r\nvillage shop 70 "
    async with running_node(shop) as node:
        session = await log_in_admin(node)
        assert "Enter one name per line." in (await session.get("/admin/rfqs/quotes")).text
        for path, fields in (
            ("/admin/rfqs/send", {"members": names, "title": "Rye", "items": "2 kg rye", "days": "7"}),
            ("/admin/rooms", {"invite": names, "side": "buyer", "title": "Shed", "goal": "Build a shed"}),
        ):
            response = await session.post_form(path, **fields)
            assert response.status == 303, path
            assert "Village Shop 70" in (await session.get(response.headers["Location"].partition("#")[0])).text


def test_compiled_templates_are_reused_unless_damaged(tmp_path: Path) -> None:
    def count_compilations(directory: Path) -> int:
        loader = jinja2.DictLoader({"page": "{{ 6 * 7 }}"})
        environment = jinja2.Environment(loader=loader, autoescape=True, bytecode_cache=TemplateCache(directory))
        with patch.object(environment, "compile", wraps=environment.compile) as compile_template:
            assert environment.get_template("page").render() == "42"
        return compile_template.call_count

    assert [count_compilations(tmp_path) for _ in range(2)] == [1, 0]
    (file,) = tmp_path.iterdir()
    file.write_bytes(file.read_bytes()[:20])
    assert [count_compilations(tmp_path) for _ in range(2)] == [1, 0]
    assert count_compilations(file / "unwritable") == 1


@pytest.mark.parametrize("has_shown_pages", [False, True])
async def test_only_a_shop_with_visitors_warms_up(
    shop: MemberNode, costs: list[RequestCost], has_shown_pages: bool
) -> None:
    async with running_node(shop) as node:
        if has_shown_pages:
            shop.context.data_dir.templates.mkdir()
        await warm_up.warm_up_pages(node.node)
    assert len(costs) == len(warm_up.PATHS) * has_shown_pages
    # Without a session, the cart and the admin have nothing to read.
    assert all(cost.statements for cost in costs[:2])
