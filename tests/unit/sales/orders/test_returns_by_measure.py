"""Returns of a part of a unit."""

from pathlib import Path

from tests.unit.sales.order_environment import create_environment


def test_requested_fraction_is_received_by_default(tmp_path: Path) -> None:
    shop = create_environment(tmp_path)
    order = shop.buy(("flour", 1))
    shop.send_event("anna", order, "shipment")
    shop.send_event("bert", order, "request_return", lines=[[0, "0.35"]])
    assert shop.send_event("anna", order, "receive_return")["lines"][0]["returned"] == "0.35"
