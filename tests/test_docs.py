"""Check the documentation against the code. `make docs` checks the links within the site."""

from __future__ import annotations

import ast
import configparser
import re
import shlex
from collections.abc import Iterator
from dataclasses import fields
from pathlib import Path

import click

from coopnode.common.config import NodeConfig
from coopnode.node.cli import main
from tests.tools.reference_pages import render_settings

ROOT = Path(__file__).resolve().parents[1]
PAGES = sorted([*ROOT.glob("docs/**/*.md"), ROOT / "README.md", ROOT / "CONTRIBUTING.md", ROOT / "SECURITY.md"])


def iter_command_lines(program: str) -> Iterator[tuple[str, list[str], bool]]:
    """Yield (location, arguments, whether it is a complete command line) for each use of `program`.

    Lines after a `$` prompt are complete. Inline code may name a command without its required arguments.
    """
    for page in PAGES:
        text = page.read_text("utf-8")
        prompted = re.findall(rf"^ *\$ (?:sudo )?(?:-u \w+ )?{program} (.*?)(?: &&.*)?$", text, re.M)
        for lines, is_complete in ((prompted, True), (re.findall(rf"`{program} ([^`]+)`", text), False)):
            for line in lines:
                yield f"{page.relative_to(ROOT)}: {program} {line}", shlex.split(line), is_complete


def check_syntax(command: click.Command, args: list[str], is_complete: bool) -> None:
    """Raise `click.UsageError` for unknown commands or options, and for missing or surplus arguments.

    Values are not converted, because the files that the examples name do not exist.
    """
    context = click.Context(command, help_option_names=["-h", "--help"])
    values, rest, given = command.make_parser(context).parse_args(list(args))
    if isinstance(command, click.Group) and rest:
        subcommand = command.get_command(context, rest[0])
        if subcommand is None:
            raise click.UsageError(f"No such command: {rest[0]}")
        check_syntax(subcommand, rest[1:], is_complete)
    elif rest:
        raise click.UsageError(f"Unexpected arguments: {rest}")
    elif is_complete and not any(param.is_eager and isinstance(param, click.Option) for param in given):
        for param in command.params:
            if param.required and not isinstance(values.get(param.name or "") or None, (str, list, tuple, bool)):
                raise click.UsageError(f"Missing {param.name}")


def test_documented_commands_parse() -> None:
    lines = list(iter_command_lines("coopnode"))
    assert len(lines) > 100
    errors = []
    for location, args, is_complete in lines:
        if location.startswith("docs/development/modules.md: coopnode notice"):
            continue  # the guide adds this command, and e2e/test_without_modules.py runs it
        try:
            check_syntax(main, args, is_complete)
        except click.UsageError as error:
            errors.append(f"{location}: {error.format_message()}")
    assert not errors, "\n".join(errors)


def test_commands_named_in_messages_and_help_texts_exist() -> None:
    texts = [path.read_text("utf-8") for path in ROOT.glob("coopnode/**/*.html")]
    for path in ROOT.glob("coopnode/**/*.py"):
        nodes = ast.walk(ast.parse(path.read_text("utf-8")))
        texts += [node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str)]
    lines = {line for text in texts for line in re.findall(r"`coopnode ([^`]+)`", text)}
    assert len(lines) > 80
    errors = []
    for line in sorted(lines):
        try:
            check_syntax(main, shlex.split(line.removesuffix(" ...")), is_complete=False)
        except click.BadOptionUsage:
            pass  # a message may name an option without its value
        except click.UsageError as error:
            errors.append(f"coopnode {line}: {error.format_message()}")
    assert not errors, "\n".join(errors)


def test_readme_and_docs_stay_within_their_word_budgets() -> None:
    assert len((ROOT / "README.md").read_text("utf-8").split()) <= 700
    assert sum(len(page.read_text("utf-8").split()) for page in ROOT.glob("docs/**/*.md")) <= 50_000


def test_every_setting_is_described() -> None:
    described = re.findall(r"^\| `(\w+)` \| `.+` \| .+ \|$", render_settings(), re.M)
    assert described == [item.name for item in fields(NodeConfig)]


def test_every_dependency_has_its_reason_and_license() -> None:
    parser = configparser.ConfigParser()
    parser.read(ROOT / "setup.cfg", "utf-8")
    requirements = "\n".join([parser["options"]["install_requires"], *parser["options.extras_require"].values()])
    decisions = (ROOT / "docs" / "development" / "decisions.md").read_text("utf-8")
    documented = re.findall(r"^\| ([a-z0-9-]+) (?:\| [^|\n]+ ){3}\|$", decisions, re.M)
    assert set(re.findall(r"^[a-z0-9-]+", requirements, re.M)) - set(documented) == set()


def test_links_outside_the_site_point_to_existing_files() -> None:
    pages = [*ROOT.glob("*.md"), *ROOT.glob("protocol/**/*.md"), *ROOT.glob("examples/**/*.md")]
    links = [
        (page, target)
        for page in pages
        for target in re.findall(r"\]\((?![a-z]+:)([^)#\s]+)[^)]*\)", page.read_text("utf-8"))
    ]
    assert len(links) > 50
    assert [
        f"{page.relative_to(ROOT)}: {target}" for page, target in links if not (page.parent / target).exists()
    ] == []


def test_tour_is_short_and_names_existing_functions() -> None:
    tour = (ROOT / "docs/development/tour.md").read_text("utf-8")
    assert len(tour.split()) <= 800
    _, listing, ballot, order = tour.split("\n## ")
    for section in (listing, ballot, order):
        steps = re.findall(r"`(\w+)` in `(\S+\.py)`", section)
        assert 0 < len(steps) == len(re.findall(r"^\d+\. ", section, re.M)) <= 12
        for function, file in steps:
            assert f"def {function}(" in (ROOT / "coopnode" / file).read_text("utf-8"), f"{file} lacks {function}"
