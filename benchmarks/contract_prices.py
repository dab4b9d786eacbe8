"""Benchmark search and quick order on a node that hosts 1,000 companies, which share one long price list.

The list comes from another member, with one line for each of its listings. The node and the client run in this
process, so the figures include the client's share. No measured response comes from the response cache.
"""

from __future__ import annotations

import asyncio
import os
import random
import statistics
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from benchmarks.listing_generator import ListingGenerator
from benchmarks.results import BenchmarkResult
from coopnode.common.session_cookies import get_buyer_cookie_name
from coopnode.modules.trade_accounts.price_lists import files, operations
from coopnode.modules.trade_accounts.price_lists.rpc_schemas import ImportPriceList
from coopnode.modules.trade_accounts.tables import TradeAccountRow, TradeAccountTable
from coopnode.node.p2p.messaging import outbox
from coopnode.node.p2p.messaging.addresses_and_relays import build_messaging_fields
from coopnode.node.p2p.messaging.send_receive import MessageBox
from coopnode.node.state.context import NodeContext
from coopnode.node.storage import Transaction
from coopnode.protocol.catalog import records
from coopnode.protocol.orders.price_lists import MAX_PRICE_LINES
from coopnode.shop.buyers import sign_in
from coopnode.shop.buyers.tables.buyer_users import BuyerUserTable
from coopnode.shop.products.pages.catalog import PRODUCTS_PER_PAGE
from tests.support.companies import create_company
from tests.support.web_harness import LocalCoop, RunningNode, running_node, stock_record

COMPANY_COUNT = 1_000
QUERY_COUNT = 150
ORDER_LINES = 500
ORDER_COUNT = 9
MAX_SEARCH_RATIO = 1.3
MAX_ORDER_MS = 500
LIST_NAME = "Wholesale"
Timings = dict[str, list[tuple[float, float]]]
"""Elapsed and CPU milliseconds of each run, by measurement."""


def benchmark_contract_prices(count: int) -> Iterator[BenchmarkResult]:
    """Measure a price list of *count* lines: its import and delivery, search pages, and quick orders."""
    count = min(count, MAX_PRICE_LINES)
    generator = ListingGenerator(1)
    timings: Timings = {}
    with tempfile.TemporaryDirectory() as directory:
        coop = LocalCoop(Path(directory))
        seller, home = coop.create("Wholesaler", "Host")
        listings = list(generator.generate_listings(count))
        seller.publish_records(
            row
            for key, value in listings
            for row in (
                (records.LISTING, key, value),
                stock_record(key.decode(), updated_at_ms=1, quantity_milli=9_000),
            )
        )
        home.context.write(
            lambda tx: home.context.publish_contact(tx, ["http://h.example"], build_messaging_fields(tx, home.context))
        )
        coop.sync()
        tokens = _create_companies(seller.context, home.context)
        products = [(key.decode(), records.decode_record(records.LISTING, key, value)) for key, value in listings]
        path = Path(directory) / "prices.csv"
        rows = (f"{sku},{listing['price_minor'] * 0.009:.2f},K-{sku}\n" for sku, listing in products)
        path.write_text("sku,price,part_number\n" + "".join(rows))
        _send_price_list(seller.context, home.context, path, timings)
        codes = [(sku, listing["gtin"], f"K-{sku}")[number % 3] for number, (sku, listing) in enumerate(products)]
        del listings, products
        asyncio.run(_measure_pages(coop, generator, tokens, codes, timings))
        coop.close()
    params = {"lines": count, "companies": COMPANY_COUNT, "load": round(os.getloadavg()[0], 1)}
    for index, unit in enumerate(("ms", "ms CPU")):
        medians = {name: statistics.median(run[index] for run in runs) for name, runs in timings.items()}
        baselines = {
            "search, contract prices": (medians["search, public prices"], f"public (target {MAX_SEARCH_RATIO})"),
            "quick order": (MAX_ORDER_MS, "target"),
        }
        for name, value in medians.items():
            baseline, baseline_name = baselines.get(name, (None, ""))
            yield BenchmarkResult(name, value, unit, baseline, baseline_name, params)


