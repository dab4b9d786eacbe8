"""The `coopnode minutes` commands: read, print and verify the minutes.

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
from coopnode.common.schemas import Json
from coopnode.governance import parsing as governance_parsing

PRINT_CSS = """
body { font: 11pt/1.4 Georgia, serif; max-width: 42em; margin: 2em auto; padding: 0 1em; }
h1 { font-size: 1.5em; } h2 { font-size: 1.05em; margin: 1.6em 0 .3em; break-after: avoid; }
p { margin: .2em 0; } ul { margin: .3em 0; padding-left: 1.2em; } li { margin: .3em 0; break-inside: avoid; }
.who { color: #555; font-size: .9em; }
"""


@click.group(invoke_without_command=True)
@click.option("--since", metavar="WHEN", help="Start at this block, date or age: 400, 2027-03-01, 30d.")
@click.option("--block", "page", type=click.IntRange(0), help="Show one block, with the names of all voters.")
@click.option(
    "--limit",
    default=20,
    show_default=True,
    type=click.IntRange(1, 1000),
    help="Maximum number of blocks, counting from the latest.",
)
@click.option(
    "--html", type=click.Path(dir_okay=False, path_type=Path), help="Write the minutes to this printable HTML file."
)
@json_option
@with_examples("coopnode minutes --since 30d", "coopnode minutes --since 2027-01-01 --limit 1000 --html minutes.html")
@click.pass_context
def minutes(
    context: click.Context, *, since: str | None, page: int | None, limit: int, html: Path | None, as_json: bool
) -> None:
    """Read, print and verify the minutes.

    The minutes record each decision with its time, tally and voters. Times are in UTC.
    """
    if context.invoked_subcommand is not None:
        return
    state: CliContext = context.obj
    query: Json = {"limit": limit, **_parse_since(since)} if page is None else {"page": page}
    response = state.call("minutes.read", **query)
    if as_json:
        output.print_json(response)
        return
    if html is not None:
        html.write_text(_render_html(response), "utf-8")
        output.print_note(
            f"Wrote {output.pluralize(len(response['pages']), 'block')} to {html}. Open it in a browser to print it."
        )
        return
    output.print_line(f"Minutes of {response['coop']}")
    for block in response["pages"]:
        output.print_line()
        output.print_line(_format_title(block))
        if block["secretary"]:
            output.print_line(f"  {_format_signers(block)}")
        for entry in block["entries"]:
            output.print_line(f"  {entry['text']}")
            for text in _iter_voter_lines(entry):
                output.print_line(f"    {text}")
        if not block["entries"]:
            output.print_line("  No decisions.")
    remaining = response["total"] - len(response["pages"])
    if remaining > 0 and page is None:
        output.print_note(
            f"{output.pluralize(remaining, 'earlier block')} not shown. Use --limit {min(response['total'], 1000)}."
        )


def _parse_since(text: str | None) -> Json:
    """Parse a block number, date or age. Raises InvalidInputError."""
    if text is None:
        return {}
    if re.fullmatch(r"[0-9]{1,15}", text):
        return {"since": int(text)}
    if "-" in text:
        try:
            return {"since_ms": int(datetime.strptime(text, "%Y-%m-%d").replace(tzinfo=UTC).timestamp()) * 1_000}
        except (ValueError, OverflowError) as error:
            raise InvalidInputError("'{text}' is not a valid date: use the format 2027-03-01.", text=text) from error
    return {"since_ms": int(time.time() * 1_000) - governance_parsing.parse_duration(text)}


def _format_title(block: Json) -> str:
    from coopnode.governance.labels import moment

    name = "Charter" if block["secretary"] is None else f"Block {block['page']}"
    return f"{name}, {moment(block['time_ms'])}"


def _format_signers(block: Json) -> str:
    return (
        f"Proposed by {block['secretary_name']}, signed by {', '.join(block['signed_by'])}."
        if block["secretary"]
        else ""
    )


def _iter_voter_lines(entry: Json) -> Iterator[str]:
    for name, title in (("voted", "Voted"), ("absent", "Did not vote")):
        if entry.get(name):
            yield f"{title}: {', '.join(entry[name])}."


def _render_html(response: Json) -> str:
    """Render the minutes as a self-contained HTML document."""
    from html import escape

    def clean(text: str) -> str:
        return escape(output.sanitize_text(text))

    parts = []
    for block in response["pages"]:
        entries = [
            f"<li>{clean(entry['text'])}"
            + "".join(f'<p class="who">{clean(text)}</p>' for text in _iter_voter_lines(entry))
            + "</li>"
            for entry in block["entries"]
        ]
        items_html = "\n".join(entries or ["<li>No decisions.</li>"])
        parts.append(
            f"<h2>{clean(_format_title(block))}</h2>\n<p "
            f'class="who">{clean(_format_signers(block))}</p>\n<ul>\n{items_html}\n</ul>'
        )
    title = clean(f"Minutes of {response['coop']}")
    head = f'<meta charset="utf-8">\n<title>{title}</title>\n<style>{PRINT_CSS}</style>'
    return f'<!doctype html>\n<html lang="en">\n{head}\n<h1>{title}</h1>\n' + "\n".join(parts) + "\n</html>\n"


@minutes.command()
@json_option
@with_examples("coopnode minutes verify")
@pass_state
def verify(state: CliContext, *, as_json: bool) -> None:
    """Verify all blocks, signatures and available tallies.

    Exits with code 1 if a fault is found.
    """
    response = state.call("minutes.verify")
    if as_json:
        output.print_json(response)
    else:
        output.print_line(response["text"])
        for fault in response["faults"]:
            output.print_line(f"Block {fault['page']} is invalid: {fault['detail']} ({fault['reason']}).")
    if not response["sound"]:
        raise click.exceptions.Exit(1)
