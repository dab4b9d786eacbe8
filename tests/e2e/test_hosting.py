"""A hosted seller uses the admin pages on another member's node and then migrates away."""

from __future__ import annotations

import re
import shutil
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable
from http.cookiejar import CookieJar
from pathlib import Path
from typing import Any

import pytest

from coopnode.common.config import load_config
from coopnode.common.data_dir import DataDirectory
from coopnode.node.runtime.control_client import SocketRpcClient
from coopnode.node.storage import Database
from tests.e2e.shop_process import ShopProcess, create_coop, wait_until
from tests.support.cli_runner import NodeCli

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(240)]


class FormClient:
    """A minimal browser that keeps cookies, follows redirects and submits forms."""

    def __init__(self) -> None:
        self.jar = CookieJar()
        self._opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(self.jar))
        self.url = ""
        self.page = ""

    def open(self, url: str, form: dict[str, str] | None = None) -> str:
        """GET a page, or POST a form, and return the resulting HTML."""
        url = urllib.parse.urljoin(self.url, url)
        parts = urllib.parse.urlsplit(url)
        headers = {"Origin": f"{parts.scheme}://{parts.netloc}", "Sec-Fetch-Site": "same-origin"} if form else {}
        data = urllib.parse.urlencode(form).encode() if form else None
        with self._opener.open(urllib.request.Request(url, data, headers), timeout=30) as response:
            self.url, self.page = response.url, response.read().decode()
        return self.page

    def submit_form(self, action: str, **fields: str) -> str:
        """Submit the form on the current page whose action ends with `action`."""
        target, hidden = self.find_form(action)
        return self.open(target, hidden | fields)

    def find_form(self, action: str) -> tuple[str, dict[str, str]]:
        """Return the target and hidden fields of the form whose action ends with `action`."""
        for attributes, inner in re.findall(r"<form([^>]*)>(.*?)</form>", self.page, re.S):
            target = re.search(r'action="([^"]*)"', attributes)
            if target and target[1].endswith(action) and 'method="post"' in attributes:
                return target[1], dict(re.findall(r'type="hidden" name="([^"]*)" value="([^"]*)"', inner))
        raise AssertionError(f"no form for {action} at {self.url}")

    @property
    def links(self) -> set[str]:
        """The local URLs that the current page refers to."""
        return set(re.findall(r'\s(?:href|src|action)="(/[^"]*)"', self.page))

    def download(self, url: str, form: dict[str, str], file: Path) -> None:
        """Submit a form and save the response to a file."""
        parts = urllib.parse.urlsplit(self.url)
        headers = {"Origin": f"{parts.scheme}://{parts.netloc}"}
        data = urllib.parse.urlencode(form).encode()
        with self._opener.open(urllib.request.Request(url, data, headers), timeout=60) as response:
            file.write_bytes(response.read())


def search_listings(shop: ShopProcess, text: str) -> list[Any]:
    """Search the node's public API."""
    listings: list[Any] = shop.get(f"/api/v1/listings?q={text}")["listings"]
    return listings


def test_hosted_seller_migrates_to_other_host_and_own_node(
    start_shop: Callable[[str], ShopProcess], tmp_path: Path
) -> None:
    host = start_shop("harbour")
    other = start_shop("baker")
    create_coop([host, other])
    host.cli("config", "set", "country", "CA")
    tenant = host.cli_json("host", "add", "mill", "--name", "Mill Street Pottery")
    assert tenant["url"].startswith(f"{host.url}/at/mill/login/")
    # Until then, logging in leads to the page that waits for admission.
    hosted = ShopProcess(host.home / "hosted" / "mill")
    wait_until(lambda: hosted.rpc("status")["publication"]["state"] == "ready", "the hosted seller to be admitted")

    assert load_config(DataDirectory(hosted.home).config).country == "CA"

    browser = FormClient()
    browser.open(tenant["url"])
    browser.submit_form("/login")
    assert browser.url == f"{host.url}/at/mill/admin"
    assert all(url.startswith("/at/mill/") for url in browser.links), browser.links
    assert {cookie.path for cookie in browser.jar} == {"/at/mill", "/at/mill/login"}
    browser.open("/at/mill/admin/stock/product")
    browser.submit_form(
        "/admin/stock/product", sku0="P1", title="Blue jug", price0="18.50", currency="EUR", quantity0="3"
    )
    (jug,) = wait_until(lambda: search_listings(other, "jug"), "the other member to receive the jug")
    assert jug["member"] == tenant["member"]
    assert jug["member_name"] == "Mill Street Pottery"
    (row,) = host.cli_json("host", "list")["sellers"]
    assert (row["status"], row["is_member"]) == ("active", True)

    epoch = hosted.rpc("status")["published_version"]["epoch"]
    file = tmp_path / "mill.coopnode"
    code = host.cli_json("host", "export", "mill", str(file))["code"]
    assert "has moved" in host.try_cli("host", "start", "mill").stderr
    with pytest.raises(urllib.error.HTTPError, match="410"):
        browser.open(f"{host.url}/at/mill/")

    # Migrate to another host first, then to the seller's own node.
    imported = other.cli_json("host", "import", str(file), "pottery", "--code", code)
    assert imported["member"] == tenant["member"]
    hosted = ShopProcess(other.home / "hosted" / "pottery")
    wait_until(lambda: hosted.rpc("status")["publication"]["state"] == "ready", "the seller to resume on the new host")
    assert browser.open(imported["url"]), "the new host does not serve the admin pages"
    file = tmp_path / "pottery.coopnode"
    code = other.cli_json("host", "export", "pottery", str(file))["code"]

    self_hosted = ShopProcess(tmp_path / "own")
    self_hosted.cli("init", "--from", str(file), "--code", code, "--port", "0")
    self_hosted.write_settings(discovery="false")
    try:
        self_hosted.start()
        wait_until(
            lambda: self_hosted.rpc("status")["publication"]["state"] == "ready",
            "the seller to resume on their own node",
        )
        assert self_hosted.rpc("status")["member"] == tenant["member"]
        self_hosted.cli("stock", "add", "P2", "Green jug", "--price", "19.50")
        wait_until(lambda: len(search_listings(other, "jug")) == 2, "the other member to receive the second jug")
        assert self_hosted.rpc("status")["published_version"]["epoch"] == epoch + 2, (
            "each migration must start a new epoch"
        )
        host.stop()
        host.start()
        assert host.cli_json("host", "list")["sellers"][0]["status"] == "moved"
        host.cli("host", "remove", "mill")
        assert host.cli_json("host", "list")["sellers"] == []
    finally:
        self_hosted.kill()