@contextmanager
def _measure(timings: Timings, name: str) -> Iterator[None]:
    start_s = time.perf_counter()
    start_cpu_s = time.process_time()
    yield
    elapsed_s = time.perf_counter() - start_s
    cpu_s = time.process_time() - start_cpu_s
    timings.setdefault(name, []).append((elapsed_s * 1_000, cpu_s * 1_000))


def _create_companies(seller: NodeContext, home: NodeContext) -> list[str]:
    """Create the companies with approved trade accounts, and return a session token for each."""
    accounts = []
    tokens = []

    def create(tx: Transaction) -> None:
        for number in range(COMPANY_COUNT):
            company, user_id = create_company(tx, home, f"buyer{number}@example.org")
            user = tx.table(BuyerUserTable).get(user_id)
            assert user is not None
            tokens.append(sign_in.start_session(tx, home, user))
            row = TradeAccountRow(seller.member_id, company.customer_id, home.member_id, company.name, "approved")
            accounts.append(row._replace(price_list=LIST_NAME, currency="EUR"))

    home.write(create)
    for context in (seller, home):
        context.write(lambda tx: list(map(tx.table(TradeAccountTable).save, accounts)))
    return tokens


def _send_price_list(seller: NodeContext, home: NodeContext, path: Path, timings: Timings) -> None:
    with _measure(timings, "read the file"):
        lines = files.read_price_list(path, "EUR").lines
    with _measure(timings, "store and sign the list"):
        seller.write(operations.import_list, seller, ImportPriceList(LIST_NAME, lines, "EUR"))
    with _measure(timings, "encrypt, receive and activate it"):
        while batches := seller.database.read(outbox.build_due_batches, seller, ()):
            envelopes = [envelope.data for envelope in batches[0].envelopes]
            results = home.write(lambda tx, received: MessageBox(tx, home).receive(received), envelopes)
            seller.write(outbox.record_delivery_results, seller, batches[0], results)


async def _measure_pages(
    coop: LocalCoop, generator: ListingGenerator, tokens: list[str], codes: list[str], timings: Timings
) -> None:
    rng = random.Random(1)
    cookie_name = get_buyer_cookie_name(coop.shops[1].context.member_id)
    async with running_node(coop.shops[1], index_timeout_s=900) as node:
        while len(timings.get("search, public prices", ())) < QUERY_COUNT:
            await _measure_search(node, generator.random_words(1), f"{cookie_name}={rng.choice(tokens)}", timings)
        for _ in range(ORDER_COUNT):
            form = {"text": "".join(f"{code} 3\n" for code in rng.sample(codes, ORDER_LINES))}
            headers = {"Cookie": f"{cookie_name}={rng.choice(tokens)}"}
            with _measure(timings, "quick order"):
                response = await node.request("POST", "/quick-order", data=form, headers=headers)
            assert response.text.count(f"<bdi>{LIST_NAME}</bdi>") == ORDER_LINES, "every line has its contract price"


async def _measure_search(node: RunningNode, word: str, cookie: str, timings: Timings) -> None:
    # This request also loads the listings, so that neither measurement pays for that.
    if (await node.json(f"/api/v1/products?q={word}"))["total"] < PRODUCTS_PER_PAGE:
        return
    # Any cookie bypasses the response cache. The order alternates, because the second search finds warmer caches.
    cases = [("search, public prices", "other=1", 0), ("search, contract prices", cookie, PRODUCTS_PER_PAGE)]
    for name, header, discounted_count in cases[:: -1 if len(timings.get(cases[0][0], ())) % 2 else 1]:
        with _measure(timings, name):
            response = await node.get(f"/?q={word}", headers={"Cookie": header})
        assert response.text.count("<s>") == discounted_count, response.text
