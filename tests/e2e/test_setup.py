"""`coopnode run` on a new machine, and restarts from the settings pages, with a real process."""

from __future__ import annotations

import socket
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest

from coopnode.common.config import load_config
from tests.e2e.shop_process import ShopProcess, wait_until
from tests.e2e.web_forms import FormClient, launch_new_node

pytestmark = pytest.mark.e2e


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
