"""The `coopnode notify` command."""

from __future__ import annotations

import click

from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, define_command
from coopnode.shop.notifications.rpc_schemas import SendTestNotification


@define_command("notify", "coopnode notify")
def notify(state: CliContext) -> None:
    """Send a test email."""
    report = state.execute(SendTestNotification())
    has_failed = any(channel.error for channel in report.channels)
    output.exit_if_json(report, has_failed=has_failed)
    if not report.channels:
        output.print_line("Email is not configured. Set 'email' and 'smtp_server', and restart the node.")
    for channel in report.channels:
        output.print_line(f"{channel.channel}: {channel.error or 'sent'}.")
    if has_failed:
        raise click.exceptions.Exit(1)
