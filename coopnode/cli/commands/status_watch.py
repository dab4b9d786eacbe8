"""Live status view for `coopnode status --watch`."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress

from coopnode.cli import output
from coopnode.cli.rpc_client import RpcClient
from coopnode.common.safe_text import sanitize_text
from coopnode.node.metric_definitions import NodeMetrics
from coopnode.node.rpc_schemas import GetStatus, NodeStatus

POLL_INTERVAL_S = 2.0
StatusRows = list[tuple[str, str]]


def watch_status(client: RpcClient) -> None:
    """Poll and display the node's status until Ctrl-C. JSON output is one line per poll."""
    previous, polled_at = None, 0.0
    with suppress(KeyboardInterrupt), _open_display() as draw:
        while True:
            status, now = client.execute(GetStatus()), time.monotonic()
            assert status.runtime is not None
            draw(status, build_status_rows(status, previous, now - polled_at))
            previous, polled_at = status.runtime.metrics, now
            time.sleep(POLL_INTERVAL_S)


def build_status_rows(status: NodeStatus, previous: NodeMetrics | None, elapsed_s: float) -> StatusRows:
    """Return (label, value) rows for a running node. Rates are computed against `previous`, taken `elapsed_s` ago."""
    assert status.runtime is not None
    metrics = status.runtime.metrics
    database, process = metrics.database, metrics.process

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
        ("Orders", f"{database.orders_awaiting_action:,} need your action"),
        ("Outbox", outbox),
        ("Votes", f"{database.open_polls} open{votes}; latest block {database.finalized_slot}"),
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
        yield lambda _, status_rows: output.print_line("; ".join(f"{label}: {value}" for label, value in status_rows))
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
