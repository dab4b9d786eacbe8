"""End-to-end fixtures. Every node they start is killed on teardown."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.fault_proxy import ProxyNetwork
from tests.e2e.moving_shops import make_shop
from tests.e2e.servers import mail, pebble
from tests.e2e.shop_process import ShopProcess, start_all
from tests.support.next_release import build_next_release

__all__ = ["mail", "make_shop", "pebble"]


ShopFactory = Callable[..., list[ShopProcess]]


@pytest.fixture
def start_shop(tmp_path: Path) -> Iterator[Callable[[str], ShopProcess]]:
    """Return a factory that initializes and starts a node by name."""
    shops: list[ShopProcess] = []

    def make(name: str) -> ShopProcess:
        shop = ShopProcess.init_with_cli(tmp_path, name)
        shops.append(shop)
        return shop.start()

    yield make
    for shop in shops:
        shop.kill()


@pytest.fixture(scope="session")
def next_source(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The next release. Tests share it, because each copy of the package needs its own fork server."""
    return build_next_release(tmp_path_factory.mktemp("next"))


@pytest.fixture
def network() -> Iterator[ProxyNetwork]:
    with ProxyNetwork() as proxy_network:
        yield proxy_network


@pytest.fixture
def start_proxied_shops(network: ProxyNetwork, tmp_path: Path) -> Iterator[ShopFactory]:
    """Return a factory for nodes that are reachable only through a proxy. `hidden` nodes accept no peers."""
    shops: list[ShopProcess] = []

    def make(*names: str, hidden: tuple[str, ...] = (), **settings: Any) -> list[ShopProcess]:
        new_shops = [
            ShopProcess.create(tmp_path, name, host="0.0.0.0")  # Advertises no address.
            if name in hidden
            else ShopProcess.create(tmp_path, name, **settings)
            for name in names
        ]
        shops.extend(new_shops)
        for shop in new_shops:
            if shop.home.name not in hidden:
                url = network.add_proxy(shop.home.name, lambda shop=shop: get_listen_address(shop))  # type: ignore[misc]
                config = shop.home / "config.toml"
                config.write_text(config.read_text().replace('public_url = ""', f'public_url = "{url}"'))
        start_all(new_shops)
        for shop in new_shops:
            assert shop.process is not None
            network.register_pid(shop.home.name, shop.process.pid)
        return new_shops

    yield make
    for shop in shops:
        shop.kill()


def get_listen_address(shop: ShopProcess) -> tuple[str, int] | None:
    """Return the node's current host and port, or None if it is not running."""
    if shop.process is None:
        return None
    host, _, port = shop.url.removeprefix("http://").rpartition(":")
    return host, int(port)
