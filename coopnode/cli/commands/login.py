"""The `coopnode login` command."""

from __future__ import annotations

from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples


@click.command()
@json_option
@with_examples("coopnode login")
@pass_state
def login(state: CliContext, *, as_json: bool) -> None:
    """Print a one-time login link for your dashboard.

    The link is valid for ten minutes. The browser stays logged in afterwards.
    """
    response: dict[str, Any] = state.call("login")
    if as_json:
        output.print_json(response)
        return
    for url in response["urls"]:
        output.print_line(url)
    output.print_note(f"Open it in your browser within {response['minutes']} minutes. It works once; do not share it.")
