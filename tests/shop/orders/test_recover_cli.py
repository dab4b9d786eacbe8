"""`coopnode recover` adds the orders of another data directory."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

import pytest

from tests.support.cli_runner import NodeCli

pytestmark = pytest.mark.on_file


@pytest.fixture
def mill(tmp_path: Path) -> NodeCli:
    node = NodeCli(tmp_path).init_node()
    node.run_json("stock", "add", "flour", "Rye flour", "--price", "1.90", "--quantity", "5")
    return node


def diagnose(node: NodeCli) -> list[str]:
    result = node.invoke("recover", "--json")
    codes = [accident["code"] for accident in json.loads(result.stdout)["accidents"]]
    assert result.exit_code == bool(codes)
    return codes


def test_orders_of_another_data_directory_are_added(mill: NodeCli, tmp_path: Path) -> None:
    copy = NodeCli(tmp_path / "other")
    shutil.copytree(mill.home, copy.home)
    for node, quantity in ((mill, 1), (copy, 2)):
        node.run_json("order", "create", f"flour={quantity}", "--paid", "--handed-over")
    assert "Nothing was changed" in mill.invoke("recover", "--from", str(copy.home)).stdout
    output = mill.invoke("recover", "--from", str(copy.home), "--yes").stdout
    assert "Added or updated 1 order." in output
    assert "-00001 was used twice" in output
    assert mill.run_json("order", "list")["total"] == 2
    assert mill.run_json("stock", "list")["listings"][0]["quantity"] == "2"
    assert diagnose(mill) == ["conflicting_orders"]
    assert mill.invoke("recover", "--dismiss").exit_code == 0
