"""The `coopnode login` command."""

from __future__ import annotations

import click

from coopnode.node.cli import output
from coopnode.node.cli.commands.run import print_setup_links
from coopnode.node.cli.context import CliContext, define_command
from coopnode.node.runtime.rpc_schemas import CreateLoginLink, LoginLink


@define_command("login", "coopnode login", "coopnode login ben")
@click.argument("username", default="")
def login(state: CliContext, username: str) -> None:
    """Print a one-time login link for your dashboard.

    The link is for USERNAME, or else for the owner, and is valid for ten minutes. It also lets a user who has lost
    their password, phone or passkey set a new one.
    """
    if print_setup_links(state.data_dir):
        return
    link = state.execute(CreateLoginLink(username))
    output.exit_if_json(link)
    print_login_link(link)


def print_login_link(link: LoginLink) -> None:
    """Print a login link's URLs, and whom it is for."""
    output.print_lines(link.urls)
    minutes = link.expires_in_minutes
    validity = f"{minutes // 60} hours" if minutes > 60 else f"{minutes} minutes"
    output.print_note(f"Open it in a browser within {validity}. It works once and logs in as '{link.username}'.")
