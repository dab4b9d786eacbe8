"""The `coopnode sync` command: catch up with peers now and wait for completion."""

from __future__ import annotations

import time

import click
import msgspec

from coopnode.common.errors import NodeError
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, define_command
from coopnode.node.cli.rpc_client import RpcClient, poll
from coopnode.node.governance.members.rpc_schemas import GetCoop
from coopnode.node.runtime.rpc_schemas import (
    CatalogDelivery,
    GetCatalogDelivery,
    GetSyncReport,
    StartSync,
    StartSyncResult,
    StreamTransfer,
    SyncReport,
    TransferReport,
    TransferTotals,
)

CONNECT_TIMEOUT_S = 5.0
"""How long a newly started node gets to find a peer."""
POLL_INTERVAL_S = 0.25
MAX_TRANSFER_LINES = 10
"""Maximum number of syncing catalogs listed individually."""


@define_command("sync", "coopnode sync", "coopnode sync --wait 30 --json", "coopnode sync --send")
@click.option("--send", is_flag=True, help="First wait until the connected peers have your products and stock.")
@click.option(
    "--wait",
    "wait_s",
    type=click.FloatRange(min=0),
    default=600,
    show_default=True,
    metavar="SECONDS",
    help="Maximum time to wait.",
)
def sync(state: CliContext, *, wait_s: float, send: bool) -> None:
    """Catch up with connected peers and wait until in sync.

    Exits with code 0 if the node is in sync, otherwise 1. The node also syncs automatically; use this command to watch
    progress or to wait for it in a script.
    """
    started = time.monotonic()
    with state.open_client() as client:
        if send:
            _wait_for_delivery(client, wait_s)
        start = _start_sync(client, started + min(wait_s, CONNECT_TIMEOUT_S))
        report = _wait_for_sync(client, started + wait_s) if start.peers_contacted else client.execute(GetSyncReport())
    if not start.peers_contacted:
        report.is_in_sync = not start.other_members
    failure = None if report.is_in_sync else _describe_failure(report, wait_s)
    if output.wants_json():
        elapsed_s = round(time.monotonic() - started, 3)
        output.print_json({**msgspec.structs.asdict(report), "elapsed_s": elapsed_s, "error": failure})
    if failure is not None:
        raise NodeError(failure)
    if not output.wants_json():
        output.print_line(_describe_success(report, start.other_members))


def _wait_for_delivery(client: RpcClient, wait_s: float) -> None:
    """Wait until all connected full replicas, and at least one, have the changes made so far. Raises NodeError."""
    delivery = CatalogDelivery(None)
    for _ in poll(wait_s):
        delivery = client.execute(GetCatalogDelivery(delivery.version))
        is_stored = delivery.version is not None and not delivery.lagging
        if is_stored and (delivery.reached or len(client.execute(GetCoop()).members) == 1):
            return
    if delivery.version is None:
        reason = delivery.obstacle or "they are still being published"
    elif delivery.lagging:
        reason = f"{', '.join(delivery.lagging)} did not confirm them"
    else:
        reason = "no peer that stores all catalogs is connected"
    raise NodeError("Your changes have not arrived: {reason}. The node keeps trying.", reason=reason)


def _start_sync(client: RpcClient, deadline: float) -> StartSyncResult:
    """Start a sync, retrying until a peer is connected or the deadline passes."""
    while True:
        result = client.execute(StartSync())
        if result.peers_contacted or not result.other_members or time.monotonic() >= deadline:
            return result
        time.sleep(POLL_INTERVAL_S)


def _wait_for_sync(client: RpcClient, deadline: float) -> SyncReport:
    """Show progress until the sync completes, stalls or times out. Return the last report."""
    with output.monitor_progress("Fetching") as update_progress:
        while True:
            report = client.execute(GetSyncReport())
            is_stalled = report.is_catch_up_finished and not report.transfers.streams and not report.is_in_sync
            if (report.is_in_sync and report.is_searchable) or is_stalled or time.monotonic() >= deadline:
                return report
            total = report.records_in + report.transfers.totals.missing_records
            update_progress(report.records_in, total, _describe_progress(report, total))
            time.sleep(POLL_INTERVAL_S)


def _describe_progress(report: SyncReport, total: int) -> str:
    if not report.transfers.streams:
        return f"Comparing catalogs with {output.pluralize(report.peers_contacted, 'node')}..."
    totals = report.transfers.totals
    transfer = _format_transfer(report.records_in, total, report.bytes_in, totals)
    return f"{output.pluralize(totals.streams, 'catalog')}: {transfer}"


def _describe_failure(report: SyncReport, wait_s: float) -> str:
    """Explain why the node is not in sync."""
    if not report.peers_contacted:
        return (
            "No peers are connected, so there is nothing to sync with. Run `coopnode peers` to see "
            "connections and known addresses."
        )
    if report.transfers.streams:
        records = output.pluralize(report.transfers.totals.missing_records, "record")
        detail = f"{records} of {output.pluralize(len(report.transfers.streams), 'catalog')} are missing"
    elif not report.is_catch_up_finished:
        pending = report.peers_contacted - report.peers_synced - report.peers_failed
        detail = f"{pending} of {report.peers_contacted} nodes have not responded"
    elif not report.peers_synced:
        return "No connected peer responded. Check this node's log or contact the peers' operators."
    else:
        names = ", ".join(report.unavailable_catalogs[:5]) + (", ..." if len(report.unavailable_catalogs) > 5 else "")
        return f"No connected peer can provide the catalogs of these members: {names}. Try again later."
    return f"Sync did not finish within {wait_s:g} s: {detail}. It continues in the background."


def _describe_success(report: SyncReport, other_members: int) -> str:
    if not other_members:
        return "The co-op has no other members to sync with."
    detail = "nothing was missing"
    if report.records_in:
        detail = f"{output.pluralize(report.records_in, 'record')} fetched, {output.format_size(report.bytes_in)}"
    return f"In sync with {output.pluralize(report.peers_synced, 'node')}: {detail}."


def print_transfers(transfers: TransferReport) -> None:
    """Print a line for each syncing catalog, and a total."""
    streams = transfers.streams
    totals = transfers.totals
    for stream in streams[:MAX_TRANSFER_LINES]:
        name = f"{stream.name} ({stream.member[:12]})"
        if stream.is_active:
            transfer = _format_transfer(stream.synced_records, stream.records, stream.bytes_in, stream)
            output.print_line(f"Fetching {name}: {transfer}")
        else:
            output.print_line(f"Waiting to fetch {name}: {output.pluralize(stream.missing_records, 'record')} missing.")
    if len(streams) > MAX_TRANSFER_LINES:
        output.print_line(f"And {output.pluralize(len(streams) - MAX_TRANSFER_LINES, 'more catalog')}.")
    if len(streams) > 1:
        transfer = _format_transfer(
            max(0, totals.records - totals.missing_records), totals.records, totals.bytes_in, totals
        )
        output.print_line(f"All {len(streams)} catalogs: {transfer}")


def _format_transfer(synced: int, total: int, bytes_in: int, transfer: StreamTransfer | TransferTotals) -> str:
    source = f" from {output.pluralize(transfer.peers, 'peer')}" if isinstance(transfer, StreamTransfer) else ""
    parts = [f"{synced:,} of {output.pluralize(total, 'record')}", output.format_size(bytes_in) + source]
    if transfer.records_per_second:
        parts.append(f"{transfer.records_per_second:,} records/s")
    if transfer.remaining_s is not None:
        parts.append(f"{output.format_age(transfer.remaining_s)} left")
    return ", ".join(parts) + "."
