"""The `coopnode place` commands: towns and postal codes for locating buyers."""

from __future__ import annotations

from pathlib import Path

import click

from coopnode.catalog.places.rpc_schemas import ImportPlaces, ListPlaces, PlaceCoverage, RemovePlaces
from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples


@click.group("place")
@with_examples("coopnode place import CH.zip", "coopnode place list")
def place() -> None:
    """Manage the towns and postal codes that buyers can enter.

    Download your country's file from https://download.geonames.org/export/zip/.
    """


@place.command("import")
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@json_option
@with_examples("coopnode place import CH.zip")
@pass_state
def import_places(state: CliContext, file: Path, *, as_json: bool) -> None:
    """Import a GeoNames postal code file, replacing that country's places."""
    from coopnode.catalog.places.geonames import MAX_FILE_BYTES, read_postal_areas

    with file.open("rb") as stream:
        areas = read_postal_areas(stream.read(MAX_FILE_BYTES + 1))
    _print_coverage(state.execute(ImportPlaces(areas)), as_json=as_json)


@place.command("remove")
@click.argument("country")
@json_option
@with_examples("coopnode place remove CH")
@pass_state
def remove_places(state: CliContext, country: str, *, as_json: bool) -> None:
    """Delete the places of COUNTRY."""
    _print_coverage(state.execute(RemovePlaces(country)), as_json=as_json)


@place.command("list")
@json_option
@with_examples("coopnode place list")
@pass_state
def list_places(state: CliContext, *, as_json: bool) -> None:
    """List the countries whose places have been imported."""
    _print_coverage(state.execute(ListPlaces()), as_json=as_json)


def _print_coverage(coverage: PlaceCoverage, *, as_json: bool) -> None:
    if as_json:
        output.print_json(coverage)
    elif coverage.postcode_counts:
        rows = [(country, f"{count:,}") for country, count in coverage.postcode_counts.items()]
        output.print_table(("country", ">postal codes"), rows)
    else:
        output.print_line("No places have been imported. Add some with `coopnode place import`.")
