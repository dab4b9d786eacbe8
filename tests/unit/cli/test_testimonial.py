"""Tests for the commands that write and publish testimonials."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click
import pytest
from click.testing import CliRunner, Result

from coopnode.cli import main
from coopnode.cli.commands import testimonial
from coopnode.cli.context import CliContext
from coopnode.node.registry import OPERATIONS
from tests.unit.goal_rooms.room_environment import GOAL, RoomEnvironment, create_environment


@pytest.fixture
def house(tmp_path: Path) -> Iterator[RoomEnvironment]:
    house = create_environment(tmp_path, "bakery", "solar")
    yield house
    house.net.close()


def invoke_as(house: RoomEnvironment, name: str, *args: str) -> Result:
    """Run a command against an in-memory node and deliver its messages."""
    room = click.Group("room", commands=[testimonial.give_testimonial])
    group = click.Group("coopnode", commands={"room": room, "testimonial": testimonial.testimonial_group})

    def call_operation(_: CliContext, operation: str, /, **arguments: Any) -> Any:
        return house.post.execute(name, OPERATIONS[operation].run_legacy, **arguments)

    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(CliContext, "call", call_operation)
        result = CliRunner().invoke(group, args, obj=CliContext(house.net.get_data_dir(name)))
    assert result.exit_code == 0, result.output
    return result


def test_buyer_writes_testimonial_and_seller_publishes_it(house: RoomEnvironment) -> None:
    room = house.open_room("bakery", "solar", goal={**GOAL, "metrics": []})
    house.perform("solar", room, "agree")
    house.perform("bakery", room, "log_hours", {"hours": "1.5", "assignee": "solar"})
    house.perform("bakery", room, "close", {"result": "not_reached", "reason": "no sun"})
    output = invoke_as(house, "bakery", "room", "testimonial", "Energy", "solar", "--text", "Quick").stdout
    assert output == "solar can now publish: 'Halve the energy bill' not reached, 1.5 h of help\n"
    listed = invoke_as(house, "solar", "testimonial", "list").stdout
    assert ("only you" in listed, "1 testimonial for solar." in listed) == (True, True)
    key = json.loads(invoke_as(house, "solar", "testimonial", "list", "--json").stdout)["references"][0]["key"]
    assert "0 testimonials" in invoke_as(house, "bakery", "testimonial", "list", "solar").stdout
    assert "testimonial from bakery" in invoke_as(house, "solar", "testimonial", "publish", key[:5]).stdout
    assert "everybody" in invoke_as(house, "solar", "testimonial", "list").stdout
    assert "1 testimonial for solar." in invoke_as(house, "bakery", "testimonial", "list", "solar").stdout
    assert f"Testimonial {key} is now hidden" in invoke_as(house, "solar", "testimonial", "hide", key[:5]).stdout
    republished = json.loads(invoke_as(house, "solar", "testimonial", "publish", key, "--json").stdout)
    assert republished["reference"]["key"] == key
    assert json.loads(invoke_as(house, "solar", "testimonial", "hide", key, "--json").stdout)["key"] == key
    args = ("room", "testimonial", "Energy", "solar", "--hours", "0", "--json")
    assert json.loads(invoke_as(house, "bakery", *args).stdout)["reference"]["minutes"] == 0


def test_command_group_is_registered() -> None:
    assert "testimonial" in main.commands
