"""Tests for the commands that show a product, the profile and the node's status."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.cli_runner import NodeCli


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path).init_node()


def test_stock_show_prints_a_product(member: NodeCli) -> None:
    member.run_json("stock", "add", "RYE", "Rye bread", "--price", "4.20", "--quantity", "12", "--category", "A > B")
    assert member.invoke("stock", "show", "RYE").stdout == (
        "SKU: RYE\nTitle: Rye bread\nPrice: 4.20 EUR\nStock: 12\nCategory: A > B\n"
    )
    assert member.run_json("stock", "show", "RYE")["listing"]["price_minor"] == 420
    assert "not in your inventory" in member.run_failing("stock", "show", "OAT")


@pytest.mark.parametrize("has_coop", [True, False])
def test_profile_show_prints_the_saved_profile(tmp_path: Path, has_coop: bool) -> None:
    member = NodeCli(tmp_path).init_node(coop=has_coop)
    assert member.invoke("profile", "show").stdout == "Name: Mill\n"
    member.run_json("profile", "set", "--country", "DE", "--location", "52.5163,13.3777")
    assert member.invoke("profile", "show").stdout == "Name: Mill\nCountry: DE\nLocation: 52.5163,13.3777\n"
    assert member.run_json("profile", "show")["country"] == "DE"


def test_status_counts_products_and_names_the_revision(member: NodeCli) -> None:
    member.add_products()
    revision = member.run_json("status")["published_version"]["rev"]
    output = member.invoke("status").stdout
    assert f"Published: 2 products, catalog revision {revision}\n" in output
    assert "fully synced" in output