def test_hosted_seller_exports_shop_without_help_from_host(
    start_shop: Callable[[str], ShopProcess], tmp_path: Path
) -> None:
    host = start_shop("harbour")
    other = start_shop("baker")
    create_coop([host, other])
    tenant = host.cli_json("host", "add", "mill")
    hosted = ShopProcess(host.home / "hosted" / "mill")
    wait_until(lambda: hosted.rpc("status")["publication"]["state"] == "ready", "the hosted seller to be admitted")
    hosted.rpc("stock.add", sku="P1", listing={"title": "Blue jug"})

    host.kill()
    wait_until(lambda: not is_running(hosted), "the tenant node to exit with its host")
    host.start()
    wait_until(lambda: is_running(hosted), "the tenant node to restart with its host")
    browser = FormClient()
    browser.open(host.cli_json("host", "login", "mill")["url"])
    browser.submit_form("/login")
    assert "Your host created a login link" in browser.open("/at/mill/admin")
    browser.open("/at/mill/admin/move")
    target, form = browser.find_form("/admin/move")
    file = tmp_path / "shop.coopnode"
    browser.download(urllib.parse.urljoin(browser.url, target), form, file)

    self_hosted = ShopProcess(tmp_path / "own")
    self_hosted.cli("init", "--from", str(file), "--code", form["code"], "--port", "0")
    self_hosted.write_settings(discovery="false")
    wait_until(lambda: is_running(hosted), "the tenant node to resume on its host")
    hosted.rpc("stock.add", sku="P2", listing={"title": "Green jug"})
    wait_until(lambda: len(search_listings(other, "jug")) == 2, "the other member to receive the second jug")
    browser.open("/at/mill/admin/move")
    with pytest.raises(urllib.error.HTTPError, match="410"):
        browser.submit_form("/admin/move/close")
    try:
        self_hosted.start()
        wait_until(
            lambda: self_hosted.rpc("status")["publication"]["state"] == "ready",
            "the seller to resume on their own node",
        )
        assert self_hosted.rpc("status")["member"] == tenant["member"]
        # A node is ready to sell before it has met a member.
        wait_until(
            lambda: [listing["sku"] for listing in self_hosted.rpc("stock.list")["listings"]] == ["P1", "P2"],
            "the changes after the export to be recovered",
        )
        self_hosted.cli("stock", "add", "P3", "Red jug")
        wait_until(lambda: len(search_listings(other, "jug")) == 3, "the other member to receive the third jug")
    finally:
        self_hosted.kill()


@pytest.mark.parametrize("is_same_host", [True, False])
def test_seller_is_hosted_again_after_host_loses_their_data(
    start_shop: Callable[[str], ShopProcess], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_same_host: bool
) -> None:
    # A restore always writes SQLite, which --postgresql would redirect in this process.
    monkeypatch.setattr("coopnode.node.storage.database.Database", Database)
    host = start_shop("harbour")
    other = start_shop("baker")
    create_coop([host, other])
    tenant = host.cli_json("host", "add", "mill")
    hosted = ShopProcess(host.home / "hosted" / "mill")
    wait_until(lambda: hosted.rpc("status")["publication"]["state"] == "ready", "the hosted seller to be admitted")
    hosted.cli("stock", "add", "P1", "Blue jug", "--price", "18.50", "--quantity", "3")
    wait_until(lambda: "is kept by" in hosted.cli("status"), "the seller's backup")
    sale = hosted.cli_json("order", "create", "P1=1", "--paid", "--handed-over")
    host.stop()
    shutil.rmtree(host.home / "hosted")
    host.start()

    new_host = host if is_same_host else other
    assert "no hosted seller named" in new_host.try_cli("host", "start", "mill").stderr
    hosted = ShopProcess(new_host.home / "hosted" / "mill")
    terminal = NodeCli(tmp_path)
    terminal.home = hosted.home
    restored = terminal.invoke("recover", "--yes", "--from", other.url, stdin=tenant["recovery_key"] + "\n")
    assert restored.exit_code == 0, restored.output
    new_host.cli("host", "start", "mill")

    (row,) = new_host.cli_json("host", "list")["sellers"]
    assert (row["member"], row["status"]) == (tenant["member"], "active")
    browser = FormClient()
    browser.open(new_host.cli_json("host", "login", "mill")["url"])
    browser.submit_form("/login")
    assert browser.url.startswith(f"{new_host.url}/at/mill/admin")
    assert hosted.rpc("order.show", order=sale["id"], side="seller")["number"] == sale["number"]
    hosted.cli("stock", "add", "P2", "Green jug", "--price", "19.50")
    wait_until(lambda: len(search_listings(other, "jug")) == 2, "the other member to receive the second jug")


def is_running(shop: ShopProcess) -> bool:
    """Return whether a node is running in this data directory."""
    return SocketRpcClient.find(DataDirectory(shop.home)) is not None
