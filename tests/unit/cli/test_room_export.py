"""Tests for `coopnode room order`, `shopping-list`, `export` and `calendar`."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from click.testing import CliRunner, Result

from coopnode.cli.commands.room import room
from coopnode.cli.context import CliContext
from coopnode.common.data_dir import DataDirectory
from coopnode.goal_rooms.rpc_schemas import ListRooms
from coopnode.inventory.rpc_schemas import AddListing
from coopnode.sales.cart import checkout
from coopnode.sales.cart.checkout import SellerOrderDraft
from tests.support.rpc import rpc
from tests.unit.goal_rooms.room_environment import create_environment

ACCESS_TOKEN = "L" * 28


@pytest.fixture
def data_dir(tmp_path: Path) -> DataDirectory:
    """Return the data directory of a stopped node that has a room and an order."""
    room_env = create_environment(tmp_path, "bakery", "solar")
    listing = {"title": "Panel", "price_minor": 200, "currency": "EUR"}
    room_env.net.run_operation("solar", rpc(AddListing), sku="panel", listing=listing, quantity_milli=50_000)
    room_id = room_env.open_room("bakery", "solar")
    room_env.perform("bakery", room_id, "save_task", {"title": "Mount", "supplies": "2 panels\n20 screws"})
    drafts = [SellerOrderDraft(room_env.net["solar"].member_id, (("panel", 1),), None)]
    room_env.post.execute(
        "bakery", checkout.check_out, access_token=ACCESS_TOKEN, drafts=drafts, customer={}, destination={}, seat=0
    )
    directory = room_env.net["bakery"].context.data_dir
    assert room_env.net.run_operation("bakery", rpc(ListRooms))["rooms"]
    room_env.net.close()
    return directory


def invoke_room(data_dir: DataDirectory, *args: str) -> Result:
    result = CliRunner().invoke(room, list(args), obj=CliContext(data_dir), catch_exceptions=False)
    assert result.exit_code == 0, result.output
    return result


def test_room_provides_lists_orders_exports_and_calendar(data_dir: DataDirectory, tmp_path: Path) -> None:
    assert invoke_room(data_dir, "shopping-list", "energy").stdout == "2 panels\n20 screws\n"
    assert json.loads(invoke_room(data_dir, "shopping-list", "energy", "--json").stdout)["path"].startswith("/list#")
    assert "solar" in invoke_room(data_dir, "order", "add", "energy", ACCESS_TOKEN, "--task", "Mount").stdout
    assert "Nothing is needed" in invoke_room(data_dir, "shopping-list", "energy").stderr

    assert invoke_room(data_dir, "export", "energy").stdout.startswith("# Energy\n")
    assert json.loads(invoke_room(data_dir, "export", "energy", "--format", "json").stdout)["history"]
    invoke_room(data_dir, "export", "energy", str(tmp_path / "room.md"))
    invoke_room(data_dir, "export", "energy", str(tmp_path / "room.json"), "--format", "json")
    assert "## History" in (tmp_path / "room.md").read_text("utf-8")
    assert json.loads((tmp_path / "room.json").read_text("utf-8"))["room"]["title"] == "Energy"

    address = invoke_room(data_dir, "calendar").stdout
    assert "/calendar/" in address
    assert invoke_room(data_dir, "calendar").stdout == address
    assert json.loads(invoke_room(data_dir, "calendar", "--reset", "--json").stdout)["url"] != address.strip()
