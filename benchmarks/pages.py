"""Measure the CPU time that a node's process spends on shop pages and on a checkout. Linux only.

    python -m benchmarks.pages [--listings N] [--against PATH/TO/OTHER/VENV/bin/python]

Each page is requested just after a change to the search index, as is normal in a live co-op. The baseline is a search
through the API, or with `--against` the same request to another installed version. The two nodes then take turns.
"""

from __future__ import annotations

import argparse
import csv
import json
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any
from urllib.parse import quote
from urllib.request import Request, urlopen

from benchmarks.datasets.products import JudgedProduct, load_products
from benchmarks.results import BenchmarkResult, format_table
from tests.support.ports import find_free_port

LISTINGS = 50_000
ROUNDS = 15
TIMEOUT_S = 300
FIRST_VISIT_DELAY_S = 2.0
QUIET_S = 0.05
"""A node has finished its work once it has used hardly any CPU time for this long."""
API_SEARCH = "API search"


class ShopProcess:
    """A shop that is driven only through its command line and HTTP, so that it can be of any version."""

    def __init__(self, python: str, directory: Path, stock: Path) -> None:
        port = find_free_port()
        self.url = f"http://127.0.0.1:{port}"
        self.samples_ms: dict[str, list[float]] = defaultdict(list)
        self._pid = 0
        # Isolated mode keeps another interpreter from importing this checkout.
        options = [] if python == sys.executable else ["-I"]
        self._command = [python, *options, "-m", "coopnode", "--home", str(directory)]
        self.execute("init", "--name", "Mill", "--port", str(port), "--port-mapping", "off")
        for name, value in (
            ("host", "127.0.0.1"),
            ("discovery", "false"),
            ("requests_per_minute", "0"),
            ("guest_checkouts_per_hour", "100"),
        ):
            self.execute("config", "set", name, value)
        self.execute("coop", "create", "Valley")
        self.execute("stock", "import", str(stock))

    def execute(self, *arguments: str) -> None:
        """Run a command. Raises CalledProcessError."""
        subprocess.run([*self._command, *arguments], check=True, stdout=subprocess.DEVNULL)

    @contextmanager
    def run(self) -> Iterator[None]:
        """Run the node, and wait until all its products are ranked."""
        with subprocess.Popen([*self._command, "run"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as node:
            try:
                self._pid = node.pid
                self.wait_for_product("")
                yield
            finally:
                node.terminate()

    def wait_for_product(self, text: str) -> Any:
        """Return the first product that a search finds once the index is complete. Raises TimeoutError."""
        deadline_s = time.monotonic() + TIMEOUT_S
        while time.monotonic() < deadline_s:
            with suppress(OSError):
                results = json.loads(self._fetch(f"/api/v1/products?limit=1&facets=0&q={quote(text)}"))
                if results["products"] and not results["coverage"].get("unranked"):
                    return results["products"][0]
            time.sleep(0.2)
        raise TimeoutError(f"the node does not find {text!r}")

    def measure(self, name: str, path: str, body: object = None) -> None:
        """Record the CPU time of a request, with the work that follows the response."""
        start_ms = self._wait_until_quiet()
        self._fetch(path, body)
        self.samples_ms[name].append(self._wait_until_quiet() - start_ms)

    def _fetch(self, path: str, body: object = None) -> bytes:
        data = None if body is None else json.dumps(body).encode()
        with urlopen(Request(self.url + path, data, {"Content-Type": "application/json"}), timeout=60) as response:
            return bytes(response.read())

    def _wait_until_quiet(self) -> float:
        """Return the CPU time of all the node's threads, in milliseconds."""
        clock = ~self._pid << 3 | 2  # as from clock_getcpuclockid(3), which Python lacks
        while True:
            before_s = time.clock_gettime(clock)
            time.sleep(QUIET_S)
            if (after_s := time.clock_gettime(clock)) - before_s < QUIET_S / 50:
                return after_s * 1_000


def benchmark_pages(count: int = LISTINGS, other_python: str = "") -> Iterator[BenchmarkResult]:
    """Yield the median CPU time of each page and of a checkout, in a shop with up to *count* real titles."""
    rng = random.Random(1)
    priced = (product for product in load_products() if product.listing.get("price_minor"))
    products = [product for product in priced if "\N{REPLACEMENT CHARACTER}" not in product.title][:count]
    with tempfile.TemporaryDirectory(prefix="coopnode-bench-") as directory, ExitStack() as stack:
        stock = Path(directory) / "stock.csv"
        _write_stock(stock, products)
        pythons = filter(None, (sys.executable, other_python))
        shops = [ShopProcess(python, Path(directory, str(number)), stock) for number, python in enumerate(pythons)]
        for shop in shops:
            with shop.run():
                shop.measure("  first page after installing", "/")
            stack.enter_context(shop.run())
            time.sleep(FIRST_VISIT_DELAY_S)
            shop.measure("first page after a restart", "/")
        for number in range(ROUNDS):
            sample = rng.sample(products, 3)
            for shop in shops:
                _measure_round(shop, f"NEW{number:03}", sample)
    own, *others = ({name: statistics.median(times) for name, times in shop.samples_ms.items()} for shop in shops)
    params = {"listings": len(products), "load": round(os.getloadavg()[0], 1)}
    for name, cpu_ms in own.items():
        if others:
            yield BenchmarkResult(name, cpu_ms, "ms CPU", others[0][name], "for the other version", params)
        elif name != API_SEARCH:
            yield BenchmarkResult(name, cpu_ms, "ms CPU", own[API_SEARCH], "for an API search", params)


def _write_stock(path: Path, products: Sequence[JudgedProduct]) -> None:
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file)
        writer.writerow(("sku", "title", "category", "price", "currency", "quantity"))
        for product in products:
            category = " > ".join(product.listing.get("category", ()))
            price = f"{product.listing['price_minor'] / 100:.2f}"
            writer.writerow((product.sku, product.title, category, price, "EUR", 1_000))


def _measure_round(shop: ShopProcess, new_sku: str, products: Sequence[JudgedProduct]) -> None:
    """Change the index, and request each page for another product, so that none profits from the one before."""
    listed, compared, searched = products
    hit = shop.wait_for_product(compared.title)
    member = hit["listing"]["member"]
    shop.execute("stock", "add", new_sku, "Novelty", "--price", "1.00", "--currency", "EUR")
    shop.wait_for_product(new_sku)
    shop.measure("home page", "/")
    shop.measure("listing page", f"/listing/{member}/{quote(listed.sku)}")
    shop.measure("comparison page", f"/product/{hit['id']}")
    shop.measure("search page", f"/?q={quote(searched.title.split()[-1])}")
    shop.measure(API_SEARCH, f"/api/v1/products?q={quote(listed.title.split()[-1])}")
    items = [{"sku": product.sku, "quantity": 1} for product in products]
    order = {"member": member, "items": items, "max_total": {"minor": 1_000_000, "currency": "EUR"}}
    shop.measure("checkout of three lines", "/api/v1/checkout", {"orders": [order], "customer": {"name": "Guest"}})


def main() -> None:
    """Print the results."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--listings", type=int, default=LISTINGS)
    parser.add_argument("--against", default="", help="the Python interpreter of another installation")
    arguments = parser.parse_args()
    print(format_table(list(benchmark_pages(arguments.listings, arguments.against))))


if __name__ == "__main__":
    main()
