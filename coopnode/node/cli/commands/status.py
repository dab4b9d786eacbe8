"""The `coopnode status`, `peers` and `notify` commands."""

from __future__ import annotations

from datetime import UTC

import click

from coopnode.common.errors import NodeError
from coopnode.common.i18n import use_zone
from coopnode.common.safe_text import sanitize_text
from coopnode.node.catalog.rpc_schemas import AuthorFault, ReplicationStatus
from coopnode.node.cli import output
from coopnode.node.cli.commands.sync import print_transfers
from coopnode.node.cli.context import CliContext, define_command
from coopnode.node.runtime import rpc_schemas
from coopnode.node.runtime.rpc_schemas import NodeStatus

MEMBERSHIP_LABELS = {
    None: "not admitted yet",
    "left": "left",
    "expelled": "expelled",
    "dormant": "dormant member",
    "suspended": "suspended",
}
REPLICA_LABELS = {"full": "all catalogs", "scoped": "some catalogs", "light": "own catalog"}
ORDINARY_REJECTIONS = frozenset({"address", "bad_signature", "decryption_failed", "same_node", "timed_out"})
"""Reasons that occur on any healthy network or after a restore. They appear only in the JSON output and the metrics.

A signature fails when an item arrives before its author's new key. A proved forgery is shown as a ban.
"""


@define_command("status", "coopnode status", "coopnode status --json", "coopnode status --watch")
@click.option("--watch", "is_live", is_flag=True, help="Follow peers, changes, orders and votes until Ctrl-C.")
def status(state: CliContext, *, is_live: bool) -> None:
    """Show the status of this node."""
    with state.open_client() as client:
        if is_live and not client.is_running:
            raise NodeError("The node is not running. Start it with `coopnode run`.")
        if is_live:
            from coopnode.node.cli.live_view import watch_status

            watch_status(client)
            return
        node_status = client.execute(rpc_schemas.GetStatus())
    output.exit_if_json(node_status)
    with use_zone(state.zone or UTC):
        _print_status(node_status)


def _print_status(node: NodeStatus) -> None:
    for alert in node.alerts:
        click.secho(sanitize_text(f"!!! {alert.text}"), fg="red", bold=True)
        output.print_line()
    runtime = node.runtime
    run_status = "not running" if runtime is None else f"running at {runtime.url}"
    output.print_line(f"{node.name} ({node.member}), {run_status}")
    output.print_line(f"Data directory: {node.data_dir}")
    if node.coop is not None:
        output.print_line(f"Co-op: {node.coop}, {MEMBERSHIP_LABELS.get(node.membership_status, 'member')}")
    if (version := node.published_version) is not None:
        counts = [output.pluralize(entry.listings, "product") for entry in node.members if entry.member == node.member]
        output.print_line("Published: " + ", ".join([*counts, f"catalog revision {version.rev}"]))
    _print_replication(node.replication)
    output.print_findings(node.connectivity.findings)
    output.print_liveness(node.liveness.findings)
    output.print_findings(node.backup.findings)
    if runtime is not None:
        output.print_lines((*runtime.stalled_tasks, *runtime.warnings))
        print_transfers(runtime.transfers)
        _print_restrictions(runtime.restrictions)
    for fault in node.faults:
        _print_fault(fault)
    if rejections := describe_rejections(node.rejected_items):
        output.print_line(rejections)
    output.print_lines(node.warnings)
    output.print_publication_status(node.publication)
    if node.polls_awaiting_ballot:
        polls = output.pluralize(node.polls_awaiting_ballot, "vote")
        output.print_line(f"Awaiting your ballot: {polls}; see `coopnode vote list`.")
    output.print_members(node.members)


def describe_rejections(counts: dict[str, int]) -> str:
    """Summarize what the node has rejected, by reason. Return "" if there were only ordinary network events."""
    reasons = [f"{reason} {count:,}" for reason, count in counts.items() if reason not in ORDINARY_REJECTIONS]
    if not reasons:
        return ""
    return (
        "Data from other nodes that failed a check and was ignored (harmless unless it keeps growing): "
        f"{', '.join(reasons)}."
    )


def _print_replication(replication: ReplicationStatus) -> None:
    """Print which of the other members' catalogs this node stores."""
    if replication.mode == "light":
        output.print_line("Replica: light (stores no other member's products); it asks other nodes for them.")
    elif replication.mode == "scoped":
        scope = {"members": replication.members, "regions": replication.regions, "collections": replication.collections}
        filters = [f"{label} {', '.join(values)}" for label, values in scope.items() if values]
        if replication.max_records:
            filters.append(f"catalogs of up to {output.pluralize(replication.max_records, 'record')}")
        output.print_line(f"Replica: scoped: {'; '.join(filters) or 'everything'}.")
        output.print_line(
            f"{replication.complete_catalogs} of {output.pluralize(replication.other_members, 'other member')} fully "
            f"replicated, {replication.records:,} of {output.pluralize(replication.signed_records, 'record')}."
        )
    for error in replication.errors:
        output.print_note(f"Setting 'replica_members': {error}.")


def _print_fault(fault: AuthorFault) -> None:
    output.print_line(
        f"{fault.name} ({fault.member[:12]}) has signed inconsistent data: {fault.reason}. Their "
        "records are still shown. Only that member can fix this, by publishing again."
    )


def _print_restrictions(restrictions: rpc_schemas.PeerRestrictions) -> None:
    output.print_lines(member.text for member in restrictions.throttled)
    output.print_lines(peer.text for peer in restrictions.banned)


@define_command("peers", "coopnode peers")
def peers(state: CliContext) -> None:
    """List the connected peers."""
    result = state.execute(rpc_schemas.ListPeers())
    output.exit_if_json(result)
    columns = ("peer", "member", "stores", "version", ">rules", "url", "since", ">received", ">sent")
    output.print_table(columns, [_format_peer_row(peer) for peer in result.peers])
    output.print_line(
        f"Connected to {output.pluralize(len(result.peers), 'peer')}; "
        f"{output.pluralize(len(result.addresses), 'address', 'addresses')} known."
    )
    if result.active_rules:
        output.print_line(
            f"The co-op uses rules version {result.active_rules}. "
            f"This node runs coopnode {result.software} (rules up to version {result.supported_rules})."
        )
    _print_restrictions(result.restrictions)


def _format_peer_row(peer: rpc_schemas.ConnectedPeer) -> tuple[object, ...]:
    since = output.format_time(peer.connected_at_ms) if peer.connected_at_ms else ""
    received = output.format_size(peer.bytes_in)
    sent = output.format_size(peer.bytes_out)
    stores = REPLICA_LABELS.get(peer.replica, peer.replica)
    return peer.name, peer.member[:12], stores, peer.software, peer.supported_rules, peer.url, since, received, sent
