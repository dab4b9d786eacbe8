"""Help works with whichever parts are installed. tests/test_help.py checks the texts of all commands."""

from __future__ import annotations

import pytest
from click.testing import CliRunner

from coopnode.node.cli import main

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("args", [["--help"], ["help", "--all"]])
def test_help_lists_the_installed_commands(args: list[str]) -> None:
    result = CliRunner().invoke(main, args, catch_exceptions=False)
    assert "\n  vote " in result.stdout
    assert ("\n  order " in result.stdout) == ("order" in main.commands)


def test_every_installed_command_has_help() -> None:
    for name in main.commands:
        assert "Example" in CliRunner().invoke(main, [name, "--help"], catch_exceptions=False).stdout, name
