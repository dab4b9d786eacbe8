"""The `coopnode worker` command: a further process that serves buyers."""

from __future__ import annotations

import sys
import threading
from dataclasses import replace

import click

from coopnode.common.data_dir import DataDirectory
from coopnode.common.errors import InvalidInputError
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, pass_unchecked_state, with_examples


@click.command()
@click.argument("database_url", metavar="[DATABASE]", envvar="COOPNODE_DATABASE_URL", default="")
@click.option(
    "--node", "node_url", default="", help="URL of the node, if this machine reaches it at a different address."
)
@click.option("--host", help="Listen address. Overrides the setting.")
@click.option("--port", type=click.IntRange(0, 65535), help="Listen port; 0 picks a free one. Overrides the setting.")
@click.option("--child", type=int, help="Used by a node to start its own workers.")
@with_examples("coopnode worker postgresql://reader@db.example/hub --node http://10.0.0.5:8420 --host 0.0.0.0")
@pass_unchecked_state
def worker(
    state: CliContext, database_url: str, node_url: str, host: str | None, port: int | None, *, child: int | None
) -> None:
    """Run an extra web server for a busy node that uses PostgreSQL.

    A worker serves buyers by reading the node's database, usually from another machine, and forwards the requests that
    only the node can handle. DATABASE is the database URL and defaults to COOPNODE_DATABASE_URL.
    Runs until Ctrl-C.
    """
    import asyncio

    from coopnode.common import config as config_module
    from coopnode.common import logging
    from coopnode.modules.hub.workers import read_worker
    from coopnode.node.cli.commands.run import stop_on_stdin_eof

    if child is None:
        data_dir = DataDirectory(state.data_dir.path / "worker")
        config = config_module.load_config(data_dir.config)
    else:
        data_dir = DataDirectory(state.data_dir.path / f"worker-{child}")
        config = config_module.load_config(state.data_dir.config)
        threading.Thread(target=stop_on_stdin_eof, name="stdin", daemon=True).start()
    config = replace(
        config,
        database_url=database_url or config.database_url,
        host=host or config.host,
        port=config.port if port is None else port,
    )
    if child is None and not config.database_url.startswith(("postgresql://", "postgres://")):
        raise InvalidInputError("Specify the node's database as a postgresql:// URL. On SQLite, set `workers` instead.")
    if node_url and not node_url.startswith(("http://", "https://")):
        raise InvalidInputError("--node must start with http:// or https://.")
    logging.configure_logging(config.log_format, config.log_level)
    data_dir.path.mkdir(mode=0o700, parents=True, exist_ok=True)
    with data_dir.lock():
        asyncio.run(read_worker.serve(data_dir, config, node_url, _report_ready))
    output.print_note("The worker has stopped.")


def _report_ready(url: str) -> None:
    output.print_line(f"The worker is running: {url}")
    sys.stdout.flush()
