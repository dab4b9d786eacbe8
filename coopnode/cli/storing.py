"""`coopnode store`: where the node keeps what it knows."""

from __future__ import annotations

import os
from pathlib import Path

import click

from coopnode.cli import show
from coopnode.cli.client import Running
from coopnode.cli.root import State, json_option, pass_state, shows_example
from coopnode.errors import BadInput, NodeError
from coopnode.folder import Folder

FILE, SERVER = "sqlite", "postgres"
"""What the two kinds of store are called on the command line."""
_SCHEMES = ("postgresql://", "postgres://")


@click.group()
@shows_example("coopnode store migrate postgresql://coopnode@db.example/hub")
def store() -> None:
    """Move the node's database to PostgreSQL, for a large hub, or back."""


@store.command()
@click.argument("to", nargs=-1, required=True, metavar="[FROM] TO")
@click.option("--replace", is_flag=True, help="Throw away what a node has left there before.")
@json_option
@shows_example("coopnode store migrate postgresql://coopnode@db.example/hub", "coopnode store migrate postgres sqlite")
@pass_state
def migrate(state: State, *, to: tuple[str, ...], replace: bool, as_json: bool) -> None:
    """Copy the whole database to TO, check it there, and use it from then on.

    TO is an address that begins with postgresql://, `postgres` for the database that PGDATABASE, PGHOST and PGUSER
    name, or `sqlite` for the file in the data folder. FROM, `sqlite` or `postgres`, is checked if you say it.

    The node must be stopped. Broken off, the same command goes on where it was; until all is there, the old database
    stays in use.
    """
    from coopnode import config as configs

    *sources, target = to
    folder, setting = state.folder, _setting(target)
    folder.check_exists()
    kind = SERVER if configs.load(folder.config).store else FILE
    if sources not in ([], [kind]):
        raise BadInput(f"The database of this node is in {kind}: say that as FROM, or only where to.")
    if Running.find(folder) is not None:
        raise NodeError("The node is running. Stop it with `coopnode stop`, and try again.")
    with folder.lock():
        rows, aside = move_store(folder, setting, replace=replace)
    if as_json:
        show.as_json({"rows": rows, "before": None if aside is None else str(aside)})
        return
    show.line(f"All {rows:,} rows are there, and every catalogue is as it was signed. Next: `coopnode run`.")
    if aside is not None:
        show.line(f"The old database lies in {aside}. Delete it when nothing is missing.")
    else:
        show.line("The old database is still in PostgreSQL. Drop it there when nothing is missing.")


def _setting(place: str) -> str:
    """Return the setting `store` that leads to a place."""
    from coopnode.store import address

    if place == FILE:
        return ""
    if place.startswith(_SCHEMES):
        return place
    if place == SERVER and os.environ.get("PGDATABASE"):
        return address.of_environment()
    raise BadInput(
        f"Say where to: an address that begins with postgresql://, {SERVER} where PGDATABASE is set, or {FILE}."
    )


def move_store(folder: Folder, to: str, *, replace: bool) -> tuple[int, Path | None]:
    """Copy, check, and change the settings; return how many rows there are, and where the old file is."""
    from coopnode import config as configs
    from coopnode.store import open_store
    from coopnode.store.moving import clear, move

    now = configs.load(folder.config).store
    if now == to:
        raise BadInput("The database of this node is there already.")
    if os.environ.get(f"{configs.ENVIRONMENT_PREFIX}STORE") is not None:
        raise NodeError("COOPNODE_STORE in the environment says where the database is. Take it out there first.")
    new = folder.database.with_name("node.db.moving")
    source = open_store(folder.database, now)
    try:
        source.write(lambda _: None)  # in PostgreSQL, this keeps every other node out
        target = open_store(folder.database if to else new, to)
        try:
            if replace:
                clear(target)
            with show.progress("Copying rows", None) as steps:
                rows = move(source, target, lambda _, count: steps.advance(count))
        finally:
            target.close()
    finally:
        source.close()
    aside = folder.database.with_name("node.db.before")
    if not to:
        if folder.database.exists():
            folder.database.replace(aside)
        new.replace(folder.database)
    configs.put(folder.config, "store", to)
    if to:
        folder.database.replace(aside)
        return rows, aside
    return rows, None
