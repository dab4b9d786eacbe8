"""Terminal output: lines, tables, JSON and progress.

All text is sanitized: control and bidirectional override characters become U+FFFD. Tables are drawn on a terminal and
printed as aligned, untruncated columns in a pipe.
"""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, tzinfo
from functools import partial
from typing import TYPE_CHECKING, Any

import click

from coopnode.common.i18n import Message, use_zone
from coopnode.common.safe_text import sanitize_text

if TYPE_CHECKING:
    from coopnode.node.catalog.rpc_schemas import PublicationStatus, PublishResult
    from coopnode.node.catalog.schemas import MemberSchema
    from coopnode.node.runtime.backups.models import BackupFinding
    from coopnode.node.runtime.connectivity.models import ConnectivityFinding
    from coopnode.node.runtime.liveness.models import LivenessFinding

PROGRESS_LINE_INTERVAL_S = 5.0
JSON_OUTPUT_KEY = "coopnode.json_output"


def print_line(text: str = "", *, multiline: bool = False) -> None:
    """Print a sanitized line to standard output."""
    click.echo(sanitize_text(text, multiline=multiline))


def print_lines(lines: Iterable[object]) -> None:
    """Print each text or message with `print_line`."""
    for line in lines:
        print_line(str(line))


def print_note(text: str) -> None:
    """Print a sanitized line to standard error."""
    click.echo(sanitize_text(text), err=True)


def print_json(value: Any, *, indent: int | None = 2) -> None:
    """Print JSON as plain ASCII, which is safe in a terminal. Messages are printed as their English text."""
    import msgspec

    click.echo(json.dumps(msgspec.to_builtins(_render_messages(value)), indent=indent).replace("\x7f", "\\u007f"))


def wants_json() -> bool:
    """Return whether the running command was given `--json`."""
    context = click.get_current_context(silent=True)
    return context is not None and context.meta.get(JSON_OUTPUT_KEY, False)


def exit_if_json(result: object, *, has_failed: bool = False) -> None:
    """With `--json`, print the command's result and exit with code 0 or 1. What follows the call is for people."""
    if wants_json():
        print_json(result)
        raise click.exceptions.Exit(int(has_failed))


def _render_messages(value: Any) -> Any:
    """Return a copy of `value` in which each `Message`, at any depth, is replaced with its text."""
    from dataclasses import fields, is_dataclass

    from msgspec import Struct, structs

    def render(item: Any) -> Any:
        if isinstance(item, Struct):
            return structs.replace(item, **render(structs.asdict(item)))
        if is_dataclass(item) and not isinstance(item, Message):
            return render({field.name: getattr(item, field.name) for field in fields(item)})
        if isinstance(item, dict):
            return {key: render(child) for key, child in item.items()}
        if isinstance(item, list | tuple):
            return [render(child) for child in item]
        return str(item) if isinstance(item, Message) else item

    return render(value)


def print_table(columns: Sequence[str], rows: Iterable[Sequence[object]], *, empty: str = "") -> None:
    """Print a table, or the text *empty* if it has no rows. Columns whose names start with '>' are right-aligned."""
    cells = [[sanitize_text("" if cell is None else str(cell)) for cell in row] for row in rows]
    if empty and not cells:
        print_line(empty)
    elif sys.stdout.isatty():
        _print_rich_table(columns, cells)
    else:
        _print_plain_table(columns, cells)


