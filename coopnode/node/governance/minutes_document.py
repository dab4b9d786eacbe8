"""The minutes as a document: the lines of their plain-text form, and printable HTML."""

from __future__ import annotations

from collections.abc import Iterator
from html import escape

from coopnode.common.i18n import format_datetime
from coopnode.common.safe_text import sanitize_text
from coopnode.node.governance.rpc_schemas import MinutesView
from coopnode.node.governance.schemas import (
    TECHNICAL_ENTRY_KINDS,
    MinutesBlockSchema,
    MinutesEntrySchema,
    WordingChangeSchema,
)

PRINT_CSS = """
body { font: 11pt/1.4 Georgia, serif; max-width: 42em; margin: 2em auto; padding: 0 1em; }
h1 { font-size: 1.5em; } h2 { font-size: 1.05em; margin: 1.6em 0 .3em; break-after: avoid; }
p { margin: .2em 0; } ul { margin: .3em 0; padding-left: 1.2em; } li { margin: .3em 0; break-inside: avoid; }
blockquote { margin: .3em 0; padding-left: .8em; border-left: 2px solid #999; overflow-wrap: anywhere; }
.names { color: #555; font-size: .9em; }
"""


def describe_extent(result: MinutesView) -> str:
    """Say whether the minutes are complete or an excerpt."""
    if result.is_complete:
        return f"Complete up to entry {result.blocks[-1].block}, the latest that this node has."
    return f"Excerpt: {len(result.blocks):,} of {result.total:,} {'entry' if result.total == 1 else 'entries'}."


def list_wording_lines(entry: MinutesEntrySchema) -> list[str]:
    """Return the wording that an entry decided, or what an amendment changed, line by line."""
    if entry.wording is None:
        return [line for change in entry.changes for line in list_change_lines(change)]
    lines = entry.wording.text.splitlines()
    if entry.wording.effect.kind != "resolve":
        lines.append(f"If passed, it {entry.wording.effect.text}.")
    if entry.wording.options:
        lines.append(f"Options: {', '.join(entry.wording.options)}.")
    return lines


def list_change_lines(change: WordingChangeSchema) -> list[str]:
    """Return one part of an amendment in the style of a diff."""
    removed = change.before.splitlines()
    added = change.after.splitlines()
    return [f"{change.part}:", *(f"- {line}" for line in removed), *(f"+ {line}" for line in added)]


def format_title(block: MinutesBlockSchema) -> str:
    """Return a block's heading, with its time in UTC."""
    name = "Charter" if block.leader is None else f"Entry {block.block}"
    return f"{name}, {format_datetime(block.time_ms)}"


def format_signers(block: MinutesBlockSchema) -> str:
    """Say who proposed and who signed a block; empty for the genesis."""
    return f"Proposed by {block.leader_name}, signed by {', '.join(block.signed_by)}." if block.leader else ""


def list_decisions(block: MinutesBlockSchema) -> list[MinutesEntrySchema]:
    """Return the entries of a block that concern every member."""
    return [entry for entry in block.entries if entry.kind not in TECHNICAL_ENTRY_KINDS]


def list_details(block: MinutesBlockSchema) -> list[str]:
    """Return the text of the other entries."""
    return [entry.text for entry in block.entries if entry.kind in TECHNICAL_ENTRY_KINDS]


def iter_notes(entry: MinutesEntrySchema) -> Iterator[tuple[str, int | None]]:
    """Yield the notes below an entry, each with the block that it refers to, if any."""
    for names, title in ((entry.voted, "Voted"), (entry.represented, "Voted by proxy"), (entry.absent, "Did not vote")):
        if names:
            yield f"{title}: {', '.join(names)}.", None
    for later in entry.superseded_by:
        label = "Superseded" if entry.standing == "superseded" else "Partly superseded"
        yield f"{label} by '{later.title}' in entry {later.block}.", later.block
    if entry.standing == "expired":
        yield "It has since expired.", None


def render_html(result: MinutesView, *, closing_note: str = "") -> str:
    """Render the minutes as a self-contained HTML document, with `closing_note` after the last block."""

    def clean(text: str) -> str:
        return escape(sanitize_text(text))

    def render_wording(entry: MinutesEntrySchema) -> str:
        lines = list_wording_lines(entry)
        return f"<blockquote>{'<br>'.join(map(clean, lines))}</blockquote>" if lines else ""

    def render_note(text: str, block_number: int | None) -> str:
        is_linked = block_number in included
        content = f'<a href="#block-{block_number}">{clean(text)}</a>' if is_linked else clean(text)
        return f'<p class="names">{content}</p>'

    parts = []
    included = {block.block for block in result.blocks}
    for block in result.blocks:
        entries = [
            f"<li>{clean(entry.text)}{render_wording(entry)}"
            + "".join(render_note(text, block_number) for text, block_number in iter_notes(entry))
            + "</li>"
            for entry in list_decisions(block)
        ]
        items_html = "\n".join(entries or ["<li>No decisions.</li>"])
        parts.append(f'<h2 id="block-{block.block}">{clean(format_title(block))}</h2>\n<ul>\n{items_html}\n</ul>')
        if block.leader:
            parts.append(f'<p class="names">{clean(format_signers(block))}</p>')
        if details := list_details(block):
            parts.append(f'<details class="names"><summary>Details</summary>{clean(" ".join(details))}</details>')
    if closing_note:
        parts.append(f"<h2>End of these minutes</h2>\n<p>{clean(closing_note)}</p>")
    title = clean(f"Minutes of {result.coop}")
    head = (
        '<meta charset="utf-8">\n<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        f"<title>{title}</title>\n<style>{PRINT_CSS}</style>"
    )
    body = "\n".join([f"<h1>{title}</h1>", f"<p>{describe_extent(result)}</p>", *parts])
    return f'<!doctype html>\n<html lang="en">\n{head}\n{body}\n</html>\n'
