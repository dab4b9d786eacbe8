"""Tests for the bank and direct debit commands."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.shop.payments.payment_steps import add_method
from tests.support.bank_files import ACCOUNT, camt, camt_entry, parse_valid_pain
from tests.support.offline_cli import open_offline_cli
from tests.support.order_environment import OrderEnvironment, create_environment


@pytest.fixture
def market(tmp_path: Path) -> Iterator[OrderEnvironment]:
    environment = create_environment(tmp_path)
    yield environment
    environment.net.close()


def test_buyer_pays_by_file_and_seller_imports_the_statement(market: OrderEnvironment, tmp_path: Path) -> None:
    add_method(market, "transfer", iban=ACCOUNT)
    first = market.buy()
    second = market.buy(("salt", 1))
    bert = open_offline_cli(market.net, "bert")
    anna = open_offline_cli(market.net, "anna")
    file = tmp_path / "file"
    assert "Enter the account holder and the IBAN" in bert.run_failing("bank", "pay", str(file))
    assert (
        "1 transfer written"
        in bert.invoke("bank", "pay", str(file), first, "--cart", "--iban", "DE02120300000000202051").stdout
    )
    file.write_bytes(camt(camt_entry(900, parse_valid_pain(file.read_text()).findtext(".//Ref")), balances=(0, 1)))
    assert "--ignore-balances" in anna.run_failing("bank", "import", str(file))
    assert "9.00 EUR: Partly paid" in anna.invoke("bank", "import", str(file), "--ignore-balances").stdout
    (short,) = anna.run_json("bank", "list", "--status", "matched")["transactions"]
    assert "granted as a discount" in anna.invoke("bank", "settle", short["id"]).output
    file.write_text("When;What;Total\n14.01.2027;Salt;1,00\n")
    refusal = anna.invoke("bank", "import", str(file)).output
    assert "Column 3: Total: 1,00" in refusal
    assert "add --column amount=3" in refusal
    assert (
        anna.run_json("bank", "import", str(file), "--column", "date=1", "--column", "amount=Total")["review_count"]
        == 1
    )
    assert "1.00 EUR due): same amount" in anna.invoke("bank", "list").stdout
    transaction = anna.run_json("bank", "list")["transactions"][0]["id"]
    assert "Left to assign: 0.60 EUR" in anna.invoke("bank", "assign", transaction, second, "--amount", "0.40").stdout
    assert "The order is paid" in anna.invoke("bank", "assign", transaction, second).stdout
    assert anna.run_json("bank", "reopen", transaction)["status"] == "review"
    assert "no customer 'Cedar'" in anna.run_failing("bank", "credit", transaction, "Cedar")
    assert "Ignored: 1.00 EUR" in anna.invoke("bank", "ignore", transaction).stdout
    assert "no bank transaction 'x'" in anna.run_failing("bank", "ignore", "x")
