"""Returns of a part of a unit."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.order_environment import OrderEnvironment, create_environment

pytestmark = pytest.mark.quick


@pytest.fixture
def shop(tmp_path: Path) -> Iterator[OrderEnvironment]:
    shop = create_environment(tmp_path)
    yield shop
    shop.net.close()


def test_requested_fraction_is_received_by_default(shop: OrderEnvironment) -> None:
    order = shop.buy(("flour", 1))
    shop.send_event("anna", order, "shipment")
    shop.send_event("bert", order, "request_return", lines=[[0, "0.35"]])
    assert shop.send_event("anna", order, "receive_return")["lines"][0]["returned"] == "0.35"
