"""Importing stock while the node is stopped."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.cli_runner import VALID_CSV, NodeCli


@pytest.fixture
def member(tmp_path: Path) -> NodeCli:
    return NodeCli(tmp_path)


def test_commands_without_a_node_suggest_init(member: NodeCli) -> None:
    assert "coopnode init" in member.run_failing("status")
    assert "coopnode init" in member.run_failing("stop")
    assert "coopnode init" in member.run_failing("stock", "import", "x.csv", "--dry-run")


def test_products_stay_unpublished_until_there_is_a_coop(member: NodeCli) -> None:
    member.init_node(coop=False)
    result = member.invoke("stock", "import", member.write_file(VALID_CSV))
    assert result.exit_code == 0
    assert "a co-op yet" in result.stderr
    assert [entry["is_pending"] for entry in member.run_json("stock", "list")["listings"]] == [True, True]
    member.invoke("coop", "create", "Valley")
    listed = member.run_json("stock", "list")
    assert listed["publication"]["pending_records"] == 0
    assert [entry["is_pending"] for entry in listed["listings"]] == [False, False]


def test_stock_import_list_set_remove(member: NodeCli) -> None:
    member.init_node()
    report = member.run_json("stock", "import", member.write_file(VALID_CSV))
    assert (report["listing_count"], report["imported"], report["publication"]["pending_records"]) == (2, True, 0)
    assert member.list_skus() == ["A1", "B2"]
    for entered, expected in (("7", "7"), ("2,5", "2.5"), ("0", "0"), ("out", ""), ("in", "")):
        assert member.invoke("stock", "set", "A1", entered).exit_code == 0
        product = member.run_json("stock", "list")["listings"][0]
        assert (product["quantity"] or "") == expected
        assert product["available"] is (entered not in ("0", "out"))
    assert "Removed A1" in member.invoke("stock", "remove", "A1").stdout
    assert member.list_skus() == ["B2"]
    assert "Product 'A1' is not in your inventory" in member.run_failing("stock", "set", "A1", "3")
    assert "Product 'A1' is not in your inventory" in member.run_failing("stock", "remove", "A1")


def test_import_counts_unpublished_changes(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node(coop=False)
    assert "changes still to be published" in member.invoke("stock", "import", member.write_file(VALID_CSV)).stderr