def _print_rich_table(columns: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
    from rich import box
    from rich.console import Console
    from rich.table import Table
    from rich.text import Text

    rich_table = Table(box=box.SIMPLE_HEAD, pad_edge=False)
    for name in columns:
        rich_table.add_column(
            Text(name.lstrip(">")), justify="right" if name.startswith(">") else "left", overflow="fold"
        )
    for row in rows:
        rich_table.add_row(*(Text(cell) for cell in row))  # Text prevents square brackets from being parsed as markup
    Console().print(rich_table)


def _print_plain_table(columns: Sequence[str], rows: list[list[str]]) -> None:
    from rich.cells import cell_len

    names = [name.lstrip(">") for name in columns]
    all_rows = [names, *rows]
    widths = [max(cell_len(row[i]) for row in all_rows) for i in range(len(names))]
    for row in all_rows:
        padded = []
        for name, cell, width in zip(columns, row, widths, strict=True):
            gap = " " * (width - cell_len(cell))
            padded.append(gap + cell if name.startswith(">") else cell + gap)
        click.echo("  ".join(padded).rstrip())


@contextmanager
def show_progress(label: str, total: int | None) -> Iterator[Callable[[int], None]]:
    """Show a progress bar if standard error is a terminal. Yields a function that takes how many more are done."""
    if not sys.stderr.isatty():
        yield lambda _count: None
        return
    from rich.console import Console
    from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeRemainingColumn

    columns = (TextColumn("{task.description}"), BarColumn(), MofNCompleteColumn(), TimeRemainingColumn())
    with Progress(*columns, console=Console(stderr=True), transient=True) as display:
        yield partial(display.advance, display.add_task(sanitize_text(label).replace("[", "("), total=total))


@contextmanager
def monitor_progress(label: str) -> Iterator[Callable[[int, int, str], None]]:
    """Show a progress bar on a terminal, or periodic lines on standard error otherwise.

    Yields a function that takes how many items are done, their total, which may change, and a description.
    """
    next_line_at = 0.0

    def print_periodically(_done: int, _total: int, text: str) -> None:
        nonlocal next_line_at
        if time.monotonic() >= next_line_at:
            next_line_at = time.monotonic() + PROGRESS_LINE_INTERVAL_S
            print_note(text)

    if not sys.stderr.isatty():
        yield print_periodically
        return
    from rich.console import Console
    from rich.progress import BarColumn, Progress, TextColumn

    columns = (TextColumn("{task.description}"), BarColumn(), TextColumn("{task.fields[text]}"))
    with Progress(*columns, console=Console(stderr=True), transient=True) as display:
        task = display.add_task(label, total=None, text="")
        yield lambda done, total, text: display.update(
            task, completed=done, total=total or None, text=sanitize_text(text).replace("[", "(")
        )


def print_fields(fields: Mapping[str, object]) -> None:
    """Print a "Label: value" line for each field that is not empty."""
    for label, value in fields.items():
        if value:
            print_line(f"{label}: {value}")


def format_size(size_bytes: int) -> str:
    """Format a byte count: "12 B", "3.4 kB", "56.7 MB"."""
    amount = float(size_bytes)
    for unit in ("B", "kB", "MB"):
        if amount < 1_000:
            return f"{size_bytes} B" if unit == "B" else f"{amount:.1f} {unit}"
        amount /= 1_000
    return f"{amount:.1f} GB"


def format_age(seconds: int | None) -> str:
    """Format an age in seconds: "4 min"."""
    if seconds is None:
        return ""
    for unit_s, unit in ((86_400, "d"), (3_600, "h"), (60, "min")):
        if seconds >= unit_s:
            return f"{seconds // unit_s} {unit}"
    return f"{seconds} s"


def _find_shop_zone() -> tzinfo | None:
    return getattr(getattr(click.get_current_context(silent=True), "obj", None), "zone", None)


def format_time(time_ms: int, *, with_zone: bool = False) -> str:
    """Format a timestamp in the shop's time zone, or else in local time.

    Tolerates out-of-range values from other nodes.
    """
    try:
        moment = datetime.fromtimestamp(time_ms / 1000, UTC).astimezone(_find_shop_zone())
        return moment.strftime("%Y-%m-%d %H:%M:%S %Z" if with_zone else "%Y-%m-%d %H:%M:%S")
    except (OverflowError, ValueError, OSError):
        return "out of range"


def pluralize(count: int, singular: str, plural: str | None = None) -> str:
    """Format a count with its noun: "1 member", "2 members"."""
    return f"{count:,} {singular if count == 1 else plural or singular + 's'}"


def format_stock(quantity: str | None, *, is_available: bool | None) -> str:
    """Format a stock level: "12", "in stock", "out of stock", or "" if unknown."""
    return {True: "in stock", False: "out of stock", None: ""}[is_available] if quantity is None else quantity


def print_published(result: PublishResult, message: str) -> None:
    """Print the result of a command that changed published data, and whether publishing is still pending."""
    exit_if_json(result)
    print_line(message)
    print_publication_status(result.publication)


def print_findings(findings: Iterable[ConnectivityFinding | LivenessFinding | BackupFinding]) -> None:
    """Print each finding with its advice. Errors are red."""
    for finding in findings:
        _print_finding(finding.severity, finding.text, finding.advice)


def print_liveness(findings: Iterable[LivenessFinding]) -> None:
    """Print why decisions wait, without the details that `coopnode coop tellers` adds. Errors are red."""
    for finding in findings:
        _print_finding(finding.severity, finding.text)


def _print_finding(severity: str, *sentences: Message | None) -> None:
    with use_zone(_find_shop_zone() or UTC):
        line = " ".join(str(sentence) for sentence in sentences if sentence)
    click.secho(sanitize_text(line), fg="red" if severity == "error" else None)


def print_publication_status(status: PublicationStatus) -> None:
    """Print to standard error whether this member's catalog changes are waiting to be published, and why."""
    reason = f": {status.reason}." if status.reason else "."
    if status.pending_records:
        print_note(f"{pluralize(status.pending_records, 'change')} still to be published{reason}")
    elif status.state != "ready":
        print_note(f"Publishing is {status.state}{reason}")
    if status.has_duplicate_node:
        print_note("Two nodes are using your keys. Stop one of them, then run `coopnode recover` on the other.")


def print_members(members: Iterable[MemberSchema]) -> None:
    """Print the members and the sync state of their catalogs."""
    rows = [
        (member.name, member.member[:12], member.listings, "yes" if member.complete else "no", format_age(member.age_s))
        for member in members
    ]
    if rows:
        print_table(("member", "id", ">listings", "fully synced", "updated"), rows)
