"""The `coopnode minutes` commands: read, print and verify the minutes, the co-op's record of decisions.

Times are in UTC so that all copies are identical.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import click

from coopnode.cli import output
from coopnode.cli.context import CliContext, json_option, pass_state, with_examples
from coopnode.common.errors import InvalidInputError
from coopnode.governance import parsing as governance_parsing
from coopnode.governance.rpc_schemas import GetMinutes, MinutesView, VerifyMinutes
from coopnode.governance.schemas import MinutesBlockSchema, MinutesEntrySchema

PRINT_CSS = """
body { font: 11pt/1.4 Georgia, serif; max-width: 42em; margin: 2em auto; padding: 0 1em; }
h1 { font-size: 1.5em; } h2 { font-size: 1.05em; margin: 1.6em 0 .3em; break-after: avoid; }
p { margin: .2em 0; } ul { margin: .3em 0; padding-left: 1.2em; } li { margin: .3em 0; break-inside: avoid; }
blockquote { margin: .3em 0; padding-left: .8em; border-left: 2px solid #999; overflow-wrap: anywhere; }
.names { color: #555; font-size: .9em; }
"""


@click.group(invoke_without_command=True)
@click.option("--since", metavar="WHEN", help="Start at this block, date or age: 400, 2027-03-01, 30d.")
@click.option("--block", "block_number", type=click.IntRange(0), help="Show only this block.")
@click.option("--limit", type=click.IntRange(1), help="Show only this many of the latest blocks.")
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
    as_json: bool,
) -> None:
    """Read, print and verify the minutes.

    The minutes record each decision with its wording, time, tally and voters. They are complete unless you select
    blocks, and then say that they are an excerpt. Times are in UTC.
    """
    if context.invoked_subcommand is not None:
        return
    state: CliContext = context.obj
    since_block, since_ms = _parse_since(since if block_number is None else None)
    result = state.execute(GetMinutes(since_block=since_block, since_ms=since_ms, limit=limit, block=block_number))
    if as_json:
        output.print_json(result)
        return
    if html is not None:
        html.write_text(_render_html(result), "utf-8")
        output.print_note(
            f"Wrote {output.pluralize(len(result.blocks), 'block')} to {html}. Open it in a browser to print it."
        )
        return
    output.print_line(f"Minutes of {result.coop}")
    output.print_line(_describe_extent(result))
    for block in result.blocks:
        output.print_line()
        output.print_line(_format_title(block))
        if block.leader:
            output.print_line(f"  {_format_signers(block)}")
        for entry in block.entries:
            output.print_line(f"  {entry.text}")
            # The prefix keeps a proposer from making their text look like further entries.
            for line in _list_wording_lines(entry):
                output.print_line(f"    > {line}".rstrip())
            for text, _ in _iter_notes(entry):
                output.print_line(f"    {text}")
        if not block.entries:
            output.print_line("  No decisions.")


def _parse_since(text: str | None) -> tuple[int, int]:
    """Parse a block number, date or age into (first block, earliest time in ms). Raises InvalidInputError."""
    if text is None:
        return 0, 0
    if re.fullmatch(r"[0-9]{1,15}", text):
        return int(text), 0
    if "-" in text:
        try:
            return 0, int(datetime.strptime(text, "%Y-%m-%d").replace(tzinfo=UTC).timestamp()) * 1_000
        except (ValueError, OverflowError) as error:
            raise InvalidInputError("'{text}' is not a valid date: use the format 2027-03-01.", text=text) from error
    return 0, int(time.time() * 1_000) - governance_parsing.parse_duration(text)


def _describe_extent(result: MinutesView) -> str:
    if result.is_complete:
        return f"Complete up to block {result.blocks[-1].block}, the latest that this node has."
    return f"Excerpt: {len(result.blocks):,} of {output.pluralize(result.total, 'block')}."


def _list_wording_lines(entry: MinutesEntrySchema) -> list[str]:
    if entry.wording is None:
        return []
    lines = entry.wording.text.splitlines()
    if entry.wording.effect.kind != "resolve":
        lines.append(f"If passed, it {entry.wording.effect.text}.")
    if entry.wording.options:
        lines.append(f"Options: {', '.join(entry.wording.options)}.")
    return lines


def _format_title(block: MinutesBlockSchema) -> str:
    from coopnode.common.i18n import format_datetime

    name = "Charter" if block.leader is None else f"Block {block.block}"
    return f"{name}, {format_datetime(block.time_ms)}"


def _format_signers(block: MinutesBlockSchema) -> str:
    return f"Proposed by {block.leader_name}, signed by {', '.join(block.signed_by)}." if block.leader else ""


def _iter_notes(entry: MinutesEntrySchema) -> Iterator[tuple[str, int | None]]:
    """Yield the notes below an entry, each with the block that it refers to, if any."""
    for names, title in ((entry.voted, "Voted"), (entry.absent, "Did not vote")):
        if names:
            yield f"{title}: {', '.join(names)}.", None
    for later in entry.superseded_by:
        label = "Superseded" if entry.standing == "superseded" else "Partly superseded"
        yield f"{label} by '{later.title}' in block {later.block}.", later.block
    if entry.standing == "expired":
        yield "It has since expired.", None


def _render_html(result: MinutesView) -> str:
    """Render the minutes as a self-contained HTML document."""
    from html import escape

    def clean(text: str) -> str:
        return escape(output.sanitize_text(text))

    def render_wording(entry: MinutesEntrySchema) -> str:
        lines = _list_wording_lines(entry)
        return f"<blockquote>{'<br>'.join(map(clean, lines))}</blockquote>" if lines else ""

    def render_note(text: str, block_number: int | None) -> str:
        is_linked = block_number in included
        content = f'<a href="#block-{block_number}">{clean(text)}</a>' if is_linked else clean(text)
        return f'<p class="names">{content}</p>'

    parts, included = [], {block.block for block in result.blocks}
    for block in result.blocks:
        entries = [
            f"<li>{clean(entry.text)}{render_wording(entry)}"
            + "".join(render_note(text, block_number) for text, block_number in _iter_notes(entry))
            + "</li>"
            for entry in block.entries
        ]
        items_html = "\n".join(entries or ["<li>No decisions.</li>"])
        parts.append(
            f'<h2 id="block-{block.block}">{clean(_format_title(block))}</h2>\n<p '
            f'class="names">{clean(_format_signers(block))}</p>\n<ul>\n{items_html}\n</ul>'
        )
    title = clean(f"Minutes of {result.coop}")
    head = (
        '<meta charset="utf-8">\n<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        f"<title>{title}</title>\n<style>{PRINT_CSS}</style>"
    )
    body = "\n".join([f"<h1>{title}</h1>", f"<p>{_describe_extent(result)}</p>", *parts])
    return f'<!doctype html>\n<html lang="en">\n{head}\n{body}\n</html>\n'


@minutes.command()
@json_option
@with_examples("coopnode minutes verify")
@pass_state
def verify(state: CliContext, *, as_json: bool) -> None:
    """Verify all blocks, signatures and available tallies.

    Exits with code 1 if a fault is found.
    """
    result = state.execute(VerifyMinutes())
    if as_json:
        output.print_json(result)
    else:
        output.print_line(result.text)
        for fault in result.faults:
            output.print_line(f"Block {fault.block} is invalid: {fault.detail} ({fault.reason}).")
    if not result.is_valid:
        raise click.exceptions.Exit(1)
