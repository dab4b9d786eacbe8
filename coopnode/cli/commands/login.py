"""The `coopnode login` command."""

from __future__ import annotations

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.node.rpc_schemas import CreateLoginLink


@click.command()
@json_option
@with_examples("coopnode login")
@pass_state
def login(state: CliContext, *, as_json: bool) -> None:
    """Print a one-time login link for your dashboard.

    The link is valid for ten minutes. The browser stays logged in afterwards.
    """
    link = state.execute(CreateLoginLink())
    if as_json:
        output.print_json(link)
        return
    for url in link.urls:
        output.print_line(url)
    output.print_note(
        f"Open it in your browser within {link.expires_in_minutes} minutes. It works once; do not share it."
    )
