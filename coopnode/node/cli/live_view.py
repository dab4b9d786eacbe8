"""The live view of `coopnode status --watch`."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from operator import itemgetter

from coopnode.common.features import Providers
from coopnode.common.safe_text import sanitize_text
from coopnode.node.cli import output
from coopnode.node.cli.commands.vote_output import SHORT_ID_LENGTH, format_deadline
from coopnode.node.cli.rpc_client import RpcClient
from coopnode.node.governance.rpc_schemas import ListProposals
from coopnode.node.runtime import rpc_schemas
from coopnode.node.runtime.metric_definitions import NodeMetrics
from coopnode.node.runtime.rpc_schemas import NodeStatus

LIVE_DETAILS = Providers[Callable[[RpcClient], list[str]]]("live_details")
"""By the label of a row of `status --watch`, in lower case, lists the lines below it."""
MAX_DETAILS = 3
"""Lines below one row. With more, the view would not fit a terminal of 24 lines."""
POLL_INTERVAL_S = 2.0
StatusRows = list[tuple[str, str]]


def watch_status(client: RpcClient) -> None:
    """Poll and display the node's status until Ctrl-C. JSON output is one line per poll."""
    previous = None
    polled_at = 0.0
    with suppress(KeyboardInterrupt), _open_display() as draw:
        while True:
            status = client.execute(rpc_schemas.GetStatus())
            now = time.monotonic()
            assert status.runtime is not None
            rows = build_status_rows(status, previous, now - polled_at)
            if status.is_member and not output.wants_json():
                rows = list(_add_details(client, rows))
            draw(status, rows)
            previous = status.runtime.metrics
            polled_at = now
            time.sleep(POLL_INTERVAL_S)


def _add_details(client: RpcClient, rows: StatusRows) -> Iterator[tuple[str, str]]:
    for label, value in rows:
        yield label, value
        if list_details := LIVE_DETAILS.find(label.lower()):
            yield from (("", line) for line in list_details(client)[:MAX_DETAILS])


def list_peers(client: RpcClient) -> list[str]:
    """Return one line with the names of the connected peers, if there are any."""
    names = sorted(peer.name for peer in client.execute(rpc_schemas.ListPeers()).peers)
    return [", ".join(names)] if names else []


def list_open_votes(client: RpcClient) -> list[str]:
    """Return a line for each open vote, starting with the one that closes first."""
    proposals = client.execute(ListProposals()).proposals
    deadlines = [(entry.closes_ms, entry) for entry in proposals if entry.state == "open" and entry.closes_ms]
    return [
        f"{entry.id[:SHORT_ID_LENGTH]} {entry.title}, closes {format_deadline(entry, closes_ms)}"
        for closes_ms, entry in sorted(deadlines, key=itemgetter(0))
    ]


def build_status_rows(status: NodeStatus, previous: NodeMetrics | None, elapsed_s: float) -> StatusRows:
    """Return (label, value) rows for a running node. Rates are computed against `previous`, taken `elapsed_s` ago."""
    assert status.runtime is not None
    metrics = status.runtime.metrics
    database = metrics.database
    process = metrics.process

    def get_rate(get_counter: Callable[[NodeMetrics], int]) -> float:
        return 0.0 if previous is None else max(0.0, (get_counter(metrics) - get_counter(previous)) / elapsed_s)

    request_rate = get_rate(lambda sample: sample.http_requests)
    receive_rate = output.format_size(int(get_rate(lambda sample: sample.process.received_bytes)))
    send_rate = output.format_size(int(get_rate(lambda sample: sample.process.sent_bytes)))
    warnings = [
        *status.runtime.stalled_tasks,
        *status.runtime.warnings,
        *(alert.text for alert in status.alerts),
        *status.warnings,
    ]
    warnings += [str(finding.text) for finding in status.connectivity.findings if finding.severity == "error"]
    index = f"{_format_age(process.index_lag_s)} behind" if process.index_lag_s else "up to date"
    outbox = "all delivered"
    if database.outbox_messages:
        outbox = f"{database.outbox_messages:,} pending, the oldest for {_format_age(database.oldest_message_age_s)}"
    missing = f", {output.pluralize(process.missing_records, 'record')} syncing" if process.missing_records else ""
    votes = f", {database.polls_awaiting_ballot} awaiting your ballot" if database.polls_awaiting_ballot else ""
    loop_lag_ms = metrics.max_loop_lag_s * 1000
    return [
        ("Node", f"{status.name}, {status.runtime.url}"),
        ("Status", "ready" if process.is_ready else "NOT READY"),
        *(("Warning", text) for text in warnings),
        ("Requests", f"{request_rate:.1f} per second, {metrics.http_server_errors:,} failed since startup"),
        ("Peers", f"{process.connected_peers} of {output.pluralize(max(0, database.members - 1), 'other member')}"),
        ("Traffic", f"{receive_rate}/s in, {send_rate}/s out"),
        ("Listings", f"{database.listings:,}{missing}; search index {index}"),
        *(
            ("", f"{change.member_name} changed {change.sku or 'their catalog'}")
            for change in status.runtime.incoming_changes
        ),
        ("Orders", f"{database.orders_awaiting_action:,} need your action"),
        ("Outbox", outbox),
        ("Votes", f"{database.open_polls} open{votes}"),
        (
            "Disk",
            f"{output.format_size(process.free_bytes)} free, database {output.format_size(process.database_bytes)}",
        ),
        ("Memory", f"{output.format_size(process.memory_bytes)}; maximum response delay {loop_lag_ms:.0f} ms"),
    ]


def _format_age(seconds: float) -> str:
    return output.format_age(int(seconds))


@contextmanager
def _open_display() -> Iterator[Callable[[NodeStatus, StatusRows], None]]:
    """Yield a function that renders one update: in place on a terminal, otherwise as a new line."""
    if output.wants_json():
        yield lambda status, _: output.print_json(status, indent=None)
    elif not sys.stdout.isatty():
        yield lambda _, status_rows: output.print_line("; ".join(": ".join(filter(None, row)) for row in status_rows))
    else:
        from rich.live import Live
        from rich.table import Table
        from rich.text import Text

        with Live(auto_refresh=False, screen=True) as live:

            def draw(_: NodeStatus, status_rows: StatusRows) -> None:
                grid = Table.grid(padding=(0, 2))
                for label, value in status_rows:
                    style = "bold red" if label == "Warning" or value == "NOT READY" else ""
                    grid.add_row(Text(label, style="bold"), Text(sanitize_text(value), style=style))
                live.update(grid, refresh=True)

            yield draw
