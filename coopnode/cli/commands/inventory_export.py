"""The `coopnode stock export` command."""

from __future__ import annotations

from pathlib import Path

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, define_command
from coopnode.inventory.rpc_schemas import ExportInventory


@define_command(
    "export", "coopnode stock export stock.csv", "coopnode stock export feed.xml", "coopnode stock export hub.jsonld"
)
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False))
@click.option(
    "--format",
    "format_name",
    default="auto",
    show_default=True,
    help="auto (by file extension), csv, ndjson, google, google-tsv, dfc or ubl.",
)
def export(state: CliContext, file: Path, format_name: str) -> None:
    """Export all your products, including unpublished ones.

    An existing file is overwritten. `coopnode stock import` reads csv and ndjson exports back without loss.
    """
    # The node writes the file and may have a different working directory.
    result = state.execute(ExportInventory(str(file.absolute()), format_name))
    output.exit_if_json(result)
    output.print_line(f"{output.pluralize(result.listing_count, 'product')} written to {file}.")
