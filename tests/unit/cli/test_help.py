"""Check that every command has help text, an example and an entry in the CLI reference."""

from __future__ import annotations

import re
import subprocess
import sys
from collections.abc import Iterator
from functools import cache

import click
import pytest
from click.testing import CliRunner

from coopnode import __version__
from coopnode.cli import main
from tests.tools.reference_pages import render_cli


def walk_commands(
    command: click.Command, words: tuple[str, ...] = ()
) -> Iterator[tuple[tuple[str, ...], click.Command]]:
    yield words, command
    if isinstance(command, click.Group):
        for name, subcommand in command.commands.items():
            yield from walk_commands(subcommand, (*words, name))


COMMANDS = dict(walk_commands(main))


@pytest.mark.parametrize("words", COMMANDS, ids=lambda words: " ".join(words) or "coopnode")
def test_help_includes_an_example(words: tuple[str, ...]) -> None:
    result = CliRunner().invoke(main, [*words, "--help"])
    assert result.exit_code == 0
    assert "Example" in result.stdout
    assert "coopnode" in result.stdout.partition("Example")[2]


@pytest.mark.parametrize("words", COMMANDS, ids=lambda words: " ".join(words) or "coopnode")
def test_every_option_has_help_text(words: tuple[str, ...]) -> None:
    options = [param for param in COMMANDS[words].params if isinstance(param, click.Option)]
    assert all(param.help for param in options)


def test_examples_use_existing_commands() -> None:
    for words, command in COMMANDS.items():
        for line in (command.help or "").partition("Example:\n")[2].splitlines():
            tokens = line.split()
            if not tokens or tokens[0] != "coopnode":
                continue
            names = [word for word in tokens[1:] if not word.startswith(("-", "/"))]
            assert names[0] in main.commands, line
            if words:
                assert tuple(names[: len(words)]) == words, line


@cache
def read_reference_sections() -> dict[tuple[str, ...], str]:
    """Return the sections of the CLI reference, keyed by command."""
    by_command = {}
    for part in re.split(r"^#{2,3} ", render_cli(), flags=re.M)[1:]:
        heading, _, text = part.partition("\n")
        words = heading.strip("` ").split()
        if words[:1] == ["coopnode"]:
            by_command[tuple(words[1:])] = text
    return by_command


def test_reference_lists_exactly_the_existing_commands() -> None:
    assert set(read_reference_sections()) == set(COMMANDS)


@pytest.mark.parametrize("words", COMMANDS, ids=lambda words: " ".join(words) or "coopnode")
def test_reference_lists_every_option_and_argument(words: tuple[str, ...]) -> None:
    text = read_reference_sections()[words]
    for param in COMMANDS[words].params:
        if isinstance(param, click.Option):
            assert all(f"`{name}" in text for name in param.opts), f"{param.opts} is missing"
        else:
            assert (param.human_readable_name).upper() in text or isinstance(param.type, click.Choice)


def test_version() -> None:
    assert CliRunner().invoke(main, ["--version"]).stdout == f"coopnode {__version__}\n"


def test_usage_error_exits_with_code_2() -> None:
    assert CliRunner().invoke(main, ["stock", "frobnicate"]).exit_code == 2
    assert CliRunner().invoke(main, ["stock", "set", "A"]).exit_code == 2


def test_cli_import_loads_no_heavy_dependencies() -> None:
    script = (
        "import sys, coopnode.cli;"
        "print([name for name in ('aiohttp', 'tantivy', 'sqlite_utils', 'cryptography', 'rich', 'msgpack')"
        " if name in sys.modules])"
    )
    result = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "[]"


def test_help_imports_only_click() -> None:
    """Imports dominate the run time of `--help`."""
    script = (
        "import runpy, sys\n"
        "sys.argv = ['coopnode', '--help']\n"
        "try: runpy.run_module('coopnode', run_name='__main__')\n"
        "except SystemExit: pass\n"
        "tops = {name.partition('.')[0] for name in sys.modules}\n"
        "print(sorted(name for name in tops if name[0] != '_' and name not in sys.stdlib_module_names))"
    )
    result = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert result.stdout.splitlines()[-1] == "['click', 'coopnode']"
