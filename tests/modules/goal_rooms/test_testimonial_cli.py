"""Tests for the commands that write and publish testimonials."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click
import pytest
from click.testing import CliRunner, Result

from coopnode.common.rpc import RpcRequest, get_operation_name
from coopnode.modules.goal_rooms.cli import rooms as room_commands
from coopnode.modules.goal_rooms.cli import testimonials
from coopnode.node.cli import main
from coopnode.node.cli.context import CliContext
from coopnode.node.runtime.registry import get_operation
from tests.modules.goal_rooms.room_environment import GOAL, RoomEnvironment, create_environment


@pytest.fixture
def room_env(tmp_path: Path) -> Iterator[RoomEnvironment]:
    room_env = create_environment(tmp_path, "bakery", "solar")
    yield room_env
    room_env.net.close()


def invoke_as(room_env: RoomEnvironment, name: str, *args: str) -> Result:
    """Run a command against an in-memory node and deliver its messages."""
    room = click.Group("room", commands=[room_commands.room.commands["testimonial"]])
    group = click.Group("coopnode", commands={"room": room, "testimonial": testimonials.testimonial_group})

    def execute(_: CliContext, request: RpcRequest[Any]) -> Any:
        return room_env.post.execute(name, get_operation(get_operation_name(type(request))).run, request=request)

    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(CliContext, "execute", execute)
        result = CliRunner().invoke(
            group, args, obj=CliContext(room_env.net.get_data_dir(name)), help_option_names=["-h", "--help"]
        )
    assert result.exit_code == 0, result.output
    return result


def test_buyer_writes_testimonial_and_seller_publishes_it(room_env: RoomEnvironment) -> None:
    room = room_env.open_room("bakery", "solar", goal={**GOAL, "metrics": []})
    room_env.perform("solar", room, "agree")
    room_env.perform("bakery", room, "close", {"result": "not_reached", "reason": "no sun"})
    output = invoke_as(room_env, "bakery", "room", "testimonial", "Energy", "solar", "--text", "Quick").stdout
    assert output == "solar can now publish: 'Halve the energy bill' not reached\n"
    listed = invoke_as(room_env, "solar", "testimonial", "list").stdout
    assert ("only you" in listed, "1 testimonial for solar." in listed) == (True, True)
    key = json.loads(invoke_as(room_env, "solar", "testimonial", "list", "--json").stdout)["testimonials"][0]["key"]
    assert "0 testimonials" in invoke_as(room_env, "bakery", "testimonial", "list", "solar").stdout
    assert "testimonial from bakery" in invoke_as(room_env, "solar", "testimonial", "publish", key[:5]).stdout
    assert "everybody" in invoke_as(room_env, "solar", "testimonial", "list").stdout
    assert "1 testimonial for solar." in invoke_as(room_env, "bakery", "testimonial", "list", "solar").stdout
    assert f"Testimonial {key} is now hidden" in invoke_as(room_env, "solar", "testimonial", "hide", key[:5]).stdout
    republished = json.loads(invoke_as(room_env, "solar", "testimonial", "publish", key, "--json").stdout)
    assert republished["testimonial"]["key"] == key
    assert json.loads(invoke_as(room_env, "solar", "testimonial", "hide", key, "--json").stdout)["key"] == key


def test_command_group_is_registered() -> None:
    assert "testimonial" in main.commands
