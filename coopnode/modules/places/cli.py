"""The `coopnode place` commands: towns and postal codes for locating buyers."""

from __future__ import annotations

from pathlib import Path

import click

from coopnode.modules.places.rpc_schemas import ImportPlaces, ListPlaces, PlaceCoverage, RemovePlaces
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.cli.operations import add_operation


@click.group("place")
@with_examples("coopnode place import CH.zip", "coopnode place list")
def place() -> None:
    """Manage the towns and postal codes that buyers can enter.

    Download your country's file from https://download.geonames.org/export/zip/.
    """


@add_command(place, "import", "CH.zip")
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
def import_places(state: CliContext, file: Path) -> None:
    """Import a GeoNames postal code file, replacing that country's places."""
    from coopnode.modules.places.geonames import MAX_FILE_BYTES, read_postal_areas

    with file.open("rb") as stream:
        areas = read_postal_areas(stream.read(MAX_FILE_BYTES + 1))
    _print_coverage(state.execute(ImportPlaces(areas)))


def _print_coverage(coverage: PlaceCoverage) -> None:
    output.exit_if_json(coverage)
    if coverage.postcode_counts:
        rows = [(country, f"{count:,}") for country, count in coverage.postcode_counts.items()]
        output.print_table(("country", ">postal codes"), rows)
    else:
        output.print_line("No places have been imported. Add some with `coopnode place import`.")


add_operation(place, RemovePlaces, _print_coverage, "CH")
add_operation(place, ListPlaces, _print_coverage)
