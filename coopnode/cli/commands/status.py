"""The `coopnode status`, `peers`, `notify`, `takeover` and `publish` commands."""

from __future__ import annotations

from typing import Any

import click

from coopnode.catalog.rpc_schemas import PublishResult
from coopnode.cli import output
from coopnode.cli.commands import status_watch
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.errors import NodeError
from coopnode.governance.members.rpc_schemas import ForcePublish, TakeOverPublishing

MEMBERSHIP_LABELS = {None: "not admitted yet", "left": "left", "expelled": "expelled", "dormant": "dormant member"}


@click.command()
@click.option("--watch", "is_live", is_flag=True, help="Show a live view of the running node until Ctrl-C.")
@json_option
@with_examples("coopnode status", "coopnode status --json", "coopnode status --watch")
@pass_state
def status(state: CliContext, *, is_live: bool, as_json: bool) -> None:
    """Show the status of this node."""
    with state.open_client() as client:
        if is_live and not client.is_running:
            raise NodeError("The node is not running. Start it with `coopnode run`.")
        if is_live:
            status_watch.watch_status(client, as_json=as_json)
            return
        response = {**client.call("status"), "runs": client.is_running}
    if as_json:
        output.print_json(response)
        return
    output.print_alerts(response["alarms"])
    run_status = f"running at {response['url']}" if response["runs"] else "not running"
    output.print_line(f"{response['name']} ({response['member']}), {run_status}")
    output.print_line(f"Data directory: {response['folder']}")
    if response["coop"] is not None:
        output.print_line(f"Co-op: {response['coop']}, {MEMBERSHIP_LABELS.get(response['standing'], 'member')}")
    own_head = response["own_head"]
    if own_head is not None:
        output.print_line(
            f"Published: {output.pluralize(own_head['records'], 'record')}, version "
            f"{own_head['epoch']}.{own_head['rev']}"
        )
    _print_replica(response["replica"])
    for text in response["vitals"]["reasons"] if response["runs"] else ():
        output.print_line(text)
    if response["runs"]:
        output.print_line(f"Connected to {output.pluralize(response['peers'], 'peer')}.")
    output.print_sync_status(response)
    output.print_faults(response)
    if response["refused"]:
        output.print_line("Refused: " + ", ".join(f"{reason} {count}" for reason, count in response["refused"].items()))
    for entry in (*response.get("throttled", []), *response.get("dropped", [])):
        output.print_line(entry["text"])
    for text in response["notes"]:
        output.print_line(text)
    output.legacy_print_publishing_status(response)
    if response["votes_waiting"]:
        output.print_line(
            f"Awaiting your ballot: {output.pluralize(response['votes_waiting'], 'vote')}; see `coopnode vote list`."
        )
    output.print_members(response["members"])


def _print_replica(replica: dict[str, Any]) -> None:
    """Print the replica mode and what it stores."""
    if replica["kind"] == "light":
        output.print_line("Replica: light (heads only, no other catalogs); buyers' requests are forwarded.")
    elif replica["kind"] == "scoped":
        filters = [f"{key} {', '.join(replica[key])}" for key in ("members", "regions", "collections") if replica[key]]
        if replica["max_records"]:
            filters.append(f"catalogs of up to {output.pluralize(replica['max_records'], 'record')}")
        output.print_line(f"Replica: scoped: {'; '.join(filters) or 'everything'}.")
        output.print_line(
            f"{replica['whole']} of {output.pluralize(replica['others'], 'other member')} fully replicated, "
            f"{replica['records']:,} of {output.pluralize(replica['signed_records'], 'record')}."
        )
    for problem in replica["problems"]:
        output.print_note(f"Setting 'replica_members': {problem}.")


@click.command()
@json_option
@with_examples("coopnode peers")
@pass_state
def peers(state: CliContext, *, as_json: bool) -> None:
    """List the connected peers."""
    response = state.call("peers")
    if as_json:
        output.print_json(response)
        return
    columns = ("peer", "member", "stores", "url", "since", ">in", ">out")
    output.print_table(columns, [_format_peer_row(entry) for entry in response["peers"]])
    output.print_line(
        f"Connected to {output.pluralize(len(response['peers']), 'peer')}; "
        f"{output.pluralize(len(response['addresses']), 'address', 'addresses')} known."
    )
    for entry in (*response["throttled"], *response["dropped"]):
        output.print_line(entry["text"])


def _format_peer_row(peer: dict[str, Any]) -> tuple[str, ...]:
    since = output.format_time(peer["since_ms"]) if peer["since_ms"] else ""
    traffic = (f"{peer['bytes_in']:,}", f"{peer['bytes_out']:,}")
    return peer["name"], peer["member"][:12], peer["replica"], peer["url"] or "", since, *traffic


@click.command()
@json_option
@with_examples("coopnode takeover")
@pass_state
def takeover(state: CliContext, *, as_json: bool) -> None:
    """Resume publishing after a duplicate node was detected.

    Stop the other node that uses these keys first, or both will halt again.
    """
    _print_publish_result(
        state.execute(TakeOverPublishing()), "This node is publishing for the member again.", as_json=as_json
    )


@click.command()
@json_option
@with_examples("coopnode notify")
@pass_state
def notify(state: CliContext, *, as_json: bool) -> None:
    """Send a test notification by webhook and email."""
    channels = state.call("notify")["ways"]
    if as_json:
        output.print_json({"ways": channels})
    elif not channels:
        output.print_line(
            "No notification channel is configured. Set 'webhook_url', or 'email' and 'smtp_server', and "
            "restart the node."
        )
    for channel in () if as_json else channels:
        label = {"posted": "webhook", "mailed": "email"}[channel["way"]]
        output.print_line(f"{label}: {channel['why'] or 'sent'}.")
    if any(channel["why"] for channel in channels):
        raise click.exceptions.Exit(1)


@click.command()
@click.option("--force", is_flag=True, required=True, help="Confirm the override.")
@json_option
@with_examples("coopnode publish --force")
@pass_state
def publish(state: CliContext, *, force: bool, as_json: bool) -> None:
    """Publish pending changes without waiting for peers.

    After a restore, other nodes may hold a newer version of your catalog. This node cannot detect that until enough of
    them respond.
    """
    _print_publish_result(state.execute(ForcePublish()), "Published without waiting for more peers.", as_json=as_json)


def _print_publish_result(result: PublishResult, message: str, *, as_json: bool) -> None:
    if as_json:
        output.print_json(result)
        return
    if result.publication.state == "ready":
        output.print_line(message)
    output.print_publication_status(result.publication)
