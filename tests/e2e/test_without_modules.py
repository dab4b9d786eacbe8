"""The shop works with every module's directory deleted, and the guide's module works with nothing but its own."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from html import unescape
from pathlib import Path

import pytest
from playwright.async_api import Browser, Page, expect

from coopnode.common.data_dir import DataDirectory
from coopnode.common.features import get_modules
from tests.browser.conftest import browser as browser
from tests.e2e.network_checks import count_votes
from tests.e2e.shop_process import ShopProcess, count_yes_no, create_coop, get_proposal_state, start_all, wait_until
from tests.e2e.web_forms import log_in
from tests.support import interop
from tests.support.order_environment import INVOICE_SETTINGS

ROOT = Path(__file__).resolve().parents[2]
pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400), pytest.mark.on_file]
StartShops = Callable[..., list[ShopProcess]]


class BareShop(ShopProcess):
    """A node that runs the copy of the package next to its data directory."""

    def __init__(self, home: Path) -> None:
        super().__init__(home)
        self.command_prefix = ["env", "PYTHONSAFEPATH=1", f"PYTHONPATH={home.parent}"]

    def try_cli(self, *args: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        command = [*self.command_prefix, sys.executable, "-m", "coopnode", "--home", str(self.home), *args]
        return subprocess.run(command, capture_output=True, text=True, check=False, input=stdin)


@pytest.fixture
def start_bare_shops(tmp_path: Path) -> Iterator[StartShops]:
    shutil.copytree(ROOT / "coopnode", tmp_path / "coopnode")
    for name in get_modules():
        shutil.rmtree(tmp_path / "coopnode/modules" / name)
    shops: list[ShopProcess] = []

    def start(*names: str) -> list[ShopProcess]:
        shops.extend(BareShop.create(tmp_path, name, requests_per_minute=0) for name in names)
        start_all(shops)
        return shops

    yield start
    for shop in shops:
        shop.kill()
    for shop in shops:
        assert "Traceback" not in (shop.home / "log.txt").read_text()


async def find_broken_links(page: Page, url: str, *paths: str) -> dict[str, str]:
    """Follow all local links from *paths*, and return those that fail with the page that has them."""
    pending = list(paths)
    sources = dict.fromkeys(paths, "")
    broken = {}
    while pending:
        path = pending.pop()
        response = await page.request.get(url + path)
        if response.status == 404 or response.status >= 500:
            broken[path] = sources[path.partition("?")[0]]
        elif "html" in response.headers["content-type"]:
            for link in map(unescape, re.findall(r'href="(/[^"#]*)', await response.text())):
                if link.partition("?")[0] not in sources and not link.startswith("/language/"):
                    sources[link.partition("?")[0]] = path
                    pending.append(link)
    assert len(sources) > 60
    return broken


async def test_two_nodes_trade_and_vote(start_bare_shops: StartShops, browser: Browser, tmp_path: Path) -> None:
    mill, cafe = shops = start_bare_shops("mill", "cafe")
    assert mill.rpc("feature.list") == mill.cli_json("feature", "list") == {"features": []}
    create_coop(shops)

    (tmp_path / "stock.csv").write_text("sku,title,price,quantity,tax_percent\nflour,Rye flour,2.50,10,7\n")
    mill.cli("stock", "import", str(tmp_path / "stock.csv"), "--yes")
    wait_until(lambda: cafe.get("/api/v1/listings?q=rye")["total"], "the listing to be found on the other node")

    page = await browser.new_page()
    await page.goto(f"{cafe.url}/?q=rye")
    await page.get_by_role("link", name="Rye flour").click()
    await page.get_by_role("button", name="Add to cart").click()
    await page.goto(f"{cafe.url}/cart/checkout")
    await page.get_by_label("Name", exact=True).fill("Gil Guest")
    await page.get_by_label("Phone").fill("041 000 00 00")
    await page.get_by_role("button", name="Order with obligation to pay").click()
    await expect(page.get_by_text("accepted", exact=True)).to_be_visible(timeout=60_000)

    limit = {"max_total_minor": 500, "currency": "EUR"}
    order = cafe.rpc("order.buy", member="mill", items=[["flour", 2]], customer={"name": "Cafe"}, price_limit=limit)[
        "id"
    ]
    wait_until(lambda: cafe.rpc("order.show", order=order)["status"] == "accepted", "the order to be accepted")
    mill.cli("order", "ship", order)
    mill.rpc("invoice.settings.set", **INVOICE_SETTINGS)
    address = {"street": "Elm 3", "postcode": "10115", "city": "Berlin", "country": "DE"}
    mill.rpc("invoice.issue", order=order, billing={"address": address})
    wait_until(lambda: cafe.rpc("order.show", order=order)["invoices"], "the invoice to arrive")

    poll = mill.cli_json("vote", "propose", "Open on Sundays?", "--closes", "10m")["id"]
    wait_until(lambda: all(get_proposal_state(shop, poll) == "open" for shop in shops), "the poll to open")
    for shop in shops:
        shop.cli("vote", "cast", poll, "yes")
    wait_until(lambda: count_votes(cafe, poll) == [2, 0], "both ballots")
    assert count_yes_no(cafe.cli_json("vote", "show", poll)["tally"]) == [2, 0]

    for shop in shops:
        await log_in(page, shop)
        assert await find_broken_links(page, shop.url, "/", "/admin") == {}
        assert shop.rpc("job.list")["jobs"] == []
        if shop is mill:  # Spare the other node from compiling the same templates.
            shutil.copytree(DataDirectory(mill.home).templates, DataDirectory(cafe.home).templates, dirs_exist_ok=True)
    assert "Traceback" not in mill.try_cli("doctor").stderr


async def test_module_from_the_guide(start_bare_shops: StartShops, browser: Browser, tmp_path: Path) -> None:
    guide = (ROOT / "docs/development/modules.md").read_text("utf-8")
    files = dict(re.findall(r'```\w+ title="(.+?)"\n(.*?)```', guide, re.S))
    assert sum(text.count("\n") for text in files.values()) <= 150
    for name, text in files.items():
        (path := tmp_path / "coopnode/modules/notices" / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, "utf-8")
    (shop,) = start_bare_shops("mill")
    shop.cli("coop", "create", "Valley")

    assert "Shown for 7 days." in shop.cli("notice", "add", "Closed on Monday")
    shop.cli("notice", "add", "Gone")
    assert "Example" in shop.cli("notice", "--help")
    assert "Gone" in shop.cli_json("notice", "add", "Gone", "--days", "0")["notices"]
    page = await browser.new_page()
    await log_in(page, shop)
    await page.goto(f"{shop.url}/admin/stock")
    await page.get_by_role("link", name="Notices").click()
    await page.get_by_label("Text").fill("Tasting")
    await page.get_by_role("button", name="Add").click()
    expected = {"notices": ["Closed on Monday", "Tasting"]}
    wait_until(lambda: shop.get("/api/v1/notices") == expected, "the job to remove the expired notice")
    assert "Unfinished background jobs: 2" in shop.try_cli("feature", "disable", "notices").stderr


async def test_assistants_and_partners_need_no_other_module(start_bare_shops: StartShops, tmp_path: Path) -> None:
    for name in ("assistants", "partners"):
        shutil.copytree(ROOT / "coopnode/modules" / name, tmp_path / "coopnode/modules" / name)
    (shop,) = start_bare_shops("mill")
    shop.cli("coop", "create", "Valley")
    assert shop.rpc("partner.check")["partners"] == []
    assert (await interop.call_with_mcp_client(shop.url, "search_catalog", catalog={}))["products"] == []
