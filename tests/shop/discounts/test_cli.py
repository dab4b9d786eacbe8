"""Tests for `coopnode tax` and the pricing options of `stock` and `shipping`."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.cli_runner import NodeCli


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_tax_rates_are_added_replaced_and_removed(member: NodeCli) -> None:
    assert "own tax rates apply" in member.invoke("tax", "list").stdout
    for arguments in ("fr 19", "FR 20 --replace", "US-NY 8.875 --postcode 100", "FR 5,5 --class 7.0"):
        member.invoke("tax", "set", *arguments.split())
    rows = [tuple(rate.values())[:4] for rate in member.run_json("tax", "list")["rates"]]
    assert rows == [("FR", "20", "", ""), ("FR", "5.5", "", "7"), ("US-NY", "8.875", "100", "")]
    member.invoke("tax", "remove", "FR", "--class", "7")
    table = member.invoke("tax", "list").stdout
    assert ("8.875 %" in table, "5.5" in table) == (True, False)


@pytest.mark.parametrize("name", ["products.csv", "products.ndjson"])
def test_pricing_details_survive_export_and_import(member: NodeCli, tmp_path: Path, name: str) -> None:
    options = "--price 3.80 --per 100 --step 1.1250 --final-weight 7.5 --deposit 0.15 --weight 12 --tax 8.875 --net"
    exemption = "--tax-class food --tax-category exempt --exemption-reason Care"
    member.invoke("stock", "add", "a", "A", "--currency", "EUR", *options.split(), *exemption.split())
    assert "3.80 EUR per 100" in member.invoke("stock", "show", "a").stdout
    member.invoke("stock", "export", str(tmp_path / name))
    member.invoke("stock", "remove", "a")
    member.invoke("stock", "import", str(tmp_path / name))
    assert member.run_json("stock", "show", "a")["listing"] == {
        "title": "A",
        "price_minor": 380,
        "currency": "EUR",
        "base_quantity": 100,
        "quantity_step": "1.125",
        "weight_tolerance_bp": 750,
        "deposit_minor": 15,
        "weight_g": 12,
        "tax_bp": "887.5",
        "tax_included": False,
        "tax_class": "food",
        "tax_category": "E",
        "exemption_reason": "Care",
    }


def test_shipping_rates_by_weight(member: NodeCli) -> None:
    options = "--fee 4.50 --currency EUR --over 2.5=6.90 --max-weight 31.5 --net"
    member.invoke("shipping", "set", "parcel", *options.split())
    table = member.invoke("shipping", "list").stdout
    assert "4.50 EUR, 6.90 EUR over 2.5 kg plus tax" in table
    assert "up to 31.5 kg" in table


def test_member_discount_for_an_unknown_sku_is_saved_with_a_note(member: NodeCli) -> None:
    member.invoke("coop", "create", "Valley")
    member.invoke("stock", "add", "a", "A", "--price", "1")
    result = member.invoke("discount", "set", "Friends", "--percent", "5", "--sku", "a", "--sku", "a,b")
    assert ("'a,b' is not in your shop" in result.stderr, "'a' is not" in result.stderr) == (True, False)
    assert member.run_json("discount", "list")["discounts"][0]["skus"] == ["a", "a,b"]
