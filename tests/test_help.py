"""Tests for help texts, examples, shell completion and startup imports."""

from __future__ import annotations

import inspect
import re
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from itertools import takewhile
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from coopnode import __version__
from coopnode.common.features import iter_manifests, list_manifests
from coopnode.node.cli import main
from coopnode.node.cli.command_index import list_entries, list_topics
from tests.support.cli_runner import NodeCli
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


def test_every_command_has_the_json_option() -> None:
    without_json = {
        " ".join(words)
        for words, command in COMMANDS.items()
        if not isinstance(command, click.Group) and all(param.name != "as_json" for param in command.params)
    }
    servers = {"run", "demo", "worker"}
    documents = {"help", "treasury export"}
    installers = {"https enable", "https disable", "service install", "service remove"}
    assert without_json <= servers | documents | installers


def test_examples_use_existing_commands() -> None:
    for words, command in COMMANDS.items():
        for line in (command.help or "").partition("Example:\n")[2].splitlines():
            tokens = line.split()
            if not tokens or tokens[0] != "coopnode":
                continue
            names = [word for word in tokens[1:] if not word.startswith(("-", "/"))]
            target: click.Command = main
            for name in takewhile(lambda name: re.fullmatch(r"[a-z-]+", name), names):
                if isinstance(target, click.Group) and not (target.invoke_without_command and target.params):
                    assert name in target.commands, line
                    target = target.commands[name]
            assert target is not main, line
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


def test_summaries_match_the_docstrings() -> None:
    assert {name: entry.summary for name, entry in list_entries().items()} == {
        name: command.short_help for name, command in main.commands.items()
    }
    assert all(command.name == name for name, command in main.commands.items())


def test_root_help_lists_only_everyday_commands() -> None:
    text = CliRunner().invoke(main, ["--help"]).stdout
    listed = [name for name in re.findall(r"^  (\S+)", text, re.MULTILINE) if name in list_entries()]
    assert len(listed) <= 20
    assert listed[:3] == ["stock", "order", "vote"]
    assert "coopnode help --all" in text


def test_full_help_groups_every_command_by_topic() -> None:
    text = CliRunner().invoke(main, ["help", "--all"]).stdout
    listed = []
    for topic, entries in list_topics().items():
        section = text.partition(f"\n{topic}:\n")[2].partition("\n\n")[0]
        names = re.findall(r"^  (\S+)", section, re.MULTILINE)
        assert names == list(entries)
        listed += names
    assert sorted(listed) == sorted(main.commands)


@pytest.mark.parametrize("width", [50, 80])
def test_no_description_is_cut_off(width: int) -> None:
    for words, group in COMMANDS.items():
        if isinstance(group, click.Group):
            text = "".join(CliRunner().invoke(main, ["help", "--all", *words], terminal_width=width).stdout.split())
            for name, command in group.commands.items():
                summary = "".join((command.help or "").partition("\n\n")[0].split())
                assert summary.endswith("."), (words, name)
                assert name + summary in text, (words, name)


def test_short_help_option_works_everywhere() -> None:
    for words in COMMANDS:
        result = CliRunner().invoke(main, [*words, "-h"])
        assert result.exit_code == 0
        assert "-h, --help" in result.stdout


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("sto", ["stock", "stop", "storefront"]),
        ("--ho", ["--home"]),
        ("storefront license re", ["reject", "request", "revoke"]),
        ("stock import --dr", ["--dry-run"]),
        ("order document 7c1f inv", ["invoice"]),
    ],
)
def test_bash_completion(words: str, expected: list[str], tmp_path: Path) -> None:
    assert complete_in_bash(words, tmp_path).split() == expected


def complete_in_bash(words: str, tmp_path: Path) -> str:
    executable = tmp_path / "coopnode"
    executable.write_text(f'#!/bin/sh\nexec "{sys.executable}" -m coopnode "$@"\n')
    executable.chmod(0o755)
    script = f"""
        PATH="{tmp_path}:$PATH"
        eval "$(_COOPNODE_COMPLETE=bash_source coopnode)"
        COMP_WORDS=(coopnode {words})
        COMP_CWORD={len(words.split())}
        _coopnode_completion coopnode
        echo "${{COMPREPLY[@]}}"
    """
    command = ["bash", "-c", script]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


@pytest.mark.parametrize("shell", ["zsh", "fish"])
def test_completion_script_is_available(shell: str) -> None:
    result = CliRunner().invoke(main, prog_name="coopnode", env={"_COOPNODE_COMPLETE": f"{shell}_source"})
    assert result.exit_code == 0
    assert f"_COOPNODE_COMPLETE={shell}_complete" in result.stdout


@pytest.mark.parametrize("words", [(), ("status",), ("stock",), ("stock", "import")])
def test_help_command_prints_the_same_text_as_the_option(words: tuple[str, ...]) -> None:
    result = CliRunner().invoke(main, ["help", *words])
    assert (result.exit_code, result.stdout) == (0, CliRunner().invoke(main, [*words, "--help"]).stdout)


