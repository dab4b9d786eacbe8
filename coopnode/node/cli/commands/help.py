"""The `coopnode help` command."""

from __future__ import annotations

import click

from coopnode.node.cli.context import with_examples
from coopnode.node.cli.root import LIST_ALL_KEY


@click.command("help")
@click.argument("command", nargs=-1)
@click.option("--all", "-a", "list_all", is_flag=True, help="List every command, not only the everyday ones.")
@with_examples("coopnode help --all", "coopnode help stock import")
@click.pass_context
def show_help(context: click.Context, command: tuple[str, ...], *, list_all: bool) -> None:
    """List commands, or show the help for COMMAND."""
    context.meta[LIST_ALL_KEY] = list_all
    target = context.find_root()
    for name in command:
        subcommand = target.command.get_command(target, name) if isinstance(target.command, click.Group) else None
        if subcommand is None:
            raise click.UsageError(f"No such command '{name}'.", target)
        target = click.Context(subcommand, parent=target, info_name=name)
    click.echo(target.get_help())
