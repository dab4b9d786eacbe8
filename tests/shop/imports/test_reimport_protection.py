"""Tests that re-importing a lossy export leaves unedited products unchanged."""

from __future__ import annotations

from pathlib import Path

import pytest

from coopnode.shop.imports import reimport_protection
from tests.support.cli_runner import NodeCli

pytestmark = pytest.mark.quick


STOCK = "sku,title,price,quantity,tags\nA1,Bread,4.20,12,sour\nB2,Flour,1.10,5,white\n"


def get_quantities(member: NodeCli) -> dict[str, str | None]:
    return {product["sku"]: product["quantity"] for product in member.run_json("stock", "list")["listings"]}


def test_reimport_applies_only_edits_made_in_the_file(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node()
    member.invoke("stock", "import", member.write_file(STOCK))
    feed = tmp_path / "feed.xml"
    member.invoke("stock", "export", str(feed))
    feed.write_text(feed.read_text("utf-8").replace("4.20 EUR", "4.50 EUR"), "utf-8")
    preview = member.run_json("stock", "import", str(feed), "--dry-run")
    assert (preview["changed"], preview["unchanged"]) == (1, 1)
    member.invoke("stock", "import", str(feed))
    assert get_quantities(member) == {"A1": "12", "B2": "5"}  # Google feeds have no quantities
    assert [product["price"]["text"] for product in member.run_json("stock", "list")["listings"]] == [
        "4.50 EUR",
        "1.10 EUR",
    ]


def test_reimport_loses_quantities_without_round_trip_detection(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Control for the previous test."""
    member = NodeCli(tmp_path).init_node()
    member.invoke("stock", "import", member.write_file(STOCK))
    feed = tmp_path / "feed.xml"
    member.invoke("stock", "export", str(feed))
    monkeypatch.setattr(reimport_protection, "EXPORT_FORMATS", {})
    member.invoke("stock", "import", str(feed))
    assert get_quantities(member) == {"A1": None, "B2": None}


def test_round_trip_detection_covers_unpublished_listings(tmp_path: Path) -> None:
    member = NodeCli(tmp_path).init_node(coop=False)  # nothing is published yet
    member.invoke("stock", "import", member.write_file(STOCK))
    feed = tmp_path / "feed.xml"
    member.invoke("stock", "export", str(feed))
    member.invoke("stock", "import", str(feed))
    assert get_quantities(member) == {"A1": "12", "B2": "5"}
