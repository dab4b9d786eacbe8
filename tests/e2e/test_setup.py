"""`coopnode run` on a new machine, and restarts from the settings pages, with a real process."""

from __future__ import annotations

import re
import socket
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from urllib.error import URLError
from urllib.parse import urlencode, urlsplit

import pytest

from coopnode.common.config import load_config, update_settings
from tests.e2e.shop_process import ShopProcess, wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.slow]


def launch_new_node(home: Path) -> tuple[ShopProcess, str]:
    """Run `coopnode run` in a directory without a node, and return the process and the link that it prints."""
    home.mkdir()
    update_settings(home / "config.toml", {"port": 0, "discovery": False})
    shop = ShopProcess(home)
    shop.launch()
    match = wait_until(lambda: re.search(r"http://\S+/setup/link/\w+\n", (home / "log.txt").read_text()), "the link")
    return shop, match[0].strip()


class FormClient:
    """Submits forms with the cookies and the CSRF token of the last page."""

    def __init__(self, link: str) -> None:
        self.url = f"http://{urlsplit(link).netloc}"
        self.text = ""
        self._opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())
        self.open(urlsplit(link).path)

    def open(self, path: str, /, **fields: str) -> str:
        data = urlencode({"form": re.findall(r'name="form" value="(\w+)"', self.text)[0], **fields}) if fields else None
        with self._opener.open(self.url + path, None if data is None else data.encode(), timeout=60) as response:
            self.text = response.read().decode()
        return self.text

    def shows(self, path: str, text: str) -> bool:
        try:
            return text in self.open(path)
        except (URLError, ConnectionError):  # restarting
            return False


@pytest.fixture
def owner(tmp_path: Path) -> Iterator[tuple[ShopProcess, FormClient]]:
    shop, link = launch_new_node(tmp_path / "mill")
    try:
        client = FormClient(link)
        assert shop.cli_json("login")["urls"] != [link]
        with urllib.request.urlopen(f"{client.url}/healthz") as health:
            assert health.status == 200
        client.open("/setup/account", username="mia", password="oven thistle ladder quartz")
        client.open("/setup/shop", name="Mill", email="a@mill.example", address="Lane 1", country="CH", currency="CHF")
        client.open("/setup/coop", action="create", coop_name="Valley", charter="worker")
        client.open("/setup/recovery-sheet", is_saved="1")
        wait_until(lambda: client.shows("/admin", "Set up your shop"), "the dashboard")
        yield shop, client
        shop.stop()
    finally:
        shop.kill()


def test_wizard_hands_its_port_and_its_browser_to_the_node(owner: tuple[ShopProcess, FormClient]) -> None:
    shop, client = owner
    wait_until((shop.home / "control.json").exists, "the control socket")
    assert shop.url == client.url
    assert shop.cli_json("config", "set", "currency", "EUR", "images", "false")["needs_restart"] == ["images"]
    assert '<option value="EUR" selected>' in client.open("/admin/settings/general")


def test_new_port_is_on_trial_and_reverts_if_the_node_cannot_start(owner: tuple[ShopProcess, FormClient]) -> None:
    shop, client = owner
    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        good_port = first.getsockname()[1]
        bad_port = second.getsockname()[1]
    client.open("/admin/settings/address", port=str(good_port))
    assert f":{good_port}/admin" in client.open("/admin/settings/restart", restart="1")
    client.url = f"http://127.0.0.1:{good_port}"
    wait_until(lambda: client.shows("/admin", "Keep these settings"), "the node at its new port")
    client.open("/admin/settings/confirm", confirm="1")

    client.open("/admin/settings/general")
    client.open("/admin/settings/address", port=str(bad_port))
    with socket.create_server(("127.0.0.1", bad_port)):
        client.open("/admin/settings/restart", restart="1")
        wait_until(lambda: load_config(shop.home / "config.toml").port == good_port, "the previous settings")
        wait_until(lambda: client.shows("/admin", "Set up your shop"), "the node at its previous port")
