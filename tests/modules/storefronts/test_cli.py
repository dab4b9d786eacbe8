"""Tests for the storefront commands."""

from __future__ import annotations

from pathlib import Path

from tests.support.cli_runner import VALID_CSV, NodeCli


def test_storefront_is_created_filled_and_closed(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    assert "No storefronts yet" in member.invoke("storefront", "list").stdout
    opened = member.invoke("storefront", "set", "Mill Lane", "--text", "Ours", "--color", "#123456").stdout
    assert "/shop/mill-lane" in opened
    assert "mill-lane" in member.invoke("storefront", "list").stdout
    assert "six hex digits" in member.run_failing("storefront", "set", "Mill Lane", "--color", "green")
    assert "No sections yet" in member.invoke("storefront", "show", "mill-lane").stdout
    assert member.invoke("stock", "import", member.write_file(VALID_CSV)).exit_code == 0
    section = ("mill-lane", "For bakers")
    assert member.invoke("storefront", "section", "set", *section, "--text", "Begin here", "--bundle").exit_code == 0
    assert (
        member.invoke(
            "storefront", "item", "add", *section, "Mill", "A1", "--note", "Fine", "--quantity", "2"
        ).exit_code
        == 0
    )
    assert "has no product with SKU 'w2'" in member.run_failing("storefront", "item", "add", *section, "Mill", "w2")
    assert (
        member.invoke("storefront", "section", "set", "mill-lane", "Beside", "--accessory-for", "Mill", "A1").exit_code
        == 0
    )
    sections = member.run_json("storefront", "show", "mill-lane")["sections"]
    assert [(entry["name"], entry["relation"]) for entry in sections] == [("Beside", "accessory"), ("For bakers", "")]
    assert "For bakers" in member.invoke("storefront", "show", "mill-lane").stdout
    assert member.invoke("storefront", "item", "remove", *section, "Mill", "A1").exit_code == 0
    assert member.invoke("storefront", "section", "remove", *section).exit_code == 0
    assert "no such section" in member.run_failing("storefront", "section", "remove", *section)
    assert member.invoke("storefront", "remove", "mill-lane").exit_code == 0
    assert "Storefront not found" in member.run_failing("storefront", "show", "mill-lane")


def test_licenses_are_granted_and_revoked(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    assert "No licenses granted" in member.invoke("storefront", "license", "list").stdout
    terms = ("--commission", "7.5", "--category", "Food > Bread", "--sku", "w1", "--country", "CH", "--duration", "1y")
    assert (
        "Granted the license 'Bakers'"
        in member.invoke("storefront", "license", "grant", *terms, "--name", "Bakers").stdout
    )
    (granted,) = member.run_json("storefront", "license", "list")["licenses"]
    assert (granted["commission_bp"], granted["category"], granted["skus"]) == (750, ["Food", "Bread"], ["w1"])
    assert "7.5 %" in member.invoke("storefront", "license", "list").stdout
    assert "not a valid percentage" in member.run_failing("storefront", "license", "grant", "--commission", "half")
    assert member.invoke("storefront", "license", "revoke", "Bakers").exit_code == 0
    assert "not granted a license with this name" in member.run_failing("storefront", "license", "revoke", "Bakers")
    assert "own products" in member.run_failing("storefront", "license", "request", "Mill")
    assert "no open license request" in member.run_failing("storefront", "license", "reject", "Mill", "No")
    assert "No commissions yet" in member.invoke("storefront", "earnings").stdout
    assert "cannot owe a commission to yourself" in member.run_failing("storefront", "mark-paid", "Mill")


def test_embed_snippet_and_domain(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    embed = ("storefront", "embed", "lane")
    member.invoke("storefront", "set", "Lane", "--domain", "Shop.Lane.example")
    assert "Domain shop.lane.example: pending" in member.invoke("storefront", "show", "lane").stdout
    assert "no public address" in member.run_failing(*embed)
    member.invoke("config", "set", "public_url", "https://www.mill.example")
    assert "cannot be a storefront's domain" in member.run_failing(
        "storefront", "set", "Lane", "--domain", "mill.example"
    )
    snippet = member.run_json(*embed, "--allow", "a.example", "--allow", "https://b.example/post")
    assert snippet["origins"] == ["https://a.example", "https://b.example"]
    assert snippet["html"].startswith('<iframe src="https://www.mill.example/shop/')
    assert member.run_json(*embed, "--revoke", "a.example")["origins"] == ["https://b.example"]
    assert "no such section" in member.run_failing(*embed, "--section", "Tools")
    assert "has no product" in member.run_failing(*embed, "--product", "Mill", "A1")
