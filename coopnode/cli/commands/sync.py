"""The `coopnode sync` command: catch up with peers now and wait for completion."""

from __future__ import annotations

import time
from typing import Any

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.cli.rpc_client import RpcClient
from coopnode.common.errors import NodeError

CONNECT_TIMEOUT_S = 5.0
"""How long a newly started node gets to find a peer."""
POLL_INTERVAL_S = 0.25


@click.command()
@click.option(
    "--wait",
    "wait_s",
    type=click.FloatRange(min=0),
    default=600,
    show_default=True,
    metavar="SECONDS",
    help="Maximum time to wait.",
)
@json_option
@with_examples("coopnode sync", "coopnode sync --wait 30 --json")
@pass_state
def sync(state: CliContext, *, wait_s: float, as_json: bool) -> None:
    """Catch up with connected peers and wait until in sync.

    Exits with code 0 if the node is in sync, otherwise 1. The node also syncs automatically; use this command to watch
    progress or to wait for it in a script.
    """
    started = time.monotonic()
    with state.open_client() as client:
        peer_count, other_members = _start_sync(client, started + min(wait_s, CONNECT_TIMEOUT_S))
        status = _wait_for_sync(client, started + wait_s) if peer_count else {"in_step": not other_members, "asked": 0}
    failure = None if status["in_step"] else _describe_failure(status, wait_s)
    if as_json:
        seconds = round(time.monotonic() - started, 3)
        output.print_json({**status, "seconds": seconds, "why": failure})
    if failure is not None:
        raise NodeError(failure)
    if not as_json:
        output.print_line(_describe_success(status, other_members))


def _start_sync(client: RpcClient, deadline: float) -> tuple[int, int]:
    """Start a sync. Return the number of peers contacted and the number of other members."""
    while True:
        response = client.call("sync.begin")
        if response["asked"] or not response["others"] or time.monotonic() >= deadline:
            return response["asked"], response["others"]
        time.sleep(POLL_INTERVAL_S)


def _wait_for_sync(client: RpcClient, deadline: float) -> dict[str, Any]:
    """Show progress until the sync completes, stalls or times out. Return the last status."""
    with output.monitor_progress("Fetching") as monitor:
        while True:
            status = client.call("sync.show")
            stuck = status["heard_out"] and not status["fetching"]
            if status["in_step"] or stuck or time.monotonic() >= deadline:
                return status
            total = status["records_in"] + status["totals"]["missing"]
            monitor.update(
                status["records_in"], total, output.format_sync_progress(status["records_in"], total, status)
            )
            time.sleep(POLL_INTERVAL_S)


def _describe_failure(status: dict[str, Any], wait_s: float) -> str:
    """Explain why the node is not in sync."""
    if not status["asked"]:
        return (
            "No peers are connected, so there is nothing to sync with. Run `coopnode peers` to see "
            "connections and known addresses."
        )
    if status["heard_out"] and not status["fetching"]:
        if not status["answered"]:
            return "No connected peer responded. Check this node's log or contact the peers' operators."
        names = ", ".join(status["lacking"][:5]) + (", ..." if len(status["lacking"]) > 5 else "")
        return f"No connected peer can provide the catalogs of these members: {names}. Try again later."
    missing = status["totals"]["missing"]
    detail = (
        f"{output.pluralize(missing, 'record')} of {output.pluralize(len(status['fetching']), 'catalog')} are missing"
    )
    if not status["fetching"]:
        detail = (
            f"{status['asked'] - status['answered'] - status['failed']} of {status['asked']} nodes have not responded"
        )
    return f"Sync did not finish within {wait_s:g} s: {detail}. It continues in the background."


def _describe_success(status: dict[str, Any], other_members: int) -> str:
    if not other_members:
        return "The co-op has no other members to sync with."
    detail = "nothing was missing"
    if status["records_in"]:
        detail = f"{output.pluralize(status['records_in'], 'record')} fetched, {output.format_size(status['bytes_in'])}"
    return f"In sync with {output.pluralize(status['answered'], 'node')}: {detail}."
