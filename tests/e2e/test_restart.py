"""Zero-downtime restarts: no request is refused or interrupted."""

from __future__ import annotations

import signal
import socket
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.e2e.background_load import background_load, wait_for_responses
from tests.e2e.shop_process import ShopProcess, create_coop_with_cli, wait_until, write_stock_csv
from tests.e2e.socket_activation import SocketActivatedShop

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]


def set_up_catalog(shop: ShopProcess, tmp_path: Path) -> None:
    """Create a single-member co-op with searchable listings."""
    shop.rpc("coop.create", name="Test co-op", charter="fast")
    shop.cli("stock", "import", str(write_stock_csv(tmp_path / "stock.csv", 30)))
    wait_until(lambda: shop.get("/api/v1/listings?q=oak")["total"] == 30, "the listings to be searchable")


def test_no_request_fails_during_restart(start_shop: Callable[[str], ShopProcess], tmp_path: Path) -> None:
    shop = start_shop("anna")
    set_up_catalog(shop, tmp_path)
    url = shop.url
    with background_load(url) as stats:
        for _ in range(2):
            wait_for_responses(stats)
            assert shop.cli_json("restart") == {"restarted": True, "url": url}
        wait_for_responses(stats)
        assert shop.process is not None
        before = (shop.home / "control.json").stat().st_mtime_ns
        shop.process.send_signal(signal.SIGUSR2)
        wait_until(lambda: _has_changed(shop.home / "control.json", before), "the replacement process")
        wait_for_responses(stats)
    assert stats.failures == []
    shop.stop()


def _has_changed(path: Path, before: int) -> bool:
    try:
        return path.stat().st_mtime_ns != before
    except FileNotFoundError:  # The old process has just removed it.
        return False


def test_peers_keep_syncing_after_restart(start_shop: Callable[[str], ShopProcess], tmp_path: Path) -> None:
    shops = [start_shop(name) for name in ("anna", "bert")]
    create_coop_with_cli(shops)
    anna, bert = shops
    anna.cli("restart")
    anna.cli("stock", "import", str(write_stock_csv(tmp_path / "stock.csv", 5)))
    wait_until(lambda: bert.get("/api/v1/listings?q=oak")["total"] == 5, "the listings to arrive")


@pytest.fixture
def activated_shop(tmp_path: Path) -> Iterator[SocketActivatedShop]:
    """A running node whose socket is held by the test, standing in for systemd."""
    shop = SocketActivatedShop.create(tmp_path, "anna", port=1)  # The configured port is ignored.
    assert isinstance(shop, SocketActivatedShop)
    with socket.create_server(("127.0.0.1", 0), backlog=1_024) as shop.port:
        shop.start()
        yield shop
        shop.kill()


def test_no_request_fails_with_socket_activation(activated_shop: SocketActivatedShop, tmp_path: Path) -> None:
    set_up_catalog(activated_shop, tmp_path)
    assert activated_shop.url == f"http://127.0.0.1:{activated_shop.port.getsockname()[1]}"
    with background_load(activated_shop.url) as stats:
        wait_for_responses(stats)
        activated_shop.stop()
        activated_shop.start()
        wait_for_responses(stats)
    assert stats.failures == []


def test_restart_applies_valid_settings_and_rejects_invalid(start_shop: Callable[[str], ShopProcess]) -> None:
    shop = start_shop("anna")
    with socket.create_server(("127.0.0.1", 0)) as sock:
        port = sock.getsockname()[1]
    shop.write_settings(port=str(port))
    assert shop.cli_json("restart")["url"] == f"http://127.0.0.1:{port}"
    (shop.home / "config.toml").write_text("port = 'none'\n")
    assert "port" in shop.try_cli("restart").stderr
    assert shop.rpc("status")["runtime"]["url"] == f"http://127.0.0.1:{port}", "the node must keep running"
