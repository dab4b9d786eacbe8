"""Tests for the payment commands, and for payment in the order commands."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.shop.payments.payment_steps import IBAN, add_method
from tests.support.offline_cli import open_offline_cli
from tests.support.order_environment import OrderEnvironment, create_environment


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path)
    yield environment
    environment.net.close()


def test_methods_are_added_listed_and_removed(market: OrderEnvironment) -> None:
    anna = open_offline_cli(market.net, "anna")
    assert "These are the defaults" in anna.invoke("payment", "list").output
    anna.run_json("payment", "add", "transfer", "--iban", IBAN, "--days", "7")
    assert "starts with rk_ or sk_" in anna.run_failing("payment", "add", "stripe")
    anna.run_json("payment", "add", "stripe", COOPNODE_STRIPE_API_KEY="sk_test_secret")
    assert IBAN in anna.invoke("payment", "list").stdout
    assert "'stripe' is in test mode" in anna.invoke("payment", "list").output
    assert "secret" not in str(anna.run_json("payment", "list"))
    anna.run_json("payment", "remove", "transfer")
    assert [method["kind"] for method in anna.run_json("payment", "list")["payment_methods"]] == ["stripe"]


def test_buyer_chooses_a_method_and_the_seller_follows_up(market: OrderEnvironment) -> None:
    add_method(market, "invoice")
    add_method(market, "transfer", iban=IBAN, due_days=7)
    quoted = market.buy(price_limit=None)
    accepted = market.buy(payment_method="transfer")
    bert = open_offline_cli(market.net, "bert")
    anna = open_offline_cli(market.net, "anna")
    assert "Choose one of: invoice, transfer" in bert.run_failing("order", "place", quoted, "--payment", "cash")
    assert bert.run_json("order", "place", quoted, "--payment", "transfer")["payment"]["account"]["iban"] == IBAN
    assert f"IBAN {IBAN}" in bert.invoke("order", "show", accepted).stdout
    anna.run_json("order", "confirm-payment", accepted, "--amount", "4")
    anna.run_json("order", "confirm-payment", accepted, "--amount", "700", "--currency", "jpy")
    assert anna.run_json("order", "remind", accepted)["history"][-1]["description"] == "Payment reminder"
    assert "partly paid" in anna.invoke("order", "list", "--status", "unpaid").stdout
    assert "700 JPY arrived in the wrong currency" in anna.invoke("order", "show", accepted).stdout
    assert "no card payment" in anna.run_failing("payment", "refund", accepted)


def test_guest_limits_are_set_and_nodes_blocked(market: OrderEnvironment) -> None:
    anna = open_offline_cli(market.net, "anna")
    assert anna.run_json("guest", "set", "--stock-percent", "20")["limits"]["stock_percent"] == 20
    assert "Blocked buyers: bert" in anna.invoke("guest", "block", "bert").output
    anna.run_json("guest", "unblock", "bert")
    assert "Blocked buyers: none" in anna.invoke("guest", "show").output
