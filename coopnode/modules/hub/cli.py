"""The `coopnode db` commands: database migration."""

from __future__ import annotations

import os
from contextlib import closing
from pathlib import Path

import click

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError, NodeError
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, with_examples
from coopnode.node.runtime.control_client import SocketRpcClient

# Names of the database backends on the command line.
SQLITE = "sqlite"
POSTGRES = "postgres"

_POSTGRES_SCHEMES = ("postgresql://", "postgres://")


@click.group("db")
@with_examples("coopnode db migrate postgresql://coopnode@db.example/hub")
def db() -> None:
    """Move the database between SQLite and PostgreSQL."""


@add_command(db, "migrate", "postgresql://coopnode@db.example/hub", "postgres sqlite")
@click.argument("backends", nargs=-1, required=True, metavar="[FROM] TO")
@click.option("--replace", is_flag=True, help="Discard existing node data in the target database.")
def migrate(state: CliContext, *, backends: tuple[str, ...], replace: bool) -> None:
    """Copy the database to TO, verify it and switch to it.

    TO is a postgresql:// URL, `postgres` for the database given by PGDATABASE, PGHOST and PGUSER, or `sqlite` for the
    file in the data directory. If given, FROM (`sqlite` or `postgres`) is checked.

    The node must be stopped. An interrupted migration resumes when you run the command again. The old database stays in
    use until the copy is complete.
    """
    from coopnode.common import config

    *sources, target = backends
    data_dir = state.data_dir
    setting = _resolve_target(target)
    data_dir.check_exists()
    kind = POSTGRES if config.load_config(data_dir.config).database_url else SQLITE
    if sources not in ([], [kind]):
        raise InvalidInputError("This node's database is in {kind}. Use that as FROM, or omit FROM.", kind=kind)
    if SocketRpcClient.find(data_dir) is not None:
        raise NodeError("The node is running. Stop it with `coopnode stop`, and try again.")
    with data_dir.lock():
        rows, previous_path = migrate_database(data_dir, setting, replace=replace)
    output.exit_if_json({"rows": rows, "previous_path": None if previous_path is None else str(previous_path)})
    output.print_line(f"Copied {rows:,} rows and verified all catalogs. Next: `coopnode run`.")
    if previous_path is not None:
        output.print_line(f"The old database was moved to {previous_path}. Delete it when you no longer need it.")
    else:
        output.print_line("The old database is still in PostgreSQL. Drop it when you no longer need it.")


def _resolve_target(target: str) -> str:
    """Return the value of the `database_url` setting for a migration target."""
    if target == SQLITE:
        return ""
    if target.startswith(_POSTGRES_SCHEMES):
        return target
    if target == POSTGRES and os.environ.get("PGDATABASE"):
        from coopnode.modules.hub.postgres.database import build_url_from_environment

        return build_url_from_environment()
    raise InvalidInputError(
        "Invalid target: use a postgresql:// URL, {postgres} if PGDATABASE is set, or {sqlite}.",
        postgres=POSTGRES,
        sqlite=SQLITE,
    )


def migrate_database(data_dir: DataDirectory, target_url: str, *, replace: bool) -> tuple[int, Path | None]:
    """Copy the database to *target_url*, verify the copy and switch the node's settings to it.

    Returns the number of rows copied and the path of the old SQLite file, if there is one.
    """
    from coopnode.common import config
    from coopnode.modules.hub.postgres.transfer import clear_database, transfer_database
    from coopnode.node.storage import open_database

    current_url = config.load_config(data_dir.config).database_url
    if current_url == target_url:
        raise InvalidInputError("This node already uses that database.")
    if os.environ.get(f"{config.ENV_PREFIX}DATABASE_URL") is not None:
        raise NodeError("The database is set by the environment variable COOPNODE_DATABASE_URL. Unset it first.")
    staging_path = data_dir.database.with_name("node.db.migrating")
    with closing(open_database(data_dir.database, current_url)) as source:
        source.write(lambda _: None)  # in PostgreSQL this locks out other nodes
        with closing(open_database(data_dir.database if target_url else staging_path, target_url)) as target:
            if replace:
                clear_database(target)
            with output.show_progress("Copying rows", None) as advance:
                rows = transfer_database(source, target, lambda _, count: advance(count))
    previous_path = data_dir.database.with_name("node.db.previous")
    if not target_url:
        if data_dir.database.exists():
            data_dir.database.replace(previous_path)
        staging_path.replace(data_dir.database)
    config.update_setting(data_dir.config, "database_url", target_url)
    if target_url and data_dir.database.exists():  # there is no file when moving between PostgreSQL servers
        data_dir.database.replace(previous_path)
        return rows, previous_path
    return rows, None
