"""The `coopnode guide` commands: read and edit the co-op's guides."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import click

from coopnode.common.errors import InvalidInputError
from coopnode.modules.guides import rpc_schemas as schemas
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation
from coopnode.node.cli.option_types import LANGUAGE


@click.group()
@with_examples("coopnode guide list", "coopnode guide set opening-a-shop.md")
def guide() -> None:
    """Read co-op guides, or write them as an elected editor."""


def _print_guide(result: schemas.GuideView) -> None:
    output.print_line(f"# {result.title}")
    output.print_line()
    output.print_line(result.text, multiline=True)
    output.print_line()
    columns = (">version", "updated", "author", "changes")
    output.print_table(
        columns,
        [
            (entry.version, output.format_time(entry.updated_at_ms), entry.author_name, entry.note)
            for entry in result.versions
        ],
    )
    for entry in result.confirmations:
        output.print_line(f"Read by {entry.member_name}{'' if entry.is_current else ' (an earlier version)'}")


@add_command(guide, "set", "opening-a-shop.md --note 'new prices for boxes'")
@click.argument("file", type=click.Path(path_type=Path, allow_dash=True))
@click.option("--title", default="", help="Title. Default: the first line, if it starts with #.")
@click.option("--name", default="", help="URL slug. Default: the file name.")
@click.option("--language", default="en", show_default=True, type=LANGUAGE, help="Language of the text.")
@click.option("--note", default="", help="Summary of the changes in this version.")
@click.option("--members-only", is_flag=True, help="Hide the guide from guests.")
def set_guide(state: CliContext, /, file: Path, *, title: str, name: str, **fields: Any) -> None:
    """Publish FILE (- for stdin) as a new or updated guide."""
    is_stdin = str(file) == "-"
    data = sys.stdin.buffer.read() if is_stdin else file.read_bytes()
    try:
        text = data.decode("utf-8-sig").strip()
    except UnicodeDecodeError:
        raise InvalidInputError("This file is not valid UTF-8 text. Save it as UTF-8 and try again.") from None
    first, _, rest = text.partition("\n")
    if not title and first.startswith("# "):
        title = first[2:].strip()
        text = rest.strip()
    if not title:
        raise InvalidInputError("The guide needs a title. Use --title, or a first line such as '# Opening a shop'.")
    slug = name or ("" if is_stdin else file.stem)
    result = state.execute_and_broadcast(schemas.SetGuide(title=title, text=text, name=slug, **fields))
    output.print_published(result, f"Published at /guides/{result.name}.")


def _print_guides(result: schemas.GuideList) -> None:
    rows = [
        (
            entry.name,
            entry.title,
            entry.language,
            entry.version,
            output.format_time(entry.updated_at_ms),
            entry.author_name,
            "members" if entry.members_only else "everyone",
        )
        for entry in result.guides
    ]
    output.print_table(
        ("name", "title", "language", ">version", "updated", "author", "visible to"),
        rows,
        empty="The co-op has no guides yet. Editors write them; elect one with `coopnode vote propose --elect editor`.",
    )


add_operation(guide, schemas.ListGuides, _print_guides, "--language de")
add_operation(guide, schemas.RemoveGuide, "Removed '{name}'.", "opening-a-shop", broadcast=True)
add_operation(guide, schemas.GetGuide, _print_guide, "opening-a-shop", "opening-a-shop --version 1")
add_operation(guide, schemas.ConfirmGuide, "Confirmed that you have read '{name}'.", "opening-a-shop", broadcast=True)
