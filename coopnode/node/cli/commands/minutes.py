"""The `coopnode minutes` commands: read, print and verify the minutes, the co-op's record of decisions.

Times are in UTC so that all copies are identical.
"""

from __future__ import annotations

import re
import time
from pathlib import Path

import click

from coopnode.common.inputs import parse_date_ms
from coopnode.node.cli import output
from coopnode.node.cli.context import CliContext, add_command, json_option, with_examples
from coopnode.node.governance import parsing as governance_parsing
from coopnode.node.governance.rpc_schemas import GetMinutes, VerifyMinutes


@click.group(invoke_without_command=True)
@click.option("--since", metavar="WHEN", help="Start at this entry, date or age: 400, 2027-03-01, 30d.")
@click.option("--block", "block_number", type=click.IntRange(0), help="Show only the entry with this number.")
@click.option("--limit", type=click.IntRange(1), help="Show only this many of the latest entries.")
@click.option("--details", is_flag=True, help="Also show who signed each entry, and changes of tellers.")
@click.option(
    "--html", type=click.Path(dir_okay=False, path_type=Path), help="Write the minutes to this printable HTML file."
)
@json_option
@with_examples("coopnode minutes --since 30d", "coopnode minutes --html minutes.html")
@click.pass_context
def minutes(
    context: click.Context,
    *,
    since: str | None,
    block_number: int | None,
    limit: int | None,
    html: Path | None,
    details: bool,
) -> None:
    """Read, print and verify the minutes.

    The minutes record each decision with its wording, time, tally and voters. They are complete unless you select
    entries, and then say that they are an excerpt. Times are in UTC.
    """
    if context.invoked_subcommand is not None:
        return
    from coopnode.node.governance import minutes_document

    state: CliContext = context.obj
    since_block, since_ms = _parse_since(since if block_number is None else None)
    result = state.execute(GetMinutes(since_block=since_block, since_ms=since_ms, limit=limit, block=block_number))
    output.exit_if_json(result)
    if html is not None:
        html.write_text(minutes_document.render_html(result), "utf-8")
        extent = "the minutes" if result.is_complete else "an excerpt"
        output.print_note(f"Wrote {extent} to {html}. Open it in a browser to print it.")
        return
    output.print_line(f"Minutes of {result.coop}")
    output.print_line(minutes_document.describe_extent(result))
    for block in result.blocks:
        output.print_line()
        output.print_line(minutes_document.format_title(block))
        if details and block.leader:
            output.print_line(f"  {minutes_document.format_signers(block)}")
        entries = block.entries if details else minutes_document.list_decisions(block)
        for entry in entries:
            output.print_line(f"  {entry.text}")
            # The prefix keeps a proposer from making their text look like further entries.
            for line in minutes_document.list_wording_lines(entry):
                output.print_line(f"    > {line}".rstrip())
            for text, _ in minutes_document.iter_notes(entry):
                output.print_line(f"    {text}")
        if not entries:
            output.print_line("  No decisions.")


def _parse_since(text: str | None) -> tuple[int, int]:
    """Parse a block number, date or age into (first block, earliest time in ms). Raises InvalidInputError."""
    if text is None:
        return 0, 0
    if re.fullmatch(r"[0-9]{1,15}", text):
        return int(text), 0
    if "-" in text:
        return 0, parse_date_ms(text)
    return 0, int(time.time() * 1_000) - governance_parsing.parse_duration(text)


@add_command(minutes, "verify")
def verify(state: CliContext) -> None:
    """Verify all entries, signatures and available tallies.

    Exits with code 1 if a fault is found.
    """
    result = state.execute(VerifyMinutes())
    output.exit_if_json(result, has_failed=not result.is_valid)
    output.print_line(result.text)
    for fault in result.faults:
        output.print_line(f"Entry {fault.block} is invalid: {fault.detail} ({fault.reason}).")
    if not result.is_valid:
        raise click.exceptions.Exit(1)
