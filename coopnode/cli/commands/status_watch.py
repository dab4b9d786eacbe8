"""Live status view for `coopnode status --watch`."""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from coopnode.cli import output
from coopnode.cli.rpc_client import RpcClient

POLL_INTERVAL_S = 2.0
StatusRows = list[tuple[str, str]]


def watch_status(client: RpcClient, *, as_json: bool) -> None:
    """Poll and display the node's status until Ctrl-C. JSON output is one line per poll."""
    previous, polled_at = None, 0.0
    with suppress(KeyboardInterrupt), _open_display(as_json=as_json) as draw:
        while True:
            response, now = client.call("status"), time.monotonic()
            draw(response, build_status_rows(response, previous, now - polled_at))
            previous, polled_at = response["vitals"], now
            time.sleep(POLL_INTERVAL_S)


def build_status_rows(response: dict[str, Any], previous: dict[str, Any] | None, elapsed_s: float) -> StatusRows:
    """Return (label, value) rows. Rates are computed against `previous`, taken `elapsed_s` ago."""
    metrics = response["vitals"]

    def get_rate(name: str) -> float:
        return 0.0 if previous is None else max(0.0, (metrics[name] - previous[name]) / elapsed_s)

    warnings = [*metrics["reasons"], *(alert["text"] for alert in response["alarms"]), *response["notes"]]
    index = (
        "search index up to date"
        if not metrics["index_age_s"]
        else f"search index {_format_age(metrics['index_age_s'])} behind"
    )
    outbox = "all delivered"
    if metrics["letters_waiting"]:
        outbox = f"{metrics['letters_waiting']:,} pending, the oldest for {_format_age(metrics['oldest_letter_s'])}"
    missing = (
        f", {output.pluralize(metrics['missing_records'], 'record')} syncing" if metrics["missing_records"] else ""
    )
    votes = f", {metrics['votes_waiting']} awaiting your ballot" if metrics["votes_waiting"] else ""
    return [
        ("Node", f"{response['name']}, {response['url']}"),
        ("Status", "ready" if metrics["is_ready"] else "NOT READY"),
        *(("Warning", text) for text in warnings),
        ("Requests", f"{get_rate('requests'):.1f} per second, {metrics['failures']:,} failed since startup"),
        ("Peers", f"{metrics['links']} of {output.pluralize(max(0, metrics['members'] - 1), 'other member')}"),
        (
            "Traffic",
            f"{output.format_size(int(get_rate('received_bytes')))}/s in, "
            f"{output.format_size(int(get_rate('sent_bytes')))}/s out",
        ),
        ("Listings", f"{metrics['listings']:,}{missing}; {index}"),
        ("Orders", f"{metrics['orders_waiting']:,} need your action"),
        ("Outbox", outbox),
        ("Votes", f"{metrics['votes_open']} open{votes}; latest block {metrics['page']}"),
        (
            "Disk",
            f"{output.format_size(metrics['free_bytes'])} free, database "
            f"{output.format_size(metrics['database_bytes'])}",
        ),
        (
            "Memory",
            f"{output.format_size(metrics['memory_bytes'])}; maximum response delay "
            f"{metrics['longest_delay_s'] * 1000:.0f} ms",
        ),
    ]


def _format_age(seconds: float) -> str:
    return output.format_age(int(seconds))


@contextmanager
def _open_display(*, as_json: bool) -> Iterator[Callable[[dict[str, Any], StatusRows], None]]:
    """Yield a function that renders one update: in place on a terminal, otherwise as a new line."""
    if as_json:
        yield lambda response, _: output.print_line(json.dumps(response).replace("\x7f", "\\u007f"))
    elif not sys.stdout.isatty():
        yield lambda _, status_rows: output.print_line("; ".join(f"{label}: {value}" for label, value in status_rows))
    else:
        from rich.live import Live
        from rich.table import Table
        from rich.text import Text

        with Live(auto_refresh=False, screen=True) as live:

            def draw(_: dict[str, Any], status_rows: StatusRows) -> None:
                grid = Table.grid(padding=(0, 2))
                for label, value in status_rows:
                    style = "bold red" if label == "Warning" or value == "NOT READY" else ""
                    grid.add_row(Text(label, style="bold"), Text(output.sanitize_text(value), style=style))
                live.update(grid, refresh=True)

            yield draw
