"""The price list commands without a running node."""

from __future__ import annotations

from pathlib import Path

from tests.support.cli_runner import NodeCli


def test_price_list_is_imported_edited_exported_and_removed(tmp_path: Path) -> None:
    member = NodeCli(tmp_path / "node").init_node()
    file = tmp_path / "Canteens.csv"
    file.write_text("sku;Net price;qty\nflour;17,50;\nflour;16,20;10\n")
    imported = member.invoke("price-list", "import", str(file))
    assert "Saved 'Canteens': 2 lines in EUR excluding tax, for nobody yet." in imported.stdout
    assert "No effect for 1 product not in your catalog, such as flour." in imported.stderr
    file.write_text("sku,price\nflour,1.00\nrye,\n")
    assert "Row 3: enter a price" in member.invoke("price-list", "import", str(file)).stderr
    assert "neither another member" in member.run_failing("price-list", "set", "Canteens", "--customer", "x")
    assert member.run_json("price-list", "add", "Canteens", "--sku", "*", "--percent", "5")["line_count"] == 3
    assert member.invoke("price-list", "remove", "Canteens", "--line", "1").exit_code == 0
    assert "16.20" in member.invoke("price-list", "show", "Canteens").stdout
    assert member.invoke("price-list", "export", "Canteens", str(file)).exit_code == 0
    assert file.read_text().splitlines()[1:] == ["flour,16.20,,10,,,,EUR,,,", "*,,,1,5,,,EUR,,,"]
    assert "Canteens" in member.invoke("price-list", "list").stdout
    assert member.run_json("price-list", "remove", "Canteens")["price_lists"] == []
