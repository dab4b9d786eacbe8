"""Tests for the storefront commands."""

from __future__ import annotations

from pathlib import Path

from tests.unit.cli.runner import VALID_CSV, NodeCli


def test_storefront_is_created_filled_and_closed(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    assert "No storefronts yet" in member.invoke("shop", "list").stdout
    opened = member.invoke("shop", "open", "Mill Lane", "--text", "Ours", "--color", "#123456").stdout
    assert "/shop/mill-lane" in opened
    assert "mill-lane" in member.invoke("shop", "list").stdout
    assert "six hex digits" in member.run_failing("shop", "open", "Mill Lane", "--color", "green")
    assert "No sections yet" in member.invoke("shop", "show", "mill-lane").stdout
    assert member.invoke("stock", "import", member.write_file(VALID_CSV)).exit_code == 0
    section = ("mill-lane", "For bakers")
    assert member.invoke("shop", "section", *section, "--text", "Begin here", "--together").exit_code == 0
    assert member.invoke("shop", "put", *section, "Mill", "A1", "--text", "Fine", "--packs", "2").exit_code == 0
    assert "has no product with SKU 'w2'" in member.run_failing("shop", "put", *section, "Mill", "w2")
    assert member.invoke("shop", "section", "mill-lane", "Beside", "--with", "Mill", "A1").exit_code == 0
    sections = member.run_json("shop", "show", "mill-lane")["sections"]
    assert [(entry["name"], entry["goes"]) for entry in sections] == [("Beside", "with"), ("For bakers", "")]
    assert "For bakers" in member.invoke("shop", "show", "mill-lane").stdout
    assert member.invoke("shop", "take", *section, "Mill", "A1").exit_code == 0
    assert member.invoke("shop", "drop", *section).exit_code == 0
    assert "no such section" in member.run_failing("shop", "drop", *section)
    assert member.invoke("shop", "close", "mill-lane").exit_code == 0
    assert "Storefront not found" in member.run_failing("shop", "show", "mill-lane")


def test_licenses_are_granted_and_revoked(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    assert "No licenses granted" in member.invoke("shop", "licenses").stdout
    terms = ("--commission", "7.5", "--category", "Food > Bread", "--sku", "w1", "--country", "CH", "--for", "1y")
    assert "Granted the license 'Bakers'" in member.invoke("shop", "allow", *terms, "--name", "Bakers").stdout
    (granted,) = member.run_json("shop", "licenses")["licenses"]
    assert (granted["commission_bp"], granted["category"], granted["skus"]) == (750, ["Food", "Bread"], ["w1"])
    assert "7.5 %" in member.invoke("shop", "licenses").stdout
    assert "not a valid percentage" in member.run_failing("shop", "allow", "--commission", "half")
    assert member.invoke("shop", "forbid", "Bakers").exit_code == 0
    assert "not granted a license with this name" in member.run_failing("shop", "forbid", "Bakers")
    assert "own products" in member.run_failing("shop", "ask", "Mill")
    assert "no open license request" in member.run_failing("shop", "refuse", "Mill", "No")
    assert "No commissions yet" in member.invoke("shop", "earned").stdout
    assert "cannot owe a commission to yourself" in member.run_failing("shop", "paid", "Mill")
