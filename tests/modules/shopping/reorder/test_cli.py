"""Tests for reorder points (`coopnode reorder`)."""

from __future__ import annotations

from pathlib import Path

from tests.support.cli_runner import NodeCli

GTIN = "4006381333931"


def test_low_stock_becomes_a_shopping_list(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    for sku, title in (("RYE", "Rye flour, 1 kg"), ("PEN", "Marker"), ("OAT", "Oats")):
        gtin = ("--gtin", GTIN) if sku == "PEN" else ()
        assert member.invoke("stock", "add", sku, title, "--quantity", "6", *gtin).exit_code == 0
    assert "reorder: 25 kg rye flour" in member.invoke("reorder", "set", "RYE", "5", "--buy", "25 kg rye flour").stdout
    assert f"reorder: 24 x {GTIN}" in member.invoke("reorder", "set", "PEN", "5.5", "--quantity", "24").stdout
    assert member.invoke("reorder", "set", "OAT", "0").exit_code == 0
    assert "0 of 3 products to reorder." in member.invoke("reorder", "list").stdout
    assert member.run_json("reorder", "list")["shopping_list"] == ""
    for sku in ("RYE", "PEN"):
        assert member.invoke("stock", "set", sku, "5").exit_code == 0
    assert member.invoke("reorder", "list", "--shopping-list").stdout == f"24 x {GTIN}\n25 kg rye flour\n"
    assert member.invoke("stock", "set", "OAT", "out").exit_code == 0
    assert member.run_json("reorder", "list")["shopping_list"].splitlines()[0] == "1 x Oats", (
        "an untracked product marked out of stock is reordered"
    )
    assert member.invoke("reorder", "remove", "OAT").exit_code == 0
    assert "'OAT' has no reorder point" in member.run_failing("reorder", "remove", "OAT")


def test_invalid_input_is_reported(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    assert "Product 'NONE' is not in your inventory" in member.run_failing("reorder", "set", "NONE", "5")
    assert "Product ' ' is not in your inventory" in member.run_failing("reorder", "set", " ", "5")
    assert member.invoke("stock", "add", "RYE", "Rye").exit_code == 0
    assert "is not a number" in member.run_failing("reorder", "set", "RYE", "few")
    assert "not a valid shopping list line" in member.run_failing("reorder", "set", "RYE", "5", "--buy", "...")
    assert "between 1 and 1,000,000" in member.run_failing("reorder", "set", "RYE", "5", "--quantity", "1000001")
    assert "Enter a title" in member.run_failing("stock", "add", "PEN")
    assert "No node is running" in member.run_failing("stock", "add", "PEN", "--gtin", GTIN)