@pytest.mark.parametrize("words", [("frobnicate",), ("status", "frobnicate")])
def test_help_command_rejects_an_unknown_command(words: tuple[str, ...]) -> None:
    result = CliRunner().invoke(main, ["help", *words])
    assert result.exit_code == 2
    assert "No such command 'frobnicate'" in result.stderr


@pytest.mark.parametrize("args", [("--json", "status"), ("stock", "--json", "list")])
def test_json_option_before_the_command_is_explained(args: tuple[str, ...]) -> None:
    result = CliRunner().invoke(main, args)
    assert result.exit_code == 2
    assert "--json goes after the command" in result.stderr


def test_version() -> None:
    assert CliRunner().invoke(main, ["--version"]).stdout == f"coopnode {__version__}\n"


def test_usage_error_exits_with_code_2() -> None:
    assert CliRunner().invoke(main, ["stock", "frobnicate"]).exit_code == 2
    assert CliRunner().invoke(main, ["stock", "set", "A"]).exit_code == 2


def test_cli_import_loads_no_heavy_dependencies() -> None:
    script = (
        "import sys, coopnode.node.cli;"
        "list(coopnode.node.cli.main.commands.values());"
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
        "assert 'coopnode.modules' not in sys.modules\n"
        "tops = {name.partition('.')[0] for name in sys.modules}\n"
        "print(sorted(name for name in tops if name[0] != '_' and name not in sys.stdlib_module_names))"
    )
    result = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert result.stdout.splitlines()[-1] == "['click', 'coopnode']"


@pytest.mark.parametrize(("command", "module"), [("service", "systemd"), ("coop", "succession")])
def test_command_imports_only_the_manifest_of_its_module(command: str, module: str) -> None:
    script = (
        "import sys\n"
        "from coopnode.node.cli import main\n"
        f"main.commands[{command!r}]\n"
        "print(*{name.split('.')[2] for name in sys.modules if name.startswith('coopnode.modules.')})"
    )
    result = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert result.stdout.split() == [module]


def test_searching_the_manifests_finds_every_command() -> None:
    for manifest in list_manifests():
        for text in (
            *(f'"{name}": Command(' for name in manifest.commands),
            *(f'"{name}"' for name in manifest.subcommands),
        ):
            assert manifest in iter_manifests(text), text


def test_each_group_is_complete_when_loaded_alone() -> None:
    """A subcommand must not depend on another top-level command's module having been imported."""
    script = (
        "import sys\n"
        "from coopnode.node.cli import main\n"
        "def load(name):\n"
        "    for module in [module for module in sys.modules if module.startswith('coopnode.node.cli.commands')]:\n"
        "        del sys.modules[module]\n"
        "    group = main.commands[name]\n"
        "    alone = set(getattr(group, 'commands', ()))\n"
        "    list(main.commands.values())\n"
        "    return set(getattr(group, 'commands', ())) - alone\n"
        "print([missing for name in main.commands if (missing := load(name))])"
    )
    result = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    assert result.stdout.strip() == "[]"


def test_every_option_matches_a_parameter_of_its_command() -> None:
    pending: list[click.Command] = [main]
    checked = 0
    while pending:
        command = pending.pop()
        if isinstance(command, click.Group):
            context = click.Context(command, **main.context_settings)
            pending += filter(None, (command.get_command(context, name) for name in command.list_commands(context)))
        elif command.callback is not None:
            signature = inspect.signature(command.callback)
            values = {option.name: None for option in command.params if option.name and option.expose_value}
            injected = [None for name in signature.parameters if name in ("state", "context")]
            signature.bind(*injected, **values)
            checked += 1
    assert checked > 100


def test_tab_completes_what_the_node_knows(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    member = NodeCli(tmp_path)

    def complete(line: str) -> list[str]:
        words = f"coopnode --home {member.home} {line}"
        environment = {"_COOPNODE_COMPLETE": "bash_complete", "COMP_WORDS": words, "COMP_CWORD": str(words.count(" "))}
        result = CliRunner().invoke(main, prog_name="coopnode", env=environment, catch_exceptions=False)
        return re.findall("plain,(.*)", result.stdout)

    assert complete("stock set ") == []
    member.init_node(name="Mill $(id)").add_products()
    order = member.run_json("order", "create", "A1=1")["number"]
    proposal = member.run_json("vote", "propose", "Open on Mondays?")["id"]
    assert complete("stock set ") == ["A1", "B2"]
    assert complete("order list --sku b") == ["B2"]
    assert complete(f"order ship {order[:2]}") == [order]
    assert complete("vote cast ") == [proposal[:8]]
    monkeypatch.setenv("HOME", str(member.home))
    assert complete_in_bash("--home '~/' coop support M", tmp_path) == r"Mill\ \$\(id\)"
