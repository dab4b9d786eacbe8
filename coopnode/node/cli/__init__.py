"""The command line interface.

While a node is running, commands use its control socket and never open the database. Commands and heavy modules are
imported lazily to keep `coopnode --help` fast.
"""

from __future__ import annotations

from pathlib import Path

import click

from coopnode import HOME_ENV_VAR, __version__
from coopnode.node.cli.root import RootGroup

__all__ = ["main"]

_EPILOG = """With --json, errors are printed to standard error as one line:

\b
  {"error": {"code": "not_found", "message": "..."}}

To enable shell completion, add the line for your shell to its startup file:

\b
  bash  eval "$(_COOPNODE_COMPLETE=bash_source coopnode)"
  zsh   eval "$(_COOPNODE_COMPLETE=zsh_source coopnode)"
  fish  _COOPNODE_COMPLETE=fish_source coopnode | source
"""


@click.group(cls=RootGroup, epilog=_EPILOG, context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(__version__, prog_name="coopnode", message="%(prog)s %(version)s")
@click.option(
    "--home",
    type=click.Path(path_type=Path, file_okay=False, readable=False),
    envvar=HOME_ENV_VAR,
    show_envvar=True,
    help="Data directory of the node. Default: ~/.local/share/coopnode.",
)
@click.pass_context
def main(context: click.Context, home: Path | None) -> None:
    """Run your node of a sales co-operative: sell, search, vote.

    \b
    Example:
      coopnode init --name 'Mill Street Bakery'
      coopnode --home /srv/shop status
    """  # noqa: D301 - (click's marker for a paragraph that is not rewrapped is a backspace)
    from coopnode.common.data_dir import DataDirectory, get_default_data_dir
    from coopnode.node.cli.context import CliContext

    data_dir = DataDirectory((home or get_default_data_dir()).absolute())  # other processes read the socket's path
    data_dir.check_accessible()
    context.obj = CliContext(data_dir)
